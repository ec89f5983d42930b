/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the records of an outgoing page from the store's log, in sections that each hold the lock
 * briefly (src/core/replica/PROOF.md, section 5). */
#include "replica/internal.h"

static size_t cost_of(const struct store_record *record) {
    return record->key.len + record->ciphertext.len + STORE_RECORD_BYTES;
}

static size_t least(size_t a, size_t b) {
    return a < b ? a : b;
}

RC replica_read(struct replica *r, struct store *s, struct replica_reading *reading,
                struct replica_section *section) {
    size_t bytes_left = reading->bytes_max - reading->bytes;
    const struct store_log_query query = {
        .since = reading->page.next,
        .known = reading->known,
        .bytes_max = least(bytes_left, REPLICA_SECTION_BYTES),
        .record_count_max = least(section->count_max, reading->count_max - reading->count),
    };
    struct store_log_page got = { 0 };
    section->count = 0;
    /* If the store was reset since the last section, it no longer matches the page's vector. */
    ENSURE(id_equal(reading->page.state.incarnation, store_writer(s)), AGAIN);
    TRY(store_log_read(s, &query, section->records, &got));
    /* The log always returns at least one record. Only the page's first record may exceed the
     * limit. */
    if (reading->count > 0 && got.count > 0 && cost_of(&section->records[0]) > bytes_left) {
        reading->is_ended = true;
        return OK;
    }
    for (size_t i = 0; i < got.count; i++) {
        reading->bytes += cost_of(&section->records[i]);
    }
    section->count = got.count;
    reading->count += got.count;
    bool goes_on = replica_page_read(r, s, reading->member, &got, &reading->page);
    reading->is_ended =
        !goes_on || reading->bytes >= reading->bytes_max || reading->count == reading->count_max;
    return OK;
}
