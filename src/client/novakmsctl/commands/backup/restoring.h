/* SPDX-License-Identifier: Apache-2.0 */
/* The state of one file's restore, which restore.c prepares and restore_send.c sends. One thread. Arguments are
 * borrowed. Functions that return an exit code print any error. */
#pragma once

#include <stdio.h>

#include "formats/backup_file.h"
#include "novakmsctl/commands/backup/backup_call.h"
#include "novakmsctl/commands/backup/salvage.h"

#define DAY_S 86400u
#define RESTORE_ID_BYTES 16
#define RETRY_MS 300

struct restoring {
    const struct ctl_options *o;
    struct novakms *client;
    const char *path;
    struct backup_file file;    /* Without --salvage. */
    struct ctl_salvage salvage; /* With it. */
    const struct backup_header *header;
    uint8_t header_bytes[BACKUP_HEADER_BYTES_MAX];
    struct span encoded_header;
    uint8_t end[BACKUP_HEAD_BYTES];
    size_t part_count;
    struct span keys[CTL_OPERAND_COUNT_MAX];
    struct backup_wanted wanted;

    bool is_old_node;              /* It knows only signatures of version 1. */
    bool is_shown;                 /* The summary is known. */
    bool is_truncated;             /* The file's end is lost. */
    uint64_t apart_ms_max;         /* 0: the node restores only one file. */
    uint32_t acceptance_threshold; /* Not 0: this many custodians must accept the file. */
    Novakms__V1__BackupSummary summary;
    struct backup_claim claim;
    char text[BACKUP_CLAIM_BYTES];
    struct ctl_signed pass;
    uint8_t id[RESTORE_ID_BYTES];
};

/* Frees what the struct owns. */
void restoring_close(struct restoring *r);
/* Sleeps for less than a second. */
void restoring_pause_ms(long ms);
/* Returns true if the operands are several files. */
bool restoring_has_several(const struct ctl_options *o);
/* Begins a line with the file's name, if there are several. */
void restoring_print_name(const struct restoring *r, FILE *out);
/* Reads a part, which lives as long as r and the arena. Returns the errors of backup_file_read. */
RC restoring_read_part(const struct restoring *r, size_t idx, struct arena *arena,
                       struct backup_chunk *out, struct status *why);
/* Prints a failed call with advice, and returns its exit code. */
enum ctl_exit restoring_report(const struct restoring *r, const struct novakms_result *result);
/* Returns true for --signature without --until, which does not say which text it signs. */
bool restoring_is_text_unknown(const struct ctl_options *o);
/* Fills the buffer with random bytes. Returns false after an error message. */
bool restoring_fill_random(uint8_t *bytes, size_t len);
/* Sends the file with its signature, waits for the node, and prints the result. */
enum ctl_exit restoring_send(struct restoring *r);
