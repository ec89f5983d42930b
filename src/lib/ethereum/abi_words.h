/* SPDX-License-Identifier: Apache-2.0 */
/* The pieces of return data, for the files that decode it. */
#pragma once

#include "registry/abi.h"

/* An unsound encoding: "field: text". Gives the error, for return. */
RC abi_refuse(struct status *why, const char *field, const char *text);
RC abi_read_word(struct reader *r, const char *field, struct status *why, struct span *word);
/* A word that must hold what an encoder writes there: an offset. */
RC abi_read_offset(struct reader *r, uint64_t want, const char *field, struct status *why);
/* Nothing may follow. */
RC abi_read_end(const struct reader *r, struct status *why);
/* False above 2^64-1, with *out cut. */
bool abi_word_number(struct span word, uint64_t *out);
/* Length, bytes and padding of a string or bytes. */
RC abi_read_bytes(struct reader *r, const char *field, struct status *why, struct span *out);
