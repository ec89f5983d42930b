/* SPDX-License-Identifier: Apache-2.0 */
/* The strict rule: which entries form the line, and what a strict node accepts, awaits and lets custodians void. */
#include "nodes.h"

#define WRONG 99 /* A secret that no node gets. */

static const struct rotation_review no_review;

static void add_entry(size_t secret, size_t parent) {
    assert_ok(generation_wrap((uint32_t)chain.count + 1, secrets[secret], secrets[parent],
                              &chain.at[chain.count]));
    chain.count++;
}

static struct rotation_review review_of(uint32_t last_entry, size_t detached) {
    struct rotation_review review = { .last_entry = last_entry, .detached_count = detached != 0 };
    memcpy(review.detached[0], hashes[detached], GENERATION_HASH_BYTES);
    return review;
}

static void start_strict(struct node *node, size_t pin, struct rotation_review review) {
    start(node);
    rotation_pin(&node->r, hashes[pin]);
    rotation_set_strict(&node->r, &review);
    node->r.fresh_until_ms = 1;
    rotation_note_chain(&node->r, &chain);
}

/* Both custodians submit shares, and confirm the node's newest generation. */
static RC give(struct node *node, size_t secret) {
    const uint32_t confirmed[] = { rotation_newest(&node->r), rotation_newest(&node->r) };
    const struct rotation_shares shares = { 2, 2, 3, confirmed, &lineage };
    uint8_t copy[GENERATION_SECRET_BYTES];
    memcpy(copy, secrets[secret], sizeof(copy));
    return rotation_take_shares(&node->r, &shares, copy);
}

static bool has_authority(const struct node *node) {
    struct adoption_standing standing;
    rotation_standing(&node->r, 0, &standing);
    assert_int_equal(standing.is_current, standing.has_authority);
    return standing.has_authority;
}

static void count(struct node *node, const struct rotation_report *member) {
    struct rotation_census census = { 0 };
    rotation_count_member(&node->r, member, &census);
    rotation_note_census(&node->r, &census);
}

static struct row {
    const char *name;
    const char *entries; /* For each, the digits of its secret and its parent, and a space. */
    size_t pin;
    uint32_t reviewed;
    size_t detached;
    const char *roles; /* For each entry: L on the line, D detached, or a dot. */
} rows[] = {
    { "no_entry", "", 0, 0, 0, "" },
    { "first_children", "10 20 32 41 51 ", 0, 0, 0, "L..L." },
    { "foreign_parent", "19 20 ", 0, 0, 0, ".L" },
    { "repeated_root", "10 01 20 31 ", 0, 0, 0, "L..L" },
    { "child_before_parent", "21 10 31 ", 0, 0, 0, ".LL" },
    { "reviewed", "10 20 30 ", 0, 1, 0, ".L." },
    { "reviewed_beyond_the_chain", "10 ", 0, GENERATION_MAX, 0, "." },
    { "pin_selects", "10 20 32 41 53 ", 3, 0, 0, ".LL.L" },
    { "pin_and_reviewed", "10 21 31 ", 1, 2, 0, "L.L" },
    { "pin_not_on_chain", "10 27 ", 7, 0, 1, ".." },
    { "pin_of_another_root", "19 21 30 ", 1, 0, 0, "..." },
    { "detached_with_ancestors", "10 21 32 41 53 ", 4, 0, 3, "LDDL." },
    { "detached_after_the_pin", "10 20 ", 1, 2, 2, "L." },
    { "detached_of_another_root", "19 20 ", 2, 0, 1, ".L" },
};

static void check_line(void **state) {
    static const uint8_t no_pin[GENERATION_HASH_BYTES];
    const struct row *row = *state;
    const struct rotation_review review = review_of(row->reviewed, row->detached);
    struct rotation_line line;
    char roles[GENERATION_MAX + 1] = "";
    (void)setup(NULL);
    for (const char *at = row->entries; *at != '\0'; at += 3) {
        add_entry((size_t)(at[0] - '0'), (size_t)(at[1] - '0'));
    }
    rotation_line_trace(&chain, hashes[0], row->pin == 0 ? no_pin : hashes[row->pin], &review,
                        &line);
    for (size_t i = 0; i < chain.count; i++) {
        roles[i] = ".LD"[line.roles[i + 1]];
    }
    assert_string_equal(roles, row->roles);
    const char *last = strrchr(roles, 'L');
    assert_int_equal(line.last, last == NULL ? 0 : last - roles + 1);
}

static void test_a_second_child_is_refused_and_blocks_nothing(void **state) {
    (void)state;
    start_strict(&b, 0, no_review);
    rotate(&b, 1);
    add_entry(2, 0);
    rotation_note_chain(&b.r, &chain);
    assert_true(has_authority(&b));
    assert_false(rotation_lacks_any(&b.r) || rotation_is_behind(&b.r));
    rotate(&b, 3);
    assert_err(give(&b, 2), DENIED);

    /* Neither the owner nor a member of another build leads a joiner there. */
    rotation_note_chain(&a.r, &chain);
    assert_ok(give(&a, 2));
    assert_ok(rotation_skip(&a.r, 1, hashes[1], &why));
    assert_ok(rotation_skip(&a.r, 3, hashes[3], &why));
    start_strict(&b, 0, no_review);
    assert_err(rotation_skip(&b.r, 1, hashes[1], &why), INVALID);
    ask(&b, &a);
    assert_err(rotation_take(&b.r, &report, secrets[2]), DENIED);
    assert_err(give(&b, 2), DENIED);
    assert_false(b.has[2] || b.r.own.is_complete || b.r.own.is_skipped[1]);
    assert_int_equal(rotation_first_missing(&b.r), 1);
}

static void test_an_unused_secret_off_the_line_is_wiped(void **state) {
    (void)state;
    start_strict(&b, 0, no_review);
    add_entry(1, 0);
    add_entry(2, 0);
    rotation_note_chain(&a.r, &chain);
    assert_ok(give(&a, 2));
    ask(&b, &a);
    assert_true(b.has[2]);
    chain.count = 1;
    rotation_note_chain(&b.r, &chain);
    assert_false(b.has[2]);
}

static void test_a_declaration_permits_everything_but_a_rotation(void **state) {
    (void)state;
    add_entry(WRONG, 0);
    add_entry(2, 0);
    start_strict(&a, 0, no_review);
    assert_ok(give(&a, 0));
    assert_false(a.r.own.is_complete || has_authority(&a));
    a.r.served_count = chain.count;
    assert_true(rotation_is_behind(&a.r));
    assert_err(rotation_declare_final(&a.r, hashes[0], 0, &why), INVALID);
    assert_err(rotation_declare_final(&a.r, hashes[0], 1, &why), INVALID);
    assert_err(rotation_declare_final(&a.r, hashes[0], 3, &why), INVALID);
    assert_err(rotation_declare_final(&a.r, hashes[2], 2, &why), INVALID);
    assert_ok(rotation_declare_final(&a.r, hashes[0], 2, &why));
    assert_true(a.r.own.is_complete && has_authority(&a));
    assert_false(rotation_is_behind(&a.r));
    assert_err(rotation_prepare(&a.r, 3, secrets[3], &why), INVALID);

    start_strict(&b, 0, no_review);
    ask(&b, &a);
    assert_true(b.r.own.is_complete);
    assert_false(has_authority(&b));

    /* The next build rotates. That ends the declaration, even if an older read follows. */
    start_strict(&b, 0, review_of(2, 0));
    ask(&b, &a);
    rotate(&b, 3);
    rotation_note_chain(&a.r, &chain);
    assert_false(has_authority(&a));
    assert_err(give(&a, 3), DENIED);
    chain.count = 2;
    rotation_note_chain(&a.r, &chain);
    assert_false(has_authority(&a));
}

static void test_a_declaration_voids_only_the_entries_that_it_saw(void **state) {
    (void)state;
    add_entry(WRONG, 0);
    start_strict(&a, 0, no_review);
    assert_ok(rotation_declare_final(&a.r, hashes[0], 1, &why));
    add_entry(2, WRONG + 1);
    rotation_note_chain(&a.r, &chain);
    assert_true(has_authority(&a));
    chain.count = 0;
    add_entry(1, 0);
    rotation_note_chain(&a.r, &chain);
    assert_false(has_authority(&a));
}

static void test_a_child_of_a_voided_entry_ends_the_declaration(void **state) {
    (void)state;
    rotate(&a, 1);
    start_strict(&b, 0, no_review);
    assert_ok(rotation_declare_final(&b.r, hashes[0], 1, &why));
    rotate(&a, 2);
    rotation_note_chain(&b.r, &chain);
    assert_false(has_authority(&b));
    assert_true(rotation_is_behind(&b.r));
    assert_err(rotation_declare_final(&b.r, hashes[0], 1, &why), INVALID);
    assert_ok(rotation_declare_final(&b.r, hashes[0], 2, &why));
}

static void test_shares_bring_back_a_voided_generation(void **state) {
    (void)state;
    rotate(&a, 1);
    start_strict(&b, 0, no_review);
    assert_ok(rotation_declare_final(&b.r, hashes[0], 1, &why));
    assert_true(rotation_lacks_any(&b.r));
    assert_ok(give(&b, 1));
    assert_int_equal(rotation_last_voided(&b.r), 0);
    rotate(&b, 2);

    start_strict(&b, 0, no_review);
    rotation_report(&a.r, &report);
    rotation_hear(&b.r, &report);
    assert_err(rotation_declare_final(&b.r, hashes[0], 2, &why), INVALID);
}

static void test_adoption_loses_no_generation(void **state) {
    (void)state;
    add_entry(1, 0);
    add_entry(2, 0);
    rotation_note_chain(&a.r, &chain);
    assert_ok(give(&a, 2));
    assert_ok(give(&a, 1));
    start_strict(&b, 2, no_review);
    ask(&b, &a);
    ask(&b, &a);
    assert_true(b.has[2]);
    assert_false(b.has[1] || b.r.own.is_complete);
    count(&b, &report);
    assert_int_equal(b.r.strict.census.refused, 1);
    assert_ok(give(&b, 2));
    assert_ok(rotation_declare_final(&b.r, hashes[2], 2, &why));
    assert_false(b.r.own.is_complete);

    start_strict(&b, 2, review_of(2, 1));
    assert_err(give(&b, 1), DENIED);
    ask(&b, &a);
    assert_false(b.r.own.is_complete);
    ask(&b, &a);
    assert_true(b.r.own.is_complete && has_authority(&b));
    assert_int_equal(rotation_first_detached(&b.r), 1);
}

static void test_silence_does_not_complete_a_joiner(void **state) {
    (void)state;
    rotate(&a, 1);
    start_strict(&b, 0, review_of(1, 0));
    count(&b, NULL);
    rotation_report(&a.r, &report);
    report.source = ADOPTION_FROM_MEMBER;
    count(&b, &report);
    assert_false(b.r.own.is_complete);
    assert_ok(give(&b, 0));
    assert_true(b.r.own.is_complete);

    start_strict(&b, 0, review_of(1, 0));
    report.held_count = 0;
    count(&b, &report);
    assert_true(b.r.own.is_complete);
}

static void test_a_used_generation_outlasts_a_reorganization(void **state) {
    (void)state;
    start_strict(&a, 0, no_review);
    rotate(&a, 1);
    chain.count = 0;
    rotation_note_chain(&a.r, &chain);
    assert_true(has_authority(&a));
    add_entry(2, 0);
    rotation_note_chain(&a.r, &chain);
    assert_err(give(&a, 2), DENIED);
    assert_memory_equal(rotation_hash(&a.r, 1), hashes[1], GENERATION_HASH_BYTES);
    assert_false(has_authority(&a));
}

static void test_no_rotation_takes_a_reviewed_number(void **state) {
    (void)state;
    start_strict(&a, 0, review_of(1, 0));
    assert_err(rotation_prepare(&a.r, 1, secrets[1], &why), INVALID);
}

int main(void) {
    struct CMUnitTest tests[10 + TEST_ROWS(rows)] = {
        cmocka_unit_test_setup(test_a_child_of_a_voided_entry_ends_the_declaration, setup),
        cmocka_unit_test_setup(test_a_second_child_is_refused_and_blocks_nothing, setup),
        cmocka_unit_test_setup(test_an_unused_secret_off_the_line_is_wiped, setup),
        cmocka_unit_test_setup(test_a_declaration_permits_everything_but_a_rotation, setup),
        cmocka_unit_test_setup(test_a_declaration_voids_only_the_entries_that_it_saw, setup),
        cmocka_unit_test_setup(test_shares_bring_back_a_voided_generation, setup),
        cmocka_unit_test_setup(test_adoption_loses_no_generation, setup),
        cmocka_unit_test_setup(test_silence_does_not_complete_a_joiner, setup),
        cmocka_unit_test_setup(test_a_used_generation_outlasts_a_reorganization, setup),
        cmocka_unit_test_setup(test_no_rotation_takes_a_reviewed_number, setup),
    };
    size_t test_count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, test_count, check_line, rows);
    return cmocka_run_group_tests_name("strict", tests, NULL, NULL);
}
