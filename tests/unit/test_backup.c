/* SPDX-License-Identifier: Apache-2.0 */
/* Backups from a store into a file and back: whole and of one moment whatever is written meanwhile, and
 * nothing that was changed, left out or of another file is taken for it. */
#include <stdio.h>
#include <stdlib.h>

#include "auth/rules.h"
#include "backup/bring.h"
#include "backup/take.h"
#include "store_fixture.h"

#define FILE_BYTES ((size_t)4 << 20)
#define CHUNK_COUNT_MAX 512
#define AGE_MAX_MS 3600000
#define PAGE_COUNT 32

static struct xaes_key key;

/* A backup in memory, and where its chunks are. */
struct file {
    struct backup_header header;
    uint8_t *bytes;
    struct writer out;
    struct backup_chunk chunks[CHUNK_COUNT_MAX];
    size_t count;
    struct backup_head end;
};

static struct file *file_new(uint8_t id) {
    struct file *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    f->header.version = BACKUP_VERSION_1;
    f->header.id[0] = id;
    f->bytes = malloc(FILE_BYTES);
    assert_non_null(f->bytes);
    f->out = (struct writer){ f->bytes, 0, FILE_BYTES };
    return f;
}

static void file_free(struct file *f) {
    free(f->bytes);
    free(f);
}

static void index_chunks(struct file *f) {
    struct reader r = { f->bytes, f->out.len };
    for (f->count = 0; r.len > 0; f->count++) {
        assert_int_not_equal(f->count, CHUNK_COUNT_MAX);
        assert_ok(backup_chunk_read(&r, &f->chunks[f->count]));
    }
}

/* How chunks are taken. */
struct way {
    size_t body_bytes;
    uint64_t now;
    void (*meanwhile)(void *ctx); /* Called between sections. May be NULL. */
    void *ctx;
};

/* Gives whether more chunks follow. */
static bool take_chunk(struct file *f, struct store *s, const struct way *way) {
    struct backup_head before;
    struct backup_cursor cursor = { .version = f->header.version, .age_max_ms = AGE_MAX_MS };
    struct backup_take take;
    struct status why;
    index_chunks(f);
    if (f->count > 0) {
        const struct span head = f->chunks[f->count - 1].head;
        assert_ok(backup_head_open(&key, &f->header, head, &before));
        cursor.head = &before;
        cursor.tag = backup_head_tag(head);
    }
    assert_ok(backup_take_begin(&take, s, &cursor, way->now, &why));
    uint8_t *room = malloc(way->body_bytes);
    assert_non_null(room);
    take.body = (struct writer){ room, 0, way->body_bytes };
    struct rc rc = OK;
    while (rc.err == E_OK && !take.is_ended) {
        rc = backup_take_read(&take, s, way->now);
        if (way->meanwhile != NULL && !take.is_ended) {
            way->meanwhile(way->ctx);
        }
    }
    assert_true(rc.err == E_OK || rc.err == E_TOO_BIG);
    assert_true(take.body.len > 0 || take.is_ended);
    assert_ok(backup_take_seal(&take, &key, &f->header, &f->out));
    free(room);
    return !take.is_ended;
}

static void finish(struct file *f) {
    index_chunks(f);
    assert_ok(backup_head_open(&key, &f->header, f->chunks[f->count - 1].head, &f->end));
    assert_true(f->end.is_end);
    assert_int_equal(f->end.number, f->count - 1);
}

static struct file *take_all(struct store *s, uint8_t id, size_t body_bytes, uint64_t now) {
    struct file *f = file_new(id);
    const struct way way = { body_bytes, now, NULL, NULL };
    while (take_chunk(f, s, &way)) {
    }
    finish(f);
    return f;
}

static struct backup_bring *begin_bringing(const struct file *f, const struct store *s) {
    struct store_cfg limits = fixture_cfg(9);
    limits.reserve_bytes = 10 << 20;
    const struct backup_bring_cfg cfg = { .limits = &limits,
                                          .header = &f->header,
                                          .end = &f->end,
                                          .end_tag = backup_head_tag(f->chunks[f->count - 1].head),
                                          .last = store_log_last(s) };
    struct backup_bring *bring = NULL;
    assert_ok(backup_bring_init(&bring, &cfg));
    return bring;
}

struct back {
    struct store *s;
    const struct backup_wanted *wanted;
    uint64_t now;
};

static enum err bring_chunk(struct backup_bring *bring, const struct file *f, size_t idx,
                            const struct back *back) {
    struct backup_opened chunk;
    struct arena arena;
    struct status why;
    arena_init(&arena, FILE_BYTES);
    struct rc rc = backup_open(&key, &f->header, &f->chunks[idx], &arena, &chunk);
    const struct backup_bringing section = { &chunk, back->wanted, back->now };
    do {
        rc = rc.err == E_OK ? backup_bring_write(bring, back->s, &section, &why) : rc;
    } while (rc.err == E_OK && chunk.left_count > 0);
    arena_close(&arena);
    return rc.err;
}

static void bring_all(const struct file *f, struct store *s, const struct backup_wanted *wanted,
                      uint64_t now) {
    struct backup_bring *bring = begin_bringing(f, s);
    const struct back way = { s, wanted, now };
    struct status why;
    while (backup_bring_left(bring) > 0) {
        size_t idx = (size_t)backup_bring_left(bring) - 1;
        assert_int_equal(bring_chunk(bring, f, idx, &way), E_OK);
    }
    for (bool more = wanted->is_all; more;) {
        assert_ok(backup_bring_sweep(bring, s, now, &more, &why));
    }
    backup_bring_close(&bring);
    store_check(s);
}

static const struct backup_wanted all = { .is_all = true };

static void fill(struct store *s, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "key-%u", i);
        (void)fixture_put(s, name, name, 0, NOW);
    }
}

/* Both hold the same values, with the same ends, at that time. */
static void assert_same(const struct store *a, const struct store *b, uint64_t now) {
    struct store_record x[PAGE_COUNT];
    struct store_record y[PAGE_COUNT];
    struct store_page pages[2] = { { .more = true } };
    struct store_range range = { .app_id = 1, .now_unix_ms = now, .limit = PAGE_COUNT };
    while (pages[0].more) {
        assert_ok(store_list(a, &range, x, &pages[0]));
        assert_ok(store_list(b, &range, y, &pages[1]));
        assert_int_equal(pages[0].count, pages[1].count);
        for (size_t i = 0; i < pages[0].count; i++) {
            assert_true(span_equal(x[i].key, y[i].key));
            assert_true(span_equal(x[i].sealed, y[i].sealed));
            assert_int_equal(x[i].expires_unix_ms, y[i].expires_unix_ms);
        }
        range.after = pages[0].next_after;
    }
    assert_false(pages[1].more);
}

/* ---- Whole backups ---- */

static void test_there_and_back(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    fill(s, 900);
    (void)fixture_put(s, "short", "a day", 86400000, NOW);
    (void)fixture_put(s, "over", "soon", 10, NOW);
    (void)fixture_put(s, "gone", "x", 0, NOW);
    (void)fixture_delete(s, "gone", NOW);
    const struct store_write own = { .app_id = AUTH_APP_ID_CLUSTER,
                                     .key = SPAN_LIT("k"),
                                     .sealed = SPAN_LIT("v"),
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
    bring_all(f, late, &all, NOW + 86400000);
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

static void test_what_cannot_go_on(void **state) {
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

static void test_another_backup_was_begun(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct store *back = fixture_open(2);
    fill(s, 300);
    struct file *old = take_all(s, 1, 4096, NOW);
    for (unsigned i = 0; i < 300; i += 2) {
        char name[16];
        (void)snprintf(name, sizeof(name), "key-%u", i);
        (void)fixture_delete(s, name, NOW);
    }
    struct file *new = take_all(s, 2, 4096, NOW);
    bring_all(old, back, &all, NOW);
    bring_all(new, back, &all, NOW);
    assert_same(s, back, NOW);
    store_close(&back);
    store_close(&s);
    file_free(new);
    file_free(old);
}

/* Other members made the node drop its data, and half of the restore with it. */
static void test_the_store_was_emptied(void **state) {
    (void)state;
    struct store *s = fixture_open(1);
    struct store *back = fixture_open(2);
    const uint8_t writer[STORE_WRITER_BYTES] = { 3 };
    const struct back way = { back, &all, NOW };
    struct status why = { 0 };
    bool more = false;
    fill(s, 300);
    struct file *f = take_all(s, 1, 4096, NOW);
    struct backup_bring *bring = begin_bringing(f, back);
    assert_true(backup_bring_is_kept(bring, back));
    assert_int_equal(bring_chunk(bring, f, f->count - 2, &way), E_OK);
    assert_true(backup_bring_is_kept(bring, back));
    store_reset(back, writer);
    assert_false(backup_bring_is_kept(bring, back));
    assert_int_equal(bring_chunk(bring, f, f->count - 3, &way), E_UNAVAILABLE);
    assert_err(backup_bring_sweep(bring, back, NOW, &more, &why), UNAVAILABLE);
    assert_string_equal(why.text, "this node had to drop its data, and what was restored with it");
    backup_bring_close(&bring);
    bring_all(f, back, &all, NOW);
    assert_same(s, back, NOW);
    store_close(&back);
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
    const struct span keys[] = { SPAN_LIT("key-1"), SPAN_LIT("key-2"), SPAN_LIT("key-3") };
    const struct backup_wanted some = { .app_id = 1, .keys = keys, .key_count = 3 };
    bring_all(f, in_use, &some, NOW);
    assert_value(in_use, "key-1", NOW, "key-1");
    assert_value(in_use, "key-2", NOW, "today's"); /* In the backup it has no value. */
    assert_absent(in_use, "key-3", NOW);
    assert_value(in_use, "key-5", NOW, "today's");
    assert_absent(in_use, "key-6", NOW);
    const struct backup_wanted prefix = { .app_id = 1, .prefix = SPAN_LIT("key-19") };
    bring_all(f, in_use, &prefix, NOW);
    assert_value(in_use, "key-199", NOW, "key-199");
    assert_value(in_use, "key-19", NOW, "key-19");
    assert_absent(in_use, "key-18", NOW);
    const struct backup_wanted other_app = { .app_id = 2 };
    bring_all(f, in_use, &other_app, NOW);
    assert_absent(in_use, "key-18", NOW);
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
    struct backup_bring *bring = begin_bringing(f, small);
    struct backup_opened chunk;
    struct arena arena;
    struct status why = { 0 };
    arena_init(&arena, FILE_BYTES);
    struct rc rc = OK;
    for (size_t i = f->count - 1; i > 0 && rc.err == E_OK; i--) {
        assert_ok(backup_open(&key, &f->header, &f->chunks[i - 1], &arena, &chunk));
        while (rc.err == E_OK && chunk.left_count > 0) {
            const struct backup_bringing section = { &chunk, &all, NOW };
            rc = backup_bring_write(bring, small, &section, &why);
        }
    }
    assert_err(rc, QUOTA);
    assert_string_equal(why.text,
                        "app 1 had more than this node takes: MAX_STORE_BYTES has to be larger");
    arena_close(&arena);
    backup_bring_close(&bring);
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
    struct backup_bring *bring = begin_bringing(f, back);
    const struct back way = { back, &all, NOW };
    size_t last = f->count - 2;
    other->header = f->header; /* Its chunks behind this one's header. */
    assert_int_equal(bring_chunk(bring, other, last, &way), E_BAD_AUTH);
    assert_int_equal(bring_chunk(bring, twin, last, &way), E_INVALID);
    assert_int_equal(bring_chunk(bring, f, last - 1, &way), E_INVALID);
    const size_t places[] = { 3, BACKUP_HEAD_BYTES - 1 }; /* Of nonce and tag. */
    for (size_t i = 0; i < 2; i++) {
        f->bytes[f->chunks[last].head.ptr - f->bytes + (ptrdiff_t)places[i]] ^= 1;
        assert_int_equal(bring_chunk(bring, f, last, &way), E_BAD_AUTH);
        f->bytes[f->chunks[last].head.ptr - f->bytes + (ptrdiff_t)places[i]] ^= 1;
        f->bytes[f->chunks[last].body.ptr - f->bytes + (ptrdiff_t)places[i]] ^= 1;
        assert_int_equal(bring_chunk(bring, f, last, &way), E_BAD_AUTH);
        f->bytes[f->chunks[last].body.ptr - f->bytes + (ptrdiff_t)places[i]] ^= 1;
    }
    assert_int_equal(bring_chunk(bring, f, last, &way), E_OK);
    assert_int_equal(bring_chunk(bring, f, last, &way), E_INVALID); /* Once. */
    assert_int_equal(backup_bring_left(bring), last);
    struct reader r = { f->bytes, f->out.len - 1 };
    struct backup_chunk chunk;
    struct rc rc = OK;
    while (rc.err == E_OK) {
        rc = backup_chunk_read(&r, &chunk);
    }
    assert_err(rc, TRUNCATED);
    backup_bring_close(&bring);
    store_close(&back);
    store_close(&s);
    file_free(other);
    file_free(twin);
    file_free(f);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_there_and_back),
        cmocka_unit_test(test_an_empty_store),
        cmocka_unit_test(test_a_record_larger_than_a_chunk),
        cmocka_unit_test(test_writes_meanwhile),
        cmocka_unit_test(test_what_cannot_go_on),
        cmocka_unit_test(test_another_backup_was_begun),
        cmocka_unit_test(test_the_store_was_emptied),
        cmocka_unit_test(test_named_keys),
        cmocka_unit_test(test_an_app_over_its_limit),
        cmocka_unit_test(test_no_room),
        cmocka_unit_test(test_changed_files),
    };
    xaes_key_init(&key, (const uint8_t[XAES_KEY_BYTES]){ 7 });
    return cmocka_run_group_tests_name("backup", tests, NULL, NULL);
}
