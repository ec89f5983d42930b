/* SPDX-License-Identifier: Apache-2.0 */
/* Backups from a store into a file and back: whole and of one moment whatever is written meanwhile, and
 * nothing that was changed, left out or of another file is taken for it. */
#include "backup_fixture.h"

/* ---- Whole backups ---- */

static void test_round_trip(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    fill(s, 900);
    (void)fixture_put(s, "short", "a day", 86400000, NOW);
    (void)fixture_put(s, "over", "soon", 10, NOW);
    (void)fixture_put(s, "gone", "x", 0, NOW);
    (void)fixture_delete(s, "gone", NOW);
    const struct store_write own = { .app_id = AUTH_APP_ID_CLUSTER,
                                     .key = SPAN_LIT("k"),
                                     .ciphertext = SPAN_LIT("v"),
                                     .now_unix_ms = NOW };
    struct store_written written;
    assert_ok(store_put(s, &own, &written));
    struct file *f = take_all(s, 1, 4096, NOW + 20);
    assert_true(f->count > 5);
    assert_int_equal(f->end.unix_ms, NOW + 20);
    assert_int_equal(f->end.app_count, 1);
    assert_int_equal(f->end.record_count, 902); /* One of them has expired, and is not collected. */
    struct store *back = fixture_open(2);
    bring_all(f, back, &all, NOW + 5000);
    assert_same(s, back, NOW + 5000);
    assert_ok(
        store_get(back, AUTH_APP_ID_CLUSTER, SPAN_LIT("k"), NOW, &(struct store_record){ 0 }));
    struct store *late = fixture_open(3); /* Values that have expired since do not come back. */
    const struct backup_tally tally = bring_all(f, late, &all, NOW + 86400000);
    assert_int_equal(tally.restored_count, 900);
    assert_int_equal(tally.expired_count, 2);
    assert_absent(late, "short", NOW + 86400000);
    assert_value(late, "key-899", NOW + 86400000, "key-899");
    store_close(&late);
    store_close(&back);
    store_close(&s);
    file_free(f);
}

static void test_an_empty_store(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct file *f = take_all(s, 1, 4096, NOW);
    struct store *back = fixture_open(2);
    assert_int_equal(f->count, 2);
    assert_int_equal(f->end.record_count, 0);
    bring_all(f, back, &all, NOW);
    assert_same(s, back, NOW);
    store_close(&back);
    store_close(&s);
    file_free(f);
}

/* An older release copies all of the cluster's records into a file. */
static void test_approvals_are_neither_taken_nor_restored(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct store *back = fixture_open(2);
    struct file *f = file_new(1);
    const struct store_write write = { .app_id = AUTH_APP_ID_CLUSTER,
                                       .key = SPAN_LIT("approval/d1"),
                                       .ciphertext = SPAN_LIT("v"),
                                       .now_unix_ms = NOW };
    struct store_written written;
    struct backup_take take;
    struct status why;
    uint8_t body[512];
    assert_ok(store_put(s, &write, &written));
    assert_ok(
        backup_take_begin(&take, s, &(struct backup_cursor){ .version = version }, NOW, &why));
    take.body = (struct writer){ body, 0, sizeof(body) };
    assert_ok(backup_take_read(&take, s, NOW));
    assert_true(take.is_ended);
    assert_int_equal(take.body.len, 0);
    struct backup_record record = { .app_id = write.app_id,
                                    .key = write.key,
                                    .ciphertext = write.ciphertext,
                                    .stamp = written.stamp };
    assert_ok(backup_record_write(&take.body, version, &record));
    record.key = SPAN_LIT("other");
    record.stamp.hlc++;
    assert_ok(backup_record_write(&take.body, version, &record));
    assert_ok(backup_take_seal(&take, &key, &f->header, &f->out));
    finish(f);
    bring_all(f, back, &all, NOW);
    assert_ok(store_get(back, write.app_id, record.key, NOW, &(struct store_record){ 0 }));
    assert_err(store_get(back, write.app_id, write.key, NOW, &(struct store_record){ 0 }),
               NOT_FOUND);
    store_close(&back);
    store_close(&s);
    file_free(f);
}

static void test_a_record_larger_than_a_chunk(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct backup_take take;
    struct status why;
    const struct backup_cursor first = { .version = BACKUP_VERSION_1 };
    char value[3001];
    memset(value, 'v', sizeof(value) - 1);
    value[sizeof(value) - 1] = '\0';
    (void)fixture_put(s, "a", "small", 0, NOW);
    (void)fixture_put(s, "b", value, 0, NOW);
    uint8_t room[22 + 1 + sizeof(value) - 1];
    assert_ok(backup_take_begin(&take, s, &first, NOW, &why));
    take.body = (struct writer){ room, 0, 100 };
    assert_ok(backup_take_read(&take, s, NOW));
    assert_err(backup_take_read(&take, s, NOW), TOO_BIG); /* The chunk ends before it. */
    assert_int_equal(take.wanted_bytes, sizeof(room));
    take.body = (struct writer){ room, 0, sizeof(room) };
    assert_ok(backup_take_read(&take, s, NOW));
    assert_int_equal(take.body.len, sizeof(room));
    assert_true(take.is_ended);
    store_close(&s);
}

/* ---- Writes meanwhile ---- */

struct writes {
    struct store *s;
    uint32_t random;
    unsigned left;
};

static uint32_t next_random(struct writes *w) {
    w->random = w->random * 1664525 + 1013904223;
    return w->random >> 8;
}

static void write_some(void *ctx) {
    struct writes *w = ctx;
    for (unsigned i = 0; i < 20 && w->left > 0; i++, w->left--) {
        char name[16];
        char value[24];
        uint32_t what = next_random(w) % 8;
        (void)snprintf(name, sizeof(name), "key-%u", next_random(w) % 700);
        (void)snprintf(value, sizeof(value), "new-%u", w->left);
        if (what < 3) {
            (void)fixture_delete(w->s, name, NOW);
        } else {
            (void)fixture_put(w->s, name, value, what == 3 ? 100 : 0, NOW);
        }
    }
}

/* The file is what the store was when its log ended, of every seed. */
static void test_writes_meanwhile(void **state) {
    (void)state;
    for (uint32_t seed = 0; seed < 50; seed++) {
        struct store *s = fixture_open(1);
        struct store *back = fixture_open(2);
        struct file *f = file_new(1);
        struct writes w = { s, seed, 400 };
        fill(s, 600);
        const struct way way = { 2048, NOW, write_some, &w };
        while (take_chunk(f, s, &way)) {
            write_some(&w);
        }
        finish(f);
        assert_int_equal(w.left, 0);
        bring_all(f, back, &all, NOW);
        assert_same(s, back, NOW);
        struct store *later =
            fixture_open(3); /* What replaced a value and expired hides it still. */
        bring_all(f, later, &all, NOW + 100);
        assert_same(s, later, NOW + 100);
        store_close(&later);
        store_close(&back);
        store_close(&s);
        file_free(f);
    }
}

static void expect_again(const struct store *s, const struct backup_head *head, uint64_t now,
                         const char *text) {
    static const uint8_t tag[XAES_TAG_BYTES];
    struct backup_take take;
    struct status why = { 0 };
    const struct backup_cursor cursor = { BACKUP_VERSION_1, head, tag, AGE_MAX_MS };
    assert_err(backup_take_begin(&take, s, &cursor, now, &why), AGAIN);
    assert_int_equal(why.code, STATUS_ABORTED);
    assert_non_null(strstr(why.text, text));
}

static void test_cursors_that_cannot_resume(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct store *other = fixture_open(2);
    struct backup_take take;
    struct status why = { 0 };
    assert_ok(backup_take_begin(&take, s, &(struct backup_cursor){ 0 }, NOW, &why));
    expect_again(other, &take.head, NOW, "another node");
    expect_again(s, &take.head, NOW + AGE_MAX_MS + 1, "too long");
    struct backup_head end = take.head;
    end.is_end = true;
    const struct backup_cursor cursor = { BACKUP_VERSION_1, &end, end.previous, AGE_MAX_MS };
    assert_err(backup_take_begin(&take, s, &cursor, NOW, &why), INVALID);
    store_close(&other);
    store_close(&s);
}

/* ---- What is there already ---- */

#define MONTH_MS (UINT64_C(30) * 86400000)

static void copy_record(const struct store *from, struct store *to, const char *name) {
    struct store_record record;
    struct store_merged merged;
    struct rc rc = store_get(from, 1, span_str(name), 0, &record);
    assert_true(rc.err == E_OK || rc.err == E_NOT_FOUND);
    const struct store_remote remote = fixture_remote(&record);
    assert_ok(store_merge(to, &remote, NOW + MONTH_MS, &merged));
}

/* The old node goes on after the backup, and the new one has pulled some of that before the restore. */
static void test_later_writes_win(void **state) {
    (void)state;
    static const char *const names[] = { "key-0", "key-1", "key-2", "key-3", "new" };
    struct store *old = fixture_open(1);
    struct store *back = fixture_open(2);
    fill(old, 300);
    struct file *f = take_all(old, 1, 4096, NOW);
    for (size_t i = 0; i < TEST_ROWS(names); i++) {
        (void)(i % 2 == 0 ? fixture_put(old, names[i], "later", 0, NOW)
                          : fixture_delete(old, names[i], NOW));
    }
    copy_record(old, back, "key-0");
    copy_record(old, back, "key-1");
    copy_record(old, back, "new");
    for (int again = 0; again < 2; again++) {
        const struct backup_tally tally = bring_all(f, back, &all, NOW + MONTH_MS);
        assert_int_equal(tally.restored_count, 298);
        assert_int_equal(tally.newer_count, 2);
    }
    for (size_t i = 0; i < TEST_ROWS(names); i++) {
        copy_record(back, old, names[i]);
        copy_record(old, back, names[i]);
    }
    assert_value(old, "key-2", NOW, "later");
    assert_absent(old, "key-3", NOW);
    assert_value(old, "new", NOW, "later");
    assert_same(old, back, NOW);
    store_close(&back);
    store_close(&old);
    file_free(f);
}

/* No version vector covers a restored record, yet a client that has read one must not wait for it. */
static void test_restored_stamps_are_known(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct store *back = fixture_open(2);
    struct store_record record;
    fill(s, 100);
    struct file *f = take_all(s, 1, 1024, NOW);
    const struct store_stamp lost = fixture_put(s, "lost", "x", 0, NOW + 1).stamp;
    bring_all(f, back, &all, NOW + 10);
    assert_ok(store_get(back, 1, SPAN_LIT("key-99"), NOW, &record));
    assert_false(store_covers(back, &record.stamp));
    assert_true(backup_horizon_covers(back, &record.stamp));
    assert_false(backup_horizon_covers(back, &lost));
    assert_false(backup_horizon_covers(s, &record.stamp));
    store_close(&back);
    store_close(&s);
    file_free(f);
}

static void test_a_shortened_vector(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    fill(s, 300);
    struct file *f = take_all(s, 1, 4096, NOW);
    struct back b = { .f = f, .s = fixture_open(2), .wanted = &all, .now = NOW + MONTH_MS };
    begin(&b);
    assert_int_equal(run_until(&b, BACKUP_APPLYING), E_OK);
    assert_ok(store_compact_known(b.s, HLC(NOW + 1, 0), b.now));
    assert_int_equal(run_until(&b, BACKUP_APPLIED), E_DENIED);
    assert_int_equal(backup_restorer_tally(b.restorer)->restored_count, 0);
    backup_restorer_close(&b.restorer);
    assert_refused(&b, E_DENIED, "has shortened its version vector");
    store_close(&b.s);
    store_close(&s);
    file_free(f);
}

/* Other members made the node drop its data, and half of the restore with it. */
static void test_the_store_was_emptied(void **state) {
    (void)state;
    const uint8_t writer[STORE_WRITER_BYTES] = { 3 };
    struct store *s = fixture_open(1);
    fill(s, 300);
    struct file *f = take_all(s, 1, 4096, NOW);
    struct back b = { .f = f, .s = fixture_open(2), .wanted = &all, .now = NOW };
    begin(&b);
    assert_int_equal(run_until(&b, BACKUP_APPLYING), E_OK);
    assert_int_equal(take_step(&b), E_OK);
    assert_true(backup_restorer_is_kept(b.restorer, b.s));
    assert_int_equal(store_known_count(b.s), 1); /* An empty vector would never be reset. */
    store_reset(b.s, writer);
    assert_false(backup_restorer_is_kept(b.restorer, b.s));
    assert_int_equal(take_step(&b), E_UNAVAILABLE);
    backup_restorer_close(&b.restorer);
    bring_all(f, b.s, &all, NOW);
    assert_same(s, b.s, NOW);
    store_close(&b.s);
    store_close(&s);
    file_free(f);
}

#define WALLET "wallet/eth/app/main/"

/* Both halves are passed to the caller, even though only the private key is live. */
static void test_a_live_wallet_is_not_replaced(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct back b = { .s = fixture_open(2), .wanted = &all, .now = NOW };
    (void)fixture_put(b.s, WALLET "private_key", "live", 0, NOW - MONTH_MS);
    (void)fixture_put(b.s, "wallet/eth/app/deleted", "live", 0, NOW - MONTH_MS);
    (void)fixture_put(s, WALLET "address", "its address", 0, NOW);
    (void)fixture_put(s, WALLET "private_key", "backed up", 0, NOW);
    (void)fixture_put(s, "wallet/eth/app/other/private_key", "uncontested", 0, NOW);
    (void)fixture_delete(s, "wallet/eth/app/deleted", NOW);
    struct file *f = take_all(s, 1, 4096, NOW);
    b.f = f;
    begin(&b);
    for (int half = 0; half < 2; half++) {
        assert_int_equal(run_until(&b, BACKUP_WALLET), E_OK);
        const struct backup_wallet *wallet = backup_restorer_wallet(b.restorer);
        assert_span(wallet->record.ciphertext, half == 0 ? "its address" : "backed up");
        assert_span(wallet->private_key.ciphertext, "backed up");
        backup_restorer_resolve(b.restorer,
                                half == 0 ? BACKUP_WALLET_MERGE : BACKUP_WALLET_RENAMED);
    }
    const struct backup_tally tally = complete(&b);
    assert_int_equal(tally.restored_count, 2);
    assert_int_equal(tally.renamed_count, 1);
    assert_value(b.s, WALLET "private_key", NOW, "live");
    assert_value(b.s, WALLET "address", NOW, "its address");
    assert_value(b.s, "wallet/eth/app/deleted", NOW, "live");
    assert_value(b.s, "wallet/eth/app/other/private_key", NOW, "uncontested");
    store_close(&b.s);
    store_close(&s);
    file_free(f);
}

/* An interrupted selective restore that runs again leaves alone what has changed since it began. */
static void test_a_repeated_selective_restore(void **state) {
    (void)state;
    const struct backup_wanted app = { .app_id = 1 };
    struct store *s = fixture_open(1);
    fill(s, 100);
    struct file *f = take_all(s, 1, 4096, NOW);
    struct back b = { .f = f, .s = fixture_open(2), .wanted = &app, .now = NOW + 10 };
    b.begun = fixture_put(b.s, "key-0", "before", 0, NOW + 5).stamp;
    begin(&b);
    assert_int_equal(run_until(&b, BACKUP_APPLYING), E_OK);
    assert_int_equal(take_step(&b), E_OK);
    backup_restorer_close(&b.restorer);
    (void)fixture_put(b.s, "key-1", "after", 0, b.now);
    (void)fixture_delete(b.s, "key-2", b.now);
    begin(&b);
    const struct backup_tally tally = complete(&b);
    assert_int_equal(tally.restored_count, 98);
    assert_int_equal(tally.newer_count, 2);
    assert_value(b.s, "key-0", b.now, "key-0");
    assert_value(b.s, "key-1", b.now, "after");
    assert_absent(b.s, "key-2", b.now);
    store_close(&b.s);
    store_close(&s);
    file_free(f);
}

static void delete_two(void *ctx) {
    (void)fixture_delete(ctx, "key-2", NOW);
    (void)fixture_delete(ctx, "key-3", NOW);
}

static void test_named_keys(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct store *in_use = fixture_open(2);
    struct file *f = file_new(1);
    fill(s, 200);
    const struct way way = { 4096, NOW, delete_two, s };
    while (take_chunk(f, s, &way)) {
    }
    finish(f);
    (void)fixture_put(in_use, "key-1", "today's", 0, NOW);
    (void)fixture_put(in_use, "key-2", "today's", 0, NOW);
    (void)fixture_put(in_use, "key-5", "today's", 0, NOW);
    const struct span keys[] = { SPAN_LIT("key-1"), SPAN_LIT("key-2") };
    struct backup_wanted wanted = { .app_id = 1, .keys = keys, .key_count = 2 };
    struct back b = { .f = f, .s = in_use, .wanted = &wanted, .now = NOW };
    assert_refused(&b, E_NOT_FOUND, "the backup has no value of app 1 under the key \"key-2\"");
    wanted.key_count = 1;
    wanted.prefix = SPAN_LIT("none");
    assert_refused(&b, E_NOT_FOUND, "the backup has no value of app 1 under the prefix \"none\"");
    wanted.prefix = SPAN_LIT("key-2");
    assert_int_equal(bring_all(f, in_use, &wanted, NOW).restored_count, 11);
    assert_value(in_use, "key-1", NOW, "key-1");
    assert_value(in_use, "key-2", NOW, "today's"); /* In the backup it has no value. */
    assert_value(in_use, "key-29", NOW, "key-29");
    assert_value(in_use, "key-5", NOW, "today's");
    assert_absent(in_use, "key-6", NOW);
    wanted = (struct backup_wanted){ .app_id = 2 };
    assert_refused(&b, E_NOT_FOUND, "the backup has no value of app 2");
    store_close(&in_use);
    store_close(&s);
    file_free(f);
}

/* Several nodes together have let the app hold more than each lets it write. */
static void test_an_app_over_its_limit(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    fill(s, 100);
    struct file *f = take_all(s, 1, 4096, NOW);
    struct store_cfg cfg = fixture_cfg(2);
    cfg.app_bytes_max = cfg.total_bytes_max = 10000;
    struct store *back = NULL;
    assert_ok(store_init(&back, &cfg));
    bring_all(f, back, &all, NOW);
    assert_same(s, back, NOW);
    store_close(&back);
    store_close(&s);
    file_free(f);
}

static void test_no_room(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    fill(s, 100);
    struct file *f = take_all(s, 1, 4096, NOW);
    struct store_cfg cfg = fixture_cfg(2);
    cfg.app_bytes_max = cfg.total_bytes_max = cfg.hard_bytes_max = 20000;
    struct store *small = NULL;
    assert_ok(store_init(&small, &cfg));
    struct back b = { .f = f, .s = small, .wanted = &all, .now = NOW, .limits = &cfg };
    assert_refused(&b, E_QUOTA,
                   "the records of app 1 do not fit on this node: raise MAX_STORE_BYTES");
    const struct backup_wanted some = { .app_id = 1, .prefix = SPAN_LIT("key-1") };
    b.wanted = &some;
    cfg.app_bytes_max = 1000;
    assert_refused(&b, E_QUOTA, "raise MAX_APP_STORAGE");
    cfg.total_bytes_max = 1000;
    assert_refused(&b, E_QUOTA, "the backup does not fit on this node");
    store_close(&small);
    store_close(&s);
    file_free(f);
}

/* ---- Files that are not what they were ---- */

static void test_changed_files(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct store *back = fixture_open(2);
    fill(s, 200);
    struct file *f = take_all(s, 1, 2048, NOW);
    struct file *twin =
        take_all(s, 1, 2048, NOW); /* With the same id: another run of the same file. */
    struct file *other = take_all(s, 2, 2048, NOW);
    struct back b = { .f = f, .s = back, .wanted = &all, .now = NOW };
    begin(&b);
    size_t last = f->count - 2;
    other->header = f->header; /* Its chunks behind this one's header. */
    assert_int_equal(stage(&b, other, last), E_BAD_AUTH);
    assert_int_equal(stage(&b, twin, last), E_INVALID);
    assert_int_equal(stage(&b, f, last - 1), E_INVALID);
    const size_t places[] = { 3, BACKUP_HEAD_BYTES - 1 }; /* Of nonce and tag. */
    for (size_t i = 0; i < 2; i++) {
        f->bytes[f->chunks[last].head.ptr - f->bytes + (ptrdiff_t)places[i]] ^= 1;
        assert_int_equal(stage(&b, f, last), E_BAD_AUTH);
        f->bytes[f->chunks[last].head.ptr - f->bytes + (ptrdiff_t)places[i]] ^= 1;
        f->bytes[f->chunks[last].body.ptr - f->bytes + (ptrdiff_t)places[i]] ^= 1;
        assert_int_equal(stage(&b, f, last), E_BAD_AUTH);
        f->bytes[f->chunks[last].body.ptr - f->bytes + (ptrdiff_t)places[i]] ^= 1;
    }
    assert_int_equal(stage(&b, f, last), E_OK);
    assert_int_equal(stage(&b, f, last), E_INVALID); /* Once. */
    assert_int_equal(backup_restorer_left(b.restorer), last);
    struct reader r = { f->bytes, f->out.len - 1 };
    struct backup_chunk chunk;
    struct rc rc = OK;
    while (rc.err == E_OK) {
        rc = backup_chunk_read(&r, &chunk);
    }
    assert_err(rc, TRUNCATED);
    backup_restorer_close(&b.restorer);
    store_close(&back);
    store_close(&s);
    file_free(other);
    file_free(twin);
    file_free(f);
}

/* The damage is in the chunk that is staged last. */
static void test_salvage(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    fill(s, 200);
    struct file *f = take_all(s, 1, 2048, NOW);
    struct back b = { .f = f, .s = fixture_open(2), .wanted = &all, .now = NOW };
    f->bytes[f->chunks[0].body.ptr - f->bytes + 100] ^= 1;
    assert_refused(&b, E_BAD_AUTH, "");
    f->chunks[2] = f->chunks[3]; /* One is missing, and one is there twice. */
    b.salvage_count = f->count;
    begin(&b);
    const struct backup_tally tally = complete(&b);
    struct store_stats stats;
    store_stats(b.s, &stats);
    assert_int_equal(tally.missing_chunk_count, 2);
    assert_int_equal(tally.restored_count, stats.key_count);
    assert_in_range(tally.missing_count, 2, 150);
    assert_int_equal(tally.restored_count + tally.missing_count, 200);
    assert_absent(b.s, "key-0", NOW);
    assert_value(b.s, "key-199", NOW, "key-199");
    store_close(&b.s);
    store_close(&s);
    file_free(f);
}

static void test_version_2_holds_dead_records(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    const struct backup_cursor first = { .version = BACKUP_VERSION_2 };
    const struct store_stamp expired = fixture_put(s, "expired", "value", 10, NOW).stamp;
    const struct store_stamp replaced = fixture_put(s, "deleted", "value", 0, NOW).stamp;
    const struct store_stamp deleted = fixture_delete(s, "deleted", NOW).stamp;
    struct backup_take take;
    struct backup_record got;
    struct status why;
    uint8_t body[1024];
    assert_ok(backup_take_begin(&take, s, &first, NOW + 100, &why));
    take.body = (struct writer){ body, 0, sizeof(body) };
    assert_ok(backup_take_read(&take, s, NOW + 100));
    assert_true(take.is_ended);
    struct reader r = { body, take.body.len };
    assert_ok(backup_record_read(&r, BACKUP_VERSION_2, &got));
    assert_int_equal(store_stamp_compare(&got.stamp, &expired), 0);
    assert_int_equal(got.expires_unix_ms, NOW + 10);
    assert_false(got.tombstone);
    assert_ok(backup_record_read(&r, BACKUP_VERSION_2, &got));
    assert_int_equal(store_stamp_compare(&got.stamp, &deleted), 0);
    assert_int_equal(store_stamp_compare(&got.replaced, &replaced), 0);
    assert_true(got.tombstone);
    assert_int_equal(r.len, 0);
    store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_round_trip),
        cmocka_unit_test(test_an_empty_store),
        cmocka_unit_test(test_version_2_holds_dead_records),
        cmocka_unit_test(test_a_record_larger_than_a_chunk),
        cmocka_unit_test(test_writes_meanwhile),
        cmocka_unit_test(test_cursors_that_cannot_resume),
        cmocka_unit_test(test_later_writes_win),
        cmocka_unit_test(test_restored_stamps_are_known),
        cmocka_unit_test(test_a_shortened_vector),
        cmocka_unit_test(test_a_live_wallet_is_not_replaced),
        cmocka_unit_test(test_a_repeated_selective_restore),
        cmocka_unit_test(test_salvage),
        cmocka_unit_test(test_the_store_was_emptied),
        cmocka_unit_test(test_named_keys),
        cmocka_unit_test(test_an_app_over_its_limit),
        cmocka_unit_test(test_no_room),
        cmocka_unit_test(test_changed_files),
        cmocka_unit_test(test_approvals_are_neither_taken_nor_restored),
    };
    xaes_key_init(&key, (const uint8_t[XAES_KEY_BYTES]){ 7 });
    version = BACKUP_VERSION_1;
    int failed = cmocka_run_group_tests_name("backup, version 1", tests, NULL, NULL);
    version = BACKUP_VERSION_2;
    return failed + cmocka_run_group_tests_name("backup, version 2", tests, NULL, NULL);
}
