/* SPDX-License-Identifier: Apache-2.0 */
/* Groups submitted shares by the generation and the list of custodians that they were made for (sets.h). */
#include "features/recovery/sets.h"

RC share_sets_init(struct share_sets *sets, uint32_t custodian_count) {
    size_t count = ((size_t)custodian_count + 1) * SHARE_SETS_PER_SUBMITTER;
    *sets = (struct share_sets){ 0 };
    TRY(secret_init(&sets->memory, count * sizeof(struct share_set)));
    sets->at = (struct share_set *)(void *)sets->memory.ptr;
    sets->count = count;
    return OK;
}

void share_sets_close(struct share_sets *sets) {
    secret_close(&sets->memory);
    *sets = (struct share_sets){ 0 };
}

void share_sets_clear(struct share_sets *sets) {
    for (size_t i = 0; i < sets->count; i++) {
        secret_wipe(&sets->at[i], sizeof(sets->at[i]));
    }
}

/* Also true for a free slot. */
static bool is_full(const struct share_set *set) {
    return share_set_size(set) >= set->text.needed;
}

static void offer(struct share_set *set, uint32_t number, const uint8_t *share) {
    if (!is_full(set) &&
        share_text_names(&set->text, number, (struct span){ share, SHARE_KEY_BYTES })) {
        shares_give(&set->shares, number, share);
    }
}

static void offer_all(struct share_set *set, const struct shares_given *shares) {
    for (uint32_t i = 0; i < CUSTODIAN_COUNT_MAX; i++) {
        if (((shares->given & ~set->shares.given) >> i & 1U) != 0) {
            offer(set, i + 1, shares->at[i]);
        }
    }
}

static struct share_set *choose_slot(struct share_sets *sets, uint32_t submitter) {
    struct share_set *slots = &sets->at[(size_t)submitter * SHARE_SETS_PER_SUBMITTER];
    for (size_t i = 0; i < SHARE_SETS_PER_SUBMITTER; i++) {
        if (slots[i].text.count == 0) {
            return &slots[i];
        }
    }
    const uint32_t idx = sets->next_idx[submitter];
    sets->next_idx[submitter] = (uint8_t)((idx + 1) % SHARE_SETS_PER_SUBMITTER);
    return &slots[idx];
}

const struct share_set *share_sets_open(struct share_sets *sets, uint32_t submitter,
                                        const struct share_text *text,
                                        const struct shares_given *loose) {
    size_t first_idx = (size_t)submitter * SHARE_SETS_PER_SUBMITTER;
    ASSERT(first_idx < sets->count);
    for (size_t i = first_idx; i < first_idx + SHARE_SETS_PER_SUBMITTER; i++) {
        if (share_text_same_list(&sets->at[i].text, text)) {
            return &sets->at[i];
        }
    }
    struct share_set *set = choose_slot(sets, submitter);
    secret_wipe(set, sizeof(*set));
    set->text = *text;
    offer_all(set, loose);
    for (size_t i = 0; i < sets->count; i++) {
        offer_all(set, &sets->at[i].shares);
    }
    return set;
}

void share_sets_add(struct share_sets *sets, uint32_t number,
                    const uint8_t share[static SHARE_KEY_BYTES]) {
    for (size_t i = 0; i < sets->count; i++) {
        offer(&sets->at[i], number, share);
    }
}

void share_sets_drop(struct share_sets *sets, const uint8_t hash[static KEYS_HASH_BYTES]) {
    for (size_t i = 0; i < sets->count; i++) {
        if (generation_hash_equal(share_text_secret(&sets->at[i].text), hash)) {
            secret_wipe(&sets->at[i], sizeof(sets->at[i]));
        }
    }
}

uint32_t share_sets_submitters(const struct share_sets *sets, const uint8_t *hash) {
    uint32_t bits = 0;
    for (size_t i = SHARE_SETS_PER_SUBMITTER; i < sets->count; i++) {
        const struct share_text *text = &sets->at[i].text;
        const bool counts = text->count != 0 &&
                            (hash == NULL || generation_hash_equal(share_text_secret(text), hash));
        bits |= counts ? 1U << (i / SHARE_SETS_PER_SUBMITTER - 1) : 0;
    }
    return bits;
}

const struct share_set *share_sets_largest(const struct share_sets *sets, bool is_listed) {
    const struct share_set *largest = NULL;
    for (size_t i = 0; i < sets->count; i++) {
        const struct share_set *set = &sets->at[i];
        if ((i >= SHARE_SETS_PER_SUBMITTER) == is_listed && !is_full(set) &&
            share_set_size(set) > share_set_size(largest)) {
            largest = set;
        }
    }
    return largest;
}
