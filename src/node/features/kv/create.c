/* SPDX-License-Identifier: Apache-2.0 */
/* Put with only_new. It is a conditional write, except while the cluster has a node of a release without
 * them. Then it works as in that release: the node proves the key's absence and makes a plain write, so
 * two nodes may both succeed. */
#include "dispatch/checks.h"
#include "features/kv/kv.h"

enum service_outcome service_settle_absence(struct service_worker *worker,
                                            struct service_call *call, struct span key) {
    bool is_proven = service_has_proof(worker, call);
    if (is_proven ||
        service_kv_holds(worker->shared->kv, call->caller->app_id, key, call->now_unix_ms)) {
        return SERVICE_ANSWERED;
    }
    return service_seek_proof(worker, call);
}

/* Returns true if the key holds what the put would store; *stamp is then the record's. */
static bool holds_same(struct service_worker *worker, struct service_call *call,
                       const struct service_put *put, struct store_stamp *stamp) {
    const struct service_kv_query query = {
        .app_id = call->caller->app_id,
        .key = put->key,
        .now_unix_ms = call->now_unix_ms,
        .ciphertext_bytes_max = put->value.len + SERVICE_SEAL_BYTES,
    };
    struct service_kv_value value = { 0 };
    struct status why;
    if (service_get_one(worker, call, &query, &value, &why).err != E_OK) {
        return false;
    }
    *stamp = value.stamp;
    const struct service_value held = { .is_found = true,
                                        .plain = service_span(service_plain(&value)),
                                        .expires_unix_ms = value.expires_unix_ms };
    return service_is_same_value(put, &held);
}

/* The key holds a value. The same value counts as this call's own, if no newer one can be missing. */
static enum service_outcome take_same(struct service_worker *worker, struct service_call *call,
                                      const struct service_put *put, struct store_stamp *stamp) {
    const struct status refusal = call->why;
    bool is_same = holds_same(worker, call, put, stamp);
    if (is_same && !service_has_proof(worker, call)) {
        SERVICE_TRY(service_seek_proof(worker, call));
    }
    /* The proof may have brought a newer value. */
    if (!is_same || !holds_same(worker, call, put, stamp)) {
        call->why = refusal;
        return SERVICE_FAILED;
    }
    return SERVICE_ANSWERED;
}

static enum service_outcome create_plain(struct service_worker *worker, struct service_call *call,
                                         const struct service_put *put, struct store_stamp *stamp) {
    SERVICE_TRY(service_settle_absence(worker, call, put->key));
    if (!service_put_one(worker, call, put, stamp, &call->why)) {
        bool may_be_same = put->or_same && call->why.code == STATUS_ALREADY_EXISTS;
        SERVICE_TRY(may_be_same ? take_same(worker, call, put, stamp) : SERVICE_FAILED);
    }
    service_note_written(call, stamp);
    return SERVICE_ANSWERED;
}

enum service_outcome service_create(struct service_worker *worker, struct service_call *call,
                                    const struct service_put *put, struct store_stamp *stamp) {
    struct service_put guarded = *put;
    SERVICE_TRY(service_guard_wallet(worker, call, &guarded));
    if (service_is_mixed_release(worker, call)) {
        return create_plain(worker, call, &guarded, stamp);
    }
    struct service_value value = { 0 };
    SERVICE_TRY(service_put_agreed(worker, call, &guarded, NULL, &value));
    *stamp = value.stamp;
    return SERVICE_ANSWERED;
}
