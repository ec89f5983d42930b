/* SPDX-License-Identifier: Apache-2.0 */
/* The state that the files sources*.c share. Functions named locked_ need sources->mutex. */
#pragma once

#include <pthread.h>

#include "ethereum/ballot.h"
#include "ethereum/sources.h"

/* Polls that are kept at once. A node has five threads that wait for one. */
#define SOURCES_POLL_COUNT_MAX 16

/* One source's part in a poll. */
struct sources_part {
    bool is_asking; /* The source's thread uses the poll, without the lock. */
    bool is_done;
    bool has_response;
    uint32_t attempt_count;
    uint64_t due_at_ms;
    uint64_t last_at_ms;                   /* An attempt from then on is the last. */
    json_t *items[SOURCES_CALL_COUNT_MAX]; /* Owned; from ballot_read. */
    struct status why;                     /* Why a vote is missing. */
};

/* One batch, sent to all sources. */
struct sources_poll {
    struct jsonrpc_batch request; /* Empty if the slot is free. */
    bool is_awaited;
    bool is_futile; /* It ends before any source sees it. */
    enum budget_account account;
    uint32_t paid_count; /* The attempts that were charged: the most that any source has had. */
    uint64_t deadline_at_ms;
    struct votes votes[SOURCES_CALL_COUNT_MAX];
    struct sources_part parts[SOURCES_COUNT_MAX];
};

struct source {
    struct sources *sources;
    size_t idx;
    struct jsonrpc *rpc; /* Only the source's thread uses it. */
    pthread_t thread;
    bool has_thread;
    bool is_silent;      /* Its last request got no response. */
    uint64_t backoff_ms; /* Its last pause, or 0 once it has served a call. */
    uint64_t paused_until_ms;
    uint64_t chain_id_until_ms; /* Its chain id counts as checked until then. */
    struct sources_report report;
    uint64_t state_until_ms; /* Until then, only a worse state replaces the report's. */
};

struct sources {
    struct sources_cfg cfg;
    size_t count;

    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool has_cond;
    struct source at[SOURCES_COUNT_MAX];
    struct sources_poll polls[SOURCES_POLL_COUNT_MAX];
    struct budget budget;
    /* After failures have ended BUDGET_NODE's credit, its reads fail without a call until then, or until a
     * refresh succeeds. They keep their usual retries, so the node resumes at once. */
    _Atomic uint64_t suspended_until_ms;

    /* Held for a whole read of the head, so that heads are judged in order. It precedes `mutex`. */
    pthread_mutex_t head_mutex;
    enum budget_account head_account;
    uint32_t
        head_failure_count; /* In a row. The latest failure stands until head_failed_until_ms. */
    uint64_t head_failed_until_ms;
    struct rc head_rc;
    struct status head_why;
    struct head_anchor anchor;
    struct halt halt;
    _Atomic uint64_t halt_until_ms;
};

/* Whom a poll awaits for the newest block. */
enum sources_wait {
    SOURCES_WAIT_MAJORITY,
    SOURCES_WAIT_RESPONSIVE, /* All but the silent sources. */
    SOURCES_WAIT_ALL,
};
/* Like sources_send, but returns the votes on the batch's first call. Needs head_mutex, and
 * charges head_account. */
RC sources_collect(struct sources *sources, const struct jsonrpc_batch *batch,
                   enum sources_wait wait, struct votes *out, struct status *why);
/* Frees the polls that nobody needs any more, after recording what they show about each source. */
void sources_locked_sweep(struct sources *sources);

/* Records an observation of a source. Copies detail. */
void sources_locked_note(struct source *source, enum sources_state state, const char *detail);
/* Compares each source's responses with the majority's. */
void sources_locked_assess(struct sources *sources, const struct sources_poll *poll);
