/* SPDX-License-Identifier: Apache-2.0 */
/* Stores the node's public status and takes snapshots of it (status.h). */
#include "state/status.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "auth_base/rules.h"
#include "keys/named.h"
#include "state/moment.h"

struct state_status {
    struct state_status_cfg cfg;
    atomic_uint_least64_t tls_not_after_unix_s;
    atomic_uint_least32_t collecting;
    atomic_uint_least32_t collected_from;
    pthread_mutex_t mutex; /* Guards the rest. */
    struct wallet wallet;
    char url[AUTH_URL_BYTES_MAX + 1];
    uint8_t master_hash[STATE_HASH_BYTES];
    struct state_signers signers; /* Those of master_hash that have been derived. */
    struct state_kept kept;
    uint8_t tee_pubkey[AUTH_TEE_PUBKEY_BYTES_MAX];
    size_t tee_pubkey_len;
    struct state_tee_key tee_key;
    char odyn_failure[STATE_ODYN_FAILURE_BYTES];
    struct state_chain_view chain;
    struct registry_members members;
};

RC state_status_init(struct state_status **out, const struct state_status_cfg *cfg) {
    *out = NULL;
    struct state_status *status = calloc(1, sizeof(*status));
    ENSURE(status != NULL, NOMEM);
    status->cfg = *cfg;
    status->wallet = cfg->wallet;
    status->tee_key.is_required = cfg->requires_tee_key;
    (void)snprintf(status->url, sizeof(status->url), "%s", cfg->url);
    ASSERT(pthread_mutex_init(&status->mutex, NULL) == 0);
    state_status_set_master_hash(status, cfg->master_hash);
    *out = status;
    return OK;
}

void state_status_close(struct state_status **status) {
    if (*status == NULL) {
        return;
    }
    (void)pthread_mutex_destroy(&(*status)->mutex);
    free(*status);
    *status = NULL;
}

void state_status_set_members(struct state_status *status, const struct registry_members *members) {
    ASSERT(members->count <= REGISTRY_MEMBER_COUNT_MAX);
    (void)pthread_mutex_lock(&status->mutex);
    status->members.as_of_mono_ms = members->as_of_mono_ms;
    status->members.listed_count = members->listed_count;
    status->members.unusable_count = members->unusable_count;
    status->members.count = members->count;
    memcpy(status->members.at, members->at, members->count * sizeof(members->at[0]));
    (void)pthread_mutex_unlock(&status->mutex);
}

struct wallet state_status_wallet(struct state_status *status) {
    (void)pthread_mutex_lock(&status->mutex);
    const struct wallet wallet = status->wallet;
    (void)pthread_mutex_unlock(&status->mutex);
    return wallet;
}

void state_status_set_wallet(struct state_status *status, const struct wallet *wallet) {
    (void)pthread_mutex_lock(&status->mutex);
    status->wallet = *wallet;
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_set_url(struct state_status *status, const char *url) {
    (void)pthread_mutex_lock(&status->mutex);
    (void)snprintf(status->url, sizeof(status->url), "%s", url);
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_set_master_hash(struct state_status *status,
                                  const uint8_t hash[static STATE_HASH_BYTES]) {
    (void)pthread_mutex_lock(&status->mutex);
    if (!generation_hash_equal(hash, status->master_hash)) {
        memset(&status->signers, 0, sizeof(status->signers));
    }
    memcpy(status->master_hash, hash, sizeof(status->master_hash));
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_signers(struct state_status *status, struct state_signers *out) {
    struct keys_ring *ring = status->cfg.keys;
    uint8_t root[STATE_HASH_BYTES];
    bool has_derived = false;
    (void)pthread_mutex_lock(&status->mutex);
    memcpy(root, status->master_hash, sizeof(root));
    *out = status->signers;
    (void)pthread_mutex_unlock(&status->mutex);
    for (uint32_t i = 0; ring != NULL && i <= keys_generation_newest(ring, root); i++) {
        if (wallet_is_zero(&out->at[i]) &&
            keys_signer_address(ring, root, i, &out->at[i]).err == E_OK) {
            has_derived = true;
        }
    }
    (void)pthread_mutex_lock(&status->mutex);
    if (has_derived && generation_hash_equal(root, status->master_hash)) {
        status->signers = *out;
    }
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_master_hash(struct state_status *status, uint8_t hash[static STATE_HASH_BYTES]) {
    (void)pthread_mutex_lock(&status->mutex);
    memcpy(hash, status->master_hash, STATE_HASH_BYTES);
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_set_odyn(struct state_status *status, const char *failure) {
    (void)pthread_mutex_lock(&status->mutex);
    text_copy(failure, status->odyn_failure, sizeof(status->odyn_failure));
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_set_kept(struct state_status *status, const struct state_kept *kept) {
    ASSERT(kept->former_count <= STATE_FORMER_COUNT_MAX);
    (void)pthread_mutex_lock(&status->mutex);
    status->kept = *kept;
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_set_tee_pubkey(struct state_status *status, struct span der) {
    ASSERT(der.len <= sizeof(status->tee_pubkey));
    (void)pthread_mutex_lock(&status->mutex);
    memcpy(status->tee_pubkey, der.ptr, der.len);
    status->tee_pubkey_len = der.len;
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_set_scheme(struct state_status *status, enum state_scheme scheme) {
    (void)pthread_mutex_lock(&status->mutex);
    status->tee_key.scheme = scheme;
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_set_chain(struct state_status *status, const struct state_chain_view *view) {
    (void)pthread_mutex_lock(&status->mutex);
    status->chain = *view;
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_chain(struct state_status *status, struct state_chain_view *out) {
    (void)pthread_mutex_lock(&status->mutex);
    *out = status->chain;
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_set_tls(struct state_status *status, uint64_t not_after_unix_s) {
    atomic_store_explicit(&status->tls_not_after_unix_s, not_after_unix_s, memory_order_relaxed);
}

void state_status_set_collecting(struct state_status *status, uint32_t collecting,
                                 uint32_t collected_from) {
    atomic_store_explicit(&status->collected_from, collected_from, memory_order_relaxed);
    atomic_store_explicit(&status->collecting, collecting, memory_order_relaxed);
}

/* Returns the application's row, which is added if need be. Rows are never removed, so the counters
 * only grow. The caller holds the mutex. */
static struct state_unproven *unproven_of(struct state_tee_key *tee_key, uint64_t app_id) {
    size_t idx = 0;
    while (idx < tee_key->app_count && idx < STATE_UNPROVEN_APP_COUNT_MAX &&
           tee_key->apps[idx].app_id != app_id) {
        idx++;
    }
    if (idx == tee_key->app_count) {
        tee_key->apps[idx].app_id = idx < STATE_UNPROVEN_APP_COUNT_MAX ? app_id : 0;
        tee_key->app_count++;
    }
    return &tee_key->apps[idx];
}

void state_status_open_unproven(struct state_status *status, uint64_t app_id) {
    (void)pthread_mutex_lock(&status->mutex);
    struct state_unproven *app = unproven_of(&status->tee_key, app_id);
    app->open_count++;
    app->total_count++;
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_close_unproven(struct state_status *status, uint64_t app_id) {
    (void)pthread_mutex_lock(&status->mutex);
    struct state_unproven *app = unproven_of(&status->tee_key, app_id);
    ASSERT(app->open_count > 0);
    app->open_count--;
    (void)pthread_mutex_unlock(&status->mutex);
}

const struct state_status_cfg *state_status_cfg(const struct state_status *status) {
    return &status->cfg;
}

static void read_guarded(struct state_status *status, struct state_snapshot *out) {
    (void)pthread_mutex_lock(&status->mutex);
    out->wallet = status->wallet;
    memcpy(out->url, status->url, sizeof(out->url));
    memcpy(out->master_hash, status->master_hash, sizeof(out->master_hash));
    out->kept = status->kept;
    memcpy(out->odyn_failure, status->odyn_failure, sizeof(out->odyn_failure));
    out->tee_key = status->tee_key;
    memcpy(out->tee_pubkey, status->tee_pubkey, sizeof(out->tee_pubkey));
    out->tee_pubkey_len = status->tee_pubkey_len;
    /* A list that was not read from the registry has no listed_count. */
    out->member_count = status->members.listed_count > status->members.count
                            ? status->members.listed_count
                            : status->members.count;
    out->unusable_count = status->members.unusable_count;
    for (size_t i = 0; i < status->members.count; i++) {
        if (wallet_equal(&status->members.at[i].wallet, &status->wallet)) {
            out->is_operator = true;
        }
    }
    (void)pthread_mutex_unlock(&status->mutex);
}

void state_status_read(struct state_status *status, uint64_t now_ms, struct state_snapshot *out) {
    *out = (struct state_snapshot){ 0 };
    out->serving = state_readiness_reason(status->cfg.readiness, &out->why);
    out->uptime_ms = now_ms - status->cfg.started_at_ms;
    out->unix_ms = state_clock_unix_ms(status->cfg.clock, now_ms);
    out->tls_not_after_unix_s =
        atomic_load_explicit(&status->tls_not_after_unix_s, memory_order_relaxed);
    out->collecting = atomic_load_explicit(&status->collecting, memory_order_relaxed);
    out->collected_from = atomic_load_explicit(&status->collected_from, memory_order_relaxed);
    read_guarded(status, out);
    if (status->cfg.keys != NULL) {
        out->origin = keys_ring_origin(status->cfg.keys, out->master_hash);
    }
}

static bool copy_others(const struct replica *replica, const struct replica_now *now,
                        struct arena *arena, struct state_replication *out) {
    const size_t count = replica_other_count(replica);
    out->others = arena_take(arena, count * sizeof(*out->others));
    out->other_count = out->others == NULL ? 0 : count;
    for (size_t i = 0; i < out->other_count; i++) {
        struct state_member *member = &out->others[i];
        (void)replica_view(replica, i, now, &member->view);
        text_copy(member->view.url, member->url, sizeof(member->url));
        text_copy(member->view.error, member->error, sizeof(member->error));
    }
    return out->other_count == count;
}

bool state_status_read_store(const struct state_shared *shared, struct arena *arena,
                             struct state_snapshot *out) {
    struct state_replication *r = &out->replication;
    struct replica_now now;
    struct status why;
    const struct store *store = state_lock_now(shared, &now);
    memcpy(out->writer, store_writer(store), sizeof(out->writer));
    store_stats(store, &out->store);
    store_app_stats(store, AUTH_APP_ID_CLUSTER, &out->own_records);
    replica_stats(shared->replica, &r->stats);
    consensus_stats(shared->consensus, &r->consensus);
    replica_health(shared->replica, &r->health);
    r->agreement = replica_agreement(shared->replica, store);
    (void)replica_can_agree(shared->replica, &r->no_quorum);
    r->in_service = replica_in_service(shared->replica, &why);
    r->is_held = replica_is_held(shared->replica, r->hold);
    r->awaits_restore = r->is_held && !replica_hold_is_takeover(r->hold);
    const bool is_complete = arena == NULL || copy_others(shared->replica, &now, arena, r);
    state_store_unlock(shared->kv, false);
    return is_complete;
}

void state_status_each_member(struct state_status *status,
                              bool (*each)(void *ctx, const struct auth_instance *member),
                              void *ctx) {
    (void)pthread_mutex_lock(&status->mutex);
    for (size_t i = 0; i < status->members.count; i++) {
        if (!each(ctx, &status->members.at[i])) {
            break;
        }
    }
    (void)pthread_mutex_unlock(&status->mutex);
}
