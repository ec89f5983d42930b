/* SPDX-License-Identifier: Apache-2.0 */
/* The metrics of the audit log. Any thread. */
#pragma once

#include "dispatch/feature.h"
#include "http/text.h"
#include "state/shared.h"

/* Appends them. If the body is full, sets its `failed` flag. */
void http_write_audit(const struct feature_report *report, struct http_text *body);
