/* SPDX-License-Identifier: Apache-2.0 */
/* Reports which applications call without proof of their enclave key
 * (docs/platform/upgrade.md): in /metrics, in /status and on the status page. If a body is
 * full, its `failed` flag is set. Any thread. */
#pragma once

#include <jansson.h>

#include "http/text.h"
#include "state/status.h"

/* Appends the metrics to body. */
void http_write_tee_key(const struct state_tee_key *tee_key, struct http_text *body);
/* Returns "tee_key" of /status, which the caller owns; NULL when memory is out. */
json_t *http_tee_key_object(const struct state_tee_key *tee_key);
/* Appends sections of the status page to body: for an unknown scheme, and for unproven keys. */
void http_write_tee_key_notice(const struct state_tee_key *tee_key, struct http_text *body);
