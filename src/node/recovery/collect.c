/* SPDX-License-Identifier: Apache-2.0 */
/* The collector accepts the custodians' shares and combines them. The recovery ends when a backup
 * is restored, or when KMSRegistry's owner signs that there is none. */
#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "crypto/random.h"
#include "recovery/internal.h"
#include "recovery/resume.h"
#include "service/backup_records.h"
#include "service/moment.h"

/* ---- Validating a share ---- */

static bool digest_equal(const uint8_t *a, const uint8_t *b) {
    return span_equal((struct span){ a, SHA256_BYTES }, (struct span){ b, SHA256_BYTES });
}

/* Returns true if most of the other custodians' texts contradict this share. Any single text may
 * itself be wrong. */
static bool is_doubtful(const struct recovery *r, uint32_t idx) {
    int score = 0;
    for (uint32_t i = 0; i < CUSTODIAN_COUNT_MAX; i++) {
        if (i != idx && r->submissions[i].has_text) {
            score += digest_equal(r->submissions[i].said[idx], r->submissions[idx].own) ? 1 : -1;
        }
    }
    return score < 0;
}

static uint32_t find_doubtful(const struct recovery *r) {
    uint32_t doubtful = 0;
    for (uint32_t i = 0; i < CUSTODIAN_COUNT_MAX; i++) {
        bool is_given = (r->vault->given.given >> i & 1U) != 0;
        doubtful |= is_given && is_doubtful(r, i) ? 1U << i : 0;
    }
    return doubtful;
}

static bool refuse(uint32_t number, const char *fault, struct status *why) {
    status_set(why, STATUS_INVALID_ARGUMENT, "share %" PRIu32 ": %s", number, fault);
    return false;
}

/* Fills *text, which stays zero if the submission has none. */
static bool check_submission(const struct recovery *r, const struct recovery_submission *submission,
                             struct share_text *text, struct status *why) {
    uint32_t number = submission->share_number != 0 ? submission->share_number : submission->number;
    if (submission->share.len != SHARE_KEY_BYTES) {
        status_set(why, STATUS_INVALID_ARGUMENT, "share: has %zu bytes; it must have %d",
                   submission->share.len, SHARE_KEY_BYTES);
        return false;
    }
    if (submission->text.len == 0) {
        return (submission->number != 0 && number == submission->number) ||
               refuse(number, "a share of a previous list of custodians needs its text", why);
    }
    if (share_text_read(submission->text, text, why).err != E_OK) {
        why->code = STATUS_INVALID_ARGUMENT;
        return false;
    }
    if (!digest_equal(text->secret_hash, r->wanted)) {
        return refuse(number, "its text is for a different master secret than the one on chain",
                      why);
    }
    if (text->number != number) {
        return refuse(number, "its text belongs to another share", why);
    }
    return share_text_names(text, number, submission->share) ||
           refuse(
               number,
               "it is not the one that its text names: a byte has changed, or it is another file",
               why);
}

/* Keeps a share that may be of this build's list, where it can also be combined with shares whose text is
 * lost. */
static void keep_by_custodian(struct recovery *r, const struct recovery_submission *submission,
                              const struct share_text *text) {
    const struct custodians *custodians = &r->cfg.custodians;
    struct submission_digests digests = { .has_text = text->count != 0 };
    bool fits = !digests.has_text ||
                (text->number == submission->number && text->needed == custodians->needed &&
                 text->count == custodians->count);
    if (fits && sha256(submission->share, digests.own).err == E_OK) {
        memcpy(digests.said, text->digests, sizeof(digests.said));
        r->submissions[submission->number - 1] = digests;
        shares_give(&r->vault->given, submission->number, submission->share.ptr);
    }
}

/* ---- Combining ---- */

static bool is_collector(const struct recovery *r, struct status *why) {
    char wallet[WALLET_TEXT_BYTES];
    if (!r->is_waiting) {
        status_set(why, STATUS_FAILED_PRECONDITION, "this node is not waiting for shares");
    } else if (!r->is_collector) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "this node does not collect shares: give yours to the collector, %s",
                   wallet_format(&r->collector, wallet));
    }
    return r->is_waiting && r->is_collector;
}

static void log_wrong(uint32_t wrong) {
    for (uint32_t i = 0; i < CUSTODIAN_COUNT_MAX; i++) {
        if ((wrong >> i & 1U) != 0) {
            LOG(WARN, "recovery.wrong", "custodian=%" PRIu32, i + 1);
        }
    }
}

/* Tries to recover the secret, which recovery_take then hands to the node. Combining by custodian
 * may try thousands of subsets, so only a listed custodian triggers it. */
static void join(struct recovery *r, bool is_listed) {
    uint32_t wrong = 0;
    if (random_bytes(r->hold, sizeof(r->hold)).err != E_OK) {
        return;
    }
    if (is_listed) {
        r->is_joined =
            shares_join(&r->vault->given, r->cfg.custodians.needed, r->wanted, r->joined, &wrong);
        r->wrong = r->is_joined ? wrong : find_doubtful(r);
        log_wrong(r->wrong);
    }
    if (!r->is_joined) {
        r->joined_set = share_sets_join(&r->sets, r->wanted, r->joined);
        r->is_joined = r->joined_set != NULL;
    }
}

/* Returns the progress of the share's own list. */
static struct recovery_given keep(struct recovery *r, const struct recovery_submission *submission,
                                  const struct share_text *text) {
    bool has_text = text->count != 0;
    const struct share_set *set =
        has_text ? share_sets_open(&r->sets, submission->number, text, &r->vault->given) : NULL;
    share_sets_add(&r->sets, has_text ? text->number : submission->number, submission->share.ptr);
    if (submission->number != SHARE_SETS_UNLISTED) {
        keep_by_custodian(r, submission, text);
    }
    join(r, submission->number != SHARE_SETS_UNLISTED);
    return set == NULL || r->is_joined ? recovery_progress(r) : recovery_progress_of(set, false);
}

static bool locked_give(struct recovery *r, const struct recovery_submission *submission,
                        struct recovery_given *out, struct status *why) {
    struct share_text text = { 0 };
    *out = recovery_progress(r);
    if (!is_collector(r, why)) {
        return false;
    }
    if (r->is_joined) {
        return true;
    }
    uint32_t bit = submission->number == SHARE_SETS_UNLISTED ? 0 : 1U << (submission->number - 1);
    if (!check_submission(r, submission, &text, why)) {
        r->refused |= bit & ~r->submitted;
        LOG_LIMITED(WARN, "recovery.refused", "custodian=%" PRIu32 " reason=\"%s\"",
                    submission->number, why->text);
        return false;
    }
    r->refused &= ~bit;
    r->submitted |= bit;
    *out = keep(r, submission, &text);
    if (bit != 0 || r->is_joined) {
        LOG(WARN, "recovery.given",
            "custodian=%" PRIu32 " given=%" PRIu32 " needed=%" PRIu32 " joined=%d",
            submission->number, out->count, out->needed, (int)r->is_joined);
    } else {
        LOG_LIMITED(WARN, "recovery.given",
                    "custodian=0 given=%" PRIu32 " needed=%" PRIu32 " joined=0", out->count,
                    out->needed);
    }
    recovery_tell(r);
    return true;
}

bool recovery_give(struct recovery *recovery, const struct recovery_submission *submission,
                   struct recovery_given *out, struct status *why) {
    (void)pthread_mutex_lock(&recovery->mutex);
    bool is_taken = locked_give(recovery, submission, out, why);
    (void)pthread_mutex_unlock(&recovery->mutex);
    return is_taken;
}

/* ---- Serving data again ---- */

/* Later backups may lack data that earlier ones have, so they must not replace them. */
static bool begin_history(const struct recovery *r, struct status *why) {
    uint8_t hash[SERVICE_HASH_BYTES];
    service_status_master_hash(r->cfg.status, hash);
    const struct service_own own = { r->cfg.shared, hash,
                                     service_clock_unix_ms(r->cfg.shared->clock, clock_mono_ms()) };
    struct rc rc = service_history_renew(&own);
    if (rc.err != E_OK) {
        status_set(why, STATUS_UNAVAILABLE, "the new history of the data could not be recorded: %s",
                   err_name(rc.err));
    }
    return rc.err == E_OK;
}

/* Once the wait for a restore ends, the node serves only if its data is ready. Check that first, so
 * that key derivation is not interrupted. */
static bool end_hold(const struct recovery *r, struct span hold, const char *reason,
                     struct status *why) {
    const struct service_shared *shared = r->cfg.shared;
    uint8_t id[REPLICA_HOLD_BYTES];
    struct replica_now now;
    if (!begin_history(r, why)) {
        return false;
    }
    (void)service_lock_now(shared, &now);
    bool is_same =
        replica_is_held(shared->replica, id) && span_equal(hold, (struct span){ id, sizeof(id) });
    bool is_ready = is_same && replica_in_service(shared->replica, why) &&
                    replica_is_level(shared->replica, &now, why);
    if (is_ready) {
        replica_end_hold(shared->replica);
    }
    service_kv_unlock(shared->kv, false);
    if (!is_same) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "hold_id: this node is not awaiting a restore for that recovery");
    } else if (!is_ready) {
        status_lead(why, "this node is not ready for data yet, try again in a few seconds: ");
    } else {
        LOG(WARN, "recovery.resumed", "reason=\"%s\"", reason);
        if (r->cfg.changed != NULL) {
            r->cfg.changed(r->cfg.ctx);
        }
    }
    return is_ready;
}

void recovery_count_data(struct recovery *recovery, uint64_t *app_count, uint64_t *record_count) {
    struct service_kv *kv = recovery->cfg.shared->kv;
    struct store_stats all;
    struct store_stats own;
    const struct store *store = service_kv_lock(kv);
    store_stats(store, &all);
    store_app_stats(store, AUTH_APP_ID_CLUSTER, &own);
    service_kv_unlock(kv, false);
    *app_count = all.namespace_count - (own.bytes > 0 ? 1 : 0);
    *record_count = all.key_count - own.key_count;
}

bool recovery_resume(struct recovery *recovery, struct span hold, struct span signature,
                     struct status *why) {
    const struct service_status_cfg *cfg = service_status_cfg(recovery->cfg.status);
    struct resume resume = { .chain_id = cfg->chain_id, .kms_registry = cfg->kms_registry };
    char text[RESUME_TEXT_BYTES];
    if (hold.len != sizeof(resume.hold)) {
        status_set(why, STATUS_INVALID_ARGUMENT, "hold_id: has %zu bytes; it must have %d",
                   hold.len, REPLICA_HOLD_BYTES);
        return false;
    }
    memcpy(resume.hold, hold.ptr, sizeof(resume.hold));
    /* If the chain cannot be read, the cached owner may be out of date. */
    if (!service_readiness_admits(recovery->cfg.shared->readiness)) {
        status_set(why, STATUS_UNAVAILABLE, "this node is not in service; try another node");
        return false;
    }
    struct rc rc =
        recovery_check_owner(recovery, span_str(resume_text(&resume, text)), signature, why);
    if (rc.err == E_DENIED) {
        status_set(why, STATUS_PERMISSION_DENIED,
                   "signature: was not made by KMSRegistry's owner for this recovery");
    }
    if (rc.err != E_OK) {
        return false;
    }
    if (recovery->cfg.accept_loss != NULL && recovery->cfg.accept_loss(recovery->cfg.ctx, hold)) {
        return true;
    }
    return end_hold(recovery, hold, "KMSRegistry's owner says that there is no backup", why);
}

bool recovery_takeover_loss(const struct recovery *recovery, struct recovery_loss *out) {
    return recovery->cfg.takeover_loss != NULL &&
           recovery->cfg.takeover_loss(recovery->cfg.ctx, out);
}

bool recovery_restored(struct recovery *recovery, struct status *why) {
    const struct service_shared *shared = recovery->cfg.shared;
    uint8_t hold[REPLICA_HOLD_BYTES];
    (void)service_kv_lock(shared->kv);
    bool is_held = replica_is_held(shared->replica, hold);
    service_kv_unlock(shared->kv, false);
    return !is_held ||
           end_hold(recovery, (struct span){ hold, sizeof(hold) }, "a backup was restored", why);
}
