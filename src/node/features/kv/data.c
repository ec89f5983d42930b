/* SPDX-License-Identifier: Apache-2.0 */
/* The plain data methods of KmsService: Put, Get, Delete and List. */
#include <inttypes.h>

#include "dispatch/checks.h"
#include "features/kv/kv.h"
#include "features/kv/token.h"
#include "state/seal.h"

/* Runs before the wait for the caller's timestamps, and again after it. */
static bool check_put(const struct dispatch_worker *worker, struct dispatch_call *call,
                      const Novakms__V1__PutRequest *in) {
    struct status *why = &call->why;
    return dispatch_check_key(dispatch_span(in->key), why) &&
           dispatch_check_value(dispatch_span(in->value), worker->shared->value_bytes_max, why) &&
           dispatch_check_ttl(in->ttl_ms, why) &&
           dispatch_check_call(worker, call, in->seen, in->wrote) &&
           dispatch_check_durability(worker, in->durability, why);
}

static enum dispatch_outcome put_now(struct dispatch_worker *worker, struct dispatch_call *call,
                                     const Novakms__V1__PutRequest *in, struct store_stamp *stamp) {
    const struct kv_put put = { dispatch_span(in->key), dispatch_span(in->value), in->ttl_ms,
                                in->only_new != 0, in->only_new != 0 && in->or_same != 0 };
    call->is_write = true;
    if (!dispatch_agreement_is_write(call->agreements)) {
        if (!check_put(worker, call, in)) {
            return DISPATCH_FAILED;
        }
        if (!dispatch_has_caught_up(worker, call)) {
            return DISPATCH_WAITS;
        }
    }
    call->written.durability = in->durability;
    if (put.only_new || kv_is_wallet(put.key)) {
        return kv_create(worker, call, &put, stamp);
    }
    if (!dispatch_put_one(worker, call, &put, stamp, &call->why)) {
        return DISPATCH_FAILED;
    }
    dispatch_note_written(call, stamp);
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome kv_put(struct dispatch_worker *worker, struct dispatch_call *call,
                             const Novakms__V1__PutRequest *in, Novakms__V1__PutResponse *out) {
    struct store_stamp stamp = call->written.stamp;
    if (call->written.count == 0) {
        DISPATCH_TRY(put_now(worker, call, in, &stamp));
    }
    DISPATCH_TRY(dispatch_settle(worker, call));
    out->may_miss = call->may_miss;
    struct rc rc = dispatch_stamp_out(call->arena, &stamp, &out->stamp);
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

static enum dispatch_outcome delete_wallet(struct dispatch_worker *worker,
                                           struct dispatch_call *call, struct span key,
                                           struct store_stamp *stamp) {
    struct dispatch_value value = { 0 };
    DISPATCH_TRY(kv_delete_agreed(worker, call, key, NULL, &value));
    call->written.existed = value.is_found;
    *stamp = value.stamp;
    return DISPATCH_ANSWERED;
}

static enum dispatch_outcome delete_now(struct dispatch_worker *worker, struct dispatch_call *call,
                                        const Novakms__V1__DeleteRequest *in,
                                        struct store_stamp *stamp) {
    const struct span key = dispatch_span(in->key);
    call->is_write = true;
    if (dispatch_agreement_is_write(call->agreements)) {
        return delete_wallet(worker, call, key, stamp);
    }
    if (!dispatch_check_key(dispatch_span(in->key), &call->why) ||
        !dispatch_check_call(worker, call, in->seen, in->wrote) ||
        !dispatch_check_durability(worker, in->durability, &call->why)) {
        return DISPATCH_FAILED;
    }
    if (!dispatch_has_caught_up(worker, call)) {
        return DISPATCH_WAITS;
    }
    if (kv_is_wallet(key) && !dispatch_is_mixed_release(worker, call)) {
        return delete_wallet(worker, call, key, stamp);
    }
    if (in->proven_absence) {
        DISPATCH_TRY(kv_settle_absence(worker, call, key));
    }
    const struct store_write write = {
        .app_id = call->caller->app_id,
        .key = dispatch_span(in->key),
        .now_unix_ms = call->now_unix_ms,
        .seen = dispatch_stamp_to_follow(worker, call),
    };
    struct store_written written = { 0 };
    struct rc rc = state_store_delete(worker->shared->kv, &write, &written);
    if (rc.err != E_OK) {
        dispatch_explain_refusal(worker, call, written.refusal, &call->why);
        return DISPATCH_FAILED;
    }
    dispatch_note_incarnation(&call->written, &written.stamp);
    call->written.durability = in->durability;
    call->written.existed = written.existed;
    dispatch_note_written(call, &written.stamp);
    *stamp = written.stamp;
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome kv_delete(struct dispatch_worker *worker, struct dispatch_call *call,
                                const Novakms__V1__DeleteRequest *in,
                                Novakms__V1__DeleteResponse *out) {
    struct store_stamp stamp = call->written.stamp;
    if (call->written.count == 0) {
        DISPATCH_TRY(delete_now(worker, call, in, &stamp));
    }
    DISPATCH_TRY(dispatch_settle(worker, call));
    out->may_miss = call->may_miss;
    out->existed = call->written.existed;
    struct rc rc = dispatch_stamp_out(call->arena, &stamp, &out->stamp);
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

static enum dispatch_outcome get_wallet(struct dispatch_worker *worker, struct dispatch_call *call,
                                        struct span key, Novakms__V1__GetResponse *out) {
    struct dispatch_value value = { 0 };
    DISPATCH_TRY(kv_read(worker, call, key, KV_READ_SURE_ABSENCE, &value));
    if (!value.is_found) {
        return dispatch_fail_not_found(call, &value.stamp);
    }
    out->value = dispatch_bytes(value.plain);
    out->expires_unix_ms = value.expires_unix_ms;
    out->may_miss = call->may_miss;
    struct rc rc = dispatch_stamp_out(call->arena, &value.stamp, &out->stamp);
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

enum dispatch_outcome kv_get(struct dispatch_worker *worker, struct dispatch_call *call,
                             const Novakms__V1__GetRequest *in, Novakms__V1__GetResponse *out) {
    struct state_store_query query = {
        .app_id = call->caller->app_id,
        .key = dispatch_span(in->key),
        .now_unix_ms = call->now_unix_ms,
        .ciphertext_bytes_max = SIZE_MAX,
    };
    if (!dispatch_check_key(query.key, &call->why) ||
        !dispatch_check_call(worker, call, in->seen, in->wrote)) {
        return DISPATCH_FAILED;
    }
    if (kv_is_wallet(query.key)) {
        return get_wallet(worker, call, query.key, out);
    }
    if (!call->may_miss) { /* After the wait has timed out, read without the timestamps. */
        query.shown = call->shown;
    }
    struct state_store_value value = { 0 };
    bool is_sure = !in->proven_absence || dispatch_has_proof(worker, call);
    struct rc rc = dispatch_get_one(worker, call, &query, &value, &call->why);
    if (rc.err == E_AGAIN) {
        return DISPATCH_WAITS;
    }
    enum dispatch_outcome outcome =
        rc.err == E_NOT_FOUND && !is_sure ? dispatch_seek_proof(worker, call) : DISPATCH_ANSWERED;
    if (outcome != DISPATCH_ANSWERED) {
        return outcome;
    }
    if (rc.err != E_OK) {
        call->stamp = value.stamp;
        return DISPATCH_FAILED;
    }
    out->value = dispatch_plain(&value);
    out->expires_unix_ms = value.expires_unix_ms;
    out->may_miss = call->may_miss;
    rc = dispatch_stamp_out(call->arena, &value.stamp, &out->stamp);
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

/* Fills the response from a page. */
static RC list_out(struct dispatch_worker *worker, struct dispatch_call *call,
                   const struct state_store_page *page, struct span prefix,
                   Novakms__V1__ListResponse *out) {
    Novakms__V1__ListEntry *entries = arena_take(call->arena, page->count * sizeof(*entries));
    ENSURE(entries != NULL, NOMEM);
    out->entries = arena_take(call->arena, page->count * sizeof(Novakms__V1__ListEntry *));
    ENSURE(out->entries != NULL, NOMEM);
    struct store_stamp highest = STORE_STAMP_NONE;
    for (size_t i = 0; i < page->count; i++) {
        const struct state_store_entry *from = &page->entries[i];
        novakms__v1__list_entry__init(&entries[i]);
        entries[i].key = (ProtobufCBinaryData){ from->key_len, from->key };
        entries[i].value_bytes = from->ciphertext_len - STATE_SEAL_BYTES;
        entries[i].expires_unix_ms = from->expires_unix_ms;
        TRY(dispatch_stamp_out(call->arena, &from->stamp, &entries[i].stamp));
        out->entries[i] = &entries[i];
        if (store_stamp_compare(&from->stamp, &highest) > 0) {
            highest = from->stamp;
        }
    }
    out->n_entries = page->count;
    TRY(dispatch_stamp_out(call->arena, &highest, &out->stamp));
    if (page->more) {
        const struct keys_app *keys = NULL;
        TRY(dispatch_app_keys_of(worker, call, &keys));
        struct writer token = { 0 };
        TRY(kv_token_seal(&keys->seal, prefix, page->next_after, call->arena, &token));
        out->next_page_token = (ProtobufCBinaryData){ token.len, token.ptr };
    }
    return OK;
}

/* Fills the range of a request. */
static bool list_range(struct dispatch_worker *worker, struct dispatch_call *call,
                       const Novakms__V1__ListRequest *in, struct state_store_range *range) {
    struct status *why = &call->why;
    if (range->prefix.len > STORE_KEY_BYTES_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "prefix: has %zu bytes; it must have at most %d",
                   range->prefix.len, STORE_KEY_BYTES_MAX);
        return false;
    }
    if (in->limit > DISPATCH_LIST_LIMIT_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "limit: is %" PRIu32 "; it must be 1 to %u, or 0 for %u", in->limit,
                   DISPATCH_LIST_LIMIT_MAX, DISPATCH_LIST_LIMIT_DEFAULT);
        return false;
    }
    range->limit = in->limit == 0 ? DISPATCH_LIST_LIMIT_DEFAULT : in->limit;
    if (in->page_token.len == 0) {
        return true;
    }
    const struct keys_app *keys = NULL;
    struct rc rc = dispatch_app_keys_of(worker, call, &keys);
    if (rc.err == E_OK) {
        rc = kv_token_open(&keys->seal, range->prefix, dispatch_span(in->page_token), call->arena,
                           &range->after);
    }
    if (rc.err == E_MALFORMED || rc.err == E_BAD_AUTH) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "page_token: must be next_page_token of a response for the same prefix");
        return false;
    }
    if (rc.err != E_OK) {
        (void)dispatch_fail_internal(call, rc);
        return false;
    }
    return true;
}

enum dispatch_outcome kv_list(struct dispatch_worker *worker, struct dispatch_call *call,
                              const Novakms__V1__ListRequest *in, Novakms__V1__ListResponse *out) {
    struct state_store_range range = {
        .app_id = call->caller->app_id,
        .prefix = dispatch_span(in->prefix),
        .now_unix_ms = call->now_unix_ms,
    };
    if (!list_range(worker, call, in, &range) ||
        !dispatch_check_call(worker, call, in->seen, in->wrote)) {
        return DISPATCH_FAILED;
    }
    if (!call->may_miss) { /* After the wait has timed out, list without the timestamps. */
        range.shown = call->shown;
    }
    struct state_store_page page = { 0 };
    struct rc rc = state_store_list(worker->shared->kv, &range, call->arena, &page);
    if (rc.err == E_AGAIN) {
        return DISPATCH_WAITS;
    }
    if (rc.err == E_OK) {
        rc = list_out(worker, call, &page, range.prefix, out);
    }
    out->may_miss = call->may_miss;
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}
