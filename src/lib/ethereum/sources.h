/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the chain from several JSON-RPC servers, and returns only what a majority of them says
 * (docs/reference/chain-sources.md). All threads of a node share one object.
 *
 * Each source has one thread and one connection. A request goes to all sources, and returns as soon as
 * it is decided. The slower sources still respond, so that their faults are noticed. A source that
 * refuses requests is left out for a while. Every call is charged to an account of the budget. */
#pragma once

#include "ethereum/budget.h"
#include "ethereum/halt.h"
#include "ethereum/jsonrpc.h"

#define SOURCES_CALL_COUNT_MAX 10 /* In one batch. */
#define SOURCES_TIMEOUT_MS 10000u
#define SOURCES_DETAIL_BYTES 280

struct sources; /* Opaque. */

/* All pointers are borrowed until sources_close. */
struct sources_cfg {
    const struct sources_list *list;
    struct span ca_pem;                                  /* The only CAs that are trusted. */
    struct http_client_proxy proxies[SOURCES_COUNT_MAX]; /* For each source. */
    uint64_t chain_id;
    struct head_cfg head;
    struct halt_cfg halt;
    struct budget_cfg timers;
    uint64_t fault_hold_ms; /* A source's fault is reported for at least this long. */
    uint32_t answer_bytes_max;
    const char *const *custom_errors; /* As in struct jsonrpc_cfg. */
    atomic_bool *stop; /* Once true, requests fail within a second. sources_close sets it too. */
};

/* Starts the threads, and does not connect yet. The caller owns *out, which is NULL on error.
 * BAD_CONFIG with *why, NOMEM. */
RC sources_init(struct sources **out, const struct sources_cfg *cfg, struct status *why);
/* Frees *sources and sets it to NULL, once no other thread uses it. Accepts NULL in *sources. */
void sources_close(struct sources **sources);

/* Like jsonrpc_send, for calls that name their block. A call without a majority gets an error, as if
 * from a server. Blocks for at most SOURCES_TIMEOUT_MS. UNAVAILABLE with *why if no majority responds;
 * TOO_BIG above SOURCES_CALL_COUNT_MAX calls; NOMEM. */
RC sources_send(struct sources *sources, enum budget_account account, struct jsonrpc_batch *batch,
                struct status *why);

/* Like budget_wait_ms. Ask before a read that no timer demands. Returns 0 if sources is NULL. Never waits
 * for the network. */
uint32_t sources_wait_ms(struct sources *sources, enum budget_account account);

struct sources_head {
    struct head head;
    uint64_t base_fee_wei;
    uint64_t as_of_mono_ms; /* When its state was current. */
    uint64_t as_of_unix_ms; /* The same by the chain's time: its timestamp, except in a halt. */
    bool is_halted;         /* It is old, but the chain has no recent block (halt.h). */
};
/* Finds the highest block on which a majority agrees, and checks its age. Blocks. UNAVAILABLE or
 * MALFORMED with *why, NOMEM. */
RC sources_read_head(struct sources *sources, enum budget_account account, struct sources_head *out,
                     struct status *why);
/* If the last accepted head was that of a halt, returns the monotonic time until which the halt is
 * accepted. Otherwise returns 0, also if sources is NULL. Does not block. */
uint64_t sources_halt_until_ms(const struct sources *sources);

/* A source with several faults has the last state that applies. */
enum sources_state {
    SOURCES_UNKNOWN,
    SOURCES_OK,
    SOURCES_FAILING,
    SOURCES_BEHIND,
    SOURCES_DISAGREES,
    SOURCES_STATE_COUNT
};
/* Returns a static name, such as "ok". */
const char *sources_state_name(enum sources_state state);

struct sources_report {
    const char *host; /* Borrowed from the list. */
    enum sources_state state;
    char detail[SOURCES_DETAIL_BYTES]; /* Printable ASCII. Empty without a fault. */
    uint64_t head_block;
    uint64_t request_count; /* Each call of a batch counts, as it does for providers. */
    uint64_t failure_count;
    uint64_t disagreement_count;
};
/* Fills a report for each source, and returns their number; 0 if sources is NULL. Never waits for the
 * network. */
size_t sources_report(struct sources *sources, struct sources_report out[static SOURCES_COUNT_MAX]);
