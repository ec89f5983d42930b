/* SPDX-License-Identifier: Apache-2.0 */
/* The recovery module's lifecycle, and the wait for custodians until the node has a secret again. */
#include "features/recovery/recovery.h"

#include <inttypes.h>
#include <stdlib.h>

#include "adoption/generation.h"
#include "base/clock.h"
#include "base/log.h"
#include "cluster/questions.h"
#include "crypto/random.h"
#include "features/recovery/choose.h"
#include "features/recovery/internal.h"
#include "features/recovery/marks.h"
#include "state/stranded.h"

/* ---- Lifecycle ---- */

static RC start(struct recovery *r) {
    TRY(keys_ring_init(&r->joined));
    TRY(secret_init(&r->memory, sizeof(struct vault)));
    if (r->cfg.custodians.count > 0) {
        TRY(share_sets_init(&r->sets, r->cfg.custodians.count));
    }
    r->vault = (struct vault *)(void *)r->memory.ptr;
    return random_bytes(r->vault->challenge_key, sizeof(r->vault->challenge_key));
}

RC recovery_init(struct recovery **out, const struct recovery_cfg *cfg) {
    *out = NULL;
    struct recovery *r = calloc(1, sizeof(*r));
    ENSURE(r != NULL, NOMEM);
    r->cfg = *cfg;
    state_status_master_hash(cfg->status, r->wanted);
    ASSERT(pthread_mutex_init(&r->mutex, NULL) == 0);
    struct rc rc = start(r);
    if (rc.err != E_OK) {
        recovery_close(&r);
        return rc;
    }
    *out = r;
    return OK;
}

void recovery_close(struct recovery **recovery) {
    struct recovery *r = *recovery;
    if (r == NULL) {
        return;
    }
    keys_ring_close(&r->joined);
    share_sets_close(&r->sets);
    secret_close(&r->memory);
    (void)pthread_mutex_destroy(&r->mutex);
    free(r);
    *recovery = NULL;
}

bool recovery_has_custodians(const struct recovery *recovery) {
    return recovery->cfg.custodians.count > 0;
}

/* ---- Waiting ---- */

static bool hash_equal(const uint8_t *a, const uint8_t *b) {
    return span_equal((struct span){ a, KEYS_HASH_BYTES }, (struct span){ b, KEYS_HASH_BYTES });
}

struct recovery_given recovery_partial(const struct recovery *r) {
    const struct share_set *set = share_sets_largest(&r->sets, true);
    uint32_t count = (uint32_t)__builtin_popcount(r->vault->given.given & ~r->wrong);
    if (set != NULL && share_set_size(set) > count) {
        return recovery_progress_of(set);
    }
    return (struct recovery_given){ .count = count,
                                    .needed = r->cfg.custodians.needed,
                                    .custodian_count = r->cfg.custodians.count };
}

bool recovery_is_completing(const struct recovery *r, const struct recovery_generations *now) {
    uint8_t root[KEYS_HASH_BYTES];
    state_status_master_hash(r->cfg.status, root);
    return now->lacks_any && !r->is_waiting && !r->is_deprecated && recovery_has_custodians(r) &&
           hash_equal(root, r->wanted);
}

void recovery_tell(struct recovery *r) {
    state_status_set_collecting(r->cfg.status, r->is_waiting ? 1 + recovery_progress(r).count : 0,
                                r->is_waiting ? r->submitted & ~r->wrong : 0);
}

static void release_joined(struct recovery *r) {
    if (r->is_joined) {
        keys_ring_drop(r->joined, r->wanted);
        r->is_joined = false;
    }
}

static void wipe_shares(struct recovery *r) {
    secret_wipe(&r->vault->given, sizeof(r->vault->given));
    memset(r->submissions, 0, sizeof(r->submissions));
    memset(r->confirmed_generations, 0, sizeof(r->confirmed_generations));
    r->wrong = 0;
    r->refused = 0;
    r->submitted = 0;
    share_sets_clear(&r->sets);
}

void recovery_forget(struct recovery *r) {
    wipe_shares(r);
    release_joined(r);
}

void recovery_refresh(struct recovery *r, struct recovery_generations *now) {
    recovery_read_generations(r, r->wanted, now);
    if (!adoption_keeps_shares(r->cfg.admission != NULL, r->newest, now->newest)) {
        wipe_shares(r);
    }
    r->newest = now->newest;
}

bool recovery_is_waiting(struct recovery *recovery, const uint8_t hash[static KEYS_HASH_BYTES]) {
    (void)pthread_mutex_lock(&recovery->mutex);
    bool is_waiting = recovery->is_waiting && hash_equal(recovery->wanted, hash);
    (void)pthread_mutex_unlock(&recovery->mutex);
    return is_waiting;
}

static void say_waiting(const struct recovery *r, struct status *why) {
    struct recovery_given list = { .count = r->collected,
                                   .needed = r->cfg.custodians.needed,
                                   .custodian_count = r->cfg.custodians.count };
    if (r->is_collector) {
        list = recovery_progress(r);
    }
    if (list.count == 0) {
        status_set(why, STATUS_UNAVAILABLE,
                   "waiting for %" PRIu32 " of %" PRIu32 " custodians, none has given", list.needed,
                   list.custodian_count);
    } else {
        status_set(why, STATUS_UNAVAILABLE,
                   "waiting for %" PRIu32 " of %" PRIu32 " custodians, %" PRIu32 " %s given",
                   list.needed, list.custodian_count, list.count, list.count == 1 ? "has" : "have");
    }
}

static void note_peers(struct recovery *r, const struct recovery_round *round) {
    r->peers.count = 0;
    r->collected_from = 0;
    for (size_t i = 0; i < round->members->count; i++) {
        const struct auth_instance *member = &round->members->at[i];
        if (round->survey->has_answered[i]) {
            r->peers.at[r->peers.count++] = member->wallet;
        }
        /* In another version, the bits may stand for other custodians. */
        if (wallet_equal(&member->wallet, &r->collector) &&
            member->version_id == round->self_version_id) {
            r->collected_from = round->survey->collected_from[i];
        }
    }
}

static void choose(struct recovery *r, const struct recovery_round *round) {
    struct recovery_candidate candidates[REGISTRY_MEMBER_COUNT_MAX + 1];
    size_t count = 0;
    candidates[count++] =
        (struct recovery_candidate){ round->self, round->self_id, 1 + recovery_progress(r).count };
    for (size_t i = 0; i < round->members->count; i++) {
        const struct auth_instance *member = &round->members->at[i];
        candidates[count++] =
            (struct recovery_candidate){ member->wallet, member->id, round->survey->collecting[i] };
    }
    const struct recovery_candidate *chosen = recovery_choose(candidates, count);
    bool is_other = !wallet_equal(&r->collector, &chosen->wallet);
    r->collector = chosen->wallet;
    r->collected = chosen->collecting - 1;
    r->is_collector = chosen == &candidates[0];
    if (is_other) {
        char text[WALLET_TEXT_BYTES];
        /* Event recovery.collector: No node has the master secret; the event names the collector. */
        LOG(WARN, "recovery.collector", "wallet=%s is_this_node=%d",
            wallet_format(&r->collector, text), (int)r->is_collector);
    }
}

bool recovery_wait(struct recovery *recovery, const struct recovery_round *round,
                   struct status *why) {
    struct recovery *r = recovery;
    const uint8_t *wanted = round->survey->wanted.bytes;
    (void)pthread_mutex_lock(&r->mutex);
    if (!hash_equal(r->wanted, wanted)) {
        recovery_forget(r);
        memcpy(r->wanted, wanted, sizeof(r->wanted));
    }
    bool is_waiting = round->survey->peers.same_count == 0;
    r->is_waiting = is_waiting;
    if (is_waiting) {
        choose(r, round);
        note_peers(r, round);
        say_waiting(r, why);
    }
    recovery_tell(r);
    (void)pthread_mutex_unlock(&r->mutex);
    return is_waiting;
}

bool recovery_take(struct recovery *recovery, const uint8_t hash[static KEYS_HASH_BYTES]) {
    struct recovery *r = recovery;
    const struct state_shared *shared = r->cfg.shared;
    uint8_t secret[KDF_MASTER_BYTES];
    uint8_t added[KEYS_HASH_BYTES];
    (void)pthread_mutex_lock(&r->mutex);
    bool has = r->is_joined && keys_ring_copy(r->joined, hash, secret);
    if (has) {
        /* Must happen before another node can fetch the secret from this one. */
        (void)state_store_lock(shared->kv);
        replica_set_hold(shared->replica, hash, r->hold);
        state_store_unlock(shared->kv, false);
        keys_ring_add(shared->keys, secret, added);
        keys_ring_set_origin(shared->keys, added, "custodians", NULL);
    }
    (void)pthread_mutex_unlock(&r->mutex);
    secret_wipe(secret, sizeof(secret));
    return has;
}

void recovery_end_wait(struct recovery *recovery) {
    struct recovery *r = recovery;
    struct recovery_generations now;
    uint8_t root[KEYS_HASH_BYTES];
    state_status_master_hash(r->cfg.status, root);
    (void)pthread_mutex_lock(&r->mutex);
    recovery_refresh(r, &now);
    r->is_waiting = false;
    if (recovery_is_completing(r, &now)) {
        release_joined(r);
        recovery_prune(r);
    } else {
        recovery_forget(r);
    }
    memcpy(r->wanted, root, sizeof(root));
    r->is_collector = false;
    r->collector = (struct wallet){ 0 };
    recovery_tell(r);
    (void)pthread_mutex_unlock(&r->mutex);
}

void recovery_note_version(struct recovery *recovery, bool is_deprecated) {
    struct recovery *r = recovery;
    struct recovery_generations now;
    uint8_t root[KEYS_HASH_BYTES];
    state_status_master_hash(r->cfg.status, root);
    (void)pthread_mutex_lock(&r->mutex);
    r->is_deprecated = is_deprecated;
    recovery_refresh(r, &now);
    if (!r->is_waiting && hash_equal(root, r->wanted) && !now.lacks_any) {
        recovery_forget(r);
    }
    (void)pthread_mutex_unlock(&r->mutex);
}

/* ---- Status ---- */

/* Returns true if the node awaits a restore, not a takeover. */
static bool is_held(const struct recovery *r, uint8_t hold[static REPLICA_HOLD_BYTES]) {
    (void)state_store_lock(r->cfg.shared->kv);
    bool is_held = replica_is_held(r->cfg.shared->replica, hold);
    state_store_unlock(r->cfg.shared->kv, false);
    return is_held && !replica_hold_is_takeover(hold);
}

void recovery_peers(struct recovery *recovery, struct recovery_peers *out) {
    (void)pthread_mutex_lock(&recovery->mutex);
    *out = recovery->peers;
    out->count = recovery->is_waiting ? out->count : 0;
    (void)pthread_mutex_unlock(&recovery->mutex);
}

uint32_t recovery_fetched(struct recovery *recovery, const uint8_t hash[static KEYS_HASH_BYTES]) {
    const struct state_shared *shared = recovery->cfg.shared;
    uint8_t root[KEYS_HASH_BYTES];
    struct marks marks = { .shared = shared,
                           .custodians = &recovery->cfg.custodians,
                           .now_unix_ms = state_clock_unix_ms(shared->clock, clock_mono_ms()),
                           .root = root,
                           .hash = hash };
    state_status_master_hash(recovery->cfg.status, root);
    return recovery_find_generation(recovery, root, hash, &marks.generation, NULL)
               ? marks_read(&marks)
               : 0;
}

static void view_marks(const struct recovery *r, uint64_t now_ms, struct recovery_view *out) {
    const struct recovery_generations *now = &out->generations;
    struct marks marks = { .shared = r->cfg.shared,
                           .custodians = &r->cfg.custodians,
                           .now_unix_ms = state_clock_unix_ms(r->cfg.shared->clock, now_ms),
                           .root = out->hash,
                           .generation = now->newest,
                           .hash = now->newest_hash };
    out->fetched = marks_read(&marks);
    out->has_former_custodian = marks_have_former(&marks);
    for (uint32_t i = 0; i < marks.custodians->count; i++) {
        out->ready[i] = marks_read_ready(&marks, i + 1);
    }
    marks.generation = now->pending;
    marks.hash = now->pending_hash;
    out->fetched_pending = now->pending == 0 ? 0 : marks_read(&marks);
}

void recovery_view(struct recovery *recovery, uint64_t now_ms, struct recovery_view *out) {
    struct recovery *r = recovery;
    const struct state_status_cfg *cfg = state_status_cfg(r->cfg.status);
    *out = (struct recovery_view){ .custodians = &r->cfg.custodians,
                                   .kms_registry = cfg->kms_registry,
                                   .kms_generations = cfg->kms_generations };
    state_status_master_hash(r->cfg.status, out->hash);
    const struct state_readiness *readiness = r->cfg.shared->readiness;
    out->can_hand_over = !state_has_standing(readiness, STANDING_BLIND | STANDING_EXCLUDED) &&
                         !state_readiness_is_closed(readiness, READINESS_CHECK_CLOCK) &&
                         !state_readiness_is_closed(readiness, READINESS_CHECK_IDENTITY) &&
                         !state_readiness_is_closed(readiness, READINESS_CHECK_STOPPING);
    out->is_data_held = is_held(r, out->hold);
    out->is_taking_over = replica_hold_is_takeover(out->hold);
    (void)pthread_mutex_lock(&r->mutex);
    if (r->is_waiting) {
        memcpy(out->hash, r->wanted, sizeof(out->hash));
        out->is_waiting = true;
        out->is_recovered = r->is_joined;
        out->collector = r->collector;
        out->collected = r->is_collector ? recovery_progress(r).count : r->collected;
        out->collected_from = r->is_collector ? r->submitted & ~r->wrong : r->collected_from;
    }
    recovery_read_generations(r, out->hash, &out->generations);
    if (recovery_is_completing(r, &out->generations)) {
        out->collecting = 1 + recovery_partial(r).count;
    }
    if (r->is_waiting || out->collecting != 0) {
        out->unlisted_count = share_set_size(share_sets_largest(&r->sets, false));
        out->given = r->submitted;
        out->wrong = r->wrong | r->refused;
    }
    (void)pthread_mutex_unlock(&r->mutex);
    /* While the node waits, any marks belong to another secret. */
    if (!out->is_waiting && is_set(out->hash, sizeof(out->hash))) {
        view_marks(r, now_ms, out);
    }
}

bool recovery_expects_signature(struct recovery *recovery) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    (void)pthread_mutex_lock(&recovery->mutex);
    const bool is_waiting = recovery->is_waiting;
    (void)pthread_mutex_unlock(&recovery->mutex);
    return is_waiting || is_held(recovery, hold) ||
           state_is_stranded(recovery->cfg.shared->readiness);
}
