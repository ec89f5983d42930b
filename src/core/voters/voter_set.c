/* SPDX-License-Identifier: Apache-2.0 */
/* Operations on a voter set, which is a sorted array of at most VOTER_COUNT_MAX voters. */
#include "voters/voter_set.h"

#include <string.h>

#include "voters/incarnations.h"

struct voter voter_of(const struct wallet *wallet,
                      const uint8_t incarnation[static STORE_WRITER_BYTES]) {
    struct voter voter = { .wallet = *wallet };
    memcpy(voter.incarnation, incarnation, sizeof(voter.incarnation));
    return voter;
}

int voter_compare(const struct voter *a, const struct voter *b) {
    int order = memcmp(a->wallet.bytes, b->wallet.bytes, WALLET_BYTES); /* TIDY-OK: public */
    if (order == 0) {
        order = memcmp(a->incarnation, b->incarnation, STORE_WRITER_BYTES); /* TIDY-OK: public */
    }
    return order;
}

bool voter_equal(const struct voter *a, const struct voter *b) {
    return id_equal(a->incarnation, b->incarnation) && wallet_equal(&a->wallet, &b->wallet);
}

struct voter_set voter_set_first(const struct voter *founder, uint64_t number) {
    struct voter_set set = { .number = number, .count = 1 };
    set.voters[0] = *founder;
    return set;
}

uint32_t voter_set_find(const struct voter_set *set, const struct voter *voter) {
    uint32_t idx = 0;
    while (idx < set->count && !voter_equal(&set->voters[idx], voter)) {
        idx++;
    }
    return idx;
}

bool voter_set_can_toggle(const struct voter_set *set, const struct voter *voter) {
    return voter_set_find(set, voter) < set->count ? set->count > 1 : set->count < VOTER_COUNT_MAX;
}

void voter_set_toggle(struct voter_set *set, const struct voter *voter) {
    uint32_t idx = voter_set_find(set, voter);
    if (idx < set->count) {
        memmove(&set->voters[idx], &set->voters[idx + 1],
                (set->count - idx - 1) * sizeof(set->voters[0]));
        set->count--;
        return;
    }
    ASSERT(set->count < VOTER_COUNT_MAX);
    for (idx = set->count; idx > 0 && voter_compare(&set->voters[idx - 1], voter) > 0; idx--) {
        set->voters[idx] = set->voters[idx - 1];
    }
    set->voters[idx] = *voter;
    set->count++;
}

bool voter_set_is_valid(const struct voter_set *set) {
    bool is_valid = set->count <= VOTER_COUNT_MAX && (set->count > 0) == (set->number > 0) &&
                    (set->accepted != 0) == !id_is_zero(set->next.incarnation) &&
                    set->accepted <= set->promised;
    for (uint32_t i = 0; i < set->count && is_valid; i++) {
        is_valid = !id_is_zero(set->voters[i].incarnation) &&
                   (i == 0 || voter_compare(&set->voters[i - 1], &set->voters[i]) < 0);
    }
    return is_valid && (set->accepted == 0 || voter_set_can_toggle(set, &set->next));
}

/* Compares as many voters as both sets have. */
static int compare_voters(const struct voter_set *a, const struct voter_set *b) {
    int order = 0;
    for (uint32_t i = 0; i < a->count && i < b->count && order == 0; i++) {
        order = voter_compare(&a->voters[i], &b->voters[i]);
    }
    return order;
}

bool voter_set_is_later(const struct voter_set *set, const struct voter_set *other) {
    return set->count > 0 && (set->number > other->number ||
                              (set->number == other->number && compare_voters(set, other) < 0));
}

bool voter_set_is_same(const struct voter_set *a, const struct voter_set *b) {
    return a->number == b->number && a->count == b->count && compare_voters(a, b) == 0;
}
