/* SPDX-License-Identifier: Apache-2.0 */
/* The node's store, protected by one lock. Critical sections are short, O(1) or O(log n):
 * encryption, decryption and random numbers stay outside, and results are copied out. Any
 * thread. */
#pragma once

#include "base/arena.h"
#include "store/store.h"

struct state_store; /* Opaque. */

/* The most keys that a list copies in one critical section. */
#define STATE_STORE_LIST_STEP 64u
/* The most critical sections of one list. */
#define STATE_STORE_LIST_STEPS_MAX 32u
/* Listeners: two for each worker. */
#define STATE_STORE_LISTENER_COUNT_MAX 32u

/* Creates a store that the caller owns; *out is NULL on error. Copies cfg. Returns the errors of
 * store_init. */
RC state_store_init(struct state_store **out, const struct store_cfg *cfg);
/* Frees *kv and sets it to NULL. Accepts NULL in *kv. No other thread may still use it. */
void state_store_close(struct state_store **kv);

/* Takes the lock and returns the store, borrowed until state_store_unlock. The same lock guards
 * state that belongs with the store, such as the replica. Handle at most 64 records or 64 KiB at a
 * time. The lock is fair: a waiting thread gets it before a thread that has just released it. */
struct store *state_store_lock(struct state_store *kv);
/* Likewise, but may overtake waiting threads, which is cheaper. For one lookup, never in a loop. */
void state_store_lock_briefly(struct state_store *kv);
/* Releases the lock. If `changed` is set, notifies the listeners, because a call may be waiting for
 * the change. */
void state_store_unlock(struct state_store *kv, bool changed);

/* With the lock held: swaps the store in use with *store, which must have the same limits. */
void state_store_exchange(struct state_store *kv, struct store **store);

/* With the lock held: notes that merging other nodes' records has advanced the log by count. */
void state_store_note_merged(struct state_store *kv, uint64_t count);
/* With the lock held: returns a number that changes whenever the log advances in any other way. */
uint64_t state_store_own_changes(const struct state_store *kv);

/* store_put and store_delete, under the lock. */
RC state_store_put(struct state_store *kv, const struct store_write *w, struct store_written *out);
RC state_store_delete(struct state_store *kv, const struct store_write *w,
                      struct store_written *out);

/* The timestamps that a caller presents for session consistency; either may be none. The greater
 * one alone would not suffice: a node that covers it may still lack the caller's own write, if
 * another node made that. */
struct state_shown {
    struct store_stamp seen;  /* The greatest that the caller has seen. */
    struct store_stamp wrote; /* The caller's own latest write. */
};

/* Returns true if the store covers both. `seen` may also be the timestamp of a restored record. The
 * caller holds the lock. */
bool state_shown_is_known(const struct state_shown *shown, const struct store *store);
/* Returns the greater of the two. */
static inline const struct store_stamp *state_shown_max(const struct state_shown *shown) {
    return store_stamp_compare(&shown->wrote, &shown->seen) > 0 ? &shown->wrote : &shown->seen;
}

struct state_store_query {
    uint64_t app_id;
    struct span key;
    uint64_t now_unix_ms;
    struct state_shown shown;    /* The store must cover these. */
    size_t ciphertext_bytes_max; /* A longer value is not copied. */
};

struct state_store_value {
    uint8_t *ciphertext; /* In the arena; the caller may decrypt it in place. */
    size_t ciphertext_len;
    struct store_stamp stamp; /* Of the value, or of the dead record behind NOT_FOUND; or none. */
    uint64_t expires_unix_ms;
};

/* Copies a live value into the arena. AGAIN: `shown` is not covered yet. QUOTA: the value is over
 * ciphertext_bytes_max; ciphertext_len and stamp are set. NOT_FOUND, NOMEM. */
RC state_store_get(struct state_store *kv, const struct state_store_query *query,
                   struct arena *arena, struct state_store_value *out);

/* Returns true if the key has a live value. */
bool state_store_holds(struct state_store *kv, uint64_t app_id, struct span key,
                       uint64_t now_unix_ms);

struct state_store_range {
    uint64_t app_id;
    struct span prefix;
    struct span after;
    uint64_t now_unix_ms;
    uint32_t limit;
    struct state_shown shown;
    bool skips_expiring; /* Leaves out records with an expiry. Only the last page is then empty. */
};

struct state_store_entry {
    uint8_t *key; /* In the arena. */
    size_t key_len;
    size_t ciphertext_len;
    struct store_stamp stamp;
    uint64_t expires_unix_ms;
};

struct state_store_page {
    struct state_store_entry *entries; /* In the arena, in key order. */
    uint32_t count;
    bool more;              /* Call again with after = next_after. A page may be short. */
    struct span next_after; /* In the arena. */
};

/* Copies one page of live keys into the arena. AGAIN when `shown` is not covered yet, INVALID as
 * store_list, NOMEM. */
RC state_store_list(struct state_store *kv, const struct state_store_range *range,
                    struct arena *arena, struct state_store_page *out);

/* Returns true if this node covers the caller's timestamps. */
bool state_store_covers(struct state_store *kv, const struct state_shown *shown);

/* Registers changed(ctx), which runs after the store may have changed, on the thread that changed
 * it and outside the lock. It may take the lock briefly and signal a worker, and must be fast if no
 * call waits. Add listeners before threads start. QUOTA over STATE_STORE_LISTENER_COUNT_MAX. */
RC state_store_listen(struct state_store *kv, void (*changed)(void *ctx), void *ctx);

void state_store_stats(struct state_store *kv, struct store_stats *out);
/* Copies the id of the store's incarnation. */
void state_store_writer(struct state_store *kv, uint8_t out[static STORE_WRITER_BYTES]);
/* Returns the store's configuration. Borrowed. */
const struct store_cfg *state_store_cfg(const struct state_store *kv);
