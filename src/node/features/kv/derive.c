/* SPDX-License-Identifier: Apache-2.0 */
/* The Derive, BatchDerive, WhoAmI and GetUsage methods of KmsService. */
#include "dispatch/audit_calls.h"
#include "dispatch/call.h"
#include "dispatch/checks.h"
#include "dispatch/values.h"
#include "features/kv/handlers.h"

static size_t key_bytes(const Novakms__V1__DeriveRequest *in) {
    return in->length == 0 ? DISPATCH_KEY_LENGTH_DEFAULT : in->length;
}

/* Derives *key into the arena. */
static RC derive_key(struct dispatch_worker *worker, struct dispatch_call *call,
                     const Novakms__V1__DeriveRequest *in, ProtobufCBinaryData *key) {
    const struct kdf_app *app = NULL;
    ENSURE(dispatch_may_use_keys(worker, call), DENIED);
    TRY(keys_apps_derive(worker->keys, call->caller->app_id, in->generation, &app));
    size_t len = key_bytes(in);
    uint8_t *bytes = arena_take(call->arena, len);
    ENSURE(bytes != NULL, NOMEM);
    const struct kdf_input input = { dispatch_span(in->path), dispatch_span(in->context) };
    enum kdf_variant variant = in->kdf == NOVAKMS__V1__KDF__KDF_NOVA_V2 ? KDF_NOVA_V2 : KDF_NOVA_V1;
    TRY(kdf_derive(app, variant, &input, bytes, len));
    dispatch_audit_use(worker, call, AUDIT_PATH_DERIVED, input.path, in->generation);
    *key = (ProtobufCBinaryData){ len, bytes };
    return OK;
}

enum dispatch_outcome kv_derive(struct dispatch_worker *worker, struct dispatch_call *call,
                                const Novakms__V1__DeriveRequest *in,
                                Novakms__V1__DeriveResponse *out) {
    if (!dispatch_check_derive(worker, in, &call->why) ||
        !dispatch_check_in_use(worker, in->generation, &call->why)) {
        return DISPATCH_FAILED;
    }
    out->generation = in->generation;
    out->newest_generation = keys_apps_newest(worker->keys);
    struct rc rc = derive_key(worker, call, in, &out->key);
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

/* Bounds the time that one batch occupies the worker. */
static bool check_batch_bytes(size_t bytes, struct status *why) {
    if (bytes <= DISPATCH_BATCH_KEY_BYTES_MAX) {
        return true;
    }
    status_set(why, STATUS_RESOURCE_EXHAUSTED,
               "length: the keys of a batch have at most %u bytes together; derive this one in "
               "another call",
               DISPATCH_BATCH_KEY_BYTES_MAX);
    return false;
}

/* Adds the key's length to *bytes. */
static RC derive_item(struct dispatch_worker *worker, struct dispatch_call *call,
                      const Novakms__V1__DeriveRequest *in, size_t *bytes,
                      Novakms__V1__BatchDeriveItem *item) {
    struct status status = { .code = STATUS_OK };
    if (dispatch_check_derive(worker, in, &status) &&
        check_batch_bytes(*bytes + key_bytes(in), &status)) {
        *bytes += key_bytes(in);
        TRY(derive_key(worker, call, in, &item->key));
        item->generation = in->generation;
    }
    return dispatch_item_status(call->arena, &status, &item->status);
}

static RC derive_items(struct dispatch_worker *worker, struct dispatch_call *call,
                       const Novakms__V1__BatchDeriveRequest *in,
                       Novakms__V1__BatchDeriveResponse *out) {
    Novakms__V1__BatchDeriveItem *items = arena_take(call->arena, in->n_items * sizeof(*items));
    ENSURE(items != NULL, NOMEM);
    out->items = arena_take(call->arena, in->n_items * sizeof(Novakms__V1__BatchDeriveItem *));
    ENSURE(out->items != NULL, NOMEM);
    size_t bytes = 0;
    for (size_t i = 0; i < in->n_items; i++) {
        novakms__v1__batch_derive_item__init(&items[i]);
        TRY(derive_item(worker, call, in->items[i], &bytes, &items[i]));
        out->items[i] = &items[i];
    }
    out->n_items = in->n_items;
    return OK;
}

enum dispatch_outcome kv_batch_derive(struct dispatch_worker *worker, struct dispatch_call *call,
                                      const Novakms__V1__BatchDeriveRequest *in,
                                      Novakms__V1__BatchDeriveResponse *out) {
    if (!dispatch_check_batch("items", in->n_items, &call->why)) {
        return DISPATCH_FAILED;
    }
    /* Clients try another node only if the whole call fails. */
    for (size_t i = 0; i < in->n_items; i++) {
        const uint32_t generation = in->items[i]->generation;
        if (generation <= GENERATION_MAX &&
            !dispatch_check_in_use(worker, generation, &call->why)) {
            return DISPATCH_FAILED;
        }
    }
    out->newest_generation = keys_apps_newest(worker->keys);
    struct rc rc = derive_items(worker, call, in, out);
    return rc.err == E_OK ? DISPATCH_ANSWERED : dispatch_fail_internal(call, rc);
}

enum dispatch_outcome kv_who_am_i(struct dispatch_worker *worker, struct dispatch_call *call,
                                  const Novakms__V1__WhoAmIRequest *in,
                                  Novakms__V1__WhoAmIResponse *out) {
    (void)worker;
    (void)in;
    const struct dispatch_caller *caller = call->caller;
    uint8_t *wallet = arena_take(call->arena, WALLET_BYTES);
    if (wallet == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    memcpy(wallet, caller->wallet.bytes, WALLET_BYTES);
    out->wallet = (ProtobufCBinaryData){ WALLET_BYTES, wallet };
    out->app_id = caller->app_id;
    out->version_id = caller->version_id;
    out->instance_id = caller->instance_id;
    out->is_kms_member = caller->is_kms_member;
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome kv_get_usage(struct dispatch_worker *worker, struct dispatch_call *call,
                                   const Novakms__V1__GetUsageRequest *in,
                                   Novakms__V1__GetUsageResponse *out) {
    (void)in;
    if (!dispatch_check_call(worker, call, NULL, NULL)) {
        return DISPATCH_FAILED;
    }
    const struct state_shared *shared = worker->shared;
    const struct store_cfg *limits = state_store_cfg(shared->kv);
    const struct store_usage usage =
        store_app_usage(state_store_lock(shared->kv), call->caller->app_id);
    state_store_unlock(shared->kv, false);
    out->used_bytes = usage.charged_bytes;
    out->quota_bytes = limits->app_bytes_max;
    out->keys_and_secrets_bytes = usage.internal_bytes;
    out->value_count = usage.key_count;
    out->tombstone_count = usage.tombstone_count;
    out->max_tombstones = limits->tombstone_count_max;
    out->tombstone_retention_ms = limits->tombstone_retention_ms;
    out->max_value_bytes = shared->value_bytes_max;
    out->rate_limit_per_minute = shared->rate_limit_per_minute;
    return DISPATCH_ANSWERED;
}
