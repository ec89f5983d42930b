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
    *out = (struct recovery_generations){ 0 };
    memcpy(out->newest_hash, root, KEYS_HASH_BYTES);
    const struct rotation *rotation = lock(r, root);
    if (rotation == NULL) {
        return;
    }
    const struct rotation_held *pending = rotation_pending(rotation);
    out->has_chain = rotation->has_chain;
    out->lacks_pin = !rotation_has_pin(rotation);
    out->newest = rotation_newest(rotation);
    memcpy(out->newest_hash, rotation_hash(rotation, out->newest), KEYS_HASH_BYTES);
    if (pending != NULL) {
        out->pending = pending->entry.number;
        memcpy(out->pending_hash, pending->entry.hash, KEYS_HASH_BYTES);
    }
    for (uint32_t number = 1; number <= rotation->chain.count; number++) {
        out->missing = rotation_is_missing(rotation, number) ? number : out->missing;
        out->is_skipped[number] = rotation_is_skipped(rotation, number);
        out->lacks_any = out->lacks_any || out->missing != 0 || out->is_skipped[number];
    }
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

/* Whoever knows an old secret can invent successors. They could fill the node's table, so only the entries on
 * chain are passed to core/rotation. The text's entries only lead down to them. */
static RC recover(struct rotation *rotation, enum adoption_source source,
                  const struct generation_list *lineage, uint8_t *secret) {
    struct rc rc = rotation_recover(rotation, source, &rotation->chain, secret);
    for (size_t i = lineage == NULL ? 0 : lineage->count; i > 0 && rc.err == E_BAD_AUTH; i--) {
        TRY(generation_unwrap(&lineage->at[i - 1], secret, secret));
        rc = rotation_recover(rotation, source, &rotation->chain, secret);
    }
    return rc;
}

static bool is_confirmed(const struct recovery *r, uint32_t generation) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < r->cfg.custodians.count; i++) {
        count += r->confirmed_generations[i] == generation ? 1 : 0;
    }
    return count >= r->cfg.custodians.needed;
}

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

RC recovery_unwrap(struct recovery *r, enum adoption_source source,
                   const struct generation_list *lineage, uint8_t secret[static KDF_MASTER_BYTES]) {
    struct rotation *rotation = lock(r, r->wanted);
    ENSURE(rotation != NULL, NOMEM);
    if (is_confirmed(r, rotation_newest(rotation))) {
        rotation->confirmed_generation = rotation_newest(rotation);
    }
    struct rc rc = recover(rotation, source, lineage, secret);
    if (rc.err == E_OK && rotation->has_chain) {
        /* Use the generations at once. A later read that misses an entry could otherwise drop them. */
        r->scratch = rotation->chain;
        rotation_note_chain(rotation, &r->scratch);
    }
    rc = rc.err == E_OK ? descend(rotation, &r->scratch, secret) : rc;
    keys_rotation_unlock(r->cfg.shared->keys, rotation);
    return rc;
}
