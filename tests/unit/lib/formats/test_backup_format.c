/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes of headers and records in both versions of the backup format. */
#include "formats/backup.h"
#include "formats/backup_hash.h"
#include "store/stamp.h"
#include "test.h"

static void test_headers(void **state) {
    (void)state;
    struct backup_header header = { .version = BACKUP_VERSION_2,
                                    .id = { 1, 2 },
                                    .secret_hash = { 3 },
                                    .history = { 4 },
                                    .is_unproven = true };
    struct backup_header got;
    struct status why;
    uint8_t bytes[BACKUP_HEADER_BYTES_MAX];
    struct span encoded = backup_header_write(&header, bytes);
    assert_int_equal(encoded.len, 97);
    assert_ok(backup_header_read(encoded, &got, &why));
    assert_memory_equal(got.id, header.id, sizeof(got.id));
    assert_memory_equal(got.secret_hash, header.secret_hash, sizeof(got.secret_hash));
    assert_memory_equal(got.history, header.history, sizeof(got.history));
    assert_true(got.is_unproven);
    assert_err(backup_header_read((struct span){ bytes, 96 }, &got, &why), MALFORMED);
    bytes[96] = 2;
    assert_err(backup_header_read(encoded, &got, &why), MALFORMED);

    header.version = BACKUP_VERSION_1;
    encoded = backup_header_write(&header, bytes);
    assert_int_equal(encoded.len, 80);
    assert_ok(backup_header_read((struct span){ bytes, sizeof(bytes) }, &got, &why));
    assert_int_equal(got.history[0], 0);
    assert_false(got.is_unproven);
    assert_err(backup_header_read((struct span){ bytes, 79 }, &got, &why), MALFORMED);
    bytes[15] = 3;
    assert_err(backup_header_read(encoded, &got, &why), MALFORMED);
    assert_string_equal(why.text, "has version 3, and this program reads versions 1 and 2");
    assert_err(backup_header_read(SPAN_LIT("some other text file"), &got, &why), MALFORMED);
    assert_string_equal(why.text, "is not a backup of Nova KMS");
}

static void test_heads_authenticate_the_header(void **state) {
    (void)state;
    const struct backup_header header = { .version = BACKUP_VERSION_2, .is_unproven = true };
    struct backup_header changed[] = { header, header, header };
    struct backup_head head = { 0 };
    struct xaes_key key;
    uint8_t ciphertext[BACKUP_HEAD_BYTES];
    const struct span span = { ciphertext, sizeof(ciphertext) };
    changed[0].version = BACKUP_VERSION_1;
    changed[1].history[15] = 1;
    changed[2].is_unproven = false;
    xaes_key_init(&key, (const uint8_t[XAES_KEY_BYTES]){ 7 });
    assert_ok(backup_head_seal(&key, &header, &head, ciphertext));
    assert_ok(backup_head_open(&key, &header, span, &head));
    for (size_t i = 0; i < TEST_ROWS(changed); i++) {
        assert_err(backup_head_open(&key, &changed[i], span, &head), BAD_AUTH);
    }
    xaes_key_close(&key);
}

static void test_records(void **state) {
    (void)state;
    const struct span expected = SPAN_LIT("\0\1"
                                          "\0\0\0\2"
                                          "\0\0\0\0\0\0\0\7"
                                          "\0\0\0\0\0\0\0\5"
                                          "\2"
                                          "\0\0\0\0\0\3\0\1"
                                          "WWWWWWWWWWWWWWW\0"
                                          "\0\0\0\0\0\2\0\0"
                                          "RRRRRRRRRRRRRRR\0"
                                          "kvv");
    const struct backup_record record = { .app_id = 7,
                                          .key = SPAN_LIT("k"),
                                          .ciphertext = SPAN_LIT("vv"),
                                          .stamp = { 0x30001, "WWWWWWWWWWWWWWW" },
                                          .replaced = { 0x20000, "RRRRRRRRRRRRRRR" },
                                          .ttl_ms = 5 };
    struct backup_record got;
    uint8_t bytes[BACKUP_RECORD_BYTES_MAX + 3];
    struct writer w = { bytes, 0, sizeof(bytes) - 1 };
    assert_err(backup_record_write(&w, BACKUP_VERSION_2, &record), TOO_BIG);
    w.bytes++;
    assert_ok(backup_record_write(&w, BACKUP_VERSION_2, &record));
    assert_true(span_equal(writer_span(&w), expected));
    for (size_t len = 0; len < w.len; len++) {
        assert_err(backup_record_read(&(struct reader){ bytes, len }, BACKUP_VERSION_2, &got),
                   TRUNCATED);
    }
    assert_ok(backup_record_read(&(struct reader){ bytes, w.len }, BACKUP_VERSION_2, &got));
    assert_int_equal(store_stamp_compare(&got.stamp, &record.stamp), 0);
    assert_int_equal(store_stamp_compare(&got.replaced, &record.replaced), 0);
    assert_int_equal(got.ttl_ms, 5);
    assert_int_equal(got.expires_unix_ms, 8);
    assert_false(got.tombstone);
    bytes[22] = 4;
    assert_err(backup_record_read(&(struct reader){ bytes, w.len }, BACKUP_VERSION_2, &got),
               MALFORMED);
}

static struct backup_hash hash_of(const struct backup_header *header, const char *end,
                                  const char *const *parts) {
    struct backup_hash hash;
    assert_ok(backup_hash_begin(&hash, header, span_str(end)));
    for (; parts[0] != NULL; parts += 2) {
        const struct backup_chunk chunk = { span_str(parts[0]), span_str(parts[1]) };
        assert_ok(backup_hash_add(&hash, &chunk));
    }
    return hash;
}

static void test_the_hash_binds_everything(void **state) {
    (void)state;
    const struct backup_header v1 = { .version = BACKUP_VERSION_1 };
    const struct backup_header v2 = { .version = BACKUP_VERSION_2 };
    const struct backup_header unproven = { .version = BACKUP_VERSION_2, .is_unproven = true };
    const char *const whole[] = { "h1", "b1", "h0", "b0", NULL };
    const struct backup_hash hashes[] = {
        hash_of(&v2, "end", whole),
        hash_of(&v1, "end", whole),
        hash_of(&unproven, "end", whole),
        hash_of(&v2, "End", whole),
        hash_of(&v2, "end", (const char *[]){ "h1", "b1", "H0", "b0", NULL }),
        hash_of(&v2, "end", (const char *[]){ "h1", "B1", "h0", "b0", NULL }),
        hash_of(&v2, "end", (const char *[]){ "h1b", "1", "h0", "b0", NULL }),
        hash_of(&v2, "end", (const char *[]){ "h0", "b0", "h1", "b1", NULL }),
        hash_of(&v2, "end", (const char *[]){ "h1", "b1", NULL }),
        hash_of(&v2, "end", (const char *[]){ "h1", "", "h0", "b0", NULL }),
        hash_of(&v2, "end", (const char *[]){ "h1", "b1", "h1", "b1", "h0", "b0", NULL }),
    };
    for (size_t i = 0; i < sizeof(hashes) / sizeof(hashes[0]); i++) {
        for (size_t k = 0; k < i; k++) {
            assert_memory_not_equal(hashes[i].bytes, hashes[k].bytes, BACKUP_HASH_BYTES);
        }
    }
    const struct backup_hash salvaged =
        hash_of(&v2, "end", (const char *[]){ "end", "", "h1", "b1", "h0", "b0", NULL });
    assert_memory_equal(salvaged.bytes, hashes[0].bytes, BACKUP_HASH_BYTES);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_headers),
        cmocka_unit_test(test_heads_authenticate_the_header),
        cmocka_unit_test(test_records),
        cmocka_unit_test(test_the_hash_binds_everything),
    };
    return cmocka_run_group_tests_name("backup_format", tests, NULL, NULL);
}
