/* SPDX-License-Identifier: Apache-2.0 */
/* Text as editors, Windows, shells and web pages leave it: with a byte-order mark, blanks and line ends
 * around it, lines that were wrapped, words in another letter case, the quotes of an environment file.
 * One reader for each kind of text, which takes what can mean only one thing:
 *
 *   a small text file                 file_read_text (base/file.h)
 *   standard input, a secret's file   text_read_document
 *   a variable of the environment     text_variable
 *   a value of an option or variable  text_setting, then text_is, text_read_wallet, bytes_parse_decimal
 *   a path that an option names       text_path
 *   a list of addresses or URLs       text_next
 *   hex and base64, wherever from     text_read_hex, text_read_base64
 *
 * Data is none of these, and is taken byte by byte as it is: a value that is stored, its key, a prefix,
 * a derivation's path and its context. What a struct novakms_cfg holds needs none of them either:
 * libnovakms reads it with these.
 *
 * Where there is a *why, it ends a sentence that begins with the text's name: "app.key" "is UTF-16;
 * save it as UTF-8". It quotes nothing. No function branches on a digit, which may be a secret's.
 * Everything given is lent from what was read. Any thread. */
#pragma once

#include "base/bytes.h"
#include "base/wallet.h"

/* Gives what stands in a file, without its byte-order mark. MALFORMED for UTF-16. */
RC text_read_document(struct span bytes, struct span *out, const char **why);
/* What the environment has under this name; NULL when that is nothing but blanks. A list of variables that
 * begins with a byte-order mark, given to env, has made it part of the first name. */
const char *text_variable(const char *name);
/* Gives a value without blanks, line ends and one pair of quotes around it: empty, it is not set. For a
 * C string: strndup. */
struct span text_setting(const char *text);
/* The same for a path, which may hold any of these: only line ends at its end are left out. */
struct span text_path(const char *text);
/* Gives text without blanks, line ends and byte-order marks around it. */
struct span text_trim(struct span text);
/* Whether text is this word, in whatever letter case. */
bool text_is(struct span text, const char *word);
/* Returns true if text, which must be well-formed UTF-8, is empty or only white space: Unicode's
 * White_Space and, as on the Python and Rust nodes, the separators U+001C to U+001F. */
bool text_is_blank(struct span text);
/* Cuts the next item off a list whose items stand between commas, blanks or line ends. False when none is
 * left: "a, b," has two. */
bool text_next(struct span *list, struct span *item);
/* Appends such a list with commas only. TOO_BIG; strlen(list) bytes are enough. */
RC text_write_list(const char *list, struct writer *out);
/* Cuts the next line off a document, and trims it. A line ends with LF, CRLF or CR. Returns false at
 * the end of the document. */
bool text_next_line(struct span *document, struct span *line);
/* Returns the rest of text from the first occurrence of word, in any letter case; empty if there is
 * none. */
struct span text_find(struct span text, const char *word);
/* The start of a private key of age, which no message may repeat. */
#define TEXT_AGE_KEY_START "AGE-SECRET-KEY-1"
/* Whether it begins with 0x or 0X. */
bool text_has_0x(struct span text);
/* Reads an address: 0x and 40 hex digits, in whatever letter case. MALFORMED. */
RC text_read_wallet(struct span text, struct wallet *out);

/* Appends the bytes that hex stands for: digits of either case, perhaps 0x before them, blanks between
 * bytes, line ends anywhere. out may write over text. MALFORMED; TOO_BIG when out is full. What was
 * appended before an error stays, to be wiped with the rest. */
RC text_read_hex(struct span text, struct writer *out, const char **why);
/* The same for padded base64, of either alphabet of RFC 4648, with line ends anywhere. A blank within a
 * line is refused, as it may have been a +. */
RC text_read_base64(struct span text, struct writer *out, const char **why);

/* Escapes untrusted text for use in a message, and returns out. Printable ASCII stays; a backslash
 * and every other byte become \xNN. A result that does not fit into out_bytes (at least 4, including
 * the NUL) is truncated and ends in "...". */
const char *text_escape(struct span text, char *out, size_t out_bytes);
