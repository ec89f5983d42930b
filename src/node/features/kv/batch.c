/* SPDX-License-Identifier: Apache-2.0 */
/* The BatchGet and BatchPut methods of KmsService. Each item succeeds or fails on its own. */
#include "dispatch/checks.h"
#include "features/kv/kv.h"

/* The worst-case size of a BatchGet item in the packed response, without its value: tag, length,
 * stamp, expiry, status code and field headers, and an error message. */
#define GET_ITEM_BYTES 128u
#define GET_ITEM_STATUS_BYTES 257u

/* The progress of a batch. It lives in the arena, because an item with a wallet key may have to
 * wait. */
struct progress {
    void *items;
    size_t done_count;
    size_t bytes_left; /* In the response of BatchGet. */
};

/* Returns the call's progress, which the first call creates; NULL if memory is out. */
static struct progress *progress_of(struct dispatch_call *call, size_t items_bytes,
                                    size_t bytes_left) {
    if (call->written.kept == NULL) {
        struct progress *progress = arena_take(call->arena, sizeof(*progress));
        void *items = arena_take(call->arena, items_bytes);
        if (progress != NULL && items != NULL) {
            *progress = (struct progress){ .items = items, .bytes_left = bytes_left };
            call->written.kept = progress;
        }
    }
    return call->written.kept;
}

/* The next item may have the same key, and must not take this item's results for its own. */
static void end_item(struct dispatch_call *call, struct progress *progress) {
    call->agreements = NULL;
    progress->done_count++;
}

struct batch_get {
    struct dispatch_worker *worker;
    struct dispatch_call *call;
    struct progress *progress;
};

static void refuse_size(size_t value_len, struct status *status) {
    status_set(
        status, STATUS_RESOURCE_EXHAUSTED,
        "key: its value of %zu bytes does not fit into this response; get it in another call",
        value_len);
}

/* Like read_item, for a wallet key. */
static RC read_wallet_item(struct batch_get *batch, struct span key,
                           Novakms__V1__BatchGetItem *item, struct status *status) {
    struct dispatch_call *call = batch->call;
    struct dispatch_value value = { 0 };
    enum dispatch_outcome outcome = kv_read(batch->worker, call, key, KV_READ_SURE_ABSENCE, &value);
    ENSURE(outcome != DISPATCH_WAITS, AGAIN);
    if (outcome == DISPATCH_FAILED) {
        *status = call->why;
        return OK;
    }
    if (!value.is_found) {
        status_set(status, STATUS_NOT_FOUND, "key: holds no value");
    } else if (value.plain.len > batch->progress->bytes_left) {
        refuse_size(value.plain.len, status);
    } else {
        item->value = dispatch_bytes(value.plain);
        item->expires_unix_ms = value.expires_unix_ms;
    }
    return dispatch_stamp_out(call->arena, &value.stamp, &item->stamp);
}

/* Reads one key. On NOT_FOUND and errors *status is set. */
static RC read_item(struct batch_get *batch, struct span key, Novakms__V1__BatchGetItem *item,
                    struct status *status) {
    struct dispatch_call *call = batch->call;
    struct state_store_query query = {
        .app_id = call->caller->app_id,
        .key = key,
        .now_unix_ms = call->now_unix_ms,
        .ciphertext_bytes_max = batch->progress->bytes_left + STATE_SEAL_BYTES,
    };
    if (!call->may_miss) { /* Checked for each key: the store may be reset meanwhile. */
        query.shown = call->shown;
    }
    struct state_store_value value = { 0 };
    struct rc rc = dispatch_get_one(batch->worker, call, &query, &value, status);
    ENSURE(rc.err != E_AGAIN, AGAIN);
    TRY(dispatch_stamp_out(call->arena, &value.stamp, &item->stamp));
    if (rc.err == E_QUOTA) {
        refuse_size(value.ciphertext_len - STATE_SEAL_BYTES, status);
    }
    if (rc.err != E_OK) {
        return OK; /* The item failed, not the call. */
    }
    item->value = dispatch_plain(&value);
    item->expires_unix_ms = value.expires_unix_ms;
    return OK;
}

static RC get_item(struct batch_get *batch, struct span key, Novakms__V1__BatchGetItem *item) {
    struct status status = { .code = STATUS_OK };
    novakms__v1__batch_get_item__init(item);
    if (dispatch_check_key(key, &status)) {
        TRY(kv_is_wallet(key) ? read_wallet_item(batch, key, item, &status)
                              : read_item(batch, key, item, &status));
    }
    batch->progress->bytes_left -= item->value.len;
    return dispatch_item_status(batch->call->arena, &status, &item->status);
}

static RC get_items(struct batch_get *batch, const Novakms__V1__BatchGetRequest *in,
                    Novakms__V1__BatchGetResponse *out) {
    struct progress *progress = batch->progress;
    ENSURE(progress != NULL, NOMEM);
    Novakms__V1__BatchGetItem *items = progress->items;
    for (size_t i = progress->done_count; i < in->n_keys; i++) {
        TRY(get_item(batch, dispatch_span(in->keys[i]), &items[i]));
        end_item(batch->call, progress);
    }
    out->items = arena_take(batch->call->arena, in->n_keys * sizeof(Novakms__V1__BatchGetItem *));
    ENSURE(out->items != NULL, NOMEM);
    for (size_t i = 0; i < in->n_keys; i++) {
        out->items[i] = &items[i];
    }
    out->n_items = in->n_keys;
    return OK;
}

enum dispatch_outcome kv_batch_get(struct dispatch_worker *worker, struct dispatch_call *call,
                                   const Novakms__V1__BatchGetRequest *in,
                                   Novakms__V1__BatchGetResponse *out) {
    if (!dispatch_check_batch("keys", in->n_keys, &call->why) ||
        !dispatch_check_call(worker, call, in->seen, in->wrote)) {
        return DISPATCH_FAILED;
    }
    size_t overhead = in->n_keys * (GET_ITEM_BYTES + GET_ITEM_STATUS_BYTES);
    size_t bytes_left = call->answer_bytes_max > overhead ? call->answer_bytes_max - overhead : 0;
    struct batch_get batch = {
        .worker = worker,
        .call = call,
        .progress = progress_of(call, in->n_keys * sizeof(Novakms__V1__BatchGetItem), bytes_left),
    };
    struct rc rc = get_items(&batch, in, out);
    if (rc.err == E_AGAIN) {
        return DISPATCH_WAITS;
    }
    out->may_miss = call->may_miss;
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

/* AGAIN if the item has to wait. */
static RC put_item(struct dispatch_worker *worker, struct dispatch_call *call,
                   const struct kv_put *put, Novakms__V1__BatchPutItem *item) {
    struct status status = { .code = STATUS_OK };
    struct store_stamp stamp = STORE_STAMP_NONE;
    novakms__v1__batch_put_item__init(item);
    bool is_valid = dispatch_check_key(put->key, &status) &&
                    dispatch_check_value(put->value, worker->shared->value_bytes_max, &status) &&
                    dispatch_check_ttl(put->ttl_ms, &status);
    if (is_valid && kv_is_wallet(put->key)) {
        enum dispatch_outcome outcome = kv_create(worker, call, put, &stamp);
        ENSURE(outcome != DISPATCH_WAITS, AGAIN);
        status = outcome == DISPATCH_FAILED ? call->why : status;
    } else if (is_valid && dispatch_put_one(worker, call, put, &stamp, &status)) {
        dispatch_note_written(call, &stamp);
    }
    if (status.code == STATUS_OK) {
        TRY(dispatch_stamp_out(call->arena, &stamp, &item->stamp));
    }
    return dispatch_item_status(call->arena, &status, &item->status);
}

static RC put_items(struct dispatch_worker *worker, struct dispatch_call *call,
                    const Novakms__V1__BatchPutRequest *in) {
    struct progress *progress =
        progress_of(call, in->n_entries * sizeof(Novakms__V1__BatchPutItem), 0);
    ENSURE(progress != NULL, NOMEM);
    Novakms__V1__BatchPutItem *items = progress->items;
    for (size_t i = progress->done_count; i < in->n_entries; i++) {
        const Novakms__V1__BatchPutEntry *entry = in->entries[i];
        const struct kv_put put = { .key = dispatch_span(entry->key),
                                    .value = dispatch_span(entry->value),
                                    .ttl_ms = entry->ttl_ms };
        TRY(put_item(worker, call, &put, &items[i]));
        end_item(call, progress);
    }
    return OK;
}

/* Builds the response. `stored` is the durability outcome of the items that were stored. */
static RC put_answer(struct dispatch_call *call, size_t count, const struct status *stored,
                     Novakms__V1__BatchPutResponse *out) {
    const struct progress *progress = call->written.kept;
    Novakms__V1__BatchPutItem *items = progress->items;
    out->items = arena_take(call->arena, count * sizeof(Novakms__V1__BatchPutItem *));
    ENSURE(out->items != NULL, NOMEM);
    for (size_t i = 0; i < count; i++) {
        if (stored->code != STATUS_OK && items[i].stamp != NULL) {
            TRY(dispatch_item_status(call->arena, stored, &items[i].status));
        }
        out->items[i] = &items[i];
    }
    out->n_items = count;
    out->may_miss = call->may_miss;
    return OK;
}

enum dispatch_outcome kv_batch_put(struct dispatch_worker *worker, struct dispatch_call *call,
                                   const Novakms__V1__BatchPutRequest *in,
                                   Novakms__V1__BatchPutResponse *out) {
    call->is_write = true;
    if (call->written.kept == NULL) {
        if (!dispatch_check_batch("entries", in->n_entries, &call->why) ||
            !dispatch_check_call(worker, call, in->seen, in->wrote) ||
            !dispatch_check_durability(worker, in->durability, &call->why)) {
            return DISPATCH_FAILED;
        }
        if (!dispatch_has_caught_up(worker, call)) {
            return DISPATCH_WAITS;
        }
        call->written.durability = in->durability;
    } else if (!dispatch_check_shown(worker, call, in->seen, in->wrote)) {
        return DISPATCH_FAILED;
    }
    struct rc rc = put_items(worker, call, in);
    if (rc.err == E_AGAIN) {
        return DISPATCH_WAITS;
    }
    struct status stored = { .code = STATUS_OK };
    if (rc.err == E_OK && call->written.count > 0) {
        enum dispatch_outcome outcome = dispatch_settle(worker, call);
        if (outcome == DISPATCH_WAITS) {
            return DISPATCH_WAITS;
        }
        stored = outcome == DISPATCH_FAILED ? call->why : stored;
    }
    if (rc.err == E_OK) {
        rc = put_answer(call, in->n_entries, &stored, out);
    }
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}
