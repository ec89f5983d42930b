/* SPDX-License-Identifier: Apache-2.0 */
/* The only code that modifies the store's records. It keeps the hash table, the key index, the
 * change log, the expiry trees and the totals consistent with each other. */
#include <stdlib.h>

#include "store/state.h"

static bool is_timed(const struct change *c) {
    return c->tombstone || c->ttl_ms != 0;
}

static const uint8_t *writer_of(const struct store *s, const struct record *r) {
    return s->writers.at[r->writer].id;
}

/* ---- Totals and expiry trees ---- */

static uint64_t *count_of(struct sums *sums, const struct record *r) {
    if ((r->flags & RECORD_TOMBSTONE) != 0) {
        return &sums->tombstone_count;
    }
    return (r->flags & RECORD_EMPTIED) != 0 ? &sums->expired_count : &sums->key_count;
}

static bool in_digest(const struct record *r) {
    return (r->flags & RECORD_TIMED) == 0;
}

static void add(struct sums *sums, const struct record *r, struct store_digest d) {
    sums->bytes += record_bytes(r->key_len, r->ciphertext_len);
    sums->dead_bytes += r->ciphertext_len == 0 ? record_bytes(r->key_len, 0) : 0;
    ++*count_of(sums, r);
    store_digest_add(&sums->digest, d);
}

static void take(struct sums *sums, const struct record *r, struct store_digest d) {
    sums->bytes -= record_bytes(r->key_len, r->ciphertext_len);
    sums->dead_bytes -= r->ciphertext_len == 0 ? record_bytes(r->key_len, 0) : 0;
    --*count_of(sums, r);
    store_digest_subtract(&sums->digest, d);
}

static struct store_digest share_of(const struct store *s, const struct record *r) {
    struct store_digest none = { 0 };
    return in_digest(r) ? digest_of(r, writer_of(s, r)) : none;
}

/* Adds a record to the totals of its app and of the store. */
static void account(struct store *s, const struct record *r) {
    struct store_digest d = share_of(s, r);
    add(&r->app->sums, r, d);
    add(&s->sums, r, d);
}

static void unaccount(struct store *s, const struct record *r) {
    struct store_digest d = share_of(s, r);
    take(&r->app->sums, r, d);
    take(&s->sums, r, d);
}

/* Returns the tree in which a timed record waits. */
static struct tree_node **waits_in(struct store *s, const struct record *r) {
    return r->ciphertext_len > 0 ? &s->expiring : &s->dying;
}

static uint64_t due_unix_ms(const struct store *s, const struct record *r) {
    if (r->ciphertext_len > 0) {
        return record_expires_unix_ms(r) + s->cfg.clock_skew_ms;
    }
    return record_unix_ms(r) + s->cfg.tombstone_retention_ms;
}

/* ---- Replacing a record ---- */

/* The resources that a change acquires before it modifies anything. */
struct parts {
    struct app *app;
    struct record *record;
    uint8_t *body; /* NULL: the old body has the right size. */
    uint32_t writer;
    uint32_t replaced_writer;
    bool added; /* The record is new. */
};

static struct record *make_record(struct app *app, uint64_t hash, struct span key) {
    struct record *r = malloc(sizeof(*r) + key.len);
    if (r != NULL) {
        *r = (struct record){ .app = app, .key_len = (uint16_t)key.len, .hash = hash };
        memcpy(record_key_ptr(r), key.ptr, key.len);
    }
    return r;
}

/* Without this, overwriting a cold record would take these cache misses one after another. */
static void prefetch_neighbours(const struct record *r) {
    __builtin_prefetch(r->older, 1);
    __builtin_prefetch(r->newer, 1);
    __builtin_prefetch(r->body, 1);
}

static RC take_parts(struct store *s, const struct change *c, struct parts *p) {
    p->app = c->app;
    p->record = c->record;
    uint64_t hash = c->hash;
    if (p->app == NULL) {
        TRY(app_open(s, c->app_id, &p->app));
        hash = app_hash(p->app, c->key);
    }
    if (p->record == NULL) {
        p->record = make_record(p->app, hash, c->key);
        ENSURE(p->record != NULL, NOMEM);
        p->added = true;
    } else {
        prefetch_neighbours(p->record);
    }
    bool in_place = !p->added && !is_timed(c) && (p->record->flags & RECORD_TIMED) == 0 &&
                    p->record->ciphertext_len == c->ciphertext.len;
    if (!in_place) {
        p->body = malloc((is_timed(c) ? sizeof(struct timed) : 0) + c->ciphertext.len);
        ENSURE(p->body != NULL, NOMEM);
    }
    p->writer = writers_take(&s->writers, c->stamp.writer);
    ENSURE(p->writer != 0, QUOTA);
    if (!store_stamp_is_none(&c->replaced)) {
        p->replaced_writer = writers_take(&s->writers, c->replaced.writer);
        ENSURE(p->replaced_writer != 0, QUOTA);
    }
    bool had_value = !p->added && p->record->ciphertext_len > 0;
    if (c->ciphertext.len > 0 && !had_value) {
        TRY(index_reserve(&s->index_pool, &p->app->index));
    }
    return OK;
}

static void give_parts_back(struct store *s, struct parts *p) {
    writers_release(&s->writers, p->writer);
    writers_release(&s->writers, p->replaced_writer);
    free(p->body);
    if (p->added) {
        free(p->record);
    }
    app_drop_if_empty(s, p->app);
}

/* Removes the old version of r from the totals, the log and the expiry trees. It stays in the hash
 * table and the index. */
static void detach(struct store *s, struct record *r) {
    unaccount(s, r);
    log_remove(&s->log, r);
    if ((r->flags & RECORD_TIMED) != 0) {
        due_remove(waits_in(s, r), record_timed(r));
    }
    writers_release(&s->writers, r->writer);
    writers_release(&s->writers, r->replaced_writer);
}

static uint8_t flags_of(const struct change *c) {
    if (c->tombstone) {
        return RECORD_TIMED | RECORD_TOMBSTONE;
    }
    if (c->ciphertext.len == 0) {
        return RECORD_TIMED | RECORD_EMPTIED;
    }
    return c->ttl_ms != 0 ? RECORD_TIMED : 0;
}

static void fill(struct record *r, const struct change *c, const struct parts *p) {
    if (p->body != NULL) {
        free(r->body);
        r->body = p->body;
    }
    r->flags = flags_of(c);
    r->ciphertext_len = (uint32_t)c->ciphertext.len;
    size_t skip = 0;
    if (is_timed(c)) {
        *record_timed(r) = (struct timed){ .ttl_ms = c->ttl_ms, .record = r };
        skip = sizeof(struct timed);
    }
    if (c->ciphertext.len > 0) {
        memcpy(r->body + skip, c->ciphertext.ptr, c->ciphertext.len);
    }
    r->hlc = c->stamp.hlc;
    r->writer = p->writer;
    r->replaced_hlc = c->replaced.hlc;
    r->replaced_writer = p->replaced_writer;
}

/* A key that held a value and holds one now keeps its place in the index. */
static void settle_index(struct store *s, struct record *r, bool had, bool has) {
    if (has && !had) {
        index_insert(&r->app->index, &s->index_pool, r);
    } else if (had && !has) {
        index_remove(&r->app->index, &s->index_pool, r);
    }
}

bool change_fits(const struct store *s, const struct app *app, const struct record *here,
                 uint64_t new_bytes) {
    uint64_t old_bytes = here == NULL ? 0 : record_bytes(here->key_len, here->ciphertext_len);
    uint64_t opened_bytes = app == NULL ? STORE_NAMESPACE_BYTES : 0;
    return new_bytes <= old_bytes ||
           store_bytes(s) - old_bytes + new_bytes + opened_bytes <= s->cfg.hard_bytes_max;
}

RC change_apply(struct store *s, const struct change *c) {
    struct parts p = { 0 };
    struct rc rc = take_parts(s, c, &p);
    if (rc.err != E_OK) {
        give_parts_back(s, &p);
        return rc;
    }
    s->recent_app = p.app;
    const struct sums former = p.app->sums;
    struct record *r = p.record;
    bool had_value = !p.added && r->ciphertext_len > 0;
    if (!p.added) {
        detach(s, r);
    }
    fill(r, c, &p);
    if (p.added) {
        table_insert(&p.app->table, r);
    }
    settle_index(s, r, had_value, r->ciphertext_len > 0);
    if ((r->flags & RECORD_TIMED) != 0) {
        due_insert(waits_in(s, r), record_timed(r), due_unix_ms(s, r));
    }
    account(s, r);
    struct recent_change change = {
        .app_id = c->app_id, .gained = p.app->sums.digest, .hlc = r->hlc, .writer = r->writer
    };
    store_digest_subtract(&change.gained, former.digest);
    recent_add(s, &change);
    heap_settle(s, p.app, store_charge(s, former.bytes, former.dead_bytes));
    log_append(&s->log, r);
    return OK;
}

/* ---- Expiry and collection ---- */

void change_empty(struct store *s, struct record *r, uint64_t now_unix_ms) {
    ASSERT(r->ciphertext_len > 0);
    due_remove(&s->expiring, record_timed(r));
    void *body = realloc(r->body, sizeof(struct timed));
    if (body == NULL) {
        due_insert(&s->expiring, record_timed(r), now_unix_ms + STORE_COLLECT_RETRY_MS);
        return;
    }
    r->body = body;
    uint64_t former_charge = app_charge(s, r->app);
    unaccount(s, r);
    index_remove(&r->app->index, &s->index_pool, r);
    r->flags |= RECORD_EMPTIED;
    r->ciphertext_len = 0;
    account(s, r);
    heap_settle(s, r->app, former_charge);
    s->emptied_count++;
    due_insert(&s->dying, record_timed(r), due_unix_ms(s, r));
}

void change_postpone(struct store *s, struct record *r, uint64_t at_unix_ms) {
    due_remove(&s->dying, record_timed(r));
    due_insert(&s->dying, record_timed(r), at_unix_ms);
}

void change_remove(struct store *s, struct record *r) {
    struct app *app = r->app;
    uint64_t former_charge = app_charge(s, app);
    detach(s, r);
    settle_index(s, r, r->ciphertext_len > 0, false);
    heap_settle(s, app, former_charge);
    table_remove(&app->table, r);
    free(r->body);
    free(r);
    app_drop_if_empty(s, app);
}
