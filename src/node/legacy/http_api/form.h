/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes the key names in URLs (https://url.spec.whatwg.org/#urlencoded-parsing). Any thread. */
#pragma once

#include "base/bytes.h"

/* Decodes %XX, and "+" as a space, in part of a path or query. A "%" without two hex digits is
 * kept. out must hold text.len bytes. Returns the length of the result, which may not be UTF-8. */
size_t http_api_form_decode(struct span text, uint8_t *out);

/* Finds the last query parameter with that name, comparing decoded names. *value borrows its
 * undecoded value. Returns false if there is none. */
bool http_api_form_field(struct span query, const char *name, struct span *value);

/* The output size that http_api_form_repair needs for len bytes. */
#define HTTP_API_FORM_REPAIRED_BYTES(len) (3 * (len))
/* Copies text and replaces each byte of invalid UTF-8 with U+FFFD, as the Python and Rust nodes
 * do for queries. Returns the length of the result. */
size_t http_api_form_repair(struct span text, uint8_t *out);
