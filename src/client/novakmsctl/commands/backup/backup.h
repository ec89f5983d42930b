/* SPDX-License-Identifier: Apache-2.0 */
/* The backup, restore and permit commands of novakmsctl (docs/operators/backup.md). One thread. */
#pragma once

#include "novakmsctl/common/options.h"

/* Runs the backup command: offline with --hash, and otherwise through ctl_backup. */
enum ctl_exit ctl_backup_run(const struct ctl_options *o);

/* Each calls a node without a client certificate, prints the result and returns the exit code. */
enum ctl_exit ctl_backup(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_restore(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_permit(const struct ctl_options *o, struct novakms *client);
