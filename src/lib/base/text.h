/* SPDX-License-Identifier: Apache-2.0 */
/* Tolerant readers for text that users type or paste. Editors, Windows, shells and web pages add
 * byte-order marks, whitespace, line wraps and quotes, or change the letter case. Each kind of
 * text has one reader, which accepts every variation that is unambiguous:
 *
 *   a small text file                 file_read_text (base/file.h)
 *   standard input, a secret's file   text_read_document
 *   an environment variable           text_variable
 *   an option's or variable's value   text_setting, then text_is, text_read_wallet or
 *                                     bytes_parse_decimal
 *   a path in an option               text_path
 *   a list of addresses or URLs       text_next
 *   hex and base64 from any source    text_read_hex, text_read_base64
 *
 * Do not use them for application data, which is taken byte for byte: stored values, their keys,
 * prefixes, derivation paths and contexts. Callers of libnovakms do not need them for struct
 * novakms_cfg either, because the library applies them itself.
 *
 * A *why completes a sentence that begins with the text's name: "app.key" "is UTF-16; save it as
 * UTF-8". It never quotes the input. No function branches on the value of a digit, which may be
 * secret. Returned spans borrow from the input. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/wallet.h"

/* Returns a file's content without its byte-order mark. MALFORMED for UTF-16. */
RC text_read_document(struct span bytes, struct span *out, const char **why);
/* Returns an environment variable, or NULL if it is unset or blank. Also finds the name with a
 * byte-order mark in front, which happens to the first variable of a file that is passed to env. */
const char *text_variable(const char *name);
/* Returns a value without surrounding whitespace and one pair of quotes. An empty result means
 * "not set". The result is not NUL-terminated. */
struct span text_setting(const char *text);
/* Returns a path without trailing line ends. Spaces and quotes can be part of a path, so they
 * stay. */
struct span text_path(const char *text);
/* Returns text without surrounding whitespace and byte-order marks. */
struct span text_trim(struct span text);
/* Returns true if text equals word, ignoring ASCII letter case. */
bool text_is(struct span text, const char *word);
/* Returns true if text, which must be well-formed UTF-8, is empty or only white space: Unicode's
 * White_Space and, as on the Python and Rust nodes, the separators U+001C to U+001F. */
bool text_is_blank(struct span text);
/* Removes the next item from a list separated by commas or whitespace. Returns false if no item
 * is left: "a, b," has two. */
bool text_next(struct span *list, struct span *item);
/* Appends the items of such a list, separated by single commas. TOO_BIG; strlen(list) bytes are
 * always enough. */
RC text_write_list(const char *list, struct writer *out);
/* Cuts the next line off a document, and trims it. A line ends with LF, CRLF or CR. Returns false at
 * the end of the document. */
bool text_next_line(struct span *document, struct span *line);
/* Returns the rest of text from the first occurrence of word, in any letter case; empty if there is
 * none. */
struct span text_find(struct span text, const char *word);
/* The start of a private key of age, X25519 or post-quantum, which no message may repeat. */
#define TEXT_AGE_KEY_START "AGE-SECRET-KEY-1"
#define TEXT_AGE_PQ_KEY_START "AGE-SECRET-KEY-PQ-1"
/* Returns true if text contains either of them. */
bool text_has_age_key(struct span text);
/* Returns true if text starts with 0x or 0X. */
bool text_has_0x(struct span text);
/* Reads an Ethereum address: 0x and 40 hex digits, in any letter case. MALFORMED. */
RC text_read_wallet(struct span text, struct wallet *out);

/* Decodes hex and appends the bytes. Accepts either letter case, an optional 0x, spaces between
 * bytes, and line ends anywhere. out may overwrite text. MALFORMED; TOO_BIG if out is full.
 * Bytes appended before an error stay in out, and the caller wipes them. */
RC text_read_hex(struct span text, struct writer *out, const char **why);
/* Like text_read_hex, for padded base64 in either alphabet of RFC 4648, with line ends anywhere.
 * A space within a line is rejected, because it may have been a +. */
RC text_read_base64(struct span text, struct writer *out, const char **why);

/* Escapes untrusted text for use in a message, and returns out. Printable ASCII stays; a backslash
 * and every other byte become \xNN. A result that does not fit into out_bytes (at least 4, including
 * the NUL) is truncated and ends in "...". */
const char *text_escape(struct span text, char *out, size_t out_bytes);
