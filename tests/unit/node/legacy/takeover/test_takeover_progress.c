/* SPDX-License-Identifier: Apache-2.0 */
/* When an operator may end an earlier node's enclave, on a clock of the test's own. */
#include "takeover/progress.h"
#include "test.h"

#define SETTLE_MS 60000u
#define STEP_MS 10000u
#define STOP_MS 100000u

/* What a node does in each round, of STEP_MS, after its instance was stopped on chain: a letter for each.
 * w: new data is in its answer; s: nothing is, and it still serves; q: nor does it serve; f: it answers, but not
 * with its data; -: it is silent; o: as q, but the data is on no other node. */
static struct row {
    const char *name;
    const char *rounds;
    enum takeover_phase want;
    size_t at; /* The round after which it is so, and not before; 0: it is not at the end. */
} rows[] = {
    /* That it says it no longer serves is not authenticated, and does not shorten the wait. */
    { "two_minutes_after_the_stop", "qqqqqqqqqqqqq", TAKEOVER_DONE, 13 },
    { "not_sooner", "qqqqqqqqqqqq", TAKEOVER_STOPPED, 0 },
    { "writes_in_the_first_minute", "wwwwwwwqqqqqq", TAKEOVER_DONE, 13 },
    { "new_data_begins_anew", "qqqqqqqqqqqwqqqqqq", TAKEOVER_DONE, 18 },
    { "a_failure_begins_anew", "qqqqqqqqqqqfqqqqqqq", TAKEOVER_DONE, 19 },
    { "silence_begins_anew", "qqqqqqqqqqq-qqqqqqq", TAKEOVER_DONE, 19 },
    { "it_serves", "sssssssssssssssq", TAKEOVER_DONE, 16 },
    { "it_does_not_know_that_it_was_stopped", "sssssssssssssssssssssssssssssss", TAKEOVER_DONE,
      31 },
    { "only_here", "oooooooooooooooq", TAKEOVER_DONE, 16 },
    { "it_ended", "-------------------------------", TAKEOVER_LOST, 31 },
    { "it_ended_later", "qqq-------------------------------", TAKEOVER_LOST, 33 },
    { "it_refuses", "fffffffffffffffffffffffffffffff", TAKEOVER_LOST, 31 },
    { "it_refuses_later", "qqqfffffffffffffffffffffffffffffff", TAKEOVER_LOST, 33 },
};

static void answer(struct takeover_progress *p, char what, uint64_t now_ms) {
    const struct takeover_answer answer = {
        .asked_ms = now_ms,
        .settle_ms = SETTLE_MS,
        .is_whole = what != '-' && what != 'f',
        .is_same = what != 'w' && what != '-' && what != 'f',
        .is_safe = what != 'o',
        .serves = what == 's' || what == 'w',
    };
    takeover_progress_answer(p, &answer, now_ms);
}

static void test_row(void **state) {
    const struct row *row = *state;
    struct takeover_progress p = { 0 };
    /* The same answers for long before: they do not count. */
    for (uint64_t now_ms = SETTLE_MS; now_ms < STOP_MS; now_ms += STEP_MS) {
        takeover_progress_list(&p, true, now_ms);
        answer(&p, 's', now_ms);
        assert_int_equal(p.phase, TAKEOVER_ACTIVE);
    }
    for (size_t i = 0; row->rounds[i] != '\0'; i++) {
        uint64_t now_ms = STOP_MS + i * STEP_MS;
        takeover_progress_list(&p, false, now_ms);
        answer(&p, row->rounds[i], now_ms);
        bool is_over = row->at != 0 && i + 1 >= row->at;
        assert_int_equal(p.phase, is_over ? row->want : TAKEOVER_STOPPED);
    }
    assert_int_equal(p.phase, row->want);
    takeover_progress_list(&p, true, UINT64_C(10000000)); /* The chain took it back. */
    assert_int_equal(p.phase, TAKEOVER_ACTIVE);
}

/* Silence can be a proxy's doing, so a lost node is still asked. */
static void test_lost_node_returns(void **state) {
    (void)state;
    struct takeover_progress p = { 0 };
    uint64_t now_ms = STOP_MS + TAKEOVER_PATIENCE * SETTLE_MS;
    takeover_progress_list(&p, false, STOP_MS);
    answer(&p, '-', now_ms);
    assert_int_equal(p.phase, TAKEOVER_LOST);
    answer(&p, 'f', now_ms + STEP_MS);
    assert_int_equal(p.phase, TAKEOVER_LOST);
    answer(&p, 'q', now_ms + SETTLE_MS);
    assert_int_equal(p.phase, TAKEOVER_STOPPED);
    answer(&p, 'q', now_ms + SETTLE_MS + SETTLE_MS);
    assert_int_equal(p.phase, TAKEOVER_DONE);
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(rows) + 1];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_row, rows);
    tests[count++] = (struct CMUnitTest)cmocka_unit_test(test_lost_node_returns);
    return cmocka_run_group_tests_name("takeover_progress", tests, NULL, NULL);
}
