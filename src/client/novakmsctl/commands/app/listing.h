/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a listing of an application's existing keys, as `key list --listing` and the agent print it. One thread. */
#pragma once

#include "novakmsctl/commands/app/document.h"

/* Adds the keys of --from to a new document, with the current versions of --current. Prints any error, and
 * returns the exit code. */
enum ctl_exit ctl_listing_adopt(const struct ctl_options *o, struct ctl_document *doc);
