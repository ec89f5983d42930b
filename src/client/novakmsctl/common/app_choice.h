/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the application file of a command without --app, and never guesses between applications. One thread. */
#pragma once

#include "libnovakms/app/app_file.h"
#include "novakmsctl/common/options.h"

#define CTL_APP_DEFAULT_PATH "novakms.app"

enum ctl_app_access { CTL_APP_READS, CTL_APP_WRITES };

/* Sets *path to --app, or else to the nearest file of the default name, or to NULL. With --app-id, only that
 * application's files count, and may have any name that ends in .app. A default file that is unbound or invalid is
 * chosen if it is in the working directory. *path is borrowed until the next call.
 *
 * Prints an error and returns CTL_USAGE if a file of another application is as near or nearer, or if a write without
 * --app-id would use a parent directory's file. */
enum ctl_exit ctl_app_choose(const struct ctl_options *o, enum ctl_app_access access,
                             const char **path);
/* Says on stderr which application a command is about to change. path may be NULL. */
void ctl_app_announce(const char *path, uint64_t app_id);

/* Reads the nearest file of the default name, in the working directory or above it within a repository. Returns its
 * path in static memory, or NULL if there is no valid one. The caller closes *out in any case. */
const char *ctl_nearby_read(struct app_file *out);
/* Returns that path only if the file declares the key. The name may have a selector or a context. */
const char *ctl_nearby_declaring(const char *name);
