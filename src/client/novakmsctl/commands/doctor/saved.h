/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether the file node-ID.unproven holds the data of an instance that is given up. A file's date and
 * writer are encrypted, and a node does not report when it last served. So a file counts only if it appears while
 * this process watches the node. Reads the current directory. One thread. */
#pragma once

#include "formats/backup.h"
#include "novakmsctl/commands/doctor/survey.h"
#include "novakmsctl/trust/nodes.h"

/* A period in which every survey has found an instance in the same state. */
struct ctl_watch {
    uint64_t instance_id;
    bool is_working;
    uint64_t since_unix_s;
    uint8_t old_id[BACKUP_ID_BYTES]; /* Of its file when the period began, or zero. */
    uint8_t id[BACKUP_ID_BYTES];     /* Of its file now, or zero. */
};

/* Zero it to start, and after a failed survey. */
struct ctl_saved {
    uint64_t seen_unix_s;
    size_t count;
    struct ctl_watch at[CTL_INSTANCE_COUNT_MAX];
};

/* Sets IS_SAVED and has_saved_files. Call it for every survey, with its nodes, once IS_GIVEN_UP is set. */
void ctl_saved_note(struct ctl_saved *saved, const struct ctl_nodes *nodes, struct ctl_survey *s);
