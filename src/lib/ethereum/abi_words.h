/* SPDX-License-Identifier: Apache-2.0 */
/* Readers for the parts of ABI return data, shared by abi.c and abi_many.c. On error they set *why to
 * a message that starts with the field's name. Any thread. */
#pragma once

#include "ethereum/abi.h"

/* Reports an invalid encoding as "field: text". Returns MALFORMED. */
RC abi_refuse(struct status *why, const char *field, const char *text);
/* Borrows the next 32 bytes. TRUNCATED. */
RC abi_read_word(struct reader *r, const char *field, struct status *why, struct span *word);
/* Reads a word that must equal want, such as an offset. TRUNCATED, MALFORMED. */
RC abi_read_offset(struct reader *r, uint64_t want, const char *field, struct status *why);
/* MALFORMED if any bytes are left. */
RC abi_read_end(const struct reader *r, struct status *why);
/* Converts a word to a number. Returns false, with *out 0, above 2^64-1. */
bool abi_word_number(struct span word, uint64_t *out);
/* Reads the length, content and padding of a string or bytes, and borrows the content. TRUNCATED,
 * MALFORMED. */
RC abi_read_bytes(struct reader *r, const char *field, struct status *why, struct span *out);
