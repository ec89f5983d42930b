/* SPDX-License-Identifier: Apache-2.0 */
/* How the audit log is kept in the store: one encrypted record for each segment of a hash chain. The key of a
 * record is its application, its lane, the time of its first event, its chain and the number of that event. The
 * segments of one stream are therefore adjacent, and the oldest comes first. Private to this module. Any
 * thread; the caller must not hold the store's lock. */
#pragma once

#include "dispatch/call.h"
#include "formats/audit_log.h"
#include "store/audit.h"

#define AUDIT_KEY_STREAM_BYTES 9u
#define AUDIT_KEY_BYTES (AUDIT_KEY_STREAM_BYTES + 8 + AUDIT_ID_BYTES + 8)
/* A segment grows to this size. Only a segment with a single event is larger. */
#define AUDIT_SEGMENT_BYTES 4096u
#define AUDIT_SEGMENT_BYTES_MAX (AUDIT_SEGMENT_BYTES + DISPATCH_OLD_PATH_BYTES_MAX)

struct audit_key {
    uint8_t bytes[AUDIT_KEY_BYTES];
};
struct audit_key audit_key_of(const struct audit_head *head, uint64_t first_unix_ms);
/* Sets the fields of *out that a key has, and zeroes `end` and `hash`. Every key can be read. */
RC audit_key_read_head(const struct audit_key *key, struct audit_head *out);
static inline struct span audit_key_span(const struct audit_key *key) {
    return (struct span){ key->bytes, sizeof(key->bytes) };
}

/* A record without its value. */
struct audit_listed {
    struct audit_key key;
    uint64_t app_id;
    uint8_t lane;
    uint64_t first_unix_ms;
    uint64_t written_unix_ms;
    uint64_t position; /* In this node's log. */
    size_t bytes;      /* As the store charges them. */
};
/* Lists records in key order, a few for each hold of the store's lock. The caller sets the first four fields,
 * and zeroes the rest. */
struct audit_walk {
    struct state_store *kv;
    uint64_t now_unix_ms;
    struct span prefix;     /* Borrowed. */
    struct audit_key after; /* Zero: from the start. Otherwise it has the prefix. */
    bool is_last;
    size_t idx;
    size_t count;
    struct audit_listed listed[STATE_STORE_LIST_STEP];
};
/* Returns the next record, borrowed until the next call, or NULL at the end. */
const struct audit_listed *audit_walk_next(struct audit_walk *walk);

/* The keys of the log under one master secret. They are kept on the stack, for one round of work. */
struct audit_keys {
    const struct state_shared *shared;
    uint8_t root[KEYS_HASH_BYTES];
    struct xaes_key data_key;
    uint32_t generation; /* The newest. */
    struct named_key signer;
};
/* Derives them from the master secret with the hash `root`. NOT_FOUND, CRYPTO. Call audit_keys_close in any case. */
RC audit_keys_init(struct audit_keys *keys, const struct state_shared *shared,
                   const uint8_t root[static KEYS_HASH_BYTES]);
/* Wipes the keys. Accepts zeroed keys. */
void audit_keys_close(struct audit_keys *keys);
/* Signs a text (EIP-191) with the newest generation's statement signer. CRYPTO. */
RC audit_keys_sign(const struct audit_keys *keys, struct span text, struct eth_signature *out);

/* Decrypts and parses a segment; *out borrows from the arena. Has the errors of state_own_read and
 * audit_segment_read. */
RC audit_record_read(const struct audit_keys *keys, const struct audit_key *key,
                     uint64_t now_unix_ms, struct arena *arena, struct audit_segment *out);
