/* SPDX-License-Identifier: Apache-2.0 */
/* The commands whoami and identity. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* A command prints its result or error, and returns the exit code. */
enum ctl_exit ctl_whoami(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_identity(const struct ctl_options *o);
