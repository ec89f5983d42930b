/* SPDX-License-Identifier: Apache-2.0 */
/* Reads what a provider says when it refuses a request. The input is untrusted, and borrowed for the
 * call. Pure and without state; any thread. */
#pragma once

#include "base/bytes.h"

#define REFUSAL_TEXT_BYTES 160
/* A longer Retry-After counts as this, so that a provider is used again soon after its plan is raised. */
#define REFUSAL_WAIT_MS_MAX 300000u

/* Returns the delay that a Retry-After header asks for, in seconds or as a date (RFC 9110, 10.2.3).
 * Returns 0 for any other line. */
uint32_t refusal_wait_ms(struct span line, uint64_t now_unix_ms);
/* Overwrites with asterisks what may be the URL's API key: each word of 8 or more characters in its
 * credentials, path and query. */
void refusal_hide_key(const char *url, uint8_t *text, size_t text_len);
/* Writes the explanation in a response's body, escaped: the message of a JSON error, or plain text.
 * It is empty for anything else, such as an HTML page. */
void refusal_explain(struct span body, char out[static REFUSAL_TEXT_BYTES]);
