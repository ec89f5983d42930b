/* SPDX-License-Identifier: Apache-2.0 */
/* Records that the takeover writes into the replicated store, so that any node can go on with it: ordinary
 * ones, sealed as all are. One owner thread. */
#pragma once

#include "service/kms_methods.h"

struct takeover_kept {
    const struct service_shared *shared; /* Lent, as keys. */
    struct keys_apps *keys;
    struct arena arena; /* What is given lies here. */
    /* When this round began, which is the date of all that it writes: should this node stop in the middle and
     * go on after others took its place, what it writes then is older than what applications have written. */
    uint64_t now_unix_ms;
    struct store_stamp last; /* Of the latest write. */
};

struct takeover_write {
    uint64_t app_id;
    struct span key;
    struct span value;
    uint64_t ttl_ms; /* 0: for ever. */
    bool is_first;   /* Only if nothing of the key is here, nor was deleted lately. */
};
/* Writes regardless of the app's quota, as a restore does. Returns the errors of store_put, with a message;
 * EXISTS if is_first does not hold; CRYPTO, NOMEM. */
RC takeover_kept_put(struct takeover_kept *kept, const struct takeover_write *write,
                     struct status *why);
/* Gives *value. NOT_FOUND, BAD_AUTH, TRUNCATED, CRYPTO, NOMEM. */
RC takeover_kept_get(struct takeover_kept *kept, uint64_t app_id, struct span key,
                     struct span *value);
/* What store_delete says. */
RC takeover_kept_delete(struct takeover_kept *kept, uint64_t app_id, struct span key);
