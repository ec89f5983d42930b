/* SPDX-License-Identifier: Apache-2.0 */
/* A poll of the chain sources, on the thread that needs its result: opens it, waits until it is
 * decided, and returns the majority's responses. */
#include <string.h>

#include "base/clock.h"
#include "base/threads.h"
#include "ethereum/sources_internal.h"

#define CODE_SERVER_ERROR (-32000)

/* ---- Slots ---- */

static bool is_in_use(const struct sources_poll *poll) {
    bool is_asking = false;
    for (size_t i = 0; i < SOURCES_COUNT_MAX; i++) {
        is_asking = is_asking || poll->parts[i].is_asking;
    }
    return poll->is_awaited || is_asking;
}

/* Returns true if no further vote is expected. */
static bool locked_has_ended(const struct sources *sources, const struct sources_poll *poll,
                             enum sources_wait wait) {
    bool is_done = true;
    for (size_t i = 0; i < sources->count; i++) {
        const bool is_ignored = wait != SOURCES_WAIT_ALL && sources->at[i].is_silent;
        is_done = is_done && (poll->parts[i].is_done || is_ignored);
    }
    return is_done || poll->is_futile || clock_mono_ms() >= poll->deadline_at_ms ||
           atomic_load(sources->cfg.stop);
}

static void locked_free(struct sources *sources, struct sources_poll *poll) {
    sources_locked_assess(sources, poll);
    for (size_t i = 0; i < sources->count; i++) {
        for (size_t k = 0; k < poll->request.count; k++) {
            json_decref(poll->parts[i].items[k]);
        }
    }
    jsonrpc_batch_close(&poll->request);
    memset(poll, 0, sizeof(*poll));
}

void sources_locked_sweep(struct sources *sources) {
    for (size_t i = 0; i < SOURCES_POLL_COUNT_MAX; i++) {
        struct sources_poll *poll = &sources->polls[i];
        if (poll->request.count > 0 && !is_in_use(poll) &&
            locked_has_ended(sources, poll, SOURCES_WAIT_ALL)) {
            locked_free(sources, poll);
        }
    }
}

/* Leaves out the paused sources. If the others are no majority, they are not asked either. */
static void locked_skip_paused(const struct sources *sources, struct sources_poll *poll) {
    size_t paused_count = 0;
    for (size_t i = 0; i < sources->count; i++) {
        poll->parts[i].is_done = clock_mono_ms() < sources->at[i].paused_until_ms;
        paused_count += poll->parts[i].is_done ? 1 : 0;
    }
    poll->is_futile = 2 * paused_count >= sources->count;
}

/* Takes a free slot, whose deadline is 0, or else the oldest poll that only slow sources still owe. */
static RC locked_open(struct sources *sources, enum budget_account account,
                      const struct jsonrpc_batch *batch, struct sources_poll **out) {
    struct sources_poll *poll = NULL;
    ENSURE(batch->count <= SOURCES_CALL_COUNT_MAX, TOO_BIG);
    for (size_t i = 0; i < SOURCES_POLL_COUNT_MAX; i++) {
        struct sources_poll *slot = &sources->polls[i];
        if (!is_in_use(slot) && (poll == NULL || slot->deadline_at_ms < poll->deadline_at_ms)) {
            poll = slot;
        }
    }
    ENSURE(poll != NULL, NOMEM);
    locked_free(sources, poll);
    TRY(jsonrpc_batch_copy(&poll->request, batch));
    poll->is_awaited = true;
    poll->account = account;
    locked_skip_paused(sources, poll);
    poll->deadline_at_ms = clock_mono_ms() + SOURCES_TIMEOUT_MS;
    for (size_t i = 0; i < batch->count; i++) {
        poll->votes[i].count = sources->count;
    }
    (void)pthread_cond_broadcast(&sources->changed);
    *out = poll;
    return OK;
}

/* ---- Waiting ---- */

static bool takes_median(const struct sources_poll *poll, size_t idx) {
    const enum ballot_rule rule = ballot_rule_of(&poll->request.calls[idx]);
    return rule == BALLOT_HINT || rule == BALLOT_NEWEST;
}

static const struct vote *winner_of(const struct sources_poll *poll, size_t idx) {
    return takes_median(poll, idx) ? vote_median(&poll->votes[idx])
                                   : vote_decide(&poll->votes[idx]);
}

/* Anybody's contract can fail at every source. A source that hangs must not prolong that call. */
static bool is_lost(const struct sources_poll *poll, size_t idx) {
    size_t pending_count = 0;
    for (size_t i = 0; i < poll->votes[idx].count; i++) {
        pending_count += poll->parts[i].is_done || poll->votes[idx].at[i].is_cast ? 0 : 1;
    }
    return !takes_median(poll, idx) && !vote_is_open(&poll->votes[idx], pending_count);
}

static bool locked_is_decided(const struct sources *sources, const struct sources_poll *poll,
                              enum sources_wait wait) {
    for (size_t i = 0; i < poll->request.count; i++) {
        const enum ballot_rule rule = ballot_rule_of(&poll->request.calls[i]);
        const struct vote *winner = winner_of(poll, i);
        if (is_lost(poll, i)) {
            continue;
        }
        if (winner == NULL) {
            return locked_has_ended(sources, poll, SOURCES_WAIT_ALL);
        }
        /* One of the first sources can pull a median down. */
        const bool is_doubtful =
            (rule == BALLOT_HINT && vote_decide(&poll->votes[i]) == NULL) ||
            (rule == BALLOT_NEWEST &&
             (wait != SOURCES_WAIT_MAJORITY || !vote_is_recent(winner, &poll->votes[i])));
        if (is_doubtful && !locked_has_ended(sources, poll, wait)) {
            return false;
        }
    }
    return true;
}

static RC locked_await(struct sources *sources, const struct sources_poll *poll,
                       enum sources_wait wait, struct status *why) {
    size_t count = 0;
    while (!locked_is_decided(sources, poll, wait)) {
        threads_wait_until(&sources->changed, &sources->mutex, poll->deadline_at_ms);
    }
    for (size_t i = 0; i < sources->count; i++) {
        count += poll->parts[i].has_response ? 1 : 0;
    }
    if (2 * count > sources->count) {
        return OK;
    }
    status_set(why, STATUS_UNAVAILABLE, "see chain_sources in /status");
    for (size_t i = sources->count; i > 0; i--) {
        const struct sources_part *part = &poll->parts[i - 1];
        if (!part->has_response && (part->is_done || clock_mono_ms() >= poll->deadline_at_ms)) {
            status_lead(why, "%s failed; ", sources->at[i - 1].report.host);
        }
    }
    status_lead(why, "no majority of the %zu chain sources responds: ", sources->count);
    return ERR(UNAVAILABLE);
}

static void locked_release(struct sources *sources, struct sources_poll *poll) {
    poll->is_awaited = false;
    sources_locked_sweep(sources);
}

/* ---- Results ---- */

/* The error has a fixed text, because readers recognize some errors by their words. */
static json_t *locked_take_item(struct sources_poll *poll, size_t idx) {
    const struct vote *winner = winner_of(poll, idx);
    if (winner == NULL) {
        return json_pack("{s:{s:i, s:s}}", "error", "code", CODE_SERVER_ERROR, "message",
                         "no majority of the sources returns the same result");
    }
    json_t **slot = &poll->parts[winner - poll->votes[idx].at].items[idx];
    json_t *item = *slot;
    *slot = NULL;
    return item;
}

static void locked_note_result(struct sources *sources, enum budget_account account,
                               bool has_result) {
    const uint64_t now_ms = clock_mono_ms();
    const uint64_t tick_ms = sources->cfg.timers.tick_ms;
    budget_note_result(&sources->budget, account, has_result);
    if (has_result && (account == BUDGET_REFRESH || account == BUDGET_NODE)) {
        budget_note_result(&sources->budget, BUDGET_NODE, true);
        atomic_store(&sources->suspended_until_ms, 0);
    } else if (account == BUDGET_NODE &&
               budget_wait_ms(&sources->budget, account, now_ms) == tick_ms) {
        atomic_store(&sources->suspended_until_ms, now_ms + tick_ms / 2);
    }
}

static RC locked_answer(struct sources *sources, struct sources_poll *poll,
                        struct jsonrpc_batch *batch, struct status *why) {
    TRY(locked_await(sources, poll, SOURCES_WAIT_MAJORITY, why));
    locked_note_result(sources, poll->account, winner_of(poll, 0) != NULL);
    ASSERT(batch->answer == NULL);
    batch->answer = json_array();
    for (size_t i = 0; i < batch->count; i++) {
        json_t *item = locked_take_item(poll, i);
        ENSURE(json_array_append_new(batch->answer, item) == 0, NOMEM);
        batch->calls[i].result = json_object_get(item, "result");
        batch->calls[i].error = json_object_get(item, "error");
    }
    return OK;
}

uint32_t sources_wait_ms(struct sources *sources, enum budget_account account) {
    if (sources == NULL ||
        (account == BUDGET_NODE && atomic_load(&sources->suspended_until_ms) != 0)) {
        return 0;
    }
    (void)pthread_mutex_lock(&sources->mutex);
    const uint32_t wait_ms = budget_wait_ms(&sources->budget, account, clock_mono_ms());
    (void)pthread_mutex_unlock(&sources->mutex);
    return wait_ms;
}

RC sources_send(struct sources *sources, enum budget_account account, struct jsonrpc_batch *batch,
                struct status *why) {
    struct sources_poll *poll = NULL;
    *why = (struct status){ 0 };
    for (size_t i = 0; i < batch->count; i++) {
        ASSERT(ballot_rule_of(&batch->calls[i]) != BALLOT_NEWEST); /* Its median is one source's. */
    }
    (void)pthread_mutex_lock(&sources->mutex);
    struct rc rc = locked_open(sources, account, batch, &poll);
    if (poll != NULL) {
        rc = locked_answer(sources, poll, batch, why);
        locked_release(sources, poll);
    }
    (void)pthread_mutex_unlock(&sources->mutex);
    return rc;
}

RC sources_collect(struct sources *sources, const struct jsonrpc_batch *batch,
                   enum sources_wait wait, struct votes *out, struct status *why) {
    struct sources_poll *poll = NULL;
    (void)pthread_mutex_lock(&sources->mutex);
    struct rc rc = locked_open(sources, sources->head_account, batch, &poll);
    if (poll != NULL) {
        rc = locked_await(sources, poll, wait, why);
        *out = poll->votes[0];
        locked_release(sources, poll);
    }
    (void)pthread_mutex_unlock(&sources->mutex);
    return rc;
}
