/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the takeover's records in the replicated store, so that any new node can
 * continue the takeover. They are ordinary records, encrypted like all others. One owner thread. */
#pragma once

#include "dispatch/call.h"

struct takeover_stored_records {
    const struct state_shared *shared; /* Borrowed, like keys. */
    struct keys_apps *keys;
    struct arena arena; /* Holds the returned values. */
    /* The start of this round, which is the timestamp of everything that the round writes. If
     * this node stalls and resumes after another node has taken its place, its late writes are
     * older than those of applications. */
    uint64_t now_unix_ms;
    struct store_stamp last; /* The timestamp of the latest write. */
};

struct takeover_write {
    uint64_t app_id;
    struct span key;
    struct span value;
    uint64_t ttl_ms; /* 0: no expiry. */
    bool is_first;   /* Write only if the key has neither a value nor a tombstone. */
};
/* Writes regardless of the app's quota, as a restore does. Returns the errors of store_put, with a message;
 * EXISTS if is_first does not hold; CRYPTO, NOMEM. */
RC takeover_stored_records_put(struct takeover_stored_records *stored_records,
                               const struct takeover_write *write, struct status *why);
/* Decrypts the key's value into stored_records->arena. NOT_FOUND, BAD_AUTH, TRUNCATED, CRYPTO, NOMEM. */
RC takeover_stored_records_get(struct takeover_stored_records *stored_records, uint64_t app_id,
                               struct span key, struct span *value);
/* Deletes the key. Returns the errors of store_delete. */
RC takeover_stored_records_delete(struct takeover_stored_records *stored_records, uint64_t app_id,
                                  struct span key);
