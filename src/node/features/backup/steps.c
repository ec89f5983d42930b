/* SPDX-License-Identifier: Apache-2.0 */
/* Takes backup chunks from the node's store and applies restore steps to it, under its lock
 * (steps.h). */
#include "features/backup/steps.h"

/* The most critical sections per chunk. If most records are dead, the chunk stays short. */
#define SECTION_COUNT_MAX 256u
/* Tombstones are kept for the retention period. A backup fails once it has taken half of that. */
#define AGE_PART 2u

static RC begin(struct state_store *kv, const struct backup_steps *backup, struct backup_take *take,
                struct status *why) {
    const struct backup_cursor cursor = {
        .version = backup->header->version,
        .head = backup->position.has_head ? &backup->position.head : NULL,
        .tag = backup->position.tag,
        .age_max_ms = state_store_cfg(kv)->tombstone_retention_ms / AGE_PART,
    };
    const struct store *store = state_store_lock(kv);
    struct rc rc = backup_take_begin(take, store, &cursor, backup->now_unix_ms, why);
    state_store_unlock(kv, false);
    return rc;
}

static RC read_section(struct state_store *kv, struct backup_take *take, uint64_t now_unix_ms) {
    struct store *store = state_store_lock(kv);
    struct rc rc = backup_take_read(take, store, now_unix_ms);
    state_store_unlock(kv, false);
    return rc;
}

static RC allocate_body(struct backup_take *take, struct arena *arena, size_t bytes) {
    take->body = (struct writer){ arena_take(arena, bytes), 0, bytes };
    ENSURE(take->body.ptr != NULL, NOMEM);
    return OK;
}

/* Reads until the chunk is full or the log ends. */
static RC fill(struct state_store *kv, struct backup_take *take, struct arena *arena,
               uint64_t now_unix_ms) {
    TRY(allocate_body(take, arena, BACKUP_STEP_CHUNK_BYTES));
    for (unsigned i = 0; i < SECTION_COUNT_MAX && !take->is_ended; i++) {
        struct rc rc = read_section(kv, take, now_unix_ms);
        if (rc.err == E_TOO_BIG && take->body.len > 0) {
            return OK;
        }
        if (rc.err == E_TOO_BIG) {
            rc = allocate_body(take, arena, take->wanted_bytes);
        }
        TRY(rc);
    }
    return OK;
}

RC backup_take_step(struct state_store *kv, struct backup_steps *backup, struct arena *arena,
                    struct status *why) {
    struct backup_take take;
    TRY(begin(kv, backup, &take, why));
    TRY(fill(kv, &take, arena, backup->now_unix_ms));
    size_t bytes = take.body.len + BACKUP_TAKE_EXTRA_BYTES;
    struct writer out = { arena_take(arena, bytes), 0, bytes };
    ENSURE(out.ptr != NULL, NOMEM);
    TRY(backup_take_seal(&take, backup->key, backup->header, &out));
    backup->chunks = writer_span(&out);
    const struct span head = { out.ptr + BACKUP_FRAME_BYTES - BACKUP_HEAD_BYTES,
                               BACKUP_HEAD_BYTES };
    backup_position_set(&backup->position, &take.head, head);
    backup->is_whole = take.is_ended;
    return OK;
}

RC backup_restore_step(struct state_store *kv, struct backup_restorer *restorer,
                       const struct backup_step *step, struct status *why) {
    struct store *store = state_store_lock(kv);
    uint64_t last = store_log_last(store);
    struct rc rc = backup_restorer_step(restorer, store, step, why);
    state_store_unlock(kv, store_log_last(store) != last);
    return rc;
}
