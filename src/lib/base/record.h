/* SPDX-License-Identifier: Apache-2.0 */
/* The limits and the timestamp of a record in the key-value store (core/store). They are defined here
 * because clients apply the same limits, and read backup files that contain timestamps. Any thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* The longest time to live: 10 years. */
#define RECORD_TTL_MS_MAX (UINT64_C(3653) * 24 * 3600 * 1000)
/* Keys with this prefix hold the wallets that applications generate. A wallet cannot be generated
 * again, so it is never overwritten. */
#define RECORD_WALLET_PREFIX "wallet/eth/app/"

/* An application's named keys and secrets are stored in a second, internal namespace. Its id is the
 * application's with these bits set. The registry numbers applications from 1, so no caller has such an id,
 * and older releases replicate the namespace like any other. */
#define RECORD_INTERNAL_BITS (UINT64_C(6) << 61)
static inline bool record_has_internal(uint64_t app_id) {
    return app_id >> 61 == 0;
}
static inline bool record_is_internal(uint64_t namespace_id) {
    return record_has_internal(namespace_id ^ RECORD_INTERNAL_BITS);
}
/* Requires record_has_internal. */
static inline uint64_t record_internal_id(uint64_t app_id) {
    return app_id | RECORD_INTERNAL_BITS;
}

#define STORE_KEY_BYTES_MAX 1024
#define STORE_WRITER_BYTES 16
/* The low 16 bits of the clock count writes within a millisecond. An overflow carries into the next. */
#define STORE_HLC_LOGICAL_BITS 16
/* The latest time that fits in 48 bits of milliseconds: the year 10889. */
#define STORE_UNIX_MS_MAX ((UINT64_C(1) << 48) - 1)

/* A hybrid logical clock (HLC) timestamp. An hlc of 0 means "no timestamp"; no write has it. */
struct store_stamp {
    uint64_t hlc; /* Unix milliseconds << 16 | counter. */
    /* The incarnation that made the write: a random id that a node draws each time it starts. */
    uint8_t writer[STORE_WRITER_BYTES];
};

#define STORE_STAMP_NONE ((struct store_stamp){ 0 })

static inline bool store_stamp_is_none(const struct store_stamp *s) {
    return s->hlc == 0;
}
static inline uint64_t store_stamp_unix_ms(const struct store_stamp *s) {
    return s->hlc >> STORE_HLC_LOGICAL_BITS;
}
