/* SPDX-License-Identifier: Apache-2.0 */
/* Reads an application's records from a backup (records.h). */
#include "novakmsctl/commands/exit/records.h"

#include <stdlib.h>

#include "formats/backup_check.h"
#include "formats/key_record.h"
#include "formats/secret_record.h"
#include "formats/stored_value.h"

#define CHUNK_ARENA_BYTES (3 * BACKUP_BODY_BYTES_MAX)
#define ADVICE "Use another copy, an older backup with its hash, or no backup."

/* ---- The file ---- */

/* Reads a chunk, and computes its entry of backup->hashes from the next one. */
static RC read_chunk(const struct exit_backup *backup, size_t idx, struct arena *arena,
                     struct backup_chunk *chunk, struct backup_hash *hash) {
    struct status why = { 0 };
    arena_reset(arena);
    TRY(backup_file_read(&backup->file, idx, arena, chunk, &why));
    const bool is_end = idx + 1 == backup->file.count;
    ENSURE(is_end == (chunk->body.len == 0), MALFORMED);
    if (is_end) {
        return backup_hash_begin(hash, &backup->file.header, chunk->head);
    }
    *hash = backup->hashes[idx + 1];
    return backup_hash_add(hash, chunk);
}

static RC hash_chunks(struct exit_backup *backup, const uint8_t *recorded) {
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, CHUNK_ARENA_BYTES);
    backup->hashes = calloc(backup->file.count, sizeof(*backup->hashes));
    ENSURE(backup->hashes != NULL, NOMEM);
    for (size_t left = backup->file.count; left > 0; left--) {
        struct backup_chunk chunk = { 0 };
        TRY(read_chunk(backup, left - 1, &arena, &chunk, &backup->hashes[left - 1]));
    }
    ENSURE(secret_equal(backup->hashes[0].bytes, recorded, BACKUP_HASH_BYTES), BAD_AUTH);
    return OK;
}

enum ctl_exit exit_backup_init(struct exit_backup *out, const struct ctl_options *o) {
    const char *path = o->exit.backup_file;
    struct status why = { 0 };
    struct rc rc = backup_file_open(&out->file, path, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        return EXIT_FAIL(OTHER, "%s. " ADVICE, why.text);
    }
    if (!out->file.is_whole) {
        return EXIT_FAIL(OTHER, "%s is damaged: it ends early. " ADVICE, path);
    }
    rc = hash_chunks(out, o->exit.backup_hash);
    if (rc.err != E_OK &&
        rc.err != E_NOMEM) { /* Showing the file's hash would invite a retry with it. */
        return EXIT_FAIL(
            OTHER, "%s is damaged, or is not the backup whose hash you have recorded. " ADVICE,
            path);
    }
    return exit_must(rc);
}

void exit_backup_close(struct exit_backup *backup) {
    backup_file_close(&backup->file);
    free(backup->hashes);
    backup->hashes = NULL;
}

/* ---- Records ---- */

static RC copy(struct arena *arena, struct span *bytes) {
    uint8_t *copied = arena_take(arena, bytes->len + 1);
    ENSURE(copied != NULL, NOMEM);
    TRY(span_copy(*bytes, copied, bytes->len));
    bytes->ptr = copied;
    return OK;
}

/* Adds a record of the application, still encrypted and with its whole key. */
static RC collect_record(struct kit *kit, const struct backup_record *from) {
    const bool is_internal = from->app_id == record_internal_id(kit->app_id);
    if (from->app_id != kit->app_id && !is_internal) {
        return OK;
    }
    ENSURE(from->key.len > 0, MALFORMED);
    struct kit_record record = { .kind = is_internal ? from->key.ptr[0] : (uint8_t)KIT_VALUE,
                                 .name = from->key,
                                 .value = from->tombstone ? SPAN_EMPTY : from->ciphertext,
                                 .expires_unix_ms = from->expires_unix_ms };
    ENSURE(!is_internal || record.kind == KIT_KEY || record.kind == KIT_SECRET, FUTURE);
    TRY(copy(&kit->arena, &record.name));
    TRY(copy(&kit->arena, &record.value));
    return kit_add(kit, &record);
}

static RC collect_body(struct kit *kit, uint16_t version, struct reader body) {
    while (body.len > 0) {
        struct backup_record record = { 0 };
        TRY(backup_record_read(&body, version, &record));
        TRY(collect_record(kit, &record));
    }
    return OK;
}

static RC collect(const struct exit_backup *backup, const uint8_t *secret, struct kit *kit) {
    const struct backup_header *header = &backup->file.header;
    struct backup_position position = { 0 };
    AUTO(xaes_key_close) struct xaes_key key = { 0 };
    AUTO(arena_close) struct arena arena = { 0 };
    arena_init(&arena, CHUNK_ARENA_BYTES);
    TRY(backup_key_derive((struct span){ secret, KDF_MASTER_BYTES },
                          (struct span){ header->id, BACKUP_ID_BYTES }, &key));
    for (size_t i = 0; i < backup->file.count; i++) {
        struct backup_chunk chunk = { 0 };
        struct backup_hash hash = { 0 };
        TRY(read_chunk(backup, i, &arena, &chunk, &hash));
        ENSURE(secret_equal(hash.bytes, backup->hashes[i].bytes, BACKUP_HASH_BYTES), BAD_AUTH);
        uint8_t *plain = arena_take(&arena, chunk.body.len + 1);
        ENSURE(plain != NULL, NOMEM);
        TRY(backup_check_chunk(&key, header, &chunk, plain, &position));
        const size_t len = position.head.is_end ? 0 : chunk.body.len - BACKUP_SEAL_BYTES;
        TRY(collect_body(kit, header->version, (struct reader){ plain, len }));
    }
    kit->backup_unix_ms = position.head.unix_ms;
    kit->backup_hash = backup->hashes[0];
    return OK;
}

static RC derive_data_key(const uint8_t *secret, uint64_t namespace_id, struct xaes_key *out) {
    AUTO(kdf_app_close) struct kdf_app app = { 0 };
    uint8_t key[KDF_DATA_KEY_BYTES];
    TRY(kdf_app_init(&app, secret, namespace_id));
    TRY(kdf_data_key(&app, key));
    xaes_key_init(out, key);
    secret_wipe(key, sizeof(key));
    return OK;
}

/* Gives a collected record its final form. NOT_FOUND: it is a deleted secret. */
static RC decrypt_record(struct kit *kit, const uint8_t *secret, struct kit_record *record) {
    const uint64_t id = record->kind == KIT_VALUE ? kit->app_id : record_internal_id(kit->app_id);
    AUTO(xaes_key_close) struct xaes_key data_key = { 0 };
    uint8_t *plain = arena_take(&kit->arena, record->value.len);
    ENSURE(plain != NULL, NOMEM);
    TRY(derive_data_key(secret, id, &data_key));
    TRY(stored_value_decrypt(&(struct stored_value){ &data_key, id, record->name }, record->value,
                             plain));
    record->value = (struct span){ plain, record->value.len - STORED_VALUE_OVERHEAD_BYTES };
    if (record->kind == KIT_VALUE) {
        return OK;
    }
    record->name = (struct span){ record->name.ptr + 1, record->name.len - 1 };
    ENSURE(named_key_is_name(record->name), FUTURE);
    if (record->kind == KIT_KEY) {
        return key_record_read(record->value, &(struct key_record){ 0 });
    }
    struct secret_record stored = { 0 };
    TRY(secret_record_read(record->value, &stored));
    record->value = stored.value;
    return stored.is_deleted ? ERR(NOT_FOUND) : OK;
}

static int file_order_cb(const void *left, const void *right) {
    const struct kit_record *a = left;
    const struct kit_record *b = right;
    const int order = kit_record_compare(a, b);
    return order != 0 ? order : (a->added_idx > b->added_idx) - (a->added_idx < b->added_idx);
}

/* A key's last record wins. The backup's date decides expiry, because an offline machine's clock may be wrong. */
static RC keep_live(struct kit *kit, const uint8_t *secret) {
    const size_t count = kit->record_count;
    if (count > 0) {
        qsort(kit->records, count, sizeof(*kit->records), file_order_cb);
    }
    kit->record_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct kit_record record = kit->records[i];
        const bool is_replaced =
            i + 1 < count && kit_record_compare(&record, &kit->records[i + 1]) == 0;
        const bool has_expired =
            record.expires_unix_ms != 0 && record.expires_unix_ms <= kit->backup_unix_ms;
        if (is_replaced || has_expired || record.value.len == 0) {
            continue;
        }
        const struct rc rc = decrypt_record(kit, secret, &record);
        if (rc.err == E_OK) {
            kit->records[kit->record_count++] = record;
        } else if (rc.err != E_NOT_FOUND) {
            return rc;
        }
    }
    return OK;
}

enum ctl_exit exit_backup_copy(const struct exit_backup *backup, const struct kit_secrets *secrets,
                               uint32_t generation, struct kit *kit) {
    const char *path = backup->file.path;
    struct rc rc = collect(backup, secrets->at[generation], kit);
    rc = rc.err == E_OK ? keep_live(kit, secrets->at[0]) : rc;
    if (rc.err == E_FUTURE) {
        return EXIT_FAIL(
            OTHER, "%s has a record of a later release; use that release's novakmsctl.", path);
    }
    if (rc.err != E_OK && rc.err != E_NOMEM) {
        return EXIT_FAIL(OTHER, "%s is damaged: a chunk or a record is not authentic. " ADVICE,
                         path);
    }
    CTL_TRY(exit_must(rc));
    if (backup->file.header.is_unproven) {
        ctl_warn("warning: %s is unproven, so it may lack acknowledged writes.", path);
    }
    if (kit->record_count == 0) {
        ctl_warn("warning: %s has no record of this app. Check the app id.", path);
    }
    return CTL_DONE;
}
