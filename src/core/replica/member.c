/* SPDX-License-Identifier: Apache-2.0 */
/* The state of one member: how it is found, reset and freed, and how its requests end. */
#include <stdlib.h>

#include "replica/internal.h"

/* A member is reachable if its last pull succeeded within this many intervals. */
#define REACHED_INTERVALS 2

struct member *member_find(struct replica *r, const struct wallet *wallet) {
    for (size_t i = 0; i < r->count; i++) {
        if (wallet_equal(&r->members[i].peer.wallet, wallet)) {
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
    /* The member's incarnations do not depend on this node's, so they are kept. */
    struct member fresh = { .peer = m->peer,
                            .url = m->url,
                            .returned = m->returned,
                            .seen_ms = m->seen_ms, /* Or a member never heard would be away. */
                            .lead = { .first_until_ms = m->lead.first_until_ms } };
    fresh.peer.said.in_service = false;
    fresh.peer.said.answered_ms = 0;
    fresh.peer.pass = (struct pass){ 0 };
    fresh.peer.reach = m->peer.reach == REACH_ANSWERS ? REACH_ANSWERS : REACH_NONE;
    fresh.peer.has_asked = false;
    *m = fresh;
}

void member_hear(struct member *m, const struct replica_state *state,
                 const struct replica_now *now) {
    m->peer.said.ms = now->mono_ms;
    m->peer.said.unix_ms = state->unix_ms;
    if (state->head_block != m->peer.said.head_block || state->head_unix_ms != 0) {
        m->peer.said.head_block = state->head_block;
        /* Releases up to 0.3.0 report no timestamp. Their clock is no earlier than it. */
        m->peer.said.head_unix_ms = state->head_unix_ms != 0 ? state->head_unix_ms : state->unix_ms;
    }
    /* Both are below 2^63, unless the clock is so wrong that any result shows it. */
    m->peer.said.clock_ahead_ms =
        (int64_t)(state->unix_ms & INT64_MAX) - (int64_t)(now->unix_ms & INT64_MAX);
    m->peer.said.in_service = state->in_service;
}

static struct voters_message message_of(const struct replica_state *state) {
    return (struct voters_message){ .set = &state->voter_set,
                                    .incarnation = state->incarnation,
                                    .unix_ms = state->unix_ms,
                                    .in_service = state->in_service };
}

void member_hear_vote(struct replica *r, struct member *m, const struct replica_state *state,
                      const struct replica_now *now) {
    const struct voters_message message = message_of(state);
    voters_hear(r->voters, &m->peer, &message, now->mono_ms);
}

void member_note_pass(struct member *m, const struct replica_state *state) {
    const struct voters_message message = message_of(state);
    voters_note_pass(&m->peer, &message, m->task.turn);
}

bool member_is_reachable(const struct replica *r, const struct member *m, uint64_t now_ms) {
    uint64_t span_ms = r->cfg.interval_ms > r->cfg.wait_ms ? r->cfg.interval_ms : r->cfg.wait_ms;
    return m->peer.reach == REACH_ANSWERS && now_ms - m->ok_ms <= REACHED_INTERVALS * span_ms;
}

/* ---- Incarnations that messages mention ---- */

static size_t copy_one(const struct member *m, struct replica_heard *out, size_t capacity) {
    size_t count = 0;
    if (!id_is_zero(m->peer.incarnations.present) && count < capacity) {
        out[count].wallet = m->peer.wallet;
        memcpy(out[count++].incarnation, m->peer.incarnations.present, STORE_WRITER_BYTES);
    }
    for (uint32_t i = 0; i < m->peer.incarnations.heard_count && count < capacity; i++) {
        out[count].wallet = m->peer.wallet;
        memcpy(out[count++].incarnation, m->peer.incarnations.heard[i].incarnation,
               STORE_WRITER_BYTES);
    }
    return count;
}

size_t replica_heard_copy(const struct replica *r, struct replica_heard *out,
                          size_t heard_count_max) {
    size_t count = 0;
    for (size_t i = 0; i < r->count; i++) {
        count += copy_one(&r->members[i], out + count, heard_count_max - count);
    }
    return count;
}

void member_hear_all(struct replica *r, const struct replica_heard *heard, size_t heard_count) {
    for (size_t i = 0; i < heard_count; i++) {
        struct member *m = member_find(r, &heard[i].wallet);
        if (m != NULL) {
            bool can_live =
                incarnations_hear(&m->peer.incarnations, heard[i].incarnation, &r->membership.turn);
            (void)can_live; /* If it is retired, the sender has not learned that yet. */
        }
    }
}

/* ---- Tasks ---- */

void task_end(struct member *m) {
    m->task = (struct task){ 0 };
    ahead_drop(m, m->ahead);
}

void ahead_drop(struct member *m, const struct task *from) {
    size_t kept_count = (size_t)(from - m->ahead);
    memset(&m->ahead[kept_count], 0, (REPLICA_AHEAD_COUNT_MAX - kept_count) * sizeof(m->ahead[0]));
    m->ahead_count = kept_count < m->ahead_count ? kept_count : m->ahead_count;
}

void task_advance(struct member *m) {
    const struct task *next = m->ahead;
    bool is_next = m->ahead_count > 0 && next->was_asked &&
                   (next->is_follow || next->since == m->cursor.since) &&
                   id_equal(next->own, m->task.own) &&
                   id_equal(next->theirs, m->peer.incarnations.present);
    if (!is_next) {
        task_end(m);
        return;
    }
    m->task = *next;
    m->task.since = m->cursor.since; /* Only now known for a pipelined pull. */
    m->ahead_count--;
    memmove(m->ahead, m->ahead + 1, m->ahead_count * sizeof(m->ahead[0]));
    ahead_drop(m, m->ahead + m->ahead_count);
}

static uint64_t backoff_ms(const struct replica *r, const struct member *m, uint32_t random) {
    uint64_t max_ms = r->cfg.backoff_max_ms;
    max_ms *= m->fail_count > SILENT_FAIL_COUNT ? SILENT_FACTOR : 1;
    uint64_t delay_ms = r->cfg.backoff_min_ms;
    for (uint32_t i = 1; i < m->fail_count && delay_ms < max_ms; i++) {
        delay_ms *= 2;
    }
    delay_ms = delay_ms < max_ms ? delay_ms : max_ms;
    return delay_ms / 2 + random % (delay_ms - delay_ms / 2 + 1);
}

void task_fail(struct replica *r, struct member *m, const struct replica_now *now,
               const char *reason) {
    task_end(m);
    r->stats.pull_failed_count++;
    m->peer.reach = m->peer.reach == REACH_ANSWERS ? REACH_NONE : m->peer.reach;
    m->cursor.is_at_end = false;
    m->lead.first_until_ms = 0;
    m->lead.turn = 0;
    m->fail_count += m->fail_count < UINT32_MAX ? 1 : 0;
    /* Several members may get the same random number, so mix in the index. */
    uint32_t spread = now->random + (uint32_t)(m - r->members) * 2654435761u;
    m->next_at_ms = now->mono_ms + backoff_ms(r, m, spread);
    text_copy(reason, m->error, sizeof(m->error));
}
