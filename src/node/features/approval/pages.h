/* SPDX-License-Identifier: Apache-2.0 */
/* The approval of new code, in /status and /metrics. Any thread. `admission` is NULL if approval is off. */
#pragma once

#include <jansson.h>

#include "http/text.h"

struct admission;

/* Returns a new reference to the value of "approval", or NULL if out of memory. It is JSON null if approval is
 * off. */
json_t *http_approval_object(struct admission *admission);
/* Appends the metrics. */
void http_write_approval(struct admission *admission, struct http_text *body);
