/* SPDX-License-Identifier: Apache-2.0 */
/* The methods of RecoveryService: converts requests and responses for the functions of
 * recovery.h. */
#include "features/recovery/service.h"

#include "features/backup/feature.h"
#include "features/backup/steps.h"
#include "features/recovery/feature.h"
#include "features/recovery/internal.h"
#include "formats/share_text.h"
#include "rpc/server.h"
#include "state/own_records.h"
#include "state/stranded.h"

static struct span span_of(ProtobufCBinaryData data) {
    return (struct span){ data.data, data.len };
}

/* Allocates memory for the call's duration. Fails the call and returns NULL if memory is out. */
static void *take(struct rpc_call *call, size_t len) {
    struct status why;
    void *memory = arena_take(rpc_call_arena(call), len);
    if (memory == NULL) {
        status_set(&why, STATUS_UNAVAILABLE, "the node is out of memory for this call; try again");
        rpc_call_fail(call, &why, NULL);
    }
    return memory;
}

/* ---- The list of custodians ---- */

struct listing {
    Novakms__V1__Custodian messages[CUSTODIAN_COUNT_MAX];
    Novakms__V1__Custodian *list[CUSTODIAN_COUNT_MAX];
    char recipients[CUSTODIAN_COUNT_MAX][AGE_RECIPIENT_TEXT_BYTES];
    char names[CUSTODIAN_COUNT_MAX][CUSTODIAN_NAME_BYTES];
    Novakms__V1__RecoveryGenerations generations;
    uint32_t skipped[GENERATION_MAX];
};

static void list_custodians(const struct recovery_view *view, struct listing *out) {
    for (uint32_t i = 0; i < view->custodians->count; i++) {
        const struct custodian *custodian = &view->custodians->at[i];
        Novakms__V1__Custodian *message = &out->messages[i];
        novakms__v1__custodian__init(message);
        age_recipient_write(&custodian->recipient, out->recipients[i]);
        memcpy(out->names[i], custodian->name, sizeof(out->names[i]));
        message->number = i + 1;
        message->recipient = out->recipients[i];
        message->name = out->names[i];
        message->has_fetched = (view->fetched >> i & 1U) != 0;
        message->has_fetched_pending = (view->fetched_pending >> i & 1U) != 0;
        message->has_given = (view->given >> i & 1U) != 0;
        message->was_wrong = (view->wrong >> i & 1U) != 0;
        message->ready_version = view->ready[i].version_id;
        message->ready_age_s = view->ready[i].age_s;
        out->list[i] = message;
    }
}

/* The result borrows from the view. */
static void list_generations(struct recovery_view *view, struct listing *out) {
    Novakms__V1__RecoveryGenerations *message = &out->generations;
    novakms__v1__recovery_generations__init(message);
    if (!wallet_is_zero(&view->kms_generations)) {
        message->contract = (ProtobufCBinaryData){ WALLET_BYTES, view->kms_generations.bytes };
    }
    message->newest = view->generations.newest;
    if (message->newest != 0) {
        message->newest_hash =
            (ProtobufCBinaryData){ KEYS_HASH_BYTES, view->generations.newest_hash };
    }
    message->pending = view->generations.pending;
    message->missing = view->generations.missing;
    message->lacks_pin = view->generations.lacks_pin;
    message->keeps_branch = view->generations.keeps_branch;
    message->is_strict = view->generations.is_strict;
    message->collecting = view->collecting;
    message->skipped = out->skipped;
    for (uint32_t number = 1; number <= GENERATION_MAX; number++) {
        if (view->generations.is_skipped[number]) {
            out->skipped[message->n_skipped++] = number;
        }
    }
}

void recovery_serve_status(const struct method_call *m, const Novakms__V1__GetRecoveryRequest *in,
                           Novakms__V1__GetRecoveryResponse_Closure closure) {
    (void)in;
    static const uint8_t none[KEYS_HASH_BYTES];
    struct rpc_call *call = m->rpc;
    struct recovery_view view;
    struct listing *listing = take(call, sizeof(*listing));
    if (listing == NULL) {
        return;
    }
    recovery_view(recovery_of(m->env), m->now_ms, &view);
    list_custodians(&view, listing);
    list_generations(&view, listing);
    Novakms__V1__GetRecoveryResponse out = NOVAKMS__V1__GET_RECOVERY_RESPONSE__INIT;
    out.needed = view.custodians->needed;
    out.requires_approval = view.custodians->requires_approval;
    out.n_custodians = view.custodians->count;
    out.custodians = listing->list;
    out.generations = &listing->generations;
    if (!span_equal((struct span){ view.hash, sizeof(none) },
                    (struct span){ none, sizeof(none) })) {
        out.master_secret_hash = (ProtobufCBinaryData){ sizeof(view.hash), view.hash };
    }
    out.can_hand_over = view.can_hand_over;
    const struct state_shared *shared = recovery_of(m->env)->cfg.shared;
    out.is_stranded = state_is_stranded(shared->readiness);
    out.reports_readiness = true;
    out.has_former_custodian = view.has_former_custodian;
    out.is_recovered = view.is_recovered;
    out.is_waiting = view.is_waiting;
    if (view.is_waiting) {
        out.collector = (ProtobufCBinaryData){ WALLET_BYTES, view.collector.bytes };
    }
    out.is_data_held = view.is_data_held;
    Novakms__V1__HeldData held = NOVAKMS__V1__HELD_DATA__INIT;
    if (view.is_data_held) {
        recovery_count_data(recovery_of(m->env), &held.apps, &held.records);
        const struct state_own own = { shared, view.hash,
                                       state_clock_unix_ms(shared->clock, m->now_ms) };
        held.is_restore_unfinished = backup_restore_has_begun(
            &own, (struct span){ view.hold, sizeof(view.hold) }, &held.merged_files);
        out.held_data = &held;
        out.hold_id = (ProtobufCBinaryData){ sizeof(view.hold), view.hold };
    }
    struct recovery_loss loss;
    if (!view.is_data_held && recovery_takeover_loss(recovery_of(m->env), &loss)) {
        out.hold_id = (ProtobufCBinaryData){ sizeof(loss.id), loss.id };
        out.takeover_loss = loss.text;
    }
    if (!wallet_is_zero(&view.kms_registry)) {
        out.kms_registry = (ProtobufCBinaryData){ WALLET_BYTES, view.kms_registry.bytes };
    }
    closure(&out, m->rpc);
}

/* ---- Issuing shares ---- */

void recovery_serve_challenge(const struct method_call *m,
                              const Novakms__V1__GetChallengeRequest *in,
                              Novakms__V1__GetChallengeResponse_Closure closure) {
    struct recovery *recovery = recovery_of(m->env);
    struct rpc_call *call = m->rpc;
    struct status why;
    struct recovery_proof proof = { .now_ms = m->now_ms };
    uint8_t challenge[RECOVERY_CHALLENGE_BYTES_MAX];
    size_t len = 0;
    if (!recovery_find(recovery, in->recipient, &proof.number, &why) ||
        !recovery_admit(recovery, proof.now_ms, &why) ||
        !recovery_challenge(recovery, &proof, challenge, &len, &why)) {
        rpc_call_fail(call, &why, NULL);
        return;
    }
    Novakms__V1__GetChallengeResponse out = NOVAKMS__V1__GET_CHALLENGE_RESPONSE__INIT;
    out.challenge = (ProtobufCBinaryData){ len, challenge };
    closure(&out, m->rpc);
}

void recovery_serve_fetch(const struct method_call *m, const Novakms__V1__FetchShareRequest *in,
                          Novakms__V1__FetchShareResponse_Closure closure) {
    struct recovery *recovery = recovery_of(m->env);
    struct rpc_call *call = m->rpc;
    struct status why;
    struct recovery_proof proof = { .now_ms = m->now_ms };
    struct recovery_share share = { .text = take(call, SHARE_TEXT_BYTES_MAX + 1),
                                    .is_pending = in->pending != 0,
                                    .accepts_stranded =
                                        in->accepts_stranded != 0 && m->is_stranded };
    uint8_t challenge[RECOVERY_CHALLENGE_BYTES_MAX];
    size_t len = 0;
    if (share.text == NULL) {
        return;
    }
    if (!recovery_find(recovery, in->recipient, &proof.number, &why) ||
        !recovery_admit(recovery, proof.now_ms, &why) ||
        !recovery_fetch(recovery, proof.number, &share, &why) ||
        !recovery_challenge(recovery, &proof, challenge, &len, &why)) {
        rpc_call_fail(call, &why, NULL);
        return;
    }
    Novakms__V1__FetchShareResponse out = NOVAKMS__V1__FETCH_SHARE_RESPONSE__INIT;
    out.number = proof.number;
    out.share = (ProtobufCBinaryData){ share.sealed_len, share.sealed };
    out.text = share.text;
    out.pending_generation = share.pending_generation;
    out.challenge = (ProtobufCBinaryData){ len, challenge };
    closure(&out, m->rpc);
}

void recovery_serve_confirm(const struct method_call *m, const Novakms__V1__ConfirmShareRequest *in,
                            Novakms__V1__ConfirmShareResponse_Closure closure) {
    struct recovery *recovery = recovery_of(m->env);
    struct rpc_call *call = m->rpc;
    struct status why;
    struct recovery_proven *proven = m->state;
    proven->ready_version = in->ready_version;
    if (!recovery_confirm(recovery, proven, &why)) {
        rpc_call_fail(call, &why, NULL);
        return;
    }
    Novakms__V1__ConfirmShareResponse out = NOVAKMS__V1__CONFIRM_SHARE_RESPONSE__INIT;
    closure(&out, m->rpc);
}

/* ---- Collecting shares ---- */

void recovery_serve_give(const struct method_call *m, const Novakms__V1__GiveShareRequest *in,
                         Novakms__V1__GiveShareResponse_Closure closure) {
    struct recovery *recovery = recovery_of(m->env);
    struct rpc_call *call = m->rpc;
    struct status why;
    const struct recovery_submission submission = { in->number, span_of(in->share),
                                                    span_str(in->text), in->share_number,
                                                    in->confirmed_generation };
    struct recovery_given given;
    if (!recovery_give(recovery, &submission, &given, &why)) {
        rpc_call_fail(call, &why, NULL);
        return;
    }
    Novakms__V1__GiveShareResponse out = NOVAKMS__V1__GIVE_SHARE_RESPONSE__INIT;
    out.given = given.count;
    out.needed = given.needed;
    out.is_recovered = given.is_recovered;
    out.generation = given.generation;
    struct recovery_view view;
    recovery_view(recovery_of(m->env), m->now_ms, &view);
    out.lacks_pin = view.generations.lacks_pin;
    out.missing_generation = given.missing_generation;
    closure(&out, m->rpc);
}

void recovery_serve_resume(const struct method_call *m, const Novakms__V1__ResumeRequest *in,
                           Novakms__V1__ResumeResponse_Closure closure) {
    struct recovery *recovery = recovery_of(m->env);
    struct rpc_call *call = m->rpc;
    struct status why;
    /* Otherwise a restore on another worker could write a part of its file after the wait has ended. Each of its
     * calls does a bounded amount of work. */
    pthread_mutex_t *restoring = &backup_service_of(m->env)->mutex;
    (void)pthread_mutex_lock(restoring);
    const bool is_resumed = recovery_resume(recovery, span_of(in->hold_id), &why);
    (void)pthread_mutex_unlock(restoring);
    if (!is_resumed) {
        rpc_call_fail(call, &why, NULL);
        return;
    }
    Novakms__V1__ResumeResponse out = NOVAKMS__V1__RESUME_RESPONSE__INIT;
    closure(&out, m->rpc);
}
