/* SPDX-License-Identifier: Apache-2.0 */
/* A serving node issues the custodians' shares, and records their proofs that they can decrypt
 * them. */
#include <inttypes.h>
#include <stdlib.h>

#include "audit/audit.h"
#include "base/log.h"
#include "dispatch/method.h"
#include "features/approval/admission.h"
#include "features/recovery/internal.h"
#include "features/recovery/marks.h"
#include "state/stranded.h"

/* A custodian's client makes only a few calls, and each encryption takes a worker under a
 * millisecond. */
static const struct auth_bucket_rate admission = { .per_minute = 3000, .burst_count = 100 };

bool recovery_admit(struct recovery *recovery, uint64_t now_ms, struct status *why) {
    (void)pthread_mutex_lock(&recovery->mutex);
    if (recovery->bucket.at_ms == 0) {
        auth_bucket_fill(&recovery->bucket, admission, now_ms);
    }
    auth_bucket_refill(&recovery->bucket, admission, now_ms);
    bool has_capacity = auth_bucket_take(&recovery->bucket);
    (void)pthread_mutex_unlock(&recovery->mutex);
    if (!has_capacity) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "too many recovery requests at once; try again in %u ms", METHOD_RETRY_AFTER_MS);
        why->reason = REASON_RATE_LIMITED;
    }
    return has_capacity;
}

bool recovery_find(const struct recovery *recovery, const char *recipient, uint32_t *number,
                   struct status *why) {
    const struct custodians *custodians = &recovery->cfg.custodians;
    struct age_recipient wanted;
    if (custodians->count == 0) {
        status_set(why, STATUS_FAILED_PRECONDITION, "this node's build names no custodians");
        return false;
    }
    if (age_recipient_read(span_str(recipient), &wanted).err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "recipient: must be an age recipient, \"age1...\" as age-keygen prints it");
        return false;
    }
    for (uint32_t i = 0; i < custodians->count; i++) {
        if (span_equal((struct span){ custodians->at[i].recipient.key, AGE_KEY_BYTES },
                       (struct span){ wanted.key, AGE_KEY_BYTES })) {
            *number = i + 1;
            return true;
        }
    }
    status_set(why, STATUS_NOT_FOUND, "recipient: is not a custodian of this node's build");
    return false;
}

static struct challenge challenge_of(const struct recovery *r, const struct recovery_proof *proof) {
    return (struct challenge){ r->vault->challenge_key,
                               &r->cfg.custodians.at[proof->number - 1].recipient, proof->now_ms,
                               NULL };
}

static bool fail_internal(struct rc rc, struct status *why) {
    status_set(why, STATUS_INTERNAL, "the node failed: %s", err_text(rc.err));
    return false;
}

bool recovery_challenge(const struct recovery *recovery, const struct recovery_proof *proof,
                        uint8_t *out, size_t *len, struct status *why) {
    const struct challenge challenge = challenge_of(recovery, proof);
    struct rc rc = challenge_make(&challenge, out, len);
    return rc.err == E_OK || fail_internal(rc, why);
}

bool recovery_check(const struct recovery *recovery, const struct recovery_proof *proof,
                    struct status *why) {
    if (proof->number < 1 || proof->number > recovery->cfg.custodians.count) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "number: is not a custodian's number; there are %" PRIu32,
                   recovery->cfg.custodians.count);
        return false;
    }
    const struct challenge challenge = challenge_of(recovery, proof);
    if (challenge_is_met(&challenge, proof->nonce)) {
        return true;
    }
    status_set(why, STATUS_PERMISSION_DENIED,
               "nonce: does not match this node's latest challenge for custodian %" PRIu32,
               proof->number);
    return false;
}

/* ---- A share ---- */

/* Returns the hash of the current master secret, which does not change during the call. A node that knows
 * that it is no member issues no shares, because revoking a version retires its list of custodians. */
static bool find_secret(const struct recovery *r, bool accepts_stranded,
                        uint8_t hash[static KEYS_HASH_BYTES], struct status *why) {
    const struct state_readiness *readiness = r->cfg.shared->readiness;
    const bool is_stranded = state_is_stranded(readiness);
    state_status_master_hash(r->cfg.status, hash);
    if (accepts_stranded && is_stranded && !state_has_standing(readiness, STANDING_EXCLUDED)) {
        return true;
    }
    if (state_readiness_admits(readiness) && is_set(hash, KEYS_HASH_BYTES)) {
        return true;
    }
    status_set(why, STATUS_FAILED_PRECONDITION, "this node is not in service; try another node");
    return false;
}

/* Computes all shares for their digests, and keeps only this custodian's in `share`. */
static RC make_shares(const struct recovery *r, struct share_text *text,
                      uint8_t share[static SHARE_KEY_BYTES]) {
    const struct custodians *custodians = &r->cfg.custodians;
    uint8_t other[SHARE_KEY_BYTES];
    struct rc rc = OK;
    for (uint32_t i = 1; i <= custodians->count && rc.err == E_OK; i++) {
        uint8_t *out = i == text->number ? share : other;
        rc = shares_make(r->cfg.shared->keys, share_text_secret(text), custodians, i, out);
        if (rc.err == E_OK) {
            rc = sha256((struct span){ out, SHARE_KEY_BYTES }, text->digests[i - 1]);
        }
    }
    secret_wipe(other, sizeof(other));
    return rc;
}

static RC write_share(const struct recovery *r, struct share_text *text,
                      const struct generation_list *lineage, struct span share,
                      struct recovery_share *out) {
    const struct custodian *custodian = &r->cfg.custodians.at[text->number - 1];
    struct writer w = { (uint8_t *)out->text, 0, SHARE_TEXT_BYTES_MAX };
    TRY(share_text_tag(text, share, text->measurement_tag));
    TRY(share_text_write(text, custodian->name, lineage, &w));
    TRY(share_text_append_tag(share, &w));
    out->text[w.len] = '\0';
    return age_seal(&custodian->recipient, share, out->sealed, &out->sealed_len);
}

static RC seal_share(const struct recovery *r, struct share_text *text,
                     struct generation_list *lineage, struct recovery_share *out) {
    uint8_t share[SHARE_KEY_BYTES];
    ENSURE(recovery_find_generation(r, text->secret_hash, share_text_secret(text),
                                    &text->generation, lineage),
           NOT_FOUND);
    text->needs_approval = r->cfg.admission != NULL;
    admission_own_measurement(r->cfg.admission, text->measurement);
    struct rc rc = make_shares(r, text, share);
    if (rc.err == E_OK) {
        rc = write_share(r, text, lineage, (struct span){ share, sizeof(share) }, out);
    }
    secret_wipe(share, sizeof(share));
    return rc;
}

static bool fail_not_pending(struct status *why) {
    status_set(why, STATUS_FAILED_PRECONDITION,
               "no rotation is waiting for that share: it has just finished or was abandoned; "
               "fetch again");
    return false;
}

/* Names the requested generation in the text. */
static bool choose_generation(const struct recovery *r, struct recovery_share *share,
                              struct share_text *text, struct status *why) {
    struct recovery_generations now;
    recovery_read_generations(r, text->secret_hash, &now);
    share->pending_generation = now.pending;
    text->generation = share->is_pending ? now.pending : now.newest;
    if (text->generation != 0) {
        memcpy(text->generation_hash, share->is_pending ? now.pending_hash : now.newest_hash,
               sizeof(text->generation_hash));
        text->kms_generations = state_status_cfg(r->cfg.status)->kms_generations;
    }
    return !share->is_pending || now.pending != 0 || fail_not_pending(why);
}

bool recovery_fetch(struct recovery *recovery, uint32_t number, struct recovery_share *out,
                    struct status *why) {
    const struct state_status_cfg *cfg = state_status_cfg(recovery->cfg.status);
    struct share_text text = { .chain_id = cfg->chain_id,
                               .kms_registry = cfg->kms_registry,
                               .app_registry = cfg->app_registry,
                               .kms_app_id =
                                   wallet_is_zero(&cfg->app_registry) ? 0 : cfg->kms_app_id,
                               .number = number,
                               .needed = recovery->cfg.custodians.needed,
                               .count = recovery->cfg.custodians.count };
    if (!find_secret(recovery, out->accepts_stranded, text.secret_hash, why) ||
        !choose_generation(recovery, out, &text, why)) {
        return false;
    }
    struct generation_list *lineage = malloc(sizeof(*lineage));
    struct rc rc = lineage == NULL ? ERR(NOMEM) : seal_share(recovery, &text, lineage, out);
    free(lineage);
    if (rc.err == E_NOT_FOUND && out->is_pending) {
        return fail_not_pending(why);
    }
    if (rc.err == E_OK) {
        audit_note(recovery->cfg.shared->audit, AUDIT_SHARE_FETCHED, NULL,
                   "custodian=%" PRIu32 " generation=%" PRIu32, number, text.generation);
    }
    return rc.err == E_OK || fail_internal(rc, why);
}

/* The proof covers the share too, because a man in the middle could have substituted another
 * one. */
static bool has_share(const struct recovery *r, const struct recovery_proof *proof,
                      const uint8_t *hash) {
    uint8_t share[SHARE_KEY_BYTES];
    struct challenge challenge = challenge_of(r, proof);
    challenge.share = share;
    bool has =
        shares_make(r->cfg.shared->keys, hash, &r->cfg.custodians, proof->number, share).err ==
            E_OK &&
        challenge_is_met(&challenge, proof->nonce);
    secret_wipe(share, sizeof(share));
    return has;
}

bool recovery_check_share(const struct recovery *recovery, const struct recovery_proof *proof,
                          struct recovery_proven *out, struct status *why) {
    struct recovery_generations now;
    *out = (struct recovery_proven){ .number = proof->number, .now_ms = proof->now_ms };
    state_status_master_hash(recovery->cfg.status, out->root);
    if (proof->secret_hash.len != 0 && proof->secret_hash.len != KEYS_HASH_BYTES) {
        status_set(why, STATUS_INVALID_ARGUMENT, "secret_hash: has %zu bytes; it must have %d",
                   proof->secret_hash.len, KEYS_HASH_BYTES);
        return false;
    }
    recovery_read_generations(recovery, out->root, &now);
    memcpy(out->hash, proof->secret_hash.len == 0 ? now.newest_hash : proof->secret_hash.ptr,
           sizeof(out->hash));
    if (!recovery_find_generation(recovery, out->root, out->hash, &out->generation, NULL)) {
        return fail_not_pending(why);
    }
    if (!has_share(recovery, proof, out->hash)) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "proof: does not match this node's latest challenge and share %" PRIu32,
                   proof->number);
        return false;
    }
    return true;
}

bool recovery_confirm(struct recovery *recovery, const struct recovery_proven *proof,
                      struct status *why) {
    const struct state_shared *shared = recovery->cfg.shared;
    const struct marks marks = { .shared = shared,
                                 .custodians = &recovery->cfg.custodians,
                                 .now_unix_ms = state_clock_unix_ms(shared->clock, proof->now_ms),
                                 .root = proof->root,
                                 .generation = proof->generation,
                                 .hash = proof->hash };
    const bool is_new = (marks_read(&marks) >> (proof->number - 1) & 1U) == 0;
    struct rc rc = is_new ? marks_set(&marks, proof->number) : OK;
    if (rc.err == E_OK && proof->ready_version != 0) {
        rc = marks_set_ready(&marks, proof->number, proof->ready_version);
    }
    if (rc.err != E_OK) {
        status_set(why, STATUS_UNAVAILABLE, "the node could not record the confirmation: %s",
                   err_text(rc.err));
        return false;
    }
    if (!is_new) {
        return true;
    }
    audit_note(recovery->cfg.shared->audit, AUDIT_SHARE_CONFIRMED, NULL,
               "custodian=%" PRIu32 " generation=%" PRIu32, proof->number, marks.generation);
    /* Event recovery.fetched: A custodian proved that they can decrypt their share. */
    LOG(INFO, "recovery.fetched", "custodian=%" PRIu32 " generation=%" PRIu32, proof->number,
        marks.generation);
    return true;
}
