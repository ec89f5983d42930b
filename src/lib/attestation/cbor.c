/* SPDX-License-Identifier: Apache-2.0 */
/* The heads, strings and lists of CBOR. See cbor.h. */
#include "attestation/cbor.h"

/* The low five bits of an item's first byte (RFC 8949, section 3). */
#define INFO_MASK 0x1fu
#define INFO_ONE_BYTE 24u
#define INFO_EIGHT_BYTES 27u
#define INFO_INDEFINITE 31u
#define BREAK 0xff

struct head {
    enum cbor_type type;
    bool is_indefinite;
    uint64_t argument;
};

static RC read_head(struct reader *r, struct head *out) {
    uint8_t first = 0;
    TRY(read_u8(r, &first));
    const unsigned info = first & INFO_MASK;
    *out = (struct head){ .type = (enum cbor_type)(first >> 5) };
    if (info < INFO_ONE_BYTE) {
        out->argument = info;
        return OK;
    }
    if (info == INFO_INDEFINITE && (out->type == CBOR_ARRAY || out->type == CBOR_MAP)) {
        out->is_indefinite = true;
        return OK;
    }
    ENSURE(info <= INFO_EIGHT_BYTES, MALFORMED);
    struct span digits = SPAN_EMPTY;
    TRY(read_span(r, (size_t)1 << (info - INFO_ONE_BYTE), &digits));
    for (size_t i = 0; i < digits.len; i++) {
        out->argument = out->argument << 8 | digits.ptr[i];
    }
    return OK;
}

/* Every byte or item that a head announces needs at least one byte of input. */
static RC read_head_of(struct reader *r, enum cbor_type type, struct head *out) {
    TRY(read_head(r, out));
    ENSURE(out->type == type, MALFORMED);
    ENSURE(type == CBOR_UINT || out->argument <= r->len, TRUNCATED);
    return OK;
}

bool cbor_take(struct reader *r, uint8_t byte) {
    struct reader at = *r;
    uint8_t found = 0;
    if (read_u8(&at, &found).err != E_OK || found != byte) {
        return false;
    }
    *r = at;
    return true;
}

RC cbor_read_uint(struct reader *r, uint64_t *out) {
    struct head head = { 0 };
    TRY(read_head_of(r, CBOR_UINT, &head));
    *out = head.argument;
    return OK;
}

RC cbor_read_string(struct reader *r, enum cbor_type type, struct span *out) {
    struct head head = { 0 };
    TRY(read_head_of(r, type, &head));
    return read_span(r, (size_t)head.argument, out);
}

RC cbor_read_list(struct reader *r, enum cbor_type type, struct cbor_list *out) {
    struct head head = { 0 };
    TRY(read_head_of(r, type, &head));
    *out = (struct cbor_list){ head.is_indefinite, head.argument };
    return OK;
}

bool cbor_next(struct reader *r, struct cbor_list *list) {
    if (list->is_indefinite) {
        return !cbor_take(r, BREAK);
    }
    if (list->left_count == 0) {
        return false;
    }
    list->left_count--;
    return true;
}

/* Skips a head and a string's content. *inner receives the items that the head announces; a map's keys
 * and values count separately. */
static RC skip_head(struct reader *r, struct cbor_list *inner) {
    struct head head = { 0 };
    struct span content = SPAN_EMPTY;
    TRY(read_head(r, &head));
    *inner = (struct cbor_list){ .is_indefinite = head.is_indefinite };
    switch (head.type) {
    case CBOR_BYTES:
    case CBOR_TEXT:
        ENSURE(head.argument <= r->len, TRUNCATED);
        return read_span(r, (size_t)head.argument, &content);
    case CBOR_ARRAY:
    case CBOR_MAP:
        ENSURE(head.argument <= r->len, TRUNCATED);
        inner->left_count = head.type == CBOR_MAP ? 2 * head.argument : head.argument;
        break;
    case CBOR_TAG:
        inner->left_count = 1;
        break;
    case CBOR_UINT:
    case CBOR_NEGATIVE:
    case CBOR_SIMPLE:
        break;
    }
    return OK;
}

RC cbor_skip(struct reader *r) {
    struct cbor_list lists[CBOR_DEPTH_MAX + 1] = { { .left_count = 1 } };
    size_t count = 1;
    while (count > 0) {
        struct cbor_list inner = { 0 };
        if (!cbor_next(r, &lists[count - 1])) {
            count--;
            continue;
        }
        TRY(skip_head(r, &inner));
        if (inner.is_indefinite || inner.left_count > 0) {
            ENSURE(count <= CBOR_DEPTH_MAX, TOO_BIG);
            lists[count] = inner;
            count++;
        }
    }
    return OK;
}
