/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the JSON of successful responses without leaving copies of keys or values. */
#include "http_api/result.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/secret_json.h"

/* The longest JSON escape of one byte. */
#define ESCAPED_BYTES 6u
#define FRAME_BYTES 256u
#define NUMBER_BYTES 21u

static RC write_number(struct writer *w, const char *name, uint64_t value) {
    char text[NUMBER_BYTES + 32];
    int len = snprintf(text, sizeof(text), "%s%" PRIu64, name, value);
    return write_span(w, (struct span){ (const uint8_t *)text, (size_t)len });
}

static RC write_text(struct writer *w, const char *name, struct span text) {
    TRY(write_span(w, span_str(name)));
    return secret_json_write_string(w, text);
}

/* Writes quoted base64 directly into w, so that no copy of a key or value remains. */
static RC write_bytes(struct writer *w, const char *name, struct span bytes) {
    TRY(write_span(w, span_str(name)));
    TRY(write_u8(w, '"'));
    ENSURE(w->bytes - w->len >= BASE64_TEXT_BYTES(bytes.len), TOO_BIG);
    base64_encode(bytes, (char *)w->ptr + w->len);
    w->len += BASE64_TEXT_BYTES(bytes.len) - 1;
    return write_u8(w, '"');
}

static RC write_keys(struct writer *w, const struct http_api_result *result) {
    uint64_t count = 0;
    for (size_t i = 0; i < result->key_count; i++) {
        count += span_is_utf8(result->keys[i]);
    }
    TRY(write_number(w, ",\"count\":", count));
    TRY(write_span(w, SPAN_LIT(",\"keys\":[")));
    const char *comma = "";
    for (size_t i = 0; i < result->key_count; i++) {
        if (span_is_utf8(result->keys[i])) {
            TRY(write_text(w, comma, result->keys[i]));
            comma = ",";
        }
    }
    return write_u8(w, ']');
}

static size_t bytes_needed(const struct http_api_result *result) {
    size_t bytes =
        FRAME_BYTES + ESCAPED_BYTES * result->name.len + BASE64_TEXT_BYTES(result->bytes.len);
    for (size_t i = 0; i < result->key_count; i++) {
        bytes += ESCAPED_BYTES * result->keys[i].len + 3;
    }
    return bytes;
}

RC http_api_result_write(enum platform_call_kind kind, const struct http_api_result *result,
                         struct arena *arena, struct span *out) {
    struct writer w = { arena_take(arena, bytes_needed(result)), 0, bytes_needed(result) };
    ENSURE(w.ptr != NULL, NOMEM);
    TRY(write_number(&w, "{\"app_id\":", result->app_id));
    switch (kind) {
    case PLATFORM_DERIVE:
        TRY(write_bytes(&w, ",\"key\":", result->bytes));
        TRY(write_number(&w, ",\"length\":", result->bytes.len));
        TRY(write_text(&w, ",\"path\":", result->name));
        break;
    case PLATFORM_PUT:
    case PLATFORM_GET:
        TRY(write_text(&w, ",\"key\":", result->name));
        TRY(write_number(&w, ",\"updated_at_ms\":", result->updated_unix_ms));
        if (kind == PLATFORM_GET) {
            TRY(write_bytes(&w, ",\"value\":", result->bytes));
        }
        break;
    case PLATFORM_DELETE:
        TRY(write_span(&w, SPAN_LIT(",\"deleted\":true")));
        TRY(write_text(&w, ",\"key\":", result->name));
        break;
    case PLATFORM_LIST:
        TRY(write_keys(&w, result));
        break;
    }
    TRY(write_u8(&w, '}'));
    *out = writer_span(&w);
    return OK;
}
