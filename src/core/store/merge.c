/* SPDX-License-Identifier: Apache-2.0 */
/* Merges records from other replicas into the store. For each key, the greater stamp wins. */
#include "store/state.h"

static bool writer_is_none(const struct store_stamp *stamp) {
    static const uint8_t none[STORE_WRITER_BYTES];
    return span_equal((struct span){ stamp->writer, sizeof(stamp->writer) },
                      (struct span){ none, sizeof(none) });
}

static RC check_stamps(const struct store_remote *r) {
    ENSURE(!store_stamp_is_none(&r->stamp), MALFORMED);
    ENSURE(!writer_is_none(&r->stamp), MALFORMED);
    if (!store_stamp_is_none(&r->replaced)) {
        ENSURE(!writer_is_none(&r->replaced), MALFORMED);
        ENSURE(store_stamp_compare(&r->replaced, &r->stamp) < 0, MALFORMED);
    }
    return OK;
}

static RC check_shape(const struct store *s, const struct store_remote *r) {
    ENSURE(r->key.len > 0, MALFORMED);
    ENSURE(r->key.len <= STORE_KEY_BYTES_MAX, TOO_BIG);
    ENSURE(r->ciphertext.len <= s->cfg.ciphertext_bytes_max, TOO_BIG);
    ENSURE(r->ttl_ms <= STORE_TTL_MS_MAX, MALFORMED);
    if (r->tombstone) {
        ENSURE(r->ciphertext.len == 0, MALFORMED);
        ENSURE(r->ttl_ms == 0, MALFORMED);
    }
    ENSURE(r->tombstone || r->ciphertext.len > 0 || r->ttl_ms != 0, MALFORMED);
    return OK;
}

/* A value that arrives without its bytes must have expired by the local clock too. Otherwise this
 * replica would report a key as missing that other replicas still serve. */
static RC check_time(const struct store *s, const struct store_remote *r, uint64_t now_unix_ms) {
    ENSURE(!store_hlc_is_future(r->stamp.hlc, now_unix_ms, s->cfg.clock_skew_ms), FUTURE);
    bool emptied = !r->tombstone && r->ciphertext.len == 0;
    ENSURE(!emptied || store_stamp_unix_ms(&r->stamp) + r->ttl_ms <= now_unix_ms, FUTURE);
    return OK;
}

static enum store_refusal refusal_of(const struct store_remote *r, enum err err) {
    if (err == E_TOO_BIG) {
        return r->key.len > STORE_KEY_BYTES_MAX ? STORE_REFUSED_KEY : STORE_REFUSED_SEALED;
    }
    if (err == E_FUTURE) {
        return STORE_REFUSED_SKEW;
    }
    if (err == E_NOMEM) {
        return STORE_REFUSED_MEMORY;
    }
    return err == E_QUOTA ? STORE_REFUSED_WRITERS : STORE_REFUSED_MALFORMED;
}

static struct rc refuse(struct store *s, struct store_merged *out, enum store_refusal refusal,
                        struct rc rc) {
    out->outcome = STORE_MERGE_REFUSED;
    out->refusal = refusal;
    s->refused_counts[refusal]++;
    return rc;
}

/* Returns true if the winner was written without knowledge of the loser. It is no conflict if the
 * winner replaced the loser or something newer, or if the loser is dead and old enough to have been
 * collected on the winner's replica. */
static bool is_conflict(const struct store *s, const struct store_stamp *winner_replaced,
                        const struct store_stamp *winner, const struct store_record *loser) {
    if (store_writer_is_ballot(winner->writer) || /* A majority ordered it. */
        store_stamp_compare(winner_replaced, &loser->stamp) >= 0) {
        return false;
    }
    bool mortal = loser->state == STORE_TOMBSTONE || loser->ttl_ms != 0;
    uint64_t age_ms = store_stamp_unix_ms(winner) - store_stamp_unix_ms(&loser->stamp);
    return !mortal || age_ms < s->cfg.tombstone_retention_ms;
}

/* Compares r with the stored record. Returns true if r must be applied. */
static bool wins(struct store *s, const struct store_remote *r, const struct record *here,
                 struct store_merged *out) {
    if (here == NULL) {
        bool stale = !r->is_lost && store_covers(s, &r->stamp);
        out->outcome = stale ? STORE_MERGE_STALE : STORE_MERGE_APPLIED;
        return !stale;
    }
    struct store_record shown;
    record_show(s, here, 0, &shown);
    int order = store_stamp_compare(&r->stamp, &shown.stamp);
    if (order == 0) {
        out->outcome = STORE_MERGE_SAME;
        return false;
    }
    if (order < 0) {
        struct store_record loser = { .stamp = r->stamp,
                                      .ttl_ms = r->ttl_ms,
                                      .state = r->tombstone ? STORE_TOMBSTONE : STORE_LIVE };
        out->outcome = STORE_MERGE_OLDER;
        /* A covered record was merged before, and any conflict was counted then. */
        out->conflict =
            !store_covers(s, &r->stamp) && is_conflict(s, &shown.replaced, &shown.stamp, &loser);
        return false;
    }
    out->outcome = STORE_MERGE_APPLIED;
    out->conflict = is_conflict(s, &r->replaced, &r->stamp, &shown);
    return true;
}

static RC check_remote(const struct store *s, const struct store_remote *r, uint64_t now_unix_ms) {
    TRY(check_shape(s, r));
    TRY(check_stamps(r));
    return check_time(s, r, now_unix_ms);
}

void store_merge_ahead(const struct store *s, struct store_remote *r) {
    const struct app *app = app_find(s, r->app_id);
    if (app != NULL) {
        r->hash = app_hash(app, r->key);
        table_prefetch(&app->table, r->hash);
    }
}

static RC join_record(struct store *s, const struct store_remote *r, uint64_t now_unix_ms,
                      struct store_merged *out) {
    struct rc rc = check_remote(s, r, now_unix_ms);
    if (rc.err != E_OK) {
        return refuse(s, out, refusal_of(r, rc.err), rc);
    }
    struct app *app = app_find(s, r->app_id);
    uint64_t hash = app == NULL || r->hash != 0 ? r->hash : app_hash(app, r->key);
    struct record *here = app == NULL ? NULL : table_find(&app->table, hash, r->key);
    struct store_merged merged = { 0 };
    if (wins(s, r, here, &merged)) {
        if (r->app_id != STORE_AUDIT_ID &&
            !change_fits(s, app, here, record_bytes(r->key.len, r->ciphertext.len))) {
            return refuse(s, out, STORE_REFUSED_HARD_BYTES, ERR(QUOTA));
        }
        struct change c = { .app_id = r->app_id,
                            .app = app,
                            .record = here,
                            .key = r->key,
                            .hash = hash,
                            .ciphertext = r->ciphertext,
                            .stamp = r->stamp,
                            .replaced = r->replaced,
                            .ttl_ms = r->ttl_ms,
                            .tombstone = r->tombstone };
        rc = change_apply(s, &c);
        if (rc.err != E_OK) {
            return refuse(s, out, refusal_of(r, rc.err), rc);
        }
    }
    s->conflict_count += merged.conflict && r->app_id != STORE_AUDIT_ID ? 1 : 0;
    *out = merged;
    return OK;
}

RC store_merge(struct store *s, const struct store_remote *r, uint64_t now_unix_ms,
               struct store_merged *out) {
    *out = (struct store_merged){ 0 };
    if (known_is_unissued(s, &r->stamp)) {
        return refuse(s, out, STORE_REFUSED_MALFORMED, ERR(MALFORMED));
    }
    return join_record(s, r, now_unix_ms, out);
}

RC store_commit(struct store *s, const struct store_remote *r, uint64_t now_unix_ms) {
    struct writers *w = &s->writers;
    ENSURE(store_is_after_collected(s, &r->stamp), AGAIN);
    ASSERT(store_writer_is_ballot(r->stamp.writer));
    ASSERT(known_is_unissued(s, &r->stamp));
    /* The plain writer keeps its place in the vector, even before its first write. */
    uint32_t listed_count = w->listed_count + (w->at[w->own_idx].known_hlc == 0 ? 1U : 0);
    bool is_listed = w->at[writers_find(w, r->stamp.writer)].known_hlc != 0;
    ENSURE(is_listed || listed_count < w->listed_count_max, QUOTA);
    uint32_t idx = writers_take(w, r->stamp.writer);
    ENSURE(idx != 0, QUOTA);
    struct store_merged merged = { 0 };
    struct rc rc = join_record(s, r, now_unix_ms, &merged);
    if (rc.err == E_OK) {
        writers_raise_known(w, idx, r->stamp.hlc);
        /* Long polls watch the log's end, and must deliver the new vector even without a record. */
        s->log.last_position += merged.outcome == STORE_MERGE_APPLIED ? 0 : 1;
    }
    writers_release(w, idx);
    return rc;
}
