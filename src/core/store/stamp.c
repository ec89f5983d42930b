/* SPDX-License-Identifier: Apache-2.0 */
/* Compares and advances hybrid logical clock timestamps, and tags writer ids (stamp.h). */
#include "store/stamp.h"

#include <string.h>

#include "base/bytes.h"

/* The tags are part of the peer protocol. 16 random bytes end in a tag with probability 2^-47. */
#define TAG_BYTES 6
#define TAG_AT (STORE_WRITER_BYTES - TAG_BYTES)
static const uint8_t incarnation_tag[TAG_BYTES] = { 'n', 'o', 'v', 'a', '2', 'i' };
static const uint8_t ballot_tag[TAG_BYTES] = { 'n', 'o', 'v', 'a', '2', 'b' };

int store_stamp_compare(const struct store_stamp *a, const struct store_stamp *b) {
    if (a->hlc != b->hlc) {
        return a->hlc < b->hlc ? -1 : 1;
    }
    return span_compare((struct span){ a->writer, sizeof(a->writer) },
                        (struct span){ b->writer, sizeof(b->writer) });
}

bool store_hlc_is_future(uint64_t hlc, uint64_t now_unix_ms, uint64_t skew_ms) {
    uint64_t at_unix_ms = hlc >> STORE_HLC_LOGICAL_BITS;
    return at_unix_ms > now_unix_ms && at_unix_ms - now_unix_ms > skew_ms;
}

RC store_hlc_next(uint64_t now_unix_ms, uint64_t after, uint64_t skew_ms, uint64_t *out) {
    ENSURE(now_unix_ms <= STORE_UNIX_MS_MAX, INVALID);
    ENSURE(after < UINT64_MAX, FUTURE);
    uint64_t hlc = now_unix_ms << STORE_HLC_LOGICAL_BITS;
    if (hlc <= after) {
        hlc = after + 1;
    }
    ENSURE(!store_hlc_is_future(hlc, now_unix_ms, skew_ms), FUTURE);
    *out = hlc;
    return OK;
}

static bool is_same(const uint8_t *a, const uint8_t *b, size_t len) {
    return memcmp(a, b, len) == 0; /* TIDY-OK: public */
}

void store_writer_tag(uint8_t writer[static STORE_WRITER_BYTES]) {
    memcpy(writer + TAG_AT, incarnation_tag, TAG_BYTES);
}

bool store_writer_is_tagged(const uint8_t writer[static STORE_WRITER_BYTES]) {
    return is_same(writer + TAG_AT, incarnation_tag, TAG_BYTES);
}

bool store_writer_is_ballot(const uint8_t writer[static STORE_WRITER_BYTES]) {
    return is_same(writer + TAG_AT, ballot_tag, TAG_BYTES);
}

bool store_writer_is_of(const uint8_t writer[static STORE_WRITER_BYTES],
                        const uint8_t incarnation[static STORE_WRITER_BYTES]) {
    return is_same(writer, incarnation,
                   store_writer_is_ballot(writer) ? TAG_AT : STORE_WRITER_BYTES);
}

struct store_stamp store_ballot_stamp(const uint8_t incarnation[static STORE_WRITER_BYTES],
                                      uint64_t hlc) {
    struct store_stamp stamp = { .hlc = hlc };
    memcpy(stamp.writer, incarnation, TAG_AT);
    memcpy(stamp.writer + TAG_AT, ballot_tag, TAG_BYTES);
    return stamp;
}
