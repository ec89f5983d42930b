/* SPDX-License-Identifier: Apache-2.0 */
/* Copies one application's records from a backup into its kit. The file is hostile input: nothing of it is decrypted
 * unless the custodians' recorded hash covers it. Functions print any error, and return the exit code. One thread. */
#pragma once

#include "formats/backup_file.h"
#include "novakmsctl/commands/exit/exit.h"

/* A zeroed struct is closed. */
struct exit_backup {
    struct backup_file file;
    /* Owned. For each chunk, the hash of it and of all later chunks. The storage may return other bytes when a chunk
     * is read again. */
    struct backup_hash *hashes;
};

/* Opens --backup-file, and compares it with --backup-hash. The caller closes *out in any case. */
enum ctl_exit exit_backup_init(struct exit_backup *out, const struct ctl_options *o);
void exit_backup_close(struct exit_backup *backup);
/* Verifies every chunk, and adds the live records of kit->app_id, decrypted and sorted. `secrets` has generation 0 and
 * the file's `generation`. */
enum ctl_exit exit_backup_copy(const struct exit_backup *backup, const struct kit_secrets *secrets,
                               uint32_t generation, struct kit *kit);
