/* SPDX-License-Identifier: Apache-2.0 */
/* Moves the incarnations of one member between three states: heard of, present and retired. */
#include "voters/incarnations.h"

bool id_is_zero(const uint8_t id[static STORE_WRITER_BYTES]) {
    static const uint8_t zero[STORE_WRITER_BYTES];
    return id_equal(id, zero);
}

bool incarnations_is_retired(const struct incarnations *all,
                             const uint8_t id[static STORE_WRITER_BYTES]) {
    for (uint32_t i = 0; i < all->retired_count && i < RETIRED_COUNT_MAX; i++) {
        if (id_equal(all->retired[i], id)) {
            return true;
        }
    }
    return false;
}

static void retire(struct incarnations *all, const uint8_t id[static STORE_WRITER_BYTES]) {
    if (!id_is_zero(id) && !incarnations_is_retired(all, id)) {
        memcpy(all->retired[all->retired_count % RETIRED_COUNT_MAX], id, STORE_WRITER_BYTES);
        all->retired_count++;
    }
}

bool incarnations_hear(struct incarnations *all, const uint8_t id[static STORE_WRITER_BYTES],
                       uint64_t *turn) {
    if (incarnations_is_retired(all, id)) {
        return false;
    }
    bool is_known = id_is_zero(id) || id_equal(all->present, id);
    for (uint32_t i = 0; i < all->heard_count && !is_known; i++) {
        is_known = id_equal(all->heard[i].incarnation, id);
    }
    if (is_known) {
        return true;
    }
    ++*turn;
    if (all->heard_count == HEARD_COUNT_MAX) {
        all->heard_count--; /* Drop the oldest. The rest keep the present one in doubt. */
        memmove(&all->heard[0], &all->heard[1], all->heard_count * sizeof(all->heard[0]));
    }
    struct heard *h = &all->heard[all->heard_count++];
    h->turn = *turn;
    memcpy(h->incarnation, id, STORE_WRITER_BYTES);
    return true;
}

bool incarnations_confirm(struct incarnations *all, const uint8_t id[static STORE_WRITER_BYTES],
                          uint64_t turn, uint64_t sent_ms) {
    bool is_other = !id_equal(all->present, id);
    if (is_other) {
        retire(all, all->present);
        memcpy(all->present, id, STORE_WRITER_BYTES);
    }
    all->present_ms = sent_ms;
    uint32_t kept_count = 0;
    for (uint32_t i = 0; i < all->heard_count; i++) {
        struct heard h = all->heard[i];
        if (id_equal(h.incarnation, id)) {
            continue;
        }
        if (h.turn < turn) {
            retire(all, h.incarnation);
        } else {
            all->heard[kept_count++] = h;
        }
    }
    all->heard_count = kept_count;
    return is_other;
}

bool incarnations_is_present(const struct incarnations *all,
                             const uint8_t id[static STORE_WRITER_BYTES]) {
    return all->heard_count == 0 && !id_is_zero(id) && id_equal(all->present, id);
}

void incarnations_check(const struct incarnations *all) {
    ASSERT(all->heard_count <= HEARD_COUNT_MAX);
    for (uint32_t i = 0; i < all->heard_count; i++) {
        ASSERT(!id_is_zero(all->heard[i].incarnation));
        ASSERT(!id_equal(all->heard[i].incarnation, all->present));
        ASSERT(!incarnations_is_retired(all, all->heard[i].incarnation));
    }
    ASSERT(id_is_zero(all->present) || !incarnations_is_retired(all, all->present));
}
