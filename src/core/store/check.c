/* SPDX-License-Identifier: Apache-2.0 */
/* store_check: asserts all invariants of the store's data structures. For tests. */
#include "store/state.h"

/* Totals computed by walking the log. */
struct walk {
    struct sums sums;
    uint64_t record_count;
    uint64_t expiring_count;
    uint64_t dying_count;
    uint64_t use_count;
};

static void check_flags(const struct record *r) {
    bool tombstone = (r->flags & RECORD_TOMBSTONE) != 0;
    bool emptied = (r->flags & RECORD_EMPTIED) != 0;
    bool timed = (r->flags & RECORD_TIMED) != 0;
    ASSERT(r->body != NULL);
    ASSERT((r->ciphertext_len == 0) == (tombstone || emptied));
    ASSERT(!(tombstone && emptied));
    ASSERT(timed == (tombstone || record_ttl_ms(r) != 0));
    ASSERT(!tombstone || record_ttl_ms(r) == 0);
    ASSERT(!timed || record_timed(r)->record == r);
    ASSERT(r->key_len > 0);
}

static void check_record(const struct store *s, const struct record *r, struct walk *walk) {
    const struct writers *w = &s->writers;
    check_flags(r);
    ASSERT(table_find(&r->app->table, app_hash(r->app, record_key(r)), record_key(r)) == r);
    ASSERT(r->hlc != 0);
    ASSERT(r->writer != 0 && w->at[r->writer].use_count > 0);
    ASSERT((r->replaced_hlc == 0) == (r->replaced_writer == 0));
    ASSERT(r->writer != w->own_idx || r->hlc <= s->last_hlc);
    walk->record_count++;
    walk->sums.bytes += record_bytes(r->key_len, r->ciphertext_len);
    walk->sums.dead_bytes += r->ciphertext_len == 0 ? record_bytes(r->key_len, 0) : 0;
    walk->sums.key_count += r->ciphertext_len > 0 ? 1 : 0;
    walk->sums.tombstone_count += (r->flags & RECORD_TOMBSTONE) != 0 ? 1 : 0;
    walk->sums.expired_count += (r->flags & RECORD_EMPTIED) != 0 ? 1 : 0;
    walk->use_count += r->replaced_writer != 0 ? 2 : 1;
    if ((r->flags & RECORD_TIMED) != 0) {
        ASSERT(due_contains(r->ciphertext_len > 0 ? s->expiring : s->dying, record_timed(r)));
        walk->expiring_count += r->ciphertext_len > 0 ? 1 : 0;
        walk->dying_count += r->ciphertext_len == 0 ? 1 : 0;
    }
}

static void check_log(const struct store *s, struct walk *walk) {
    const struct record *older = NULL;
    size_t anchor_idx = 0;
    for (const struct record *r = s->log.oldest; r != NULL; older = r, r = r->newer) {
        ASSERT(r->older == older);
        ASSERT(r->position > (older == NULL ? 0 : older->position));
        if ((r->flags & RECORD_ANCHOR) != 0) {
            ASSERT(anchor_idx < s->log.anchor_count);
            ASSERT(s->log.anchors[anchor_idx].record == r);
            ASSERT(s->log.anchors[anchor_idx].position == r->position);
            anchor_idx++;
        }
        check_record(s, r, walk);
    }
    ASSERT(s->log.newest == older);
    ASSERT(anchor_idx == s->log.anchor_count);
    ASSERT(older == NULL || older->position <= s->log.last_position);
}

static void check_index(const struct store *s, const struct app *app) {
    ASSERT(index_check(&app->index) == app->sums.key_count);
    struct store_digest sum = { 0 };
    struct index_place place = index_seek(&app->index, SPAN_EMPTY, true);
    for (const struct record *r = index_next(&place); r != NULL; r = index_next(&place)) {
        ASSERT(r->app == app);
        ASSERT(r->ciphertext_len > 0);
        if ((r->flags & RECORD_TIMED) == 0) {
            store_digest_add(&sum, digest_of(r, s->writers.at[r->writer].id));
        }
    }
    ASSERT(sum.low == app->sums.digest.low);
    ASSERT(sum.high == app->sums.digest.high);
}

static void check_equal(const struct sums *a, const struct sums *b) {
    ASSERT(a->digest.low == b->digest.low);
    ASSERT(a->digest.high == b->digest.high);
    ASSERT(a->bytes == b->bytes);
    ASSERT(a->dead_bytes == b->dead_bytes);
    ASSERT(a->key_count == b->key_count);
    ASSERT(a->tombstone_count == b->tombstone_count);
    ASSERT(a->expired_count == b->expired_count);
}

/* Checks the app's position in the list by id and in the heap. */
static void check_place(const struct store *s, const struct app *app) {
    size_t idx = app->heap_idx;
    ASSERT(app_find(s, app->app_id) == app);
    ASSERT(app_after(s, app->app_id) == app->next);
    ASSERT(app->next == NULL || app->next->app_id > app->app_id);
    ASSERT(app->next == NULL || app->next->prev == app);
    ASSERT(idx < s->app_count);
    ASSERT(s->heap[idx] == app);
    ASSERT(idx == 0 || app_charge(s, s->heap[(idx - 1) / 2]) >= app_charge(s, app));
}

/* Checks the running totals against a walk over all records and apps. */
static void check_apps(const struct store *s, struct walk *walk) {
    uint64_t app_count = 0;
    uint64_t partner_count = 0;
    uint64_t record_count = 0;
    struct sums all = { 0 };
    bool is_recent_there = s->recent_app == NULL;
    for (const struct app *app = s->first_app; app != NULL; app = app->next) {
        check_index(s, app);
        check_place(s, app);
        ASSERT(app->table.record_count > 0);
        ASSERT(app->table.record_count ==
               app->sums.key_count + app->sums.tombstone_count + app->sums.expired_count);
        ASSERT(app->table.bucket_count >= TABLE_SEGMENT_BUCKETS);
        ASSERT(app->table.bucket_count - 1 <= app->table.mask);
        store_digest_add(&all.digest, app->sums.digest);
        all.bytes += app->sums.bytes;
        all.dead_bytes += app->sums.dead_bytes;
        all.key_count += app->sums.key_count;
        all.tombstone_count += app->sums.tombstone_count;
        all.expired_count += app->sums.expired_count;
        record_count += app->table.record_count;
        app_count++;
        ASSERT(app->partner == app_partner(s, app->app_id));
        partner_count += app->partner != NULL ? 1 : 0;
        is_recent_there = is_recent_there || app == s->recent_app;
    }
    ASSERT(is_recent_there);
    walk->sums.digest = all.digest; /* check_index has verified each app's digest. */
    check_equal(&all, &walk->sums);
    check_equal(&all, &s->sums);
    ASSERT(record_count == walk->record_count);
    ASSERT(app_count == s->app_count);
    ASSERT(partner_count == 2 * s->pair_count);
}

static void check_writers(const struct writers *w, uint64_t use_count) {
    uint64_t used = 0;
    uint32_t entry_count = 0;
    uint32_t listed_count = 0;
    for (uint32_t idx = 1; idx <= w->used_count; idx++) {
        const struct writer_entry *e = &w->at[idx];
        bool in_use = e->use_count != 0 || e->known_hlc != 0 || e->floor_hlc != 0;
        ASSERT(!in_use || writers_find(w, e->id) == idx);
        ASSERT(e->known_hlc == 0 || e->known_hlc > w->rest_hlc);
        entry_count += in_use ? 1 : 0;
        listed_count += e->known_hlc != 0 ? 1 : 0;
        used += e->use_count;
    }
    ASSERT(w->recent_idx == 0 || writers_find(w, w->at[w->recent_idx].id) == w->recent_idx);
    ASSERT(entry_count == w->entry_count);
    ASSERT(entry_count <= w->slot_count);
    ASSERT(listed_count <= w->listed_count_max);
    ASSERT(listed_count == w->listed_count);
    ASSERT(used == use_count + 1); /* The store itself uses its own writer. */
}

void store_check(const struct store *s) {
    struct walk walk = { 0 };
    check_log(s, &walk);
    check_apps(s, &walk);
    ASSERT((s->expiring == NULL) == (walk.expiring_count == 0));
    ASSERT((s->dying == NULL) == (walk.dying_count == 0));
    for (size_t i = 0; i < recent_count(&s->recent); i++) {
        walk.use_count += s->recent.at[i].writer != 0 ? 1 : 0;
    }
    check_writers(&s->writers, walk.use_count);
}
