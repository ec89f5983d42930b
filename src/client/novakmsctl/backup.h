/* SPDX-License-Identifier: Apache-2.0 */
/* novakmsctl's commands about backups (docs/operators/backup.md). One thread. */
#pragma once

#include "novakmsctl/options.h"

/* Each calls a node without a certificate of its own, and prints what came of it. */
enum ctl_exit ctl_backup(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_restore(const struct ctl_options *o, struct novakms *client);
enum ctl_exit ctl_permit(const struct ctl_options *o, struct novakms *client);
