/* SPDX-License-Identifier: Apache-2.0 */
/* Answers questions about the listed members, and keeps the ring of members that have left. */
#include "voters/membership.h"

void membership_note_list(struct membership *ms, uint64_t now_ms) {
    ms->has_list = true;
    ms->list_ms = now_ms;
    ms->set_list_ms = ms->set_list_ms == 0 ? now_ms : ms->set_list_ms;
}

const struct peer *membership_find(const struct membership *ms, const struct wallet *wallet) {
    for (size_t i = 0; i < ms->count; i++) {
        if (wallet_equal(&ms->peers[i]->wallet, wallet)) {
            return ms->peers[i];
        }
    }
    return NULL;
}

bool membership_has_left(const struct membership *ms) {
    return ms->was_listed && ms->self_id == 0;
}

bool membership_is_silent(const struct membership *ms, const struct peer *p) {
    uint64_t heard_ms = peer_heard_ms(p);
    /* A response may be later than now_ms, so a subtraction could wrap. */
    return ms->now_ms >= (heard_ms == 0 ? ms->set_ms : heard_ms) + ms->cfg.voter_silence_ms;
}

uint64_t membership_alive_ms(const struct membership *ms, const struct peer *p) {
    uint64_t alive_ms = p->alive_ms > peer_heard_ms(p) ? p->alive_ms : peer_heard_ms(p);
    return ms->now_ms < alive_ms + ms->cfg.voter_silence_ms ? alive_ms : 0;
}

bool membership_is_living(const struct membership *ms, const struct peer *p) {
    return p->said.in_service && peer_heard_ms(p) != 0 && !membership_is_silent(ms, p);
}

size_t membership_other_count(const struct membership *ms) {
    return ms->listed_count > ms->count ? ms->listed_count : ms->count;
}

uint32_t membership_write_count(const struct membership *ms) {
    return (uint32_t)((membership_other_count(ms) + 1) / 2);
}

size_t membership_read_count(const struct membership *ms) {
    size_t n = membership_other_count(ms) + 1;
    size_t w = n / 2 + 1;
    return ms->count == 0 ? 0 : n - w + 1;
}

/* ---- Members that have left ---- */

static bool is_record_of(const struct departed *d, const struct wallet *wallet) {
    return d->is_set && wallet_equal(&d->wallet, wallet);
}

const struct departed *membership_find_departed(const struct membership *ms,
                                                const struct wallet *wallet) {
    for (size_t i = 0; i < ms->departed_count && i < MEMBERSHIP_PEER_COUNT_MAX; i++) {
        if (is_record_of(&ms->departed[i], wallet)) {
            return &ms->departed[i];
        }
    }
    return NULL;
}

void membership_note_departed(struct membership *ms, const struct departed *departed) {
    ms->departed[ms->departed_count++ % MEMBERSHIP_PEER_COUNT_MAX] = *departed;
}

void membership_note_unlisted(struct membership *ms, const struct wallet *wallet, uint64_t at_ms) {
    for (size_t i = 0; i < ms->departed_count && i < MEMBERSHIP_PEER_COUNT_MAX; i++) {
        if (is_record_of(&ms->departed[i], wallet)) {
            ms->departed[i].unlisted_ms = at_ms;
        }
    }
}

void membership_take_departed(struct membership *ms, const struct wallet *wallet,
                              struct departed *out) {
    for (size_t i = 0; i < ms->departed_count && i < MEMBERSHIP_PEER_COUNT_MAX; i++) {
        if (is_record_of(&ms->departed[i], wallet)) {
            *out = ms->departed[i];
            ms->departed[i] = (struct departed){ 0 };
        }
    }
}
