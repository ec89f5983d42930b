/* SPDX-License-Identifier: Apache-2.0 */
/* The batch command of novakmsctl: reads a JSON array of items and writes their results as JSON
 * (novakmsctl.1). One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* Sends nothing unless every item is valid. Returns the exit code of the first item that failed. */
enum ctl_exit ctl_batch(const struct ctl_options *o, struct novakms *client);
