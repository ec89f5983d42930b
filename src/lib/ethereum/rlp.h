/* SPDX-License-Identifier: Apache-2.0 */
/* Recursive Length Prefix, Ethereum's serialization (Yellow Paper, appendix B), as far as
 * transactions need it. Each value has one canonical encoding, and the readers refuse all others.
 * No function recurses. Any thread. */
#pragma once

#include "base/bytes.h"

/* The longest prefix of a string or list. */
#define RLP_HEAD_BYTES_MAX 9
#define RLP_U256_BYTES 32

/* Reads the next item, which must be a string; *out points into the input. MALFORMED for a list or
 * a non-minimal encoding; TRUNCATED. */
RC rlp_read_string(struct reader *r, struct span *out);
/* Reads the next item, which must be a list, and returns a reader for its elements. MALFORMED,
 * TRUNCATED. */
RC rlp_read_list(struct reader *r, struct reader *items);
/* Reads an unsigned integer, which has no leading zeros; 0 is the empty string. TOO_BIG over 64
 * bits; MALFORMED, TRUNCATED. */
RC rlp_read_u64(struct reader *r, uint64_t *out);
/* Like rlp_read_u64, for up to 256 bits. out is big-endian. */
RC rlp_read_u256(struct reader *r, uint8_t out[static RLP_U256_BYTES]);

/* These append one item. TOO_BIG if it does not fit; w is then unchanged or has only the prefix. */
RC rlp_write_string(struct writer *w, struct span s);
RC rlp_write_u64(struct writer *w, uint64_t value);
RC rlp_write_u256(struct writer *w, const uint8_t value[static RLP_U256_BYTES]);
/* These append only the prefix. The caller appends payload_len bytes: the string, or the encoded
 * elements of the list. A string of one byte below 0x80 has no prefix; rlp_write_string handles
 * that case. */
RC rlp_write_string_head(struct writer *w, size_t payload_len);
RC rlp_write_list_head(struct writer *w, size_t payload_len);
