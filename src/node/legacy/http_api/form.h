/* SPDX-License-Identifier: Apache-2.0 */
/* Keys of stored values as they stand in a URL (https://url.spec.whatwg.org/#urlencoded-parsing).
 * Any thread. */
#pragma once

#include "base/bytes.h"

/* Decodes a piece of a path or query: %XX, and "+" for a space; a percent without two digits stands
 * for itself. out has text.len bytes. Gives how many were written; they may be no UTF-8. */
size_t http_api_form_decode(struct span text, uint8_t *out);

/* Lends the raw value of the query's last field of that name (names are decoded too). False: it has
 * none. */
bool http_api_form_field(struct span query, const char *name, struct span *value);

/* Room for len bytes in http_api_form_repair. */
#define HTTP_API_FORM_REPAIRED_BYTES(len) (3 * (len))
/* Copies text, each byte of it that is no UTF-8 as U+FFFD: what the nodes before did for queries.
 * Gives how many bytes were written. */
size_t http_api_form_repair(struct span text, uint8_t *out);
