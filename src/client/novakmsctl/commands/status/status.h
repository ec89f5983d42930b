/* SPDX-License-Identifier: Apache-2.0 */
/* The commands usage, status and nodes. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* A command prints its result or error, and returns the exit code. */
enum ctl_exit ctl_usage(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_status(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_members(const struct ctl_options *o, struct novakms *client);
