/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes the errors of released nodes that send no reason for them. No other code may branch
 * on the message of a node's error. Pure; any thread. */
#pragma once

#include "base/status.h"

/* Returns the reason that a current node gives for this code and message, or REASON_UNSPECIFIED.
 * Knows only the reasons on which this project's programs act. */
enum status_reason released_reason(const struct status *status);
/* Returns GetStatusResponse.cause, a static text, for the `reason` of a node that sends no cause. */
const char *released_cause(const char *reason);
/* Returns true if release 0.2.0 refused the spelling of a key's name. Later nodes never say this about a
 * name with a #. */
bool released_refuses_key_name(const struct status *status);
/* Returns true if a release up to 0.3.0 refused to create an hmac-sha256 key, or if a node cannot read a key's
 * record because a later release wrote it. */
bool released_refuses_key_type(const struct status *status);
/* Returns true if a release up to 0.5.0 refused the name of a key or child. Later nodes never say this about a key
 * under .export/ or .import/. */
bool released_refuses_key_prefix(const struct status *status);
