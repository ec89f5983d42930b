/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the checks of attestation documents (features/attestation/members.h): in /metrics, in /status and on the status
 * page. `members` is NULL on a development node. If a body is full, its `failed` flag is set. Any
 * thread. */
#pragma once

#include <jansson.h>

#include "base/arena.h"
#include "dispatch/feature.h"
#include "features/attestation/members.h"
#include "http/text.h"

/* Appends the metrics to body. */
void http_write_attestation(const struct feature_report *report, struct http_text *body);
/* Returns "attestation" of /status, which the caller owns; NULL when memory is out. */
json_t *http_attestation_object(const struct feature_report *report);
/* Appends a section of the status page to body. */
void http_write_attestation_section(struct attest_members *members, struct arena *arena,
                                    struct http_text *body);
