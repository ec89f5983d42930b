/* SPDX-License-Identifier: Apache-2.0 */
/* What novakmsctl writes: bytes in a format, JSON, and one sentence for an error. Buffers that held
 * keys or values are wiped. One thread. */
#pragma once

#include <limits.h>
#include <stdio.h>

#include <jansson.h>

#include "base/bytes.h"
#include "novakmsctl/options.h"

/* Writes text with control characters escaped, because a server chose it. */
void ctl_print_text(FILE *file, const char *text);
/* Writes "novakmsctl: <sentence>" to stderr, and keeps the sentence for ctl_finish. */
void ctl_complain(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Writes such a line about something that does not fail the command. */
void ctl_warn(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* given, unless that is CTL_FORMAT_DEFAULT. */
enum ctl_format ctl_format_or(enum ctl_format given, enum ctl_format otherwise);
/* "hex" or "base64". */
const char *ctl_format_name(enum ctl_format format);

/* Wipes and frees memory of malloc. Accepts NULL. */
void ctl_free(void *ptr);
/* Makes jansson wipe what it frees. Once, before any JSON is made. */
void ctl_json_init(void);
/* From now on a failure is told in JSON too. */
void ctl_json_expect(void);
/* Takes value. Writes it to stdout as one line. */
enum ctl_exit ctl_json_print(json_t *value);
/* Writes the object {"<name>": [...]} in parts, so that memory does not grow with its length. Each call
 * appends the items of an array, which it borrows. ctl_finish closes the object, with an "error" member
 * if the command has failed. */
enum ctl_exit ctl_json_stream(const char *name, const json_t *items);
/* Gives a JSON string of bytes in format; NULL when memory is out. Raw bytes that are not UTF-8
 * cannot be one: they give NULL too. */
json_t *ctl_json_bytes(struct novakms_span bytes, enum ctl_format format);
/* Gives a JSON integer; a string over 2^53, where many readers of JSON lose digits. */
json_t *ctl_json_u64(uint64_t value);
/* Gives a JSON string of text that may be none: what is not UTF-8 becomes '?'. */
json_t *ctl_json_text(const char *text);
/* Gives a JSON string of a wallet. */
json_t *ctl_json_wallet(const uint8_t wallet[static NOVAKMS_WALLET_BYTES]);
/* Gives {"hlc": .., "writer": ".."}, or null for no stamp. */
json_t *ctl_json_stamp(const struct novakms_stamp *stamp);
/* Returns a JSON string of a version, or null for none; the caller owns it. */
json_t *ctl_json_version(const struct novakms_stamp *version);
/* Returns the JSON object of a successful conditional put; the caller owns it. */
json_t *ctl_json_put_if(const struct novakms_result *result);

/* Writes bytes to fd in format, all of them. Text formats end with a newline; raw bytes stand for
 * themselves, with a newline only for a terminal. */
enum ctl_exit ctl_write_bytes(int fd, struct novakms_span bytes, enum ctl_format format);
/* Returns true if the file that an option names is standard output, as /dev/stdout is. */
bool ctl_is_standard_output(const char *out);
/* Makes the file that an option names hold what ctl_write_bytes writes; when that fails, the file is as it was. */
enum ctl_exit ctl_write_file(const char *out, struct novakms_span bytes, enum ctl_format format);
/* Writes a key as one line: in format, or (raw) as text in which backslash, control characters and
 * what is not UTF-8 are \xNN. */
enum ctl_exit ctl_write_key(struct novakms_span key, enum ctl_format format);
/* "0x..". */
const char *ctl_wallet_text(const uint8_t wallet[static NOVAKMS_WALLET_BYTES],
                            char text[static NOVAKMS_WALLET_TEXT_BYTES]);

/* Gives the bytes that text stands for (ctl_free its ptr); false after a complaint that names
 * what. */
bool ctl_read_text(const char *what, struct novakms_span text, enum ctl_format format,
                   struct novakms_span *out);
/* Gives the path that an option names, in path if there is a line end to leave out: scripts from
 * Windows have one behind their last word. */
const char *ctl_path(const char *text, char path[static PATH_MAX]);

/* Shows a text that KMSRegistry's owner signs with another program. */
void ctl_show_text_to_sign(const char *text);
/* Appends the bytes of --signature. Returns false after an error message. */
bool ctl_read_signature(const struct ctl_options *o, struct writer *signature);

/* Writes a failed result's sentence, and keeps the rest for ctl_finish. Gives the exit code. */
enum ctl_exit ctl_report(const struct novakms_result *result);
/* As ctl_report, for a write with a condition, which has two more exit codes. */
enum ctl_exit ctl_report_conditional(const struct novakms_result *result);
/* Writes what is still to be written to stdout: what was printed, and after a failure with --json an
 * object that says what went wrong. Gives the exit code, once more if called again. */
enum ctl_exit ctl_finish(enum ctl_exit code);
