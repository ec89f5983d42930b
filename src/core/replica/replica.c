/* SPDX-License-Identifier: Apache-2.0 */
/* The replica's lifetime, its reset for a new incarnation or master secret, and the state that it
 * reports in every message. */
#include "replica/replica.h"

#include <stdlib.h>
#include <string.h>

#include "replica/internal.h"

static RC check_cfg(const struct replica_cfg *cfg) {
    ENSURE(cfg->interval_ms > 0, BAD_CONFIG);
    ENSURE(cfg->wait_ms <= REPLICA_WAIT_MS_MAX, BAD_CONFIG);
    ENSURE(cfg->page_bytes_max > 0, BAD_CONFIG);
    ENSURE(cfg->backoff_min_ms > 0, BAD_CONFIG);
    ENSURE(cfg->backoff_min_ms <= cfg->backoff_max_ms, BAD_CONFIG);
    ENSURE(cfg->members_age_max_ms <= cfg->settle_ms, BAD_CONFIG);
    ENSURE(cfg->start_wait_ms <= REPLICA_START_WAIT_MS_MAX, BAD_CONFIG);
    return OK;
}

RC replica_init(struct replica **out, const struct replica_cfg *cfg) {
    *out = NULL;
    TRY(check_cfg(cfg));
    AUTO(replica_close) struct replica *r = calloc(1, sizeof(*r));
    ENSURE(r != NULL, NOMEM);
    r->cfg = *cfg;
    r->membership.cfg = (struct membership_cfg){ .voter_silence_ms = cfg->voter_silence_ms,
                                                 .leave_ms = cfg->leave_ms,
                                                 .silent_keep_ms = cfg->silent_keep_ms };
    TRY(voters_init(&r->voters, &r->membership));
    *out = r;
    r = NULL;
    return OK;
}

void replica_close(struct replica **replica) {
    struct replica *r = *replica;
    if (r == NULL) {
        return;
    }
    for (size_t i = 0; i < r->count; i++) {
        member_close(&r->members[i]);
    }
    comparison_close(&r->comparison);
    lost_close(&r->lost);
    voters_close(&r->voters);
    free(r->members);
    free(r->settled);
    free(r);
    *replica = NULL;
}

static void start_over(struct replica *r) {
    for (size_t i = 0; i < r->count; i++) {
        member_restart(&r->members[i]);
    }
    comparison_close(&r->comparison);
    lost_close(&r->lost);
    r->start.is_set =
        r->start.is_set && !r->in_service; /* A reset during the start does not restart the wait. */
    r->in_service = false;
    r->is_whole = false;
    r->is_founder = false;
    r->has_shared = false;
    r->membership.has_own = false;
    r->compacted_unix_ms = 0;
    r->was_away = false;
    r->has_orphans = false;
    r->is_mixed = false;
    r->source = SOURCE_NONE;
    r->kept = (struct kept){ 0 };
}

void replica_set_secret(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES],
                        bool is_new) {
    bool is_same = r->has_secret && hash_equal(r->secret_hash, hash);
    if (!is_same) {
        giver_set_aside(r);
        start_over(r);
        r->start.is_set = false;
        voters_begin(r->voters, is_new ? NULL : giver_voter_set(r, hash));
        memcpy(r->secret_hash, hash, REPLICA_HASH_BYTES);
        r->has_secret = true;
        r->is_founder = is_new;
        r->source = is_new ? SOURCE_OWN : SOURCE_NONE;
    }
}

void replica_note_former_data(struct replica *r, bool was_away) {
    r->source = SOURCE_OWN;
    r->was_away = was_away;
}

void replica_set_head(struct replica *r, uint64_t head_block, uint64_t head_unix_ms) {
    /* The head of a halted chain stays current, so its date advances. */
    if (head_block > r->head_block ||
        (head_block == r->head_block && head_unix_ms > r->head_unix_ms)) {
        r->head_block = head_block;
        r->head_unix_ms = head_unix_ms;
    }
}

void replica_restart(struct replica *r, const struct replica_now *now) {
    start_over(r);
    start_update(r, now->mono_ms);
}

void replica_own_state(const struct replica *r, const struct store *s,
                       const struct replica_now *now, struct replica_state *out) {
    *out = (struct replica_state){ .head_block = r->head_block,
                                   .head_unix_ms = r->head_unix_ms,
                                   .unix_ms = now->unix_ms,
                                   .in_service = r->in_service,
                                   .cluster = r->cfg.cluster,
                                   .start_wait_ms = start_told_wait_ms(r, now->mono_ms) };
    memcpy(out->incarnation, store_writer(s), STORE_WRITER_BYTES);
    memcpy(out->secret_hash, r->secret_hash, REPLICA_HASH_BYTES);
    if (r->cfg.generation_cb != NULL) {
        r->cfg.generation_cb(r->cfg.ctx, r->secret_hash, out->generation_hash);
    }
    voters_copy(r->voters, &out->voter_set);
    hold_tell(r, r->secret_hash, out);
}

void replica_giver_state(const struct replica *r, const struct store *s,
                         const uint8_t hash[static REPLICA_HASH_BYTES],
                         const struct replica_now *now, struct replica_state *out) {
    replica_own_state(r, s, now, out);
    hold_tell(r, hash, out);
    const struct voter_set *inherited = giver_voter_set(r, hash);
    bool is_own = r->has_secret && hash_equal(r->secret_hash, hash);
    if (r->cfg.voter_silence_ms == 0 || (is_own && voters_current(r->voters)->number != 0)) {
        return;
    }
    if (is_own && r->is_founder) { /* Send the set that this node is about to found. */
        const struct voter self = voter_of(&r->membership.self, store_writer(s));
        out->voter_set = voter_set_first(&self, VOTER_SET_AT_BIRTH);
        out->voter_set.is_told = true;
    } else if (!is_own && inherited != NULL) {
        out->voter_set = *inherited;
        memcpy(out->secret_hash, hash, REPLICA_HASH_BYTES);
    }
}
