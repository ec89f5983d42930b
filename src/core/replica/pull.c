/* SPDX-License-Identifier: Apache-2.0 */
/* Schedules the pulls and digest requests to the members, and fills in each pull request.
 * replica_next is also the periodic step of the whole module. */
#include <stdio.h>
#include <string.h>

#include "replica/internal.h"

/* A starting node pulls from a single member as long as that member responds within this time. */
#define ALONE_MS 250u
#define FIRST_PAGE_BYTES 4096u
/* The length of a long poll while this node is starting. */
#define START_POLL_MS 500u
/* The time between steps during a vote, in which this node's turn to propose may come. */
#define VOTE_LOOK_MS 250u

static uint32_t new_ticket(struct replica *r) {
    r->last_ticket += r->last_ticket == UINT32_MAX ? 2 : 1; /* Never 0. */
    return r->last_ticket;
}

/* Called before more than a first page is requested from the member. */
static void note_lead(struct replica *r, struct member *m, uint64_t since) {
    bool has_pass = !r->in_service && since > 0 && !m->cursor.is_at_end && !m->is_complete;
    if (has_pass && m->lead.turn == 0) {
        m->lead.turn = ++r->membership.turn;
    }
}

/* An urgent pull may replace a long poll. */
static void begin_task(struct replica *r, struct member *m, bool is_urgent,
                       const struct replica_now *now, struct replica_todo *out) {
    uint32_t ended = m->task.ticket;
    bool digest = !is_urgent && m->cursor.is_at_end &&
                  (m->repair == REPAIR_NONE || m->repair == REPAIR_DONE) && r->in_service &&
                  now->mono_ms >= m->compared.next_at_ms;
    m->task = (struct task){ .kind = digest ? REPLICA_DIGEST : REPLICA_PULL,
                             .ticket = new_ticket(r),
                             .is_urgent = is_urgent,
                             .sent_ms = now->mono_ms };
    note_lead(r, m, m->cursor.since);
    *out = (struct replica_todo){
        .kind = m->task.kind, .wallet = m->peer.wallet, .ticket = m->task.ticket, .ended = ended
    };
    out->after_app_id = digest ? m->compared.after_app_id : 0;
}

/* A store with a new incarnation has lost everything that the cursors stand for. */
static void note_writer(struct replica *r, const struct store *s, const struct replica_now *now) {
    if (r->membership.has_own && !id_equal(r->membership.own, store_writer(s))) {
        replica_restart(r, now);
    }
    r->membership.has_own = true;
    memcpy(r->membership.own, store_writer(s), STORE_WRITER_BYTES);
}

/* Returns the time by which the member's next page is expected; 0 if no pass is in progress. The
 * time that this node spends merging does not count as a stall of the member. */
static uint64_t pass_until_ms(const struct member *m) {
    if (m->lead.first_until_ms != 0) {
        return m->lead.first_until_ms;
    }
    if (m->lead.turn == 0) {
        return 0;
    }
    if (m->task.is_merging) {
        return UINT64_MAX;
    }
    return (m->task.sent_ms > m->ok_ms ? m->task.sent_ms : m->ok_ms) + ALONE_MS;
}

/* A member that sent a RESET goes first. Next is the member that was first asked for more than a
 * first page, until its pass has ended. The cursors cannot decide: positions in different logs are
 * not comparable, and the lead would change with every page. */
static bool is_before(const struct member *m, const struct member *other) {
    if ((m->lead.first_until_ms != 0) != (other->lead.first_until_ms != 0)) {
        return m->lead.first_until_ms != 0;
    }
    if (m->lead.turn != other->lead.turn) {
        return m->lead.turn != 0 && (other->lead.turn == 0 || m->lead.turn < other->lead.turn);
    }
    return m < other;
}

/* A starting node pulls everything from one member, and then only the rest from the others.
 * Parallel passes would transfer each record several times. Returns the time until which this
 * member waits for another's pass; 0 if it does not wait.
 *
 * A member that stalls lets the next one proceed, but keeps its turn. If all pages are slow, a turn
 * that could be lost would circle, and each member would wait for all others. Even first pages wait
 * for a member that sent a RESET: joining another member's vector, which lacks the collected
 * deletes, would provoke the same RESET for ever. */
static uint64_t held_until_ms(const struct replica *r, const struct member *m, uint64_t since) {
    if (r->in_service || m->is_complete) {
        return 0;
    }
    uint64_t until_ms = 0;
    for (const struct member *other = r->members; other < r->members + r->count; other++) {
        bool is_waited_for = other != m && (since != 0 || other->lead.first_until_ms != 0);
        uint64_t pass_ms = is_waited_for && is_before(other, m) ? pass_until_ms(other) : 0;
        until_ms = pass_ms > until_ms ? pass_ms : until_ms;
    }
    return until_ms;
}

static uint64_t next_at_ms(const struct replica *r, const struct member *m) {
    uint64_t held_ms = held_until_ms(r, m, m->cursor.since);
    return held_ms > m->next_at_ms ? held_ms : m->next_at_ms;
}

/* Returns true if the member must be pulled now, even in place of a long poll. */
static bool wants_urgent_pull(const struct replica *r, const struct member *m, bool is_open) {
    bool is_waiting = m->task.kind == REPLICA_PULL && m->task.can_wait && !m->task.is_merging;
    bool is_due =
        (is_open && m->peer.pass.turn < r->absence_turn) ||
        ((is_open || !r->in_service) && voters_has_newly_caught_up(r->voters, &m->peer)) ||
        (r->in_service && m->asked_turn < voters_news_turn(r->voters));
    return is_due && m->fail_count == 0 && (m->task.kind == REPLICA_IDLE || is_waiting);
}

/* Returns true while a change of the voter set is under way. */
static bool step_voters(struct replica *r, const struct replica_now *now) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    const bool awaits_restore = replica_is_held(r, hold) && !replica_hold_is_takeover(hold);
    const struct voters_step step = { .now_ms = now->mono_ms,
                                      .unix_ms = now->unix_ms,
                                      .has_secret = r->has_secret,
                                      .in_service = r->in_service,
                                      .awaits_restore = awaits_restore,
                                      .is_founder = r->is_founder };
    const struct voters_progress progress = voters_step(r->voters, &step);
    r->stats.durability_reset_count += progress.has_lost_quorum ? 1 : 0;
    return progress.is_voting;
}

void replica_next(struct replica *r, const struct store *s, const struct replica_now *now,
                  struct replica_todo *out) {
    note_writer(r, s, now);
    start_update(r, now->mono_ms);
    hold_update(r);
    absence_age(r, now->mono_ms);
    absence_update_return(r);
    bool is_voting = step_voters(r, now);
    bool compares = digest_go_on(r, s, now);
    *out = (struct replica_todo){ .at_ms = now->mono_ms + (compares ? 0 : r->cfg.interval_ms) };
    if (!r->has_secret) {
        return;
    }
    uint64_t start_at_ms = start_alone_at_ms(r);
    if (!r->in_service && r->start.is_set && start_at_ms > now->mono_ms &&
        start_at_ms < out->at_ms) {
        out->at_ms = start_at_ms;
    }
    if (is_voting && now->mono_ms + VOTE_LOOK_MS < out->at_ms) {
        out->at_ms = now->mono_ms + VOTE_LOOK_MS;
    }
    bool is_open = absence_is_open(r);
    for (size_t i = 0; i < r->count; i++) {
        size_t idx = (r->next_idx + i) % r->count;
        struct member *m = &r->members[idx];
        bool is_urgent = wants_urgent_pull(r, m, is_open);
        if (m->task.kind != REPLICA_IDLE && !is_urgent) {
            continue;
        }
        uint64_t at_ms = is_urgent ? now->mono_ms : next_at_ms(r, m);
        if (at_ms <= now->mono_ms) {
            r->next_idx = (idx + 1) % r->count;
            begin_task(r, m, is_urgent, now, out);
            return;
        }
        out->at_ms = at_ms < out->at_ms ? at_ms : out->at_ms;
    }
}

/* Returns true if pulls can be pipelined after this page, which is being merged. */
static bool can_follow(const struct member *m, const struct replica_page *page) {
    const struct task *newest = m->ahead_count == 0 ? &m->task : &m->ahead[m->ahead_count - 1];
    /* An empty page only ends a long poll (REPLICA_ANSWER_AGAIN). More than one page seldom follows
     * it. */
    size_t count_max = page->next > page->from ? REPLICA_AHEAD_COUNT_MAX : 1;
    return m->task.is_merging && !m->task.is_void && !m->task.is_repair && !m->task.is_beyond &&
           page->more && m->ahead_count < count_max && newest->was_asked;
}

bool replica_ahead(struct replica *r, const struct replica_arrival *arrival,
                   const struct replica_now *now, struct replica_todo *out) {
    uint64_t since = arrival->page->next;
    *out = (struct replica_todo){ 0 };
    struct member *m = member_of_ticket(r, arrival->ticket);
    if (m == NULL || !can_follow(m, arrival->page) || held_until_ms(r, m, since) > now->mono_ms) {
        return false;
    }
    note_lead(r, m, since);
    struct task *t = &m->ahead[m->ahead_count];
    *t = (struct task){ .kind = REPLICA_PULL,
                        .ticket = new_ticket(r),
                        .since = since,
                        .is_follow = m->ahead_count > 0,
                        .sent_ms = now->mono_ms };
    m->ahead_count++;
    *out = (struct replica_todo){ .kind = REPLICA_PULL,
                                  .wallet = m->peer.wallet,
                                  .ticket = t->ticket };
    return true;
}

/* No long poll if the cursor is not at the end, or if the member's incarnation is in doubt. A
 * starting node polls briefly, to learn soon of new incarnations. */
static uint32_t wait_ms(const struct replica *r, const struct member *m) {
    if (!m->cursor.is_at_end || m->task.is_repair || m->task.is_urgent ||
        m->peer.incarnations.heard_count > 0) {
        return 0;
    }
    return r->in_service || r->cfg.wait_ms < START_POLL_MS ? r->cfg.wait_ms : START_POLL_MS;
}

/* A starting node asks all members at once for a small first page, to see which of them respond. */
static uint32_t bytes_max(const struct replica *r, const struct task *t) {
    bool is_first = !r->in_service && t->since == 0 && !t->is_repair;
    return is_first && r->cfg.page_bytes_max > FIRST_PAGE_BYTES ? FIRST_PAGE_BYTES
                                                                : r->cfg.page_bytes_max;
}

RC replica_pull_request(struct replica *r, const struct store *s, const struct replica_ask *ask,
                        const struct replica_now *now, struct replica_request *out) {
    *out = (struct replica_request){ 0 };
    struct member *m = member_of_ticket(r, ask->ticket);
    struct task *t = m != NULL ? &m->task : ahead_of_ticket(r, ask->ticket, &m);
    ENSURE(t != NULL && t->kind == REPLICA_PULL, NOT_FOUND);
    bool is_ahead = t != &m->task;
    t->is_repair =
        !is_ahead && !t->is_urgent && (m->repair == REPAIR_WANTED || m->repair == REPAIR_UNDER_WAY);
    if (!t->is_repair) {
        TRY(store_known_copy(s, ask->entries, ask->entry_count_max, &out->known));
    }
    if (r->is_mixed && store_knows_nothing(s)) {
        out->known.rest_hlc = 1; /* Not empty, yet true: no stamp is this low. */
    }
    t->is_beyond = !is_ahead && !t->is_urgent && !t->is_repair && m->cursor.looks_beyond;
    t->was_asked = true;
    t->turn = ++r->membership.turn;
    m->asked_turn = is_ahead ? m->asked_turn : t->turn;
    t->sent_ms = now->mono_ms;
    t->has_known = !known_is_empty(&out->known);
    if (!is_ahead) {
        uint64_t since = t->is_beyond ? m->cursor.beyond : m->cursor.since;
        t->since = t->is_repair ? m->cursor.repair : since;
    }
    memcpy(t->own, store_writer(s), sizeof(t->own));
    memcpy(t->theirs, m->peer.incarnations.present, sizeof(t->theirs));
    m->repair = t->is_repair ? REPAIR_UNDER_WAY : m->repair;
    replica_own_state(r, s, now, &out->state);
    out->state.in_service = out->state.in_service && voters_may_acknowledge(r->voters, &m->peer);
    memcpy(out->responder_incarnation, t->theirs, sizeof(t->theirs));
    out->since = t->since;
    out->follow = t->is_follow;
    out->bytes_max = bytes_max(r, t);
    out->wait_ms = is_ahead ? 0 : wait_ms(r, m);
    t->can_wait = out->wait_ms > 0;
    return OK;
}

void replica_pull_failed(struct replica *r, uint32_t ticket, bool is_starting, const char *reason,
                         const struct replica_now *now) {
    struct member *m = member_of_ticket(r, ticket);
    struct task *ahead = ahead_of_ticket(r, ticket, &m);
    if (ahead != NULL) {
        ahead_drop(m, ahead); /* The earlier pages are still valid. */
        return;
    }
    if (m == NULL || m->task.kind != REPLICA_PULL) {
        return;
    }
    task_fail(r, m, now, reason);
    m->peer.reach = is_starting ? REACH_STARTING : REACH_SILENT;
    m->peer.said.in_service = m->peer.said.in_service && !is_starting;
    m->peer.said.answered_ms = is_starting ? now->mono_ms : m->peer.said.answered_ms;
    start_update(r, now->mono_ms);
}
