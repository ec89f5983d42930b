/* SPDX-License-Identifier: Apache-2.0 */
/* Who lives of those that the registry lists, and who is followed. */
#include "registry/living.h"
#include "test.h"

static struct wallet wallet_of(uint32_t n) {
    struct wallet w = { { 0 } };
    memcpy(w.bytes, &n, sizeof(n));
    return w;
}

/* Heard first, then the latest registered; the others come in turn. */
static void test_choice(void **state) {
    (void)state;
    enum { COUNT = REGISTRY_MEMBER_COUNT_MAX + 50 };
    static struct auth_instance instances[COUNT];
    static const struct auth_instance *listed[COUNT];
    static struct registry_members members;
    static struct registry_members others;
    bool is_heard[COUNT] = { [3] = true };
    for (uint64_t i = 0; i < COUNT; i++) {
        instances[i] = (struct auth_instance){ .id = i, .registered_unix_s = 1000 + i / 2 };
        listed[i] = &instances[i];
    }
    const struct registry_listing listing = { .at = listed, .count = COUNT };
    assert_ok(registry_choose(&listing, is_heard, &members));
    assert_int_equal(members.count, REGISTRY_MEMBER_COUNT_MAX);
    assert_int_equal(members.listed_count, COUNT);
    assert_int_equal(members.at[0].id, 3);
    assert_int_equal(members.at[1].id, 51);
    registry_choose_others(&listing, &members, 0, &others);
    assert_int_equal(others.count, REGISTRY_PROBE_COUNT);
    assert_int_equal(others.at[3].id, 4); /* 3 is followed. */
    registry_choose_others(&listing, &members, 1, &others);
    assert_int_equal(others.count, 50 - REGISTRY_PROBE_COUNT);
    assert_int_equal(others.at[others.count - 1].id, 50);
    const struct registry_listing few = { .at = listed, .count = 2 };
    assert_ok(registry_choose(&few, NULL, &members));
    registry_choose_others(&few, &members, 7, &others);
    assert_int_equal(others.count, 0);
}

static void test_silent(void **state) {
    (void)state;
    struct registry_living living;
    const uint8_t key[SIPHASH_KEY_BYTES] = { 1 };
    const struct auth_instance instances[] = {
        { .id = 1, .wallet = { { 1 } }, .registered_unix_s = 100 },
        { .id = 2, .wallet = { { 2 } }, .registered_unix_s = 100 },
        { .id = 3, .wallet = { { 3 } }, .registered_unix_s = 2000 },
    };
    const struct auth_instance *const listed[] = { &instances[0], &instances[1], &instances[2] };
    const struct registry_listing listing = { .at = listed, .count = 3 };
    struct registry_silent silent;
    assert_ok(registry_living_init(&living, key, 1000));
    registry_living_hear(&living, &instances[0].wallet, 2000);
    uint64_t now_ms = 1000 + REGISTRY_SILENT_MS;
    registry_living_find_silent(&living, &listing, now_ms - 1, 2000000, &silent);
    assert_int_equal(silent.count, 0); /* Nobody has listened for long enough. */
    registry_living_find_silent(&living, &listing, now_ms, 2000000, &silent);
    assert_int_equal(silent.count, 1); /* 3 is just starting. */
    assert_int_equal(silent.at[0].id, 2);
    registry_living_find_silent(&living, &listing, now_ms + 1000, 2000000 + REGISTRY_SILENT_MS,
                                &silent);
    assert_int_equal(silent.count, 3);
    registry_living_hear(&living, &instances[1].wallet, now_ms);
    assert_true(registry_living_is_heard(&living, &instances[1].wallet, now_ms));
    for (uint32_t i = 0; i < 2 * REGISTRY_MEMBER_COUNT_MAX; i++) { /* The oldest make room. */
        const struct wallet wallet = wallet_of(1000 + i);
        registry_living_hear(&living, &wallet, now_ms);
    }
    assert_false(registry_living_is_heard(&living, &instances[1].wallet, now_ms));
    registry_living_close(&living);
    registry_living_close(&living);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_silent),
        cmocka_unit_test(test_choice),
    };
    return cmocka_run_group_tests_name("registry_living", tests, NULL, NULL);
}
