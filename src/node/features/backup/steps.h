/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the steps of a backup or a restore on the node's store, in short critical sections under its
 * lock. Any thread. */
#pragma once

#include "base/arena.h"
#include "features/backup/restorer.h"
#include "features/backup/take.h"
#include "state/store.h"

/* Bytes of records per chunk, unless one record is larger. The worker serves other calls between
 * chunks. */
#define BACKUP_STEP_CHUNK_BYTES ((size_t)32 * 1024)

struct backup_steps {
    const struct xaes_key *key; /* Of the file. */
    const struct backup_header *header;
    uint64_t now_unix_ms;
    struct backup_position position; /* In and out. It stops before the end of the file. */
    /* Out. */
    struct span chunks; /* The next chunk of the file, and after the last chunk the end. */
    bool is_whole;      /* chunks includes the end. */
};
/* Reads the next chunk into the arena. AGAIN and INVALID as backup_take_begin; NOMEM, IO. */
RC backup_take_step(struct state_store *kv, struct backup_steps *backup, struct arena *arena,
                    struct status *why);
/* Runs backup_restorer_step once, under the store's lock. */
RC backup_restore_step(struct state_store *kv, struct backup_restorer *restorer,
                       const struct backup_step *step, struct status *why);

struct state_own;
/* Returns true if a restore of several files has begun during this wait for a restore, and sets *merged_count to
 * the number of its files that are complete. */
bool backup_restore_has_begun(const struct state_own *own, struct span hold,
                              uint64_t *merged_count);
