/* SPDX-License-Identifier: Apache-2.0 */
/* Decides on a member's request for a secret. An approval counts only after a read quorum has confirmed that no
 * withdrawal is missing here, so a partitioned node hands nothing to other code. */
#include <uv.h>

#include "approval/member.h"
#include "audit/audit.h"
#include "base/clock.h"
#include "features/approval/internal.h"
#include "keys/generations.h"

#define PROOF_WAIT_MS 2000u
#define PROOF_LOOK_MS 5u

/* ---- Proofs ---- */

bool admission_can_agree(const struct admission *a, const struct admission_view *view,
                         struct status *why) {
    const struct state_shared *shared = a->cfg.shared;
    const struct approval_node node = { &view->standing, &view->voters, view->is_serving };
    (void)state_store_lock(shared->kv);
    bool can_agree = approval_can_agree(&node, shared->replica, why);
    state_store_unlock(shared->kv, false);
    return can_agree;
}

struct admission_proof admission_ask(const struct admission *a, const struct admission_view *view) {
    const struct state_shared *shared = a->cfg.shared;
    struct admission_proof proof = { 0 };
    memcpy(proof.incarnation, view->incarnation, sizeof(proof.incarnation));
    (void)state_store_lock(shared->kv);
    proof.moment = replica_ask_absence(shared->replica);
    state_store_unlock(shared->kv, false);
    a->cfg.ask_members(a->cfg.ctx);
    return proof;
}

bool admission_is_proven(const struct admission *a, const struct admission_proof *proof) {
    const struct state_shared *shared = a->cfg.shared;
    struct replica_absence absence;
    const struct store *store = state_store_lock(shared->kv);
    replica_prove_absence(shared->replica, proof->moment, &absence);
    bool is_same_store = span_equal((struct span){ store_writer(store), STORE_WRITER_BYTES },
                                    (struct span){ proof->incarnation, STORE_WRITER_BYTES });
    state_store_unlock(shared->kv, false);
    return proof->moment != 0 && is_same_store && absence.is_proven;
}

/* ---- The decision ---- */

struct reading {
    const struct admission *admission;
    const struct admission_view *view;
};

static bool prove_cb(void *ctx, struct status *why) {
    const struct reading *reading = ctx;
    const struct admission *a = reading->admission;
    const struct admission_view *view = reading->view;
    if (!admission_can_agree(a, view, why)) {
        return false;
    }
    const struct admission_proof proof = admission_ask(a, view);
    const uint64_t until_ms = clock_mono_ms() + PROOF_WAIT_MS;
    while (!admission_is_proven(a, &proof)) {
        if (clock_mono_ms() >= until_ms) {
            status_set(why, STATUS_UNAVAILABLE, "a majority of the voters did not respond in time");
            return false;
        }
        uv_sleep(PROOF_LOOK_MS);
    }
    return true;
}

static bool judge_cb(void *ctx, const struct approval_request *request, struct status *why) {
    const struct reading *reading = ctx;
    AUTO(admission_ledger_close) struct admission_ledger ledger = { 0 };
    struct rc rc = admission_ledger_read(reading->admission, reading->view, &ledger);
    if (rc.err != E_OK) {
        status_set(why, STATUS_UNAVAILABLE, "the approvals cannot be read: %s", err_text(rc.err));
        return false;
    }
    return approval_may_give(&ledger.rules, request, why);
}

static bool judge_fetch(struct admission *admission, const struct auth_instance *member,
                        const uint8_t hash[static KEYS_HASH_BYTES], bool admits,
                        struct status *why) {
    struct admission *a = admission;
    struct approval_request request = { 0 };
    struct admission_view view;
    struct status refusal = { 0 };
    uint32_t number = 0;
    if (a == NULL) {
        return true;
    }
    a->cfg.check_cb(a->cfg.ctx, member, &request.requester);
    a->cfg.find_cb(a->cfg.ctx, NULL, &request.giver);
    admission_look(a, &view);
    request.is_in_use =
        !span_is_zero((struct span){ view.standing.root, sizeof(view.standing.root) }) &&
        keys_generation_find(a->cfg.shared->keys, view.standing.root, hash, &number);
    struct reading reading = { a, &view };
    const struct approval_reader reader = { judge_cb, prove_cb, &reading };
    const struct approval_node node = { &view.standing, &view.voters, view.is_serving };
    const enum approval_verdict verdict = approval_judge_fetch(&node, &request, &reader, &refusal);
    if (verdict == APPROVAL_REFUSE) {
        if (refusal.code == STATUS_UNAVAILABLE) {
            status_lead(&refusal, "the giver cannot confirm an approval: ");
        } else {
            audit_note(a->cfg.shared->audit, AUDIT_MEMBER_REFUSED, &member->wallet, "reason=%s",
                       request.requester.is_verified ? "not_approved" : "not_verified");
        }
        *why = refusal;
        return false;
    }
    if (verdict == APPROVAL_ADMIT && admits) {
        const bool is_same_code = approval_is_same_code(&request.giver, &request.requester);
        admission_add(a, &member->wallet, &view.standing, is_same_code ? "same_code" : "approval");
        admission_record(a, &view, &member->wallet);
    }
    return true;
}

bool admission_may_give(struct admission *admission, const struct auth_instance *member,
                        const uint8_t hash[static KEYS_HASH_BYTES], struct status *why) {
    return judge_fetch(admission, member, hash, true, why);
}

bool admission_refuses(struct admission *admission, const struct auth_instance *member,
                       const uint8_t hash[static KEYS_HASH_BYTES], struct status *why) {
    return !judge_fetch(admission, member, hash, false, why);
}
