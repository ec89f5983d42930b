/* SPDX-License-Identifier: Apache-2.0 */
/* The rules of approval: counting decisions, handing over a secret, and the roll of admitted members. */
#include "approval/approval.h"
#include "approval/roll.h"
#include "auth_base/rules.h"
#include "test.h"

enum { ALICE = 1, BOB, CAROL, UNLISTED };
enum { OLD_CODE = 0xa0, NEW_CODE = 0xb0, OTHER_CODE = 0xc0 };
#define NOW 1000u
#define DECISION_COUNT_MAX 256u

static struct approval_decision decisions[DECISION_COUNT_MAX];
static struct approval_ledger ledger;
static struct approval_roll roll;
static uint32_t last_id;

static int set_up(void **state) {
    (void)state;
    ledger = (struct approval_ledger){
        .at = decisions, .custodian_count = 3, .threshold = 2, .now_unix_s = NOW
    };
    for (uint8_t i = 0; i < 3; i++) {
        ledger.custodians[i][0] = (uint8_t)(ALICE + i);
    }
    memset(&roll, 0, sizeof(roll));
    return 0;
}

/* The decision that a challenge would name now. */
static struct approval_decision challenge(uint8_t custodian, uint8_t code, uint64_t until_unix_s) {
    struct approval_decision d = { .custodian = { custodian },
                                   .measurement = { code },
                                   .until_unix_s = until_unix_s,
                                   .era = ledger.era };
    uint64_t id = ++last_id * UINT64_C(0x9e3779b97f4a7c15);
    memcpy(d.id, &id, sizeof(id));
    approval_withdrawals(&ledger, &d, d.withdrawals);
    return d;
}

/* As replication adds it: without any check. */
static void merge(struct approval_decision d) {
    assert_true(ledger.count < DECISION_COUNT_MAX);
    decisions[ledger.count++] = d;
}

static enum status_code submit(struct approval_decision d) {
    struct status why = { 0 };
    if (!approval_may_add(&ledger, &d, &why)) {
        return why.code;
    }
    merge(d);
    return STATUS_OK;
}

static void decide(uint8_t custodian, uint8_t code, uint64_t until_unix_s) {
    assert_int_equal(submit(challenge(custodian, code, until_unix_s)), STATUS_OK);
}

static uint64_t approved_until(uint8_t code) {
    const uint8_t measurement[APPROVAL_MEASUREMENT_BYTES] = { code };
    struct approval_tally tally;
    approval_count(&ledger, measurement, &tally);
    return tally.approved_until_unix_s;
}

/* ---- Counting ---- */

static void test_a_threshold_of_different_listed_custodians_approves(void **state) {
    (void)state;
    decide(ALICE, NEW_CODE, 2000);
    decide(ALICE, NEW_CODE, 3000);
    decide(UNLISTED, NEW_CODE, 3000);
    decide(BOB, OTHER_CODE, 3000);
    assert_int_equal(approved_until(NEW_CODE), 0);
    decide(BOB, NEW_CODE, 1500);
    assert_int_equal(approved_until(NEW_CODE), 1500);
    decide(CAROL, NEW_CODE, 4000);
    assert_int_equal(approved_until(NEW_CODE), 3000);
    assert_int_equal(approved_until(OTHER_CODE), 0);
    ledger.threshold = 3;
    assert_int_equal(approved_until(NEW_CODE), 1500);
}

static void test_an_approval_expires(void **state) {
    (void)state;
    decide(ALICE, NEW_CODE, 2000);
    decide(BOB, NEW_CODE, 3000);
    const struct approval_decision late = challenge(CAROL, NEW_CODE, 2000);
    ledger.now_unix_s = 1999;
    assert_int_equal(approved_until(NEW_CODE), 2000);
    ledger.now_unix_s = 2000;
    assert_int_equal(approved_until(NEW_CODE), 0);
    assert_int_equal(submit(late), STATUS_ABORTED);
}

static void test_a_withdrawal_concerns_one_custodian_and_one_measurement(void **state) {
    (void)state;
    for (uint8_t custodian = ALICE; custodian <= (uint8_t)CAROL; custodian++) {
        decide(custodian, NEW_CODE, 2000);
        decide(custodian, OTHER_CODE, 2000);
    }
    decide(ALICE, NEW_CODE, 0);
    assert_int_equal(approved_until(NEW_CODE), 2000);
    decide(BOB, NEW_CODE, 0);
    assert_int_equal(approved_until(NEW_CODE), 0);
    assert_int_equal(approved_until(OTHER_CODE), 2000);
    decide(BOB, NEW_CODE, 1500);
    assert_int_equal(approved_until(NEW_CODE), 1500);
}

static void test_an_earlier_approval_never_undoes_a_withdrawal(void **state) {
    (void)state;
    decide(ALICE, NEW_CODE, 9000);
    for (int round = 0; round < 3; round++) {
        const struct approval_decision delayed = challenge(BOB, NEW_CODE, 9000);
        decide(BOB, NEW_CODE, 0);
        assert_int_equal(submit(delayed), STATUS_ABORTED);
        merge(delayed); /* A node that lacked the withdrawal has accepted it. */
        assert_int_equal(approved_until(NEW_CODE), 0);
    }
}

/* The approval followed a withdrawal that never reached a majority, and another one followed it. */
static void test_as_many_other_withdrawals_void_an_approval(void **state) {
    (void)state;
    decide(ALICE, NEW_CODE, 9000);
    decide(BOB, NEW_CODE, 0);
    const struct approval_decision approval = challenge(BOB, NEW_CODE, 9000);
    ledger.count--;
    decide(BOB, NEW_CODE, 0);
    merge(approval);
    assert_int_equal(approved_until(NEW_CODE), 0);
}

static void test_a_challenge_is_used_once(void **state) {
    (void)state;
    const struct approval_decision approval = challenge(ALICE, NEW_CODE, 2000);
    const struct approval_decision withdrawal = challenge(ALICE, NEW_CODE, 0);
    assert_int_equal(submit(approval), STATUS_OK);
    assert_int_equal(submit(approval), STATUS_ALREADY_EXISTS);
    assert_int_equal(submit(withdrawal), STATUS_OK);
    assert_int_equal(submit(withdrawal), STATUS_ALREADY_EXISTS);
}

static void test_a_lost_majority_voids_approvals(void **state) {
    (void)state;
    ledger.era = approval_era(&(struct voter_set){ .number = 2 });
    decide(ALICE, NEW_CODE, 2000);
    decide(BOB, NEW_CODE, 2000);
    ledger.era = approval_era(&(struct voter_set){ .number = 0xffff });
    assert_int_equal(approved_until(NEW_CODE), 2000);
    ledger.era = approval_era(&(struct voter_set){ .number = 0x10000 });
    assert_int_equal(approved_until(NEW_CODE), 0);
    ledger.era = approval_era(&(struct voter_set){ .number = 2, .lineage = 77 });
    assert_int_equal(approved_until(NEW_CODE), 0);
}

static void test_a_custodian_at_the_limit_can_still_withdraw(void **state) {
    (void)state;
    for (uint32_t i = 0; i < APPROVAL_PER_CUSTODIAN_COUNT_MAX; i++) {
        decide(ALICE, NEW_CODE, 2000);
    }
    assert_int_equal(submit(challenge(ALICE, NEW_CODE, 2000)), STATUS_RESOURCE_EXHAUSTED);
    assert_int_equal(submit(challenge(ALICE, OTHER_CODE, 0)), STATUS_RESOURCE_EXHAUSTED);
    decide(BOB, NEW_CODE, 2000);
    decide(ALICE, NEW_CODE, 0);
    assert_int_equal(approved_until(NEW_CODE), 0);
    assert_int_equal(submit(challenge(ALICE, NEW_CODE, 0)), STATUS_RESOURCE_EXHAUSTED);
}

static void test_each_approved_measurement_is_listed_once(void **state) {
    (void)state;
    struct approval_tally tally;
    size_t cursor = 0;
    decide(ALICE, OLD_CODE, 2000);
    decide(ALICE, OLD_CODE, 0);
    decide(ALICE, NEW_CODE, 2000);
    decide(CAROL, OTHER_CODE, 2500);
    decide(BOB, NEW_CODE, 3000);
    assert_true(approval_next(&ledger, &cursor, &tally));
    assert_int_equal(tally.measurement[0], NEW_CODE);
    assert_int_equal(tally.count, 2);
    assert_true(approval_next(&ledger, &cursor, &tally));
    assert_int_equal(tally.measurement[0], OTHER_CODE);
    assert_int_equal(tally.until_unix_s[2], 2500);
    assert_false(approval_next(&ledger, &cursor, &tally));
}

/* ---- Records ---- */

static void test_a_decision_is_written_and_read(void **state) {
    (void)state;
    uint8_t bytes[APPROVAL_DECISION_BYTES];
    struct approval_decision read = { 0 };
    ledger.era = 7;
    decide(BOB, NEW_CODE, 0);
    const struct approval_decision d = challenge(BOB, NEW_CODE, 2000);
    for (size_t len = 0; len < sizeof(bytes); len++) {
        assert_err(approval_decision_write(&d, &(struct writer){ bytes, 0, len }), TOO_BIG);
    }
    assert_ok(approval_decision_write(&d, &(struct writer){ bytes, 0, sizeof(bytes) }));
    for (size_t len = 0; len < sizeof(bytes); len++) {
        assert_err(approval_decision_read(&(struct reader){ bytes, len }, &read), TRUNCATED);
    }
    assert_ok(approval_decision_read(&(struct reader){ bytes, sizeof(bytes) }, &read));
    assert_memory_equal(&read, &d, sizeof(d));
    assert_true(approval_is_record(AUTH_APP_ID_CLUSTER, SPAN_LIT("approval/d")));
    assert_false(approval_is_record(AUTH_APP_ID_CLUSTER, SPAN_LIT("backup/last")));
    assert_false(approval_is_record(1001, SPAN_LIT("approval/d")));
}

/* ---- Handing over a secret ---- */

static struct row {
    const char *name;
    uint8_t giver; /* 0: not verified. */
    uint8_t requester;
    bool is_in_use;
    const char *why; /* A part of the refusal, or NULL. */
} rows[] = {
    { "own_code", OLD_CODE, OLD_CODE, true, NULL },
    { "own_code_gets_a_former_secret", OLD_CODE, OLD_CODE, false, NULL },
    { "approved", OLD_CODE, NEW_CODE, true, NULL },
    { "approved_gets_no_other_secret", OLD_CODE, NEW_CODE, false, "a secret that is not in use" },
    { "too_few", OLD_CODE, OTHER_CODE, true,
      "waiting for 2 custodians to approve measurement 0xc000" },
    { "requester_unverified", OLD_CODE, 0, true, "requester's attestation is not verified: debug" },
    { "both_unverified", 0, 0, true, "requester's attestation is not verified" },
    { "giver_unverified", 0, OLD_CODE, true, "giver's own attestation is not verified: debug" },
    { "giver_unverified_but_approved", 0, NEW_CODE, true, NULL },
};

static struct approval_evidence evidence(uint8_t code) {
    return (struct approval_evidence){ code != 0, { code }, "debug mode" };
}

static void test_give(void **state) {
    const struct row *row = *state;
    const struct approval_request request = { evidence(row->giver), evidence(row->requester),
                                              row->is_in_use };
    struct status why = { 0 };
    (void)set_up(NULL);
    decide(ALICE, NEW_CODE, 2000);
    decide(BOB, NEW_CODE, 2000);
    decide(BOB, OTHER_CODE, 2000);
    assert_int_equal(approval_may_give(&ledger, &request, &why), row->why == NULL);
    if (row->why != NULL) {
        assert_int_equal(why.code, STATUS_PERMISSION_DENIED);
        assert_non_null(strstr(why.text, row->why));
    }
}

static void test_decisions_need_voters_and_authority(void **state) {
    (void)state;
    const struct adoption_standing newest = { .is_current = true };
    const struct adoption_standing retired = { .generation = 3 };
    const struct voter_set set = { .number = 2 };
    struct status why = { 0 };
    assert_true(approval_may_decide(&newest, &set, &why));
    assert_false(approval_may_decide(&newest, &(struct voter_set){ 0 }, &why));
    assert_false(approval_may_decide(&retired, &set, &why));
    assert_non_null(strstr(why.text, "generation 3 is the newest"));
    assert_true(approval_admits(&newest, false, true));
    assert_false(approval_admits(&newest, false, false));
    assert_false(approval_admits(&retired, false, true));
    assert_true(approval_admits(&retired, true, false));
    const struct adoption_standing halted = { .is_last_in_halt = true };
    assert_false(approval_may_decide(&halted, &set, &why));
    assert_true(approval_admits(&halted, false, true));
    assert_false(approval_admits(&halted, false, false));
}

/* ---- The roll ---- */

static const struct approval_scope ours = { { 1 }, 1 };
static const struct adoption_standing standing = {
    { 1 }, { 5 }, 1, true, true, false, false, false
};

static struct wallet member(uint32_t number) {
    struct wallet wallet = { 0 };
    memcpy(wallet.bytes, &number, sizeof(number));
    return wallet;
}

static bool add(uint32_t number, const struct approval_scope *scope) {
    const struct wallet wallet = member(number);
    return approval_roll_add(&roll, &wallet, scope);
}

static bool has(uint32_t number, const struct approval_scope *scope) {
    const struct wallet wallet = member(number);
    return approval_roll_has(&roll, &wallet, scope);
}

static void test_an_admission_belongs_to_one_generation(void **state) {
    (void)state;
    const struct approval_scope foreign = { { 2 }, 1 };
    const struct approval_scope retired = { { 1 }, 0 };
    struct wallet listed[REPLICA_MEMBER_COUNT_MAX];
    assert_true(add(1, &foreign) && add(1, &retired));
    assert_false(add(1, &foreign));
    assert_false(has(1, &ours));
    assert_true(has(1, NULL));
    assert_false(has(2, NULL));
    assert_true(add(2, &ours) && add(3, &ours) && has(2, &ours));
    const struct wallet recent[] = { member(2), member(3) };
    assert_int_equal(approval_roll_list(&roll, &standing, standing.newest, listed), 2);
    assert_memory_equal(listed, recent, sizeof(recent));
    assert_int_equal(approval_roll_list(&roll, &standing, standing.root, listed), 0);
}

static void test_only_a_gift_of_the_newest_generation_counts(void **state) {
    (void)state;
    static struct approval_gift gift = { .root = { 1 }, .hash = { 1 }, .count = 1 };
    static struct approval_gift taken;
    struct adoption_standing stale = standing;
    stale.has_authority = false;
    approval_roll_note_gift(&roll, &gift);
    assert_false(approval_roll_take_gift(&roll, &standing, &taken));
    gift.hash[0] = 5;
    approval_roll_note_gift(&roll, &gift);
    assert_false(approval_roll_take_gift(&roll, &stale, &taken));
    assert_true(approval_roll_take_gift(&roll, &standing, &taken));
    assert_int_equal(taken.hash[0], 5);
    assert_false(approval_roll_take_gift(&roll, &standing, &taken));
}

static void test_a_full_roll_keeps_the_members_in_use(void **state) {
    (void)state;
    for (uint32_t i = 0; i < APPROVAL_ROLL_COUNT_MAX; i++) {
        assert_true(add(i, &ours));
    }
    assert_true(has(0, &ours));
    assert_true(add(APPROVAL_ROLL_COUNT_MAX, &ours));
    assert_true(has(0, &ours) && has(2, &ours) && has(APPROVAL_ROLL_COUNT_MAX, &ours));
    assert_false(has(1, &ours));
}

#define TEST(name) cmocka_unit_test_setup(name, set_up)

int main(void) {
    struct CMUnitTest tests[14 + TEST_ROWS(rows)] = {
        TEST(test_a_threshold_of_different_listed_custodians_approves),
        TEST(test_an_approval_expires),
        TEST(test_a_withdrawal_concerns_one_custodian_and_one_measurement),
        TEST(test_an_earlier_approval_never_undoes_a_withdrawal),
        TEST(test_as_many_other_withdrawals_void_an_approval),
        TEST(test_a_challenge_is_used_once),
        TEST(test_a_lost_majority_voids_approvals),
        TEST(test_a_custodian_at_the_limit_can_still_withdraw),
        TEST(test_each_approved_measurement_is_listed_once),
        TEST(test_a_decision_is_written_and_read),
        TEST(test_decisions_need_voters_and_authority),
        TEST(test_only_a_gift_of_the_newest_generation_counts),
        TEST(test_an_admission_belongs_to_one_generation),
        TEST(test_a_full_roll_keeps_the_members_in_use),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_give, rows);
    return cmocka_run_group_tests_name("approval", tests, NULL, NULL);
}
