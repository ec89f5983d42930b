/* SPDX-License-Identifier: Apache-2.0 */
/* Takes backups of a store into memory, and restores them step by step. */
#pragma once

#include <stdio.h>
#include <stdlib.h>

#include "auth/rules.h"
#include "backup/bring.h"
#include "backup/horizon.h"
#include "backup/take.h"
#include "store_fixture.h"

#define FILE_BYTES ((size_t)4 << 20)
#define CHUNK_COUNT_MAX 512
#define AGE_MAX_MS 3600000
#define PAGE_COUNT 32

static struct xaes_key key;
static uint16_t version; /* All tests run for each. */

/* A backup in memory, and where its chunks are. */
struct file {
    struct backup_header header;
    uint8_t *bytes;
    struct writer out;
    struct backup_chunk chunks[CHUNK_COUNT_MAX];
    size_t count;
    struct backup_head end;
};

static inline struct file *file_new(uint8_t id) {
    struct file *f = calloc(1, sizeof(*f));
    assert_non_null(f);
    f->header.version = version;
    f->header.id[0] = id;
    f->bytes = malloc(FILE_BYTES);
    assert_non_null(f->bytes);
    f->out = (struct writer){ f->bytes, 0, FILE_BYTES };
    return f;
}

static inline void file_free(struct file *f) {
    free(f->bytes);
    free(f);
}

static inline void index_chunks(struct file *f) {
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
static inline bool take_chunk(struct file *f, struct store *s, const struct way *way) {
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

static inline void finish(struct file *f) {
    index_chunks(f);
    assert_ok(backup_head_open(&key, &f->header, f->chunks[f->count - 1].head, &f->end));
    assert_true(f->end.is_end);
    assert_int_equal(f->end.number, f->count - 1);
}

static inline struct file *take_all(struct store *s, uint8_t id, size_t body_bytes, uint64_t now) {
    struct file *f = file_new(id);
    const struct way way = { body_bytes, now, NULL, NULL };
    while (take_chunk(f, s, &way)) {
    }
    finish(f);
    return f;
}

/* One restore. Zero fields have the usual values. */
struct back {
    const struct file *f;
    struct store *s;
    const struct backup_wanted *wanted;
    uint64_t now;
    const struct store_cfg *limits;
    uint64_t salvage_count;
    struct store_stamp begun;
    struct backup_bring *bring;
    struct status why;
};

static inline void begin(struct back *b) {
    const struct store_cfg usual = fixture_cfg(9);
    const struct backup_bring_cfg cfg = { .limits = b->limits != NULL ? b->limits : &usual,
                                          .header = &b->f->header,
                                          .end = &b->f->end,
                                          .salvage_count = b->salvage_count };
    assert_ok(backup_bring_init(&b->bring, &cfg));
}

static inline enum err stage(struct back *b, const struct file *f, size_t idx) {
    const struct backup_step step = { b->wanted, b->now };
    struct backup_opened chunk;
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, FILE_BYTES);
    struct rc rc = backup_open(&key, &f->header, &f->chunks[idx], &arena, &chunk);
    if (rc.err != E_OK && b->salvage_count == 0) {
        return rc.err;
    }
    return backup_bring_stage(b->bring, rc.err == E_OK ? &chunk : NULL, &step, &b->why).err;
}

static inline enum err take_step(struct back *b) {
    const struct backup_step step = { b->wanted, b->now };
    enum backup_phase phase = backup_bring_phase(b->bring);
    if (phase == BACKUP_STAGING) {
        return stage(b, b->f, (size_t)backup_bring_left(b->bring) - 1);
    }
    if (phase == BACKUP_CHECKED) {
        backup_bring_commit(b->bring, b->begun);
        return E_OK;
    }
    return backup_bring_step(b->bring, b->s, &step, &b->why).err;
}

/* Runs until that phase, or until an error. Checks that only the applying phase writes. */
static inline enum err run_until(struct back *b, enum backup_phase last) {
    enum err err = E_OK;
    while (err == E_OK && backup_bring_phase(b->bring) != last) {
        bool may_write = backup_bring_phase(b->bring) == BACKUP_APPLYING;
        uint64_t before = store_log_last(b->s);
        err = take_step(b);
        assert_true(may_write || store_log_last(b->s) == before);
    }
    return err;
}

static inline struct backup_tally complete(struct back *b) {
    assert_int_equal(run_until(b, BACKUP_APPLIED), E_OK);
    const struct backup_tally tally = *backup_bring_tally(b->bring);
    backup_bring_close(&b->bring);
    store_check(b->s);
    return tally;
}

static inline struct backup_tally bring_all(const struct file *f, struct store *s,
                                            const struct backup_wanted *wanted, uint64_t now) {
    struct back b = { .f = f, .s = s, .wanted = wanted, .now = now };
    begin(&b);
    return complete(&b);
}

static inline void assert_refused(struct back *b, enum err want, const char *text) {
    uint64_t before = store_log_last(b->s);
    begin(b);
    assert_int_equal(run_until(b, BACKUP_APPLIED), want);
    assert_non_null(strstr(b->why.text, text));
    assert_int_equal(store_log_last(b->s), before);
    backup_bring_close(&b->bring);
}

static const struct backup_wanted all = { .is_all = true };

static inline void fill(struct store *s, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "key-%u", i);
        (void)fixture_put(s, name, name, 0, NOW);
    }
}

/* Both hold the same values, with the same ends, at that time. */
static inline void assert_same(const struct store *a, const struct store *b, uint64_t now) {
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
