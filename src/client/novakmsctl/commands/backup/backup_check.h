/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies a backup file by sending it to a node, because only nodes have the key. One thread. */
#pragma once

#include "formats/backup_file.h"
#include "novakmsctl/commands/backup/backup_call.h"

/* The client that takes or checks a backup, and its signatures. Must not move. */
struct ctl_taker {
    const struct ctl_options *o;
    struct novakms *client;
    struct ctl_signed pass;
    struct ctl_signed permission; /* Only with --permission. */
};

/* Sends a complete file to a node, which authenticates every chunk and their order. Returns true and fills
 * *summary if the file is intact. Otherwise *result says why the node refused (novakms_free), or it is NULL
 * and *why is set. */
bool ctl_backup_verify(struct ctl_taker *taker, const struct backup_file *file,
                       Novakms__V1__BackupSummary *summary, struct novakms_result **result,
                       struct status *why);
