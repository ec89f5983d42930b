/* SPDX-License-Identifier: Apache-2.0 */
/* Parses what verify --document reads: a saved attestation document, and a time. Pure. Any thread. */
#pragma once

#include "base/bytes.h"

/* Parses a time of RFC 3339, from 1970 on, into Unix milliseconds. Also accepts lowercase letters, a space
 * for the T, and an offset without a colon. MALFORMED. */
RC ctl_time_read(struct span text, uint64_t *out_unix_ms);
/* For cli_option.parse: stores such a time, which must not be 0, in a uint64_t. */
bool ctl_time_parse(const char *text, void *field);

/* Appends the document in a file to out. The file has raw CBOR, hex or base64; text may be wrapped or
 * quoted. On error *why completes a sentence that begins with the file's name. MALFORMED, TOO_BIG. */
RC ctl_document_decode(struct span file, struct writer *out, const char **why);

/* The steps of ctl_document_decode that ciphertexts need too. This one trims text, and returns the string in
 * its quotes, or the named string member if it is a JSON object. The result borrows from text. */
struct span ctl_text_unwrap(struct span text, const char *member_name);
/* Like text_read_base64, for an unwrapped text whose padding is optional. Only for authenticated data,
 * because a truncated text decodes too. */
RC ctl_base64_decode(struct span text, struct writer *out, const char **why);
