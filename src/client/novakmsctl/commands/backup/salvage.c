/* SPDX-License-Identifier: Apache-2.0 */
/* Only the length before each chunk links it to the next, and the rest looks random. Where a length leads
 * nowhere, the scan looks byte by byte for a place from which several lengths in a row are plausible. */
#include "novakmsctl/commands/backup/salvage.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/file.h"

#define FIRST_BYTES ((size_t)1 << 20)
#define RUN_COUNT 3
/* Nearly all chunks are smaller, and few random numbers are. */
#define LIKELY_BYTES_MAX ((size_t)256 * 1024)

/* Reads a chunk if its length is plausible. The end, which has no body, can only be last. */
static bool read_part(struct reader *r, size_t body_bytes_max, struct backup_chunk *out) {
    return backup_chunk_read(r, out).err == E_OK && out->body.len <= body_bytes_max &&
           (out->body.len >= BACKUP_SEAL_BYTES || (out->body.len == 0 && r->len == 0));
}

static bool begins_run(struct reader r) {
    struct backup_chunk part = { 0 };
    bool is_plausible = read_part(&r, LIKELY_BYTES_MAX, &part);
    for (unsigned i = 1; i < RUN_COUNT && is_plausible && r.len > 0; i++) {
        is_plausible = read_part(&r, BACKUP_BODY_BYTES_MAX, &part);
    }
    return is_plausible;
}

/* Returns the first run after the start of r, or nothing. */
static struct reader find_run(struct reader r) {
    do {
        r = (struct reader){ r.ptr + 1, r.len - 1 };
    } while (r.len > 0 && !begins_run(r));
    return r;
}

static RC add(struct ctl_salvage *salvage, const struct backup_chunk *part) {
    if ((salvage->count & (salvage->count + 1)) == 0) { /* The capacity is 2^n - 1. */
        void *grown = realloc(salvage->parts, (2 * salvage->count + 1) * sizeof(*part));
        ENSURE(grown != NULL, NOMEM);
        salvage->parts = grown;
    }
    salvage->parts[salvage->count++] = *part;
    return OK;
}

RC ctl_salvage_scan(struct ctl_salvage *salvage, struct span chunks) {
    struct reader r = { chunks.ptr, chunks.len };
    struct reader last =
        r; /* Its length may be the damaged one, and may have skipped intact chunks. */
    while (r.len > 0) {
        const struct reader at = r;
        struct backup_chunk part = { 0 };
        if (read_part(&r, BACKUP_BODY_BYTES_MAX, &part)) {
            TRY(add(salvage, &part));
            last = at;
            continue;
        }
        r = find_run(last);
        /* A run inside the last part shows that its length is wrong. It may be too long to send. */
        if (r.len > at.len && salvage->count > 0) {
            salvage->parts[salvage->count - 1].body = SPAN_EMPTY;
        }
        last = r;
    }
    return OK;
}

/* Returns false on error, with errno. */
static bool read_all(struct ctl_salvage *salvage, FILE *file, size_t *len) {
    for (size_t bytes = FIRST_BYTES; feof(file) == 0 && ferror(file) == 0; bytes *= 2) {
        uint8_t *grown = realloc(salvage->bytes, bytes);
        if (grown == NULL) {
            return false;
        }
        salvage->bytes = grown;
        *len += fread(grown + *len, 1, bytes - *len, file);
    }
    return ferror(file) == 0;
}

RC ctl_salvage_open(struct ctl_salvage *salvage, const char *path, struct status *why) {
    char shown[FILE_SHOWN_BYTES];
    size_t len = 0;
    bool is_stdin = strcmp(path, "-") == 0;
    FILE *file = is_stdin ? stdin : fopen(path, "re");
    bool is_read = file != NULL && read_all(salvage, file, &len);
    int error = errno;
    if (file != NULL && !is_stdin) {
        (void)fclose(file);
    }
    if (!is_read) {
        return FAIL(why, IO, "%s could not be read: %s", file_shown(path, shown), strerror(error));
    }
    struct rc rc = backup_header_read((struct span){ salvage->bytes, len }, &salvage->header, why);
    if (rc.err != E_OK) {
        status_lead(why, "%s ", file_shown(path, shown));
        return rc;
    }
    size_t header_len = backup_header_len(&salvage->header);
    TRY(ctl_salvage_scan(salvage, (struct span){ salvage->bytes + header_len, len - header_len }));
    return salvage->count > 0 ? OK
                              : FAIL(why, MALFORMED, "%s has no chunk", file_shown(path, shown));
}

RC ctl_salvage_hash(const struct ctl_salvage *salvage, struct backup_hash *out) {
    TRY(backup_hash_begin(out, &salvage->header, salvage->parts[salvage->count - 1].head));
    for (size_t left = salvage->count; left > 0; left--) {
        TRY(backup_hash_add(out, &salvage->parts[left - 1]));
    }
    return OK;
}

void ctl_salvage_close(struct ctl_salvage *salvage) {
    free(salvage->parts);
    free(salvage->bytes);
    *salvage = (struct ctl_salvage){ 0 };
}
