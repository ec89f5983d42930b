/* SPDX-License-Identifier: Apache-2.0 */
/* The linearizable methods of KmsService: PutIf, DeleteIf and GetLatest. */
#include "base/secret.h"
#include "dispatch/checks.h"
#include "features/kv/kv.h"

bool kv_is_same_value(const struct kv_put *put, const struct dispatch_value *value) {
    return value->is_found && (value->expires_unix_ms == 0) == (put->ttl_ms == 0) &&
           value->plain.len == put->value.len &&
           secret_equal(value->plain.ptr, put->value.ptr, put->value.len);
}

static enum dispatch_outcome fail_condition(struct dispatch_call *call,
                                            enum consensus_condition condition,
                                            const struct dispatch_value *found) {
    call->version = found->version;
    if (condition == CONSENSUS_IF_ABSENT) {
        status_set(&call->why, STATUS_ALREADY_EXISTS, "key: holds a value");
    } else {
        status_set(&call->why, STATUS_FAILED_PRECONDITION, "version: %s",
                   found->is_found ? "the key has another version" : "the key holds no value");
    }
    return DISPATCH_FAILED;
}

static struct consensus_call call_of(enum consensus_kind kind, struct span key,
                                     const struct store_stamp *version) {
    return (struct consensus_call){ .kind = kind,
                                    .key = key,
                                    .condition =
                                        version == NULL ? CONSENSUS_ALWAYS : CONSENSUS_IF_VERSION,
                                    .version = version == NULL ? STORE_STAMP_NONE : *version };
}

enum dispatch_outcome kv_put_agreed(struct dispatch_worker *worker, struct dispatch_call *call,
                                    const struct kv_put *put, const struct store_stamp *version,
                                    struct dispatch_value *out) {
    struct consensus_call what = call_of(CONSENSUS_PUT, put->key, version);
    what.condition = put->only_new ? CONSENSUS_IF_ABSENT : what.condition;
    what.ciphertext = put->value;
    what.ttl_ms = put->ttl_ms;
    bool is_written = false;
    enum dispatch_outcome outcome = dispatch_agree(worker, call, &what, out, &is_written);
    if (outcome != DISPATCH_ANSWERED || is_written ||
        (put->or_same && kv_is_same_value(put, out))) {
        return outcome;
    }
    return fail_condition(call, what.condition, out);
}

enum dispatch_outcome kv_delete_agreed(struct dispatch_worker *worker, struct dispatch_call *call,
                                       struct span key, const struct store_stamp *version,
                                       struct dispatch_value *out) {
    const struct consensus_call what = call_of(CONSENSUS_DELETE, key, version);
    bool is_written = false;
    enum dispatch_outcome outcome = dispatch_agree(worker, call, &what, out, &is_written);
    return outcome != DISPATCH_ANSWERED || is_written ? outcome
                                                      : fail_condition(call, what.condition, out);
}

/* Fills *out with the version, or with none if the condition has none. A version is only compared, so
 * any date is allowed. */
static bool check_condition(Novakms__V1__Condition condition, const Novakms__V1__Stamp *version,
                            struct store_stamp *out, struct status *why) {
    bool wants_version = condition == NOVAKMS__V1__CONDITION__CONDITION_VERSION;
    const struct dispatch_stamp_cfg any_date = { .now_unix_ms = STORE_UNIX_MS_MAX };
    if (!wants_version && condition != NOVAKMS__V1__CONDITION__CONDITION_ABSENT &&
        condition != NOVAKMS__V1__CONDITION__CONDITION_NONE) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "condition: is %d; it must be ABSENT, VERSION or NONE", (int)condition);
        return false;
    }
    if (!dispatch_check_stamp("version", version, &any_date, out, why)) {
        return false;
    }
    if (wants_version == store_stamp_is_none(out)) {
        status_set(why, STATUS_INVALID_ARGUMENT, "version: %s",
                   wants_version ? "is missing; take it from GetLatest or from an earlier PutIf"
                                 : "is only allowed with CONDITION_VERSION");
        return false;
    }
    return true;
}

/* Once the write has started, nothing but its outcome may end the call. */
static enum dispatch_outcome prepare_write(struct dispatch_worker *worker,
                                           struct dispatch_call *call,
                                           const Novakms__V1__Stamp *seen,
                                           const Novakms__V1__Stamp *wrote) {
    call->is_write = true;
    if (dispatch_agreement_is_write(call->agreements)) {
        return DISPATCH_ANSWERED;
    }
    if (!dispatch_check_call(worker, call, seen, wrote)) {
        return DISPATCH_FAILED;
    }
    return dispatch_has_caught_up(worker, call) ? DISPATCH_ANSWERED : DISPATCH_WAITS;
}

static bool check_put_if(const struct dispatch_worker *worker, const Novakms__V1__PutIfRequest *in,
                         struct store_stamp *version, struct status *why) {
    if (!dispatch_check_key(dispatch_span(in->key), why) ||
        !dispatch_check_value(dispatch_span(in->value), worker->shared->value_bytes_max, why) ||
        !dispatch_check_ttl(in->ttl_ms, why) ||
        !check_condition(in->condition, in->version, version, why)) {
        return false;
    }
    if (kv_is_wallet(dispatch_span(in->key)) && !store_stamp_is_none(version)) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "condition: a wallet is never replaced; use CONDITION_ABSENT, after a delete if "
                   "you mean to give it up");
        return false;
    }
    return true;
}

enum dispatch_outcome kv_put_if(struct dispatch_worker *worker, struct dispatch_call *call,
                                const Novakms__V1__PutIfRequest *in,
                                Novakms__V1__PutIfResponse *out) {
    struct kv_put put = { .key = dispatch_span(in->key),
                          .value = dispatch_span(in->value),
                          .ttl_ms = in->ttl_ms,
                          .only_new = in->condition == NOVAKMS__V1__CONDITION__CONDITION_ABSENT,
                          .or_same = in->or_same != 0 };
    struct store_stamp version = STORE_STAMP_NONE;
    struct dispatch_value value = { 0 };
    if (!check_put_if(worker, in, &version, &call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(prepare_write(worker, call, in->seen, in->wrote));
    DISPATCH_TRY(kv_guard_wallet(worker, call, &put));
    DISPATCH_TRY(
        kv_put_agreed(worker, call, &put, store_stamp_is_none(&version) ? NULL : &version, &value));
    DISPATCH_TRY(dispatch_settle(worker, call));
    out->expires_unix_ms = value.expires_unix_ms;
    out->may_miss = call->may_miss;
    struct rc rc = dispatch_stamp_out(call->arena, &value.version, &out->version);
    rc = rc.err == E_OK ? dispatch_stamp_out(call->arena, &value.stamp, &out->stamp) : rc;
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

enum dispatch_outcome kv_delete_if(struct dispatch_worker *worker, struct dispatch_call *call,
                                   const Novakms__V1__DeleteIfRequest *in,
                                   Novakms__V1__DeleteIfResponse *out) {
    struct store_stamp version = STORE_STAMP_NONE;
    struct dispatch_value value = { 0 };
    if (!dispatch_check_key(dispatch_span(in->key), &call->why) ||
        !check_condition(in->condition, in->version, &version, &call->why)) {
        return DISPATCH_FAILED;
    }
    if (in->condition == NOVAKMS__V1__CONDITION__CONDITION_ABSENT) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "condition: must be VERSION or NONE for a delete");
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(prepare_write(worker, call, in->seen, in->wrote));
    DISPATCH_TRY(kv_delete_agreed(worker, call, dispatch_span(in->key),
                                  store_stamp_is_none(&version) ? NULL : &version, &value));
    DISPATCH_TRY(dispatch_settle(worker, call));
    out->existed = value.is_found;
    out->may_miss = call->may_miss;
    struct rc rc = dispatch_stamp_out(call->arena, &value.stamp, &out->stamp);
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

enum dispatch_outcome kv_get_latest(struct dispatch_worker *worker, struct dispatch_call *call,
                                    const Novakms__V1__GetLatestRequest *in,
                                    Novakms__V1__GetLatestResponse *out) {
    struct dispatch_value value = { 0 };
    if (!dispatch_check_key(dispatch_span(in->key), &call->why) ||
        !dispatch_check_call(worker, call, in->seen, in->wrote)) {
        return DISPATCH_FAILED;
    }
    if (!dispatch_has_caught_up(worker, call)) {
        return DISPATCH_WAITS;
    }
    DISPATCH_TRY(kv_read(worker, call, dispatch_span(in->key), KV_READ_LATEST, &value));
    if (!value.is_found) {
        return dispatch_fail_not_found(call, &value.stamp);
    }
    out->value = dispatch_bytes(value.plain);
    out->expires_unix_ms = value.expires_unix_ms;
    out->may_miss = call->may_miss;
    struct rc rc = dispatch_stamp_out(call->arena, &value.version, &out->version);
    rc = rc.err == E_OK ? dispatch_stamp_out(call->arena, &value.stamp, &out->stamp) : rc;
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}
