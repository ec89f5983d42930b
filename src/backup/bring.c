/* SPDX-License-Identifier: Apache-2.0 */
#include "backup/bring.h"

#include <inttypes.h>
#include <stdlib.h>

#include "auth/rules.h"
#include "backup/take.h"
#include "crypto/random.h"

struct backup_bring {
    struct backup_header header;
    uint64_t left_count;              /* Chunks. */
    uint8_t next_tag[XAES_TAG_BYTES]; /* Of the head of the next. */
    uint64_t last;                    /* Where the log ended before the first write, */
    uint64_t swept;                   /* and up to where that is gone. */
    uint64_t written_count;
    struct store_stamp written; /* The latest. */
    /* The keys of late chunks, as records with one byte: what earlier chunks have of them is older. */
    struct store *late;
};

/* ---- Life ---- */

/* As many keys as the store itself may have. */
static RC make_late(struct backup_bring *bring, const struct store_cfg *limits) {
    struct store_cfg cfg = *limits;
    cfg.app_bytes_max = limits->hard_bytes_max;
    cfg.total_bytes_max = limits->hard_bytes_max;
    cfg.reserve_bytes = 0;
    cfg.recent_count_max = 0;
    TRY(random_bytes(cfg.hash_key, sizeof(cfg.hash_key)));
    return store_init(&bring->late, &cfg);
}

static void expect(struct backup_bring *bring, const struct backup_head *head) {
    bring->left_count = head->number;
    memcpy(bring->next_tag, head->previous, sizeof(bring->next_tag));
}

RC backup_bring_init(struct backup_bring **out, const struct backup_bring_cfg *cfg) {
    *out = NULL;
    ENSURE(cfg->end->is_end, INVALID);
    AUTO(backup_bring_close) struct backup_bring *bring = calloc(1, sizeof(*bring));
    ENSURE(bring != NULL, NOMEM);
    TRY(make_late(bring, cfg->limits));
    bring->header = *cfg->header;
    bring->last = cfg->last;
    expect(bring, cfg->end);
    *out = bring;
    bring = NULL;
    return OK;
}

void backup_bring_close(struct backup_bring **bring) {
    if (*bring == NULL) {
        return;
    }
    store_close(&(*bring)->late);
    free(*bring);
    *bring = NULL;
}

bool backup_bring_is_of(const struct backup_bring *bring, const struct backup_header *header) {
    return span_equal((struct span){ bring->header.id, sizeof(bring->header.id) },
                      (struct span){ header->id, sizeof(header->id) });
}

uint64_t backup_bring_left(const struct backup_bring *bring) {
    return bring->left_count;
}

uint64_t backup_bring_count(const struct backup_bring *bring) {
    return bring->written_count;
}

const struct store_stamp *backup_bring_written(const struct backup_bring *bring) {
    return &bring->written;
}

bool backup_bring_is_kept(const struct backup_bring *bring, const struct store *s) {
    const struct span writer = { bring->written.writer, STORE_WRITER_BYTES };
    return store_stamp_is_none(&bring->written) ||
           span_equal(writer, (struct span){ store_writer(s), STORE_WRITER_BYTES });
}

static RC check_kept(const struct backup_bring *bring, const struct store *s, struct status *why) {
    return backup_bring_is_kept(bring, s)
               ? OK
               : FAIL(why, UNAVAILABLE,
                      "this node had to drop its data, and what was restored with it");
}

/* ---- Opening ---- */

static RC count_records(struct reader r, uint16_t version, size_t *count) {
    struct backup_record record;
    for (*count = 0; r.len > 0; (*count)++) {
        TRY(backup_record_read(&r, version, &record));
    }
    return OK;
}

RC backup_open(const struct xaes_key *key, const struct backup_header *header,
               const struct backup_chunk *chunk, struct arena *arena, struct backup_opened *out) {
    struct span plain = SPAN_EMPTY;
    *out = (struct backup_opened){ 0 };
    TRY(backup_head_open(key, header, chunk->head, &out->head));
    uint8_t *room = arena_take(arena, chunk->body.len);
    ENSURE(room != NULL, NOMEM);
    TRY(backup_body_open(key, chunk, room, &plain));
    struct reader r = { plain.ptr, plain.len };
    TRY(count_records(r, header->version, &out->left_count));
    out->records = arena_take(arena, out->left_count * sizeof(out->records[0]));
    ENSURE(out->records != NULL, NOMEM);
    for (size_t i = 0; i < out->left_count; i++) {
        TRY(backup_record_read(&r, header->version, &out->records[i]));
    }
    out->tag = (struct span){ backup_head_tag(chunk->head), XAES_TAG_BYTES };
    return OK;
}

/* ---- Writing ---- */

static bool is_wanted(const struct backup_wanted *wanted, const struct backup_record *record) {
    if (wanted->is_all || record->app_id != wanted->app_id) {
        return wanted->is_all;
    }
    for (size_t i = 0; i < wanted->key_count; i++) {
        if (span_equal(record->key, wanted->keys[i])) {
            return true;
        }
    }
    return wanted->key_count == 0 && span_has_prefix(record->key, wanted->prefix);
}

static bool has_come(const struct backup_bring *bring, const struct backup_record *record) {
    struct store_record found;
    return store_get(bring->late, record->app_id, record->key, 0, &found).err == E_OK;
}

static RC note_late(struct backup_bring *bring, const struct backup_record *record,
                    uint64_t now_unix_ms) {
    struct store_written written;
    const struct store_write mark = { .app_id = record->app_id,
                                      .key = record->key,
                                      .sealed = SPAN_LIT("."),
                                      .now_unix_ms = now_unix_ms };
    return store_put(bring->late, &mark, &written);
}

/* Which setting has to be larger. */
static const char *setting_of(enum store_refusal refusal) {
    return refusal == STORE_REFUSED_APP_BYTES     ? "MAX_APP_STORAGE"
           : refusal == STORE_REFUSED_TOTAL_BYTES ? "MAX_STORE_BYTES"
           : refusal == STORE_REFUSED_HARD_BYTES  ? "MAX_STORE_BYTES"
           : refusal == STORE_REFUSED_TOMBSTONES  ? "MAX_TOMBSTONES_PER_APP"
           : refusal == STORE_REFUSED_SEALED      ? "MAX_VALUE_SIZE"
                                                  : NULL;
}

static struct rc explain(struct rc rc, uint64_t app_id, enum store_refusal refusal,
                         struct status *why) {
    const char *setting = setting_of(refusal);
    if (rc.err != E_OK && setting != NULL) {
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "app %" PRIu64 " had more than this node takes: %s has to be larger", app_id,
                   setting);
    } else if (rc.err != E_OK) {
        status_set(why, status_of_err(rc.err), "a record of app %" PRIu64 " was refused: %s",
                   app_id, store_refusal_name(refusal));
    }
    return rc;
}

/* Several nodes together may have let an app hold more than its limit: what was there comes back. */
static RC put(struct backup_bring *bring, struct store *s, const struct backup_record *record,
              const struct backup_bringing *section, struct status *why) {
    struct store_written written;
    uint64_t now_unix_ms = section->now_unix_ms;
    uint64_t expires_unix_ms = record->expires_unix_ms;
    if (record->sealed.len == 0 || (expires_unix_ms != 0 && expires_unix_ms <= now_unix_ms)) {
        return OK; /* It had no value, or has none any more. */
    }
    const struct store_write write = {
        .app_id = record->app_id,
        .key = record->key,
        .sealed = record->sealed,
        .ttl_ms = expires_unix_ms == 0 ? 0 : expires_unix_ms - now_unix_ms,
        .now_unix_ms = now_unix_ms,
        .was_here = section->wanted->is_all,
    };
    struct rc rc = store_put(s, &write, &written);
    if (rc.err == E_OK) {
        bring->written_count++;
        bring->written = written.stamp;
    }
    return explain(rc, record->app_id, written.refusal, why);
}

static RC bring_one(struct backup_bring *bring, struct store *s,
                    const struct backup_bringing *section, struct status *why) {
    const struct backup_opened *chunk = section->chunk;
    const struct backup_record *record = &chunk->records[chunk->left_count - 1];
    if (has_come(bring, record)) {
        return OK;
    }
    TRY(put(bring, s, record, section, why));
    struct rc rc = chunk->head.is_late ? note_late(bring, record, section->now_unix_ms) : OK;
    return rc.err == E_OK ? OK : FAIL(why, NOMEM, "too much changed while the backup was taken");
}

static RC check_turn(const struct backup_bring *bring, const struct backup_opened *chunk,
                     struct status *why) {
    const struct span tag = { bring->next_tag, sizeof(bring->next_tag) };
    if (bring->left_count == 0 || chunk->head.number != bring->left_count - 1 ||
        !span_equal(chunk->tag, tag)) {
        return FAIL(why, INVALID, "this is not the next part of the backup");
    }
    return OK;
}

RC backup_bring_write(struct backup_bring *bring, struct store *s,
                      const struct backup_bringing *section, struct status *why) {
    struct backup_opened *chunk = section->chunk;
    TRY(check_kept(bring, s, why));
    TRY(check_turn(bring, chunk, why));
    for (unsigned i = 0; i < BACKUP_SECTION_COUNT && chunk->left_count > 0; i++) {
        if (is_wanted(section->wanted, &chunk->records[chunk->left_count - 1])) {
            TRY(bring_one(bring, s, section, why));
        }
        chunk->left_count--;
    }
    if (chunk->left_count == 0) {
        expect(bring, &chunk->head);
    }
    return OK;
}

/* ---- What was there before ---- */

static RC drop(struct backup_bring *bring, struct store *s, const struct store_record *record,
               uint64_t now_unix_ms, struct status *why) {
    uint8_t key[STORE_KEY_BYTES_MAX]; /* The store must not have lent it. */
    struct store_written written;
    TRY(span_copy(record->key, key, sizeof(key)));
    const struct store_write write = { .app_id = record->app_id,
                                       .key = { key, record->key.len },
                                       .now_unix_ms = now_unix_ms };
    struct rc rc = store_delete(s, &write, &written);
    bring->written = rc.err == E_OK ? written.stamp : bring->written;
    return explain(rc, write.app_id, written.refusal, why);
}

/* One at a time, as what a page lends ends with the first change. */
RC backup_bring_sweep(struct backup_bring *bring, struct store *s, uint64_t now_unix_ms, bool *more,
                      struct status *why) {
    TRY(check_kept(bring, s, why));
    for (unsigned i = 0; i < BACKUP_SECTION_COUNT; i++) {
        struct store_record record;
        struct store_log_page page;
        const struct store_log_query query = { .since = bring->swept,
                                               .bytes_max = SIZE_MAX,
                                               .record_count_max = 1 };
        TRY(store_log_read(s, &query, &record, &page));
        *more = page.count == 1 && record.position <= bring->last;
        if (!*more) {
            return OK;
        }
        uint64_t position = record.position;
        if (!auth_app_is_reserved(record.app_id) && record.state == STORE_LIVE) {
            TRY(drop(bring, s, &record, now_unix_ms, why));
        }
        bring->swept = position;
    }
    return OK;
}
