/* SPDX-License-Identifier: Apache-2.0 */
/* The plain data methods of KmsService: Put, Get, Delete and List. */
#include <inttypes.h>

#include "dispatch/checks.h"
#include "features/kv/kv.h"
#include "features/kv/token.h"
#include "state/seal.h"

/* Runs before the wait for the caller's timestamps, and again after it. */
static bool check_put(const struct service_worker *worker, struct service_call *call,
                      const Novakms__V1__PutRequest *in) {
    struct status *why = &call->why;
    return service_check_key(service_span(in->key), why) &&
           service_check_value(service_span(in->value), worker->shared->value_bytes_max, why) &&
           service_check_ttl(in->ttl_ms, why) &&
           service_check_call(worker, call, in->seen, in->wrote) &&
           service_check_durability(worker->shared, in->durability, why);
}

static enum service_outcome put_now(struct service_worker *worker, struct service_call *call,
                                    const Novakms__V1__PutRequest *in, struct store_stamp *stamp) {
    const struct service_put put = { service_span(in->key), service_span(in->value), in->ttl_ms,
                                     in->only_new != 0, in->only_new != 0 && in->or_same != 0 };
    call->is_write = true;
    if (!service_agreement_is_write(call->agreements)) {
        if (!check_put(worker, call, in)) {
            return SERVICE_FAILED;
        }
        if (!service_has_caught_up(worker, call)) {
            return SERVICE_WAITS;
        }
    }
    call->written.durability = in->durability;
    if (put.only_new || service_is_wallet(put.key)) {
        return service_create(worker, call, &put, stamp);
    }
    if (!service_put_one(worker, call, &put, stamp, &call->why)) {
        return SERVICE_FAILED;
    }
    service_note_written(call, stamp);
    return SERVICE_ANSWERED;
}

enum service_outcome service_put(struct service_worker *worker, struct service_call *call,
                                 const Novakms__V1__PutRequest *in, Novakms__V1__PutResponse *out) {
    struct store_stamp stamp = call->written.stamp;
    if (call->written.count == 0) {
        SERVICE_TRY(put_now(worker, call, in, &stamp));
    }
    SERVICE_TRY(service_settle(worker, call));
    out->may_miss = call->may_miss;
    struct rc rc = service_stamp_out(call->arena, &stamp, &out->stamp);
    return rc.err == E_OK ? SERVICE_ANSWERED : service_fail_internal(call, rc);
}

static enum service_outcome delete_wallet(struct service_worker *worker, struct service_call *call,
                                          struct span key, struct store_stamp *stamp) {
    struct service_value value = { 0 };
    SERVICE_TRY(service_delete_agreed(worker, call, key, NULL, &value));
    call->written.existed = value.is_found;
    *stamp = value.stamp;
    return SERVICE_ANSWERED;
}

static enum service_outcome delete_now(struct service_worker *worker, struct service_call *call,
                                       const Novakms__V1__DeleteRequest *in,
                                       struct store_stamp *stamp) {
    const struct span key = service_span(in->key);
    call->is_write = true;
    if (service_agreement_is_write(call->agreements)) {
        return delete_wallet(worker, call, key, stamp);
    }
    if (!service_check_key(service_span(in->key), &call->why) ||
        !service_check_call(worker, call, in->seen, in->wrote) ||
        !service_check_durability(worker->shared, in->durability, &call->why)) {
        return SERVICE_FAILED;
    }
    if (!service_has_caught_up(worker, call)) {
        return SERVICE_WAITS;
    }
    if (service_is_wallet(key) && !service_is_mixed_release(worker, call)) {
        return delete_wallet(worker, call, key, stamp);
    }
    if (in->proven_absence) {
        SERVICE_TRY(service_settle_absence(worker, call, key));
    }
    const struct store_write write = {
        .app_id = call->caller->app_id,
        .key = service_span(in->key),
        .now_unix_ms = call->now_unix_ms,
        .seen = service_stamp_to_follow(worker, call),
    };
    struct store_written written = { 0 };
    struct rc rc = service_kv_delete(worker->shared->kv, &write, &written);
    if (rc.err != E_OK) {
        service_explain_refusal(worker, call, written.refusal, &call->why);
        return SERVICE_FAILED;
    }
    service_note_incarnation(&call->written, &written.stamp);
    call->written.durability = in->durability;
    call->written.existed = written.existed;
    service_note_written(call, &written.stamp);
    *stamp = written.stamp;
    return SERVICE_ANSWERED;
}

enum service_outcome service_delete(struct service_worker *worker, struct service_call *call,
                                    const Novakms__V1__DeleteRequest *in,
                                    Novakms__V1__DeleteResponse *out) {
    struct store_stamp stamp = call->written.stamp;
    if (call->written.count == 0) {
        SERVICE_TRY(delete_now(worker, call, in, &stamp));
    }
    SERVICE_TRY(service_settle(worker, call));
    out->may_miss = call->may_miss;
    out->existed = call->written.existed;
    struct rc rc = service_stamp_out(call->arena, &stamp, &out->stamp);
    return rc.err == E_OK ? SERVICE_ANSWERED : service_fail_internal(call, rc);
}

static enum service_outcome get_wallet(struct service_worker *worker, struct service_call *call,
                                       struct span key, Novakms__V1__GetResponse *out) {
    struct service_value value = { 0 };
    SERVICE_TRY(service_read(worker, call, key, SERVICE_READ_SURE_ABSENCE, &value));
    if (!value.is_found) {
        return service_fail_not_found(call, &value.stamp);
    }
    out->value = service_bytes(value.plain);
    out->expires_unix_ms = value.expires_unix_ms;
    out->may_miss = call->may_miss;
    struct rc rc = service_stamp_out(call->arena, &value.stamp, &out->stamp);
    return rc.err == E_OK ? SERVICE_ANSWERED : service_fail_internal(call, rc);
}

enum service_outcome service_get(struct service_worker *worker, struct service_call *call,
                                 const Novakms__V1__GetRequest *in, Novakms__V1__GetResponse *out) {
    struct service_kv_query query = {
        .app_id = call->caller->app_id,
        .key = service_span(in->key),
        .now_unix_ms = call->now_unix_ms,
        .ciphertext_bytes_max = SIZE_MAX,
    };
    if (!service_check_key(query.key, &call->why) ||
        !service_check_call(worker, call, in->seen, in->wrote)) {
        return SERVICE_FAILED;
    }
    if (service_is_wallet(query.key)) {
        return get_wallet(worker, call, query.key, out);
    }
    if (!call->may_miss) { /* After the wait has timed out, read without the timestamps. */
        query.shown = call->shown;
    }
    struct service_kv_value value = { 0 };
    bool is_sure = !in->proven_absence || service_has_proof(worker, call);
    struct rc rc = service_get_one(worker, call, &query, &value, &call->why);
    if (rc.err == E_AGAIN) {
        return SERVICE_WAITS;
    }
    enum service_outcome outcome =
        rc.err == E_NOT_FOUND && !is_sure ? service_seek_proof(worker, call) : SERVICE_ANSWERED;
    if (outcome != SERVICE_ANSWERED) {
        return outcome;
    }
    if (rc.err != E_OK) {
        call->stamp = value.stamp;
        return SERVICE_FAILED;
    }
    out->value = service_plain(&value);
    out->expires_unix_ms = value.expires_unix_ms;
    out->may_miss = call->may_miss;
    rc = service_stamp_out(call->arena, &value.stamp, &out->stamp);
    return rc.err == E_OK ? SERVICE_ANSWERED : service_fail_internal(call, rc);
}

/* Fills the response from a page. */
static RC list_out(struct service_worker *worker, struct service_call *call,
                   const struct service_kv_page *page, struct span prefix,
                   Novakms__V1__ListResponse *out) {
    Novakms__V1__ListEntry *entries = arena_take(call->arena, page->count * sizeof(*entries));
    ENSURE(entries != NULL, NOMEM);
    out->entries = arena_take(call->arena, page->count * sizeof(Novakms__V1__ListEntry *));
    ENSURE(out->entries != NULL, NOMEM);
    struct store_stamp highest = STORE_STAMP_NONE;
    for (size_t i = 0; i < page->count; i++) {
        const struct service_kv_entry *from = &page->entries[i];
        novakms__v1__list_entry__init(&entries[i]);
        entries[i].key = (ProtobufCBinaryData){ from->key_len, from->key };
        entries[i].value_bytes = from->ciphertext_len - SERVICE_SEAL_BYTES;
        entries[i].expires_unix_ms = from->expires_unix_ms;
        TRY(service_stamp_out(call->arena, &from->stamp, &entries[i].stamp));
        out->entries[i] = &entries[i];
        if (store_stamp_compare(&from->stamp, &highest) > 0) {
            highest = from->stamp;
        }
    }
    out->n_entries = page->count;
    TRY(service_stamp_out(call->arena, &highest, &out->stamp));
    if (page->more) {
        const struct keys_app *keys = NULL;
        TRY(service_app_keys_of(worker, call, &keys));
        struct writer token = { 0 };
        TRY(service_token_seal(&keys->seal, prefix, page->next_after, call->arena, &token));
        out->next_page_token = (ProtobufCBinaryData){ token.len, token.ptr };
    }
    return OK;
}

/* Fills the range of a request. */
static bool list_range(struct service_worker *worker, struct service_call *call,
                       const Novakms__V1__ListRequest *in, struct service_kv_range *range) {
    struct status *why = &call->why;
    if (range->prefix.len > STORE_KEY_BYTES_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "prefix: has %zu bytes; it must have at most %d",
                   range->prefix.len, STORE_KEY_BYTES_MAX);
        return false;
    }
    if (in->limit > SERVICE_LIST_LIMIT_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "limit: is %" PRIu32 "; it must be 1 to %u, or 0 for %u", in->limit,
                   SERVICE_LIST_LIMIT_MAX, SERVICE_LIST_LIMIT_DEFAULT);
        return false;
    }
    range->limit = in->limit == 0 ? SERVICE_LIST_LIMIT_DEFAULT : in->limit;
    if (in->page_token.len == 0) {
        return true;
    }
    const struct keys_app *keys = NULL;
    struct rc rc = service_app_keys_of(worker, call, &keys);
    if (rc.err == E_OK) {
        rc = service_token_open(&keys->seal, range->prefix, service_span(in->page_token),
                                call->arena, &range->after);
    }
    if (rc.err == E_MALFORMED || rc.err == E_BAD_AUTH) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "page_token: must be next_page_token of a response for the same prefix");
        return false;
    }
    if (rc.err != E_OK) {
        (void)service_fail_internal(call, rc);
        return false;
    }
    return true;
}

enum service_outcome service_list(struct service_worker *worker, struct service_call *call,
                                  const Novakms__V1__ListRequest *in,
                                  Novakms__V1__ListResponse *out) {
    struct service_kv_range range = {
        .app_id = call->caller->app_id,
        .prefix = service_span(in->prefix),
        .now_unix_ms = call->now_unix_ms,
    };
    if (!list_range(worker, call, in, &range) ||
        !service_check_call(worker, call, in->seen, in->wrote)) {
        return SERVICE_FAILED;
    }
    if (!call->may_miss) { /* After the wait has timed out, list without the timestamps. */
        range.shown = call->shown;
    }
    struct service_kv_page page = { 0 };
    struct rc rc = service_kv_list(worker->shared->kv, &range, call->arena, &page);
    if (rc.err == E_AGAIN) {
        return SERVICE_WAITS;
    }
    if (rc.err == E_OK) {
        rc = list_out(worker, call, &page, range.prefix, out);
    }
    out->may_miss = call->may_miss;
    return rc.err == E_OK ? SERVICE_ANSWERED : service_fail_internal(call, rc);
}
