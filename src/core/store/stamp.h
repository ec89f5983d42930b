/* SPDX-License-Identifier: Apache-2.0 */
/* Operations on the timestamps of writes. A stamp (base/record.h) is a hybrid logical clock
 * value and the writer, which is the incarnation of the node that made the write. Stamps are
 * totally ordered and respect causality: a write's stamp is greater than that of the record it
 * replaces, and than any stamp its caller has seen (docs/reference/protocol.md, section 9). Pure,
 * any thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/record.h"

/* Compares by hlc, then by writer, and returns <0, 0 or >0. STORE_STAMP_NONE is the lowest. */
int store_stamp_compare(const struct store_stamp *a, const struct store_stamp *b);

/* Computes the lowest clock value that is not before now_unix_ms and is greater than `after`.
 * FUTURE if that is more than skew_ms ahead of now, because peers would refuse it; *out is then
 * unchanged. INVALID if now_unix_ms is over STORE_UNIX_MS_MAX. */
RC store_hlc_next(uint64_t now_unix_ms, uint64_t after, uint64_t skew_ms, uint64_t *out);

/* Returns true if hlc is more than skew_ms ahead of now_unix_ms. */
bool store_hlc_is_future(uint64_t hlc, uint64_t now_unix_ms, uint64_t skew_ms);

/* A node has two writer ids. Its incarnation stamps plain writes. Its ballot writer stamps the results of
 * conditional writes. Both start with the same 10 random bytes and end with a fixed tag. Releases
 * without conditional writes use 16 random bytes, so an id shows whether its node can vote on them. */

/* Turns 16 random bytes into an incarnation of this release. */
void store_writer_tag(uint8_t writer[static STORE_WRITER_BYTES]);
/* Returns true for an incarnation that store_writer_tag made. */
bool store_writer_is_tagged(const uint8_t writer[static STORE_WRITER_BYTES]);
/* Returns true for a ballot writer. */
bool store_writer_is_ballot(const uint8_t writer[static STORE_WRITER_BYTES]);
/* Returns true if `writer` is the incarnation itself or its ballot writer. */
bool store_writer_is_of(const uint8_t writer[static STORE_WRITER_BYTES],
                        const uint8_t incarnation[static STORE_WRITER_BYTES]);
/* Returns the stamp that the incarnation's ballot writer has at `hlc`. */
struct store_stamp store_ballot_stamp(const uint8_t incarnation[static STORE_WRITER_BYTES],
                                      uint64_t hlc);
