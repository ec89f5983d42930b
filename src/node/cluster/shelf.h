/* SPDX-License-Identifier: Apache-2.0 */
/* The data that was written under former master secrets: for each a whole store, as it was when the
 * node changed to another secret. It is of use only when that secret comes back. One owner. */
#pragma once

#include "bootstrap/bootstrap.h"
#include "keys/ring.h"
#include "store/store.h"

#define SHELF_COUNT_MAX BOOTSTRAP_FORMER_COUNT_MAX

/* Embedded; zero is empty. */
struct shelf {
    struct shelved {
        uint8_t hash[KEYS_HASH_BYTES]; /* Of the secret. */
        struct store *store;
        uint64_t bytes;
        uint64_t at_ms;    /* Monotonic: when it was set aside. */
    } at[SHELF_COUNT_MAX]; /* Oldest first. */
    size_t count;
};

/* Closes all stores. */
void shelf_close(struct shelf *shelf);

/* Takes *store, and sets it to NULL. One without records, or that knows nothing, is closed. */
void shelf_put(struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES],
               struct store **store, uint64_t now_ms);
/* How long ago what was written under that secret was set aside; 0: there is none. */
uint64_t shelf_age_ms(const struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES],
                      uint64_t now_ms);
/* Brings what was written under that secret to an empty store with a writer of its own, which then
 * knows all that the former one knew, as if it had pulled from that to the end; and forgets it here.
 * Does nothing when there is none. On error `to` may hold a part: it is to be emptied. */
RC shelf_restore(struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES], struct store *to,
                 uint64_t now_unix_ms);
/* Closes stores, the oldest first, until all have at most bytes_max together. Gives the bytes that
 * were dropped. */
uint64_t shelf_trim(struct shelf *shelf, uint64_t bytes_max);
