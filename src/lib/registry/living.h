/* SPDX-License-Identifier: Apache-2.0 */
/* Records when each instance of the KMS app was last heard from. Every start of a node registers
 * an instance, and the registry does not learn when that node exits. Times are monotonic
 * milliseconds. One owner thread, or the owner's lock. */
#pragma once

#include "auth_base/table.h"
#include "registry/registry.h"

/* An instance that has not been heard from for this long is silent. */
#define REGISTRY_SILENT_MS 600000u
#define REGISTRY_SILENT_COUNT_MAX 32

/* Embed it in its owner. Zeroed means closed. */
struct registry_living {
    struct auth_table table;
    struct auth_list heard; /* Least recently heard first. */
    uint64_t since_ms;
};

/* Starts listening at now_ms. hash_key must be random. NOMEM. */
RC registry_living_init(struct registry_living *living,
                        const uint8_t hash_key[static SIPHASH_KEY_BYTES], uint64_t now_ms);
/* Frees the table. Accepts a closed struct. */
void registry_living_close(struct registry_living *living);
void registry_living_hear(struct registry_living *living, const struct wallet *wallet,
                          uint64_t now_ms);
bool registry_living_is_heard(const struct registry_living *living, const struct wallet *wallet,
                              uint64_t now_ms);

/* Listed instances that are silent. An operator should stop them on chain. */
struct registry_silent {
    size_t count; /* The total. */
    size_t at_count;
    struct registry_silent_instance {
        uint64_t id;
        struct wallet wallet;
    } at[REGISTRY_SILENT_COUNT_MAX]; /* The earliest registered of them. */
};
/* Finds the silent instances of a listing. Skips those registered less than REGISTRY_SILENT_MS
 * before unix_ms, which may still be starting. Reports none until this node has listened for
 * that long. */
void registry_living_find_silent(const struct registry_living *living,
                                 const struct registry_listing *listing, uint64_t now_ms,
                                 uint64_t unix_ms, struct registry_silent *out);
