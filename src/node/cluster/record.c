/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the records of a pulled page (record.h). */
#include "cluster/record.h"

/* In the first byte. */
#define FLAG_TOMBSTONE 1u
#define FLAG_REPLACED 2u /* The replaced stamp follows the record's own. */

#define STAMP_BYTES (8 + STORE_WRITER_BYTES)
#define FIXED_BYTES (1 + 2 + 4 + 8 + 8 + STAMP_BYTES)

_Static_assert(PEER_RECORD_BYTES_MAX == FIXED_BYTES + STAMP_BYTES, "as the header says");
_Static_assert(PEER_RECORD_BYTES_MAX <= STORE_RECORD_BYTES, "a page is not longer than it counts");

static RC write_stamp(struct writer *w, const struct store_stamp *stamp) {
    TRY(write_u64(w, stamp->hlc));
    return write_span(w, (struct span){ stamp->writer, sizeof(stamp->writer) });
}

RC peer_record_write(struct writer *w, const struct store_record *record) {
    bool has_replaced = !store_stamp_is_none(&record->replaced);
    bool is_tombstone = record->state == STORE_TOMBSTONE;
    size_t bytes = has_replaced ? PEER_RECORD_BYTES_MAX : FIXED_BYTES;
    ENSURE(record->key.len <= UINT16_MAX && record->ciphertext.len <= UINT32_MAX, TOO_BIG);
    ENSURE(w->bytes - w->len >= bytes + record->key.len + record->ciphertext.len, TOO_BIG);
    TRY(write_u8(
        w, (uint8_t)((is_tombstone ? FLAG_TOMBSTONE : 0) | (has_replaced ? FLAG_REPLACED : 0))));
    TRY(write_u16(w, (uint16_t)record->key.len));
    TRY(write_u32(w, (uint32_t)record->ciphertext.len));
    TRY(write_u64(w, record->app_id));
    TRY(write_u64(w, record->ttl_ms));
    TRY(write_stamp(w, &record->stamp));
    if (has_replaced) {
        TRY(write_stamp(w, &record->replaced));
    }
    TRY(write_span(w, record->key));
    return write_span(w, record->ciphertext);
}

static RC read_stamp(struct reader *r, struct store_stamp *out) {
    struct span writer = SPAN_EMPTY;
    TRY(read_u64(r, &out->hlc));
    TRY(read_span(r, sizeof(out->writer), &writer));
    return span_copy(writer, out->writer, sizeof(out->writer));
}

RC peer_record_read(struct reader *r, struct store_remote *out) {
    uint8_t flags = 0;
    uint16_t key_len = 0;
    uint32_t ciphertext_len = 0;
    *out = (struct store_remote){ 0 };
    TRY(read_u8(r, &flags));
    ENSURE((flags & ~(FLAG_TOMBSTONE | FLAG_REPLACED)) == 0, MALFORMED);
    out->tombstone = (flags & FLAG_TOMBSTONE) != 0;
    TRY(read_u16(r, &key_len));
    TRY(read_u32(r, &ciphertext_len));
    TRY(read_u64(r, &out->app_id));
    TRY(read_u64(r, &out->ttl_ms));
    TRY(read_stamp(r, &out->stamp));
    if ((flags & FLAG_REPLACED) != 0) {
        TRY(read_stamp(r, &out->replaced));
    }
    TRY(read_span(r, key_len, &out->key));
    return read_span(r, ciphertext_len, &out->ciphertext);
}
