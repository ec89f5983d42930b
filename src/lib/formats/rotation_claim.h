/* SPDX-License-Identifier: Apache-2.0 */
/* The texts that KMSRegistry's owner signs to rotate the master secret. Each is a one-line personal
 * message (EIP-191); docs/reference/permissions.md lists them. novakmsctl builds a text to sign it, and the
 * node builds the same text to verify the signature. Pure, any thread. */
#pragma once

#include "base/wallet.h"
#include "crypto/generation.h"

/* The most entries that one signature can skip. */
#define ROTATION_CLAIM_ENTRY_COUNT_MAX 16u

enum rotation_right { ROTATION_PREPARE, ROTATION_ABANDON, ROTATION_SKIP };

struct rotation_claim_entry {
    uint32_t number;
    uint8_t hash[GENERATION_HASH_BYTES]; /* Unused for ROTATION_PREPARE. */
};

/* What is signed. */
struct rotation_claim {
    enum rotation_right right;
    uint64_t chain_id;
    struct wallet kms_registry;
    size_t entry_count; /* 1, or up to ROTATION_CLAIM_ENTRY_COUNT_MAX for ROTATION_SKIP. */
    struct rotation_claim_entry entries[ROTATION_CLAIM_ENTRY_COUNT_MAX];
    uint64_t until_unix_s;
};

#define ROTATION_CLAIM_BYTES 1792
/* Writes the text and a NUL. Returns text. */
const char *rotation_claim_text(const struct rotation_claim *claim,
                                char text[static ROTATION_CLAIM_BYTES]);
