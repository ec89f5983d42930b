/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the permanent formats of the AWS KMS port. See blob.h. */
#include "aws_kms/blob.h"

#include <stdlib.h>

#include "base/secret_json.h"
#include "crypto/child_name.h"

#define BLOB_FORMAT 0x4e
#define PAIR_LENGTHS_BYTES (2 * sizeof(uint32_t))

RC aws_blob_read(struct span bytes, struct aws_blob *out) {
    struct reader r = { bytes.ptr, bytes.len };
    uint8_t format = 0;
    uint8_t name_len = 0;
    TRY(read_u8(&r, &format));
    ENSURE(format == BLOB_FORMAT, MALFORMED);
    TRY(read_u8(&r, &name_len));
    TRY(read_span(&r, name_len, &out->name));
    /* Whoever knows a leaked generation could forge a blob that names NAME@GENERATION. */
    ENSURE(child_name_is_key(out->name), MALFORMED);
    return read_span(&r, r.len, &out->ciphertext);
}

RC aws_blob_write(const struct aws_blob *blob, struct arena *arena, struct span *out) {
    ENSURE(blob->name.len <= UINT8_MAX, TOO_BIG);
    const size_t bytes = AWS_BLOB_HEADER_BYTES + blob->name.len + blob->ciphertext.len;
    struct writer w = { arena_take(arena, bytes), 0, bytes };
    ENSURE(w.ptr != NULL, NOMEM);
    TRY(write_u8(&w, BLOB_FORMAT));
    TRY(write_u8(&w, (uint8_t)blob->name.len));
    TRY(write_span(&w, blob->name));
    TRY(write_span(&w, blob->ciphertext));
    *out = writer_span(&w);
    return OK;
}

struct pair {
    struct span key;
    struct span value;
};

static int compare_pairs(const void *a, const void *b) {
    return span_compare(((const struct pair *)a)->key, ((const struct pair *)b)->key);
}

/* Unescapes a string at *at, and advances *at. */
static struct span unescape(const struct secret_json_member *string, uint8_t **at) {
    const struct span text = { *at, secret_json_text(string, *at) };
    *at += text.len;
    return text;
}

static RC write_pairs(const struct pair *pairs, size_t count, struct writer *w) {
    for (size_t i = 0; i < count; i++) {
        ENSURE(i == 0 || !span_equal(pairs[i - 1].key, pairs[i].key), MALFORMED);
        TRY(write_u32(w, (uint32_t)pairs[i].key.len));
        TRY(write_span(w, pairs[i].key));
        TRY(write_u32(w, (uint32_t)pairs[i].value.len));
        TRY(write_span(w, pairs[i].value));
    }
    return w->len <= AWS_CONTEXT_BYTES_MAX ? OK : ERR(TOO_BIG);
}

RC aws_context_encode(struct span object, struct arena *arena, struct span *out) {
    ENSURE(span_has_prefix(object, SPAN_LIT("{")), MALFORMED);
    struct secret_json_member key = { 0 };
    struct secret_json_member value = { 0 };
    struct reader r = { object.ptr, object.len };
    size_t count = 0;
    for (; secret_json_next(&r, &key, &value); count++) {
        ENSURE(value.kind == SECRET_JSON_STRING, MALFORMED);
    }
    ENSURE(count <= AWS_CONTEXT_BYTES_MAX / PAIR_LENGTHS_BYTES, TOO_BIG);
    const size_t bytes = object.len + count * PAIR_LENGTHS_BYTES;
    struct pair *pairs = arena_take(arena, (count + 1) * sizeof(*pairs));
    uint8_t *texts = arena_take(arena, object.len);
    struct writer w = { arena_take(arena, bytes), 0, bytes };
    ENSURE(pairs != NULL && texts != NULL && w.ptr != NULL, NOMEM);
    r = (struct reader){ object.ptr, object.len };
    for (size_t i = 0; secret_json_next(&r, &key, &value); i++) {
        pairs[i].key = unescape(&key, &texts);
        pairs[i].value = unescape(&value, &texts);
    }
    qsort(pairs, count, sizeof(*pairs), compare_pairs);
    TRY(write_pairs(pairs, count, &w));
    *out = writer_span(&w);
    return OK;
}
