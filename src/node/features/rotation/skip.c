/* SPDX-License-Identifier: Apache-2.0 */
/* The owner's skips. A strict production build has strict_only.c instead. */
#include <inttypes.h>

#include "base/log.h"
#include "features/rotation/internal.h"

/* Skips all entries or none. Sets bit i of *skipped if entry i was not skipped before. */
static RC skip_all(struct rotation *r, const struct rotation_claim *claim, uint32_t *skipped,
                   struct status *why) {
    for (size_t i = 0; i < claim->entry_count; i++) {
        const struct rotation_claim_entry *entry = &claim->entries[i];
        if (entry->number > r->chain.count ||
            !generation_hash_equal(r->chain.at[entry->number - 1].hash, entry->hash)) {
            return rotation_skip(r, entry->number, entry->hash, why); /* Only explains. */
        }
    }
    for (size_t i = 0; i < claim->entry_count; i++) {
        const struct rotation_claim_entry *entry = &claim->entries[i];
        *skipped |= r->own.is_skipped[entry->number] ? 0 : 1U << i;
        TRY(rotation_skip(r, entry->number, entry->hash, why));
    }
    return OK;
}

RC rotator_locked_skip(struct rotator *self, const struct rotation_claim *claim,
                       struct status *why) {
    struct rotation *r = rotator_locked_open(self);
    const struct wallet owner = { 0 };
    uint32_t skipped = 0;
    if (r == NULL) {
        return FAIL(why, UNAVAILABLE, "this node does not hold the master secret");
    }
    const struct rc rc = skip_all(r, claim, &skipped, why);
    keys_rotation_unlock(self->cfg.shared->keys, r);
    for (size_t i = 0; i < claim->entry_count; i++) {
        if ((skipped >> i & 1U) != 0) {
            /* Event rotation.skipped: The owner skipped an entry on chain. */
            LOG(WARN, "rotation.skipped", "generation=%" PRIu32, claim->entries[i].number);
            rotator_audit(self, AUDIT_ROTATION_SKIPPED, &owner, claim->entries[i].number,
                          claim->entries[i].hash);
        }
    }
    rotator_locked_publish(self);
    return rc;
}
