/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the old nodes' snapshots into the staging area, and reads and clears that area. */
#include "takeover/stage.h"

#include <stdlib.h>

#include "auth_base/rules.h"
#include "crypto/aes_gcm.h"
#include "crypto/sha256.h"
#include "keys/wallets.h"

#define HASH_BYTES 16
#define NODE_NAME_BYTES (HASH_BYTES + 8)
#define VERSION_NAME_BYTES (HASH_BYTES + HASH_BYTES)
/* In the name of a node's second entry, which holds the version before the key's last restart. */
#define RESTART_BIT 0x80u
/* Above two entries for each old node plus those that late 0.1.0 staged, and above a wallet's limit. */
#define VERSION_COUNT_MAX 192u
#define RECORD_ARENA_BYTES_MAX ((size_t)32 * 1024 * 1024)

static RC hash_of(struct span bytes, uint8_t out[static HASH_BYTES]) {
    uint8_t hash[SHA256_BYTES];
    TRY(sha256(bytes, hash));
    memcpy(out, hash, HASH_BYTES);
    return OK;
}

static struct span name_of(const struct state_store_entry *entry) {
    return (struct span){ entry->key, entry->key_len };
}

/* ---- Reading ---- */

static RC read_versions(struct takeover_stored_records *stored_records, uint64_t app_id,
                        const uint8_t key_hash[static HASH_BYTES], struct takeover_versions *out) {
    const struct state_store_range range = { .app_id = app_id | AUTH_APP_ID_TAKEN,
                                             .prefix = { key_hash, HASH_BYTES },
                                             .now_unix_ms = stored_records->now_unix_ms,
                                             .limit = VERSION_COUNT_MAX };
    struct state_store_page page;
    TRY(state_store_list(stored_records->shared->kv, &range, &stored_records->arena, &page));
    ENSURE(!page.more, TOO_BIG);
    *out = (struct takeover_versions){ .app_id = app_id,
                                       .count = page.count,
                                       .at = arena_take(&stored_records->arena,
                                                        (page.count + 1) * sizeof(*out->at)),
                                       .names = page.entries };
    ENSURE(out->at != NULL, NOMEM);
    for (uint32_t i = 0; i < page.count; i++) {
        struct span packed = SPAN_EMPTY;
        TRY(takeover_stored_records_get(stored_records, range.app_id, name_of(&page.entries[i]),
                                        &packed));
        TRY(takeover_record_read(packed, &stored_records->arena, &out->at[i]));
    }
    return OK;
}

RC takeover_stage_find(struct takeover_stored_records *stored_records, uint64_t app_id,
                       struct span key, struct takeover_versions *out) {
    uint8_t hash[HASH_BYTES];
    TRY(hash_of(key, hash));
    return read_versions(stored_records, app_id, hash, out);
}

/* Returns the next app that has staged records, or 0. */
static uint64_t next_app(struct takeover_stored_records *stored_records, uint64_t after_app_id) {
    struct store_app_digest app;
    const struct store_digest_query query = { .after_app_id = after_app_id | AUTH_APP_ID_TAKEN,
                                              .count_max = 1 };
    size_t count = 0;
    const struct store *store = state_store_lock(stored_records->shared->kv);
    struct rc rc = store_digests(store, &query, &app, &count);
    state_store_unlock(stored_records->shared->kv, false);
    bool is_found = rc.err == E_OK && count > 0 && auth_app_is_taken(app.app_id);
    return is_found ? app.app_id & ~AUTH_APP_ID_TAKEN : 0;
}

/* Reads the key that follows the cursor, and advances the cursor. NOT_FOUND after the app's last key. */
static RC next_key(struct takeover_stored_records *stored_records, uint64_t app_id,
                   struct writer *cursor, struct takeover_versions *out) {
    const struct state_store_range range = { .app_id = app_id | AUTH_APP_ID_TAKEN,
                                             .after = writer_span(cursor),
                                             .now_unix_ms = stored_records->now_unix_ms,
                                             .limit = 1 };
    struct state_store_page page;
    arena_reset(&stored_records->arena);
    TRY(state_store_list(stored_records->shared->kv, &range, &stored_records->arena, &page));
    ENSURE(page.count > 0, NOT_FOUND);
    ENSURE(page.entries[0].key_len > HASH_BYTES, MALFORMED);
    struct rc rc = read_versions(stored_records, app_id, page.entries[0].key, out);
    /* Another node is clearing the staging area. That must not look like the end of the app. */
    ENSURE(rc.err != E_NOT_FOUND && (rc.err != E_OK || out->count > 0), AGAIN);
    TRY(rc);
    cursor->len = 0;
    return write_span(cursor, name_of(&out->names[out->count - 1]));
}

RC takeover_stage_walk(struct takeover_stored_records *stored_records, void *ctx,
                       RC (*visit_cb)(void *ctx, const struct takeover_versions *versions)) {
    for (uint64_t app_id = next_app(stored_records, 0); app_id != 0;
         app_id = next_app(stored_records, app_id)) {
        uint8_t name[VERSION_NAME_BYTES];
        struct writer cursor = { name, 0, sizeof(name) };
        struct takeover_versions versions;
        struct rc rc = next_key(stored_records, app_id, &cursor, &versions);
        for (; rc.err == E_OK; rc = next_key(stored_records, app_id, &cursor, &versions)) {
            TRY(visit_cb(ctx, &versions));
        }
        TRY(rc.err == E_NOT_FOUND ? OK : rc);
    }
    return OK;
}

RC takeover_stage_open(struct takeover_stored_records *stored_records, uint64_t app_id,
                       const struct takeover_record *record, struct span *value,
                       enum takeover_reason *reason) {
    uint8_t key[KDF_DATA_KEY_BYTES];
    const struct keys_app *keys = NULL;
    *reason = TAKEOVER_KEY_LENGTH;
    ENSURE(record->key.len > 0 && record->key.len <= STORE_KEY_BYTES_MAX, INVALID);
    *reason = TAKEOVER_UNDECRYPTABLE;
    ENSURE(record->value.len >= TAKEOVER_OVERHEAD_BYTES, INVALID);
    const struct span ciphertext = { record->value.ptr + AES_GCM_NONCE_BYTES,
                                     record->value.len - AES_GCM_NONCE_BYTES };
    uint8_t *plain = arena_take(&stored_records->arena, ciphertext.len);
    ENSURE(plain != NULL, NOMEM);
    TRY(keys_apps_get(stored_records->keys, app_id, &keys));
    TRY(kdf_data_key(&keys->derive, key));
    const struct aes_gcm gcm = { key, record->value.ptr };
    struct rc rc = aes_gcm_open(&gcm, SPAN_EMPTY, ciphertext, plain);
    secret_wipe(key, sizeof(key));
    *value = (struct span){ plain, ciphertext.len - AES_GCM_TAG_BYTES };
    return rc.err == E_BAD_AUTH ? ERR(INVALID) : rc;
}

/* ---- Staging a snapshot ---- */

struct key_id {
    uint64_t app_id;
    uint64_t hash; /* The first bytes of the entry's name. */
};

struct taking {
    struct takeover_stored_records *stored_records;
    const struct takeover_source *source;
    struct takeover_staged *out;
    struct status *why;
    struct arena arena;  /* Of the record being read. */
    struct key_id *keys; /* The keys of this snapshot that are staged. */
    size_t key_count;
    size_t key_count_max;
};

static void taking_close(struct taking *t) {
    arena_close(&t->arena);
    free(t->keys);
}

static struct key_id id_of(uint64_t app_id, const uint8_t name[static HASH_BYTES]) {
    struct key_id id = { .app_id = app_id };
    memcpy(&id.hash, name, sizeof(id.hash));
    return id;
}

static int compare_ids(const void *a, const void *b) {
    const struct key_id *left = a;
    const struct key_id *right = b;
    return left->app_id != right->app_id
               ? (left->app_id > right->app_id) - (left->app_id < right->app_id)
               : (left->hash > right->hash) - (left->hash < right->hash);
}

static RC note_key(struct taking *t, struct key_id id) {
    if (t->key_count == t->key_count_max) {
        size_t count_max = t->key_count_max == 0 ? 1024 : 2 * t->key_count_max;
        struct key_id *keys = realloc(t->keys, count_max * sizeof(*keys));
        ENSURE(keys != NULL, NOMEM);
        t->keys = keys;
        t->key_count_max = count_max;
    }
    t->keys[t->key_count++] = id;
    return OK;
}

static bool is_wallet(const struct takeover_record *record) {
    return span_has_prefix(record->key, SPAN_LIT(RECORD_WALLET_PREFIX));
}

static struct takeover_record as_dropped(struct takeover_record record) {
    record.is_deleted = true;
    record.is_dropped = true;
    record.value = SPAN_EMPTY;
    record.ttl_ms = 0;
    return record;
}

struct entry {
    uint8_t name[VERSION_NAME_BYTES];
    struct takeover_write write; /* Borrows name. */
};

static RC make_entry(const struct taking *t, uint64_t app_id, const struct takeover_record *record,
                     struct entry *out) {
    const size_t bytes = takeover_record_bytes(record);
    struct writer packed = { arena_take(&t->stored_records->arena, bytes), 0, bytes };
    struct writer name = { out->name, HASH_BYTES, sizeof(out->name) };
    ENSURE(packed.ptr != NULL, NOMEM);
    TRY(takeover_record_write(record, &packed));
    TRY(hash_of(record->key, out->name));
    out->write = (struct takeover_write){
        .app_id = app_id | AUTH_APP_ID_TAKEN,
        .key = { out->name, is_wallet(record) ? VERSION_NAME_BYTES : NODE_NAME_BYTES },
        .value = writer_span(&packed),
    };
    return is_wallet(record) ? hash_of(writer_span(&packed), out->name + HASH_BYTES)
                             : write_u64(&name, t->source->instance_id);
}

/* INVALID with *reason: the record cannot be migrated. */
static RC add_entry(const struct taking *t, uint64_t app_id, const struct takeover_record *record,
                    const struct entry *entry, enum takeover_reason *reason) {
    struct span value = SPAN_EMPTY;
    struct status why = { 0 };
    if (!record->is_deleted) {
        TRY(takeover_stage_open(t->stored_records, app_id, record, &value, reason));
    }
    if (is_wallet(record)) {
        struct takeover_versions versions;
        TRY(read_versions(t->stored_records, app_id, entry->name, &versions));
        *reason = TAKEOVER_WALLET_VERSIONS;
        ENSURE(versions.count < TAKEOVER_WALLET_VERSION_COUNT_MAX, INVALID);
    }
    struct rc rc = takeover_stored_records_put(t->stored_records, &entry->write, &why);
    *reason = TAKEOVER_VALUE_SIZE;
    ENSURE(rc.err != E_TOO_BIG, INVALID);
    *t->why = why;
    return rc;
}

/* A later write without a greater version vector shows that the node had dropped the stored version. That fact
 * must outlast the entry, because other nodes may still have the version. */
static RC note_restart(const struct taking *t, uint64_t app_id, struct span stored,
                       const struct takeover_record *record) {
    struct takeover_record previous;
    struct entry entry;
    TRY(takeover_record_read(stored, &t->stored_records->arena, &previous));
    if (record->updated_unix_ms <= previous.updated_unix_ms ||
        takeover_record_compare(record, &previous) == TAKEOVER_NEWER) {
        return OK;
    }
    previous = as_dropped(previous);
    TRY(make_entry(t, app_id, &previous, &entry));
    entry.name[HASH_BYTES] |= RESTART_BIT;
    return takeover_stored_records_put(t->stored_records, &entry.write, t->why);
}

static RC take_record(struct taking *t, uint64_t app_id, struct takeover_record record) {
    struct entry entry;
    struct span stored = SPAN_EMPTY;
    enum takeover_reason reason = TAKEOVER_MALFORMED;
    const bool is_gone = takeover_record_is_gone(&record, t->stored_records->now_unix_ms);
    const bool is_live = !is_gone && !record.is_deleted;
    if (!is_live && record.key.len > STORE_KEY_BYTES_MAX) {
        return OK; /* No version of this key is staged, so there is nothing to outrank. */
    }
    t->out->live_count += is_live ? 1 : 0;
    record = is_gone && !is_wallet(&record) ? as_dropped(record) : record;
    TRY(make_entry(t, app_id, &record, &entry));
    struct rc rc = takeover_stored_records_get(t->stored_records, entry.write.app_id,
                                               entry.write.key, &stored);
    if (rc.err != E_OK || !span_equal(stored, entry.write.value)) {
        TRY(rc.err == E_OK ? note_restart(t, app_id, stored, &record) : OK);
        rc = add_entry(t, app_id, &record, &entry, &reason);
        t->out->is_changed = t->out->is_changed || (rc.err == E_OK && !is_gone);
    }
    if (rc.err == E_INVALID) {
        takeover_findings_add(&t->out->findings, app_id, reason);
        return OK;
    }
    TRY(rc);
    return note_key(t, id_of(app_id, entry.name));
}

static RC take_records(struct taking *t) {
    struct takeover_snapshot snapshot = t->source->snapshot;
    for (;;) {
        struct takeover_record record = { 0 };
        arena_reset(&t->arena);
        arena_reset(&t->stored_records->arena);
        struct rc rc = takeover_snapshot_next(&snapshot, &t->arena, &record);
        if (rc.err == E_MALFORMED) {
            takeover_findings_add(&t->out->findings, snapshot.app_id, TAKEOVER_MALFORMED);
        } else if (rc.err != E_OK) {
            return rc.err == E_NOT_FOUND ? OK : rc;
        } else if (!takeover_record_is_marker(&record, snapshot.app_id, &t->source->marker)) {
            TRY(take_record(t, snapshot.app_id, record));
        }
    }
}

/* Marks this node's entry as dropped if the snapshot lacks the key. */
static RC drop_cb(void *ctx, const struct takeover_versions *versions) {
    struct taking *t = ctx;
    const struct key_id id = id_of(versions->app_id, versions->names[0].key);
    if (is_wallet(&versions->at[0]) ||
        (t->keys != NULL && bsearch(&id, t->keys, t->key_count, sizeof(id), compare_ids) != NULL)) {
        return OK;
    }
    for (size_t i = 0; i < versions->count; i++) {
        const struct takeover_record *record = &versions->at[i];
        const struct takeover_record dropped = as_dropped(*record);
        struct entry entry;
        TRY(make_entry(t, versions->app_id, &dropped, &entry));
        if (!record->is_dropped && span_equal(entry.write.key, name_of(&versions->names[i]))) {
            TRY(takeover_stored_records_put(t->stored_records, &entry.write, t->why));
            t->out->is_changed = t->out->is_changed ||
                                 !takeover_record_is_gone(record, t->stored_records->now_unix_ms);
        }
    }
    return OK;
}

RC takeover_stage_take(struct takeover_stored_records *stored_records,
                       const struct takeover_source *source, struct takeover_staged *out,
                       struct status *why) {
    AUTO(taking_close)
    struct taking t = {
        .stored_records = stored_records, .source = source, .out = out, .why = why
    };
    *out = (struct takeover_staged){ 0 };
    arena_init(&t.arena, RECORD_ARENA_BYTES_MAX);
    TRY(take_records(&t));
    if (t.keys != NULL) {
        qsort(t.keys, t.key_count, sizeof(*t.keys), compare_ids);
    }
    return takeover_stage_walk(stored_records, &t, drop_cb);
}

/* ---- Clearing ---- */

static RC clear_cb(void *ctx, const struct takeover_versions *versions) {
    for (size_t i = 0; i < versions->count; i++) {
        TRY(takeover_stored_records_delete(ctx, versions->app_id | AUTH_APP_ID_TAKEN,
                                           name_of(&versions->names[i])));
    }
    return OK;
}

RC takeover_stage_clear(struct takeover_stored_records *stored_records) {
    return takeover_stage_walk(stored_records, stored_records, clear_cb);
}
