/* SPDX-License-Identifier: Apache-2.0 */
/* Records which custodians have fetched their shares. The marks are ordinary encrypted records in
 * the replicated store, so every node has them. They belong to the data of one master secret and to
 * one list of custodians, because another list has other shares. Any thread. */
#pragma once

#include "keys/custodians.h"
#include "service/kms_methods.h"

struct marks {
    const struct service_shared *shared;
    const struct custodians *custodians;
    uint64_t now_unix_ms;
};

/* Returns a mask in which bit i is set if custodian i + 1 has fetched their share. */
uint32_t marks_read(const struct marks *marks);
/* Marks custodian `number` (from 1). secret_hash identifies the current master secret. Returns the
 * errors of service_own_put. */
RC marks_set(const struct marks *marks, const uint8_t secret_hash[static KEYS_HASH_BYTES],
             uint32_t number);
