/* SPDX-License-Identifier: Apache-2.0 */
/* The app commands, which write and check an application file (docs/reference/application-file.md). A command
 * prints its result or its error, and returns the exit code. Arguments are borrowed. One thread. */
#pragma once

#include "novakmsctl/common/options.h"

enum ctl_exit ctl_app_init(const struct ctl_options *o);
enum ctl_exit ctl_app_pin(const struct ctl_options *o);
enum ctl_exit ctl_app_show(const struct ctl_options *o);
enum ctl_exit ctl_app_check(const struct ctl_options *o);

enum ctl_exit ctl_app_key_add(const struct ctl_options *o);
enum ctl_exit ctl_app_key_rotate(const struct ctl_options *o);
enum ctl_exit ctl_app_key_activate(const struct ctl_options *o);
enum ctl_exit ctl_app_key_retire(const struct ctl_options *o);
