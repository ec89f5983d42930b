/* SPDX-License-Identifier: Apache-2.0 */
#include "keys/shares.h"
#include "tool.h"
#include "vectors.h"

static const char recipients[] =
    "age1re47yj6d3qedtkzph2z0hla2n5j766297cr0qhnp2utg4kh4a5eqdjl8d5 Alice\n"
    "age1t3jexs6ex2umkucncqsev8xqcresx4x3qs4mk35vn7ncp8xnnu5stghtfv Bob\n"
    "age1gs56r05ykgv0c59k6cvmlgvm5k7m63rxjcm5fh6wzpxeqmyx9els89ffz7 Carol\n"
    "age12v6hnfy62dtsqph56v9t4guqcahpa8h8vtlgkq0x8anvga4d248q82mpsm Dave\n"
    "age1qwn47d4mrvmt3z4g9377jn9p5fmzt845upsj06qyew9jrkgpm5uq9u9g4d Erin\n";

/* A node that has the secret, and all shares of it; and one that wants it. */
struct world {
    struct custodians custodians;
    struct keys_ring *ring;
    struct keys_ring *collector;
    uint8_t secret[KDF_MASTER_BYTES];
    uint8_t hash[KEYS_HASH_BYTES];
    uint8_t shares[CUSTODIAN_COUNT_MAX][SHARE_KEY_BYTES];
    struct shares_given given;
};

static void read_custodians(struct span text, struct custodians *out) {
    struct status why = { 0 };
    struct rc rc = custodians_read(text, out, &why);
    assert_string_equal(why.text, "");
    assert_ok(rc);
}

static void make_shares(struct world *w) {
    for (uint32_t i = 0; i < w->custodians.count; i++) {
        assert_ok(shares_make(w->ring, w->hash, &w->custodians, i + 1, w->shares[i]));
    }
}

static void world_open(struct world *w, uint8_t first, struct span custodians) {
    *w = (struct world){ .secret = { first, 2, 3 } };
    read_custodians(custodians, &w->custodians);
    assert_ok(keys_ring_init(&w->ring));
    assert_ok(keys_ring_init(&w->collector));
    keys_ring_add(w->ring, w->secret, w->hash);
    make_shares(w);
}

static void world_open_3_of_5(struct world *w, uint8_t first) {
    char text[512];
    (void)snprintf(text, sizeof(text), "needed 3\n%s", recipients);
    world_open(w, first, span_str(text));
}

static void world_close(struct world *w) {
    keys_ring_close(&w->ring);
    keys_ring_close(&w->collector);
}

static bool give(struct world *w, uint32_t number, const uint8_t *share, uint32_t *wrong) {
    shares_give(&w->given, number, share);
    return shares_join(&w->given, w->custodians.needed, w->hash, w->collector, wrong);
}

static bool has_secret(const struct world *w) {
    uint8_t got[KDF_MASTER_BYTES];
    return keys_ring_copy(w->collector, w->hash, got) &&
           span_equal((struct span){ got, sizeof(got) },
                      (struct span){ w->secret, sizeof(w->secret) });
}

static void check_vector(const json_t *row) {
    struct bytes secret = vectors_hex(row, "secret");
    struct custodians custodians;
    read_custodians(vectors_text(row, "custodians"), &custodians);
    struct keys_ring *ring = NULL;
    uint8_t hash[KEYS_HASH_BYTES];
    assert_ok(keys_ring_init(&ring));
    keys_ring_add(ring, secret.ptr, hash);
    const json_t *shares = json_object_get(row, "shares");
    assert_int_equal(json_array_size(shares), custodians.count);
    for (uint32_t i = 0; i < custodians.count; i++) {
        uint8_t share[SHARE_KEY_BYTES];
        uint8_t want[SHARE_KEY_BYTES];
        assert_ok(shares_make(ring, hash, &custodians, i + 1, share));
        assert_ok(
            hex_decode(span_str(json_string_value(json_array_get(shares, i))), want, sizeof(want)));
        assert_memory_equal(share, want, sizeof(want));
    }
    keys_ring_close(&ring);
    free(secret.ptr);
}

/* Shares that custodians have must join with those that a later version makes. */
static void test_vectors(void **state) {
    (void)state;
    vectors_each("shares.json", check_vector);
}

/* Each three of five have the secret, whoever comes first; no two have it. */
static void test_any_three(void **state) {
    (void)state;
    struct world w;
    world_open_3_of_5(&w, 1);
    uint32_t sets = 0;
    for (uint32_t i = 0; i < 5 * 5 * 5; i++) {
        const uint32_t at[] = { i % 5, i / 5 % 5, i / 25 };
        if (at[0] == at[1] || at[0] == at[2] || at[1] == at[2]) {
            continue;
        }
        uint32_t wrong = 0;
        w.given = (struct shares_given){ 0 };
        assert_false(give(&w, at[0] + 1, w.shares[at[0]], &wrong));
        assert_false(give(&w, at[1] + 1, w.shares[at[1]], &wrong));
        assert_false(give(&w, at[1] + 1, w.shares[at[1]], &wrong)); /* Twice is not two. */
        assert_false(has_secret(&w));
        assert_true(give(&w, at[2] + 1, w.shares[at[2]], &wrong));
        assert_int_equal(wrong, 0);
        assert_true(has_secret(&w));
        keys_ring_drop(w.collector, w.hash);
        sets++;
    }
    assert_int_equal(sets, 60);
    world_close(&w);
}

/* Two wrong ones, one of them all zeros: the three others are found, and the two named. Who then gives his
 * right one is in no doubt any more. */
static void test_wrong_shares_are_named(void **state) {
    (void)state;
    struct world w;
    world_open_3_of_5(&w, 1);
    const uint8_t zero[SHARE_KEY_BYTES] = { 0 };
    uint8_t typo[SHARE_KEY_BYTES];
    memcpy(typo, w.shares[3], sizeof(typo));
    typo[31] ^= 1;
    uint32_t wrong = 0;
    assert_false(give(&w, 2, zero, &wrong));
    assert_false(give(&w, 1, w.shares[0], &wrong));
    assert_false(give(&w, 4, typo, &wrong));
    assert_false(give(&w, 5, w.shares[4], &wrong));
    assert_int_equal(wrong, 0); /* Nobody knows yet. */
    assert_true(give(&w, 3, w.shares[2], &wrong));
    assert_int_equal(wrong, 1U << 1 | 1U << 3);
    assert_true(has_secret(&w));
    assert_true(give(&w, 2, w.shares[1], &wrong));
    assert_int_equal(wrong, 1U << 3);
    world_close(&w);
}

/* Shares of another secret, those of another list of custodians, and numbers that nobody has. */
static void test_others_do_not_join(void **state) {
    (void)state;
    struct world w;
    struct world other;
    world_open_3_of_5(&w, 1);
    world_open_3_of_5(&other, 2);
    uint32_t wrong = 0;
    for (uint32_t i = 0; i < 5; i++) {
        assert_false(give(&w, i + 1, other.shares[i], &wrong));
    }
    w.given = (struct shares_given){ 0 };
    struct custodians four = w.custodians;
    four.count = 4;
    uint8_t old[SHARE_KEY_BYTES];
    assert_ok(shares_make(w.ring, w.hash, &four, 1, old));
    assert_false(give(&w, 1, old, &wrong));
    assert_false(give(&w, 2, w.shares[1], &wrong));
    assert_false(give(&w, 3, w.shares[2], &wrong));
    assert_false(give(&w, 0, w.shares[3], &wrong));
    assert_false(give(&w, CUSTODIAN_COUNT_MAX + 1, w.shares[3], &wrong));
    assert_false(give(&w, UINT32_MAX, w.shares[3], &wrong));
    assert_false(has_secret(&w));
    assert_err(shares_make(w.ring, other.hash, &w.custodians, 1, old), NOT_FOUND);
    world_close(&w);
    world_close(&other);
}

/* The longest search: 8 of 16, while all others are wrong. */
static void test_search(void **state) {
    (void)state;
    struct world w;
    json_t *rows = vectors_load("shares.json");
    world_open(&w, 1, vectors_text(json_array_get(rows, 2), "custodians"));
    vectors_close(rows);
    assert_int_equal(w.custodians.count, 16);
    w.custodians.needed = 8;
    make_shares(&w);
    const uint8_t zero[SHARE_KEY_BYTES] = { 0 };
    uint32_t wrong = 0;
    for (uint32_t number = 16; number > 1; number--) {
        assert_false(give(&w, number, number > 8 ? zero : w.shares[number - 1], &wrong));
    }
    assert_true(give(&w, 1, w.shares[0], &wrong));
    assert_int_equal(wrong, 0xff00);
    world_close(&w);
}

/* Without us, as the text beside a share says. */
static void test_gfcombine(void **state) {
    (void)state;
    struct world w;
    struct tool_place place;
    uint8_t got[KDF_MASTER_BYTES];
    world_open_3_of_5(&w, 1);
    tool_open(&place);
    tool_write(&place, "share.001", (struct span){ w.shares[0], SHARE_KEY_BYTES });
    tool_write(&place, "share.003", (struct span){ w.shares[2], SHARE_KEY_BYTES });
    tool_write(&place, "share.005", (struct span){ w.shares[4], SHARE_KEY_BYTES });
    assert_int_equal(TOOL_RUN(&place, "gfcombine", "share.001", "share.003", "share.005"), 0);
    assert_int_equal(tool_read(&place, "share", got, sizeof(got)), sizeof(got));
    assert_memory_equal(got, w.secret, sizeof(got));
    tool_close(&place);
    world_close(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_vectors),
        cmocka_unit_test(test_any_three),
        cmocka_unit_test(test_wrong_shares_are_named),
        cmocka_unit_test(test_others_do_not_join),
        cmocka_unit_test(test_search),
        cmocka_unit_test(test_gfcombine),
    };
    return cmocka_run_group_tests_name("shares", tests, NULL, NULL);
}
