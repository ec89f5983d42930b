/* SPDX-License-Identifier: Apache-2.0 */
/* The metrics of a takeover (docs/operators/takeover.md). They are totals of "takeover" in /status, so the two cannot
 * disagree. Any thread. */
#pragma once

#include "http/text.h"
#include "pages/pages.h"

/* Appends the metrics to body. All are 0 if there is no takeover. */
void http_write_takeover(const struct http_node *node, struct http_text *body);
