/* SPDX-License-Identifier: Apache-2.0 */
/* Enforces a method's row, and audits the callers that it refuses (method.h). */
#include "audit/audit.h"
#include "dispatch/signed.h"
#include "ethereum/sources.h"
#include "state/stranded.h"

static const struct status not_serving = { .code = STATUS_UNAVAILABLE,
                                           .text = "this node is not in service; try another node",
                                           .reason = REASON_NOT_READY };

const struct status method_stranded = {
    .code = STATUS_UNAVAILABLE,
    .text = "this node is not in service; try another node. If none serves, save this node's data "
            "with backup --unproven",
    .reason = REASON_NOT_READY
};

static RC check_stranded(struct method_call *m) {
    uint8_t root[KEYS_HASH_BYTES];
    state_status_master_hash(m->env->status, root);
    TRY(state_stranded_check(&m->env->shared, root, &m->why));
    if (m->row->states == METHOD_WHILE_SERVING_OR_STRANDED) {
        return OK;
    }
    m->why = method_stranded;
    return ERR(UNAVAILABLE);
}

static RC check_state(struct method_call *m) {
    const struct state_shared *shared = &m->env->shared;
    bool is_allowed = false;
    m->is_stranded = state_is_stranded(shared->readiness);
    switch (m->row->states) {
    case METHOD_WHILE_SERVING:
        is_allowed = state_readiness_admits(shared->readiness);
        break;
    case METHOD_WHILE_SERVING_NOT_STRANDED:
    case METHOD_WHILE_SERVING_OR_STRANDED:
        if (m->is_stranded) {
            return check_stranded(m);
        }
        is_allowed = state_readiness_admits(shared->readiness);
        break;
    case METHOD_WHILE_DEVELOPMENT:
        is_allowed = !shared->is_on_chain;
        break;
    case METHOD_WHILE_ALWAYS:
        is_allowed = true;
        break;
    }
    if (is_allowed) {
        return OK;
    }
    m->why = m->row->wrong_state != NULL ? *m->row->wrong_state : not_serving;
    return ERR(UNAVAILABLE);
}

RC method_check_served(struct method_call *m) {
    const struct state_shared *shared = &m->env->shared;
    if (state_serves(shared->served, shared->kms_app_id, m->caller.app_id)) {
        return OK;
    }
    return FAIL_FOR(&m->why, DENIED, WALLET_NOT_PERMITTED, STATE_NOT_SERVED);
}

/* Nobody can replace a stolen owner's key during a halt, so the longer service grants no such powers. */
static RC check_halt(struct method_call *m) {
    const struct method_row *row = m->row;
    if (row->caller < METHOD_BY_CUSTODIAN || row->works_in_halt ||
        sources_halt_until_ms(m->env->shared.sources) == 0) {
        return OK;
    }
    return FAIL(&m->why, UNAVAILABLE,
                "the chain has halted; retry when it has caught up. Until then, you can take "
                "backups and disable keys");
}

static RC check_row(struct method_call *m, const void *in) {
    const struct method_row *row = m->row;
    TRY(row->admit == NULL ? OK : row->admit(m));
    TRY(check_state(m));
    TRY(check_halt(m));
    TRY(row->check == NULL ? OK : row->check(m, in));
    TRY(method_check_served(m));
    return method_is_signed(row) ? method_verify(m) : OK;
}

/* The event holds nothing that the caller chose, and equal events are only counted. So a flood of refusals adds
 * a few events a minute. */
static void audit_refusal(struct method_call *m) {
    const enum method_caller caller = m->row->caller;
    const char *text = "the request is not permitted";
    enum status_reason reason = REASON_UNSPECIFIED;
    if (m->why.reason == REASON_WALLET_NOT_PERMITTED) {
        text = STATE_NOT_SERVED;
    } else if (method_is_signed(m->row)) {
        text = m->row->signing->refusal != NULL ? m->row->signing->refusal
                                                : "no valid signature of an owner";
        reason = REASON_SIGNATURE_REFUSED;
    } else if (caller == METHOD_BY_CUSTODIAN || caller == METHOD_BY_CUSTODIAN_IF_CLAIMED) {
        text = "no valid proof of a custodian";
        reason = REASON_PROOF_REFUSED;
    } else if (caller == METHOD_BY_MEMBER) {
        text = "not an admitted member";
    }
    if (m->why.reason == REASON_UNSPECIFIED) {
        m->why.reason = reason;
    }
    audit_note(m->env->shared.audit, AUDIT_CALLER_REFUSED, NULL, "reason=\"%s\"", text);
}

bool method_guard(struct method_call *m, const void *in) {
    const struct rc rc = check_row(m, in);
    if (rc.err == E_OK) {
        return true;
    }
    status_complete(&m->why, rc);
    if (rc.err == E_NOMEM) {
        status_set(&m->why, STATUS_UNAVAILABLE,
                   "the node is out of memory for this call; try again");
    } else if (m->why.code == STATUS_PERMISSION_DENIED) {
        audit_refusal(m);
    }
    return false;
}
