/* SPDX-License-Identifier: Apache-2.0 */
/* The collector checks and keeps the custodians' shares; join.c combines them. The recovery ends when a backup
 * is restored, or when KMSRegistry's owner signs that there is none. */
#include <inttypes.h>

#include "audit/audit.h"
#include "base/clock.h"
#include "base/log.h"
#include "features/backup/whole.h"
#include "features/recovery/internal.h"
#include "keys/generations.h"
#include "state/history.h"
#include "state/moment.h"

/* ---- Validating a share ---- */

static bool refuse(uint32_t number, const char *fault, struct status *why) {
    status_set(why, STATUS_INVALID_ARGUMENT, "share %" PRIu32 ": %s", number, fault);
    return false;
}

/* Fills *text and r->lineage. *text stays zero if the submission has none. */
static bool check_submission(struct recovery *r, const struct recovery_submission *submission,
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
    if (share_text_read_lineage(submission->text, text, &r->lineage, why).err != E_OK) {
        why->code = STATUS_INVALID_ARGUMENT;
        return false;
    }
    if (!generation_hash_equal(text->secret_hash, r->wanted)) {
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

/* Only the contract tells which generations are genuine. */
static bool check_contract(const struct recovery *r, const struct share_text *text,
                           const struct recovery_generations *now, struct status *why) {
    const struct wallet *own = &state_status_cfg(r->cfg.status)->kms_generations;
    char wallet[WALLET_TEXT_BYTES];
    if (text->generation == 0) {
        return true;
    }
    if (wallet_is_zero(own) || !wallet_equal(own, &text->kms_generations)) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "the share is of generation %" PRIu32
                   ", but this node's build has %s KMSGenerations "
                   "contract; start nodes of a version that has %s",
                   text->generation, wallet_is_zero(own) ? "no" : "another",
                   wallet_format(&text->kms_generations, wallet));
        return false;
    }
    if (!now->has_chain) {
        status_set(why, STATUS_UNAVAILABLE,
                   "this node has not read the KMSGenerations contract yet; try again in a minute");
    }
    return now->has_chain;
}

/* Refuses a share of a generation that the node has. */
static bool check_needed(const struct recovery *r, const struct recovery_submission *submission,
                         const struct share_text *text, struct status *why) {
    uint32_t generation = 0;
    if (!recovery_has_root(r)) {
        return true;
    }
    const bool is_known =
        text->count != 0
            ? keys_generation_find(r->cfg.shared->keys, r->wanted, share_text_secret(text),
                                   &generation)
            : recovery_knows_share(r, submission->number, submission->share.ptr, &generation);
    if (is_known) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "the share is of generation %" PRIu32 ", which this node already has; submit a "
                   "share of the generation that `novakmsctl recovery status` names",
                   generation);
    }
    return !is_known;
}

/* Keeps a share that may be of this build's list, where it can also be combined with shares whose text is
 * lost. A share that is known to be of a later generation stays in its set, which attracts such shares. */
static void keep_by_custodian(struct recovery *r, const struct recovery_submission *submission,
                              const struct share_text *text) {
    const struct custodians *custodians = &r->cfg.custodians;
    struct submission_digests digests = { .has_text = text->count != 0 };
    bool fits = !digests.has_text ||
                (text->generation == 0 && text->number == submission->number &&
                 text->needed == custodians->needed && text->count == custodians->count);
    if (fits && sha256(submission->share, digests.own).err == E_OK) {
        memcpy(digests.said, text->digests, sizeof(digests.said));
        r->submissions[submission->number - 1] = digests;
        shares_give(&r->vault->given, submission->number, submission->share.ptr);
    }
}

/* ---- Accepting a share ---- */

static bool is_collector(const struct recovery *r, const struct recovery_generations *now,
                         struct status *why) {
    char wallet[WALLET_TEXT_BYTES];
    if (recovery_is_completing(r, now)) {
        return true;
    }
    if (!r->is_waiting) {
        status_set(why, STATUS_FAILED_PRECONDITION, "this node is not waiting for shares");
    } else if (!r->is_collector) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "this node does not collect shares: give yours to the collector, %s",
                   wallet_format(&r->collector, wallet));
    }
    return r->is_waiting && r->is_collector;
}

/* Writes the progress of the share's own list. Returns the errors of recovery_join. */
static RC keep(struct recovery *r, const struct recovery_submission *submission,
               const struct share_text *text, struct recovery_given *out) {
    const bool has_text = text->count != 0;
    const struct joining joining = {
        .submission = submission,
        .share_number = has_text ? text->number : submission->number,
        .set =
            has_text ? share_sets_open(&r->sets, submission->number, text, &r->vault->given) : NULL,
    };
    share_sets_add(&r->sets, joining.share_number, submission->share.ptr);
    if (submission->number != SHARE_SETS_UNLISTED) {
        keep_by_custodian(r, submission, text);
        if (submission->confirmed_generation != 0) {
            r->confirmed_generations[submission->number - 1] = submission->confirmed_generation;
        }
    }
    struct rc rc = recovery_join(r, &joining);
    if (rc.err == E_OK) {
        *out = r->joined_progress;
    } else {
        *out = joining.set == NULL ? recovery_partial(r) : recovery_progress_of(joining.set);
    }
    return rc;
}

static void log_given(const struct recovery *r, uint32_t number, uint32_t generation,
                      const struct recovery_given *given) {
    /* Anybody can submit an unlisted share, so nothing that they choose goes into the event. */
    audit_note(r->cfg.shared->audit, AUDIT_SHARE_SUBMITTED, NULL, "custodian=%" PRIu32, number);
    if (given->is_recovered) {
        audit_note(r->cfg.shared->audit, AUDIT_SECRET_RECOVERED, NULL, "generation=%" PRIu32,
                   generation);
    }
    if (number != SHARE_SETS_UNLISTED || given->is_recovered) {
        /* Event recovery.given: A share arrived. */
        LOG(WARN, "recovery.given",
            "custodian=%" PRIu32 " given=%" PRIu32 " needed=%" PRIu32
            " joined=%d generation=%" PRIu32,
            number, given->count, given->needed, (int)given->is_recovered, generation);
    } else {
        LOG_LIMITED(WARN, "recovery.given",
                    "custodian=0 given=%" PRIu32 " needed=%" PRIu32 " joined=0 generation=%" PRIu32,
                    given->count, given->needed, generation);
    }
}

static const char *advise_on_branch(const struct recovery *r,
                                    const struct recovery_generations *now) {
    if (now->lacks_pin) {
        return "submit shares of the pinned generation or a descendant";
    }
    if (now->is_strict) {
        return "a strict build counts only a generation's first child, and the generations that it "
               "lists as detached";
    }
    return r->cfg.admission != NULL
               ? "another branch needs a threshold of this build's custodians, and either branch "
                 "may be an attacker's. runbooks/generations.md says when they can confirm this "
                 "node's generation, and when to replace the node"
               : "another branch needs a threshold of this build's custodians, and a build whose "
                 "pin allows it";
}

static bool explain_join(struct rc rc, const char *branch_advice, struct status *why) {
    if (rc.err == E_BAD_AUTH) {
        status_set(
            why, STATUS_FAILED_PRECONDITION,
            "the shares yield a secret that is not on chain, and no text leads from it to one "
            "that is; submit a share again with its complete text, or use other shares");
    } else if (rc.err == E_DENIED) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "the shares' generation does not descend from this node's newest or pinned "
                   "generation; %s",
                   branch_advice);
    } else if (rc.err != E_OK && rc.err != E_AGAIN) {
        status_set(why, STATUS_UNAVAILABLE,
                   "the node has kept the share but could not use it (%s); submit it again",
                   err_text(rc.err));
    }
    return rc.err == E_OK || rc.err == E_AGAIN;
}

static bool locked_give(struct recovery *r, const struct recovery_submission *submission,
                        struct recovery_given *out, struct status *why) {
    struct share_text text = { 0 };
    struct recovery_generations now;
    recovery_refresh(r, &now);
    *out = recovery_progress(r);
    if (!is_collector(r, &now, why)) {
        return false;
    }
    if (r->is_joined && !now.lacks_any) {
        return true;
    }
    uint32_t bit = submission->number == SHARE_SETS_UNLISTED ? 0 : 1U << (submission->number - 1);
    if (!check_submission(r, submission, &text, why)) {
        r->refused |= bit & ~r->submitted;
        /* Event recovery.refused: A share was refused. */
        LOG_LIMITED(WARN, "recovery.refused", "custodian=%" PRIu32 " reason=\"%s\"",
                    submission->number, why->text);
        return false;
    }
    if (!check_contract(r, &text, &now, why) || !check_needed(r, submission, &text, why)) {
        return false;
    }
    r->refused &= ~bit;
    r->submitted |= bit;
    struct rc rc = keep(r, submission, &text, out);
    log_given(r, submission->number, text.generation, out);
    recovery_tell(r);
    return explain_join(rc, advise_on_branch(r, &now), why);
}

bool recovery_give(struct recovery *recovery, const struct recovery_submission *submission,
                   struct recovery_given *out, struct status *why) {
    struct recovery_generations now;
    (void)pthread_mutex_lock(&recovery->mutex);
    bool is_taken = locked_give(recovery, submission, out, why);
    recovery_read_generations(recovery, recovery->wanted, &now);
    (void)pthread_mutex_unlock(&recovery->mutex);
    out->generation = now.newest;
    out->missing_generation = now.missing;
    return is_taken;
}

/* ---- Serving data again ---- */

/* Later backups may lack data that earlier ones have, so they must not replace them. */
static bool begin_history(const struct recovery *r, struct status *why) {
    uint8_t hash[STATE_HASH_BYTES];
    state_status_master_hash(r->cfg.status, hash);
    const struct state_own own = { r->cfg.shared, hash,
                                   state_clock_unix_ms(r->cfg.shared->clock, clock_mono_ms()) };
    struct rc rc = backup_restore_check_whole(&own, why);
    if (rc.err == E_DENIED) {
        return false;
    }
    rc = rc.err == E_OK ? state_history_renew(&own) : rc;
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
    const struct state_shared *shared = r->cfg.shared;
    uint8_t id[REPLICA_HOLD_BYTES];
    struct replica_now now;
    if (!begin_history(r, why)) {
        return false;
    }
    (void)state_lock_now(shared, &now);
    bool is_same =
        replica_is_held(shared->replica, id) && span_equal(hold, (struct span){ id, sizeof(id) });
    const struct adoption_data claim = { .source = ADOPTION_FROM_OWNER,
                                         .owner.names_wait = is_same };
    bool is_ready = replica_in_service(shared->replica, why) &&
                    replica_is_level(shared->replica, &now, why) &&
                    replica_end_hold(shared->replica, &claim);
    state_store_unlock(shared->kv, false);
    if (!is_same) {
        status_set(why, STATUS_FAILED_PRECONDITION,
                   "hold_id: this node is not awaiting a restore for that recovery");
    } else if (!is_ready) {
        status_lead(why, "this node is not ready for data yet, try again later: ");
    } else {
        audit_note(shared->audit, AUDIT_DATA_RESUMED, NULL, "reason=\"%s\"", reason);
        /* Event recovery.resumed: The owner resumed without a backup. */
        LOG(WARN, "recovery.resumed", "reason=\"%s\"", reason);
        if (r->cfg.changed != NULL) {
            r->cfg.changed(r->cfg.ctx);
        }
    }
    return is_ready;
}

void recovery_count_data(struct recovery *recovery, uint64_t *app_count, uint64_t *record_count) {
    struct state_store *kv = recovery->cfg.shared->kv;
    struct store_stats all;
    struct store_stats own;
    const struct store *store = state_store_lock(kv);
    store_stats(store, &all);
    store_app_stats(store, AUTH_APP_ID_CLUSTER, &own);
    state_store_unlock(kv, false);
    *app_count = all.namespace_count - (own.bytes > 0 ? 1 : 0);
    *record_count = all.key_count - own.key_count;
}

bool recovery_resume(struct recovery *recovery, struct span hold, struct status *why) {
    if (recovery->takeover.accept_loss != NULL &&
        recovery->takeover.accept_loss(recovery->takeover.ctx, hold)) {
        return true;
    }
    return end_hold(recovery, hold, "KMSRegistry's owner says that there is no backup", why);
}

void recovery_set_takeover(struct recovery *recovery, const struct recovery_takeover *takeover) {
    recovery->takeover = *takeover;
}

bool recovery_takeover_loss(const struct recovery *recovery, struct recovery_loss *out) {
    return recovery->takeover.loss != NULL && recovery->takeover.loss(recovery->takeover.ctx, out);
}

bool recovery_restored(struct recovery *recovery, struct status *why) {
    const struct state_shared *shared = recovery->cfg.shared;
    uint8_t hold[REPLICA_HOLD_BYTES];
    (void)state_store_lock(shared->kv);
    bool is_held = replica_is_held(shared->replica, hold);
    state_store_unlock(shared->kv, false);
    return !is_held ||
           end_hold(recovery, (struct span){ hold, sizeof(hold) }, "a backup was restored", why);
}
