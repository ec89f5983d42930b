/* SPDX-License-Identifier: Apache-2.0 */
/* Validates the fields of requests. Each check returns true, or returns false and sets *why to a
 * status code and a message that names the field and its allowed values. Any thread, except that a
 * function with a worker runs on that worker's thread. */
#pragma once

#include "dispatch/call.h"

static inline struct span dispatch_span(ProtobufCBinaryData data) {
    return (struct span){ data.data, data.len };
}
/* Borrows bytes as a field of a message, which only reads them. */
static inline ProtobufCBinaryData dispatch_bytes(struct span bytes) {
    return (ProtobufCBinaryData){ bytes.len, (uint8_t *)(uintptr_t)bytes.ptr };
}

/* Checks path, context, length, kdf and generation against the worker's limits. */
bool dispatch_check_derive(const struct dispatch_worker *worker,
                           const Novakms__V1__DeriveRequest *in, struct status *why);
/* 1 to STORE_KEY_BYTES_MAX bytes. */
bool dispatch_check_generation(uint32_t generation, struct status *why);
/* UNAVAILABLE unless this node uses the generation, so that the client tries another node. */
bool dispatch_check_in_use(const struct dispatch_worker *worker, uint32_t generation,
                           struct status *why);
bool dispatch_check_key(struct span key, struct status *why);
/* A value has at most value_bytes_max bytes. A TTL is at most STORE_TTL_MS_MAX; 0 means no
 * expiry. */
bool dispatch_check_value(struct span value, uint64_t value_bytes_max, struct status *why);
bool dispatch_check_ttl(uint64_t ttl_ms, struct status *why);
/* Checks that the durability is a known value, and that the cluster has enough members for it. */
bool dispatch_check_durability(const struct dispatch_worker *worker,
                               Novakms__V1__Durability durability, struct status *why);
/* 1 to DISPATCH_BATCH_COUNT_MAX. */
bool dispatch_check_batch(const char *field, size_t count, struct status *why);

struct dispatch_stamp_cfg {
    uint64_t now_unix_ms;
    uint64_t skew_max_ms;
};
/* Checks the timestamp in the named field and copies it to *out. NULL means no timestamp. */
bool dispatch_check_stamp(const char *field, const Novakms__V1__Stamp *stamp,
                          const struct dispatch_stamp_cfg *cfg, struct store_stamp *out,
                          struct status *why);

/* Notes that a QUORUM write waits for acknowledgements, for dispatch_check_durability. The caller holds the
 * store's lock. */
void dispatch_note_awaited(struct dispatch_worker *worker, const struct store *store,
                           const struct store_stamp *stamp);
