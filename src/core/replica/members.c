/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a new list of members from the registry. There is one member for each URL. Members that
 * stay keep their state, and departures and returns are recorded. If this node's own registration
 * has changed, it leaves service. */
#include <stdlib.h>
#include <string.h>

#include "replica/internal.h"

static bool same_text(const char *a, const char *b) {
    return span_equal(span_str(a), span_str(b));
}

static bool is_self(const struct replica_member *self, const struct replica_member *m) {
    return same_text(self->url, m->url) || wallet_equal(&self->wallet, &m->wallet);
}

/* Returns true if a later entry has the same URL or the same wallet. One wallet is one process,
 * which cannot be two members. */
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
        (struct member){ .peer = { .wallet = wanted->wallet, .instance_id = wanted->instance_id },
                         .url = url };
    return OK;
}

static RC roster_fill(struct roster *roster, const struct replica_member *self,
                      const struct replica_member *members, size_t count) {
    size_t capacity = count < REPLICA_MEMBER_COUNT_MAX ? count : REPLICA_MEMBER_COUNT_MAX;
    roster->members = calloc(capacity + 1, sizeof(*roster->members));
    roster->settled = calloc(capacity + 1, sizeof(*roster->settled));
    ENSURE(roster->members != NULL, NOMEM);
    ENSURE(roster->settled != NULL, NOMEM);
    for (size_t i = 0; i < count; i++) {
        if (!is_self(self, &members[i]) && !is_superseded(members, count, i)) {
            TRY(roster_add(roster, &members[i]));
        }
    }
    return OK;
}

static bool has_changed(struct replica *r, const struct roster *roster) {
    bool has_changed = roster->count != r->count;
    for (size_t i = 0; i < roster->count && !has_changed; i++) {
        const struct replica_member wanted = { .wallet = roster->members[i].peer.wallet,
                                               .url = roster->members[i].url };
        has_changed = find_same(r, &wanted) == NULL;
    }
    return has_changed;
}

/* A newly listed member wrote nothing before the last list without it, which may have been
 * settle_ms old when it was read. Nothing is known about members that were listed before this node
 * started. */
static uint64_t since_of(const struct replica *r, const struct member *m,
                         const struct replica_now *now) {
    if (m->returned.is_set) {
        return m->returned.all_unix_ms;
    }
    uint64_t back_ms = now->mono_ms - r->membership.list_ms + r->cfg.settle_ms;
    return r->membership.has_list && now->unix_ms > back_ms ? now->unix_ms - back_ms : 0;
}

/* Moves the state of the members that stay into the roster. The caller closes the others. */
static void move_state(struct replica *r, struct roster *roster, const struct replica_now *now) {
    for (size_t i = 0; i < roster->count; i++) {
        struct replica_member wanted = { roster->members[i].peer.wallet, roster->members[i].url,
                                         roster->members[i].peer.instance_id };
        struct member *old = find_same(r, &wanted);
        if (old != NULL) {
            free(roster->members[i].url);
            roster->members[i] = *old;
            roster->members[i].peer.instance_id = wanted.instance_id;
            *old = (struct member){ 0 };
        } else {
            membership_take_departed(&r->membership, &wanted.wallet, &roster->members[i].returned);
            roster->members[i].since_unix_ms = since_of(r, &roster->members[i], now);
            roster->members[i].seen_ms = now->mono_ms;
        }
    }
}

/* Rule R4. An unlisted node misses the deletes that are collected meanwhile. It keeps its data, but
 * serves nothing until it is listed again and has pulled like a starting node. The members reset it
 * if necessary. */
static void start_again(struct replica *r) {
    for (size_t i = 0; i < r->count; i++) {
        r->members[i].is_complete = false;
        r->members[i].lead.turn = 0;
        task_end(&r->members[i]);
    }
    r->in_service = false;
    absence_begin_return(r);
    r->is_whole = false;
    r->start.is_set = false;
    r->is_founder = false;
}

/* Returns this node's instance id. Returns 0 if it is not listed, or if another node has since been
 * registered at its URL: the members then follow that node, and treat this one as departed. */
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

/* The members do not wait for an unlisted node when they shorten their vectors. */
static void note_self(struct replica *r, uint64_t id) {
    bool is_listed = id != 0;
    bool is_same = is_listed && id == r->membership.self_id;
    if (r->membership.has_list && !is_same) {
        r->was_away = true;
        for (size_t i = 0; i < r->count; i++) {
            r->members[i].knows_no_more = false;
        }
    }
    if (id != r->membership.self_id && r->membership.was_listed) {
        start_again(r);
        r->has_been_unlisted = true;
    }
    r->membership.self_id = id;
    r->membership.was_listed = r->membership.was_listed || is_listed;
}

/* Rule C6. Between two reads that far apart, this node may have been unlisted for long enough to count as gone. */
static void note_gap(struct replica *r, uint64_t now_ms) {
    const struct membership *ms = &r->membership;
    if (r->cfg.distrusts_gaps && ms->has_list && ms->cfg.voter_silence_ms != 0 &&
        now_ms - ms->list_ms >= ms->cfg.leave_ms) {
        absence_begin_return(r);
    }
}

/* A read quorum shrinks when a member leaves. Since their last pass, the remaining members may have
 * acknowledged writes together with the departed one, so they must be pulled again. */
static void forget_passes(struct replica *r) {
    r->left_turn = ++r->membership.turn;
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
    absence_members_told(r, is_other || !r->membership.has_list, now->mono_ms);
    move_state(r, &roster, now);
    bool has_left = false;
    for (size_t i = 0; i < r->count; i++) {
        struct member *old = &r->members[i];
        if (old->url != NULL && !old->is_away) {
            note_departed(r, old, now->mono_ms);
            has_left = true;
        }
        if (old->url != NULL) {
            membership_note_unlisted(&r->membership, &old->peer.wallet, now->mono_ms);
        }
        member_close(old);
    }
    free(r->members);
    free(r->settled);
    r->members = roster.members;
    r->settled = roster.settled;
    r->count = roster.count;
    r->membership.count = roster.count;
    for (size_t i = 0; i < r->count; i++) {
        r->membership.peers[i] = &r->members[i].peer;
    }
    r->next_idx = 0;
    note_self(r, own_id(self, members, count));
    note_gap(r, now->mono_ms);
    r->membership.self = self->wallet;
    r->first_members_ms = r->membership.has_list ? r->first_members_ms : now->mono_ms;
    membership_note_list(&r->membership, now->mono_ms);
    roster = (struct roster){ 0 };
    if (has_left) {
        forget_passes(r);
    }
    start_update(r, now->mono_ms);
    return OK;
}

void replica_set_wallet(struct replica *r, const struct wallet *wallet) {
    if (!r->membership.has_list) {
        r->membership.self = *wallet;
    }
}

void replica_set_listed(struct replica *r, size_t other_count) {
    r->membership.listed_count = other_count;
}

void replica_note_unread(struct replica *r) {
    /* A voter may be among them, so its time as unlisted starts no earlier than this read. */
    r->membership.set_list_ms = r->membership.list_ms;
}
