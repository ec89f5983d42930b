/* SPDX-License-Identifier: Apache-2.0 */
/* Protobuf fields without a schema, on top of nanopb's primitives. See fields.h. */
#include "wire/fields.h"

#include <pb_decode.h>
#include <pb_encode.h>

#define HEAD_BYTES_MAX 15 /* A tag and a varint. */

/* Consumes one field. Sets *number to 0 if the field is not length-delimited. */
static bool cut(struct span *message, uint32_t *number, struct span *out) {
    pb_istream_t in = pb_istream_from_buffer(message->ptr, message->len);
    pb_wire_type_t type = PB_WT_VARINT;
    bool is_end = false;
    uint32_t len = 0;
    if (!pb_decode_tag(&in, &type, number, &is_end) || *number == 0) {
        return false;
    }
    bool has_length = type == PB_WT_STRING;
    bool is_read = has_length ? pb_decode_varint32(&in, &len) : pb_skip_field(&in, type);
    if (!is_read || len > in.bytes_left) {
        return false;
    }
    *number = has_length ? *number : 0;
    *out = (struct span){ message->ptr + (message->len - in.bytes_left), len };
    *message = (struct span){ out->ptr + len, in.bytes_left - len };
    return true;
}

bool fields_next(struct span *message, uint32_t number, struct span *out) {
    uint32_t found = 0;
    struct span bytes = SPAN_EMPTY;
    while (cut(message, &found, &bytes)) {
        if (found == number) {
            *out = bytes;
            return true;
        }
    }
    return false;
}

bool fields_are_whole(struct span message) {
    struct span none = SPAN_EMPTY;
    return !fields_next(&message, UINT32_MAX, &none) && message.len == 0; /* Matches no field. */
}

struct span fields_last(struct span message, uint32_t number) {
    struct span last = SPAN_EMPTY;
    for (struct span next = SPAN_EMPTY; fields_next(&message, number, &next);) {
        last = next;
    }
    return last;
}

static struct span head_of(pb_wire_type_t type, uint32_t number, uint64_t value,
                           uint8_t buf[static HEAD_BYTES_MAX]) {
    pb_ostream_t out = pb_ostream_from_buffer(buf, HEAD_BYTES_MAX);
    bool fits = pb_encode_tag(&out, type, number) && pb_encode_varint(&out, value);
    ASSERT(fits);
    return (struct span){ buf, out.bytes_written };
}

RC fields_write(struct writer *out, uint32_t number, struct span bytes) {
    uint8_t buf[HEAD_BYTES_MAX];
    TRY(write_span(out, head_of(PB_WT_STRING, number, bytes.len, buf)));
    return write_span(out, bytes);
}

RC fields_write_number(struct writer *out, uint32_t number, uint64_t value) {
    uint8_t buf[HEAD_BYTES_MAX];
    return write_span(out, head_of(PB_WT_VARINT, number, value, buf));
}

RC fields_wrap(struct writer *out, uint32_t number, size_t from) {
    uint8_t buf[HEAD_BYTES_MAX];
    size_t len = out->len - from;
    struct span head = head_of(PB_WT_STRING, number, len, buf);
    TRY(write_span(out, head));
    memmove(out->ptr + from + head.len, out->ptr + from, len);
    memcpy(out->ptr + from, head.ptr, head.len);
    return OK;
}
