/* SPDX-License-Identifier: Apache-2.0 */
/* Dispatches novakmsctl's commands, and implements those that make a single call. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* Opens a client if the command needs one, runs the command and returns its exit code. */
enum ctl_exit ctl_run(const struct ctl_options *options);
