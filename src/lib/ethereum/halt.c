/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether an old head may be used because the chain has halted. halt.h explains the method. */
#include "ethereum/halt.h"

static uint64_t greater(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

uint64_t halt_take_recent(struct halt *halt, uint64_t number, uint64_t as_of_ms) {
    halt->is_halted = false;
    halt->until_ms = greater(halt->until_ms, as_of_ms + halt->cfg.duration_ms_max);
    if (number < halt->number) {
        return as_of_ms;
    }
    halt->number = number;
    halt->as_of_ms = greater(halt->as_of_ms, as_of_ms);
    return halt->as_of_ms;
}

RC halt_take_old(struct halt *halt, uint64_t number, const struct votes *newest,
                 uint64_t asked_at_ms, struct status *why) {
    bool is_unanimous = true;
    bool has_reached_goal = halt->is_halted;
    uint64_t highest = 0;
    if (halt->until_ms == 0) {
        return FAIL(why, UNAVAILABLE, "a node cannot start during a halt");
    }
    if (asked_at_ms >= halt->until_ms) {
        return FAIL(why, UNAVAILABLE, "that is longer than CHAIN_HALT_SECONDS");
    }
    if (!vote_is_complete(newest)) {
        return FAIL(why, UNAVAILABLE, "a halt counts only if every source responds");
    }
    for (size_t i = 0; i < newest->count; i++) {
        is_unanimous = is_unanimous && vote_equal(&newest->at[i], &newest->at[0]);
        has_reached_goal = has_reached_goal && newest->at[i].number >= halt->goal_number;
        highest = greater(highest, newest->at[i].number);
    }
    if (number < halt->number) {
        return FAIL(why, UNAVAILABLE, "the sources have reported a higher block before");
    }
    if (is_unanimous || has_reached_goal) {
        halt->is_halted = true;
        halt->number = number;
        halt->as_of_ms = is_unanimous ? asked_at_ms : halt->goal_at_ms;
    }
    /* A goal that is not reached in time may be one source's error. */
    if (is_unanimous || has_reached_goal || asked_at_ms - halt->goal_at_ms > halt->cfg.lag_ms_max) {
        halt->goal_number = highest;
        halt->goal_at_ms = asked_at_ms;
    }
    if (!halt->is_halted || asked_at_ms - halt->as_of_ms > halt->cfg.lag_ms_max) {
        return FAIL(why, UNAVAILABLE, "a halt counts only if every source reports the same block");
    }
    halt->number = number;
    return OK;
}
