/* SPDX-License-Identifier: Apache-2.0 */
/* Put with only_new. It is a conditional write, except while the cluster has a node of a release without
 * them. Then it works as in that release: the node proves the key's absence and makes a plain write, so
 * two nodes may both succeed. */
#include "dispatch/checks.h"
#include "features/kv/kv.h"

enum dispatch_outcome kv_settle_absence(struct dispatch_worker *worker, struct dispatch_call *call,
                                        struct span key) {
    bool is_proven = dispatch_has_proof(worker, call);
    if (is_proven ||
        state_store_holds(worker->shared->kv, call->caller->app_id, key, call->now_unix_ms)) {
        return DISPATCH_ANSWERED;
    }
    return dispatch_seek_proof(worker, call);
}

/* Returns true if the key holds what the put would store; *stamp is then the record's. */
static bool holds_same(struct dispatch_worker *worker, struct dispatch_call *call,
                       const struct kv_put *put, struct store_stamp *stamp) {
    const struct state_store_query query = {
        .app_id = call->caller->app_id,
        .key = put->key,
        .now_unix_ms = call->now_unix_ms,
        .ciphertext_bytes_max = put->value.len + STATE_SEAL_BYTES,
    };
    struct state_store_value value = { 0 };
    struct status why;
    if (dispatch_get_one(worker, call, &query, &value, &why).err != E_OK) {
        return false;
    }
    *stamp = value.stamp;
    const struct dispatch_value held = { .is_found = true,
                                         .plain = dispatch_span(dispatch_plain(&value)),
                                         .expires_unix_ms = value.expires_unix_ms };
    return kv_is_same_value(put, &held);
}

/* The key holds a value. The same value counts as this call's own, if no newer one can be missing. */
static enum dispatch_outcome take_same(struct dispatch_worker *worker, struct dispatch_call *call,
                                       const struct kv_put *put, struct store_stamp *stamp) {
    const struct status refusal = call->why;
    bool is_same = holds_same(worker, call, put, stamp);
    if (is_same && !dispatch_has_proof(worker, call)) {
        DISPATCH_TRY(dispatch_seek_proof(worker, call));
    }
    /* The proof may have brought a newer value. */
    if (!is_same || !holds_same(worker, call, put, stamp)) {
        call->why = refusal;
        return DISPATCH_FAILED;
    }
    return DISPATCH_ANSWERED;
}

static enum dispatch_outcome create_plain(struct dispatch_worker *worker,
                                          struct dispatch_call *call, const struct kv_put *put,
                                          struct store_stamp *stamp) {
    DISPATCH_TRY(kv_settle_absence(worker, call, put->key));
    if (!dispatch_put_one(worker, call, put, stamp, &call->why)) {
        bool may_be_same = put->or_same && call->why.code == STATUS_ALREADY_EXISTS;
        DISPATCH_TRY(may_be_same ? take_same(worker, call, put, stamp) : DISPATCH_FAILED);
    }
    dispatch_note_written(call, stamp);
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome kv_create(struct dispatch_worker *worker, struct dispatch_call *call,
                                const struct kv_put *put, struct store_stamp *stamp) {
    struct kv_put guarded = *put;
    DISPATCH_TRY(kv_guard_wallet(worker, call, &guarded));
    if (dispatch_is_mixed_release(worker, call)) {
        return create_plain(worker, call, &guarded, stamp);
    }
    struct dispatch_value value = { 0 };
    DISPATCH_TRY(kv_put_agreed(worker, call, &guarded, NULL, &value));
    *stamp = value.stamp;
    return DISPATCH_ANSWERED;
}
