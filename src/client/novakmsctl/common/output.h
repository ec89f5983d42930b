/* SPDX-License-Identifier: Apache-2.0 */
/* novakmsctl's output: encoded bytes, JSON and error messages. Buffers that held keys or values are
 * wiped. The caller owns every json_t that these functions return. One thread. */
#pragma once

#include <limits.h>
#include <stdio.h>

#include <jansson.h>

#include "base/bytes.h"
#include "novakmsctl/common/options.h"
#include "novakmsctl/common/overwrite.h"

/* Writes untrusted text with control characters escaped. */
void ctl_print_text(FILE *file, const char *text);
/* Writes "novakmsctl: <message>" to stderr, and keeps the message for ctl_finish. */
void ctl_complain(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Like ctl_complain, for a warning that does not fail the command. */
void ctl_warn(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Returns given, or otherwise if given is CTL_FORMAT_DEFAULT. */
enum ctl_format ctl_format_or(enum ctl_format given, enum ctl_format otherwise);
/* "hex" or "base64". */
const char *ctl_format_name(enum ctl_format format);

/* Wipes and frees memory from malloc. Accepts NULL. */
void ctl_free(void *ptr);
/* Makes jansson wipe what it frees. Call it once, before any JSON is created. */
void ctl_json_init(void);
/* Makes ctl_finish report failures as JSON too. */
void ctl_json_expect(void);
/* Writes value to stdout as one line. Takes ownership of value. */
enum ctl_exit ctl_json_print(json_t *value);
/* Writes the object {"<name>": [...]} in parts, so that memory does not grow with its length. Each call
 * appends the items of an array, which it borrows. ctl_finish closes the object, with an "error" member
 * if the command has failed. */
enum ctl_exit ctl_json_stream(const char *name, const json_t *items);
/* Returns bytes as a JSON string in format. Returns NULL if memory is exhausted, or if raw bytes
 * are not UTF-8. */
json_t *ctl_json_bytes(struct novakms_span bytes, enum ctl_format format);
/* Returns a JSON integer, or a string above 2^53, where many JSON parsers lose precision. */
json_t *ctl_json_u64(uint64_t value);
/* Returns text as a JSON string, with invalid UTF-8 replaced by '?'. */
json_t *ctl_json_text(const char *text);
/* Returns a wallet as a JSON string. */
json_t *ctl_json_wallet(const uint8_t wallet[static NOVAKMS_WALLET_BYTES]);
/* Returns {"hlc": .., "writer": ".."}, or JSON null for no timestamp. */
json_t *ctl_json_stamp(const struct novakms_stamp *stamp);
/* Returns a version as a JSON string, or JSON null for none. */
json_t *ctl_json_version(const struct novakms_stamp *version);
/* Returns the JSON object for a successful conditional put. */
json_t *ctl_json_put_if(const struct novakms_result *result);

/* Writes all of bytes to fd in format. Hex and base64 end with a newline; raw bytes get one only on
 * a terminal. */
enum ctl_exit ctl_write_bytes(int fd, struct novakms_span bytes, enum ctl_format format);
/* Returns true if the file that an option names is standard output, as /dev/stdout is. */
bool ctl_is_standard_output(const char *out);
/* Like ctl_write_bytes, but replaces the file `out` atomically, if overwrite.h allows that. On
 * failure the file is unchanged. */
enum ctl_exit ctl_write_file(const struct ctl_options *o, const char *out,
                             struct novakms_span bytes, enum ctl_format format);
/* Like ctl_write_file, for content other than CTL_CONTENT_RESULT. */
enum ctl_exit ctl_write_file_as(const struct ctl_options *o, const char *out,
                                struct novakms_span bytes, enum ctl_format format,
                                enum ctl_content what);
/* Like ctl_write_file, for indented JSON. A value of NULL means that memory is exhausted. */
enum ctl_exit ctl_json_write_file(const struct ctl_options *o, const char *out,
                                  const json_t *value);
/* Writes "0x" and the bytes in hex, and returns text, which holds 2 + HEX_TEXT_BYTES(bytes.len). */
const char *ctl_hex_text(struct span bytes, char *text);
/* Writes a key as one line in format. In raw format, backslashes, control characters and invalid
 * UTF-8 are written as \xNN. */
enum ctl_exit ctl_write_key(struct novakms_span key, enum ctl_format format);
/* Formats a wallet as "0x..." and returns text. */
const char *ctl_wallet_text(const uint8_t wallet[static NOVAKMS_WALLET_BYTES],
                            char text[static NOVAKMS_WALLET_TEXT_BYTES]);

/* Decodes text from format. The caller releases out->ptr with ctl_free. Returns false after
 * printing an error that names `what`. */
bool ctl_read_text(const char *what, struct novakms_span text, enum ctl_format format,
                   struct novakms_span *out);
/* Returns text without a trailing line ending, using path as the buffer. Scripts written on Windows
 * leave a carriage return after their last word. */
const char *ctl_path(const char *text, char path[static PATH_MAX]);

/* Prints a failed result's message, keeps its details for ctl_finish, and returns the exit code. */
enum ctl_exit ctl_report(const struct novakms_result *result);
/* Like ctl_report, for a conditional write, which has two more exit codes. */
enum ctl_exit ctl_report_conditional(const struct novakms_result *result);
/* Flushes stdout and, after a failure with --json, writes the error object. Returns the final exit
 * code. May be called more than once. */
enum ctl_exit ctl_finish(enum ctl_exit code);

/* Prints three lines: `lead` with the detail, and below the detail what fails and what to do. */
void ctl_print_degradation(const char *lead, const struct novakms_degradation *d);
/* Appends to a JSON array, and returns it. Without memory, frees the array and returns NULL. Accepts NULL. */
json_t *ctl_json_add_degradation(json_t *array, const struct novakms_degradation *d);
/* Prints one line: `lead`, and a node's report on a chain source. */
void ctl_print_source(const char *lead, struct novakms_chain_source source);
/* Like ctl_json_add_degradation. */
json_t *ctl_json_add_source(json_t *array, struct novakms_chain_source source);
