/* SPDX-License-Identifier: Apache-2.0 */
/* A node's budget of calls to each chain source (docs/reference/chain-sources.md#the-budget). All sources
 * get the same calls, so one count serves for all. Pure. The owner's lock guards it. Times are monotonic.
 *
 * Each reason for a read has an account: a token bucket that no other reason can drain. What a full account
 * cannot hold goes to the refreshes, and then to a pool that all accounts may use. A read starts only while
 * its account has credit, and may leave a debt. Reads that a timer demands start in any case. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum budget_account {
    BUDGET_NODE,    /* The node's own membership, the secret's hash and its generations. */
    BUDGET_REFRESH, /* The periodic read of members and wallets in use, which finds revocations. */
    BUDGET_HAND_OVER, /* Members that request a secret. */
    BUDGET_KNOWN,     /* Members and permitted wallets that connect, and accepted signatures. */
    BUDGET_UNKNOWN,   /* Other wallets. Anybody can drain this account and the next two. */
    BUDGET_OWNER,     /* Signatures of a contract that owns the cluster. */
    BUDGET_APPS,      /* The owners of apps, and their contracts' signatures. */
    BUDGET_ACCOUNT_COUNT
};

/* The node's timers; not 0. Shorter timers than the defaults raise the budget in proportion. */
struct budget_cfg {
    uint64_t refresh_ms;
    uint64_t tick_ms;
};

/* Embedded. Amounts are in 60,000ths of a call, so that calls a minute equal units a millisecond. */
struct budget {
    struct budget_cfg cfg;
    uint64_t started_at_ms;
    uint64_t filled_at_ms;
    int64_t balances[BUDGET_ACCOUNT_COUNT];
    uint32_t failure_counts[BUDGET_ACCOUNT_COUNT]; /* In a row. */
    int64_t pool;
};

/* Fills all accounts. */
void budget_init(struct budget *budget, struct budget_cfg cfg, uint64_t now_ms);
/* Records calls that are sent to each source. */
void budget_spend(struct budget *budget, enum budget_account account, uint32_t call_count,
                  uint64_t now_ms);
/* Records whether a call had a result. After a few failures in a row, the first two accounts have no credit
 * until a read that their timer demands succeeds. */
void budget_note_result(struct budget *budget, enum budget_account account, bool has_result);
/* Returns 0 if the account has credit. Otherwise returns how long its own income needs to repay its debt,
 * but at most tick_ms. */
uint32_t budget_wait_ms(struct budget *budget, enum budget_account account, uint64_t now_ms);
/* Returns true if calls are left over for what no read needs. */
bool budget_has_surplus(struct budget *budget, uint64_t now_ms);
