/* SPDX-License-Identifier: Apache-2.0 */
/* Only the newest generation of the master secret, or a threshold of custodians, has authority
 * (docs/reference/security.md). Every other generation may have leaked. It derives the keys that a caller names,
 * and vouches for nothing: no member, voter set, wait for data, backup file or ciphertext.
 *
 * Pure and without state: any thread may call these functions. Arguments are borrowed for the call. */
#pragma once

#include <stdbool.h>

#include "crypto/generation.h"

/* A node's newest generation in use, from rotation_standing. */
struct adoption_standing {
    uint8_t root[GENERATION_HASH_BYTES]; /* Zero: the node has no secret. */
    uint8_t newest[GENERATION_HASH_BYTES];
    uint32_t generation;
    /* A recent read of the chain shows no child of it. Otherwise it may be retired, even if the owner has skipped
     * the child. Entries that custodians have voided (rotation_declare_final) do not count. */
    bool is_current;
    /* It is current, and no other branch that the build's pin allows has a later entry. */
    bool has_authority;
    /* The chain has halted, and its last block shows no child. That only keeps admitted members admitted. */
    bool is_last_in_halt;
    bool is_rotating; /* A successor is prepared, and not abandoned. */
    bool is_strict;   /* The build is. Only messages depend on it. */
};

/* Returns true if whoever knows the secret with that hash may speak for the cluster. */
bool adoption_has_authority(const struct adoption_standing *standing,
                            const uint8_t hash[static GENERATION_HASH_BYTES]);

/* Returns true if a build with approval may restore a backup that is encrypted under the secret with that hash.
 * is_accepted: a threshold of custodians has accepted the hash of the file's contents. */
bool adoption_accepts_file(const struct adoption_standing *standing,
                           const uint8_t hash[static GENERATION_HASH_BYTES], bool is_accepted);

/* What may have become of a named key's versions that its record lacks. */
struct adoption_history {
    bool has_loss; /* The cluster has recorded a break in its history. */
    /* The highest generation that this node uses, that the chain may list, or that the owner has skipped. */
    uint32_t highest_generation;
    bool is_ancestor[GENERATION_MAX +
                     1]; /* By number: the newest generation, or an ancestor of it. */
};

/* Returns true if a new version, whose predecessor has that generation, may have existed as another key. The caller
 * must then confirm it. For a first version, pass generation 0. */
bool adoption_may_reuse_version(const struct adoption_history *history, uint32_t generation);

/* Returns true if a ciphertext of a version above the record's newest may select its own generation, which differs
 * from that of the record's newest version. */
bool adoption_accepts_lost_version(const struct adoption_history *history,
                                   uint32_t record_generation, uint32_t generation);
