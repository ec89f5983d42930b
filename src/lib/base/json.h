/* SPDX-License-Identifier: Apache-2.0 */
/* Parses untrusted JSON with jansson, after checking its size and nesting depth. For JSON that
 * holds secrets use base/secret_json.h. Any thread. */
#pragma once

#include <jansson.h>

#include "base/bytes.h"

#define JSON_DEPTH_MAX 16
/* Holds a parse error: line, column and up to 160 bytes from jansson, which quotes the input. */
#define JSON_ERROR_BYTES 208

/* Parses exactly one JSON object or array. The caller releases *out with json_decref. TOO_BIG
 * above text_max bytes or JSON_DEPTH_MAX levels. MALFORMED for any other input, including
 * duplicate keys; error then holds a message with line and column, and is empty otherwise. */
RC json_parse(struct span text, size_t text_max, json_t **out, char error[static JSON_ERROR_BYTES]);
/* Like json_parse, but strings may contain NUL (\u0000), so use their explicit length. */
RC json_parse_nul(struct span text, size_t text_max, json_t **out,
                  char error[static JSON_ERROR_BYTES]);
