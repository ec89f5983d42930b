/* SPDX-License-Identifier: Apache-2.0 */
/* Small records that the cluster keeps about itself, in the namespace AUTH_APP_ID_CLUSTER. They are
 * encrypted and replicated like the values of applications, so every node has them. Any thread; the
 * caller must not hold the store's lock. */
#pragma once

#include "base/record.h"
#include "crypto/random.h"
#include "state/shared.h"

#define STATE_OWN_VALUE_BYTES_MAX 128

struct state_own {
    const struct state_shared *shared;
    const uint8_t *secret_hash; /* Of the master secret in use: KEYS_HASH_BYTES. */
    uint64_t now_unix_ms;
};

/* Writes a value of at most STATE_OWN_VALUE_BYTES_MAX bytes. The applications' quotas do not apply.
 * Returns the errors of store_put; NOT_FOUND for an unknown secret; CRYPTO, IO. */
RC state_own_put(const struct state_own *own, struct span key, struct span value);

struct state_own_write {
    struct span key;
    struct span value;
    uint64_t ttl_ms; /* 0: the record does not expire. */
};
/* Like state_own_put, for a thread that does not take part in a change of the master secret. Also AGAIN: the
 * store holds another secret's data. Sets *stamp on success. */
RC state_own_write(const struct state_own *own, const struct state_own_write *write,
                   struct store_stamp *stamp);
/* The same in another namespace of the cluster. */
RC state_own_write_in(const struct state_own *own, uint64_t namespace_id,
                      const struct state_own_write *write, struct store_stamp *stamp);

/* Reads a value; *value lives in the arena. NOT_FOUND, BAD_AUTH, TRUNCATED, CRYPTO, NOMEM. */
RC state_own_get(const struct state_own *own, struct span key, struct arena *arena,
                 struct span *value);
/* Derives a namespace's data key from the master secret with that hash. The caller closes *out after a
 * success. NOT_FOUND, CRYPTO. */
RC state_own_key(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                 uint64_t namespace_id, struct xaes_key *out);
/* Like state_own_get, for a record of any namespace whose data key the caller has. */
RC state_own_read(struct state_store *kv, const struct stored_value *seal, uint64_t now_unix_ms,
                  struct arena *arena, struct span *value);
/* Returns the time at which a record was written, or 0 if it cannot be read. */
uint64_t state_own_written_unix_ms(const struct state_own *own, struct span key);
