/* SPDX-License-Identifier: Apache-2.0 */
/* Reading a page in sections (docs/reference/replication-proof.md, section 5). */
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
    /* The store may have been emptied since the section before: what is in it now is not what the
     * page's vector says. */
    ENSURE(id_equal(reading->page.state.incarnation, store_writer(s)), AGAIN);
    TRY(store_log_read(s, &query, section->records, &got));
    /* The log gives one record in any case; only the page's first may be too large for it. */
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
