/* SPDX-License-Identifier: Apache-2.0 */
/* Combines the submitted shares. The later generations enter the node's key ring first, and generation 0 is
 * offered to core/bootstrap only then. Shares are wiped only after both, so a failed step can be repeated. */
#include <inttypes.h>

#include "base/log.h"
#include "crypto/random.h"
#include "features/recovery/internal.h"
#include "keys/generations.h"

/* ---- Shares that do not fit ---- */

/* Returns true if most of the other custodians' texts contradict this share. Any single text may
 * itself be wrong. */
static bool is_doubtful(const struct recovery *r, uint32_t idx) {
    const struct span own = { r->submissions[idx].own, SHA256_BYTES };
    int score = 0;
    for (uint32_t i = 0; i < CUSTODIAN_COUNT_MAX; i++) {
        if (i != idx && r->submissions[i].has_text) {
            score += span_equal((struct span){ r->submissions[i].said[idx], SHA256_BYTES }, own)
                         ? 1
                         : -1;
        }
    }
    return score < 0;
}

static uint32_t find_doubtful(const struct recovery *r) {
    uint32_t doubtful = 0;
    for (uint32_t i = 0; i < CUSTODIAN_COUNT_MAX; i++) {
        bool is_given = (r->vault->given.given >> i & 1U) != 0;
        doubtful |= is_given && is_doubtful(r, i) ? 1U << i : 0;
    }
    return doubtful;
}

static void log_wrong(uint32_t wrong) {
    for (uint32_t i = 0; i < CUSTODIAN_COUNT_MAX; i++) {
        if ((wrong >> i & 1U) != 0) {
            /* Event recovery.wrong: A share does not match the others. */
            LOG(WARN, "recovery.wrong", "custodian=%" PRIu32, i + 1);
        }
    }
}

/* ---- Shares that are no longer needed ---- */

bool recovery_knows_share(const struct recovery *r, uint32_t number,
                          const uint8_t share[static SHARE_KEY_BYTES], uint32_t *generation) {
    struct keys_ring *keys = r->cfg.shared->keys;
    const uint32_t newest = keys_generation_newest(keys, r->wanted);
    uint8_t made[SHARE_KEY_BYTES];
    bool is_known = false;
    for (uint32_t i = 0; i <= newest && !is_known; i++) {
        struct keys_ring *ring = i == 0 && r->is_joined ? r->joined : keys;
        uint8_t hash[KEYS_HASH_BYTES];
        is_known = keys_generation_hash(keys, r->wanted, i, hash) &&
                   shares_make(ring, hash, &r->cfg.custodians, number, made).err == E_OK &&
                   secret_equal(made, share, sizeof(made));
        *generation = i;
    }
    secret_wipe(made, sizeof(made));
    return is_known;
}

void recovery_prune(struct recovery *r) {
    struct shares_given *given = &r->vault->given;
    const uint32_t newest = keys_generation_newest(r->cfg.shared->keys, r->wanted);
    for (uint32_t i = 0; i <= newest; i++) {
        uint8_t hash[KEYS_HASH_BYTES];
        if (keys_generation_hash(r->cfg.shared->keys, r->wanted, i, hash)) {
            share_sets_drop(&r->sets, hash);
        }
    }
    for (uint32_t i = 0; i < r->cfg.custodians.count; i++) {
        uint32_t generation = 0;
        /* Here, only shares of generation 0 have a text. */
        if ((given->given >> i & 1U) != 0 &&
            (r->submissions[i].has_text ||
             recovery_knows_share(r, i + 1, given->at[i], &generation))) {
            given->given &= ~(1U << i);
            secret_wipe(given->at[i], SHARE_KEY_BYTES);
            r->submissions[i] = (struct submission_digests){ 0 };
        }
    }
    r->wrong = 0;
    r->submitted &= given->given | share_sets_submitters(&r->sets, NULL);
}

/* ---- Combining ---- */

/* Returns the custodians who have submitted a share of a secret in r->joined. A text's own threshold proves
 * nothing. Nor does a combination, because one custodian can fit a share to another share that has leaked. */
static uint32_t submitters_of(const struct recovery *r, const uint8_t *hash) {
    const struct custodians *custodians = &r->cfg.custodians;
    const struct shares_given *given = &r->vault->given;
    uint32_t bits = share_sets_submitters(&r->sets, hash);
    uint8_t made[SHARE_KEY_BYTES];
    for (uint32_t i = 0; i < custodians->count; i++) {
        if ((given->given >> i & 1U) != 0 &&
            shares_make(r->joined, hash, custodians, i + 1, made).err == E_OK &&
            secret_equal(made, given->at[i], sizeof(made))) {
            bits |= 1U << i;
        }
    }
    secret_wipe(made, sizeof(made));
    return bits;
}

/* Uses the secret that shares_join has added to r->joined, and releases it there. */
static RC use(struct recovery *r, const uint8_t *hash, const struct generation_list *lineage) {
    uint8_t secret[KDF_MASTER_BYTES];
    const bool is_there = keys_ring_copy(r->joined, hash, secret);
    ASSERT(is_there);
    const struct rotation_shares shares = { .custodian_count = r->cfg.custodians.count,
                                            .threshold = r->cfg.custodians.needed,
                                            .submitted = submitters_of(r, hash),
                                            .confirmed = r->confirmed_generations,
                                            .lineage = lineage };
    keys_ring_drop(r->joined, hash);
    const bool needs_root = !recovery_has_root(r);
    struct rc rc = needs_root ? random_bytes(r->hold, sizeof(r->hold)) : OK;
    /* A strict node must know that it is being recovered, even from generation 0. */
    if (rc.err == E_OK &&
        (r->cfg.custodians.is_strict || !generation_hash_equal(hash, r->wanted))) {
        rc = recovery_unwrap(r, &shares, secret);
    }
    if (rc.err == E_DENIED) {
        /* Event rotation.refused: The node refused a generation that custodians supplied. See
         * docs/operators/runbooks/generations.md. */
        LOG_LIMITED(WARN, "rotation.refused", "source=%s",
                    adoption_source_name(rotation_shares_source(&shares)));
    }
    if (rc.err == E_OK && needs_root) {
        uint8_t added[KEYS_HASH_BYTES];
        keys_ring_add(r->joined, secret, added);
        r->is_joined = true;
    }
    secret_wipe(secret, sizeof(secret));
    return rc;
}

/* Without a text, the shares may be of any generation that the node lacks. Writes that generation's hash. */
static RC join_by_custodian(struct recovery *r, uint8_t hash[static KEYS_HASH_BYTES]) {
    const struct shares_given *given = &r->vault->given;
    const struct custodians *custodians = &r->cfg.custodians;
    uint8_t bytes[(GENERATION_MAX + 1) * KEYS_HASH_BYTES];
    struct writer hashes = { bytes, 0, sizeof(bytes) };
    uint32_t wrong = 0;
    TRY(recovery_has_root(r) ? OK
                             : write_span(&hashes, (struct span){ r->wanted, KEYS_HASH_BYTES }));
    TRY(recovery_lacking_hashes(r, &hashes));
    const bool is_joined = shares_identify(given, custodians->needed, writer_span(&hashes), hash) &&
                           shares_join(given, custodians->needed, hash, r->joined, &wrong);
    r->wrong = is_joined ? wrong : find_doubtful(r);
    log_wrong(r->wrong);
    ENSURE(is_joined, AGAIN);
    TRY(use(r, hash, NULL));
    r->joined_progress =
        (struct recovery_given){ .count = (uint32_t)__builtin_popcount(given->given & ~wrong),
                                 .needed = custodians->needed,
                                 .custodian_count = custodians->count };
    return OK;
}

/* Tries a set that has the new share. Writes the hash of the set's secret. */
static RC join_set(struct recovery *r, const struct joining *joining, const struct share_set *set,
                   uint8_t hash[static KEYS_HASH_BYTES]) {
    uint32_t wrong = 0;
    ENSURE(set->text.needed > 0 && share_set_size(set) >= set->text.needed, AGAIN);
    ENSURE(share_text_names(&set->text, joining->share_number, joining->submission->share), AGAIN);
    memcpy(hash, share_text_secret(&set->text), KEYS_HASH_BYTES);
    ENSURE(shares_join(&set->shares, set->text.needed, hash, r->joined, &wrong), AGAIN);
    TRY(use(r, hash, set == joining->set ? &r->lineage : NULL));
    r->joined_progress = recovery_progress_of(set);
    return OK;
}

/* Combining by custodian may try thousands of subsets, so only a listed custodian triggers it. */
static RC join_any(struct recovery *r, const struct joining *joining,
                   uint8_t hash[static KEYS_HASH_BYTES]) {
    const bool is_listed = joining->submission->number != SHARE_SETS_UNLISTED;
    struct rc rc = is_listed ? join_by_custodian(r, hash) : ERR(AGAIN);
    for (size_t i = 0; i < r->sets.count && rc.err != E_OK; i++) {
        const struct rc tried = join_set(r, joining, &r->sets.at[i], hash);
        rc = tried.err == E_AGAIN ? rc : tried;
    }
    return rc;
}

RC recovery_join(struct recovery *r, const struct joining *joining) {
    uint8_t hash[KEYS_HASH_BYTES] = { 0 };
    struct recovery_generations now;
    TRY(join_any(r, joining, hash));
    r->joined_progress.is_recovered = true;
    recovery_refresh(r, &now);
    if (now.lacks_any) {
        share_sets_drop(&r->sets, hash); /* Also if that secret is not on chain. */
        recovery_prune(r);
    } else if (!r->is_waiting) {
        recovery_forget(r);
    }
    return OK;
}
