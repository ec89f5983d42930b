/* SPDX-License-Identifier: Apache-2.0 */
/* The commands derive, put, get, delete and list. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* A command prints its result or error, and returns the exit code. */
enum ctl_exit ctl_derive(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_put(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_get(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_delete(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_list(const struct ctl_options *o, struct novakms *client);
