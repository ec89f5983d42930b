/* SPDX-License-Identifier: Apache-2.0 */
/* Client writes to the store: validates them, checks the quotas, assigns a stamp and applies
 * them. */
#include "store/state.h"

/* The most expired values that a write tries to free before it is refused for a quota. */
#define PRESSURE_STEPS 32
/* Holds the ciphertext of any lock of the SDKs: a holder id and a decimal sequence number. */
#define LEASE_BYTES_MAX 96

static struct rc refuse(struct store_written *out, enum store_refusal refusal, struct rc rc) {
    out->refusal = refusal;
    return rc;
}

#define REFUSE_UNLESS(cond, reason, error)                          \
    do {                                                            \
        if (!(cond)) {                                              \
            return refuse(out, STORE_REFUSED_##reason, ERR(error)); \
        }                                                           \
    } while (0)

static RC check_put(const struct store *s, const struct store_write *w, struct store_written *out) {
    REFUSE_UNLESS(w->ciphertext.len > 0, SEALED, INVALID);
    REFUSE_UNLESS(w->ciphertext.len <= s->cfg.ciphertext_bytes_max, SEALED, TOO_BIG);
    REFUSE_UNLESS(w->ttl_ms <= STORE_TTL_MS_MAX, TTL, INVALID);
    return OK;
}

static RC check_both(const struct store *s, const struct store_write *w,
                     struct store_written *out) {
    REFUSE_UNLESS(w->key.len > 0, KEY, INVALID);
    REFUSE_UNLESS(w->key.len <= STORE_KEY_BYTES_MAX, KEY, TOO_BIG);
    REFUSE_UNLESS(w->now_unix_ms <= STORE_UNIX_MS_MAX, CLOCK, INVALID);
    REFUSE_UNLESS(!store_hlc_is_future(w->seen.hlc, w->now_unix_ms, s->cfg.clock_skew_ms), SEEN,
                  FUTURE);
    return OK;
}

static uint64_t max_u64(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* The new stamp must be greater than the last local stamp, the caller's `seen` and the replaced
 * record. It must also exceed the garbage-collection horizon, because the key may have a tombstone
 * that was collected here but not yet on every replica. */
static RC next_stamp(const struct store *s, const struct store_write *w, const struct record *r,
                     struct store_written *out) {
    uint64_t own_hlc = max_u64(s->last_hlc, r == NULL ? 0 : r->hlc);
    own_hlc = max_u64(own_hlc, store_horizon_hlc(s));
    uint64_t after_hlc = max_u64(own_hlc, w->seen.hlc);
    struct rc rc = store_hlc_next(w->now_unix_ms, after_hlc, s->cfg.clock_skew_ms, &out->stamp.hlc);
    if (rc.err != E_OK) {
        bool seen_only = w->seen.hlc > own_hlc;
        return refuse(out, seen_only ? STORE_REFUSED_SEEN : STORE_REFUSED_CLOCK, rc);
    }
    memcpy(out->stamp.writer, store_writer(s), STORE_WRITER_BYTES);
    return OK;
}

/* Returns the quota that is exceeded if the change stores a record of new_bytes. */
static enum store_refusal over_bytes(const struct store *s, const struct change *c,
                                     uint64_t new_bytes) {
    const struct app *app = c->app;
    const struct record *r = c->record;
    uint64_t old_bytes = r == NULL ? 0 : record_bytes(r->key_len, r->ciphertext_len);
    if (new_bytes <= old_bytes) {
        return STORE_REFUSED_NONE;
    }
    struct sums sums = { 0 };
    if (app != NULL) {
        sums = app->sums;
    }
    uint64_t app_bytes = sums.bytes - old_bytes + new_bytes;
    uint64_t was_dead = r != NULL && r->ciphertext_len == 0 ? old_bytes : 0;
    uint64_t is_dead = c->tombstone ? new_bytes : 0;
    const struct app *partner = app == NULL ? app_partner(s, c->app_id) : app->partner;
    if (partner != NULL) {
        app_bytes += partner->sums.bytes;
        sums.dead_bytes += partner->sums.dead_bytes;
    }
    if (store_charge(s, app_bytes, sums.dead_bytes - was_dead + is_dead) > s->cfg.app_bytes_max) {
        return STORE_REFUSED_APP_BYTES;
    }
    uint64_t opened_bytes = app == NULL ? STORE_NAMESPACE_BYTES : 0;
    bool has_little = app_bytes + STORE_NAMESPACE_BYTES <= s->cfg.share_bytes;
    uint64_t total_max = s->cfg.total_bytes_max + (has_little ? s->cfg.reserve_bytes : 0);
    if (store_bytes(s) - old_bytes + new_bytes + opened_bytes > total_max) {
        return STORE_REFUSED_TOTAL_BYTES;
    }
    return STORE_REFUSED_NONE;
}

static RC check_bytes(struct store *s, const struct store_write *w, const struct change *c,
                      struct store_written *out) {
    uint64_t new_bytes = record_bytes(c->key.len, c->ciphertext.len);
    if (w->was_here) {
        REFUSE_UNLESS(c->app_id == STORE_AUDIT_ID || change_fits(s, c->app, c->record, new_bytes),
                      HARD_BYTES, QUOTA);
        return OK;
    }
    enum store_refusal over = over_bytes(s, c, new_bytes);
    if (over != STORE_REFUSED_NONE && collect_expired(s, w->now_unix_ms, PRESSURE_STEPS) > 0) {
        over = over_bytes(s, c, new_bytes);
    }
    return over == STORE_REFUSED_NONE ? OK : refuse(out, over, ERR(QUOTA));
}

static RC check_counts(const struct store *s, const struct change *c, struct store_written *out) {
    REFUSE_UNLESS(c->app != NULL ||
                      store_app_count(s) - s->pair_count < s->cfg.namespace_count_max ||
                      app_partner(s, c->app_id) != NULL,
                  NAMESPACES, QUOTA);
    /* A value with a TTL, such as a lock, becomes a dead record of the same size whether it expires or is
     * deleted. The byte quotas bound these records when they are created. */
    bool is_timed = c->record != NULL && (c->record->flags & RECORD_TIMED) != 0;
    uint64_t tombstone_count = c->app == NULL ? 0 : c->app->sums.tombstone_count;
    REFUSE_UNLESS(!c->tombstone || is_timed || tombstone_count < s->cfg.tombstone_count_max,
                  TOMBSTONES, QUOTA);
    return OK;
}

static struct store_stamp stamp_of(const struct store *s, const struct record *r) {
    struct store_record shown = { 0 };
    if (r != NULL) {
        record_show(s, r, 0, &shown);
    }
    return shown.stamp;
}

/* Looks up the key, and checks only_new and the quotas. */
static RC admit_change(struct store *s, const struct store_write *w, struct change *c,
                       struct store_written *out) {
    c->app = app_find(s, w->app_id);
    c->hash = c->app == NULL ? 0 : app_hash(c->app, w->key);
    c->record = c->app == NULL ? NULL : table_find(&c->app->table, c->hash, w->key);
    const struct record *r = c->record;
    out->existed = r != NULL && record_state(r, w->now_unix_ms) == STORE_LIVE;
    REFUSE_UNLESS(c->tombstone || !w->only_new || !out->existed, EXISTS, EXISTS);
    TRY(w->was_here ? OK : check_counts(s, c, out));
    return check_bytes(s, w, c, out);
}

static RC write_change(struct store *s, const struct store_write *w, struct change *c,
                       struct store_written *out) {
    TRY(admit_change(s, w, c, out));
    const struct record *r = c->record;
    TRY(next_stamp(s, w, r, out));
    c->stamp = out->stamp;
    c->replaced = stamp_of(s, r);
    struct rc rc = change_apply(s, c);
    if (rc.err != E_OK) {
        out->stamp = STORE_STAMP_NONE;
        return refuse(out, STORE_REFUSED_MEMORY, rc);
    }
    s->mixed_count += store_writer_is_ballot(c->replaced.writer) ? 1 : 0;
    s->last_hlc = c->stamp.hlc;
    writers_raise_known(&s->writers, s->writers.own_idx, c->stamp.hlc);
    return OK;
}

RC store_put(struct store *s, const struct store_write *w, struct store_written *out) {
    *out = (struct store_written){ 0 };
    TRY(check_both(s, w, out));
    TRY(check_put(s, w, out));
    struct change c = {
        .app_id = w->app_id, .key = w->key, .ciphertext = w->ciphertext, .ttl_ms = w->ttl_ms
    };
    return write_change(s, w, &c, out);
}

RC store_delete(struct store *s, const struct store_write *w, struct store_written *out) {
    *out = (struct store_written){ 0 };
    TRY(check_both(s, w, out));
    struct change c = { .app_id = w->app_id, .key = w->key, .tombstone = true };
    return write_change(s, w, &c, out);
}

/* A lock's value grows when its sequence number gains a digit. LEASE_BYTES_MAX bounds the growth of each
 * record, and the quotas bound the number of records. */
static bool is_renewal(const struct store *s, const struct store_write *w) {
    struct store_record held;
    return w->ttl_ms != 0 && w->ciphertext.len <= LEASE_BYTES_MAX &&
           store_get(s, w->app_id, w->key, w->now_unix_ms, &held).err == E_OK && held.ttl_ms != 0;
}

RC store_admit(struct store *s, const struct store_write *w, struct store_written *out) {
    *out = (struct store_written){ 0 };
    struct change c = { .app_id = w->app_id,
                        .key = w->key,
                        .ciphertext = w->ciphertext,
                        .tombstone = w->ciphertext.len == 0 };
    TRY(check_both(s, w, out));
    if (!c.tombstone) {
        TRY(check_put(s, w, out));
    }
    struct store_write checked = *w;
    checked.was_here = w->was_here || is_renewal(s, w);
    return admit_change(s, &checked, &c, out);
}
