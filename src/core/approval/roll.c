/* SPDX-License-Identifier: Apache-2.0 */
/* A bounded table of admitted members (roll.h). */
#include "approval/roll.h"

#include "base/bytes.h"

static bool is_under(const struct approval_admission *admission, const uint8_t *root) {
    return root == NULL || span_equal((struct span){ admission->root, GENERATION_HASH_BYTES },
                                      (struct span){ root, GENERATION_HASH_BYTES });
}

bool approval_roll_has(struct approval_roll *roll, const struct wallet *wallet,
                       const uint8_t *root) {
    for (size_t i = 0; i < roll->count; i++) {
        if (wallet_equal(&roll->at[i].wallet, wallet) && is_under(&roll->at[i], root)) {
            roll->at[i].used_turn = ++roll->turn;
            return true;
        }
    }
    return false;
}

static size_t least_recently_used(const struct approval_roll *roll) {
    size_t least = 0;
    for (size_t i = 1; i < roll->count; i++) {
        least = roll->at[i].used_turn < roll->at[least].used_turn ? i : least;
    }
    return least;
}

bool approval_roll_add(struct approval_roll *roll, const struct wallet *wallet,
                       const uint8_t root[static GENERATION_HASH_BYTES]) {
    if (approval_roll_has(roll, wallet, root)) {
        return false;
    }
    size_t idx = roll->count < APPROVAL_ROLL_COUNT_MAX ? roll->count++ : least_recently_used(roll);
    roll->at[idx].wallet = *wallet;
    roll->at[idx].used_turn = ++roll->turn;
    memcpy(roll->at[idx].root, root, GENERATION_HASH_BYTES);
    return true;
}

/* Returns the admission under the root that was used last before that turn, or NULL. */
static const struct approval_admission *used_before(const struct approval_roll *roll,
                                                    const uint8_t *root, uint64_t turn) {
    const struct approval_admission *last = NULL;
    for (size_t i = 0; i < roll->count; i++) {
        const struct approval_admission *at = &roll->at[i];
        if (at->used_turn < turn && (last == NULL || at->used_turn > last->used_turn) &&
            is_under(at, root)) {
            last = at;
        }
    }
    return last;
}

size_t approval_roll_list(const struct approval_roll *roll,
                          const uint8_t root[static GENERATION_HASH_BYTES], struct wallet *out,
                          size_t count_max) {
    size_t count = 0;
    const struct approval_admission *at = used_before(roll, root, UINT64_MAX);
    while (at != NULL && count < count_max) {
        out[count++] = at->wallet;
        at = used_before(roll, root, at->used_turn);
    }
    return count;
}

void approval_roll_keep(struct approval_roll *roll,
                        const uint8_t root[static GENERATION_HASH_BYTES], const struct wallet *kept,
                        size_t kept_count) {
    size_t count = 0;
    for (size_t i = 0; i < roll->count; i++) {
        bool is_kept = !is_under(&roll->at[i], root);
        for (size_t k = 0; k < kept_count && !is_kept; k++) {
            is_kept = wallet_equal(&kept[k], &roll->at[i].wallet);
        }
        if (is_kept) {
            roll->at[count++] = roll->at[i];
        }
    }
    roll->count = count;
}
