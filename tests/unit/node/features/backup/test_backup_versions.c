/* SPDX-License-Identifier: Apache-2.0 */
/* Files that earlier releases wrote are read for good: tests/vectors/backup-N is of version N, made with a
 * master secret of 32 bytes 0x42. */
#include "checkout.h"
#include "features/backup/restorer.h"
#include "formats/backup_file.h"
#include "keys/apps.h"
#include "keys/backup.h"
#include "state/seal.h"
#include "store_fixture.h"

#define APP_ID 1001

static struct keys_ring *ring;
static uint8_t hash[KEYS_HASH_BYTES];

static void bring_back(const struct backup_file *file, struct store *s, struct backup_head *end) {
    static const struct backup_wanted all = { .is_all = true };
    const struct backup_header *header = &file->header;
    const struct store_cfg limits = fixture_cfg(1);
    struct xaes_key key;
    struct backup_chunk chunk;
    struct backup_opened opened;
    struct backup_restorer *restorer = NULL;
    struct status why;
    struct arena arena;
    arena_init(&arena, 1 << 20);
    assert_ok(keys_backup(ring, hash, (struct span){ header->id, sizeof(header->id) }, &key));
    assert_ok(backup_file_read(file, file->count - 1, &arena, &chunk, &why));
    assert_ok(backup_head_open(&key, header, chunk.head, end));
    const struct backup_restorer_cfg cfg = { .limits = &limits, .header = header, .end = end };
    const struct backup_step step = { &all, end->unix_ms };
    assert_ok(backup_restorer_init(&restorer, &cfg));
    while (backup_restorer_left(restorer) > 0) {
        size_t idx = (size_t)backup_restorer_left(restorer) - 1;
        assert_ok(backup_file_read(file, idx, &arena, &chunk, &why));
        assert_ok(backup_open(&key, header, &chunk, &arena, &opened));
        assert_ok(backup_restorer_stage(restorer, &opened, &step, &why));
    }
    while (backup_restorer_phase(restorer) != BACKUP_APPLIED) {
        if (backup_restorer_phase(restorer) == BACKUP_CHECKED) {
            backup_restorer_commit(restorer, STORE_STAMP_NONE);
        }
        assert_ok(backup_restorer_step(restorer, s, &step, &why));
    }
    backup_restorer_close(&restorer);
    arena_close(&arena);
}

static void assert_plain(const struct store *s, const char *name, uint64_t now, const char *want) {
    uint8_t plain[64];
    struct store_record record;
    struct keys_apps *apps = NULL;
    const struct keys_app *keys = NULL;
    assert_ok(keys_apps_init(&apps, ring, 1));
    keys_apps_use(apps, hash);
    assert_ok(keys_apps_get(apps, APP_ID, &keys));
    assert_ok(store_get(s, APP_ID, span_str(name), now, &record));
    const struct store_remote ciphertext = { .app_id = APP_ID,
                                             .key = record.key,
                                             .ciphertext = record.ciphertext };
    assert_true(state_seal_is_good(&keys->seal, &ciphertext, plain));
    assert_int_equal(record.ciphertext.len, strlen(want) + STATE_SEAL_BYTES);
    assert_memory_equal(plain, want, strlen(want));
    keys_apps_close(&apps);
}

static void test_version_1(void **state) {
    (void)state;
    struct backup_file file;
    struct backup_head end;
    struct store_record record;
    struct status why;
    struct store *s = fixture_open(1);
    assert_ok(backup_file_open(&file, checkout_path("tests/vectors", "backup-1"), &why));
    assert_true(file.is_whole);
    assert_memory_equal(file.header.secret_hash, hash, sizeof(hash));
    bring_back(&file, s, &end);
    assert_int_equal(end.app_count, 1);
    assert_int_equal(end.record_count, 2);
    assert_plain(s, "wallet", end.unix_ms, "a value of version 1");
    assert_plain(s, "short", end.unix_ms, "a day");
    assert_err(store_get(s, APP_ID, SPAN_LIT("short"), end.unix_ms + 86400000, &record), NOT_FOUND);
    assert_err(store_get(s, APP_ID, SPAN_LIT("gone"), end.unix_ms, &record), NOT_FOUND);
    backup_file_close(&file);
    store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = { cmocka_unit_test(test_version_1) };
    uint8_t secret[KDF_MASTER_BYTES];
    memset(secret, 0x42, sizeof(secret));
    assert_ok(keys_ring_init(&ring));
    keys_ring_add(ring, secret, hash);
    return cmocka_run_group_tests_name("backup_versions", tests, NULL, NULL);
}
