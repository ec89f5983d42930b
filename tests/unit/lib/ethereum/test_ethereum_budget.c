/* SPDX-License-Identifier: Apache-2.0 */
/* A day of a node's calls, with readers that take all that they can get. */
#include "ethereum/budget.h"
#include "test.h"

#define DAY_S 86400u
#define MINUTES_PER_DAY 1440u
#define STEP_S 2u

static const struct budget_cfg defaults = { .refresh_ms = 10000, .tick_ms = 60000 };

/* greedy has a bit for each account. head_cost is 2 if the sources are at different heights. */
static void run_day(unsigned greedy, uint32_t head_cost) {
    struct budget budget;
    uint32_t spent[BUDGET_ACCOUNT_COUNT] = { 0 };
    uint32_t total = 0;
    budget_init(&budget, defaults, 0);
    for (uint64_t s = 0; s < DAY_S; s += STEP_S) {
        const uint32_t timed[BUDGET_ACCOUNT_COUNT] = {
            [BUDGET_REFRESH] = s % 10 == 0 ? head_cost + 1 : 0,
            [BUDGET_NODE] = s % 60 == 0 ? 3 * head_cost + 4 : 0,
        };
        for (enum budget_account i = 0; i < BUDGET_ACCOUNT_COUNT; i++) {
            const bool is_greedy = (greedy >> i & 1) != 0;
            const bool has_credit = budget_wait_ms(&budget, i, s * 1000) == 0;
            const uint32_t count = timed[i] + (is_greedy && has_credit ? 6 : 0);
            assert_true(is_greedy || has_credit);
            budget_spend(&budget, i, count, s * 1000);
            spent[i] += count;
            total += count;
        }
    }
    assert_in_range(total, greedy == 0 ? 0 : 54000, 56000);
    for (unsigned i = 0; i < BUDGET_ACCOUNT_COUNT; i++) {
        assert_true((greedy >> i & 1) == 0 || spent[i] >= MINUTES_PER_DAY);
    }
}

static void test_no_reader_exceeds_the_budget_or_starves_another(void **state) {
    (void)state;
    for (uint32_t head_cost = 1; head_cost <= 2; head_cost++) {
        for (unsigned i = 0; i < BUDGET_ACCOUNT_COUNT; i++) {
            run_day(1U << i, head_cost);
        }
        run_day(1U << BUDGET_UNKNOWN | 1U << BUDGET_OWNER | 1U << BUDGET_APPS, head_cost);
        run_day(~0U, head_cost);
    }
}

static uint32_t wait_after(struct budget_cfg cfg, enum budget_account account, uint32_t count,
                           uint64_t at_ms) {
    struct budget budget;
    budget_init(&budget, cfg, 0);
    budget_spend(&budget, account, count, at_ms);
    return budget_wait_ms(&budget, account, at_ms);
}

static void test_bursts(void **state) {
    (void)state;
    assert_int_equal(wait_after(defaults, BUDGET_UNKNOWN, 59, 0), 0);
    assert_int_equal(wait_after(defaults, BUDGET_UNKNOWN, 61, 1000000000), 30000);
    assert_int_equal(wait_after(defaults, BUDGET_NODE, 600, 0), 0);
    assert_int_equal(wait_after(defaults, BUDGET_NODE, 600, 300000), defaults.tick_ms);
    assert_int_equal(wait_after((struct budget_cfg){ 1000, 60000 }, BUDGET_UNKNOWN, 331, 0), 3000);
    assert_int_equal(wait_after((struct budget_cfg){ 3600000, 60000 }, BUDGET_UNKNOWN, 61, 0),
                     30000);
}

static void test_failures_leave_only_the_timers(void **state) {
    (void)state;
    struct budget budget;
    budget_init(&budget, defaults, 0);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(budget_wait_ms(&budget, BUDGET_NODE, 0), 0);
        budget_note_result(&budget, BUDGET_NODE, false);
        budget_note_result(&budget, BUDGET_APPS, false);
    }
    assert_int_equal(budget_wait_ms(&budget, BUDGET_NODE, 0), defaults.tick_ms);
    assert_int_equal(budget_wait_ms(&budget, BUDGET_APPS, 0), 0);
    budget_note_result(&budget, BUDGET_NODE, true);
    assert_int_equal(budget_wait_ms(&budget, BUDGET_NODE, 0), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_reader_exceeds_the_budget_or_starves_another),
        cmocka_unit_test(test_bursts),
        cmocka_unit_test(test_failures_leave_only_the_timers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
