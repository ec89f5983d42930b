/* SPDX-License-Identifier: Apache-2.0 */
/* Sets aside the stores of former master secrets, and restores one when its secret returns
 * (shelf.h). */
#include "cluster/shelf.h"

#include <stdlib.h>
#include <string.h>

#define PAGE_COUNT 64u

static uint64_t bytes_of(const struct store *store) {
    struct store_stats stats;
    store_stats(store, &stats);
    return stats.bytes;
}

static void drop(struct shelf *shelf, size_t at) {
    store_close(&shelf->at[at].store);
    shelf->count--;
    memmove(&shelf->at[at], &shelf->at[at + 1], (shelf->count - at) * sizeof(shelf->at[0]));
}

void shelf_close(struct shelf *shelf) {
    while (shelf->count > 0) {
        drop(shelf, shelf->count - 1);
    }
}

void shelf_put(struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES],
               struct store **store, uint64_t now_ms) {
    uint64_t bytes = bytes_of(*store);
    /* With an empty version vector, the records came from an unfinished pull. The members may later
     * collect deletes of them, and nothing would detect that when the store is restored
     * (docs/reference/replication.md, R1). */
    if (bytes == 0 || store_knows_nothing(*store)) {
        store_close(store);
        return;
    }
    if (shelf->count == SHELF_COUNT_MAX) {
        drop(shelf, 0);
    }
    struct shelved *place = &shelf->at[shelf->count++];
    *place = (struct shelved){ .store = *store, .bytes = bytes, .at_ms = now_ms };
    memcpy(place->hash, hash, sizeof(place->hash));
    *store = NULL;
}

/* ---- Restoring ---- */

static size_t find(const struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES]) {
    size_t at = 0;
    while (at < shelf->count && !span_equal((struct span){ shelf->at[at].hash, KEYS_HASH_BYTES },
                                            (struct span){ hash, KEYS_HASH_BYTES })) {
        at++;
    }
    return at;
}

uint64_t shelf_age_ms(const struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES],
                      uint64_t now_ms) {
    size_t at = find(shelf, hash);
    return at == shelf->count ? 0 : now_ms - shelf->at[at].at_ms;
}

static RC merge_page(struct store *from, struct store *to, struct store_log_query *query,
                     uint64_t now_unix_ms) {
    struct store_record records[PAGE_COUNT];
    struct store_log_page page;
    TRY(store_log_read(from, query, records, &page));
    for (size_t i = 0; i < page.count; i++) {
        const struct store_record *r = &records[i];
        const struct store_remote remote = { .app_id = r->app_id,
                                             .key = r->key,
                                             .ciphertext = r->ciphertext,
                                             .stamp = r->stamp,
                                             .replaced = r->replaced,
                                             .ttl_ms = r->ttl_ms,
                                             .tombstone = r->state == STORE_TOMBSTONE };
        struct store_merged merged;
        TRY(store_merge(to, &remote, now_unix_ms, &merged));
    }
    query->since = page.next;
    return page.more ? ERR(AGAIN) : OK;
}

/* The floor first, as after a pull (docs/reference/replication.md, R2). */
static RC join(struct store *from, struct store *to, struct store_known_entry *entries,
               size_t count, uint64_t now_unix_ms) {
    struct store_known known;
    TRY(store_floor_copy(from, entries, count, &known));
    TRY(store_join_floor(to, &known, now_unix_ms));
    TRY(store_known_copy(from, entries, count, &known));
    return store_join_known(to, &known, now_unix_ms);
}

static RC copy(struct store *from, struct store *to, uint64_t now_unix_ms) {
    struct store_log_query query = { .bytes_max = SIZE_MAX, .record_count_max = PAGE_COUNT };
    struct rc rc = ERR(AGAIN);
    while (rc.err == E_AGAIN) {
        rc = merge_page(from, to, &query, now_unix_ms);
    }
    TRY(rc);
    size_t count = store_known_count(from) + store_floor_count(from);
    struct store_known_entry *entries = calloc(count + 1, sizeof(*entries));
    ENSURE(entries != NULL, NOMEM);
    rc = join(from, to, entries, count, now_unix_ms);
    free(entries);
    return rc;
}

RC shelf_restore(struct shelf *shelf, const uint8_t hash[static KEYS_HASH_BYTES], struct store *to,
                 uint64_t now_unix_ms) {
    size_t at = find(shelf, hash);
    if (at == shelf->count) {
        return OK;
    }
    struct rc rc = copy(shelf->at[at].store, to, now_unix_ms);
    drop(shelf, at);
    return rc;
}

uint64_t shelf_trim(struct shelf *shelf, uint64_t bytes_max) {
    uint64_t bytes = 0;
    uint64_t dropped_bytes = 0;
    for (size_t i = 0; i < shelf->count; i++) {
        bytes += shelf->at[i].bytes;
    }
    while (bytes > bytes_max) {
        bytes -= shelf->at[0].bytes;
        dropped_bytes += shelf->at[0].bytes;
        drop(shelf, 0);
    }
    return dropped_bytes;
}
