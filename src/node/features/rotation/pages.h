/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the generations of the master secret on the node's pages. Any thread. */
#pragma once

#include <jansson.h>

#include "base/arena.h"
#include "dispatch/feature.h"
#include "features/rotation/rotator.h"
#include "http/text.h"

/* Returns "rotation" of /status, which the caller owns; NULL if out of memory. */
json_t *http_rotation_object(const struct feature_report *report);
/* Appends the rotation metrics to body. */
void http_write_rotation(const struct feature_report *report, struct http_text *body);
/* Appends the status page's notices about missing, detached and pending generations, if any. */
void http_write_rotation_notice(const struct rotator_view *view, struct arena *arena,
                                struct http_text *out);
