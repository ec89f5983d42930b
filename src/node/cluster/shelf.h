/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the data of former master secrets: for each, the whole store as it was when the node
 * switched to another secret. It is used only if the node switches back to that secret. One
 * owner. */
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

/* Takes ownership of *store and sets it to NULL. A store without records, or with an empty version
 * vector, is closed. */
void shelf_put(struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES],
               struct store **store, uint64_t now_ms);
/* Returns how long ago that secret's data was set aside, or 0 if there is none. */
uint64_t shelf_age_ms(const struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES],
                      uint64_t now_ms);
/* Moves that secret's data, if any, into an empty store with its own incarnation. That store then
 * has the former store's version vector, as after a complete pull. On error `to` may hold part of
 * the data, and must be emptied. */
RC shelf_restore(struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES], struct store *to,
                 uint64_t now_unix_ms);
/* Closes stores, oldest first, until the total is at most bytes_max. Returns the bytes dropped. */
uint64_t shelf_trim(struct shelf *shelf, uint64_t bytes_max);
