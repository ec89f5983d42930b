/* SPDX-License-Identifier: Apache-2.0 */
/* The methods of ApprovalService (approval.proto). A challenge's nonce is derived from a secret key of this
 * process and from everything that the decision will contain, so the client can carry the rest in the ticket.
 * The decision's record makes the challenge unusable a second time. */
#include "features/approval/service.h"

#include <inttypes.h>
#include <stdio.h>

#include "audit/audit.h"
#include "base/hex.h"
#include "base/log.h"
#include "crypto/hkdf.h"
#include "crypto/random.h"
#include "dispatch/checks.h"
#include "features/approval/internal.h"
#include "formats/approval_claim.h"
#include "keys/generations.h"

#define CHALLENGE_MS 300000u
/* The time of issue and the decision. */
#define TICKET_BYTES (8 + APPROVAL_DECISION_BYTES)
#define PLAIN_BYTES (APPROVAL_CLAIM_TEXT_BYTES + APPROVAL_CLAIM_NONCE_BYTES)
#define CHALLENGE_BYTES (PLAIN_BYTES + AGE_OVERHEAD_BYTES_MAX)

/* One run of a method. */
struct run {
    struct admission *admission;
    struct dispatch_call *call;
    struct admission_view view;
    struct admission_ledger ledger;
    uint32_t number; /* Of the custodian. */
    struct approval_decision decision;
    enum approval_subject subject; /* Unless it is code, the ledger is that of acceptances.c. */
    uint32_t last_voided;          /* Of a final generation. */
};

/* Declarations count together only if they void the same entries. */
static uint64_t acceptance_era(const struct run *run) {
    return (uint64_t)run->last_voided << 32 | (uint64_t)run->subject;
}

static void run_close(struct run *run) {
    admission_ledger_close(&run->ledger);
}

static enum dispatch_outcome fail(struct run *run, struct rc rc) {
    status_set(&run->call->why, STATUS_UNAVAILABLE, "the node cannot process approvals now: %s",
               err_text(rc.err));
    return DISPATCH_FAILED;
}

/* ---- Preconditions ---- */

static bool check_service(const struct run *run, struct status *why) {
    const bool is_allowed = run->subject == APPROVAL_OF_FINAL_GENERATION ||
                            state_readiness_allows(run->admission->cfg.shared->readiness);
    if (!is_allowed) {
        *why = dispatch_not_serving;
    }
    return is_allowed;
}

/* Checks that the decision's generation can be final, and with has_threshold makes it so. */
static bool offer_final(const struct run *run, bool has_threshold, struct status *why) {
    struct keys_ring *keys = run->admission->cfg.shared->keys;
    const struct span root = { run->view.standing.root, KEYS_HASH_BYTES };
    const uint8_t *hash = run->decision.measurement;
    struct rotation *r = span_is_zero(root) ? NULL : keys_rotation_lock(keys, root.ptr);
    if (r == NULL) {
        status_set(why, STATUS_UNAVAILABLE, "this node does not hold the master secret");
        return false;
    }
    const struct rc rc = has_threshold ? rotation_declare_final(r, hash, run->last_voided, why)
                                       : rotation_check_final(r, hash, run->last_voided, why);
    keys_rotation_unlock(keys, r);
    return rc.err == E_OK;
}

/* Returns true if the state of the generations allows the decision. It always allows a withdrawal. */
static bool check_generations(const struct run *run, struct status *why) {
    bool is_allowed = true;
    if (run->subject == APPROVAL_OF_FINAL_GENERATION) {
        is_allowed = offer_final(run, false, why);
    } else if (run->subject == APPROVAL_OF_CODE && run->decision.until_unix_s != 0) {
        is_allowed = approval_may_upgrade(&run->view.standing, why);
    }
    if (!is_allowed) {
        why->code = STATUS_FAILED_PRECONDITION;
    }
    return is_allowed;
}

/* ---- Reading ---- */

static enum dispatch_outcome read_ledger(struct run *run) {
    admission_look(run->admission, &run->view);
    if (!admission_can_agree(run->admission, &run->view, &run->call->why)) {
        return DISPATCH_FAILED;
    }
    struct rc rc = admission_ledger_read(run->admission, &run->view, &run->ledger);
    return rc.err == E_OK ? DISPATCH_ANSWERED : fail(run, rc);
}

static enum dispatch_outcome read_acceptances(struct run *run) {
    struct rc rc =
        admission_acceptances_read(run->admission, &run->view, acceptance_era(run), &run->ledger);
    return rc.err == E_OK ? DISPATCH_ANSWERED : fail(run, rc);
}

/* Like read_ledger, but first waits until the store has every acknowledged decision. Acceptances are local, and
 * need no wait. */
static enum dispatch_outcome read_latest(struct run *run) {
    struct dispatch_call *call = run->call;
    if (!check_service(run, &call->why)) {
        return DISPATCH_FAILED;
    }
    admission_look(run->admission, &run->view);
    if (run->subject != APPROVAL_OF_CODE) {
        return read_acceptances(run);
    }
    if (!admission_can_agree(run->admission, &run->view, &call->why)) {
        return DISPATCH_FAILED;
    }
    struct admission_proof proof = { .moment = call->absence_moment };
    memcpy(proof.incarnation, run->view.incarnation, sizeof(proof.incarnation));
    if (proof.moment == 0) {
        proof = admission_ask(run->admission, &run->view);
        call->absence_moment = proof.moment;
    }
    if (admission_is_proven(run->admission, &proof)) {
        return read_ledger(run);
    }
    if (call->is_unproven) {
        status_set(&call->why, STATUS_UNAVAILABLE,
                   "a majority of the voters did not respond in time");
        return DISPATCH_FAILED;
    }
    call->awaited = DISPATCH_AWAITS_ABSENCE;
    return DISPATCH_WAITS;
}

/* ---- Responses ---- */

static RC bytes_out(struct arena *arena, const uint8_t *bytes, size_t len,
                    ProtobufCBinaryData *out) {
    uint8_t *copy = arena_take(arena, len);
    ENSURE(copy != NULL, NOMEM);
    memcpy(copy, bytes, len);
    *out = (ProtobufCBinaryData){ len, copy };
    return OK;
}

struct approval_message {
    Novakms__V1__Approval message;
    Novakms__V1__CustodianApproval *list[CUSTODIAN_COUNT_MAX];
};
struct custodian_message {
    Novakms__V1__CustodianApproval message;
    char name[CUSTODIAN_NAME_BYTES];
};

static RC approval_out(const struct run *run, const struct approval_tally *tally,
                       Novakms__V1__Approval **out) {
    struct arena *arena = run->call->arena;
    const struct custodians *custodians = run->admission->cfg.custodians;
    struct approval_message *approval = arena_take(arena, sizeof(*approval));
    ENSURE(approval != NULL, NOMEM);
    Novakms__V1__Approval *message = &approval->message;
    novakms__v1__approval__init(message);
    message->approved_until_unix_s = tally->approved_until_unix_s;
    message->last_voided_entry = run->last_voided;
    message->custodians = approval->list;
    for (uint32_t i = 0; i < custodians->count; i++) {
        if (tally->until_unix_s[i] == 0) {
            continue;
        }
        struct custodian_message *one = arena_take(arena, sizeof(*one));
        ENSURE(one != NULL, NOMEM);
        novakms__v1__custodian_approval__init(&one->message);
        memcpy(one->name, custodians->at[i].name, sizeof(one->name));
        one->message.number = i + 1;
        one->message.name = one->name;
        one->message.until_unix_s = tally->until_unix_s[i];
        approval->list[message->n_custodians++] = &one->message;
    }
    ProtobufCBinaryData *const fields[] = {
        [APPROVAL_OF_CODE] = &message->measurement,
        [APPROVAL_OF_BACKUP] = &message->backup_hash,
        [APPROVAL_OF_FINAL_GENERATION] = &message->final_generation_hash,
    };
    *out = message;
    return bytes_out(arena, tally->measurement, sizeof(tally->measurement), fields[run->subject]);
}

static RC list_era_out(const struct run *run, Novakms__V1__ListApprovalsResponse *out) {
    struct approval_tally tally;
    size_t cursor = 0;
    while (approval_next(&run->ledger.rules, &cursor, &tally)) {
        TRY(approval_out(run, &tally, &out->approvals[out->n_approvals]));
        out->n_approvals++;
    }
    return OK;
}

static bool has_era(const struct approval_ledger *ledger) {
    bool has = false;
    for (size_t i = 0; i < ledger->count && !has; i++) {
        has = ledger->at[i].era == ledger->era;
    }
    return has;
}

/* Each decision belongs to at most one tally. */
static RC list_approvals_out(struct run *run, Novakms__V1__ListApprovalsResponse *out) {
    struct approval_ledger *ledger = &run->ledger.rules;
    out->approvals = arena_take(run->call->arena, (ledger->count + 1) * sizeof(void *));
    ENSURE(out->approvals != NULL, NOMEM);
    if (run->subject != APPROVAL_OF_FINAL_GENERATION) {
        return list_era_out(run, out);
    }
    for (run->last_voided = 0; run->last_voided <= GENERATION_MAX; run->last_voided++) {
        ledger->era = acceptance_era(run);
        TRY(has_era(ledger) ? list_era_out(run, out) : OK);
    }
    return OK;
}

struct waiting_messages {
    struct admission_summary summary;
    Novakms__V1__WaitingInstance at[ADMISSION_SHOWN_COUNT_MAX];
    Novakms__V1__WaitingInstance *list[ADMISSION_SHOWN_COUNT_MAX];
};

static RC list_waiting_out(const struct run *run, Novakms__V1__ListApprovalsResponse *out) {
    struct waiting_messages *all = arena_take(run->call->arena, sizeof(*all));
    ENSURE(all != NULL, NOMEM);
    admission_summary(run->admission, &all->summary);
    out->waiting_count = all->summary.waiting_count;
    out->waiting = all->list;
    for (size_t i = 0; i < out->waiting_count && i < ADMISSION_SHOWN_COUNT_MAX; i++) {
        struct admission_waiting *waiting = &all->summary.waiting[i];
        Novakms__V1__WaitingInstance *message = &all->at[i];
        novakms__v1__waiting_instance__init(message);
        message->measurement =
            (ProtobufCBinaryData){ sizeof(waiting->measurement), waiting->measurement };
        message->wallet = (ProtobufCBinaryData){ WALLET_BYTES, waiting->wallet.bytes };
        message->instance_id = waiting->instance_id;
        message->version_id = waiting->version_id;
        all->list[out->n_waiting++] = message;
    }
    return OK;
}

static RC list_out(struct run *run, Novakms__V1__ListApprovalsResponse *out) {
    const struct admission_cfg *cfg = &run->admission->cfg;
    struct arena *arena = run->call->arena;
    struct approval_evidence own;
    cfg->find_cb(cfg->ctx, NULL, &own);
    out->threshold = cfg->custodians->needed;
    out->chain_id = cfg->shared->chain_id;
    TRY(bytes_out(arena, cfg->shared->kms_registry.bytes, WALLET_BYTES, &out->kms_registry));
    TRY(bytes_out(arena, run->view.standing.root, sizeof(run->view.standing.root),
                  &out->master_secret_hash));
    if (own.is_verified) {
        TRY(bytes_out(arena, own.measurement, sizeof(own.measurement), &out->own_measurement));
    }
    TRY(list_approvals_out(run, out));
    return list_waiting_out(run, out);
}

enum dispatch_outcome approval_list_decisions(struct dispatch_worker *worker,
                                              struct dispatch_call *call,
                                              const Novakms__V1__ListApprovalsRequest *in,
                                              Novakms__V1__ListApprovalsResponse *out) {
    (void)worker;
    AUTO(run_close)
    struct run run = { .admission = call->state, .call = call };
    run.subject = in->final_generations ? APPROVAL_OF_FINAL_GENERATION
                  : in->backups         ? APPROVAL_OF_BACKUP
                                        : APPROVAL_OF_CODE;
    enum dispatch_outcome outcome = read_latest(&run);
    if (outcome != DISPATCH_ANSWERED) {
        return outcome;
    }
    struct rc rc = list_out(&run, out);
    return rc.err == E_OK ? DISPATCH_ANSWERED : fail(&run, rc);
}

/* ---- Challenges ---- */

static bool find_custodian(struct run *run, const char *text, struct status *why) {
    const struct custodians *custodians = run->admission->cfg.custodians;
    struct age_recipient recipient;
    if (age_recipient_read(span_str(text), &recipient).err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "recipient: must be an age recipient, \"age1...\" as age-keygen prints it");
        return false;
    }
    memcpy(run->decision.custodian, recipient.key, sizeof(run->decision.custodian));
    run->number = custodians_find(custodians, &recipient);
    if (run->number == 0) {
        status_set(why, STATUS_NOT_FOUND, "recipient: is not a custodian of this node's build");
    }
    return run->number != 0;
}

/* Sets run->subject, and returns its hash. Accepts NULL. */
static struct span subject_in(struct run *run, const Novakms__V1__ApprovalDecision *in) {
    if (in != NULL && in->final_generation_hash.len > 0) {
        run->subject = APPROVAL_OF_FINAL_GENERATION;
        return dispatch_span(in->final_generation_hash);
    }
    if (in != NULL && in->backup_hash.len > 0) {
        run->subject = APPROVAL_OF_BACKUP;
        return dispatch_span(in->backup_hash);
    }
    run->subject = APPROVAL_OF_CODE;
    return in == NULL ? SPAN_EMPTY : dispatch_span(in->measurement);
}

/* Fills run->number, and the fields of run->decision that the custodian chooses. */
static bool decision_in(struct run *run, const Novakms__V1__ApprovalDecision *in,
                        struct status *why) {
    const struct span hash = subject_in(run, in);
    const char *field = approval_subject_field(run->subject);
    if (in == NULL || hash.len != APPROVAL_MEASUREMENT_BYTES || span_is_zero(hash)) {
        status_set(why, STATUS_INVALID_ARGUMENT, "%s: must have %d bytes, not all zero", field,
                   APPROVAL_MEASUREMENT_BYTES);
        return false;
    }
    if (in->measurement.len + in->backup_hash.len + in->final_generation_hash.len > hash.len) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "%s: cannot be given with a measurement or another hash", field);
        return false;
    }
    if (run->subject != APPROVAL_OF_CODE && in->until_unix_s == 0) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "until_unix_s: a decision on a backup or a generation cannot be withdrawn");
        return false;
    }
    if (run->subject != APPROVAL_OF_FINAL_GENERATION && in->last_voided_entry != 0) {
        status_set(why, STATUS_INVALID_ARGUMENT, "last_voided_entry: needs final_generation_hash");
        return false;
    }
    run->last_voided = in->last_voided_entry;
    memcpy(run->decision.measurement, hash.ptr, APPROVAL_MEASUREMENT_BYTES);
    run->decision.until_unix_s = in->until_unix_s;
    return find_custodian(run, in->recipient, why);
}

static bool check_until(struct run *run) {
    uint64_t now_s = run->call->now_unix_ms / 1000;
    uint64_t until_s = run->decision.until_unix_s;
    if (until_s == 0 || (until_s > now_s && until_s - now_s <= APPROVAL_CLAIM_LIFETIME_S_MAX)) {
        return true;
    }
    status_set(&run->call->why, STATUS_INVALID_ARGUMENT,
               "until_unix_s: must be within the next 30 days; the node's time is %" PRIu64, now_s);
    return false;
}

static RC write_ticket(const struct run *run, uint64_t issued_at_ms, struct writer *ticket) {
    TRY(write_u64(ticket, issued_at_ms));
    return approval_decision_write(&run->decision, ticket);
}

/* The incarnation changes with the master secret, and whenever the store loses its records. The salt keeps
 * the response for one subject from counting for another with the same hash. */
static RC make_nonce(const struct run *run, struct span ticket,
                     uint8_t nonce[static APPROVAL_CLAIM_NONCE_BYTES]) {
    static const char *const salts[] = {
        [APPROVAL_OF_CODE] = "nova-kms:approval:challenge:1",
        [APPROVAL_OF_BACKUP] = "nova-kms:approval:backup-challenge:1",
        [APPROVAL_OF_FINAL_GENERATION] = "nova-kms:approval:final-challenge:1",
    };
    const struct secret *key = &run->admission->challenge_key;
    uint8_t bytes[TICKET_BYTES + KEYS_HASH_BYTES + STORE_WRITER_BYTES];
    struct writer info = { bytes, 0, sizeof(bytes) };
    TRY(write_span(&info, ticket));
    TRY(write_span(&info, (struct span){ run->view.standing.newest, KEYS_HASH_BYTES }));
    TRY(write_span(&info, (struct span){ run->view.incarnation, STORE_WRITER_BYTES }));
    const struct hkdf in = { span_str(salts[run->subject]),
                             { key->ptr, key->len },
                             writer_span(&info) };
    return hkdf(&in, nonce, APPROVAL_CLAIM_NONCE_BYTES);
}

static RC seal_challenge(const struct run *run, struct span ticket, ProtobufCBinaryData *out) {
    const struct admission_cfg *cfg = &run->admission->cfg;
    struct approval_claim claim = { .chain_id = cfg->shared->chain_id,
                                    .kms_registry = cfg->shared->kms_registry,
                                    .until_unix_s = run->decision.until_unix_s,
                                    .subject = run->subject,
                                    .last_voided_entry = run->last_voided };
    memcpy(claim.secret_hash, run->view.standing.root, sizeof(claim.secret_hash));
    memcpy(claim.measurement, run->decision.measurement, sizeof(claim.measurement));
    /* The arena is wiped when the call ends. */
    uint8_t *plain = arena_take(run->call->arena, PLAIN_BYTES);
    out->data = arena_take(run->call->arena, CHALLENGE_BYTES);
    ENSURE(plain != NULL && out->data != NULL, NOMEM);
    size_t len = approval_claim_write(&claim, (char *)plain).len;
    TRY(make_nonce(run, ticket, plain + len));
    return age_seal(&cfg->custodians->at[run->number - 1].recipient,
                    (struct span){ plain, len + APPROVAL_CLAIM_NONCE_BYTES }, out->data, &out->len);
}

static RC challenge_out(struct run *run, Novakms__V1__GetApprovalChallengeResponse *out) {
    uint8_t bytes[TICKET_BYTES];
    struct writer ticket = { bytes, 0, sizeof(bytes) };
    TRY(random_bytes(run->decision.id, sizeof(run->decision.id)));
    run->decision.era = run->ledger.rules.era;
    approval_withdrawals(&run->ledger.rules, &run->decision, run->decision.withdrawals);
    TRY(write_ticket(run, run->view.mono_ms, &ticket));
    TRY(bytes_out(run->call->arena, bytes, sizeof(bytes), &out->ticket));
    return seal_challenge(run, writer_span(&ticket), &out->challenge);
}

enum dispatch_outcome approval_get_challenge(struct dispatch_worker *worker,
                                             struct dispatch_call *call,
                                             const Novakms__V1__GetApprovalChallengeRequest *in,
                                             Novakms__V1__GetApprovalChallengeResponse *out) {
    (void)worker;
    AUTO(run_close) struct run run = { .admission = call->state, .call = call };
    if (!decision_in(&run, in->decision, &call->why) || !check_until(&run)) {
        return DISPATCH_FAILED;
    }
    enum dispatch_outcome outcome = read_latest(&run);
    if (outcome != DISPATCH_ANSWERED) {
        return outcome;
    }
    if (!check_generations(&run, &call->why)) {
        return DISPATCH_FAILED;
    }
    struct rc rc = challenge_out(&run, out);
    return rc.err == E_OK ? DISPATCH_ANSWERED : fail(&run, rc);
}

/* ---- Decisions ---- */

/* Completes run->decision from the ticket. Fails unless the nonce belongs to exactly that decision. */
static RC check_response(struct run *run, const Novakms__V1__SubmitApprovalRequest *in) {
    struct reader r = { in->ticket.data, in->ticket.len };
    struct approval_decision issued = { 0 };
    uint64_t issued_at_ms = 0;
    uint8_t bytes[TICKET_BYTES];
    struct writer ticket = { bytes, 0, sizeof(bytes) };
    uint8_t nonce[APPROVAL_CLAIM_NONCE_BYTES];
    ENSURE(in->ticket.len == TICKET_BYTES && in->nonce.len == sizeof(nonce), BAD_AUTH);
    TRY(read_u64(&r, &issued_at_ms));
    TRY(approval_decision_read(&r, &issued));
    ENSURE(issued_at_ms <= run->view.mono_ms && run->view.mono_ms - issued_at_ms <= CHALLENGE_MS,
           BAD_AUTH);
    memcpy(run->decision.id, issued.id, sizeof(issued.id));
    memcpy(run->decision.withdrawals, issued.withdrawals, sizeof(issued.withdrawals));
    run->decision.era = run->subject == APPROVAL_OF_CODE ? issued.era : acceptance_era(run);
    TRY(write_ticket(run, issued_at_ms, &ticket));
    TRY(make_nonce(run, writer_span(&ticket), nonce));
    bool is_met = secret_equal(nonce, in->nonce.data, sizeof(nonce));
    secret_wipe(nonce, sizeof(nonce));
    return is_met ? OK : ERR(BAD_AUTH);
}

RC approval_check_custodian(struct method_call *m, const Novakms__V1__SubmitApprovalRequest *in) {
    struct run *run = arena_take(m->arena, sizeof(*run));
    ENSURE(run != NULL, NOMEM);
    *run = (struct run){ .admission = m->state };
    m->state = run;
    ENSURE(decision_in(run, in->decision, &m->why), INVALID);
    ENSURE(check_service(run, &m->why), UNAVAILABLE);
    admission_look(run->admission, &run->view);
    ENSURE(run->subject != APPROVAL_OF_CODE ||
               admission_can_agree(run->admission, &run->view, &m->why),
           UNAVAILABLE);
    ENSURE(check_generations(run, &m->why), INVALID);
    return check_response(run, in).err == E_OK
               ? OK
               : FAIL(&m->why, DENIED,
                      "nonce: does not match a current challenge of this node for this decision");
}

static void log_decision(const struct run *run) {
    char measurement[HEX_TEXT_BYTES(APPROVAL_MEASUREMENT_BYTES)];
    const struct approval_decision *d = &run->decision;
    hex_encode((struct span){ d->measurement, sizeof(d->measurement) }, measurement);
    /* Event approval.decision: A custodian approved a measurement, or with `until=0` withdrew their approval. See
     * docs/operators/approval.md. */
    LOG(INFO, "approval.decision", "custodian=%" PRIu32 " measurement=0x%s until=%" PRIu64,
        run->number, measurement, d->until_unix_s);
    audit_note(run->admission->cfg.shared->audit,
               d->until_unix_s != 0 ? AUDIT_APPROVAL_GIVEN : AUDIT_APPROVAL_WITHDRAWN, NULL,
               "custodian=%" PRIu32 " measurement=0x%s until=%" PRIu64, run->number, measurement,
               d->until_unix_s);
}

/* Uses the view for which the response was verified. */
static enum dispatch_outcome store_decision(struct run *run) {
    struct dispatch_call *call = run->call;
    struct store_stamp stamp = STORE_STAMP_NONE;
    struct rc rc = admission_ledger_read(run->admission, &run->view, &run->ledger);
    if (rc.err != E_OK) {
        return fail(run, rc);
    }
    if (!approval_may_add(&run->ledger.rules, &run->decision, &call->why)) {
        return DISPATCH_FAILED;
    }
    rc = admission_decision_write(run->admission, &run->view, &run->decision, &stamp);
    if (rc.err != E_OK) {
        return fail(run, rc);
    }
    log_decision(run);
    call->written =
        (struct state_written){ .count = 1,
                                .stamp = stamp,
                                .durability = NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM,
                                .at_ms = run->view.mono_ms };
    return DISPATCH_ANSWERED;
}

static enum dispatch_outcome count_declaration(struct run *run, const char *hash) {
    struct approval_tally tally;
    char voids[sizeof(" voids=4294967295")] = "";
    if (run->last_voided != 0) {
        (void)snprintf(voids, sizeof(voids), " voids=%" PRIu32, run->last_voided);
    }
    /* Event approval.final: A custodian declared a generation final on this node. See
     * docs/operators/runbooks/generations.md#the-contract-is-full. */
    LOG(WARN, "approval.final", "custodian=%" PRIu32 " hash=0x%s voids=%" PRIu32, run->number, hash,
        run->last_voided);
    audit_note(run->admission->cfg.shared->audit, AUDIT_ROTATION_FINAL, NULL,
               "custodian=%" PRIu32 " hash=0x%s%s", run->number, hash, voids);
    if (read_acceptances(run) != DISPATCH_ANSWERED) {
        return DISPATCH_FAILED;
    }
    approval_count(&run->ledger.rules, run->decision.measurement, &tally);
    return offer_final(run, tally.approved_until_unix_s != 0, &run->call->why) ? DISPATCH_ANSWERED
                                                                               : DISPATCH_FAILED;
}

static enum dispatch_outcome store_acceptance(struct run *run) {
    const struct approval_decision *d = &run->decision;
    char hash[HEX_TEXT_BYTES(APPROVAL_MEASUREMENT_BYTES)];
    const struct rc rc = admission_acceptance_add(run->admission, &run->view, d, &run->call->why);
    if (rc.err != E_OK) {
        return rc.err == E_DENIED ? DISPATCH_FAILED : fail(run, rc);
    }
    hex_encode((struct span){ d->measurement, sizeof(d->measurement) }, hash);
    if (run->subject == APPROVAL_OF_FINAL_GENERATION) {
        return count_declaration(run, hash);
    }
    /* Event approval.backup: A custodian accepted a backup on this node. See
     * docs/operators/backup.md#accept-a-backup-of-a-retired-generation. */
    LOG(INFO, "approval.backup", "custodian=%" PRIu32 " hash=0x%s until=%" PRIu64, run->number,
        hash, d->until_unix_s);
    audit_note(run->admission->cfg.shared->audit, AUDIT_BACKUP_ACCEPTED, NULL,
               "custodian=%" PRIu32 " hash=0x%s until=%" PRIu64, run->number, hash,
               d->until_unix_s);
    return read_acceptances(run);
}

static enum dispatch_outcome await_majority(const struct state_shared *shared,
                                            struct dispatch_call *call) {
    const struct store *store = state_store_lock(shared->kv);
    bool is_durable =
        state_is_durable(shared->replica, store, &call->written, &call->written.ack_count);
    state_store_unlock(shared->kv, false);
    if (is_durable) {
        return DISPATCH_ANSWERED;
    }
    if (call->is_over) {
        status_set(&call->why, STATUS_UNKNOWN,
                   "a majority of the voters did not confirm the decision in time; repeat it");
        return DISPATCH_FAILED;
    }
    call->awaited = DISPATCH_AWAITS_ACKS;
    return DISPATCH_WAITS;
}

static enum dispatch_outcome replicate_decision(const struct state_shared *shared,
                                                struct run *run) {
    if (run->call->written.count == 0 && store_decision(run) != DISPATCH_ANSWERED) {
        return DISPATCH_FAILED;
    }
    const enum dispatch_outcome outcome = await_majority(shared, run->call);
    return outcome == DISPATCH_ANSWERED ? read_ledger(run) : outcome;
}

enum dispatch_outcome approval_submit(struct dispatch_worker *worker, struct dispatch_call *call,
                                      const Novakms__V1__SubmitApprovalRequest *in,
                                      Novakms__V1__SubmitApprovalResponse *out) {
    (void)in;
    AUTO(run_close) struct run run = *(const struct run *)call->state;
    struct approval_tally tally;
    run.call = call;
    const enum dispatch_outcome outcome = run.subject != APPROVAL_OF_CODE
                                              ? store_acceptance(&run)
                                              : replicate_decision(worker->shared, &run);
    if (outcome != DISPATCH_ANSWERED) {
        return outcome;
    }
    approval_count(&run.ledger.rules, run.decision.measurement, &tally);
    struct rc rc = approval_out(&run, &tally, &out->approval);
    return rc.err == E_OK ? DISPATCH_ANSWERED : fail(&run, rc);
}
