/* SPDX-License-Identifier: Apache-2.0 */
/* novakmsctl batch: a JSON array in, one call, JSON out (novakmsctl.1). One thread. */
#pragma once

#include "novakmsctl/options.h"

/* Sends nothing unless every item can be read. Gives the exit code of the first item that failed. */
enum ctl_exit ctl_batch(const struct ctl_options *o, struct novakms *client);
