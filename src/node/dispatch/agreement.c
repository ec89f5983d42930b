/* SPDX-License-Identifier: Apache-2.0 */
/* Starts linearizable operations on behalf of a call, and turns their results into responses
 * (agreement.h). */
#include "dispatch/agreement.h"

#include "dispatch/checks.h"
#include "dispatch/values.h"
#include "state/moment.h"

bool dispatch_is_mixed_release(const struct dispatch_worker *worker,
                               const struct dispatch_call *call) {
    if (call->agreements != NULL) {
        return false;
    }
    const struct store *store = state_store_lock(worker->shared->kv);
    enum replica_agreement agreement = replica_agreement(worker->shared->replica, store);
    state_store_unlock(worker->shared->kv, false);
    return agreement == REPLICA_AGREEMENT_OLD_RELEASE;
}

void dispatch_agreement_collect(const struct state_shared *shared, struct arena *arena,
                                struct dispatch_agreement *open, struct state_written *written) {
    (void)state_store_lock(shared->kv);
    consensus_give_up(shared->consensus, open->op);
    state_store_unlock(shared->kv, false);
    /* A complete operation belongs to its caller alone, so the value is copied outside the lock. */
    open->result = *consensus_result(open->op);
    const struct span ciphertext = open->result.ciphertext;
    if (ciphertext.len > 0) {
        open->value.ciphertext = arena_take(arena, ciphertext.len);
        open->value.ciphertext_len = ciphertext.len;
        if (open->value.ciphertext != NULL) {
            memcpy(open->value.ciphertext, ciphertext.ptr, ciphertext.len);
        } else {
            open->result =
                (struct consensus_result){ .outcome = CONSENSUS_UNAVAILABLE,
                                           .reason = "the node is out of memory for this call" };
        }
    }
    open->result.ciphertext = SPAN_EMPTY;
    consensus_end(shared->consensus, &open->op);
    enum consensus_outcome outcome = open->result.outcome;
    written->may_be_written =
        written->may_be_written || outcome == CONSENSUS_WRITTEN || outcome == CONSENSUS_UNKNOWN;
}

static struct dispatch_agreement *find(const struct dispatch_call *call,
                                       const struct consensus_call *what) {
    struct dispatch_agreement *at = call->agreements;
    while (at != NULL && (at->kind != what->kind || !span_equal(at->key, what->key))) {
        at = at->next;
    }
    return at;
}

/* Returns false with call->why set if the operation cannot start. */
static bool begin_locked(const struct state_shared *shared, struct dispatch_call *call,
                         struct consensus_call *what, struct dispatch_agreement *made) {
    struct consensus_env env = { .replica = shared->replica };
    env.store = state_lock_now(shared, &env.now);
    /* With half of its time left, a client can still try another node. */
    uint64_t now_ms = env.now.mono_ms;
    what->give_up_at_ms =
        now_ms + 1 + (call->deadline_at_ms > now_ms ? call->deadline_at_ms - now_ms : 0) / 2;
    bool has_majority = replica_can_agree(shared->replica, &call->why);
    struct rc rc = has_majority ? consensus_begin(shared->consensus, &env, what, &made->op) : OK;
    bool is_done = made->op != NULL && consensus_result(made->op) != NULL;
    state_store_unlock(shared->kv, is_done);
    if (rc.err == E_QUOTA) {
        status_set(&call->why, STATUS_UNAVAILABLE,
                   "too many conditional calls are in progress on this node; try again");
    } else if (rc.err != E_OK) {
        (void)dispatch_fail_internal(call, rc);
    }
    bool has_begun = made->op != NULL;
    if (is_done) {
        dispatch_agreement_collect(shared, call->arena, made, &call->written);
    }
    return has_begun;
}

static bool begin(struct dispatch_worker *worker, struct dispatch_call *call,
                  const struct consensus_call *plain) {
    struct consensus_call what = *plain;
    what.app_id = call->caller->app_id;
    what.after_hlc = dispatch_stamp_to_follow(worker, call).hlc;
    struct dispatch_agreement *made = arena_take(call->arena, sizeof(*made) + what.key.len);
    struct rc rc = made == NULL ? ERR(NOMEM) : OK;
    if (made != NULL && what.kind == CONSENSUS_PUT) {
        rc = dispatch_seal_value(worker, call, what.key, plain->ciphertext, &what.ciphertext);
    }
    if (made == NULL || rc.err != E_OK) {
        (void)dispatch_fail_internal(call, rc);
        return false;
    }
    uint8_t *key = (uint8_t *)(made + 1);
    memcpy(key, what.key.ptr, what.key.len);
    *made = (struct dispatch_agreement){ .next = call->agreements,
                                         .kind = what.kind,
                                         .key = { key, what.key.len } };
    if (!begin_locked(worker->shared, call, &what, made)) {
        return false;
    }
    call->agreements = made;
    return true;
}

static enum dispatch_outcome report(struct dispatch_worker *worker, struct dispatch_call *call,
                                    struct dispatch_agreement *done, struct dispatch_value *out) {
    const struct consensus_result *result = &done->result;
    *out = (struct dispatch_value){ .is_found = result->has_value,
                                    .version = result->version,
                                    .stamp = result->stamp,
                                    .expires_unix_ms = result->expires_unix_ms };
    switch (result->outcome) {
    case CONSENSUS_FOUND:
        if (!result->has_value) {
            return DISPATCH_ANSWERED;
        }
        done->is_plain = done->is_plain ||
                         dispatch_open_value(worker, call, done->key, &done->value, &call->why);
        if (done->is_plain) {
            out->plain = dispatch_span(dispatch_plain(&done->value));
            return DISPATCH_ANSWERED;
        }
        break;
    case CONSENSUS_WRITTEN:
        if (!result->is_durable) {
            call->written.durability = NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM;
            dispatch_note_written(call, &result->stamp);
        }
        return DISPATCH_ANSWERED;
    case CONSENSUS_REFUSED:
        dispatch_explain_refusal(worker, call, result->refusal, &call->why);
        break;
    case CONSENSUS_UNAVAILABLE:
        status_set(&call->why, STATUS_UNAVAILABLE, "%s: %s",
                   done->kind == CONSENSUS_GET ? "cannot read the latest value"
                                               : "nothing was written",
                   result->reason);
        call->why.reason = REASON_NO_CONSENSUS;
        break;
    case CONSENSUS_UNKNOWN:
        status_set(&call->why, STATUS_UNKNOWN,
                   "the write may have taken effect, or may still do so: %s", result->reason);
        break;
    }
    return DISPATCH_FAILED;
}

enum dispatch_outcome dispatch_agree(struct dispatch_worker *worker, struct dispatch_call *call,
                                     const struct consensus_call *what, struct dispatch_value *out,
                                     bool *is_written) {
    struct dispatch_agreement *known = find(call, what);
    if (known == NULL) {
        if (!begin(worker, call, what)) {
            return DISPATCH_FAILED;
        }
        known = call->agreements;
    }
    if (dispatch_agreement_is_open(known)) {
        return DISPATCH_WAITS;
    }
    *is_written = known->result.outcome == CONSENSUS_WRITTEN;
    return report(worker, call, known, out);
}
