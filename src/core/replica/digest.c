/* SPDX-License-Identifier: Apache-2.0 */
/* Digests check the protocol itself: nodes with the same version vector must hold the same data.
 * Writes continue during a comparison, so a member's digests are compared with what this node held
 * at the member's vector (src/core/replica/PROOF.md, section 12). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/internal.h"

/* Digests are compared once in this many intervals. */
#define DIGEST_INTERVALS 6
/* A suspect that is not compared again within ten minutes loses its slot. */
#define SUSPECT_HLC (UINT64_C(600000) << STORE_HLC_LOGICAL_BITS)

/* A member's digests, until they have been compared. */
struct comparison {
    struct wallet wallet;
    uint8_t incarnation[STORE_WRITER_BYTES];
    struct vector *known; /* The member's version vector at that time. */
    uint64_t until_ms;    /* The comparison is abandoned at this time. */
    uint64_t done_app_id; /* No difference was found up to this application. */
    uint64_t last_app_id; /* The digests cover the applications up to this one. */
    size_t done_count;
    size_t count;
    struct replica_digest at[];
};

uint64_t digest_interval_ms(const struct replica *r) {
    return (uint64_t)DIGEST_INTERVALS * r->cfg.interval_ms;
}

void comparison_close(struct comparison **comparison) {
    if (*comparison != NULL) {
        vector_close(&(*comparison)->known);
        free(*comparison);
        *comparison = NULL;
    }
}

/* Returns true if a pass from the member is in progress. A pass whose sender has died does not
 * count: the other nodes pull its records from here. */
static bool has_open_pass(const struct member *m) {
    return m->has_partial && m->peer.reach != REACH_SILENT && m->peer.reach != REACH_STARTING;
}

/* A page may contain writes that are later than its vector; the next vector covers them. A record
 * that stays uncovered for longer is uncovered on every node. */
bool replica_is_comparable(const struct replica *r, const struct store *s,
                           const struct replica_now *now) {
    for (size_t i = 0; i < r->count; i++) {
        if (has_open_pass(&r->members[i])) {
            return false;
        }
    }
    return r->in_service && !store_is_ahead(s, now->unix_ms - r->cfg.interval_ms);
}

/* ---- Receiving ---- */

static void end_task(struct member *m, const struct replica_now *now, uint64_t again_ms) {
    task_end(m);
    m->compared.next_at_ms = now->mono_ms + again_ms;
    m->next_at_ms = now->mono_ms;
}

static struct member *find_digest_task(struct replica *r, uint32_t ticket) {
    struct member *m = member_of_ticket(r, ticket);
    return m != NULL && m->task.kind == REPLICA_DIGEST ? m : NULL;
}

/* Returns true if the app ids are strictly increasing. */
static bool is_ordered(const struct replica_digests *theirs, uint64_t after_app_id) {
    for (size_t i = 0; i < theirs->count; i++) {
        if (theirs->at[i].app_id <= after_app_id) {
            return false;
        }
        after_app_id = theirs->at[i].app_id;
    }
    return true;
}

static bool is_sound(const struct member *m, const struct replica_digests *theirs) {
    return id_equal(theirs->state.incarnation, m->peer.incarnations.present) &&
           theirs->count <= REPLICA_DIGEST_APP_COUNT_MAX && (theirs->count > 0 || !theirs->more) &&
           theirs->known.count <= REPLICA_KNOWN_COUNT_MAX &&
           is_ordered(theirs, m->compared.after_app_id);
}

static RC keep(struct replica *r, const struct member *m, const struct replica_digests *theirs,
               uint64_t until_ms) {
    struct comparison *c = calloc(1, sizeof(*c) + theirs->count * sizeof(c->at[0]));
    ENSURE(c != NULL, NOMEM);
    struct rc rc = vector_init(&c->known, &theirs->known);
    if (rc.err != E_OK) {
        free(c);
        return rc;
    }
    c->wallet = m->peer.wallet;
    memcpy(c->incarnation, theirs->state.incarnation, sizeof(c->incarnation));
    c->until_ms = until_ms;
    c->done_app_id = m->compared.after_app_id;
    c->last_app_id = theirs->more ? theirs->at[theirs->count - 1].app_id : UINT64_MAX;
    c->count = theirs->count;
    if (c->count > 0) {
        memcpy(c->at, theirs->at, c->count * sizeof(c->at[0]));
    }
    comparison_close(&r->comparison); /* An older comparison may never be able to start. */
    r->comparison = c;
    return OK;
}

void replica_digest_end(struct replica *r, const struct replica_digests *theirs,
                        const struct replica_now *now) {
    struct member *m = find_digest_task(r, theirs->ticket);
    if (m == NULL) {
        return;
    }
    end_task(m, now, r->cfg.interval_ms);
    if (is_sound(m, theirs)) {
        struct rc rc = keep(r, m, theirs, m->compared.next_at_ms);
        (void)rc; /* If memory is out, the digests are requested again. */
    }
}

void replica_digest_failed(struct replica *r, uint32_t ticket, const struct replica_now *now) {
    struct member *m = find_digest_task(r, ticket);
    if (m != NULL) {
        end_task(m, now, r->cfg.interval_ms);
    }
}

/* ---- Comparing ---- */

/* Returns true if this node's vector covers all entries of the member's. rest_hlc is a day old, and
 * is ignored. */
static bool has_caught_up(const struct store *s, const struct vector *known) {
    for (size_t i = 0; i < known->count; i++) {
        struct store_stamp stamp = { .hlc = known->entries[i].hlc };
        memcpy(stamp.writer, known->entries[i].writer, sizeof(stamp.writer));
        if (!store_covers(s, &stamp)) {
            return false;
        }
    }
    return true;
}

enum result { RESULT_EQUAL, RESULT_MORE, RESULT_DIFFERENT, RESULT_UNSURE };

static bool digest_equal(struct store_digest a, struct store_digest b) {
    return a.low == b.low && a.high == b.high;
}

/* Returns true if a and b certainly differ. Writes in flight can cause a difference, but it changes
 * once they have arrived. A suspect keeps its slot until it is compared again; otherwise two
 * applications could displace each other for ever. */
static bool differs(struct member *m, const struct store_app_digest *a, struct store_digest b) {
    struct suspect *suspect = &m->compared.suspects[a->app_id % SUSPECT_COUNT];
    bool is_own = suspect->app_id == a->app_id;
    bool is_free = suspect->app_id == 0 || a->first_hlc >= suspect->last_hlc + SUSPECT_HLC;
    struct store_digest gap = a->digest;
    store_digest_subtract(&gap, b);
    bool is_equal = digest_equal(a->digest, b);
    bool is_same = is_own && digest_equal(suspect->gap, gap);
    if (!is_equal && (a->first_hlc == 0 || (is_same && a->first_hlc > suspect->last_hlc))) {
        return true;
    }
    if (is_own && !is_same) {
        *suspect = (struct suspect){ 0 };
    } else if (!is_equal && is_free) {
        *suspect = (struct suspect){ a->app_id, gap, a->last_hlc };
    }
    m->compared.is_unsure = m->compared.is_unsure || !is_equal;
    return false;
}

/* Compares ours[0..count) with the member's digests, up to the app id `end`. A missing namespace
 * has the digest zero. */
static bool are_equal(struct member *m, struct comparison *c, const struct store_app_digest *ours,
                      size_t count, uint64_t end) {
    bool is_equal = true;
    size_t i = 0;
    while (is_equal) {
        bool has_ours = i < count && ours[i].app_id <= end;
        bool has_theirs = c->done_count < c->count && c->at[c->done_count].app_id <= end;
        if (!has_ours && !has_theirs) {
            break;
        }
        const struct replica_digest *b = has_theirs ? &c->at[c->done_count] : NULL;
        struct store_app_digest a = { .app_id = has_theirs ? b->app_id : 0 };
        struct store_digest their_digest = { 0 };
        if (has_ours && (!has_theirs || ours[i].app_id <= b->app_id)) {
            a = ours[i];
            i++;
        }
        if (has_theirs && b->app_id == a.app_id) {
            their_digest = b->digest;
            c->done_count++;
        }
        is_equal = !differs(m, &a, their_digest);
    }
    return is_equal;
}

/* Compares the next few namespaces, so that the lock is not held for long. */
static enum result compare_some(const struct store *s, struct member *m, struct comparison *c) {
    struct store_app_digest ours[REPLICA_DIGEST_STEP];
    const struct store_known known = vector_known(c->known);
    const struct store_digest_query query = { c->done_app_id, &known, REPLICA_DIGEST_STEP };
    size_t count = 0;
    if (store_digests(s, &query, ours, &count).err != E_OK) {
        return RESULT_UNSURE;
    }
    bool is_last = count < REPLICA_DIGEST_STEP || ours[count - 1].app_id >= c->last_app_id;
    uint64_t end = is_last ? c->last_app_id : ours[count - 1].app_id;
    if (!are_equal(m, c, ours, count, end)) {
        return RESULT_DIFFERENT;
    }
    c->done_app_id = end;
    return is_last ? RESULT_EQUAL : RESULT_MORE;
}

static void note_equal(struct replica *r, struct member *m) {
    r->stats.digest_ok_count++;
    m->compared.has_alarm = false;
    m->repair = REPAIR_NONE;
}

static void note_different(struct replica *r, struct member *m) {
    r->stats.digest_mismatch_count++;
    if (m->repair == REPAIR_DONE) {
        r->stats.digest_alarm_count++;
        m->compared.has_alarm = true;
        m->repair = REPAIR_NONE;
        (void)snprintf(m->error, sizeof(m->error),
                       "its data differs from this node's, even after a repair");
    } else if (!m->compared.has_alarm) {
        m->repair = REPAIR_WANTED; /* After an alarm another repair would not help. */
        m->cursor.repair = 0;      /* An abandoned repair may have left it anywhere. */
    }
}

static void conclude(struct replica *r, struct member *m, const struct comparison *c,
                     enum result result, uint64_t now_ms) {
    if (result == RESULT_UNSURE) {
        return; /* The digests are requested again at until_ms. */
    }
    if (result == RESULT_EQUAL && c->last_app_id != UINT64_MAX) {
        m->compared.after_app_id = c->last_app_id;
        m->compared.next_at_ms = now_ms;
        return;
    }
    bool is_unsure = result == RESULT_EQUAL && m->compared.is_unsure;
    m->compared.after_app_id = 0;
    m->compared.is_unsure = false;
    m->compared.next_at_ms = now_ms + (is_unsure ? r->cfg.interval_ms : digest_interval_ms(r));
    if (result == RESULT_DIFFERENT) {
        note_different(r, m);
    } else if (!is_unsure) {
        note_equal(r, m);
    }
}

bool digest_go_on(struct replica *r, const struct store *s, const struct replica_now *now) {
    struct comparison *c = r->comparison;
    if (c == NULL) {
        return false;
    }
    struct member *m = member_find(r, &c->wallet);
    if (m == NULL || !id_equal(m->peer.incarnations.present, c->incarnation) ||
        now->mono_ms >= c->until_ms) {
        comparison_close(&r->comparison);
        return false;
    }
    if (!replica_is_comparable(r, s, now) || !has_caught_up(s, c->known)) {
        return false;
    }
    enum result result = compare_some(s, m, c);
    if (result == RESULT_MORE) {
        return true;
    }
    conclude(r, m, c, result, now->mono_ms);
    comparison_close(&r->comparison);
    return false;
}
