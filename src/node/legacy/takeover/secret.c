/* SPDX-License-Identifier: Apache-2.0 */
/* Wraps the queries that a starting node sends to its peers, so that they reach old nodes too.
 * Among several new nodes, the one that was registered first fetches the master secret from an
 * old node. It founds the new cluster as if it had generated the secret, and the others fetch
 * the secret from it. */
#include "base/clock.h"
#include "base/log.h"
#include "crypto/random.h"
#include "takeover/internal.h"

/* Fills t->about for each member. Returns true if any of them is an old node. After a rotation none is,
 * whatever it claims. */
static bool probe(struct takeover *t, const struct registry_members *members) {
    const struct auth_instance *at[REGISTRY_MEMBER_COUNT_MAX];
    bool has_old = false;
    if (atomic_load(t->cfg.shared->requires_generations)) {
        return false;
    }
    for (size_t i = 0; i < members->count; i++) {
        at[i] = &members->at[i];
    }
    takeover_client_probe(t->client, at, members->count, t->about);
    for (size_t i = 0; i < members->count; i++) {
        has_old = has_old || t->about[i].kind == TAKEOVER_OLD;
    }
    return has_old;
}

/* Adds the old nodes to the counts in *out. is_same: the wanted secret is the cluster's, so an
 * old node that has a secret has that one. */
static void add_old_nodes(struct takeover *t, const struct registry_members *members, bool is_same,
                          struct bootstrap_peers *out) {
    if (!probe(t, members)) {
        return;
    }
    for (size_t i = 0; i < members->count; i++) {
        bool is_old = t->about[i].kind == TAKEOVER_OLD;
        bool is_holder = is_old && t->about[i].has_secret;
        out->reached_count += is_old ? 1 : 0;
        out->holder_count += is_holder ? 1 : 0;
        out->same_count += is_holder && is_same ? 1 : 0;
    }
}

/* A node generates a master secret only if no member has one. Old nodes count too: one that has
 * a secret but has not published its hash yet does so within a minute. */
static RC ask(void *ctx, const struct registry_members *members, const struct bootstrap_hash *held,
              struct bootstrap_peers *out, struct status *why) {
    struct takeover *t = ctx;
    TRY(t->cfg.peers->ask(t->cfg.peers->ctx, members, held, out, why));
    if (bootstrap_hash_is_zero(held) && out->holder_count == 0 &&
        out->reached_count < members->count) {
        add_old_nodes(t, members, false, out);
    }
    return OK;
}

/* The master secret is not lost while an old node has it. */
static RC survey(void *ctx, const struct registry_members *members, struct cluster_survey *survey,
                 struct status *why) {
    struct takeover *t = ctx;
    TRY(t->cfg.peers->survey(t->cfg.peers->ctx, members, survey, why));
    if (survey->peers.same_count == 0 && survey->peers.reached_count < members->count) {
        add_old_nodes(t, members, true, &survey->peers);
    }
    return OK;
}

static RC snapshot(void *ctx, const struct registry_members *members, struct status *why) {
    const struct takeover *t = ctx;
    return t->cfg.peers->snapshot(t->cfg.peers->ctx, members, why);
}

/* ---- The secret ---- */

/* Returns this node's registry entry, or NULL if the member list does not have it yet. */
static const struct auth_instance *find_self(struct takeover *t, struct status *why) {
    (void)pthread_mutex_lock(&t->mutex);
    const struct wallet self = t->wallet;
    (void)pthread_mutex_unlock(&t->mutex);
    if (registry_service_members(t->registry, t->listed, why).err != E_OK) {
        return NULL;
    }
    for (size_t i = 0; i < t->listed->count; i++) {
        if (wallet_equal(&t->listed->at[i].wallet, &self)) {
            return &t->listed->at[i];
        }
    }
    status_set(why, STATUS_UNAVAILABLE, "the member list does not include this node yet");
    return NULL;
}

/* Returns true if another new node should contact the old nodes first. The wait ends after
 * patience_ms. */
static bool waits_for_first(struct takeover *t, const struct registry_members *members,
                            const struct auth_instance *self, struct status *why) {
    const struct auth_instance *first = NULL;
    char wallet[WALLET_TEXT_BYTES];
    for (size_t i = 0; i < members->count && first == NULL; i++) {
        bool is_before = members->at[i].id < self->id;
        first = t->about[i].kind == TAKEOVER_NEW && is_before ? &members->at[i] : NULL;
    }
    if (first == NULL) {
        return false;
    }
    uint64_t now_ms = clock_mono_ms();
    t->waits_since_ms = t->waits_since_ms == 0 ? now_ms : t->waits_since_ms;
    status_set(why, STATUS_UNAVAILABLE,
               "%s was registered before this node, and fetches the secret from an old node first",
               wallet_format(&first->wallet, wallet));
    return now_ms - t->waits_since_ms < t->cfg.patience_ms;
}

/* Returns true if no other new node can have the master secret, and therefore data. A silent
 * instance may be such a node, unless it runs another version. */
static bool is_first(const struct takeover *t, const struct registry_members *members,
                     const struct auth_instance *self) {
    bool is_first = true;
    for (size_t i = 0; i < members->count && is_first; i++) {
        const struct auth_instance *member = &members->at[i];
        is_first = t->about[i].kind == TAKEOVER_OLD ||
                   (t->about[i].kind == TAKEOVER_NEW ? member->id > self->id
                                                     : member->version_id != self->version_id);
    }
    return is_first;
}

/* Takes the secret from an old node and enters the takeover, or does neither. Data is withheld before the secret
 * is in the key ring, so every node that gets the secret from this one inherits the takeover. */
static RC enter(const struct takeover *t, const struct auth_instance *giver, const uint8_t *hash,
                struct status *why) {
    AUTO(secret_close) struct secret secret = { 0 };
    uint8_t added[KEYS_HASH_BYTES];
    uint8_t id[REPLICA_HOLD_BYTES] = REPLICA_HOLD_TAKEOVER;
    const size_t name_len = strlen(REPLICA_HOLD_TAKEOVER);
    const struct state_shared *shared = t->cfg.shared;
    TRY(random_bytes(id + name_len, sizeof(id) - name_len));
    TRY(takeover_client_fetch(t->client, giver, hash, &secret, why));
    (void)state_store_lock(shared->kv);
    replica_set_hold(shared->replica, hash, id);
    state_store_unlock(shared->kv, false);
    keys_ring_add(shared->keys, secret.ptr, added);
    keys_ring_set_origin(shared->keys, added, "takeover", giver);
    return OK;
}

static void note_taken(struct takeover *t, const uint8_t *hash, const struct auth_instance *giver,
                       bool is_first) {
    struct takeover_taken taken = { .is_first = is_first, .giver = *giver };
    memcpy(taken.hash, hash, sizeof(taken.hash));
    (void)pthread_mutex_lock(&t->mutex);
    t->taken = taken;
    (void)pthread_mutex_unlock(&t->mutex);
}

/* Asks one old node after the other until one supplies the master secret. */
static RC fetch_from_old_node(struct takeover *t, const struct registry_members *members,
                              const struct bootstrap_hash *wanted, struct status *why) {
    char wallet[WALLET_TEXT_BYTES];
    const struct auth_instance *self = find_self(t, why);
    if (self == NULL || waits_for_first(t, members, self, why)) {
        return ERR(UNAVAILABLE);
    }
    struct rc rc = ERR(UNAVAILABLE);
    for (size_t i = 0; i < members->count && rc.err != E_OK; i++) {
        const struct auth_instance *member = &members->at[i];
        if (t->about[i].kind != TAKEOVER_OLD) {
            continue;
        }
        rc = enter(t, member, wanted->bytes, why);
        (void)wallet_format(&member->wallet, wallet);
        if (rc.err == E_OK) {
            bool is_only = is_first(t, members, self);
            note_taken(t, wanted->bytes, member, is_only);
            /* Event takeover.secret: A Python or Rust node sent the master secret. */
            LOG(INFO, "takeover.secret", "from=%s first=%d", wallet, (int)is_only);
        } else {
            status_lead(why, "old node %s: ", wallet);
        }
    }
    return rc;
}

static RC fetch(void *ctx, const struct registry_members *members,
                const struct bootstrap_hash *wanted, struct status *why) {
    struct takeover *t = ctx;
    struct rc rc = t->cfg.peers->fetch(t->cfg.peers->ctx, members, wanted, why);
    if (rc.err == E_OK || rc.err == E_CLOSED || !probe(t, members)) {
        return rc;
    }
    /* The applications of old nodes have never had to guard their wallet signatures. */
    if (!t->cfg.requires_tee_key) {
        return FAIL(why, UNAVAILABLE,
                    "a takeover from Python or Rust nodes needs NODE_REQUIRE_TEE_KEY=true");
    }
    return fetch_from_old_node(t, members, wanted, why);
}

void takeover_make_questions(struct takeover *takeover) {
    takeover->questions = (struct cluster_questions){
        .ctx = takeover,
        .ask = ask,
        .survey = survey,
        .fetch = fetch,
        .snapshot = snapshot,
    };
}
