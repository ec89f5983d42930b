/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the losses of data that a cluster has recorded. One thread. */
#pragma once

#include <jansson.h>

#include "novakmsctl/common/options.h"

/* *aimed must have passed ctl_app_aim, so that on AppRegistry only a node that proves the signer is asked. Sets *out
 * to an array of {"cause", "unix_ms", "message"}, which the caller owns, also on error. A unix_ms of 0 is unknown. On
 * AppRegistry it warns if no node can report losses, but fails if is_required and no node serves.
 * Prints any error, and returns the exit code. */
enum ctl_exit ctl_losses_read(const struct ctl_options *aimed, bool is_required, json_t **out);
