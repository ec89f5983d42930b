/* SPDX-License-Identifier: Apache-2.0 */
/* The approval of new code, in /status and /metrics. Any thread. */
#pragma once

#include <jansson.h>

#include "dispatch/feature.h"
#include "http/text.h"

/* Returns a new reference to the value of "approval", or NULL if out of memory. It is JSON null if approval is
 * off. */
json_t *http_approval_object(const struct feature_report *report);
/* Appends the metrics. */
void http_write_approval(const struct feature_report *report, struct http_text *body);
