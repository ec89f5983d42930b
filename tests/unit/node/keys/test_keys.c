/* SPDX-License-Identifier: Apache-2.0 */
/* The master secrets of a node, and the keys that a worker derives from one of them. */
#define _GNU_SOURCE
#include <pthread.h>

#include "keys/apps.h"
#include "keys/wallets.h"
#include "test.h"
#include "vectors.h"

/* ---- Locked memory, as the room takes it ---- */

static struct secret last; /* What it took last. */
static int open_count;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
 * The linker gives these names. */
RC __real_secret_init(struct secret *s, size_t len);
void __real_secret_close(struct secret *s);
RC __wrap_secret_init(struct secret *s, size_t len);
void __wrap_secret_close(struct secret *s);

RC __wrap_secret_init(struct secret *s, size_t len) {
    TRY(__real_secret_init(s, len));
    last = *s;
    open_count++;
    return OK;
}

void __wrap_secret_close(struct secret *s) {
    open_count -= s->ptr == NULL ? 0 : 1;
    __real_secret_close(s);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */

static bool is_in_memory(const uint8_t secret[static KDF_MASTER_BYTES]) {
    return memmem(last.ptr, last.len, secret, KDF_MASTER_BYTES) != NULL;
}

/* ---- The ring ---- */

static const uint8_t one[KDF_MASTER_BYTES] = { 1, 2, 3 };
static const uint8_t two[KDF_MASTER_BYTES] = { 4, 5, 6 };

/* The hash is the one that stands on chain. */
static void test_hash(void **state) {
    (void)state;
    struct keys_ring *ring = NULL;
    assert_ok(keys_ring_init(&ring));
    json_t *cases = vectors_load_list("kdf.json", "special");
    size_t i = 0;
    json_t *row = NULL;
    json_array_foreach(cases, i, row) {
        struct bytes secret = vectors_hex(row, "master_secret");
        struct bytes want = vectors_hex(row, "hash");
        uint8_t hash[KEYS_HASH_BYTES];
        keys_ring_add(ring, secret.ptr, hash);
        assert_memory_equal(hash, want.ptr, sizeof(hash));
        free(secret.ptr);
        free(want.ptr);
    }
    assert_int_equal(i, 3);
    vectors_close(cases);
    keys_ring_close(&ring);
}

/* Wiped when it was dropped as often as added, and not before; another one stays. */
static void test_count(void **state) {
    (void)state;
    struct keys_ring *ring = NULL;
    uint8_t hashes[2][KEYS_HASH_BYTES];
    uint8_t again[KEYS_HASH_BYTES];
    uint8_t got[KDF_MASTER_BYTES];
    assert_ok(keys_ring_init(&ring));
    keys_ring_add(ring, one, hashes[0]);
    keys_ring_add(ring, two, hashes[1]);
    keys_ring_add(ring, one, again);
    assert_memory_equal(again, hashes[0], sizeof(again));
    keys_ring_drop(ring, hashes[0]);
    assert_true(keys_ring_copy(ring, hashes[0], got));
    assert_memory_equal(got, one, sizeof(got));
    assert_true(is_in_memory(one));
    keys_ring_drop(ring, hashes[0]);
    assert_false(keys_ring_copy(ring, hashes[0], got));
    assert_false(is_in_memory(one));
    assert_true(keys_ring_copy(ring, hashes[1], got));
    assert_memory_equal(got, two, sizeof(got));
    keys_ring_close(&ring);
    keys_ring_close(&ring);
    assert_null(ring);
    assert_int_equal(open_count, 0);
}

static void test_derive(void **state) {
    (void)state;
    static const uint8_t unknown[KEYS_HASH_BYTES];
    const struct kdf_input input = { SPAN_LIT("p"), SPAN_EMPTY };
    struct keys_ring *ring = NULL;
    struct kdf_app app;
    uint8_t hash[KEYS_HASH_BYTES];
    uint8_t want[32];
    uint8_t got[32];
    assert_ok(keys_ring_init(&ring));
    assert_err(keys_ring_derive(ring, unknown, 7, &app), NOT_FOUND); /* Nor is a free place one. */
    keys_ring_add(ring, one, hash);
    assert_err(keys_ring_derive(ring, unknown, 7, &app), NOT_FOUND);
    assert_ok(kdf_app_init(&app, one, 7));
    assert_ok(kdf_derive(&app, KDF_NOVA_V1, &input, want, sizeof(want)));
    kdf_app_close(&app);
    assert_ok(keys_ring_derive(ring, hash, 7, &app));
    assert_ok(kdf_derive(&app, KDF_NOVA_V1, &input, got, sizeof(got)));
    kdf_app_close(&app);
    assert_memory_equal(got, want, sizeof(got));
    keys_ring_close(&ring);
}

/* As many as there is room for, again and again. */
static void test_full(void **state) {
    (void)state;
    struct keys_ring *ring = NULL;
    uint8_t hashes[KEYS_RING_COUNT_MAX][KEYS_HASH_BYTES];
    uint8_t got[KDF_MASTER_BYTES];
    assert_ok(keys_ring_init(&ring));
    for (uint8_t round = 0; round < 3; round++) {
        for (uint8_t i = 0; i < KEYS_RING_COUNT_MAX; i++) {
            keys_ring_add(ring, (const uint8_t[KDF_MASTER_BYTES]){ i, round }, hashes[i]);
        }
        for (uint8_t i = 0; i < KEYS_RING_COUNT_MAX; i++) {
            assert_true(keys_ring_copy(ring, hashes[i], got));
            assert_int_equal(got[0], i);
            keys_ring_drop(ring, hashes[i]);
        }
    }
    keys_ring_close(&ring);
}

/* Another thread adds and drops what a first one uses and holds itself. */
static void *add_and_drop(void *arg) {
    uint8_t hash[KEYS_HASH_BYTES];
    for (unsigned i = 0; i < 2000; i++) {
        keys_ring_add(arg, i % 2 == 0 ? one : two, hash);
        keys_ring_drop(arg, hash);
    }
    return NULL;
}

static void test_threads(void **state) {
    (void)state;
    struct keys_ring *ring = NULL;
    uint8_t hash[KEYS_HASH_BYTES];
    uint8_t got[KDF_MASTER_BYTES];
    pthread_t thread = { 0 };
    assert_ok(keys_ring_init(&ring));
    keys_ring_add(ring, one, hash);
    assert_int_equal(pthread_create(&thread, NULL, add_and_drop, ring), 0);
    for (unsigned i = 0; i < 2000; i++) {
        assert_true(keys_ring_copy(ring, hash, got));
        assert_memory_equal(got, one, sizeof(got));
    }
    assert_int_equal(pthread_join(thread, NULL), 0);
    keys_ring_close(&ring);
}

/* ---- Apps ---- */

static void derive(struct keys_apps *keys, uint64_t app_id, uint8_t out[static 32]) {
    const struct keys_app *app = NULL;
    const struct kdf_input input = { SPAN_LIT("p"), SPAN_EMPTY };
    assert_ok(keys_apps_get(keys, app_id, &app));
    assert_ok(kdf_derive(&app->derive, KDF_NOVA_V1, &input, out, 32));
}

/* Every order of use, with fewer places than apps, gives each app its own key. */
static void test_apps_with_eviction(void **state) {
    (void)state;
    static const uint8_t secret[KDF_MASTER_BYTES] = { 9 };
    struct keys_ring *ring = NULL;
    uint8_t hash[KEYS_HASH_BYTES];
    assert_ok(keys_ring_init(&ring));
    keys_ring_add(ring, secret, hash);
    uint8_t want[8][32];
    for (uint32_t app = 0; app < 8; app++) {
        struct kdf_app kdf;
        const struct kdf_input input = { SPAN_LIT("p"), SPAN_EMPTY };
        assert_ok(keys_ring_derive(ring, hash, app + 1, &kdf));
        assert_ok(kdf_derive(&kdf, KDF_NOVA_V1, &input, want[app], 32));
        kdf_app_close(&kdf);
    }
    for (uint32_t places = 1; places <= 9; places++) {
        struct keys_apps *keys = NULL;
        assert_ok(keys_apps_init(&keys, ring, places));
        keys_apps_use(keys, hash);
        uint32_t at = 1;
        for (unsigned i = 0; i < 500; i++) {
            at = at * 1103515245U + 12345U;
            uint32_t app = (at >> 16) % 8;
            uint8_t got[32];
            derive(keys, app + 1, got);
            assert_memory_equal(got, want[app], 32);
            if (i == 250) {
                keys_apps_forget(keys);
            }
        }
        keys_apps_close(&keys);
        keys_apps_close(&keys);
    }
    struct keys_apps *keys = NULL;
    assert_err(keys_apps_init(&keys, ring, 0), BAD_CONFIG);
    assert_err(keys_apps_init(&keys, ring, KEYS_APP_COUNT_MAX + 1), BAD_CONFIG);
    keys_ring_close(&ring);
}

/* Where little memory can be locked there is room for some. */
static void test_apps_fit(void **state) {
    (void)state;
    assert_int_equal(keys_apps_fit(SIZE_MAX, 256), 256);
    assert_true(keys_apps_fit(0, 256) > 0);
    assert_int_equal(keys_apps_fit(0, 256), keys_apps_fit(2 * 4096 - 1, 256)); /* A page. */
    assert_true(keys_apps_fit(2 * 4096, 256) > keys_apps_fit(4096, 256));
    assert_int_equal(keys_apps_fit(4096, 1), 1);
}

/* Without a master secret there are no keys; with another one, others. */
static void test_apps_change_the_secret(void **state) {
    (void)state;
    static const uint8_t none[KEYS_HASH_BYTES];
    uint8_t hashes[2][KEYS_HASH_BYTES];
    struct keys_ring *ring = NULL;
    struct keys_apps *keys = NULL;
    const struct keys_app *app = NULL;
    assert_ok(keys_ring_init(&ring));
    keys_ring_add(ring, (const uint8_t[KDF_MASTER_BYTES]){ 1 }, hashes[0]);
    keys_ring_add(ring, (const uint8_t[KDF_MASTER_BYTES]){ 2 }, hashes[1]);
    assert_ok(keys_apps_init(&keys, ring, 2));
    assert_err(keys_apps_get(keys, 7, &app), UNAVAILABLE);
    uint8_t got[3][32];
    keys_apps_use(keys, hashes[0]);
    derive(keys, 7, got[0]);
    keys_apps_use(keys, hashes[1]);
    derive(keys, 7, got[1]);
    keys_apps_use(keys, hashes[0]);
    derive(keys, 7, got[2]);
    assert_memory_equal(got[0], got[2], 32);
    assert_memory_not_equal(got[0], got[1], 32);
    keys_ring_drop(ring, hashes[1]);
    keys_apps_use(keys, hashes[1]);
    assert_err(keys_apps_get(keys, 7, &app), NOT_FOUND);
    keys_apps_use(keys, none);
    assert_err(keys_apps_get(keys, 7, &app), UNAVAILABLE);
    keys_apps_close(&keys);
    keys_ring_close(&ring);
}

/* The SHA-256 of "abc" begins with ba7816bf8f01cfea (FIPS 180-2, B.1). */
static void test_conflict_name(void **state) {
    (void)state;
    const struct span key = SPAN_LIT("wallet/eth/app/main/address");
    const struct span want = SPAN_LIT("wallet/eth/conflict/ba7816bf8f01cfea/main/address");
    uint8_t bytes[64];
    struct writer out = { bytes, 0, want.len - 1 };
    assert_err(keys_wallet_conflict_name(key, SPAN_LIT("abc"), &out), TOO_BIG);
    assert_err(keys_wallet_conflict_name(SPAN_LIT("wallet/x"), SPAN_LIT("abc"), &out), INVALID);
    out.bytes = want.len;
    assert_ok(keys_wallet_conflict_name(key, SPAN_LIT("abc"), &out));
    assert_true(span_equal(writer_span(&out), want));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_hash),          cmocka_unit_test(test_count),
        cmocka_unit_test(test_derive),        cmocka_unit_test(test_full),
        cmocka_unit_test(test_threads),       cmocka_unit_test(test_apps_with_eviction),
        cmocka_unit_test(test_apps_fit),      cmocka_unit_test(test_apps_change_the_secret),
        cmocka_unit_test(test_conflict_name),
    };
    return cmocka_run_group_tests_name("keys", tests, NULL, NULL);
}
