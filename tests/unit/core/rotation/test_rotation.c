/* SPDX-License-Identifier: Apache-2.0 */
/* The format of a generation's entry, and each rule and limit of core/rotation. The simulator covers their
 * interleavings. */
#include "base/hex.h"
#include "crypto/keccak.h"
#include "nodes.h"
#include "test.h"

/* The vector of docs/reference/generations.md, computed with Python's hmac module. */
static void test_entry(void **state) {
    (void)state;
    uint8_t bytes[2 * GENERATION_SECRET_BYTES];
    for (size_t i = 0; i < sizeof(bytes); i++) {
        bytes[i] = (uint8_t)i;
    }
    const uint8_t *secret = bytes + GENERATION_SECRET_BYTES;
    struct generation_entry entry;
    char text[HEX_TEXT_BYTES(GENERATION_SECRET_BYTES)];
    uint8_t parent[GENERATION_SECRET_BYTES];
    assert_ok(generation_wrap(3, secret, bytes, &entry));
    hex_encode((struct span){ entry.encrypted_parent, sizeof(entry.encrypted_parent) }, text);
    assert_string_equal(text, "899df263f35682db28fb5a5f8a49a28d5b9aabe90272f2d98aee92132e417e5d");
    assert_ok(generation_unwrap(&entry, secret, parent));
    assert_memory_equal(parent, bytes, sizeof(parent));

    assert_err(generation_unwrap(&entry, bytes, parent), BAD_AUTH);
    entry.number = 4;
    assert_err(generation_unwrap(&entry, secret, parent), BAD_AUTH);
    assert_memory_equal(parent, secrets[0], sizeof(parent));
    assert_err(generation_wrap(0, secret, bytes, &entry), INVALID);
    assert_err(generation_wrap(GENERATION_MAX + 1, secret, bytes, &entry), INVALID);
    assert_err(generation_wrap(1, secret, secret, &entry), INVALID);
}

static void test_use_needs_voters_custodians_and_chain(void **state) {
    (void)state;
    static const struct rotation_progress too_little[] = { { 0, 0, 0, 0 },
                                                           { 3, 2, 2, 2 },
                                                           { 3, 3, 2, 1 } };
    assert_ok(rotation_prepare(&a.r, 1, secrets[1], &why));
    assert_ok(rotation_prepare(&a.r, 1, secrets[2], &why));
    assert_false(a.has[2]);
    append(&a, 1);
    rotation_note_chain(&a.r, &chain);
    for (size_t i = 0; i < TEST_ROWS(too_little); i++) {
        rotation_note_progress(&a.r, hashes[1], &too_little[i]);
        assert_null(rotation_hash(&a.r, 1));
    }
    assert_err(rotation_prepare(&a.r, 2, secrets[2], &why), INVALID);
    assert_err(rotation_abandon(&a.r, hashes[1], &why), INVALID);
    rotation_note_progress(&a.r, hashes[1], &(struct rotation_progress){ 3, 3, 2, 2 });
    assert_memory_equal(rotation_hash(&a.r, 1), hashes[1], GENERATION_HASH_BYTES);
    assert_null(rotation_pending(&a.r));
}

static void test_prepare_is_refused(void **state) {
    (void)state;
    assert_err(rotation_prepare(&b.r, 1, secrets[1], &why), UNAVAILABLE);
    assert_err(rotation_prepare(&a.r, 2, secrets[1], &why), INVALID);
    assert_string_equal(why.text, "the next generation is 1, not 2");
    assert_err(rotation_prepare(&a.r, 1, secrets[0], &why), CRYPTO);
    a.space = 0;
    assert_err(rotation_prepare(&a.r, 1, secrets[1], &why), QUOTA);
    a.has[0] = false;
    assert_err(rotation_prepare(&a.r, 1, secrets[1], &why), UNAVAILABLE);
    assert_null(rotation_pending(&a.r));
    assert_err(rotation_abandon(&a.r, hashes[1], &why), NOT_FOUND);
}

static void test_wrong_entries_leave_a_gap(void **state) {
    (void)state;
    assert_ok(rotation_prepare(&a.r, 1, secrets[1], &why));
    make_ready(&a, 1);
    append(&a, 1);
    chain.at[0].encrypted_parent[0] ^= 1;
    chain.at[chain.count++] = (struct generation_entry){ 2, { 1 }, { 2 }, { 3 } };
    rotation_note_chain(&a.r, &chain);
    assert_false(a.has[1]);
    assert_int_equal(rotation_first_missing(&a.r), 1);
    assert_false(rotation_is_missing(&a.r, 2)); /* It does not descend from the root. */
    assert_err(rotation_prepare(&a.r, 3, secrets[3], &why), INVALID);

    rotation_note_chain(&b.r, &chain);
    assert_false(b.r.own.is_complete);
    ask(&b, &a);
    assert_true(b.r.own.is_complete);
    assert_err(rotation_skip(&b.r, 1, hashes[2], &why), NOT_FOUND);
    assert_err(rotation_skip(&b.r, 3, hashes[1], &why), NOT_FOUND);
    assert_ok(rotation_skip(&b.r, 1, hashes[1], &why));
    ask(&a, &b);
    rotate(&a, 3);
    assert_null(rotation_hash(&a.r, 1));
    assert_int_equal(rotation_first_detached(&a.r), 0);
}

static void test_abandoned_secrets_are_bounded(void **state) {
    (void)state;
    const size_t last = 2 * ROTATION_PREPARED_COUNT_MAX;
    for (size_t i = 1; i <= last; i++) {
        assert_ok(rotation_prepare(&a.r, 1, secrets[i], &why));
        make_ready(&a, 1);
        assert_ok(rotation_abandon(&a.r, hashes[i], &why));
        assert_null(rotation_pending(&a.r));
    }
    assert_int_equal(a.r.own.held_count, ROTATION_PREPARED_COUNT_MAX);
    rotation_note_chain(&b.r, &chain);
    ask(&b, &a);
    assert_int_equal(b.r.own.held_count, 0);

    /* The owner appends the one that was ready, after all. */
    append(&a, 1);
    rotation_note_chain(&a.r, &chain);
    assert_int_equal(rotation_newest(&a.r), 1);
    assert_int_equal(a.space, SECRET_COUNT - 1);
}

static void test_the_last_generation(void **state) {
    (void)state;
    for (size_t i = 1; i <= GENERATION_MAX; i++) {
        rotate(&a, i);
    }
    assert_err(rotation_prepare(&a.r, GENERATION_MAX + 1, secrets[200], &why), QUOTA);
    assert_true(rotation_lineage(&a.r, hashes[GENERATION_MAX], &lineage));
    assert_int_equal(lineage.count, GENERATION_MAX);
    assert_memory_equal(lineage.at, chain.at, sizeof(chain.at));
    assert_false(rotation_lineage(&a.r, hashes[200], &lineage));

    /* One fetch brings all generations, or none. */
    rotation_note_chain(&b.r, &chain);
    rotation_report(&a.r, &report);
    b.space = GENERATION_MAX - 1;
    assert_err(rotation_take(&b.r, &report, secrets[GENERATION_MAX]), QUOTA);
    assert_int_equal(b.r.own.held_count, 0);
    b.space++;
    report.held[0].entry.encrypted_parent[0] ^= 1;
    assert_err(rotation_take(&b.r, &report, secrets[GENERATION_MAX]), BAD_AUTH);
    assert_false(b.r.own.is_complete);
    ask(&b, &a);
    assert_int_equal(rotation_newest(&b.r), GENERATION_MAX);
    assert_true(b.r.own.is_complete);
    rotation_close(&b.r);
    assert_int_equal(b.space, GENERATION_MAX);
}

static void test_recovery(void **state) {
    (void)state;
    rotate(&a, 1);
    rotate(&a, 2);
    assert_ok(rotation_recover(&b.r, ADOPTION_FROM_ANYONE, &chain, secrets[1]));
    rotation_note_chain(&b.r, &chain);
    assert_int_equal(rotation_newest(&b.r), 1);
    assert_false(b.r.own.is_complete);

    /* Shares of a generation that was never appended bring back only its ancestors. */
    assert_ok(rotation_prepare(&a.r, 3, secrets[3], &why));
    assert_true(rotation_lineage(&a.r, hashes[3], &lineage));
    assert_err(rotation_recover(&b.r, ADOPTION_FROM_ANYONE, &chain, secrets[3]), BAD_AUTH);
    assert_ok(rotation_recover(&b.r, ADOPTION_FROM_ANYONE, &lineage, secrets[3]));
    rotation_report(&b.r, &report);
    assert_int_equal(report.held_count, 1);
    rotation_note_chain(&b.r, &chain);
    assert_int_equal(rotation_newest(&b.r), 2);
    assert_true(b.r.own.is_complete);
    assert_false(b.has[3]);
}

/* Node b waits for the root during a rotation, and then gets it from old shares. */
static void test_rotation_before_the_adoption(void **state) {
    (void)state;
    rotation_note_chain(&b.r, &chain);
    rotation_note_adopted(&a.r);
    assert_true(a.r.own.is_complete);
    rotate(&a, 1);
    rotation_note_chain(&b.r, &chain);
    rotation_note_adopted(&b.r);
    assert_false(b.r.own.is_complete);
}

static void test_reorganization_drops_nothing(void **state) {
    (void)state;
    rotate(&a, 1);
    chain.count = 0;
    rotation_note_chain(&a.r, &chain);
    assert_int_equal(rotation_newest(&a.r), 1);
    assert_int_equal(rotation_first_detached(&a.r), 1);
    assert_int_equal(rotation_first_off_chain(&a.r), 1);
    assert_err(rotation_prepare(&a.r, 1, secrets[2], &why), INVALID);
    rotation_note_chain(&b.r, &chain);
    ask(&b, &a);
    assert_true(b.has[1]);
    assert_int_equal(rotation_newest(&b.r), 0);
}

static void test_skipped_generation_returns(void **state) {
    (void)state;
    rotate(&a, 1);
    rotation_note_chain(&b.r, &chain);
    assert_ok(rotation_skip(&b.r, 1, hashes[1], &why));
    rotate(&b, 2);
    ask(&b, &a);
    rotation_note_chain(&a.r, &chain);
    ask(&a, &b);
    assert_false(a.has[2] || b.has[1]);
    assert_err(rotation_take(&a.r, &report, secrets[2]), DENIED);
    assert_err(rotation_recover(&a.r, ADOPTION_FROM_ANYONE, &chain, secrets[2]), DENIED);
    assert_false(a.has[2]);
    assert_false(rotation_is_on_branch(&a.r, 0, hashes[2]));
    assert_true(rotation_is_on_branch(&a.r, 0, hashes[0]));
    rotation_report(&a.r, &report);
    assert_err(rotation_take(&b.r, &report, secrets[1]), DENIED);

    /* Only custodians bring the two branches together. */
    assert_ok(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[2]));
    rotation_note_chain(&a.r, &chain);
    assert_int_equal(rotation_newest(&a.r), 2);
    assert_false(rotation_is_on_branch(&a.r, 0, hashes[1]));
    ask(&b, &a);
    assert_non_null(rotation_hash(&b.r, 1));
    assert_int_equal(rotation_newest(&b.r), 2);
    assert_int_equal(rotation_first_detached(&b.r), 1);
    assert_int_equal(rotation_first_off_chain(&b.r), 0);
}

static void append_child(size_t secret, size_t parent) {
    assert_ok(generation_wrap((uint32_t)chain.count + 1, secrets[secret], secrets[parent],
                              &chain.at[chain.count]));
    chain.count++;
}

static bool has_authority(const struct node *node, uint64_t now_ms) {
    struct adoption_standing standing;
    rotation_standing(&node->r, now_ms, &standing);
    return adoption_has_authority(&standing, standing.newest);
}

static void test_authority_needs_a_recent_read_without_a_later_entry(void **state) {
    (void)state;
    rotate(&a, 1);
    a.r.fresh_until_ms = 100;
    a.r.halted_until_ms = 200;
    assert_true(has_authority(&a, 99));
    assert_false(has_authority(&a, 100));
    append_child(2, 9); /* Of another cluster. */
    append_child(0, 1); /* It repeats the root. */
    rotation_note_chain(&a.r, &chain);
    assert_true(has_authority(&a, 99));
    append_child(3, 0);
    rotation_note_chain(&a.r, &chain);
    assert_ok(rotation_skip(&a.r, 4, hashes[3], &why));
    assert_false(has_authority(&a, 99));
    struct adoption_standing standing;
    rotation_standing(&a.r, 99, &standing);
    assert_true(standing.is_current && standing.is_last_in_halt);
    rotation_pin(&a.r, hashes[1]);
    assert_true(has_authority(&a, 99));
    append_child(4, 1);
    rotation_note_chain(&a.r, &chain);
    rotation_standing(&a.r, 99, &standing);
    assert_false(standing.is_current || standing.has_authority || standing.is_last_in_halt);
}

static void fill_with_children_of(size_t parent) {
    while (chain.count < GENERATION_MAX) {
        append_child(100 + chain.count, parent);
    }
    rotation_note_chain(&a.r, &chain);
    rotation_note_chain(&b.r, &chain);
    a.r.fresh_until_ms = b.r.fresh_until_ms = 100;
}

static void test_a_final_generation_voids_later_entries(void **state) {
    (void)state;
    rotate(&a, 1);
    append_child(2, 0);
    rotation_note_chain(&a.r, &chain);
    assert_int_equal(rotation_declare_final(&a.r, hashes[1], 0, &why).err, E_INVALID);
    fill_with_children_of(1);
    assert_int_equal(rotation_declare_final(&a.r, hashes[0], 0, &why).err, E_INVALID);
    assert_false(has_authority(&a, 99));
    assert_ok(rotation_declare_final(&a.r, hashes[1], 0, &why));
    assert_true(has_authority(&a, 99));
    assert_false(has_authority(&a, 100));
    assert_int_equal(rotation_first_missing(&a.r), 0);

    /* It is of no use to a node on a retired generation, and a member's word does not replace it. */
    assert_int_equal(rotation_declare_final(&b.r, hashes[1], 0, &why).err, E_INVALID);
    rotation_report(&a.r, &report);
    rotation_hear(&b.r, &report);
    assert_int_equal(rotation_declare_final(&b.r, hashes[0], 0, &why).err, E_INVALID);
    ask(&b, &a);
    assert_false(has_authority(&b, 99));

    /* A void entry whose secret turns up does not inherit the declaration. */
    assert_ok(rotation_recover(&a.r, ADOPTION_FROM_ANYONE, &chain, secrets[102]));
    rotation_note_chain(&a.r, &chain);
    assert_int_equal(rotation_newest(&a.r), 3);
    assert_false(has_authority(&a, 99));
}

static void test_another_branch_is_no_successor(void **state) {
    (void)state;
    append_child(1, 0);
    append_child(2, 0);
    fill_with_children_of(0);
    assert_ok(rotation_recover(&b.r, ADOPTION_FROM_ANYONE, &chain, secrets[2]));
    rotation_note_chain(&b.r, &chain);
    rotation_report(&b.r, &report);
    rotation_hear(&a.r, &report);
    assert_ok(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[1]));
    rotation_note_chain(&a.r, &chain);
    assert_ok(rotation_declare_final(&a.r, hashes[1], 0, &why));
    assert_true(has_authority(&a, 99));
}

static void test_another_branch_hides_no_successor(void **state) {
    (void)state;
    append_child(1, 0);
    append_child(2, 1);
    append_child(3, 0);
    fill_with_children_of(0);
    assert_ok(rotation_recover(&b.r, ADOPTION_FROM_ANYONE, &chain, secrets[3]));
    rotation_report(&b.r, &report);
    rotation_hear(&a.r, &report);
    assert_ok(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[1]));
    rotation_note_chain(&a.r, &chain);
    assert_ok(rotation_check_final(&a.r, hashes[1], 0, &why));
    rotation_report(&a.r, &report);
    report.held[report.held_count++] =
        (struct rotation_held){ .entry = chain.at[1], .is_used = true };
    rotation_hear(&a.r, &report);
    assert_err_equal(rotation_declare_final(&a.r, hashes[1], 0, &why), E_INVALID);
}

static void test_a_generation_with_a_real_successor_is_not_final(void **state) {
    (void)state;
    assert_ok(rotation_prepare(&a.r, 1, secrets[1], &why));
    append(&a, 1);
    rotation_pin(&b.r, hashes[1]);
    fill_with_children_of(0);
    assert_int_equal(rotation_declare_final(&a.r, hashes[0], 0, &why).err, E_INVALID);
    assert_int_equal(rotation_declare_final(&b.r, hashes[0], 0, &why).err, E_INVALID);
}

static void test_an_entry_that_a_member_had_ready_is_no_mistake(void **state) {
    (void)state;
    assert_ok(rotation_prepare(&a.r, 1, secrets[1], &why));
    make_ready(&a, 1);
    append(&a, 1);
    rotation_note_chain(&b.r, &chain);
    assert_true(rotation_is_behind(&b.r));
    b.r.served_count = 1;
    assert_false(rotation_is_behind(&b.r));
    rotation_report(&a.r, &report);
    rotation_hear(&b.r, &report);
    assert_true(rotation_is_behind(&b.r));
    assert_ok(rotation_skip(&b.r, 1, hashes[1], &why));
    assert_false(rotation_is_behind(&b.r));
}

static void test_held_descendant_is_another_branch_with_approval(void **state) {
    (void)state;
    rotation_note_chain(&a.r, &chain);
    assert_ok(rotation_prepare(&a.r, 1, secrets[1], &why));
    assert_true(rotation_is_on_branch(&a.r, 0, hashes[1]));
    a.r.requires_approval = true;
    a.r.fresh_until_ms = 100;
    assert_true(rotation_is_on_branch(&a.r, 99, hashes[1]));
    assert_false(rotation_is_on_branch(&a.r, 100, hashes[1]));
    append_child(2, 0);
    rotation_note_chain(&a.r, &chain);
    assert_false(rotation_is_on_branch(&a.r, 99, hashes[1]));
    assert_true(rotation_is_on_branch(&a.r, 99, hashes[0]));
}

static void test_a_lost_version_may_have_a_missing_generation(void **state) {
    (void)state;
    struct adoption_history history;
    rotation_note_chain(&a.r, &chain);
    a.r.fresh_until_ms = 100;
    rotation_history(&a.r, 99, true, &history);
    assert_false(adoption_may_reuse_version(&history, 0));
    rotation_history(&a.r, 100, true, &history);
    assert_true(adoption_may_reuse_version(&history, 0));
    append_child(1, 0);
    rotation_note_chain(&a.r, &chain);
    rotation_history(&a.r, 0, true, &history);
    assert_true(adoption_may_reuse_version(&history, 0));
}

static void test_recovery_accepts_the_lower_branch_last(void **state) {
    (void)state;
    a.r.requires_approval = true;
    append_child(1, 0);
    append_child(3, 9); /* Of another cluster. */
    append_child(2, 0);
    rotation_note_chain(&a.r, &chain);
    assert_ok(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[2]));
    rotation_note_chain(&a.r, &chain);
    assert_true(rotation_is_skipped(&a.r, 1));
    assert_false(rotation_is_skipped(&a.r, 2));
    assert_err(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[1]), DENIED);
    a.r.confirmed_generation = 3;
    assert_ok(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[1]));
    rotation_note_chain(&a.r, &chain);
    assert_int_equal(rotation_first_detached(&a.r), 1);
    assert_false(rotation_is_skipped(&a.r, 1));
}

static void test_branches_with_approval(void **state) {
    (void)state;
    struct adoption_history history;
    a.r.requires_approval = true;
    rotate(&a, 1);
    append_child(2, 0);
    rotation_note_chain(&a.r, &chain);
    assert_err(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[2]), DENIED);
    a.r.confirmed_generation = 1; /* Only a node that custodians have recovered switches. */
    assert_err(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[2]), DENIED);
    b.r.requires_approval = true; /* It recovers both branches. */
    assert_ok(rotation_recover(&b.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[1]));
    rotation_note_chain(&b.r, &chain);
    assert_err(rotation_recover(&b.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[2]), DENIED);
    b.r.confirmed_generation = 1;
    assert_ok(rotation_recover(&b.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[2]));
    rotation_note_chain(&b.r, &chain);
    assert_int_equal(rotation_newest(&b.r), 2);
    assert_ok(rotation_skip(&a.r, 2, hashes[2], &why));
    rotate(&a, 3);
    assert_err(rotation_recover(&a.r, ADOPTION_FROM_ANYONE, &chain, secrets[2]), DENIED);
    rotation_report(&b.r, &report); /* As if the member only held it. */
    report.held[1].is_used = false;
    assert_null(rotation_wanted(&a.r, &report));
    assert_err(rotation_take(&a.r, &report, secrets[2]), DENIED);
    a.r.confirmed_generation = 1;
    assert_err(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[2]), DENIED);
    a.r.confirmed_generation = 3;
    assert_err(rotation_recover(&a.r, ADOPTION_FROM_ANYONE, &chain, secrets[2]), DENIED);
    assert_ok(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[2]));
    rotation_note_chain(&a.r, &chain);
    assert_int_equal(rotation_first_detached(&a.r), 2);

    rotation_history(&a.r, 0, true, &history);
    assert_true(adoption_accepts_lost_version(&history, 1, 3));
    assert_false(adoption_accepts_lost_version(&history, 1, 2));
    assert_false(adoption_accepts_lost_version(&history, 1, 0));
    assert_false(adoption_accepts_lost_version(&history, 1, GENERATION_MAX + 1));
    rotation_history(&a.r, 0, false, &history);
    assert_false(adoption_accepts_lost_version(&history, 1, 3));
}

/* Node b, which sees no entry, hears a member that uses this secret and its ancestors. */
static void carry(size_t secret) {
    start(&a);
    assert_ok(rotation_recover(&a.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[secret]));
    rotation_note_chain(&a.r, &chain);
    ask(&b, &a);
    assert_true(b.has[secret]);
}

static void test_the_real_generation_is_not_carried_to_a_false_branch(void **state) {
    (void)state;
    b.r.requires_approval = true;
    rotation_note_chain(&b.r, &chain);
    append_child(1, 0);
    append_child(2, 0); /* The real one. */
    append_child(3, 1);
    carry(3);
    carry(2);
    rotation_note_chain(&b.r, &chain);
    assert_int_equal(rotation_newest(&b.r), 3);
    assert_false(b.has[2]);
}

static void test_a_generation_that_awaits_its_parent_is_not_carried(void **state) {
    (void)state;
    b.r.requires_approval = true;
    rotation_note_chain(&b.r, &chain);
    append_child(1, 0);
    append_child(2, 1); /* The real one. */
    append_child(3, 0);
    carry(3);
    carry(2);
    b.r.own.held[0].is_ready = false; /* As after its eviction, and a deceived member's offer. */
    rotation_note_chain(&b.r, &chain);
    assert_int_equal(rotation_newest(&b.r), 3);
    assert_false(b.has[2]);
}

static void test_a_sibling_that_arrived_early_is_dropped(void **state) {
    (void)state;
    assert_ok(rotation_prepare(&a.r, 1, secrets[1], &why));
    make_ready(&a, 1);
    append(&a, 1);
    append_child(2, 0);
    assert_ok(rotation_recover(&a.r, ADOPTION_FROM_ANYONE, &chain, secrets[2]));
    rotation_note_chain(&a.r, &chain);
    assert_int_equal(rotation_newest(&a.r), 1);
    assert_false(a.has[2]);
}

static void test_only_an_admitted_member_prepares(void **state) {
    (void)state;
    assert_ok(rotation_prepare(&a.r, 1, secrets[1], &why));
    rotation_note_chain(&b.r, &chain);
    rotation_report(&a.r, &report);
    assert_string_equal(adoption_source_name(report.source), "admitted-member");
    report.source = ADOPTION_FROM_MEMBER;
    assert_null(rotation_wanted(&b.r, &report));
    assert_err(rotation_take(&b.r, &report, secrets[1]), DENIED);
}

static void test_pin(void **state) {
    (void)state;
    rotation_pin(&b.r, hashes[2]);
    rotate(&a, 1);
    rotation_note_chain(&b.r, &chain);
    assert_ok(rotation_skip(&b.r, 1, hashes[1], &why));
    ask(&b, &a);
    assert_false(b.r.own.is_complete || b.has[1]);

    rotate(&a, 2);
    rotate(&a, 3);
    append_child(4, 1);
    rotation_note_chain(&b.r, &chain);
    assert_err(rotation_recover(&b.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[4]), DENIED);
    assert_int_equal(b.r.own.held_count, 0);
    ask(&b, &a);
    assert_true(b.r.own.is_complete);
    assert_int_equal(rotation_newest(&b.r), 3);
    assert_non_null(rotation_hash(&b.r, 1));
    assert_err(rotation_recover(&b.r, ADOPTION_FROM_CUSTODIANS, &chain, secrets[4]), DENIED);
}

static void test_another_root_is_ignored(void **state) {
    (void)state;
    rotate(&a, 1);
    rotation_note_chain(&b.r, &chain);
    rotation_report(&a.r, &report);
    report.root[0] ^= 1;
    report.held_count = 0;
    rotation_hear(&b.r, &report);
    assert_false(b.r.own.is_complete);
    report.held_count = 1;
    assert_null(rotation_wanted(&b.r, &report));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_entry, setup),
        cmocka_unit_test_setup(test_use_needs_voters_custodians_and_chain, setup),
        cmocka_unit_test_setup(test_prepare_is_refused, setup),
        cmocka_unit_test_setup(test_wrong_entries_leave_a_gap, setup),
        cmocka_unit_test_setup(test_abandoned_secrets_are_bounded, setup),
        cmocka_unit_test_setup(test_the_last_generation, setup),
        cmocka_unit_test_setup(test_recovery, setup),
        cmocka_unit_test_setup(test_rotation_before_the_adoption, setup),
        cmocka_unit_test_setup(test_reorganization_drops_nothing, setup),
        cmocka_unit_test_setup(test_skipped_generation_returns, setup),
        cmocka_unit_test_setup(test_authority_needs_a_recent_read_without_a_later_entry, setup),
        cmocka_unit_test_setup(test_a_final_generation_voids_later_entries, setup),
        cmocka_unit_test_setup(test_another_branch_is_no_successor, setup),
        cmocka_unit_test_setup(test_another_branch_hides_no_successor, setup),
        cmocka_unit_test_setup(test_a_generation_with_a_real_successor_is_not_final, setup),
        cmocka_unit_test_setup(test_an_entry_that_a_member_had_ready_is_no_mistake, setup),
        cmocka_unit_test_setup(test_held_descendant_is_another_branch_with_approval, setup),
        cmocka_unit_test_setup(test_a_lost_version_may_have_a_missing_generation, setup),
        cmocka_unit_test_setup(test_recovery_accepts_the_lower_branch_last, setup),
        cmocka_unit_test_setup(test_branches_with_approval, setup),
        cmocka_unit_test_setup(test_the_real_generation_is_not_carried_to_a_false_branch, setup),
        cmocka_unit_test_setup(test_a_generation_that_awaits_its_parent_is_not_carried, setup),
        cmocka_unit_test_setup(test_a_sibling_that_arrived_early_is_dropped, setup),
        cmocka_unit_test_setup(test_only_an_admitted_member_prepares, setup),
        cmocka_unit_test_setup(test_pin, setup),
        cmocka_unit_test_setup(test_another_root_is_ignored, setup),
    };
    return cmocka_run_group_tests_name("rotation", tests, NULL, NULL);
}
