/* SPDX-License-Identifier: Apache-2.0 */
/* Restores a backup into a store. Chunks arrive from the last to the first, and their records are merged
 * into a private staging store. The real store is not touched until the whole chain of chunks is verified
 * and the staged records are checked against it.
 *
 * A full restore merges records under their original timestamps, so any later write or delete wins,
 * wherever it is stored. A selective restore makes new writes. Neither replaces a live wallet: such records
 * are passed to the caller, who can decrypt them.
 *
 * The staging store holds at most hard_bytes_max, and frees each value once it is applied. One owner. */
#pragma once

#include "base/arena.h"
#include "formats/backup.h"
#include "formats/backup_claim.h"
#include "store/store.h"

struct backup_restorer; /* Opaque. */

struct backup_restorer_cfg {
    const struct store_cfg *limits; /* Of the real store. */
    const struct backup_header *header;
    const struct backup_head *end; /* The file's end; when salvaging, its last intact head. */
    /* Not 0: salvage. The caller offers this many parts, and damaged or missing chunks are skipped. */
    uint64_t salvage_count;
    bool is_rewrite; /* Restore everything as new writes. For a store without replicas. */
    bool drops_dead; /* Skip tombstones and expired values. For an empty store without replicas. */
};
/* Creates a restore that the caller owns; *out is NULL on error. Copies cfg. INVALID: cfg->end is not an
 * end. NOMEM, IO, CRYPTO. */
RC backup_restorer_init(struct backup_restorer **out, const struct backup_restorer_cfg *cfg);
/* Frees *bring and sets it to NULL. Accepts NULL. */
void backup_restorer_close(struct backup_restorer **restorer);

enum backup_phase {
    BACKUP_STAGING,  /* Call backup_restorer_stage. */
    BACKUP_CHECKING, /* Call backup_restorer_step. It writes nothing yet. */
    BACKUP_CHECKED,  /* Call backup_restorer_commit. */
    BACKUP_APPLYING, /* Call backup_restorer_step. */
    BACKUP_WALLET,   /* Call backup_restorer_wallet, and then backup_restorer_resolve. */
    BACKUP_APPLIED,
};
enum backup_phase backup_restorer_phase(const struct backup_restorer *restorer);

/* ---- Staging ---- */

/* A decrypted chunk, in an arena. */
struct backup_opened {
    struct backup_head head;
    struct span tag;
    struct backup_record *records;
    size_t count;
};
/* BAD_AUTH, MALFORMED, TRUNCATED: the chunk is damaged, or belongs to another file. NOMEM. */
RC backup_open(const struct xaes_key *key, const struct backup_header *header,
               const struct backup_chunk *chunk, struct arena *arena, struct backup_opened *out);

/* The arguments that every step needs. Borrowed for the call. */
struct backup_step {
    const struct backup_wanted *wanted;
    uint64_t now_unix_ms;
};

/* Returns the number of parts that are not staged yet. The last of them is next. */
uint64_t backup_restorer_left(const struct backup_restorer *restorer);
/* Stages the next part. When salvaging, chunk is NULL for a damaged part. INVALID: the chunk is not the next
 * in the chain. QUOTA, TOO_BIG, FUTURE, MALFORMED, NOMEM: the store could not hold a record. Sets *why. */
RC backup_restorer_stage(struct backup_restorer *restorer, const struct backup_opened *chunk,
                         const struct backup_step *step, struct status *why);

/* ---- Checking and applying ---- */

/* Checks or applies one section of records. The caller holds the store's lock. After an error, which sets
 * *why, the restore must be closed. NOT_FOUND: a selection matches nothing. DENIED: the version vector was
 * shortened, so the cluster would drop restored records. UNAVAILABLE: the store was reset. Otherwise as
 * store_put and store_merge. */
RC backup_restorer_step(struct backup_restorer *restorer, struct store *s,
                        const struct backup_step *step, struct status *why);
/* Returns the greatest timestamp that the check found in the store under a selected key. */
struct store_stamp backup_restorer_newest(const struct backup_restorer *restorer);
/* Allows the writes. A selective restore skips keys that changed after `begun`. A restore that is repeated
 * with the same `begun` therefore writes each key at most once. Other restores pass no stamp. */
void backup_restorer_commit(struct backup_restorer *restorer, struct store_stamp begun);

/* One half of a wallet in the backup. Borrowed until backup_restorer_resolve. */
struct backup_wallet {
    struct store_record record;
    struct store_record private_key; /* The backup's private key for an address; else `record`. */
    bool is_private_key_wanted;
};
const struct backup_wallet *backup_restorer_wallet(const struct backup_restorer *restorer);

enum backup_resolution {
    BACKUP_WALLET_PRESENT, /* The key holds the backup's value now. */
    BACKUP_WALLET_RENAMED, /* Another wallet is live. The caller has stored the record elsewhere. */
    BACKUP_WALLET_MERGE,   /* Full restore only: the key is free, and no other wallet is live. */
};
void backup_restorer_resolve(struct backup_restorer *restorer, enum backup_resolution resolution);

/* ---- Results ---- */

/* Every selected value is counted once. The cluster's own records are not counted. */
struct backup_tally {
    uint64_t restored_count;
    uint64_t expired_count;
    uint64_t newer_count;   /* Skipped, because the store has a later write or delete. */
    uint64_t renamed_count; /* Halves of wallets that are kept under another name. */
    uint64_t missing_count; /* Of a full salvage: records of the backup that no intact chunk has. */
    uint64_t missing_chunk_count;
};
/* Complete in BACKUP_APPLIED. Borrowed until close. */
const struct backup_tally *backup_restorer_tally(const struct backup_restorer *restorer);
/* Returns the timestamp of the latest new write, or none. In BACKUP_APPLIED, a node whose version vector
 * covers it has every restored record. Borrowed until the next call. */
const struct store_stamp *backup_restorer_written(const struct backup_restorer *restorer);
/* Returns false if the store was reset after the first write. The restore must then start again. */
bool backup_restorer_is_kept(const struct backup_restorer *restorer, const struct store *s);
