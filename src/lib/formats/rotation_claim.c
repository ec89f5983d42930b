/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the texts that are signed to rotate the master secret (rotation_claim.h). */
#include "formats/rotation_claim.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"

/* Returns the new length of the text. */
static size_t grow(size_t len, int added_len) {
    ASSERT(added_len > 0 && (size_t)added_len < ROTATION_CLAIM_BYTES - len);
    return len + (size_t)added_len;
}

const char *rotation_claim_text(const struct rotation_claim *claim,
                                char text[static ROTATION_CLAIM_BYTES]) {
    static const char *const names[] = { [ROTATION_PREPARE] = "Rotate",
                                         [ROTATION_ABANDON] = "AbandonRotation",
                                         [ROTATION_SKIP] = "SkipGenerations" };
    char registry[WALLET_TEXT_BYTES];
    ASSERT(claim->entry_count >= 1 && claim->entry_count <= ROTATION_CLAIM_ENTRY_COUNT_MAX);
    size_t len = grow(0, snprintf(text, ROTATION_CLAIM_BYTES, "NovaKMS:%s:v1:%" PRIu64 ":%s",
                                  names[claim->right], claim->chain_id,
                                  wallet_format(&claim->kms_registry, registry)));
    for (size_t i = 0; i < claim->entry_count; i++) {
        const struct rotation_claim_entry *entry = &claim->entries[i];
        len = grow(len, snprintf(text + len, ROTATION_CLAIM_BYTES - len, ":generation=%" PRIu32,
                                 entry->number));
        if (claim->right != ROTATION_PREPARE) {
            char hash[HEX_TEXT_BYTES(GENERATION_HASH_BYTES)];
            hex_encode((struct span){ entry->hash, sizeof(entry->hash) }, hash);
            len = grow(len, snprintf(text + len, ROTATION_CLAIM_BYTES - len, ":hash=0x%s", hash));
        }
    }
    (void)grow(len,
               snprintf(text + len, ROTATION_CLAIM_BYTES - len, ":%" PRIu64, claim->until_unix_s));
    return text;
}
