/* SPDX-License-Identifier: Apache-2.0 */
/* Odyn's responses. If the first byte is 'h', the rest is an HTTP response. Otherwise the rest is a
 * body, which is read as the response to every kind of request. */
#include <stdlib.h>
#include <string.h>

#include "base/secret_json.h"
#include "fuzz.h"
#include "odyn/http.h"
#include "odyn/response.h"

#define BODY_BYTES_MAX 100

/* Returns a heap copy of exactly that size, so that ASan sees every overrun. */
static uint8_t *copy_of(struct span in) {
    uint8_t *copy = malloc(in.len == 0 ? 1 : in.len);
    ASSERT(copy != NULL);
    memcpy(copy, in.ptr, in.len);
    return copy;
}

/* A text that is written as JSON and read again must be unchanged. */
static void check_round_trip(struct span text) {
    const size_t bytes = secret_json_string_bytes(text) + 32;
    struct writer w = { malloc(bytes), 0, bytes };
    ASSERT(w.ptr != NULL);
    ASSERT(write_span(&w, SPAN_LIT("{\"plaintext\":")).err == E_OK);
    ASSERT(secret_json_write_string(&w, text).err == E_OK);
    ASSERT(write_span(&w, SPAN_LIT("}")).err == E_OK);
    struct secret_json_member back = { .name = "plaintext" };
    ASSERT(secret_json_read_object(writer_span(&w), &back, 1).err == E_OK);
    const size_t len = secret_json_text(&back, w.ptr);
    ASSERT(span_equal(text, (struct span){ w.ptr, len }));
    free(w.ptr);
}

static void try_body(enum odyn_kind kind, struct span in) {
    const struct eip1559_tx tx = { .chain_id = 1 };
    const struct odyn_request request = {
        .kind = kind,
        .text = SPAN_LIT("hello"),
        .ciphertext.hex = SPAN_LIT("000102030405060708090a0b0c0d0e0f1011121314"),
        .tx = &tx,
    };
    struct odyn_identity identity = { 0 };
    const struct odyn_response response = { &request, &identity, "", 200, { copy_of(in), in.len } };
    struct odyn_done done = { .rc = OK };
    struct status why = { .code = STATUS_OK };
    const struct rc rc = odyn_response_read(&response, &done, &why);
    ASSERT((rc.err == E_OK) == (why.text[0] == '\0'));
    ASSERT(rc.err != E_OK || kind != ODYN_SIGN ||
           done.signature.bytes[ETH_SIGNATURE_BYTES - 1] >= 27);
    ASSERT(rc.err != E_OK || done.plain.len <= ODYN_RAW_BYTES_MAX);
    if (kind == ODYN_DECRYPT && done.plain.ptr != NULL) { /* Also if its length was refused. */
        check_round_trip((struct span){ done.plain.ptr, done.plain.len });
    }
    free(response.body.ptr);
}

static struct rc feed(struct odyn_http *http, struct writer *buffer, struct span in, size_t step) {
    struct rc rc = ERR(AGAIN);
    for (size_t at = 0; at < in.len && rc.err == E_AGAIN; at += step) {
        const size_t len = in.len - at < step ? in.len - at : step;
        ASSERT(write_span(buffer, (struct span){ in.ptr + at, len }).err == E_OK);
        rc = odyn_http_parse(http, buffer);
        ASSERT(http->body_len <= BODY_BYTES_MAX && http->body_len <= buffer->len);
    }
    return rc;
}

/* The result must not depend on how the input is split. */
static void try_http(struct span in) {
    struct odyn_http whole = { .body_bytes_max = BODY_BYTES_MAX };
    struct odyn_http split = whole;
    struct writer a = { copy_of(in), 0, in.len };
    struct writer b = { copy_of(in), 0, in.len };
    const struct rc rc = feed(&whole, &a, in, in.len);
    ASSERT(feed(&split, &b, in, 1 + in.len / 64).err == rc.err);
    ASSERT(rc.err != E_OK || span_equal((struct span){ a.ptr, whole.body_len },
                                        (struct span){ b.ptr, split.body_len }));
    free(a.ptr);
    free(b.ptr);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) {
        return 0;
    }
    const struct span in = { data + 1, size - 1 };
    if (data[0] == 'h') {
        try_http(in);
        return 0;
    }
    for (enum odyn_kind kind = ODYN_ADDRESS; kind <= ODYN_SIGN_TX; kind++) {
        try_body(kind, in);
    }
    return 0;
}
