/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "fuzz.h"
#include "takeover/findings.h"
#include "takeover/message.h"
#include "takeover/record.h"

#define ARENA_BYTES ((size_t)1 << 20)

/* Our form of a record gives the same record, and is read back from any bytes or refused. */
static void pack(const struct takeover_record *record, struct arena *arena) {
    size_t size = takeover_record_bytes(record);
    uint8_t *bytes = malloc(size + 1);
    ASSERT(bytes != NULL);
    struct writer w = { .ptr = bytes, .bytes = size };
    struct takeover_record copy;
    ASSERT(takeover_record_write(record, &w).err == E_OK && w.len == size);
    struct rc rc = takeover_record_read(writer_span(&w), arena, &copy);
    ASSERT(rc.err == E_OK || rc.err == E_NOMEM);
    if (rc.err == E_OK) {
        ASSERT(takeover_record_compare(record, &copy) == TAKEOVER_SAME);
        ASSERT(span_equal(record->key, copy.key) && span_equal(record->value, copy.value));
    }
    free(bytes);
}

static void read_snapshot(struct span text, struct arena *arena) {
    struct takeover_snapshot snapshot;
    struct takeover_record record;
    struct rc rc = takeover_snapshot_open(text, &snapshot);
    if (rc.err == E_OK) {
        const struct takeover_marker marker = { .app_id = 1 };
        (void)takeover_snapshot_find_marker(snapshot, &marker, arena).err;
    }
    for (bool has_more = rc.err == E_OK; has_more;) {
        arena_reset(arena);
        rc = takeover_snapshot_next(&snapshot, arena, &record);
        if (rc.err == E_OK) {
            pack(&record, arena);
        }
        has_more = rc.err == E_OK || rc.err == E_MALFORMED;
    }
}

/* What earlier nodes answer. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct span text = { data, size };
    char nonce[TAKEOVER_NONCE_BYTES];
    struct takeover_record record;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    read_snapshot(text, &arena);
    (void)takeover_nonce_read(text, nonce).err;
    arena_reset(&arena);
    (void)takeover_record_read(text, &arena, &record).err;
    struct takeover_findings findings;
    (void)takeover_findings_read(&(struct reader){ data, size }, &findings).err;
    arena_close(&arena);
    return 0;
}
