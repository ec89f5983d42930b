/* SPDX-License-Identifier: Apache-2.0 */
/* Bounded tables of admitted members and of gifts (roll.h). */
#include "approval/roll.h"

#include "base/bytes.h"

/* ---- Admissions ---- */

struct approval_scope approval_scope_of(const struct adoption_standing *standing) {
    struct approval_scope scope = { .generation = standing->generation };
    memcpy(scope.root, standing->root, sizeof(scope.root));
    return scope;
}

bool approval_admits(const struct adoption_standing *standing, bool is_same_code, bool is_known) {
    return is_same_code || (is_known && (standing->is_current || standing->is_last_in_halt));
}

static bool is_in(const struct approval_admission *admission, const struct approval_scope *scope) {
    return scope == NULL || (admission->scope.generation == scope->generation &&
                             generation_hash_equal(admission->scope.root, scope->root));
}

bool approval_roll_has(struct approval_roll *roll, const struct wallet *wallet,
                       const struct approval_scope *scope) {
    for (size_t i = 0; i < roll->count; i++) {
        if (wallet_equal(&roll->at[i].wallet, wallet) && is_in(&roll->at[i], scope)) {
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
                       const struct approval_scope *scope) {
    if (approval_roll_has(roll, wallet, scope)) {
        return false;
    }
    size_t idx = roll->count < APPROVAL_ROLL_COUNT_MAX ? roll->count++ : least_recently_used(roll);
    roll->at[idx] = (struct approval_admission){ *wallet, *scope, ++roll->turn };
    return true;
}

/* Returns the admission in the scope that was used last before that turn, or NULL. */
static const struct approval_admission *
used_before(const struct approval_roll *roll, const struct approval_scope *scope, uint64_t turn) {
    const struct approval_admission *last = NULL;
    for (size_t i = 0; i < roll->count; i++) {
        const struct approval_admission *at = &roll->at[i];
        if (at->used_turn < turn && (last == NULL || at->used_turn > last->used_turn) &&
            is_in(at, scope)) {
            last = at;
        }
    }
    return last;
}

size_t approval_roll_list(const struct approval_roll *roll,
                          const struct adoption_standing *standing,
                          const uint8_t hash[static GENERATION_HASH_BYTES],
                          struct wallet out[static REPLICA_MEMBER_COUNT_MAX]) {
    const struct approval_scope scope = approval_scope_of(standing);
    size_t count = 0;
    if (!generation_hash_equal(hash, standing->newest)) {
        return 0;
    }
    const struct approval_admission *at = used_before(roll, &scope, UINT64_MAX);
    while (at != NULL && count < REPLICA_MEMBER_COUNT_MAX) {
        out[count++] = at->wallet;
        at = used_before(roll, &scope, at->used_turn);
    }
    return count;
}

/* ---- Gifts ---- */

void approval_roll_note_gift(struct approval_roll *roll, const struct approval_gift *gift) {
    roll->gifts[roll->gift_count++ % APPROVAL_GIFT_COUNT_MAX] = *gift;
}

bool approval_roll_take_gift(struct approval_roll *roll, const struct adoption_standing *standing,
                             struct approval_gift *out) {
    for (size_t i = 0; i < APPROVAL_GIFT_COUNT_MAX; i++) {
        struct approval_gift *gift = &roll->gifts[i];
        if (gift->count > 0 && generation_hash_equal(gift->root, standing->root) &&
            adoption_has_authority(standing, gift->hash)) {
            *out = *gift;
            gift->count = 0;
            return true;
        }
    }
    return false;
}
