/* SPDX-License-Identifier: Apache-2.0 */
/* The members that a node has admitted to replication and voting. An admission belongs to one master secret,
 * named by the hash of generation 0, the *root*. Whoever can put a secret of their own on chain is therefore
 * admitted under that secret only. Pure; the caller serializes all calls. */
#pragma once

#include "base/wallet.h"
#include "crypto/generation.h"

/* Four times the members that a node tracks. Beyond that, the least recently used admission is dropped. */
#define APPROVAL_ROLL_COUNT_MAX 1024u

/* Zero is empty. It has 64 KiB, so keep it off the stack. */
struct approval_roll {
    uint64_t turn;
    size_t count;
    struct approval_admission {
        struct wallet wallet;
        uint8_t root[GENERATION_HASH_BYTES];
        uint64_t used_turn;
    } at[APPROVAL_ROLL_COUNT_MAX];
};

/* Returns true if the member is admitted, and then counts the admission as used. A root of NULL matches any. */
bool approval_roll_has(struct approval_roll *roll, const struct wallet *wallet,
                       const uint8_t *root);
/* Admits the member. Returns false if it was admitted already. */
bool approval_roll_add(struct approval_roll *roll, const struct wallet *wallet,
                       const uint8_t root[static GENERATION_HASH_BYTES]);
/* Writes the most recently used count_max members that are admitted under the root. Returns their number. */
size_t approval_roll_list(const struct approval_roll *roll,
                          const uint8_t root[static GENERATION_HASH_BYTES], struct wallet *out,
                          size_t count_max);
/* Drops the admissions under the root, except those of `kept`. */
void approval_roll_keep(struct approval_roll *roll,
                        const uint8_t root[static GENERATION_HASH_BYTES], const struct wallet *kept,
                        size_t kept_count);
