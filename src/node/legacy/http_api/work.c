/* SPDX-License-Identifier: Apache-2.0 */
/* Executes a decrypted request as a KmsService call, and converts the response. */
#include <inttypes.h>
#include <stdio.h>

#include "http_api/internal.h"

/* The largest response of KmsService: a value, or a page of keys. */
#define ANSWER_BYTES_MAX ((size_t)8 * 1024 * 1024)
/* Until the response is sent, a value occupies this many times its size: in base64, in hex, and
 * in the connection's buffer. */
#define VALUE_FACTOR 4u

/* ---- Responses ---- */

void http_api_work_answer(struct http_api_call *call, const struct http_api_result *result) {
    struct span plain = SPAN_EMPTY;
    if (http_api_result_write(call->kind, result, &call->arena, &plain).err != E_OK) {
        http_api_call_fail(call, PLATFORM_FAULT_NO_MEMORY, NULL);
        return;
    }
    http_api_call_answer(call, plain);
}

static struct span span_of(ProtobufCBinaryData data) {
    return (struct span){ data.data, data.len };
}

static uint64_t unix_ms_of(const Novakms__V1__Stamp *stamp) {
    return stamp == NULL ? 0 : stamp->hlc >> STORE_HLC_LOGICAL_BITS;
}

static void take_derive(struct http_api_call *call, const ProtobufCMessage *answer) {
    const Novakms__V1__DeriveResponse *response = (const void *)answer;
    const struct http_api_result result = {
        .app_id = call->who.app_id,
        .name = call->fields.path,
        .bytes = span_of(response->key),
    };
    http_api_work_answer(call, &result);
}

static void take_put(struct http_api_call *call, const ProtobufCMessage *answer) {
    const Novakms__V1__PutResponse *response = (const void *)answer;
    const struct http_api_result result = {
        .app_id = call->who.app_id,
        .name = call->fields.key,
        .updated_unix_ms = unix_ms_of(response->stamp),
    };
    http_api_work_answer(call, &result);
}

static void take_get(struct http_api_call *call, const ProtobufCMessage *answer) {
    const Novakms__V1__GetResponse *response = (const void *)answer;
    const struct http_api_result result = {
        .app_id = call->who.app_id,
        .name = call->fields.key,
        .bytes = span_of(response->value),
        .updated_unix_ms = unix_ms_of(response->stamp),
    };
    if (!http_api_callers_reserve(call, VALUE_FACTOR * response->value.len)) {
        http_api_call_fail(call, PLATFORM_FAULT_BUSY, NULL);
        return;
    }
    http_api_work_answer(call, &result);
}

static void take_delete(struct http_api_call *call, const ProtobufCMessage *answer) {
    const Novakms__V1__DeleteResponse *response = (const void *)answer;
    const struct http_api_result result = { .app_id = call->who.app_id, .name = call->fields.key };
    if (response->existed) {
        http_api_work_answer(call, &result);
    } else {
        http_api_call_fail(call, PLATFORM_FAULT_NOT_FOUND, NULL);
    }
}

/* ---- The call ---- */

static void ended_cb(void *ctx, const ProtobufCMessage *answer, const struct status *why,
                     const struct rpc_error_details *details) {
    struct http_api_call *call = ctx;
    call->is_working = false;
    if (call->x == NULL) { /* The client has disconnected. */
        http_api_call_drop(call);
    } else if (answer != NULL || (call->kind == PLATFORM_LIST && why->code == STATUS_NOT_FOUND)) {
        call->take(call, answer);
    } else {
        bool has_rate = details != NULL && details->retry_after_ms != 0;
        enum platform_fault fault = platform_fault_of(why, has_rate);
        http_api_call_fail(call, fault, fault == PLATFORM_FAULT_REFUSED ? why->text : NULL);
    }
}

void http_api_work_ask(struct http_api_call *call, const char *method,
                       const ProtobufCMessage *request, http_api_take_fn take) {
    const ProtobufCServiceDescriptor *service = &novakms__v1__kms_service__descriptor;
    const ProtobufCMethodDescriptor *found =
        protobuf_c_service_descriptor_get_method_by_name(service, method);
    ASSERT(found != NULL);
    const struct rpc_caller_call ask = {
        .service = service,
        .method_idx = (unsigned)(found - service->methods),
        .request = request,
        .timeout_ms = http_api_call_left_ms(call),
        .answer_bytes_max = ANSWER_BYTES_MAX,
        .ended = ended_cb,
        .ctx = call,
    };
    call->take = take;
    call->is_working = true;
    rpc_caller_call(call->caller->net, &ask); /* This may free the call. */
}

/* ---- Requests ---- */

void http_api_work(struct http_api_call *call) {
    static const http_api_take_fn takes[] = {
        [PLATFORM_DERIVE] = take_derive,
        [PLATFORM_PUT] = take_put,
        [PLATFORM_GET] = take_get,
        [PLATFORM_DELETE] = take_delete,
    };
    if (call->kind == PLATFORM_LIST) {
        http_api_list(call);
        return;
    }
    uint64_t value_bytes_max = call->api->cfg.shared->value_bytes_max;
    if (call->fields.value.len > value_bytes_max) { /* This API has its own message. */
        char detail[64];
        (void)snprintf(detail, sizeof(detail), "Value size exceeds limit %" PRIu64,
                       value_bytes_max);
        http_api_call_fail(call, PLATFORM_FAULT_REFUSED, detail);
        return;
    }
    const char *method = platform_request_make(call->kind, &call->fields, &call->request);
    http_api_work_ask(call, method, &call->request.base, takes[call->kind]);
}
