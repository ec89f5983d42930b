/* SPDX-License-Identifier: Apache-2.0 */
/* Which instances of the KMS's app were heard lately, of those that the registry lists: each start of
 * a node is one, and the registry does not know that it has ended. Time is monotonic milliseconds.
 * One owner, or its lock. */
#pragma once

#include "base/auth_table.h"
#include "registry/registry.h"

/* Whoever has not been heard for so long is silent. */
#define REGISTRY_SILENT_MS 600000u
#define REGISTRY_SILENT_COUNT_MAX 32

/* Embedded; zero is closed. */
struct registry_living {
    struct auth_table table;
    struct auth_list heard; /* By when, oldest first. */
    uint64_t since_ms;
};

/* NOMEM. */
RC registry_living_init(struct registry_living *living,
                        const uint8_t hash_key[static SIPHASH_KEY_BYTES], uint64_t now_ms);
/* Accepts a closed one. */
void registry_living_close(struct registry_living *living);
void registry_living_hear(struct registry_living *living, const struct wallet *wallet,
                          uint64_t now_ms);
bool registry_living_is_heard(const struct registry_living *living, const struct wallet *wallet,
                              uint64_t now_ms);

/* Listed, and not heard for REGISTRY_SILENT_MS: an operator should stop them on chain. */
struct registry_silent {
    size_t count; /* All of them, */
    size_t at_count;
    struct registry_silent_instance {
        uint64_t id;
        struct wallet wallet;
    } at[REGISTRY_SILENT_COUNT_MAX]; /* and some, those registered first. */
};
/* Who was registered less than REGISTRY_SILENT_MS before unix_ms may still be starting; and nobody is
 * silent before the living were listened to for as long. */
void registry_living_find_silent(const struct registry_living *living,
                                 const struct registry_listing *listing, uint64_t now_ms,
                                 uint64_t unix_ms, struct registry_silent *out);
