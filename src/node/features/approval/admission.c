/* SPDX-License-Identifier: Apache-2.0 */
/* The module's lifecycle, and the check of each call between members (admission.h). */
#include "features/approval/admission.h"

#include <stdlib.h>

#include "base/log.h"
#include "crypto/random.h"
#include "features/approval/internal.h"
#include "keys/generations.h"
#include "state/audit.h"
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
    const struct service_shared *shared = a->cfg.shared;
    struct replica_state state;
    struct replica_now now;
    const struct store *store = service_lock_now(shared, &now);
    replica_own_state(shared->replica, store, &now, &state);
    service_kv_unlock(shared->kv, false);
    *out = (struct admission_view){ .voter_set_number = state.voter_set.number,
                                    .mono_ms = now.mono_ms,
                                    .unix_ms = now.unix_ms };
    memcpy(out->root, state.secret_hash, sizeof(out->root));
    memcpy(out->incarnation, state.incarnation, sizeof(out->incarnation));
    /* A node that lacks a generation must not accept records under an older one, which may have leaked. */
    if (span_is_zero((struct span){ out->root, sizeof(out->root) }) ||
        service_readiness_is_closed(shared->readiness, READINESS_CHECK_GENERATIONS)) {
        return;
    }
    out->generation = keys_generation_newest(shared->keys, out->root);
    out->has_newest = keys_generation_hash(shared->keys, out->root, out->generation, out->newest);
    out->is_serving = out->has_newest && state.in_service &&
                      span_is_zero((struct span){ state.hold, sizeof(state.hold) }) &&
                      service_readiness_admits(shared->readiness);
}

/* ---- The roll ---- */

static bool is_on_roll(struct admission *a, const struct wallet *wallet, const uint8_t *root) {
    (void)pthread_mutex_lock(&a->mutex);
    bool has = approval_roll_has(&a->roll, wallet, root);
    (void)pthread_mutex_unlock(&a->mutex);
    return has;
}

bool admission_knows(struct admission *admission, const struct wallet *wallet) {
    return is_on_roll(admission, wallet, NULL);
}

void admission_add(struct admission *a, const struct wallet *wallet,
                   const uint8_t root[static KEYS_HASH_BYTES], const char *basis) {
    char text[WALLET_TEXT_BYTES];
    (void)pthread_mutex_lock(&a->mutex);
    bool is_new = approval_roll_add(&a->roll, wallet, root);
    (void)pthread_mutex_unlock(&a->mutex);
    if (is_new) {
        LOG(INFO, "approval.admitted", "wallet=%s basis=%s", wallet_format(wallet, text), basis);
        audit_note(a->cfg.shared->audit, AUDIT_MEMBER_ADMITTED, wallet, "basis=%s", basis);
    }
}

size_t admission_list(struct admission *admission, const uint8_t hash[static KEYS_HASH_BYTES],
                      struct wallet out[static ADMISSION_LIST_COUNT_MAX]) {
    struct admission_view view;
    uint32_t number = 0;
    admission_look(admission, &view);
    bool is_in_use = keys_generation_find(admission->cfg.shared->keys, view.root, hash, &number);
    (void)pthread_mutex_lock(&admission->mutex);
    size_t count = approval_roll_list(&admission->roll, is_in_use ? view.root : hash, out,
                                      ADMISSION_LIST_COUNT_MAX);
    (void)pthread_mutex_unlock(&admission->mutex);
    return count;
}

/* ---- Gifts ---- */

void admission_note_gift(struct admission *admission, const struct admission_gift *gift) {
    if (admission == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&admission->mutex);
    admission->gifts[admission->gift_count++ % GIFT_COUNT_MAX] = *gift;
    (void)pthread_mutex_unlock(&admission->mutex);
}

/* Writes the hash of the secret that a giver must have supplied. Returns false until the node uses it. */
static bool find_newest_on_chain(const struct service_shared *shared, const uint8_t *root,
                                 uint8_t out[static KEYS_HASH_BYTES]) {
    if (wallet_is_zero(&shared->kms_generations)) {
        memcpy(out, root, KEYS_HASH_BYTES);
        return true;
    }
    const struct rotation *rotation = keys_rotation_lock(shared->keys, root);
    if (rotation == NULL) {
        return false;
    }
    memcpy(out, approval_newest_secret(&rotation->chain, rotation->pin), KEYS_HASH_BYTES);
    /* The owner can append any hash. Only a secret that the node has adopted counts. */
    bool is_found = rotation->has_chain && rotation_has_pin(rotation) &&
                    generation_hash_equal(out, rotation_report_newest(&rotation->own));
    keys_rotation_unlock(shared->keys, rotation);
    return is_found;
}

/* Copies a gift under that root. With a hash, it must be of that secret, and is removed. */
static bool find_gift(struct admission *a, const uint8_t *root, const uint8_t *hash,
                      struct admission_gift *out) {
    bool is_found = false;
    (void)pthread_mutex_lock(&a->mutex);
    for (size_t i = 0; i < GIFT_COUNT_MAX && !is_found; i++) {
        struct admission_gift *gift = &a->gifts[i];
        is_found = gift->count > 0 && generation_hash_equal(gift->root, root) &&
                   (hash == NULL || generation_hash_equal(gift->hash, hash));
        if (is_found && hash != NULL) {
            *out = *gift;
            gift->count = 0;
        }
    }
    (void)pthread_mutex_unlock(&a->mutex);
    return is_found;
}

/* Admits the members of the gifts that are now known to be of the newest generation. */
static void accept_gifts(struct admission *a, const uint8_t *root) {
    struct admission_gift gift = { 0 };
    uint8_t newest[KEYS_HASH_BYTES] = { 0 };
    if (!find_gift(a, root, NULL, &gift) || !find_newest_on_chain(a->cfg.shared, root, newest)) {
        return;
    }
    while (find_gift(a, root, newest, &gift)) {
        for (size_t i = 0; i < gift.count; i++) {
            admission_add(a, &gift.wallets[i], root, "giver");
        }
    }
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
    if (a == NULL || is_on_roll(a, wallet, root)) {
        return true;
    }
    admission_look(a, &view);
    bool is_same_code = has_own_code(a, wallet);
    if (!generation_hash_equal(root, view.root) ||
        span_is_zero((struct span){ root, KEYS_HASH_BYTES })) {
        return is_same_code; /* The caller chose the root, so it gets no place on the roll. */
    }
    if (is_same_code) {
        admission_add(a, wallet, root, "same_code");
    } else if (admission_is_recorded(a, &view, wallet)) {
        admission_add(a, wallet, root, "member");
    } else {
        accept_gifts(a, root);
    }
    return is_on_roll(a, wallet, root);
}
