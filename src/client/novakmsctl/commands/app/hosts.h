/* SPDX-License-Identifier: Apache-2.0 */
/* The entries of an application file that attests itself: its vsock ports and its hosts. Functions that return an exit
 * code have printed any error. One thread. */
#pragma once

#include "novakmsctl/commands/app/target.h"

/* Returns true if --role or --any-host is given. */
bool ctl_names_hosts(const struct ctl_options *o);
/* Reads --role and --any-host, of which one must be given. */
enum ctl_exit ctl_hosts_read(const struct ctl_options *o, struct app_hosts *out);
/* Returns the role of `hosts` to which a grant applies, borrowed; "any host"; or NULL for another role. */
const char *ctl_hosts_name(const struct app_hosts *hosts, const struct grant *terms);
/* Returns true if a grant is for one of the roles, or for any host if `hosts` is. */
bool ctl_hosts_cover(const struct app_hosts *hosts, const struct grant *terms);

/* Puts --nodes, --role and --any-host into the file. Reads no chain. */
enum ctl_exit ctl_hosts_apply(const struct ctl_options *o, struct app_file *file);
/* Checks that a file may take up the application of *o, which names the cluster: --owner owns it, and nobody else has
 * ever granted access to it. Sets the document's note, and *is_unserved if the operator has yet to serve it. */
enum ctl_exit ctl_hosts_adopt(const struct ctl_options *o, struct ctl_document *doc,
                              bool *is_unserved);
/* Prints the commands that build and allow an image with the file. */
void ctl_hosts_tell_build(const struct ctl_options *o, const struct ctl_document *doc);
