/* SPDX-License-Identifier: Apache-2.0 */
/* PeerService.GetDigest: returns the digests of the next namespaces together with this node's
 * version vector, from one consistent read. */
#include "cluster/answer_internal.h"
#include "state/moment.h"

/* Namespaces per page, which is one critical section. A member of release 0.1.0 may request only
 * 128 pages, and those must cover as many namespaces as clients can create. */
#define PAGE_COUNT 512u
_Static_assert(PAGE_COUNT <= REPLICA_DIGEST_APP_COUNT_MAX, "a message takes them");
/* Attempts to allocate enough memory for the version vector, which may grow meanwhile. */
#define TRIES 4
#define SPARE_COUNT 16u

struct digests {
    struct replica_state state;
    struct store_known known;
    struct store_known_entry *entries;
    size_t entry_count_max;
    struct store_app_digest *apps; /* Has one extra entry, to detect that there are more. */
    size_t count;
    bool more;
    bool is_comparable;
};

static RC reserve(struct digests *d, struct arena *arena, size_t entry_count) {
    d->entry_count_max = entry_count + SPARE_COUNT;
    d->entries = arena_take(arena, d->entry_count_max * sizeof(d->entries[0]));
    if (d->apps == NULL) {
        d->apps = arena_take(arena, (PAGE_COUNT + 1) * sizeof(d->apps[0]));
    }
    ENSURE(d->entries != NULL && d->apps != NULL, NOMEM);
    return OK;
}

/* One critical section. AGAIN if the version vector did not fit; *entry_count is then its size. */
static RC look(const struct peer_service *peer, uint64_t after_app_id, struct digests *d,
               size_t *entry_count) {
    const struct state_shared *shared = peer->cfg.shared;
    struct replica_now now;
    const struct store *store = state_lock_now(shared, &now);
    *entry_count = store_known_count(store);
    bool has_capacity = d->entries != NULL && *entry_count <= d->entry_count_max;
    struct rc rc = has_capacity ? store_known_copy(store, d->entries, d->entry_count_max, &d->known)
                                : ERR(AGAIN);
    if (rc.err == E_OK) {
        const struct store_digest_query query = { after_app_id, NULL, PAGE_COUNT + 1 };
        rc = store_digests(store, &query, d->apps, &d->count);
    }
    replica_own_state(shared->replica, store, &now, &d->state);
    d->is_comparable = replica_is_comparable(shared->replica, store, &now);
    state_store_unlock(shared->kv, false);
    return rc;
}

static RC gather(const struct peer_service *peer, struct arena *arena, uint64_t after_app_id,
                 struct digests *d) {
    size_t entry_count = 0;
    struct rc rc = look(peer, after_app_id, d, &entry_count);
    for (unsigned i = 0; i < TRIES && rc.err == E_AGAIN; i++) {
        TRY(reserve(d, arena, entry_count));
        rc = look(peer, after_app_id, d, &entry_count);
    }
    d->more = d->count > PAGE_COUNT;
    d->count -= d->more ? 1 : 0;
    return rc;
}

static RC fill(const struct digests *d, struct arena *arena, Novakms__V1__GetDigestResponse *out) {
    struct app {
        Novakms__V1__AppDigest message;
        uint8_t sum[PEER_DIGEST_BYTES];
    } *apps = arena_take(arena, (d->count + 1) * sizeof(*apps));
    Novakms__V1__AppDigest **list = arena_take(arena, (d->count + 1) * sizeof(*list));
    ENSURE(apps != NULL && list != NULL, NOMEM);
    for (size_t i = 0; i < d->count; i++) {
        struct writer w = { apps[i].sum, 0, PEER_DIGEST_BYTES };
        novakms__v1__app_digest__init(&apps[i].message);
        TRY(write_u64(&w, d->apps[i].digest.high));
        TRY(write_u64(&w, d->apps[i].digest.low));
        apps[i].message.app_id = d->apps[i].app_id;
        apps[i].message.digest = (ProtobufCBinaryData){ PEER_DIGEST_BYTES, apps[i].sum };
        list[i] = &apps[i].message;
    }
    out->apps = list;
    out->n_apps = d->count;
    out->more = d->more;
    TRY(peer_state_out(&d->state, arena, &out->state));
    return peer_known_out(&d->known, arena, &out->known);
}

/* Nodes compare only complete data that was written under the same secret. */
static bool check(const struct replica_state *asker, const struct digests *d, struct status *why) {
    const struct span theirs = { asker->secret_hash, REPLICA_HASH_BYTES };
    if (!span_equal(theirs, (struct span){ d->state.secret_hash, REPLICA_HASH_BYTES })) {
        status_set(why, STATUS_FAILED_PRECONDITION, "the two nodes hold different master secrets");
        return false;
    }
    if (!d->state.in_service || !d->is_comparable) {
        status_set(why, STATUS_UNAVAILABLE, "the node is fetching data itself");
        return false;
    }
    return true;
}

void peer_get_digest(const struct method_call *m, const Novakms__V1__GetDigestRequest *in,
                     Novakms__V1__GetDigestResponse_Closure closure) {
    const struct peer_service *peer = peer_service_of(m);
    struct rpc_call *call = m->rpc;
    struct arena *arena = rpc_call_arena(call);
    struct replica_state asker;
    struct digests digests = { 0 };
    struct status why = { 0 };
    if (!peer_state_in(in->state, &asker, &why)) {
        rpc_call_fail(call, &why, NULL);
        return;
    }
    if (!peer_pass_generations(peer, call, &asker)) {
        return;
    }
    Novakms__V1__GetDigestResponse out = NOVAKMS__V1__GET_DIGEST_RESPONSE__INIT;
    struct rc rc = gather(peer, arena, in->after_app_id, &digests);
    if (rc.err == E_AGAIN) {
        status_set(&why, STATUS_UNAVAILABLE, "this node's version vector is changing too fast");
        rpc_call_fail(call, &why, NULL);
        return;
    }
    if (rc.err == E_OK && !check(&asker, &digests, &why)) {
        rpc_call_fail(call, &why, NULL);
        return;
    }
    rc = rc.err == E_OK ? fill(&digests, arena, &out) : rc;
    if (rc.err != E_OK) {
        peer_fail_nomem(call);
        return;
    }
    closure(&out, m->rpc);
}
