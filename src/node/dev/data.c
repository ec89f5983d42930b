/* SPDX-License-Identifier: Apache-2.0 */
/* Saves a development node's store to a file, and loads it at the next start. */
#include "dev/data.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/log.h"
#include "crypto/random.h"
#include "features/backup/steps.h"
#include "formats/backup_file.h"
#include "keys/backup.h"
#include "store/audit.h"

/* How often to check for changes. */
#define LOOK_MS 2000u
/* After a write, pause this many times its duration, so that a large store does not keep the
 * disk busy. */
#define REST_FACTOR 20u
/* Changes of the audit log alone are written this rarely, so that reads do not keep the disk busy. */
#define AUDIT_REST_MS 60000u
#define AUDIT_RECORD_COUNT_MAX 64u
#define CHUNK_BYTES_MAX (2 * BACKUP_BODY_BYTES_MAX)

struct dev_data {
    char path[PATH_MAX];
    char beside[PATH_MAX]; /* The temporary file. */
    const struct state_shared *shared;
    uv_loop_t *loop;
    uv_timer_t timer;
    uv_work_t work;
    uint64_t written_last;  /* The end of the store's log at the last write. */
    uint64_t written_ms;    /* The duration of the last write. */
    uint64_t written_at_ms; /* Of the last write, or of the start. */
    struct status why;      /* Of the last failed write. */
};

static uint64_t now_unix_ms(const struct dev_data *data) {
    return state_clock_unix_ms(data->shared->clock, clock_mono_ms());
}

static uint64_t log_last(const struct dev_data *data) {
    const struct store *store = state_store_lock(data->shared->kv);
    uint64_t last = store_log_last(store);
    state_store_unlock(data->shared->kv, false);
    return last;
}

/* Returns true if the file is up to date. It may have been deleted. */
static bool is_saved(const struct dev_data *data) {
    return log_last(data) == data->written_last &&
           (data->written_last == 0 || access(data->path, F_OK) == 0);
}

/* ---- Writing ---- */

static RC write_chunks(struct dev_data *data, struct backup_file *file, const struct xaes_key *key,
                       struct status *why) {
    struct backup_steps backup = { .key = key, .header = &file->header };
    while (!backup.is_whole) {
        AUTO(arena_close) struct arena arena = { 0 };
        arena_init(&arena, CHUNK_BYTES_MAX);
        backup.now_unix_ms = now_unix_ms(data);
        TRY(backup_take_step(data->shared->kv, &backup, &arena, why));
        TRY(backup_file_add(file, backup.chunks, why));
    }
    data->written_last = backup.position.head.next;
    return OK;
}

static RC write_file(struct dev_data *data, struct status *why) {
    const uint8_t *hash = data->shared->secret_hash;
    struct backup_header header = { .version = BACKUP_VERSION_2, .is_unproven = true };
    AUTO(backup_file_close) struct backup_file file = { 0 };
    AUTO(xaes_key_close) struct xaes_key key;
    TRY(random_bytes(header.id, sizeof(header.id)));
    memcpy(header.secret_hash, hash, sizeof(header.secret_hash));
    TRY(keys_backup(data->shared->keys, hash, (struct span){ header.id, sizeof(header.id) }, &key));
    TRY(backup_file_lock(&file, data->beside, why));
    TRY(backup_file_begin(&file, &header, why));
    TRY(write_chunks(data, &file, &key, why));
    return backup_file_publish(&file, data->path, why);
}

/* On a thread that may block. */
static RC write_changes(struct dev_data *data, struct status *why) {
    why->text[0] = '\0';
    if (is_saved(data)) {
        return OK;
    }
    uint64_t began_ms = clock_mono_ms();
    struct rc rc = write_file(data, why);
    data->written_at_ms = clock_mono_ms();
    data->written_ms = data->written_at_ms - began_ms;
    if (rc.err != E_OK) {
        status_complete(why, rc);
        /* Event node.data: With `--dev`: what the data file contained, or why it was not read or saved. */
        LOG(ERROR, "node.data", "not written: %s", why->text);
    }
    return rc;
}

static void look_cb(uv_timer_t *timer);

static void rest(struct dev_data *data) {
    if (uv_is_closing((uv_handle_t *)&data->timer) == 0) {
        ASSERT(uv_timer_start(&data->timer, look_cb, LOOK_MS + REST_FACTOR * data->written_ms, 0) ==
               0);
    }
}

static void work_cb(uv_work_t *work) {
    struct dev_data *data = work->data;
    struct rc rc = write_changes(data, &data->why);
    data->written_ms += rc.err == E_OK ? 0 : LOOK_MS; /* Back off after an error. */
}

static void after_work_cb(uv_work_t *work, int status) {
    (void)status;
    rest(work->data);
}

/* Returns true if only the audit log has changed, and the last write was recent. */
static bool may_wait(const struct dev_data *data) {
    struct store_record records[AUDIT_RECORD_COUNT_MAX];
    struct store_log_page page = { 0 };
    const struct store_log_query query = { .since = data->written_last,
                                           .bytes_max = SIZE_MAX,
                                           .record_count_max = AUDIT_RECORD_COUNT_MAX };
    struct rc rc = store_log_read(state_store_lock(data->shared->kv), &query, records, &page);
    state_store_unlock(data->shared->kv, false);
    bool is_audit = rc.err == E_OK && page.count > 0 && !page.more;
    for (size_t i = 0; i < page.count && is_audit; i++) {
        is_audit = records[i].app_id == STORE_AUDIT_ID;
    }
    return is_audit && clock_mono_ms() - data->written_at_ms < AUDIT_REST_MS;
}

static void look_cb(uv_timer_t *timer) {
    struct dev_data *data = timer->data;
    if (is_saved(data) || may_wait(data) ||
        uv_queue_work(data->loop, &data->work, work_cb, after_work_cb) != 0) {
        rest(data);
    }
}

/* ---- Reading ---- */

/* Reads a file's chunks from the last to the first. */
struct reading {
    struct backup_file file;
    struct xaes_key key;
    struct backup_head end;
    struct backup_restorer *restorer;
};

static const struct backup_wanted all = { .is_all = true };

static void reading_close(struct reading *reading) {
    backup_restorer_close(&reading->restorer);
    xaes_key_close(&reading->key);
    backup_file_close(&reading->file);
}

static RC read_chunk(struct dev_data *data, struct reading *reading, size_t idx,
                     struct status *why) {
    struct backup_chunk chunk;
    struct backup_opened opened;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, CHUNK_BYTES_MAX + BACKUP_BODY_BYTES_MAX);
    TRY(backup_file_read(&reading->file, idx, &arena, &chunk, why));
    TRY(backup_open(&reading->key, &reading->file.header, &chunk, &arena, &opened));
    const struct backup_step step = { &all, now_unix_ms(data) };
    return backup_restorer_stage(reading->restorer, &opened, &step, why);
}

static RC stage(struct dev_data *data, struct reading *reading, struct status *why) {
    /* Records keep their versions, unless the file has none or the clock has gone back. */
    const bool is_rewrite = reading->file.header.version == BACKUP_VERSION_1 ||
                            reading->end.unix_ms > now_unix_ms(data);
    const struct backup_restorer_cfg cfg = { .limits = state_store_cfg(data->shared->kv),
                                             .header = &reading->file.header,
                                             .end = &reading->end,
                                             .is_rewrite = is_rewrite,
                                             .drops_dead = true };
    if (reading->end.number != reading->file.count - 1) {
        return FAIL(why, MALFORMED, "%s lacks a chunk", reading->file.path);
    }
    TRY(backup_restorer_init(&reading->restorer, &cfg));
    for (size_t i = reading->file.count - 1; i > 0; i--) {
        TRY(read_chunk(data, reading, i - 1, why));
    }
    return OK;
}

/* The store is empty, so no wallet is contested. */
static RC apply(struct dev_data *data, struct backup_restorer *restorer, struct status *why) {
    const struct backup_step step = { &all, now_unix_ms(data) };
    while (backup_restorer_phase(restorer) != BACKUP_APPLIED) {
        if (backup_restorer_phase(restorer) == BACKUP_CHECKED) {
            backup_restorer_commit(restorer, STORE_STAMP_NONE);
        }
        TRY(backup_restore_step(data->shared->kv, restorer, &step, why));
    }
    return OK;
}

static RC read_end(struct dev_data *data, struct reading *reading, struct status *why) {
    const struct backup_file *file = &reading->file;
    const struct backup_header *header = &file->header;
    struct backup_chunk chunk;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, CHUNK_BYTES_MAX);
    if (!file->is_whole) {
        return FAIL(why, MALFORMED, "%s is incomplete", file->path);
    }
    if (keys_backup(data->shared->keys, header->secret_hash,
                    (struct span){ header->id, sizeof(header->id) }, &reading->key)
            .err != E_OK) {
        return FAIL(why, MALFORMED, "%s was encrypted with another master secret", file->path);
    }
    TRY(backup_file_read(file, file->count - 1, &arena, &chunk, why));
    TRY(backup_head_open(&reading->key, header, chunk.head, &reading->end));
    return stage(data, reading, why);
}

/* Renames an unreadable file to an unused name, so that it is not overwritten. */
static RC set_aside(const struct dev_data *data, const struct status *reason, struct status *why) {
    char aside[BACKUP_ASIDE_PATH_BYTES];
    struct rc rc = backup_file_set_aside(data->path, "unreadable", aside, why);
    if (rc.err != E_OK) {
        status_lead(why, "%s, and ", reason->text);
        return rc;
    }
    LOG(WARN, "node.data", "begins empty kept=\"%s\" reason=\"%s\"", aside, reason->text);
    return OK;
}

/* Returns true if the error lies in the file's content. */
static bool is_unreadable(struct rc rc, const struct status *why) {
    bool is_over_limit = why->code == STATUS_RESOURCE_EXHAUSTED; /* A setting is at fault. */
    return (err_class(rc.err) == ERR_PEER && !is_over_limit) || rc.err == E_INVALID;
}

static RC read_file(struct dev_data *data, struct status *why) {
    AUTO(reading_close) struct reading reading = { 0 };
    struct rc rc = backup_file_open(&reading.file, data->path, why);
    if (rc.err == E_NOT_FOUND) {
        return OK;
    }
    rc = rc.err == E_OK ? read_end(data, &reading, why) : rc;
    if (is_unreadable(rc, why)) {
        struct status reason = *why;
        status_complete(&reason, rc);
        return set_aside(data, &reason, why);
    }
    TRY(rc);
    TRY(apply(data, reading.restorer, why));
    char date[CLOCK_TEXT_BYTES];
    LOG(INFO, "node.data", "records=%" PRIu64 " as_of=\"%s\" file=\"%s\"",
        backup_restorer_tally(reading.restorer)->restored_count,
        clock_text(reading.end.unix_ms / 1000, date), data->path);
    return OK;
}

/* ---- Lifecycle ---- */

RC dev_data_init(struct dev_data **out, const char *dir) {
    *out = NULL;
    struct dev_data *data = calloc(1, sizeof(*data));
    ENSURE(data != NULL, NOMEM);
    int len = snprintf(data->path, sizeof(data->path), "%s/" DEV_DATA_NAME, dir);
    int beside_len = snprintf(data->beside, sizeof(data->beside), "%s/" DEV_DATA_NAME ".new", dir);
    ASSERT(len > 0 && beside_len < PATH_MAX); /* dev.c limits the directory's length. */
    *out = data;
    return OK;
}

void dev_data_close(struct dev_data **data) {
    free(*data);
    *data = NULL;
}

RC dev_data_begin(struct dev_data *data, uv_loop_t *loop, const struct state_shared *shared,
                  struct status *why) {
    data->shared = shared;
    data->loop = loop;
    struct rc rc = read_file(data, why);
    if (rc.err != E_OK) {
        data->shared = NULL; /* Do not overwrite the file at exit. */
        status_complete(why, rc);
        return rc;
    }
    data->written_last = log_last(data);
    data->written_at_ms = clock_mono_ms();
    data->work.data = data;
    ASSERT(uv_timer_init(loop, &data->timer) == 0);
    data->timer.data = data;
    rest(data);
    return OK;
}

RC dev_data_end(struct dev_data *data, struct status *why) {
    return data->shared == NULL ? OK : write_changes(data, why);
}
