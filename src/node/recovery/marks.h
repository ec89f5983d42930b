/* SPDX-License-Identifier: Apache-2.0 */
/* Which custodians have fetched their shares: records of the replicated store, sealed as all are, so that
 * every node knows. They go with the data of their secret, and count for one list of custodians, as another
 * list makes other shares. Any thread. */
#pragma once

#include "keys/custodians.h"
#include "service/kms_methods.h"

struct marks {
    const struct service_shared *shared;
    const struct custodians *custodians;
    uint64_t now_unix_ms;
};

/* A bit for each custodian who has, from 0. */
uint32_t marks_read(const struct marks *marks);
/* Notes it of custodian `number` (from 1), under the secret with that hash, which is in use. What
 * service_kv_put says; CRYPTO. */
RC marks_set(const struct marks *marks, const uint8_t secret_hash[static KEYS_HASH_BYTES],
             uint32_t number);
