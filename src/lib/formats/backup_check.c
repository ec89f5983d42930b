/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the chunks of a backup in file order, without restoring them (backup_check.h). */
#include "formats/backup_check.h"

static RC check_link(const struct backup_position *position, const struct backup_head *head) {
    ENSURE(!position->head.is_end, MALFORMED);
    ENSURE(head->number == backup_position_count(position), MALFORMED);
    ENSURE(span_equal((struct span){ head->previous, sizeof(head->previous) },
                      (struct span){ position->tag, sizeof(position->tag) }),
           MALFORMED);
    return OK;
}

static RC check_body(const struct xaes_key *key, uint16_t version, const struct backup_chunk *chunk,
                     uint8_t *scratch) {
    struct span plain = SPAN_EMPTY;
    TRY(backup_body_open(key, chunk, scratch, &plain));
    struct reader r = { plain.ptr, plain.len };
    while (r.len > 0) {
        struct backup_record record;
        TRY(backup_record_read(&r, version, &record));
    }
    return OK;
}

RC backup_check_chunk(const struct xaes_key *key, const struct backup_header *header,
                      const struct backup_chunk *chunk, uint8_t *scratch,
                      struct backup_position *position) {
    struct backup_head head;
    TRY(backup_head_open(key, header, chunk->head, &head));
    TRY(check_link(position, &head));
    ENSURE(head.is_end == (chunk->body.len == 0), MALFORMED);
    if (!head.is_end) {
        TRY(check_body(key, header->version, chunk, scratch));
    }
    backup_position_set(position, &head, chunk->head);
    return OK;
}
