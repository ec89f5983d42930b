/* SPDX-License-Identifier: Apache-2.0 */
/* The texts that are signed to take and to restore a backup. Each is a one-line personal message
 * (EIP-191); see docs/reference/permissions.md. novakmsctl builds a text to sign it, and the node builds
 * the same text to verify the signature. Pure, any thread. */
#pragma once

#include "base/wallet.h"
#include "formats/backup.h"

#define BACKUP_HOLD_BYTES 16

enum backup_right {
    BACKUP_TAKE,
    BACKUP_RESTORE_1, /* Deprecated: it names only the file's id and the application. */
    BACKUP_RESTORE,
};

/* What to restore. It must be the same in every call for one restore. */
struct backup_wanted {
    bool is_all; /* Otherwise the following records of one application: */
    uint64_t app_id;
    const struct span *keys;
    size_t key_count;
    struct span prefix; /* Selects in addition to `keys`. With neither, all keys are selected. */
};

/* What a restore signature covers. */
struct backup_terms {
    uint8_t id[BACKUP_ID_BYTES];     /* The file's id. Only for BACKUP_RESTORE_1. */
    uint8_t file[BACKUP_HASH_BYTES]; /* The hash of the header and the last head. */
    uint64_t taken_unix_s;           /* This and the two counts are from that head. */
    uint64_t app_count;
    uint64_t record_count;
    uint64_t app_id;  /* 0: a full restore. */
    size_t key_count; /* Of a selective restore, like the next two. */
    bool has_prefix;
    uint8_t selection[BACKUP_HASH_BYTES];
    uint8_t hold[BACKUP_HOLD_BYTES]; /* For a full restore: the id of the data loss. */
    bool has_more;                   /* For a full restore: another file follows. */
    uint32_t earlier_count;          /* For a full restore: the files before this one. */
    bool is_salvage;
    uint64_t nonce;
};
/* Sets id and file from the file's header and its last head, as it is in the file. TOO_BIG, CRYPTO. */
RC backup_terms_set_file(struct backup_terms *terms, const struct backup_header *header,
                         struct span end);
/* Sets app_id and the selection. TOO_BIG if a key or the prefix is longer than any key. CRYPTO. */
RC backup_terms_select(struct backup_terms *terms, const struct backup_wanted *wanted);

/* The files of one full restore. Zero: none yet. */
struct backup_series {
    uint8_t history[BACKUP_HISTORY_BYTES];
    uint64_t oldest_unix_ms;
    uint64_t newest_unix_ms;
    uint64_t merged_count; /* On a node: the files that are complete. */
};
/* Adds a file with that date, if it can be merged with the others by timestamp: it is of their history, and
 * the newest file still has the tombstone of every key that was deleted after the oldest. Otherwise DENIED,
 * with FAILED_PRECONDITION in *why. */
RC backup_series_add(struct backup_series *series, const struct backup_header *header,
                     uint64_t unix_ms, uint64_t retention_ms, struct status *why);

/* What is signed. */
struct backup_claim {
    enum backup_right right;
    uint64_t chain_id;
    struct wallet kms_registry;
    struct backup_terms terms; /* Of a restore. */
    uint64_t until_unix_s;
};
#define BACKUP_CLAIM_BYTES 512
/* Writes the text and a NUL. Returns text. */
const char *backup_claim_text(const struct backup_claim *claim,
                              char text[static BACKUP_CLAIM_BYTES]);
