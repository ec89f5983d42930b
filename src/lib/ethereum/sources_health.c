/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks each chain source's faults for operators. A source's state never changes how its votes count. */
#include <inttypes.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/text.h"
#include "ethereum/sources_internal.h"

/* A source that trails by more cannot take a failed source's place without delay. */
#define BEHIND_S 5u
/* A source that responds late has a later block, but not by this much. */
#define AHEAD_S (3 * SOURCES_TIMEOUT_MS / 1000)

const char *sources_state_name(enum sources_state state) {
    static const char *const names[SOURCES_STATE_COUNT] = { "unknown", "ok", "failing", "behind",
                                                            "disagrees" };
    ASSERT(state < SOURCES_STATE_COUNT);
    return names[state];
}

void sources_locked_note(struct source *source, enum sources_state state, const char *detail) {
    struct sources_report *report = &source->report;
    const uint64_t now_ms = clock_mono_ms();
    report->failure_count += state == SOURCES_FAILING ? 1 : 0;
    report->disagreement_count += state == SOURCES_DISAGREES ? 1 : 0;
    if (state >= report->state || now_ms >= source->state_until_ms) {
        report->state = state;
        (void)text_escape(span_str(detail), report->detail, sizeof(report->detail));
        source->state_until_ms = now_ms + source->sources->cfg.fault_hold_ms;
    }
}

static void locked_assess_newest(struct source *source, const struct vote *vote,
                                 const struct vote *median) {
    char detail[SOURCES_DETAIL_BYTES];
    const bool has_moved = source->report.head_block != vote->number;
    source->report.head_block = vote->number;
    /* While the chain catches up, a moment's delay is many blocks. */
    const bool is_catching_up = sources_halt_until_ms(source->sources) != 0 && has_moved;
    if (median == NULL || is_catching_up) {
        return;
    }
    (void)snprintf(detail, sizeof(detail),
                   "its newest block is %" PRIu64 ", and the majority's is %" PRIu64, vote->number,
                   median->number);
    if (vote_trails(vote, median, BEHIND_S)) {
        sources_locked_note(source, SOURCES_BEHIND, detail);
    } else if (vote_trails(median, vote, AHEAD_S)) {
        sources_locked_note(source, SOURCES_DISAGREES, detail);
    }
}

static void locked_assess_call(struct source *source, const struct sources_poll *poll, size_t idx) {
    const struct jsonrpc_call *call = &poll->request.calls[idx];
    const struct sources_part *part = &poll->parts[source->idx];
    const struct vote *vote = &poll->votes[idx].at[source->idx];
    const struct vote *agreed = vote_decide(&poll->votes[idx]);
    const enum ballot_rule rule = ballot_rule_of(call);
    char detail[SOURCES_DETAIL_BYTES];
    if (rule == BALLOT_VOLATILE || rule == BALLOT_HINT) {
        return;
    }
    if (!vote->is_cast) {
        if (part->is_done) {
            sources_locked_note(source, SOURCES_FAILING, part->why.text);
        }
        return;
    }
    if (rule == BALLOT_NEWEST) {
        locked_assess_newest(source, vote, vote_median(&poll->votes[idx]));
    }
    if (agreed != NULL && !vote_equal(vote, agreed) &&
        (rule == BALLOT_EXACT || vote->number == agreed->number)) {
        (void)snprintf(detail, sizeof(detail), "its result of %s differs from the majority's",
                       call->method);
        sources_locked_note(source, SOURCES_DISAGREES, detail);
    }
    sources_locked_note(source, SOURCES_OK, "");
}

void sources_locked_assess(struct sources *sources, const struct sources_poll *poll) {
    for (size_t i = 0; i < sources->count; i++) {
        for (size_t k = 0; k < poll->request.count && poll->parts[i].has_response; k++) {
            locked_assess_call(&sources->at[i], poll, k);
        }
    }
}

size_t sources_report(struct sources *sources,
                      struct sources_report out[static SOURCES_COUNT_MAX]) {
    if (sources == NULL) {
        return 0;
    }
    (void)pthread_mutex_lock(&sources->mutex);
    for (size_t i = 0; i < sources->count; i++) {
        out[i] = sources->at[i].report;
    }
    (void)pthread_mutex_unlock(&sources->mutex);
    return sources->count;
}
