/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the store's change log into encrypted backup chunks (take.h). */
#include "features/backup/take.h"

#include "approval/approval.h"
#include "auth_base/rules.h"

_Static_assert(BACKUP_WRITER_BYTES == STORE_WRITER_BYTES, "a head names a store's writer");
_Static_assert(BACKUP_RECORD_BYTES_MAX <= STORE_RECORD_BYTES,
               "a section is not longer than it counts");

/* ---- Reading ---- */

static struct span own_writer(const struct store *s) {
    return (struct span){ store_writer(s), STORE_WRITER_BYTES };
}

static RC follow(struct backup_take *take, const struct store *s,
                 const struct backup_cursor *cursor, uint64_t now_unix_ms, struct status *why) {
    const struct backup_head *before = cursor->head;
    const struct span writer = { before->writer, sizeof(before->writer) };
    if (before->is_end) {
        return FAIL(why, INVALID, "the backup is already complete");
    }
    if (!span_equal(writer, own_writer(s))) {
        status_set(why, STATUS_ABORTED,
                   "the backup was started on another node, or before this node restarted: start "
                   "it again");
        return ERR(AGAIN);
    }
    if (now_unix_ms > before->begun_unix_ms + cursor->age_max_ms) {
        status_set(why, STATUS_ABORTED, "the backup took too long: start it again");
        return ERR(AGAIN);
    }
    take->head = *before;
    take->head.number++;
    take->head.is_late = false;
    memcpy(take->head.previous, cursor->tag, sizeof(take->head.previous));
    return OK;
}

RC backup_take_begin(struct backup_take *take, const struct store *s,
                     const struct backup_cursor *cursor, uint64_t now_unix_ms, struct status *why) {
    *take = (struct backup_take){ .version = cursor->version };
    if (cursor->head != NULL) {
        return follow(take, s, cursor, now_unix_ms, why);
    }
    take->head.last = store_log_last(s);
    take->head.begun_unix_ms = now_unix_ms;
    return span_copy(own_writer(s), take->head.writer, sizeof(take->head.writer));
}

static bool is_dead(const struct store_record *record, uint64_t now_unix_ms) {
    return record->state != STORE_LIVE ||
           (record->expires_unix_ms != 0 && record->expires_unix_ms <= now_unix_ms);
}

/* Version 2 holds every record. Version 1 holds a dead record only to cancel a value in an earlier chunk. */
static RC add(struct backup_take *take, const struct store_record *record, bool is_late,
              uint64_t now_unix_ms) {
    bool is_gone = take->version == BACKUP_VERSION_1 && is_dead(record, now_unix_ms);
    if ((is_gone && !is_late) || approval_is_record(record->app_id, record->key)) {
        return OK;
    }
    const struct backup_record out = {
        .app_id = record->app_id,
        .key = record->key,
        .ciphertext = is_gone ? SPAN_EMPTY : record->ciphertext,
        .expires_unix_ms = is_gone ? 0 : record->expires_unix_ms,
        .stamp = record->stamp,
        .replaced = record->replaced,
        .ttl_ms = record->ttl_ms,
        .tombstone = record->state == STORE_TOMBSTONE,
    };
    struct rc rc = backup_record_write(&take->body, take->version, &out);
    if (rc.err == E_TOO_BIG) {
        take->wanted_bytes = backup_record_len(take->version, &out);
    }
    return rc;
}

/* The cluster's own records are in the file, but are not counted. */
static void count(struct backup_head *head, const struct store *s) {
    struct store_stats all;
    struct store_stats own;
    store_stats(s, &all);
    store_app_stats(s, AUTH_APP_ID_CLUSTER, &own);
    head->app_count = all.namespace_count - (own.bytes > 0 ? 1 : 0);
    head->record_count = all.key_count - own.key_count;
}

RC backup_take_read(struct backup_take *take, struct store *s, uint64_t now_unix_ms) {
    struct store_record records[BACKUP_SECTION_COUNT];
    struct store_log_page page;
    size_t capacity = take->body.bytes - take->body.len;
    const struct store_log_query query = {
        .since = take->head.next,
        .bytes_max = capacity < BACKUP_SECTION_BYTES ? capacity : BACKUP_SECTION_BYTES,
        .record_count_max = BACKUP_SECTION_COUNT,
    };
    TRY(store_log_read(s, &query, records, &page));
    bool is_late = page.next > take->head.last;
    for (size_t i = 0; i < page.count; i++) {
        /* Only a record that is alone on its page can fail to fit, so nothing is added on error. */
        TRY(add(take, &records[i], is_late, now_unix_ms));
    }
    take->head.next = page.next;
    take->head.is_late = take->head.is_late || is_late;
    take->head.unix_ms = now_unix_ms;
    take->is_ended = !page.more;
    count(&take->head, s);
    return OK;
}

/* ---- Encrypting ---- */

static RC write_end(const struct backup_take *take, const struct xaes_key *key,
                    const struct backup_header *header, const uint8_t *tag, struct writer *out) {
    uint8_t ciphertext[BACKUP_HEAD_BYTES];
    uint8_t frame[BACKUP_FRAME_BYTES];
    struct backup_head head = take->head;
    head.number++;
    head.is_late = false;
    head.is_end = true;
    memcpy(head.previous, tag, sizeof(head.previous));
    TRY(backup_head_seal(key, header, &head, ciphertext));
    backup_frame_write((struct span){ ciphertext, sizeof(ciphertext) }, 0, frame);
    return write_span(out, (struct span){ frame, sizeof(frame) });
}

RC backup_take_seal(const struct backup_take *take, const struct xaes_key *key,
                    const struct backup_header *header, struct writer *out) {
    uint8_t ciphertext[BACKUP_HEAD_BYTES];
    const struct span head = { ciphertext, sizeof(ciphertext) };
    size_t body_len = take->body.len + BACKUP_SEAL_BYTES;
    ENSURE(out->bytes - out->len >= take->body.len + BACKUP_TAKE_EXTRA_BYTES, TOO_BIG);
    TRY(backup_head_seal(key, header, &take->head, ciphertext));
    backup_frame_write(head, body_len, out->ptr + out->len);
    out->len += BACKUP_FRAME_BYTES;
    TRY(backup_body_seal(key, head, writer_span(&take->body), out->ptr + out->len));
    out->len += body_len;
    return take->is_ended ? write_end(take, key, header, backup_head_tag(head), out) : OK;
}
