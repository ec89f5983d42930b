/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the head on which the chain sources agree, and dates it by head.h or, in a halt, by halt.h. */
#include "base/clock.h"
#include "ethereum/sources_internal.h"

/* After this many failures in a row, the node's threads share two attempts in each refresh interval. */
#define FAILURE_COUNT_MAX 4u

/* One round of asking for the newest block. */
struct round {
    struct head_instant at;
    struct votes newest;
    struct vote head; /* Not cast if no block has a majority. */
};

static RC fetch_block(struct sources *sources, uint64_t number, struct votes *out) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    struct status why;
    TRY(jsonrpc_batch_add(&batch, "eth_getBlockByNumber",
                          json_pack("[o, b]", jsonrpc_quantity_json(number), 0)));
    return sources_collect(sources, &batch, SOURCES_WAIT_MAJORITY, out, &why);
}

static void fetch_cb(void *ctx, uint64_t number, struct votes *out) {
    if (fetch_block(ctx, number, out).err != E_OK) {
        *out = (struct votes){ 0 };
    }
}

static RC run_round(struct sources *sources, enum sources_wait wait, struct round *round,
                    struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    TRY(jsonrpc_batch_add(&batch, "eth_getBlockByNumber", json_pack("[s, b]", "latest", 0)));
    round->at.asked_mono_ms = clock_mono_ms();
    TRY(sources_collect(sources, &batch, wait, &round->newest, why));
    round->head = vote_head(&round->newest, sources, fetch_cb);
    round->at.answered_mono_ms = clock_mono_ms();
    round->at.answered_unix_ms = clock_unix_ms();
    return OK;
}

/* On input, *why says why head_take found the head too old. */
static RC take_old(struct sources *sources, const struct round *round, struct sources_head *out,
                   struct status *why) {
    const uint64_t asked_ms = round->at.asked_mono_ms;
    const int64_t age_ms =
        (int64_t)asked_ms + sources->anchor.bound_ms - (int64_t)out->as_of_unix_ms;
    struct status reason;
    /* Otherwise the head only seems old, because of the wall clock or a late response. */
    ENSURE(age_ms > (int64_t)sources->anchor.cfg.stall_ms / 2, UNAVAILABLE);
    const struct rc rc =
        halt_take_old(&sources->halt, out->head.number, &round->newest, asked_ms, &reason);
    if (rc.err != E_OK) {
        status_lead(&reason, "%s; ", why->text);
        *why = reason;
        return rc;
    }
    out->is_halted = true;
    out->as_of_mono_ms = sources->halt.as_of_ms;
    out->as_of_unix_ms = (uint64_t)((int64_t)out->as_of_mono_ms + sources->anchor.bound_ms);
    *why = (struct status){ 0 };
    return OK;
}

static RC take_round(struct sources *sources, const struct round *round, struct sources_head *out,
                     struct status *why) {
    if (!round->head.is_cast) {
        return FAIL(why, UNAVAILABLE,
                    "no majority agrees on a block; see chain_sources in /status");
    }
    /* Only the host's clock dates the first head, and an honest source confirms any past block. */
    if (!sources->anchor.has_head &&
        !vote_is_newest(&round->head, &round->newest, sources->anchor.cfg.stall_ms / 1000)) {
        return FAIL(why, UNAVAILABLE,
                    "their newest blocks are too far apart; see chain_sources in /status");
    }
    *out = (struct sources_head){ .head = round->head.block,
                                  .base_fee_wei = round->head.base_fee_wei,
                                  .as_of_unix_ms = round->head.block.timestamp_unix_s * 1000 };
    const struct rc rc =
        head_take(&sources->anchor, &out->head, round->at, &out->as_of_mono_ms, why);
    if (rc.err == E_UNAVAILABLE) {
        return take_old(sources, round, out, why);
    }
    TRY(rc);
    out->as_of_mono_ms = halt_take_recent(&sources->halt, out->head.number, out->as_of_mono_ms);
    return OK;
}

/* The first majority to respond usually has a recent head. If it does not, more sources are awaited. */
static RC read_head(struct sources *sources, struct sources_head *out, struct status *why) {
    struct round round = { 0 };
    TRY(run_round(sources,
                  sources->halt.is_halted ? SOURCES_WAIT_RESPONSIVE : SOURCES_WAIT_MAJORITY, &round,
                  why));
    /* A source can report an old block with a new timestamp, which shows only in the agreed block. */
    if (!vote_is_complete(&round.newest) && !vote_is_recent(&round.head, &round.newest)) {
        TRY(run_round(sources, SOURCES_WAIT_RESPONSIVE, &round, why));
    }
    struct rc rc = take_round(sources, &round, out, why);
    if (rc.err != E_OK && !vote_is_complete(&round.newest)) {
        TRY(run_round(sources, SOURCES_WAIT_ALL, &round, why));
        rc = take_round(sources, &round, out, why);
    }
    if (rc.err != E_OK) {
        status_lead(why, "chain sources: ");
    }
    return rc;
}

RC sources_read_head(struct sources *sources, enum budget_account account, struct sources_head *out,
                     struct status *why) {
    if (account == BUDGET_NODE && clock_mono_ms() < atomic_load(&sources->suspended_until_ms)) {
        return FAIL(why, UNAVAILABLE,
                    "chain sources: no majority of the sources returns the same result; see "
                    "chain_sources in /status");
    }
    (void)pthread_mutex_lock(&sources->head_mutex);
    if (sources->head_failure_count < FAILURE_COUNT_MAX ||
        clock_mono_ms() >= sources->head_failed_until_ms) {
        sources->head_account = account;
        sources->head_why = (struct status){ 0 };
        sources->head_rc = read_head(sources, out, &sources->head_why);
        sources->head_failure_count =
            sources->head_rc.err == E_OK ? 0 : sources->head_failure_count + 1;
        sources->head_failed_until_ms = clock_mono_ms() + sources->cfg.timers.refresh_ms / 2;
    }
    const struct rc rc = sources->head_rc;
    *why = sources->head_why;
    atomic_store(&sources->halt_until_ms, sources->halt.is_halted ? sources->halt.until_ms : 0);
    (void)pthread_mutex_unlock(&sources->head_mutex);
    return rc;
}

uint64_t sources_halt_until_ms(const struct sources *sources) {
    return sources == NULL ? 0 : atomic_load(&sources->halt_until_ms);
}
