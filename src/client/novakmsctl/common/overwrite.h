/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a command's output from replacing a file that cannot be made again: a key file, a share or a backup.
 * Files are recognized by their content, so the spelling of a path does not matter. One thread. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"
#include "novakmsctl/common/options.h"

/* Checks that `content` may replace whatever is at path. EXISTS, with *why, if it may not. */
RC ctl_check_overwrite(const struct ctl_options *o, const char *path, struct span content,
                       struct status *why);
