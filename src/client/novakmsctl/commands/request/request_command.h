/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for those who sign a request file. They use no network. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

enum ctl_exit ctl_request_command_show(const struct ctl_options *o);
enum ctl_exit ctl_request_command_sign(const struct ctl_options *o);
