/* SPDX-License-Identifier: Apache-2.0 */
/* Lets the files of two deployments, such as staging and production, share their key declarations. Generations are
 * never copied, because each file has its own pin, and neither are imported keys.
 * Functions that return an exit code have printed any error. One thread. */
#pragma once

#include "novakmsctl/commands/app/document.h"

/* Reads the file of --like. The caller closes *out, also on error. */
enum ctl_exit ctl_like_read(const struct ctl_options *o, struct app_file *out);
/* Gives a new document, which is not bound yet, the keys and the KDF of that file. */
enum ctl_exit ctl_like_copy(const struct ctl_options *o, struct ctl_document *doc);
/* Returns how the file's key differs from its model, as a static clause, or NULL. */
const char *ctl_like_difference(const struct app_file *file, const struct app_key *model);
