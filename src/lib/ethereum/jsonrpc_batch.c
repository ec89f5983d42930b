/* SPDX-License-Identifier: Apache-2.0 */
/* Builds JSON-RPC 2.0 requests, and validates responses, errors and Ethereum's hex values. */
#include "ethereum/jsonrpc_batch.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/hex.h"
#include "base/json.h"
#include "base/text.h"
#include "ethereum/abi.h"

#define MESSAGE_SHOWN_BYTES 96
/* "error -32000 (MESSAGE)" */
#define ERROR_SHOWN_BYTES (MESSAGE_SHOWN_BYTES + 32)
#define REVERT_BYTES_MAX 4096

/* ---- Request ---- */

void jsonrpc_batch_close(struct jsonrpc_batch *batch) {
    for (size_t i = 0; i < batch->count; i++) {
        json_decref(batch->calls[i].params);
    }
    json_decref(batch->answer);
    *batch = (struct jsonrpc_batch){ 0 };
}

RC jsonrpc_batch_add(struct jsonrpc_batch *batch, const char *method, json_t *params) {
    ENSURE(params != NULL, NOMEM);
    if (batch->count == JSONRPC_CALL_COUNT_MAX) {
        json_decref(params);
        return ERR(TOO_BIG);
    }
    batch->calls[batch->count++] = (struct jsonrpc_call){ .method = method, .params = params };
    return OK;
}

RC jsonrpc_batch_copy(struct jsonrpc_batch *batch, const struct jsonrpc_batch *from) {
    for (size_t i = 0; i < from->count; i++) {
        const struct jsonrpc_call *call = &from->calls[i];
        TRY(jsonrpc_batch_add(batch, call->method, json_deep_copy(call->params)));
    }
    return OK;
}

static json_t *call_json(const struct jsonrpc_call *call) {
    return json_pack("{s:s, s:I, s:s, s:O}", "jsonrpc", "2.0", "id", (json_int_t)call->id, "method",
                     call->method, "params", call->params);
}

void jsonrpc_batch_discard(struct jsonrpc_batch *batch) {
    for (size_t i = 0; i < batch->count; i++) {
        batch->calls[i].result = NULL;
        batch->calls[i].error = NULL;
    }
    json_decref(batch->answer);
    batch->answer = NULL;
}

RC jsonrpc_batch_request(struct jsonrpc_batch *batch, uint64_t first_id, char **text) {
    *text = NULL;
    jsonrpc_batch_discard(batch);
    batch->is_refused = false;
    ENSURE(batch->count > 0, INVALID);
    AUTO(json_decrefp) json_t *list = json_array();
    ENSURE(list != NULL, NOMEM);
    for (size_t i = 0; i < batch->count; i++) {
        batch->calls[i].id = first_id + i;
        ENSURE(json_array_append_new(list, call_json(&batch->calls[i])) == 0, NOMEM);
    }
    const json_t *whole = batch->count == 1 ? json_array_get(list, 0) : list;
    *text = json_dumps(whole, JSON_COMPACT);
    ENSURE(*text != NULL, NOMEM);
    return OK;
}

/* ---- Response ---- */

static RC refuse(struct status *why, const char *text) {
    return FAIL(why, MALFORMED, "response is not JSON-RPC 2.0: %s", text);
}

static struct jsonrpc_call *call_of_id(struct jsonrpc_batch *batch, const json_t *id) {
    if (!json_is_integer(id)) {
        return NULL;
    }
    for (size_t i = 0; i < batch->count; i++) {
        if ((json_int_t)batch->calls[i].id == json_integer_value(id)) {
            return &batch->calls[i];
        }
    }
    return NULL;
}

static bool is_error(const json_t *error) {
    return json_is_object(error) && json_is_integer(json_object_get(error, "code")) &&
           json_is_string(json_object_get(error, "message"));
}

static struct span string_span(const json_t *text) {
    return (struct span){ (const uint8_t *)json_string_value(text), json_string_length(text) };
}

/* "error -32000 (message)" */
static void format_error(const json_t *error, char *out, size_t out_bytes) {
    char message[MESSAGE_SHOWN_BYTES];
    const json_t *code = json_object_get(error, "code");
    (void)snprintf(
        out, out_bytes, "error %" JSON_INTEGER_FORMAT " (%s)", json_integer_value(code),
        text_escape(string_span(json_object_get(error, "message")), message, sizeof(message)));
}

static bool is_version_2(const json_t *item) {
    const json_t *version = json_object_get(item, "jsonrpc");
    return json_is_string(version) && span_equal(string_span(version), SPAN_LIT("2.0"));
}

static RC take_item(struct jsonrpc_batch *batch, const json_t *item, struct status *why) {
    const json_t *result = json_object_get(item, "result");
    const json_t *error = json_object_get(item, "error");
    if (!is_version_2(item)) {
        return refuse(why, "jsonrpc must be \"2.0\"");
    }
    struct jsonrpc_call *call = call_of_id(batch, json_object_get(item, "id"));
    if (call == NULL) {
        return refuse(why, "id must match a call");
    }
    if (call->result != NULL || call->error != NULL) {
        return refuse(why, "an id must not be answered twice");
    }
    if ((result == NULL) == (error == NULL)) {
        return refuse(why, "it must have either result or error");
    }
    if (error != NULL && !is_error(error)) {
        return refuse(why, "error must have an integer code and a message");
    }
    call->result = result;
    call->error = error;
    return OK;
}

/* An error without an id applies to the whole batch. */
static bool is_refusal(const json_t *answer) {
    const json_t *id = json_object_get(answer, "id");
    return is_error(json_object_get(answer, "error")) && (id == NULL || json_is_null(id));
}

static RC take_list(struct jsonrpc_batch *batch, const json_t *answer, struct status *why) {
    if (!json_is_array(answer)) {
        return refuse(why, "a batch must be answered with a list");
    }
    size_t count = json_array_size(answer);
    if (count > batch->count) {
        return refuse(why, "it has more responses than calls");
    }
    for (size_t i = 0; i < count; i++) {
        TRY(take_item(batch, json_array_get(answer, i), why));
    }
    if (count < batch->count) {
        return refuse(why, "it has fewer responses than calls");
    }
    return OK;
}

static RC take_answer(struct jsonrpc_batch *batch, const json_t *answer, struct status *why) {
    if (is_version_2(answer) && is_refusal(answer)) {
        char error[ERROR_SHOWN_BYTES];
        format_error(json_object_get(answer, "error"), error, sizeof(error));
        batch->is_refused = true;
        return FAIL(why, UNAVAILABLE, "refused the request with %s", error);
    }
    if (batch->count > 1) {
        return take_list(batch, answer, why);
    }
    if (!json_is_object(answer)) {
        return refuse(why, "one call must be answered with one object");
    }
    return take_item(batch, answer, why);
}

static RC parse(struct span text, size_t bytes_max, json_t **out, struct status *why) {
    char error[JSON_ERROR_BYTES];
    /* A server quotes revert data in its message, NUL bytes and all. */
    struct rc rc = json_parse_nul(text, bytes_max, out, error);
    if (rc.err == E_OK) {
        return OK;
    }
    if (rc.err == E_TOO_BIG) {
        return FAIL(why, TOO_BIG, "response is nested too deeply, or over the limit");
    }
    char shown[JSON_ERROR_BYTES];
    status_set(why, status_of_err(rc.err), "response is not JSON: %s",
               text_escape(span_str(error), shown, sizeof(shown)));
    return rc;
}

RC jsonrpc_batch_answer(struct jsonrpc_batch *batch, struct span text, size_t bytes_max,
                        struct status *why) {
    *why = (struct status){ 0 };
    ASSERT(batch->answer == NULL);
    TRY(parse(text, bytes_max, &batch->answer, why));
    struct rc rc = take_answer(batch, batch->answer, why);
    if (rc.err != E_OK) {
        jsonrpc_batch_discard(batch);
    }
    return rc;
}

/* ---- Errors ---- */

/* Returns the hex digits of an error's revert data, or NULL. Most servers put them in "data"
 * after 0x, sometimes behind other text. Helios has no "data" and appends them to the message. */
static const char *revert_digits(const json_t *error) {
    static const char lead[] = "execution reverted: ";
    const char *data = json_string_value(json_object_get(error, "data"));
    if (data != NULL) {
        const char *hex = strstr(data, "0x");
        return hex == NULL ? NULL : hex + 2;
    }
    const char *message = json_string_value(json_object_get(error, "message"));
    bool has_selector = strlen(message) >= strlen(lead) + 2 * (size_t)ABI_SELECTOR_BYTES;
    return has_selector && span_has_prefix(span_str(message), span_str(lead))
               ? message + strlen(lead)
               : NULL;
}

static bool revert_data(const json_t *error, uint8_t bytes[static REVERT_BYTES_MAX], size_t *len) {
    const char *hex = revert_digits(error);
    if (hex == NULL) {
        return false;
    }
    size_t hex_len = strlen(hex);
    *len = hex_len / 2;
    return hex_len % 2 == 0 && *len <= REVERT_BYTES_MAX &&
           hex_decode(span_str(hex), bytes, *len).err == E_OK;
}

static bool says_reverted(const json_t *error) {
    const char *message = json_string_value(json_object_get(error, "message"));
    /* Nethermind's message is "VM execution error.", and its data "revert" or "Reverted 0x...". */
    const char *data = json_string_value(json_object_get(error, "data"));
    return json_integer_value(json_object_get(error, "code")) == JSONRPC_CODE_REVERTED ||
           strstr(message, "revert") != NULL ||
           (data != NULL && strncasecmp(data, "revert", 6) == 0);
}

bool jsonrpc_batch_error(const struct jsonrpc_batch *batch, size_t idx, struct jsonrpc_error *out) {
    ASSERT(idx < batch->count);
    const json_t *error = batch->calls[idx].error;
    *out = (struct jsonrpc_error){ 0 };
    if (error == NULL) {
        return false;
    }
    uint8_t data[REVERT_BYTES_MAX];
    size_t len = 0;
    out->code = json_integer_value(json_object_get(error, "code"));
    out->is_revert = says_reverted(error);
    if (out->is_revert && revert_data(error, data, &len)) {
        char text[ABI_REVERT_TEXT_BYTES];
        (void)snprintf(out->message, sizeof(out->message), "%s",
                       abi_revert_text((struct span){ data, len }, batch->custom_errors, text));
    } else {
        (void)text_escape(string_span(json_object_get(error, "message")), out->message,
                          sizeof(out->message));
    }
    if (out->message[0] == '\0') {
        (void)snprintf(out->message, sizeof(out->message), "no message");
    }
    return true;
}

RC jsonrpc_batch_result(const struct jsonrpc_batch *batch, size_t idx, const json_t **out,
                        struct status *why) {
    struct jsonrpc_error error;
    *out = NULL;
    if (!jsonrpc_batch_error(batch, idx, &error)) {
        *out = batch->calls[idx].result;
        ASSERT(*out != NULL); /* After a response, every call has a result or an error. */
        return OK;
    }
    const char *method = batch->calls[idx].method;
    if (error.is_revert) {
        return FAIL(why, DENIED, "%s reverted: %s", method, error.message);
    }
    return FAIL(why, UNAVAILABLE, "%s failed with error %lld (%s)", method, (long long)error.code,
                error.message);
}

/* ---- Values ---- */

static RC hex_of(const json_t *value, struct span *digits) {
    ENSURE(json_is_string(value), MALFORMED);
    struct span text = string_span(value);
    ENSURE(span_has_prefix(text, SPAN_LIT("0x")), MALFORMED);
    *digits = (struct span){ text.ptr + 2, text.len - 2 };
    return OK;
}

static RC digit_of(uint8_t c, uint64_t *out) {
    uint8_t lower = c | 0x20;
    bool is_letter = lower >= 'a' && lower <= 'f';
    ENSURE((c >= '0' && c <= '9') || is_letter, MALFORMED);
    *out = is_letter ? (uint64_t)(lower - 'a' + 10) : (uint64_t)(c - '0');
    return OK;
}

RC jsonrpc_quantity(const json_t *value, uint64_t *out) {
    struct span digits = SPAN_EMPTY;
    uint64_t number = 0;
    *out = 0;
    TRY(hex_of(value, &digits));
    ENSURE(digits.len > 0, MALFORMED);
    ENSURE(digits.len == 1 || digits.ptr[0] != '0', MALFORMED);
    for (size_t i = 0; i < digits.len; i++) {
        uint64_t digit = 0;
        TRY(digit_of(digits.ptr[i], &digit));
        number = number << 4 | digit; /* An overflow is reported as TOO_BIG below. */
    }
    *out = digits.len > 16 ? UINT64_MAX : number;
    ENSURE(digits.len <= 16, TOO_BIG);
    return OK;
}

json_t *jsonrpc_quantity_json(uint64_t number) {
    char text[2 + 16 + 1];
    (void)snprintf(text, sizeof(text), "0x%llx", (unsigned long long)number);
    return json_string(text);
}

RC jsonrpc_data(const json_t *value, uint8_t **out, size_t *len) {
    struct span digits = SPAN_EMPTY;
    *out = NULL;
    *len = 0;
    TRY(hex_of(value, &digits));
    ENSURE(digits.len % 2 == 0, MALFORMED);
    if (digits.len == 0) {
        return OK;
    }
    uint8_t *bytes = malloc(digits.len / 2);
    ENSURE(bytes != NULL, NOMEM);
    struct rc rc = hex_decode(string_span(value), bytes, digits.len / 2);
    if (rc.err != E_OK) {
        free(bytes);
        return rc;
    }
    *out = bytes;
    *len = digits.len / 2;
    return OK;
}

RC jsonrpc_data_fixed(const json_t *value, uint8_t *out, size_t len) {
    struct span digits = SPAN_EMPTY;
    TRY(hex_of(value, &digits));
    return hex_decode(string_span(value), out, len);
}

json_t *jsonrpc_data_json(struct span bytes) {
    char *text = malloc(2 + HEX_TEXT_BYTES(bytes.len));
    if (text == NULL) {
        return NULL;
    }
    (void)snprintf(text, 3, "0x");
    hex_encode(bytes, text + 2);
    json_t *value = json_string(text);
    free(text);
    return value;
}

RC jsonrpc_block(const json_t *block, struct head *head, uint64_t *base_fee_wei,
                 struct status *why) {
    const json_t *fee = json_object_get(block, "baseFeePerGas");
    *base_fee_wei = 0;
    if (json_is_null(block)) {
        return FAIL(why, UNAVAILABLE, "it has no block yet");
    }
    if (jsonrpc_quantity(json_object_get(block, "number"), &head->number).err != E_OK) {
        return FAIL(why, MALFORMED, "the block's number must be a quantity up to 2^64-1");
    }
    if (jsonrpc_quantity(json_object_get(block, "timestamp"), &head->timestamp_unix_s).err !=
        E_OK) {
        return FAIL(why, MALFORMED, "the block's timestamp must be a quantity up to 2^64-1");
    }
    if (jsonrpc_data_fixed(json_object_get(block, "hash"), head->hash, HEAD_HASH_BYTES).err !=
        E_OK) {
        return FAIL(why, MALFORMED, "the block's hash must be 32 bytes");
    }
    if (fee != NULL && jsonrpc_quantity(fee, base_fee_wei).err != E_OK) {
        return FAIL(why, MALFORMED, "the block's baseFeePerGas must be a quantity up to 2^64-1");
    }
    return OK;
}
