/* SPDX-License-Identifier: Apache-2.0 */
/* Who the members are: one for each URL, and what is kept of each. */
#include <stdlib.h>
#include <string.h>

#include "replica/internal.h"

/* A member was reached if its last pull ended well at most this many intervals ago. */
#define REACHED_INTERVALS 2

struct member *member_find(struct replica *r, const struct wallet *wallet) {
    for (size_t i = 0; i < r->count; i++) {
        if (wallet_equal(&r->members[i].wallet, wallet)) {
            return &r->members[i];
        }
    }
    return NULL;
}

struct task *ahead_of_ticket(struct replica *r, uint32_t ticket, struct member **out) {
    for (size_t i = 0; i < r->count; i++) {
        struct member *m = &r->members[i];
        for (size_t k = 0; k < m->ahead_count; k++) {
            if (m->ahead[k].ticket == ticket) {
                *out = m;
                return &m->ahead[k];
            }
        }
    }
    return NULL;
}

struct member *member_of_ticket(struct replica *r, uint32_t ticket) {
    for (size_t i = 0; i < r->count; i++) {
        const struct task *t = &r->members[i].task;
        if (t->kind != REPLICA_IDLE && t->ticket == ticket) {
            return &r->members[i];
        }
    }
    return NULL;
}

void member_close(struct member *m) {
    shown_clear(&m->shown);
    vector_close(&m->partial);
    free(m->url);
    *m = (struct member){ 0 };
}

void member_restart(struct member *m) {
    shown_clear(&m->shown);
    vector_close(&m->partial);
    /* Its boots are no matter of ours: what was proven of them stays so. */
    struct member fresh = { .wallet = m->wallet,
                            .url = m->url,
                            .instance_id = m->instance_id,
                            .incarnations = m->incarnations,
                            .spoke = m->spoke,
                            .returned = m->returned,
                            .seen_ms = m->seen_ms, /* Or one that was never heard would be away. */
                            .lead = { .first_until_ms = m->lead.first_until_ms },
                            .said = m->said,
                            .reach = m->reach == REACH_ANSWERS ? REACH_ANSWERS : REACH_NONE };
    fresh.said.in_service = false;
    fresh.said.answered_ms = 0;
    *m = fresh;
}

void member_hear(struct member *m, const struct replica_state *state,
                 const struct replica_now *now) {
    m->said.ms = now->mono_ms;
    m->said.unix_ms = state->unix_ms;
    m->said.head_block = state->head_block;
    /* Both are below 2^63, or the clock is so far off that any number says it. */
    m->said.clock_ahead_ms =
        (int64_t)(state->unix_ms & INT64_MAX) - (int64_t)(now->unix_ms & INT64_MAX);
    m->said.in_service = state->in_service;
}

bool member_is_reachable(const struct replica *r, const struct member *m, uint64_t now_ms) {
    uint64_t span_ms = r->cfg.interval_ms > r->cfg.wait_ms ? r->cfg.interval_ms : r->cfg.wait_ms;
    return m->reach == REACH_ANSWERS && now_ms - m->ok_ms <= REACHED_INTERVALS * span_ms;
}

uint64_t member_heard_ms(const struct member *m) {
    return m->said.ms > m->said.answered_ms ? m->said.ms : m->said.answered_ms;
}

bool member_is_silent(const struct replica *r, const struct member *m) {
    uint64_t heard_ms = member_heard_ms(m);
    /* now_ms is of the last step, and an answer may be later: a difference would wrap. */
    return r->now_ms >= (heard_ms == 0 ? r->vote.voter_set_ms : heard_ms) + r->cfg.voter_silence_ms;
}

/* ---- replica_set_members ---- */

static bool same_text(const char *a, const char *b) {
    return span_equal(span_str(a), span_str(b));
}

static bool is_self(const struct replica_member *self, const struct replica_member *m) {
    return same_text(self->url, m->url) || wallet_equal(&self->wallet, &m->wallet);
}

/* Whether an entry is superseded by another one of the same URL, or of the same wallet: one wallet
 * is one process, which cannot be two members. */
static bool is_superseded(const struct replica_member *members, size_t count, size_t idx) {
    const struct replica_member *m = &members[idx];
    for (size_t i = 0; i < count; i++) {
        const struct replica_member *other = &members[i];
        bool is_later = other->instance_id > m->instance_id ||
                        (other->instance_id == m->instance_id && i > idx);
        if (is_later &&
            (same_text(m->url, other->url) || wallet_equal(&m->wallet, &other->wallet))) {
            return true;
        }
    }
    return false;
}

static struct member *find_same(struct replica *r, const struct replica_member *wanted) {
    struct member *m = member_find(r, &wanted->wallet);
    return m != NULL && same_text(m->url, wanted->url) ? m : NULL;
}

struct roster {
    struct member *members;
    struct store_known *settled;
    size_t count;
};

static void roster_close(struct roster *roster) {
    for (size_t i = 0; i < roster->count; i++) {
        free(roster->members[i].url);
    }
    free(roster->members);
    free(roster->settled);
    *roster = (struct roster){ 0 };
}

static RC roster_add(struct roster *roster, const struct replica_member *wanted) {
    ENSURE(roster->count < REPLICA_MEMBER_COUNT_MAX, TOO_BIG);
    size_t len = strlen(wanted->url) + 1;
    char *url = malloc(len);
    ENSURE(url != NULL, NOMEM);
    memcpy(url, wanted->url, len);
    roster->members[roster->count++] =
        (struct member){ .wallet = wanted->wallet, .url = url, .instance_id = wanted->instance_id };
    return OK;
}

static RC roster_fill(struct roster *roster, const struct replica_member *self,
                      const struct replica_member *members, size_t count) {
    size_t room = count < REPLICA_MEMBER_COUNT_MAX ? count : REPLICA_MEMBER_COUNT_MAX;
    roster->members = calloc(room + 1, sizeof(*roster->members));
    roster->settled = calloc(room + 1, sizeof(*roster->settled));
    ENSURE(roster->members != NULL, NOMEM);
    ENSURE(roster->settled != NULL, NOMEM);
    for (size_t i = 0; i < count; i++) {
        if (!is_self(self, &members[i]) && !is_superseded(members, count, i)) {
            TRY(roster_add(roster, &members[i]));
        }
    }
    return OK;
}

uint64_t member_had_unix_ms(const struct member *m) {
    return m->clean.unix_ms != 0 ? m->clean.unix_ms : m->since_unix_ms;
}

void note_bound(struct replica *r, const struct member *m, uint64_t now_ms) {
    uint64_t skew_ms = r->cfg.clock_skew_ms;
    uint64_t had_unix_ms = member_had_unix_ms(m);
    uint64_t all_unix_ms = had_unix_ms > skew_ms ? had_unix_ms - skew_ms : 0;
    struct bound *b = &r->new_bound;
    if (!b->is_set || all_unix_ms < b->all_unix_ms) {
        b->all_unix_ms = all_unix_ms;
    }
    b->is_set = true;
    b->at_ms = now_ms;
}

static void note_departed(struct replica *r, const struct member *m, uint64_t now_ms) {
    note_bound(r, m, now_ms);
    r->has_orphans = r->has_orphans || m->has_partial;
    struct departed *d = &r->departed[r->departed_count++ % REPLICA_MEMBER_COUNT_MAX];
    *d = (struct departed){ .is_set = true,
                            .wallet = m->wallet,
                            .all_unix_ms = member_all_unix_ms(r, m),
                            .left_ms = now_ms };
    memcpy(d->incarnation, m->incarnations.present, sizeof(d->incarnation));
}

const struct departed *departed_find(const struct replica *r, const struct wallet *wallet) {
    for (size_t i = 0; i < r->departed_count && i < REPLICA_MEMBER_COUNT_MAX; i++) {
        if (r->departed[i].is_set && wallet_equal(&r->departed[i].wallet, wallet)) {
            return &r->departed[i];
        }
    }
    return NULL;
}

void departed_note_unlisted(struct replica *r, const struct wallet *wallet, uint64_t at_ms) {
    for (size_t i = 0; i < r->departed_count && i < REPLICA_MEMBER_COUNT_MAX; i++) {
        if (r->departed[i].is_set && wallet_equal(&r->departed[i].wallet, wallet)) {
            r->departed[i].unlisted_ms = at_ms;
        }
    }
}

static void note_returned(struct replica *r, struct member *m) {
    for (size_t i = 0; i < r->departed_count && i < REPLICA_MEMBER_COUNT_MAX; i++) {
        struct departed *d = &r->departed[i];
        if (d->is_set && wallet_equal(&d->wallet, &m->wallet)) {
            m->returned = *d;
            *d = (struct departed){ 0 };
        }
    }
}

void members_age(struct replica *r, uint64_t now_ms) {
    struct status why;
    if (r->was_listed && r->self_id == 0) {
        /* The members ignore a node that is not listed, so their silence does not count. */
        for (size_t i = 0; i < r->count; i++) {
            r->members[i].seen_ms = now_ms;
        }
        return;
    }
    if (r->cfg.silent_keep_ms == 0 || r->voter_set.number == 0 || !replica_can_agree(r, &why)) {
        return; /* It may be this node that is away. */
    }
    for (size_t i = 0; i < r->count; i++) {
        struct member *m = &r->members[i];
        uint64_t heard_ms = member_heard_ms(m);
        uint64_t since_ms = heard_ms > m->seen_ms ? heard_ms : m->seen_ms;
        /* One of the first release takes part in no agreement, and waits for everybody: so is it waited
         * for. */
        bool is_old = heard_ms != 0 && id_is_zero(m->spoke.by);
        if (!m->is_away && !is_old && now_ms - since_ms >= r->cfg.silent_keep_ms) {
            m->is_away = true;
            note_departed(r, m, now_ms);
        }
    }
}

void member_is_seen(struct replica *r, struct member *m, uint64_t now_ms) {
    m->seen_ms = now_ms;
    if (m->is_away) {
        m->is_away = false;
        note_returned(r, m);
    }
}

static bool has_changed(struct replica *r, const struct roster *roster) {
    bool has_changed = roster->count != r->count;
    for (size_t i = 0; i < roster->count && !has_changed; i++) {
        const struct replica_member wanted = { .wallet = roster->members[i].wallet,
                                               .url = roster->members[i].url };
        has_changed = find_same(r, &wanted) == NULL;
    }
    return has_changed;
}

/* Whoever is listed for the first time has stamped nothing before the list without it was read, and
 * that could be old by then. Of those that stood there before this node began nothing is known. */
static uint64_t since_of(const struct replica *r, const struct member *m,
                         const struct replica_now *now) {
    if (m->returned.is_set) {
        return m->returned.all_unix_ms;
    }
    uint64_t back_ms = now->mono_ms - r->members_ms + r->cfg.settle_ms;
    return r->has_members && now->unix_ms > back_ms ? now->unix_ms - back_ms : 0;
}

/* Moves what is known of those that stay; the others are left where they are, to be closed. */
static void move_state(struct replica *r, struct roster *roster, const struct replica_now *now) {
    for (size_t i = 0; i < roster->count; i++) {
        struct replica_member wanted = { roster->members[i].wallet, roster->members[i].url,
                                         roster->members[i].instance_id };
        struct member *old = find_same(r, &wanted);
        if (old != NULL) {
            free(roster->members[i].url);
            roster->members[i] = *old;
            roster->members[i].instance_id = wanted.instance_id;
            *old = (struct member){ 0 };
        } else {
            note_returned(r, &roster->members[i]);
            roster->members[i].since_unix_ms = since_of(r, &roster->members[i], now);
            roster->members[i].seen_ms = now->mono_ms;
        }
    }
}

/* A node that is no member misses what is collected meanwhile. It keeps what it holds, but gives it
 * to nobody until it is a member again and has pulled as a starting node does, and has been told to
 * begin again if it must. */
static void start_again(struct replica *r) {
    for (size_t i = 0; i < r->count; i++) {
        r->members[i].is_complete = false;
        r->members[i].lead.turn = 0;
        task_end(&r->members[i]);
    }
    r->in_service = false;
    r->vote.is_voter_void = true;
    r->is_whole = false;
    r->start.is_set = false;
    r->is_founder = false;
}

/* Of this node's entry. 0: it has none, or another node has been registered at its URL since. The others
 * follow that one, and take this node for one that has left. */
static uint64_t own_id(const struct replica_member *self, const struct replica_member *members,
                       size_t count) {
    uint64_t id = self->instance_id;
    bool has_url = self->url[0] != '\0';
    for (size_t i = 0; i < count && has_url && id != 0; i++) {
        bool is_other = !wallet_equal(&members[i].wallet, &self->wallet);
        bool is_later = members[i].instance_id > id && same_text(members[i].url, self->url);
        id = is_other && is_later ? 0 : id;
    }
    return id;
}

/* Whoever does not stand in the registry is not waited for when vectors are shortened. */
static void note_self(struct replica *r, uint64_t id) {
    bool is_listed = id != 0;
    bool is_same = is_listed && id == r->self_id;
    if (r->has_members && !is_same) {
        r->was_away = true;
        for (size_t i = 0; i < r->count; i++) {
            r->members[i].knows_no_more = false;
        }
    }
    if (id != r->self_id && r->was_listed) {
        start_again(r);
        r->has_been_unlisted = true;
    }
    r->self_id = id;
    r->was_listed = r->was_listed || is_listed;
}

/* With a member less a starting node needs fewer others. What these have acknowledged together with
 * the one that left, since they were pulled, they may be the last to have. */
static void forget_passes(struct replica *r) {
    r->left_turn = ++r->turn;
    r->is_whole = false;
    for (size_t i = 0; i < r->count; i++) {
        r->members[i].is_complete = false;
    }
}

RC replica_set_members(struct replica *r, const struct replica_member *self,
                       const struct replica_member *members, size_t count,
                       const struct replica_now *now) {
    AUTO(roster_close) struct roster roster = { 0 };
    TRY(roster_fill(&roster, self, members, count));
    bool is_other = has_changed(r, &roster);
    if (is_other) {
        newcomer_members_changed(r);
    }
    absence_members_told(r, is_other || !r->has_members, now->mono_ms);
    move_state(r, &roster, now);
    bool has_left = false;
    for (size_t i = 0; i < r->count; i++) {
        struct member *old = &r->members[i];
        if (old->url != NULL && !old->is_away) {
            note_departed(r, old, now->mono_ms);
            has_left = true;
        }
        if (old->url != NULL) {
            departed_note_unlisted(r, &old->wallet, now->mono_ms);
        }
        member_close(old);
    }
    free(r->members);
    free(r->settled);
    r->members = roster.members;
    r->settled = roster.settled;
    r->count = roster.count;
    r->next_idx = 0;
    note_self(r, own_id(self, members, count));
    r->self = self->wallet;
    r->first_members_ms = r->has_members ? r->first_members_ms : now->mono_ms;
    r->has_members = true;
    r->members_ms = now->mono_ms;
    r->vote.listed_ms = r->vote.listed_ms == 0 ? now->mono_ms : r->vote.listed_ms;
    roster = (struct roster){ 0 };
    if (has_left) {
        forget_passes(r);
    }
    start_update(r, now->mono_ms);
    return OK;
}

void replica_set_wallet(struct replica *r, const struct wallet *wallet) {
    if (!r->has_members) {
        r->self = *wallet;
    }
}

void replica_set_listed(struct replica *r, size_t other_count) {
    r->listed_count = other_count;
}

void replica_note_unread(struct replica *r) {
    /* One that counts may be among them: its time begins with the next list. */
    r->vote.listed_ms = r->members_ms;
}
