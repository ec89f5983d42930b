/* SPDX-License-Identifier: Apache-2.0 */
/* The anchor command (docs/operators/custodian.md#your-anchor). One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* A command prints its result or error, and returns the exit code. */
enum ctl_exit ctl_anchor_command(const struct ctl_options *o);
