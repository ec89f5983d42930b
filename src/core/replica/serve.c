/* SPDX-License-Identifier: Apache-2.0 */
/* Serves a member's pull request: checks it, records its version vector as an acknowledgement, and
 * decides whether to send a page, wait for new writes, or demand a reset
 * (src/core/replica/PROOF.md, section 5). */
#include <string.h>

#include "replica/internal.h"

static void refuse(struct status *why, enum status_code code, const char *text) {
    status_set(why, code, "%s", text);
}

static const char *request_fault(const struct replica *r, const struct store *s,
                                 const struct replica_request *q, uint64_t now_unix_ms) {
    if (id_is_zero(q->state.incarnation)) {
        return "state.incarnation must be 16 bytes, not all zero";
    }
    if (q->heard_count > REPLICA_HEARD_COUNT_MAX) {
        return "heard has too many entries";
    }
    if (q->wait_ms > REPLICA_WAIT_MS_MAX) {
        return "wait_ms must be at most 60000";
    }
    if (id_equal(q->responder_incarnation, store_writer(s)) && q->since > store_log_last(s)) {
        return "since is past the end of this node's log";
    }
    return known_fault(s, &q->known, now_unix_ms, r->cfg.clock_skew_ms);
}

/* Records the member's state. A delayed message, or one from another incarnation than the present
 * one, may be stale and must not affect the comparison of clocks. */
static void hear_state(struct member *m, const struct replica_state *state,
                       const struct replica_now *now) {
    bool is_present = incarnations_is_present(&m->peer.incarnations, state->incarnation);
    if (is_present && state->unix_ms > m->peer.said.unix_ms) {
        member_hear(m, state, now);
    }
    /* Pull at once from a member that has entered service since the last attempt. */
    if (state->in_service && (!is_present || m->peer.reach == REACH_STARTING) &&
        m->next_at_ms > now->mono_ms) {
        m->next_at_ms = now->mono_ms;
        m->peer.reach = m->peer.reach == REACH_STARTING ? REACH_SILENT : m->peer.reach;
    }
    if (m->fail_count > SILENT_FAIL_COUNT) {
        m->next_at_ms = now->mono_ms;
        m->fail_count = 0;
    }
}

/* Stores the request's vector. It is an acknowledgement only if the sender is in service and no
 * other incarnation is present. */
static RC take_vector(const struct replica *r, struct member *m, const struct replica_request *q,
                      const struct replica_now *now) {
    TRY(shown_ask(&m->shown, &q->known));
    m->peer.has_asked = true;
    const uint8_t *present = m->peer.incarnations.present;
    if (q->state.in_service && (id_is_zero(present) || id_equal(present, q->state.incarnation))) {
        shown_acknowledge(&m->shown, q->state.incarnation, now->mono_ms);
    }
    shown_age(&m->shown, r->cfg.settle_ms, now->mono_ms);
    return OK;
}

/* Returns false, and sets *why, unless the request is for the store's secret. That can change during a wait. */
static bool judge_secret(const struct replica *r, const struct replica_request *q,
                         struct status *why) {
    if (!r->has_secret) {
        refuse(why, STATUS_UNAVAILABLE, "this node holds no master secret yet");
        return false;
    }
    if (!hash_equal(q->state.secret_hash, r->secret_hash)) {
        refuse(why, STATUS_FAILED_PRECONDITION, "the two nodes hold different master secrets");
        return false;
    }
    return true;
}

/* Returns false, and sets *why, if the request is invalid. */
static bool judge_request(const struct replica *r, const struct store *s,
                          const struct replica_request *q, uint64_t now_unix_ms,
                          struct status *why) {
    const char *fault = request_fault(r, s, q, now_unix_ms);
    if (fault != NULL) {
        refuse(why, STATUS_INVALID_ARGUMENT, fault);
        return false;
    }
    return true;
}

/* Records what the request says. Returns false, and sets *why, if the request is refused. */
static bool take_request(struct replica *r, struct member *m, const struct replica_request *q,
                         const struct replica_now *now, struct status *why) {
    if (!incarnations_hear(&m->peer.incarnations, q->state.incarnation, &r->membership.turn)) {
        refuse(why, STATUS_FAILED_PRECONDITION,
               "the request comes from an earlier incarnation of its sender");
        return false;
    }
    member_hear_all(r, q->heard, q->heard_count);
    member_is_seen(r, m, now->mono_ms);
    note_returned_incarnation(m, q->state.incarnation, &q->known);
    struct rc rc = take_vector(r, m, q, now);
    if (rc.err == E_NOMEM) {
        refuse(why, STATUS_RESOURCE_EXHAUSTED, "this node is out of memory");
        return false;
    }
    if (rc.err != E_OK) {
        refuse(why, STATUS_INVALID_ARGUMENT, "known names a writer twice");
        return false;
    }
    if (q->state.in_service) {
        m->peer.asked_in_service_ms = now->mono_ms;
    }
    hear_state(m, &q->state, now);
    newcomer_hear(r, m, &q->state);
    member_hear_vote(r, m, &q->state, now);
    m->relay_at_ms = 0;
    return true;
}

enum news { NEWS_NONE, NEWS_RELAYED, NEWS_OWN };

/* Finds writes that this node has and the member lacks: this node's own, or those of other writers,
 * which may be sending them right now. The member always has its own writes. */
static enum news find_news(const struct store *s, const struct member *m,
                           const struct replica_request *q, const struct store_known *known) {
    enum news news = NEWS_NONE;
    for (size_t i = 0; i < known->count; i++) {
        const struct store_known_entry *e = &known->entries[i];
        if (vector_hlc(m->shown.asked, e->writer) >= e->hlc ||
            store_writer_is_of(e->writer, q->state.incarnation)) {
            continue;
        }
        if (store_writer_is_of(e->writer, store_writer(s))) {
            return NEWS_OWN;
        }
        news = NEWS_RELAYED;
    }
    return news;
}

static enum replica_answer wait_or_answer(const struct store *s, struct member *m,
                                          const struct replica_serve *serve,
                                          const struct replica_now *now, struct replica_page *out) {
    const struct replica_request *q = serve->request;
    bool is_first = !id_equal(q->responder_incarnation, store_writer(s));
    if (is_first || serve->is_over || q->wait_ms == 0 || m->shown.asked == NULL) {
        return REPLICA_ANSWER_PAGE;
    }
    enum news news = find_news(s, m, q, &out->known);
    if (news == NEWS_OWN) {
        return REPLICA_ANSWER_PAGE;
    }
    if (news == NEWS_NONE) {
        m->relay_at_ms = 0;
        return REPLICA_ANSWER_WAIT;
    }
    if (m->relay_at_ms == 0) {
        m->relay_at_ms = now->mono_ms + REPLICA_RELAY_MS;
    }
    if (now->mono_ms < m->relay_at_ms) {
        return REPLICA_ANSWER_WAIT_SHORT;
    }
    out->more = true;
    return REPLICA_ANSWER_AGAIN;
}

static void begin_page(const struct replica *r, const struct store *s,
                       const struct replica_request *q, const struct replica_now *now,
                       struct replica_page *out) {
    *out = (struct replica_page){ 0 };
    replica_own_state(r, s, now, &out->state);
    memcpy(out->requester_incarnation, q->state.incarnation, STORE_WRITER_BYTES);
}

/* The vector must be copied before the log is read. A later copy could cover writes that the page
 * lacks. */
static bool copy_known(const struct store *s, const struct replica_serve *serve,
                       struct replica_page *out) {
    size_t known_count = store_known_count(s);
    if (known_count > serve->entry_count_max) {
        return false;
    }
    struct rc rc = store_known_copy(s, serve->entries, known_count, &out->known);
    if (rc.err == E_OK) {
        rc = store_floor_copy(s, serve->entries + known_count, serve->entry_count_max - known_count,
                              &out->floor);
    }
    out->floor_rise_count = store_floor_rise_count(s);
    return rc.err == E_OK;
}

bool replica_page_read(struct replica *r, const struct store *s, const struct wallet *member,
                       const struct store_log_page *got, struct replica_page *page) {
    struct member *m = member_find(r, member);
    ASSERT(id_equal(page->state.incarnation, store_writer(s)));
    if (m != NULL) {
        m->given = (struct given){ .next = got->next };
        memcpy(m->given.by, page->state.incarnation, STORE_WRITER_BYTES);
        memcpy(m->given.to, page->requester_incarnation, STORE_WRITER_BYTES);
    }
    page->next = got->next;
    page->more = got->more || store_floor_rise_count(s) != page->floor_rise_count;
    page->last = store_log_last(s);
    return got->more;
}

/* Returns the log position at which the page starts. */
static uint64_t from_of(const struct store *s, const struct member *m,
                        const struct replica_request *q) {
    const struct given *given = &m->given;
    if (!id_equal(q->responder_incarnation, store_writer(s))) {
        return 0;
    }
    bool is_given =
        id_equal(given->by, store_writer(s)) && id_equal(given->to, q->state.incarnation);
    return q->follow && is_given ? given->next : q->since;
}

/* Rules R1 and R5. A requester with an empty vector is never reset. */
static bool must_reset(const struct replica *r, const struct store *s, const struct member *m,
                       const struct replica_request *q, const struct replica_now *now) {
    return store_needs_reset(s, &q->known) ||
           (!known_is_empty(&q->known) && !r->was_away &&
            must_drop(r, s, m, &(struct back){ q->state.incarnation, &q->known }, now));
}

enum replica_answer replica_serve(struct replica *r, const struct store *s,
                                  const struct replica_serve *serve, const struct replica_now *now,
                                  struct replica_served *out) {
    const struct replica_request *q = serve->request;
    struct replica_page *page = &out->page;
    struct status *why = &out->why;
    begin_page(r, s, q, now, page);
    *why = (struct status){ .code = STATUS_OK };
    struct member *m = member_find(r, serve->wallet);
    if (m == NULL) {
        refuse(why, STATUS_PERMISSION_DENIED, "the caller is not a member of this cluster");
        return REPLICA_ANSWER_REFUSE;
    }
    if (!judge_secret(r, q, why)) {
        return REPLICA_ANSWER_REFUSE;
    }
    if (!serve->is_again &&
        (!judge_request(r, s, q, now->unix_ms, why) || !take_request(r, m, q, now, why))) {
        return REPLICA_ANSWER_REFUSE;
    }
    replica_own_state(r, s, now, &page->state); /* Now with this node's vote on the request. */
    if (!r->in_service) {
        (void)replica_in_service(r, why);
        status_lead(why, "this node is starting: ");
        return REPLICA_ANSWER_REFUSE;
    }
    if (must_reset(r, s, m, q, now)) {
        r->stats.reset_given_count++;
        page->reset = true;
        return REPLICA_ANSWER_RESET;
    }
    if (!copy_known(s, serve, page)) {
        refuse(why, STATUS_RESOURCE_EXHAUSTED, "this node's version vector has too many entries");
        return REPLICA_ANSWER_REFUSE;
    }
    page->state.pulled_unix_ms = members_pulled_unix_ms(r, now);
    page->from = from_of(s, m, q);
    page->next = page->from;
    page->last = store_log_last(s);
    page->newcomer = newcomer_admit(r, m, &q->state, now->mono_ms);
    return wait_or_answer(s, m, serve, now, page);
}
