/* SPDX-License-Identifier: Apache-2.0 */
/* The module's lifecycle, and the check of each call between members (admission.h). */
#include "features/approval/admission.h"

#include <stdlib.h>

#include "approval/member.h"
#include "audit/audit.h"
#include "base/clock.h"
#include "base/log.h"
#include "crypto/random.h"
#include "ethereum/sources.h"
#include "features/approval/internal.h"
#include "keys/generations.h"
#include "state/moment.h"

#define CHALLENGE_KEY_BYTES 32

/* ---- Lifecycle ---- */

RC admission_init(struct admission **out, const struct admission_cfg *cfg) {
    *out = NULL;
    struct admission *a = calloc(1, sizeof(*a));
    ENSURE(a != NULL, NOMEM);
    a->cfg = *cfg;
    a->summary.threshold = cfg->custodians->needed;
    ASSERT(pthread_mutex_init(&a->mutex, NULL) == 0);
    struct rc rc = secret_init(&a->challenge_key, CHALLENGE_KEY_BYTES);
    if (rc.err == E_OK) {
        rc = random_bytes(a->challenge_key.ptr, a->challenge_key.len);
    }
    if (rc.err != E_OK) {
        admission_close(&a);
        return rc;
    }
    *out = a;
    return OK;
}

void admission_close(struct admission **admission) {
    struct admission *a = *admission;
    if (a == NULL) {
        return;
    }
    secret_close(&a->challenge_key);
    (void)pthread_mutex_destroy(&a->mutex);
    free(a->acceptances);
    free(a);
    *admission = NULL;
}

/* ---- The node's state ---- */

void admission_own_measurement(const struct admission *admission,
                               uint8_t out[static APPROVAL_MEASUREMENT_BYTES]) {
    struct approval_evidence own = { 0 };
    if (admission != NULL) {
        admission->cfg.find_cb(admission->cfg.ctx, NULL, &own);
    }
    memcpy(out, own.measurement, APPROVAL_MEASUREMENT_BYTES);
}

void admission_look(const struct admission *a, struct admission_view *out) {
    const struct state_shared *shared = a->cfg.shared;
    struct replica_state state;
    struct replica_now now;
    const struct store *store = state_lock_now(shared, &now);
    replica_own_state(shared->replica, store, &now, &state);
    state_store_unlock(shared->kv, false);
    *out = (struct admission_view){ .voters = state.voter_set,
                                    .mono_ms = now.mono_ms,
                                    .unix_ms = now.unix_ms };
    memcpy(out->incarnation, state.incarnation, sizeof(out->incarnation));
    /* A node that lacks a generation must not accept records under an older one, which may have leaked. */
    out->is_complete = !span_is_zero((struct span){ state.secret_hash, KEYS_HASH_BYTES }) &&
                       !state_readiness_is_closed(shared->readiness, READINESS_CHECK_GENERATIONS);
    keys_generation_standing(shared->keys, state.secret_hash, now.mono_ms, &out->standing);
    /* Without KMSGenerations, a generation never stops being current by itself. */
    if (sources_halt_until_ms(shared->sources) != 0 && out->standing.is_current) {
        out->standing.is_last_in_halt = true;
        out->standing.is_current = false;
        out->standing.has_authority = false;
    }
    out->is_serving = out->is_complete && state.in_service &&
                      span_is_zero((struct span){ state.hold, sizeof(state.hold) }) &&
                      state_readiness_admits(shared->readiness);
}

/* ---- The roll ---- */

static bool is_on_roll(struct admission *a, const struct wallet *wallet,
                       const struct approval_scope *scope) {
    (void)pthread_mutex_lock(&a->mutex);
    bool has = approval_roll_has(&a->roll, wallet, scope);
    (void)pthread_mutex_unlock(&a->mutex);
    return has;
}

bool admission_knows(struct admission *admission, const struct wallet *wallet) {
    return is_on_roll(admission, wallet, NULL);
}

void admission_add(struct admission *a, const struct wallet *wallet,
                   const struct adoption_standing *standing, const char *basis) {
    const struct approval_scope scope = approval_scope_of(standing);
    char text[WALLET_TEXT_BYTES];
    (void)pthread_mutex_lock(&a->mutex);
    bool is_new = approval_roll_add(&a->roll, wallet, &scope);
    (void)pthread_mutex_unlock(&a->mutex);
    if (is_new) {
        /* Event approval.admitted: The node admitted a member to voting and replication. See
         * docs/operators/approval.md#who-is-admitted. */
        LOG(INFO, "approval.admitted", "wallet=%s basis=%s", wallet_format(wallet, text), basis);
        audit_note(a->cfg.shared->audit, AUDIT_MEMBER_ADMITTED, wallet, "basis=%s", basis);
    }
}

size_t admission_list(struct admission *admission, const uint8_t hash[static KEYS_HASH_BYTES],
                      struct wallet out[static ADMISSION_LIST_COUNT_MAX]) {
    struct admission_view view;
    admission_look(admission, &view);
    (void)pthread_mutex_lock(&admission->mutex);
    size_t count = approval_roll_list(&admission->roll, &view.standing, hash, out);
    (void)pthread_mutex_unlock(&admission->mutex);
    return count;
}

/* ---- Gifts ---- */

static bool take_gift(struct admission *a, const struct adoption_standing *standing,
                      struct approval_gift *out) {
    (void)pthread_mutex_lock(&a->mutex);
    bool is_taken = approval_roll_take_gift(&a->roll, standing, out);
    (void)pthread_mutex_unlock(&a->mutex);
    return is_taken;
}

void admission_take_gifts(struct admission *admission, const uint8_t root[static KEYS_HASH_BYTES]) {
    struct adoption_standing standing;
    struct approval_gift gift;
    struct replica_now now;
    if (admission == NULL) {
        return;
    }
    const struct state_shared *shared = admission->cfg.shared;
    keys_generation_standing(shared->keys, root, clock_mono_ms(), &standing);
    while (take_gift(admission, &standing, &gift)) {
        (void)state_lock_now(shared, &now);
        replica_note_giver(shared->replica, root, &gift.state, &now);
        state_store_unlock(shared->kv, false);
        for (size_t i = 0; i < gift.count; i++) {
            admission_add(admission, &gift.wallets[i], &standing, "giver");
        }
    }
}

void admission_note_gift(struct admission *admission, const struct approval_gift *gift) {
    (void)pthread_mutex_lock(&admission->mutex);
    approval_roll_note_gift(&admission->roll, gift);
    (void)pthread_mutex_unlock(&admission->mutex);
    admission_take_gifts(admission, gift->root);
}

/* ---- Calls between members ---- */

static bool has_own_code(const struct admission *a, const struct wallet *wallet) {
    struct approval_evidence own;
    struct approval_evidence member;
    a->cfg.find_cb(a->cfg.ctx, NULL, &own);
    a->cfg.find_cb(a->cfg.ctx, wallet, &member);
    return approval_is_same_code(&own, &member);
}

bool admission_admits(struct admission *admission, const struct wallet *wallet,
                      const uint8_t root[static KEYS_HASH_BYTES]) {
    struct admission *a = admission;
    struct admission_view view;
    if (a == NULL) {
        return true;
    }
    struct approval_scope scope = { .generation =
                                        keys_generation_newest(a->cfg.shared->keys, root) };
    memcpy(scope.root, root, sizeof(scope.root));
    const bool is_listed = is_on_roll(a, wallet, &scope);
    const bool is_same_code = has_own_code(a, wallet);
    if (is_listed && is_same_code) {
        return true; /* The usual case needs no view. */
    }
    admission_look(a, &view);
    const bool is_known = (is_listed && scope.generation == view.standing.generation) ||
                          admission_is_recorded(a, &view, wallet);
    const enum approval_verdict verdict =
        approval_judge_call(&view.standing, root, is_same_code, is_known);
    if (verdict == APPROVAL_ADMIT) {
        admission_add(a, wallet, &view.standing, is_same_code ? "same_code" : "member");
    }
    return verdict != APPROVAL_REFUSE;
}
