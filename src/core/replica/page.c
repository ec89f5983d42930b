/* SPDX-License-Identifier: Apache-2.0 */
/* Receives a page: checks it, merges its records, and after the last page of a pass joins the
 * sender's garbage-collection horizon and version vector (src/core/replica/PROOF.md,
 * section 5). */
#include <stdio.h>
#include <string.h>

#include "replica/internal.h"

/* The shortest time between two requests, if the first returned an empty page. */
#define PAUSE_MS 50
/* After a member has sent a RESET, pulls from the others wait this long for each of its pages. */
#define FIRST_MS 2000u

/* Returns true if this node has a garbage-collection horizon. */
static bool has_floor(const struct store *s) {
    if (store_floor_count(s) > 0) {
        return true;
    }
    struct store_known floor;
    struct rc rc = store_floor_copy(s, NULL, 0, &floor);
    return rc.err != E_OK || floor.rest_hlc > 0;
}

/* Rule R1. Returns true if records from a node with this vector could resurrect a key that was
 * collected here. An empty vector is no exception: its node may hold records from an unfinished
 * pass. */
static bool could_revive(const struct store *s, const struct store_known *known) {
    return known_is_empty(known) ? has_floor(s) : store_needs_reset(s, known);
}

/* Returns an error message unless the page answers this request and has an acceptable sender. */
static const char *origin_fault(const struct replica *r, const struct store *s,
                                const struct member *m, const struct replica_page *page) {
    const struct replica_state *state = &page->state;
    if (!id_equal(page->requester_incarnation, m->task.own) ||
        !id_equal(store_writer(s), m->task.own)) {
        return "the page answers an earlier incarnation of this node";
    }
    if (id_is_zero(state->incarnation)) {
        return "the page names no incarnation of its sender";
    }
    if (incarnations_is_retired(&m->peer.incarnations, state->incarnation)) {
        return "the page comes from an earlier incarnation of its sender";
    }
    if (!hash_equal(state->secret_hash, r->secret_hash)) {
        return "the member holds another master secret";
    }
    if (page->heard_count > REPLICA_HEARD_COUNT_MAX) {
        return "the page names too many incarnations";
    }
    if (!state->in_service) {
        return "the page comes from a member that is not in service";
    }
    return NULL;
}

/* Returns true if a pipelined request continued after the wrong page, because its predecessor
 * arrived late or not at all. That is not the member's fault. */
static bool follows_another(const struct member *m, const struct replica_page *page) {
    return m->task.is_follow && page->from != m->task.since && !page->reset &&
           id_equal(page->state.incarnation, m->task.theirs);
}

/* Returns an error message unless the page starts at the cursor. */
static const char *range_fault(const struct member *m, const struct replica_page *page) {
    bool is_same = id_equal(page->state.incarnation, m->task.theirs);
    if (page->from != (is_same ? m->task.since : 0)) {
        return "the page starts at another position than the one asked for";
    }
    if (page->next < page->from || page->last < page->next) {
        return "the page's positions go backwards";
    }
    return NULL;
}

/* Rule R3. Returns true if the request is older than the longest pull. The page may have waited in
 * a queue or in a suspended process, while other nodes collected deletes of its keys. */
static bool is_late(const struct replica *r, const struct member *m, uint64_t now_ms) {
    return now_ms - m->task.sent_ms > r->cfg.settle_ms - r->cfg.members_age_max_ms;
}

/* R5 does not apply to a member without a vector or a record. It has nothing to drop and is sent no
 * RESET, so refusing its pages could keep two such nodes apart for ever. */
static bool has_nothing(const struct replica_page *page) {
    return known_is_empty(&page->known) && page->last == 0;
}

static const char *page_fault(const struct replica *r, const struct store *s,
                              const struct member *m, const struct replica_page *page,
                              const struct replica_now *now) {
    const char *fault = range_fault(m, page);
    if (fault == NULL && is_late(r, m, now->mono_ms)) {
        fault = "the page was requested too long ago";
    }
    if (fault == NULL) {
        fault = known_fault(s, &page->known, now->unix_ms, r->cfg.clock_skew_ms);
    }
    if (fault == NULL) {
        fault = known_fault(s, &page->floor, now->unix_ms, r->cfg.clock_skew_ms);
    }
    if (fault == NULL && could_revive(s, &page->known)) {
        fault = "the member has not yet seen all deletes that were garbage-collected here";
    }
    if (fault == NULL && !has_nothing(page) &&
        must_drop(r, s, m, &(struct back){ page->state.incarnation, &page->known }, now)) {
        fault = "the member was away for too long, and must drop its state first";
    }
    return fault;
}

/* Returns true if the page ends a pass, so that its vector may be joined. A page that follows
 * another without a position does not. If the network duplicates or reorders requests, it may have
 * been read before its predecessor. A record that moved in between would be on neither page,
 * although the vector covers it. The next pull asks by position, after all earlier pages have
 * arrived. */
static bool is_last(const struct member *m, const struct replica_page *page) {
    return !page->more && !m->task.is_follow && !m->task.is_beyond;
}

/* Rule R5 for this node, which was unlisted and has returned with its data. Meanwhile a member may
 * have shortened its vector over writes that only this node has. A member that was fully pulled
 * since the return waits for this node again. */
static bool has_missed(struct replica *r, const struct store *s, const struct member *m,
                       const struct replica_page *page) {
    if (!m->task.has_known && !m->task.is_repair) {
        r->was_away = false; /* It came back with nothing. */
    }
    return r->was_away && !m->knows_no_more && page->known.rest_hlc > 0 &&
           !rest_covers(s, page->known.rest_hlc);
}

static void end_absence(struct replica *r, struct member *m) {
    bool is_over = true;
    m->knows_no_more = true;
    for (size_t i = 0; i < r->count; i++) {
        is_over = is_over && (r->members[i].knows_no_more || r->members[i].is_away);
    }
    r->was_away = r->was_away && !is_over;
}

static bool covers_floor(const struct store *s, const struct store_known *floor) {
    bool covers = rest_covers(s, floor->rest_hlc);
    for (size_t i = 0; i < floor->count && covers; i++) {
        struct store_stamp stamp = { .hlc = floor->entries[i].hlc };
        memcpy(stamp.writer, floor->entries[i].writer, sizeof(stamp.writer));
        covers = store_covers(s, &stamp);
    }
    return covers;
}

/* Returns true if the other members with an unfinished pass had vectors that cover the horizon. */
static bool partials_cover(const struct replica *r, const struct member *from,
                           const struct vector *floor) {
    bool covers = !r->has_orphans;
    for (size_t i = 0; i < r->count && covers; i++) {
        const struct member *m = &r->members[i];
        covers = m == from || !m->has_partial ||
                 (m->partial != NULL && vector_covers(m->partial, floor));
    }
    return covers;
}

/* Returns true if the sender's vector covered the horizon already when it sent its first records.
 * While this node was unlisted, the sender may have collected tombstones that it had not sent yet.
 * Entries that its current vector does not cover are ignored, because ours will not cover them
 * either. */
static bool partial_covers(const struct member *from, const struct replica_page *page) {
    const struct vector *then = from->partial;
    if (!from->has_partial || then == NULL) {
        return !from->has_partial;
    }
    const struct store_known *floor = &page->floor;
    bool covers = then->rest_hlc >= floor->rest_hlc || page->known.rest_hlc < floor->rest_hlc;
    for (size_t i = 0; i < floor->count && covers; i++) {
        struct store_stamp stamp = { .hlc = floor->entries[i].hlc };
        memcpy(stamp.writer, floor->entries[i].writer, sizeof(stamp.writer));
        covers = vector_hlc(then, stamp.writer) >= stamp.hlc ||
                 !store_known_covers(&page->known, &stamp);
    }
    return covers;
}

/* Rule R1 for this node, before it joins a horizon: the store must hold no record older than a
 * delete that the sender has collected. This node's vector proves that. While it is empty, the
 * vectors that came with the merged pages do. Returns false if memory is out. */
static bool may_join_floor(struct replica *r, const struct store *s, const struct member *m,
                           const struct replica_page *page) {
    if (covers_floor(s, &page->floor)) {
        return true;
    }
    if (!store_knows_nothing(s) || !kept_survives(r, &page->floor)) {
        return false;
    }
    AUTO(vector_close) struct vector *floor = NULL;
    struct rc rc = vector_init(&floor, &page->floor);
    return rc.err == E_OK && partial_covers(m, page) && partials_cover(r, m, floor);
}

/* The incarnation has ended. It may have passed the writes that the old bound waits for to a member
 * that was already pulled. Unless the incarnation was pulled meanwhile, the bound starts again. */
static void end_incarnation(struct replica *r, const struct member *before, uint64_t now_ms) {
    struct bound *old = &r->old_bound;
    bool was_pulled = before->clean.ms >= old->at_ms + r->cfg.settle_ms;
    if (!id_is_zero(before->peer.incarnations.present) && !was_pulled) {
        old->at_ms = now_ms;
    }
    note_bound(r, before, now_ms);
}

/* The page proves that the incarnation that sent it is the live one. */
static void confirm(struct replica *r, struct member *m, const struct replica_page *page,
                    const struct replica_now *now) {
    const struct member before = *m;
    if (incarnations_confirm(&m->peer.incarnations, page->state.incarnation, m->task.turn,
                             m->task.sent_ms)) {
        end_incarnation(r, &before, now->mono_ms);
        m->clean.ms = 0;
        m->cursor.since = 0;
        m->cursor.repair = 0;
        m->cursor.looks_beyond = false;
        m->cursor.beyond = 0;
        m->since_unix_ms = member_had_unix_ms(&before);
        m->clean.unix_ms = 0;
        m->cursor.last = 0;
        m->cursor.is_at_end = false;
        m->is_complete = false;
        r->has_orphans = r->has_orphans || m->has_partial;
        m->lag_ms = 0;
        m->has_record_alarm = false;
        m->compared.has_alarm = false;
        m->repair = REPAIR_NONE;
        m->compared.next_at_ms = 0;
        if (!id_equal(m->shown.by, page->state.incarnation)) {
            shown_clear(&m->shown);
            m->peer.has_asked = false;
        }
    }
    member_is_seen(r, m, now->mono_ms);
    note_returned_incarnation(m, page->state.incarnation, &page->known);
    member_hear(m, &page->state, now);
    newcomer_hear(r, m, &page->state);
    member_hear_vote(r, m, &page->state, now);
    m->peer.said.answered_ms = now->mono_ms;
    m->peer.reach = m->peer.reach == REACH_ANSWERS ? REACH_ANSWERS : REACH_NONE;
}

static enum replica_verdict drop(struct replica *r, struct member *m, const char *fault,
                                 const struct replica_now *now, struct status *why) {
    r->stats.dropped_page_count++;
    status_set(why, STATUS_UNAVAILABLE, "%s", fault);
    if (m != NULL) {
        task_fail(r, m, now, fault);
        start_update(r, now->mono_ms);
    }
    return REPLICA_DROP;
}

enum replica_verdict replica_page_begin(struct replica *r, const struct store *s,
                                        const struct replica_arrival *arrival,
                                        const struct replica_now *now, struct status *why) {
    const struct replica_page *page = arrival->page;
    *why = (struct status){ 0 };
    struct member *m = member_of_ticket(r, arrival->ticket);
    struct task *ahead = ahead_of_ticket(r, arrival->ticket, &m);
    if (ahead != NULL) { /* Its predecessor has not been merged yet. */
        ahead_drop(m, ahead);
        return drop(r, NULL, "the pipelined page arrived before the previous page was merged", now,
                    why);
    }
    if (m == NULL || !m->task.was_asked || m->task.is_merging) {
        return drop(r, NULL, "the page answers a request that has ended", now, why);
    }
    const char *fault = origin_fault(r, s, m, page);
    if (fault != NULL) {
        return drop(r, m, fault, now, why);
    }
    if (follows_another(m, page)) {
        task_end(m); /* The next pull asks by position. */
        return drop(r, NULL, "the pipelined page does not follow the previous page", now, why);
    }
    confirm(r, m, page, now);
    member_hear_all(r, page->heard, page->heard_count);
    if (page->reset && !m->task.has_known) {
        return drop(r, m, "the member demands a reset, but this node's vector is empty", now, why);
    }
    if (page->reset || has_missed(r, s, m, page)) {
        r->stats.reset_count++;
        status_set(why, STATUS_UNAVAILABLE, "%s",
                   page->reset ? "the member has collected deletes that this node may lack"
                               : "this node was away, and the member's vector was shortened "
                                 "without waiting for it");
        task_fail(r, m, now, why->text);
        m->peer.reach = REACH_ANSWERS; /* It is in service, so the start waits for its data. */
        m->lead.first_until_ms = now->mono_ms + FIRST_MS;
        return REPLICA_RESET;
    }
    fault = page_fault(r, s, m, page, now);
    if (fault != NULL) {
        return drop(r, m, fault, now, why);
    }
    if (is_last(m, page) && !may_join_floor(r, s, m, page)) {
        r->is_mixed = true;      /* The next request then provokes a RESET. */
        m->repair = REPAIR_NONE; /* A repair's empty vector would provoke none. */
        return drop(r, m, "this node may hold keys whose deletes the member has collected", now,
                    why);
    }
    m->task.is_merging = true;
    return REPLICA_TAKE;
}

/* Returns false if the refusal can end with time or with more memory. */
static bool is_permanent(enum store_refusal refusal) {
    return refusal != STORE_REFUSED_SKEW && refusal != STORE_REFUSED_HARD_BYTES &&
           refusal != STORE_REFUSED_WRITERS && refusal != STORE_REFUSED_MEMORY;
}

static void refuse(struct task *t, enum store_refusal refusal) {
    t->refused_count++;
    t->refusal = refusal;
    t->lacks_space = t->lacks_space || refusal == STORE_REFUSED_HARD_BYTES;
    t->is_permanently_refused = t->is_permanently_refused || is_permanent(refusal);
}

static void merge_one(struct replica *r, struct store *s, struct member *m,
                      const struct replica_record *record, const struct replica_now *now) {
    struct task *t = &m->task;
    r->stats.record_count++;
    r->stats.byte_count += record->remote.key.len + record->remote.ciphertext.len;
    t->record_count++;
    if (record->is_forged) {
        r->stats.forged_count++;
        refuse(t, STORE_REFUSED_NONE);
        return;
    }
    struct store_merged merged;
    struct rc rc = store_merge(s, &record->remote, now->unix_ms, &merged);
    if (t->is_repair && merged.outcome == STORE_MERGE_STALE &&
        was_lost(r, s, m, &record->remote, now)) {
        struct store_remote lost = record->remote;
        lost.is_lost = true;
        rc = store_merge(s, &lost, now->unix_ms, &merged);
        r->stats.restored_count += merged.outcome == STORE_MERGE_APPLIED ? 1 : 0;
    }
    if (rc.err != E_OK) {
        refuse(t, merged.refusal);
    } else if (merged.outcome == STORE_MERGE_APPLIED) {
        r->stats.applied_count++;
        t->applied_count++;
    }
}

/* Notes that the store holds records that its version vector does not cover yet. */
static void note_partial(struct replica *r, const struct store *s, struct member *m,
                         const struct replica_page *page) {
    if (m->task.applied_count == 0 || m->has_partial) {
        return; /* The first page has the lowest vector. */
    }
    m->has_partial = true;
    if (store_knows_nothing(s)) {
        struct rc rc = vector_init(&m->partial, &page->known);
        r->has_orphans = r->has_orphans || rc.err != E_OK;
    }
}

/* Returns the number of records in the next section. */
static size_t step_of(const struct replica_merging *merging) {
    size_t left = merging->count - merging->merged_count;
    size_t step_max = merging->step_max == 0 || merging->step_max > REPLICA_MERGE_STEP
                          ? REPLICA_MERGE_STEP
                          : merging->step_max;
    size_t count = 0;
    for (size_t bytes = 0; count < left && count < step_max && bytes < REPLICA_MERGE_BYTES;
         count++) {
        bytes += merging->records[merging->merged_count + count].remote.ciphertext.len;
    }
    return count;
}

/* Merges one section. Returns false if the rest of the page must be skipped. */
static bool merge_some(struct replica *r, struct store *s, struct replica_merging *merging,
                       const struct replica_now *now) {
    const struct replica_arrival *arrival = &merging->arrival;
    struct replica_record *records = &merging->records[merging->merged_count];
    size_t count = step_of(merging);
    merging->merged_count += count;
    struct member *m = member_of_ticket(r, arrival->ticket);
    if (m == NULL || !m->task.is_merging || m->task.is_void) {
        return false;
    }
    /* Since the last section, garbage collection may have run, or the store may have been reset. */
    if (could_revive(s, &arrival->page->known) || is_late(r, m, now->mono_ms) ||
        !id_equal(store_writer(s), m->task.own)) {
        m->task.is_void = true;
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        store_merge_ahead(s, &records[i].remote);
    }
    for (size_t i = 0; i < count; i++) {
        merge_one(r, s, m, &records[i], now);
    }
    note_partial(r, s, m, arrival->page);
    return true;
}

/* The failure is local, so avoid the long backoff for silent members: space may become free. */
static void stay_near(struct member *m) {
    m->fail_count = m->fail_count < SILENT_FAIL_COUNT ? m->fail_count : SILENT_FAIL_COUNT - 1;
}

/* The page did not fit, and will be requested again. Deletes that free space may follow it in the
 * log, so read on from the furthest position so far, without joining a vector. */
static void look_beyond(struct member *m, const struct replica_page *page) {
    m->cursor.looks_beyond = true;
    m->cursor.beyond = page->next > m->cursor.beyond ? page->next : m->cursor.beyond;
    stay_near(m);
}

static void fail_refused(struct replica *r, struct member *m, const struct replica_page *page,
                         const struct replica_now *now) {
    const struct task *t = &m->task;
    if (t->lacks_space && !t->is_repair) {
        look_beyond(m, page);
    }
    char reason[REPLICA_ERROR_BYTES];
    m->has_record_alarm = m->has_record_alarm || t->is_permanently_refused;
    (void)snprintf(reason, sizeof(reason),
                   "%u records of its page were refused, the last one as %s",
                   (unsigned)t->refused_count,
                   t->refusal == STORE_REFUSED_NONE ? "forged" : store_refusal_name(t->refusal));
    task_fail(r, m, now, reason);
}

static void end_beyond(struct member *m, const struct replica_page *page, uint64_t now_ms) {
    m->cursor.beyond = page->next;
    m->cursor.looks_beyond = page->more;
    m->next_at_ms = now_ms;
    task_end(m);
}

static void end_repair(struct replica *r, struct member *m, uint64_t now_ms) {
    m->repair = REPAIR_DONE;
    m->cursor.repair = 0;
    m->compared.next_at_ms = now_ms + r->cfg.interval_ms;
    r->stats.repair_count++;
    lost_ask_others(r, m, now_ms);
}

/* Returns when the page was requested, by the earlier of the two clocks. Ours may be wrong
 * unnoticed, and the member may lie about its own. */
static uint64_t asked_unix_ms(const struct member *m, const struct replica_page *page,
                              const struct replica_now *now) {
    uint64_t ours_ms = now->unix_ms - (now->mono_ms - m->task.sent_ms);
    return ours_ms < page->state.unix_ms ? ours_ms : page->state.unix_ms;
}

/* Joins the horizon before the version vector: a horizon that is too low could resurrect a key. An empty
 * node first makes sure that it can join the vector too. A horizon that no vector covers would spread to
 * other empty nodes, and they would refuse each other's pages for ever. */
static RC join_vectors(struct replica *r, struct store *s, const struct member *m,
                       const struct replica_page *page, uint64_t now_unix_ms) {
    ENSURE(may_join_floor(r, s, m, page), AGAIN); /* The next page is checked again. */
    if (store_knows_nothing(s)) {
        TRY(store_reserve_known(s, &page->known, now_unix_ms));
    }
    TRY(store_join_floor(s, &page->floor, now_unix_ms));
    return store_join_known(s, &page->known, now_unix_ms);
}

/* Rule R2. The pass is complete, so this node has everything that the sender's vector covers. */
static bool join(struct replica *r, struct store *s, struct member *m,
                 const struct replica_page *page, const struct replica_now *now) {
    struct rc rc = join_vectors(r, s, m, page, now->unix_ms);
    if (rc.err != E_OK) {
        char reason[REPLICA_ERROR_BYTES];
        (void)snprintf(reason, sizeof(reason), "its version vector cannot be joined: %s",
                       err_text(rc.err));
        stay_near(m);
        task_fail(r, m, now, reason);
        return false;
    }
    if (m->task.is_repair) {
        end_repair(r, m, now->mono_ms);
    }
    m->clean.unix_ms = asked_unix_ms(m, page, now);
    m->clean.ms = now->mono_ms;
    m->clean.pulled_unix_ms = page->state.pulled_unix_ms;
    member_note_pass(m, &page->state);
    m->is_complete = m->task.turn > r->left_turn;
    hold_note_pass(r, &page->state);
    m->has_admitted = page->newcomer;
    if (!store_knows_nothing(
            s)) { /* Otherwise the sender may have them from an unfinished pass of its own. */
        m->has_partial = false;
        vector_close(&m->partial);
    }
    m->returned = (struct departed){ 0 };
    m->lead.first_until_ms = 0;
    m->lead.turn = 0;
    end_absence(r, m);
    return true;
}

static void note_lag(struct member *m, const struct replica_page *page, uint64_t now_ms) {
    m->cursor.last = page->last;
    if (m->cursor.since >= m->cursor.last) {
        m->lag_ms = 0;
    } else if (m->lag_ms == 0) {
        m->lag_ms = now_ms;
    }
}

static void succeed(struct replica *r, struct member *m, const struct replica_page *page,
                    const struct replica_now *now) {
    bool is_idle = m->task.record_count == 0 && page->next == page->from;
    uint64_t sent_ms = m->task.sent_ms;
    r->stats.pull_ok_count++;
    m->cursor.is_at_end = is_last(m, page);
    m->peer.reach = REACH_ANSWERS;
    m->has_record_alarm = false;
    m->ok_ms = now->mono_ms;
    m->fail_count = 0;
    m->error[0] = '\0';
    m->next_at_ms = now->mono_ms;
    m->lead.first_until_ms = m->lead.first_until_ms == 0 ? 0 : now->mono_ms + FIRST_MS;
    if (m->compared.next_at_ms == 0) {
        m->compared.next_at_ms = now->mono_ms + digest_interval_ms(r);
    }
    if (m->cursor.is_at_end && r->cfg.wait_ms == 0) {
        m->next_at_ms = now->mono_ms + r->cfg.interval_ms;
    } else if (is_idle && !m->task.is_urgent && (m->cursor.is_at_end || page->more) &&
               now->mono_ms - sent_ms < PAUSE_MS) {
        m->next_at_ms = sent_ms + PAUSE_MS;
    }
    task_advance(m);
}

static void end_page(struct replica *r, struct store *s, const struct replica_arrival *arrival,
                     const struct replica_now *now) {
    const struct replica_page *page = arrival->page;
    struct member *m = member_of_ticket(r, arrival->ticket);
    if (m == NULL || !m->task.is_merging) {
        return;
    }
    if (m->task.is_void || !id_equal(store_writer(s), m->task.own)) {
        task_fail(r, m, now,
                  "deletes that the member has not seen may have been collected during the merge");
        start_update(r, now->mono_ms);
        return;
    }
    if (m->task.is_beyond) {
        end_beyond(m, page, now->mono_ms);
        return;
    }
    if (m->task.refused_count > 0) {
        fail_refused(r, m, page, now);
        start_update(r, now->mono_ms);
        return;
    }
    if (m->task.is_repair) {
        m->cursor.repair = page->next;
    } else {
        m->cursor.since = page->next;
    }
    note_lag(m, page, now->mono_ms);
    if (!is_last(m, page) || join(r, s, m, page, now)) {
        succeed(r, m, page, now);
    }
    start_update(r, now->mono_ms);
}

bool replica_merge(struct replica *r, struct store *s, struct replica_merging *merging,
                   const struct replica_now *now) {
    merging->is_stopped = !merge_some(r, s, merging, now);
    if (!merging->is_stopped && merging->merged_count < merging->count) {
        return true;
    }
    end_page(r, s, &merging->arrival, now);
    return false;
}
