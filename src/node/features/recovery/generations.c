/* SPDX-License-Identifier: Apache-2.0 */
/* Connects recovery to core/rotation: reads which generations the node has or lacks, and adds those that
 * custodians have recovered. */
#include "keys/generations.h"

#include "crypto/keccak.h"
#include "features/recovery/internal.h"

/* ---- Reading ---- */

/* Returns NULL, without the lock, if there is no secret or no memory. */
static struct rotation *lock(const struct recovery *r, const uint8_t *root) {
    return is_set(root, KEYS_HASH_BYTES) ? keys_rotation_lock(r->cfg.shared->keys, root) : NULL;
}

void recovery_read_generations(const struct recovery *r, const uint8_t root[static KEYS_HASH_BYTES],
                               struct recovery_generations *out) {
    *out = (struct recovery_generations){ .is_strict = r->cfg.custodians.is_strict };
    memcpy(out->newest_hash, root, KEYS_HASH_BYTES);
    const struct rotation *rotation = lock(r, root);
    if (rotation == NULL) {
        return;
    }
    const struct rotation_held *pending = rotation_pending(rotation);
    out->has_chain = rotation->has_chain;
    out->lacks_pin = !rotation_has_pin(rotation);
    out->keeps_branch = rotation_keeps_branch(rotation);
    out->newest = rotation_newest(rotation);
    memcpy(out->newest_hash, rotation_hash(rotation, out->newest), KEYS_HASH_BYTES);
    if (pending != NULL) {
        out->pending = pending->entry.number;
        memcpy(out->pending_hash, pending->entry.hash, KEYS_HASH_BYTES);
    }
    for (uint32_t number = 1; number <= rotation->chain.count; number++) {
        out->missing = rotation_is_missing(rotation, number) ? number : out->missing;
        out->is_skipped[number] = rotation_is_skipped(rotation, number);
    }
    out->lacks_any = rotation_lacks_any(rotation);
    keys_rotation_unlock(r->cfg.shared->keys, rotation);
}

bool recovery_find_generation(const struct recovery *r, const uint8_t root[static KEYS_HASH_BYTES],
                              const uint8_t hash[static KEYS_HASH_BYTES], uint32_t *number,
                              struct generation_list *lineage) {
    *number = 0;
    if (generation_hash_equal(hash, root)) {
        return is_set(root, KEYS_HASH_BYTES);
    }
    const struct rotation *rotation = lock(r, root);
    if (rotation == NULL) {
        return false;
    }
    const struct rotation_held *held = rotation_report_holds(&rotation->own, hash);
    if (held != NULL && (lineage == NULL || rotation_lineage(rotation, hash, lineage))) {
        *number = held->entry.number;
    }
    keys_rotation_unlock(r->cfg.shared->keys, rotation);
    return *number != 0;
}

RC recovery_lacking_hashes(const struct recovery *r, struct writer *out) {
    const struct rotation *rotation = lock(r, r->wanted);
    if (rotation == NULL) {
        return OK;
    }
    struct rc rc = OK;
    for (uint32_t number = 1; number <= rotation->chain.count && rc.err == E_OK; number++) {
        if (rotation_is_missing(rotation, number) || rotation_is_skipped(rotation, number)) {
            rc = write_span(out,
                            (struct span){ rotation->chain.at[number - 1].hash, KEYS_HASH_BYTES });
        }
    }
    keys_rotation_unlock(r->cfg.shared->keys, rotation);
    return rc;
}

/* ---- Adding ---- */

/* Replaces a held secret with generation 0. */
static RC descend(const struct rotation *rotation, struct generation_list *scratch,
                  uint8_t *secret) {
    uint8_t hash[KECCAK256_BYTES];
    keccak256((struct span){ secret, KDF_MASTER_BYTES }, hash);
    ENSURE(rotation_lineage(rotation, hash, scratch), BAD_AUTH);
    for (size_t i = scratch->count; i > 0; i--) {
        TRY(generation_unwrap(&scratch->at[i - 1], secret, secret));
    }
    return OK;
}

RC recovery_unwrap(struct recovery *r, const struct rotation_shares *shares,
                   uint8_t secret[static KDF_MASTER_BYTES]) {
    struct rotation *rotation = lock(r, r->wanted);
    ENSURE(rotation != NULL, NOMEM);
    struct rc rc = rotation_take_shares(rotation, shares, secret);
    rc = rc.err == E_OK ? descend(rotation, &r->scratch, secret) : rc;
    keys_rotation_unlock(r->cfg.shared->keys, rotation);
    return rc;
}
