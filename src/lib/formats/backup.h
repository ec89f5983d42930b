/* SPDX-License-Identifier: Apache-2.0 */
/* The encoding of backup files. docs/reference/recovery-formats.md specifies it.
 *
 * A backup is a header followed by chunks. The node encrypts each chunk, so the file can be kept on
 * untrusted storage. Each file has its own key, derived from a generation of the master secret and
 * a random id (backup_key_derive). A chunk has an encrypted head and an encrypted body of records. Each head
 * contains the tag of the previous head. A final chunk without a body marks the file as complete,
 * and gives its date and record counts.
 *
 * The node fills chunks from its change log in short critical sections, as it does for pulls
 * (node/features/backup/take.h). The last head is the cursor from which it continues. The file ends at the
 * end of the log, so it holds the whole store as of that moment despite concurrent writes. A key
 * that changed after it was read appears again in a later chunk.
 *
 * A restore reads the chunks from last to first, and writes nothing until all are verified
 * (node/features/backup/restorer.h). A development node keeps its data in a file of the same format.
 *
 * Pure, any thread. Programs without the key can read headers and frames. */
#pragma once

#include "base/bytes.h"
#include "base/record.h"
#include "base/status.h"
#include "crypto/xaes.h"

/* Version 1 holds live values only. Version 2 holds replicated records with their timestamps, and its
 * header names the history of the data. */
#define BACKUP_VERSION_1 1u
#define BACKUP_VERSION_2 2u
#define BACKUP_HISTORY_BYTES 16
/* The first bytes of a history, which a lost majority does not change. Files that share them can be merged. */
#define BACKUP_HISTORY_STEM_BYTES 10u
#define BACKUP_ID_BYTES 32
#define BACKUP_HASH_BYTES 32
#define BACKUP_WRITER_BYTES 16

/* ---- The header ---- */

#define BACKUP_HEADER_1_BYTES (16 + BACKUP_ID_BYTES + BACKUP_HASH_BYTES)
#define BACKUP_HEADER_BYTES_MAX (BACKUP_HEADER_1_BYTES + BACKUP_HISTORY_BYTES + 1)

/* The start of a file. It is not encrypted, but every head authenticates it. */
struct backup_header {
    uint16_t version;                       /* BACKUP_VERSION_1 or BACKUP_VERSION_2. */
    uint8_t id[BACKUP_ID_BYTES];            /* Random. */
    uint8_t secret_hash[BACKUP_HASH_BYTES]; /* Of the generation that encrypts the file. */
    /* Version 2 only; zero in version 1. */
    uint8_t
        history[BACKUP_HISTORY_BYTES]; /* Changes when the cluster loses its data. Zero: unknown. */
    bool is_unproven; /* The node did not prove that it had every acknowledged QUORUM write. */
};
static inline bool backup_history_is_known(const uint8_t history[static BACKUP_HISTORY_BYTES]) {
    static const uint8_t zero[BACKUP_HISTORY_BYTES] = { 0 };
    return !span_equal((struct span){ history, sizeof(zero) }, (struct span){ zero, sizeof(zero) });
}
/* Returns the length of the header in the file. */
size_t backup_header_len(const struct backup_header *header);
/* Encodes the header into out, and returns the bytes used. */
struct span backup_header_write(const struct backup_header *header,
                                uint8_t out[static BACKUP_HEADER_BYTES_MAX]);
/* Reads the header from the start of a file, and ignores what follows. MALFORMED, with a message that
 * begins with a verb: "is not a backup of Nova KMS". */
RC backup_header_read(struct span file, struct backup_header *out, struct status *why);

/* Derives a file's key from its id and the 32 bytes of its generation's secret. *out must be in locked memory
 * or on a stack that is wiped. The caller calls xaes_key_close. CRYPTO. */
RC backup_key_derive(struct span secret, struct span id, struct xaes_key *out);

/* ---- Chunks ---- */

#define BACKUP_HEAD_PLAIN_BYTES (8 + 1 + XAES_TAG_BYTES + BACKUP_WRITER_BYTES + 6 * 8)
/* What encryption adds: the nonce before the ciphertext and the tag after it. */
#define BACKUP_SEAL_BYTES (XAES_NONCE_BYTES + XAES_TAG_BYTES)
#define BACKUP_HEAD_BYTES (BACKUP_HEAD_PLAIN_BYTES + BACKUP_SEAL_BYTES)
/* A frame is the body's length followed by the head. */
#define BACKUP_FRAME_BYTES (4 + BACKUP_HEAD_BYTES)
/* Limit of an encrypted body; a longer one means damage. A chunk normally holds at most about 100
 * KiB, or a single record. */
#define BACKUP_BODY_BYTES_MAX ((size_t)64 * 1024 * 1024)

struct backup_head {
    uint64_t number; /* From 0. */
    /* Some records changed after the backup began, so their keys may also be in an earlier
     * chunk. */
    bool is_late;
    bool is_end;                         /* There is no body, and nothing follows. */
    uint8_t previous[XAES_TAG_BYTES];    /* Tag of the previous head; zero for the first. */
    uint8_t writer[BACKUP_WRITER_BYTES]; /* The incarnation whose log was read. */
    uint64_t next;                       /* The log position reached. */
    uint64_t last;                       /* The end of the log when the backup began. */
    uint64_t begun_unix_ms;
    uint64_t unix_ms;   /* When the chunk was read. */
    uint64_t app_count; /* This and record_count: the node's totals at that time. */
    uint64_t record_count;
};

/* An encrypted chunk. The spans are borrowed. */
struct backup_chunk {
    struct span head; /* BACKUP_HEAD_BYTES */
    struct span body; /* Empty in the final chunk. */
};
/* Reads the next chunk. TRUNCATED: it is incomplete. TOO_BIG: the file is damaged. */
RC backup_chunk_read(struct reader *r, struct backup_chunk *out);
/* Writes the frame that precedes a body. */
void backup_frame_write(struct span head, size_t body_len, uint8_t out[static BACKUP_FRAME_BYTES]);
/* Returns the head's tag, which the next head repeats. */
static inline const uint8_t *backup_head_tag(struct span head) {
    return head.ptr + head.len - XAES_TAG_BYTES;
}

/* How far a file has been written or read. Zero is its start. */
struct backup_position {
    bool has_head;
    struct backup_head head;     /* The head of the last chunk. */
    uint8_t tag[XAES_TAG_BYTES]; /* That head's tag. */
};
static inline void backup_position_set(struct backup_position *position,
                                       const struct backup_head *head, struct span encrypted_head) {
    position->has_head = true;
    position->head = *head;
    memcpy(position->tag, backup_head_tag(encrypted_head), sizeof(position->tag));
}
/* Returns the number of chunks before the position. */
static inline uint64_t backup_position_count(const struct backup_position *position) {
    return position->has_head ? position->head.number + 1 : 0;
}

/* Encrypts a head with a random nonce. IO. */
RC backup_head_seal(const struct xaes_key *key, const struct backup_header *header,
                    const struct backup_head *head, uint8_t out[static BACKUP_HEAD_BYTES]);
/* Decrypts a head. BAD_AUTH: it belongs to another file, or was modified. TRUNCATED, MALFORMED. */
RC backup_head_open(const struct xaes_key *key, const struct backup_header *header,
                    struct span ciphertext, struct backup_head *out);
/* Encrypts a body, with its encrypted head as associated data. out has plain.len +
 * BACKUP_SEAL_BYTES bytes. IO. */
RC backup_body_seal(const struct xaes_key *key, struct span head, struct span plain, uint8_t *out);
/* Decrypts a body into out, which is as large as the body. *plain points into out. BAD_AUTH,
 * TRUNCATED. */
RC backup_body_open(const struct xaes_key *key, const struct backup_chunk *chunk, uint8_t *out,
                    struct span *plain);

/* ---- Records ---- */

/* The largest size of a record without its key and value, in any version. */
#define BACKUP_RECORD_BYTES_MAX (2 + 4 + 8 + 8 + 1 + 2 * (8 + STORE_WRITER_BYTES))

struct backup_record {
    uint64_t app_id;
    struct span key;
    struct span
        ciphertext; /* Encrypted, as in the store. Empty: the key was deleted or has expired. */
    uint64_t expires_unix_ms; /* 0: never. In version 2 it follows from stamp and ttl_ms. */
    /* Version 2 only, as in struct store_remote; zero in version 1. */
    struct store_stamp stamp;
    struct store_stamp replaced;
    uint64_t ttl_ms;
    bool tombstone;
};
/* Returns the number of bytes that backup_record_write writes. */
size_t backup_record_len(uint16_t version, const struct backup_record *record);
/* TOO_BIG if the record does not fit; then nothing is written. */
RC backup_record_write(struct writer *w, uint16_t version, const struct backup_record *record);
/* *out borrows from the reader. TRUNCATED, MALFORMED. */
RC backup_record_read(struct reader *r, uint16_t version, struct backup_record *out);
