/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for an application's secrets (docs/developers/secrets.md). One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* A command prints its result or error, and returns the exit code. */
enum ctl_exit ctl_secret_set(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_secret_delete(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_secret_list(const struct ctl_options *o, struct novakms *client);
