/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the accounts of calls to the chain sources. budget.h explains the method. */
#include "ethereum/budget.h"

#define CALL INT64_C(60000)
#define DEFAULT_REFRESH_MS 10000
#define DEFAULT_TICK_MS 60000
#define FAILURE_COUNT_MAX 4u
#define POOL_MAX (30 * CALL)
/* A node polls the chain until it serves, so its own account is larger at first. */
#define START_MS 300000u
#define START_FACTOR 6

/* With the default timers, an idle node makes 19.5 calls a minute, and the incomes add up to 38. The first
 * two incomes also cover a second call for each head, which sources at different heights need. */
static const struct {
    int64_t calls_per_minute;
    int64_t call_count_max;
} shares[BUDGET_ACCOUNT_COUNT] = {
    [BUDGET_NODE] = { 11, 100 }, /* Confirming a new generation takes up to 90 calls. */
    [BUDGET_REFRESH] = { 18, 30 }, [BUDGET_HAND_OVER] = { 1, 400 }, /* Three calls for each generation of a joining node. */
    [BUDGET_KNOWN] = { 2, 30 },    [BUDGET_UNKNOWN] = { 2, 30 },    [BUDGET_OWNER] = { 2, 30 },
    [BUDGET_APPS] = { 2, 30 },
};

static int64_t clamp(int64_t value, int64_t low, int64_t high) {
    const int64_t raised = value > low ? value : low;
    return raised < high ? raised : high;
}

static int64_t scaled(const struct budget *budget, unsigned account, int64_t amount) {
    const int64_t default_ms = account == BUDGET_NODE ? DEFAULT_TICK_MS : DEFAULT_REFRESH_MS;
    const uint64_t timer_ms = account == BUDGET_NODE ? budget->cfg.tick_ms : budget->cfg.refresh_ms;
    return amount * default_ms / clamp((int64_t)timer_ms, 1, default_ms);
}

static int64_t income_of(const struct budget *budget, unsigned account) {
    return scaled(budget, account, shares[account].calls_per_minute);
}

static int64_t capacity_of(const struct budget *budget, unsigned account) {
    const bool is_starting =
        account == BUDGET_NODE && budget->filled_at_ms - budget->started_at_ms < START_MS;
    return scaled(budget, account, shares[account].call_count_max * CALL) *
           (is_starting ? START_FACTOR : 1);
}

/* Returns what the account cannot hold. */
static int64_t deposit(struct budget *budget, unsigned account, int64_t amount) {
    const int64_t sum = budget->balances[account] + amount;
    budget->balances[account] = clamp(sum, INT64_MIN, capacity_of(budget, account));
    return sum - budget->balances[account];
}

static void refill(struct budget *budget, uint64_t now_ms) {
    const int64_t elapsed_ms = (int64_t)(now_ms - budget->filled_at_ms);
    int64_t excess = 0;
    budget->filled_at_ms = now_ms;
    for (unsigned i = 0; i < BUDGET_ACCOUNT_COUNT; i++) {
        excess += deposit(budget, i, income_of(budget, i) * elapsed_ms);
    }
    budget->pool = clamp(budget->pool + deposit(budget, BUDGET_REFRESH, excess), 0, POOL_MAX);
}

void budget_init(struct budget *budget, struct budget_cfg cfg, uint64_t now_ms) {
    *budget = (struct budget){
        .cfg = cfg, .started_at_ms = now_ms, .filled_at_ms = now_ms, .pool = POOL_MAX
    };
    for (unsigned i = 0; i < BUDGET_ACCOUNT_COUNT; i++) {
        budget->balances[i] = capacity_of(budget, i);
    }
}

void budget_spend(struct budget *budget, enum budget_account account, uint32_t call_count,
                  uint64_t now_ms) {
    refill(budget, now_ms);
    const int64_t cost = call_count * CALL;
    const int64_t balance = budget->balances[account] - cost;
    const int64_t capacity = capacity_of(budget, account);
    /* The pool's upper half pays first, so that a steady load leaves the account full. The rest pays debts. */
    const int64_t surplus = clamp(budget->pool - POOL_MAX / 2, 0, cost);
    const int64_t drawn = clamp(-balance, surplus, budget->pool);
    budget->pool -= drawn;
    budget->balances[account] = clamp(balance + drawn, -capacity, capacity);
}

void budget_note_result(struct budget *budget, enum budget_account account, bool has_result) {
    const bool has_timer = account == BUDGET_NODE || account == BUDGET_REFRESH;
    budget->failure_counts[account] =
        has_result || !has_timer ? 0 : budget->failure_counts[account] + 1;
}

uint32_t budget_wait_ms(struct budget *budget, enum budget_account account, uint64_t now_ms) {
    refill(budget, now_ms);
    if (budget->failure_counts[account] >= FAILURE_COUNT_MAX) {
        return (uint32_t)budget->cfg.tick_ms;
    }
    const int64_t debt = -(budget->balances[account] + budget->pool);
    return debt < 0 ? 0
                    : (uint32_t)clamp(debt / income_of(budget, account), 1,
                                      (int64_t)budget->cfg.tick_ms);
}

bool budget_has_surplus(struct budget *budget, uint64_t now_ms) {
    refill(budget, now_ms);
    return budget->pool > POOL_MAX / 2;
}
