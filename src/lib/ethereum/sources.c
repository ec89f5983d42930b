/* SPDX-License-Identifier: Apache-2.0 */
/* The chain sources' threads. Each sends the open polls to its source, and records the votes. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/secret.h"
#include "base/text.h"
#include "base/threads.h"
#include "ethereum/sources_internal.h"

#define CONNECT_TIMEOUT_MS 5000u
/* The pause before the second attempt. It doubles for each further one. */
#define RETRY_MS 200u
/* A source may lack a block, or its state, for this long after the others have it. */
#define STATE_WAIT_MS 3000u
/* A source that refuses is paused for a tenth of a refresh interval, doubling up to three intervals. */
#define BACKOFF_DIVISOR 10u
#define BACKOFF_REFRESH_COUNT_MAX 3u
/* A source's chain id is checked with its first head, and again after this many refresh intervals. */
#define CHAIN_ID_REFRESH_COUNT 30u
#define IDLE_MS 60000u

/* ---- One attempt ---- */

struct attempt {
    struct jsonrpc_batch batch;
    struct vote votes[SOURCES_CALL_COUNT_MAX];
    json_t *items[SOURCES_CALL_COUNT_MAX];
    struct status why;
};

static void attempt_close(struct attempt *attempt) {
    jsonrpc_batch_close(&attempt->batch);
    for (size_t i = 0; i < SOURCES_CALL_COUNT_MAX; i++) {
        json_decref(attempt->items[i]);
    }
}

/* Runs without the lock. After an error, none of the votes counts. */
static RC ask(const struct source *source, struct attempt *attempt) {
    const uint64_t chain_id = source->sources->cfg.chain_id;
    TRY(jsonrpc_send(source->rpc, &attempt->batch, &attempt->why));
    for (size_t i = 0; i < attempt->batch.count; i++) {
        struct status why = { 0 };
        struct vote *vote = &attempt->votes[i];
        const struct rc rc = ballot_read(&attempt->batch, i, vote, &attempt->items[i], &why);
        if (rc.err != E_OK) {
            status_complete(&why, rc);
            attempt->why = why;
        }
        if (strcmp(attempt->batch.calls[i].method, "eth_chainId") == 0 &&
            vote->number != chain_id) {
            TRY(rc);
            return FAIL(&attempt->why, MALFORMED, "the chain id is %" PRIu64 ", must be %" PRIu64,
                        vote->number, chain_id);
        }
    }
    return OK;
}

/* Moves the attempt's votes into the poll. A source cannot change a vote that it has cast. Returns how
 * long its missing votes are worth retrying, or 0. */
static uint32_t locked_take_votes(struct sources_poll *poll, size_t idx, struct attempt *attempt) {
    uint32_t retry_ms = 0;
    for (size_t i = 0; i < poll->request.count; i++) {
        struct vote *vote = &poll->votes[i].at[idx];
        if (!vote->is_cast) {
            *vote = attempt->votes[i];
            poll->parts[idx].items[i] = attempt->items[i];
            attempt->items[i] = NULL;
        }
        if (!vote->is_cast && retry_ms < STATE_WAIT_MS) {
            const bool is_exact = ballot_rule_of(&poll->request.calls[i]) == BALLOT_EXACT;
            retry_ms = is_exact ? STATE_WAIT_MS : RETRY_MS;
        }
    }
    return retry_ms;
}

/* Pauses the source if it has refused the request. Anybody's contract can make an eth_call fail, so only a
 * failure to return the head counts, or a status that concerns the plan. */
static bool locked_back_off(struct source *source, bool is_head, bool has_vote) {
    const bool lacks_head = is_head && !has_vote;
    const struct jsonrpc_reply reply = jsonrpc_last_reply(source->rpc);
    const uint64_t refresh_ms = source->sources->cfg.timers.refresh_ms;
    const uint64_t backoff_ms_max = BACKOFF_REFRESH_COUNT_MAX * refresh_ms;
    if (reply.status != 402 && reply.status != 429 && (reply.status == 0 || !lacks_head)) {
        source->backoff_ms = is_head ? source->backoff_ms : 0; /* Some limit only eth_call. */
        return false;
    }
    const uint64_t next_ms =
        source->backoff_ms == 0 ? refresh_ms / BACKOFF_DIVISOR : 2 * source->backoff_ms;
    source->backoff_ms = next_ms < backoff_ms_max ? next_ms : backoff_ms_max;
    source->paused_until_ms =
        clock_mono_ms() +
        (reply.retry_after_ms > source->backoff_ms ? reply.retry_after_ms : source->backoff_ms);
    for (size_t i = 0; i < SOURCES_POLL_COUNT_MAX; i++) {
        source->sources->polls[i].parts[source->idx].is_done = true;
    }
    return true;
}

static bool asks_head(const struct sources_poll *poll) {
    return ballot_rule_of(&poll->request.calls[0]) == BALLOT_NEWEST;
}

/* Releases the lock while it waits for the source. */
static RC locked_ask(struct source *source, struct sources_poll *poll, struct attempt *attempt) {
    struct sources *sources = source->sources;
    struct sources_part *part = &poll->parts[source->idx];
    const uint64_t now_ms = clock_mono_ms();
    const bool checks_chain = asks_head(poll) && now_ms >= source->chain_id_until_ms;
    TRY(jsonrpc_batch_copy(&attempt->batch, &poll->request));
    TRY(checks_chain ? jsonrpc_batch_add(&attempt->batch, "eth_chainId", json_array()) : OK);
    if (part->attempt_count == poll->paid_count) {
        poll->paid_count++;
        budget_spend(&sources->budget, poll->account, (uint32_t)poll->request.count, now_ms);
    }
    source->report.request_count += attempt->batch.count;
    part->is_asking = true;
    (void)pthread_mutex_unlock(&sources->mutex);
    const struct rc rc = ask(source, attempt);
    jsonrpc_batch_close(&attempt->batch);
    (void)pthread_mutex_lock(&sources->mutex);
    part->is_asking = false;
    if (checks_chain && rc.err == E_OK) {
        source->chain_id_until_ms =
            now_ms + CHAIN_ID_REFRESH_COUNT * sources->cfg.timers.refresh_ms;
    }
    return rc;
}

static void locked_serve(struct source *source, struct sources_poll *poll) {
    struct sources_part *part = &poll->parts[source->idx];
    AUTO(attempt_close) struct attempt attempt = { 0 };
    const bool is_last = part->attempt_count > 0 && clock_mono_ms() >= part->last_at_ms;
    const struct rc rc = locked_ask(source, poll, &attempt);
    const uint64_t now_ms = clock_mono_ms();
    status_complete(&attempt.why, rc);
    uint32_t retry_ms = rc.err == E_TIMEOUT || source->is_silent ? 0 : RETRY_MS;
    source->is_silent = rc.err != E_OK;
    if (rc.err == E_OK) {
        part->has_response = true;
        retry_ms = locked_take_votes(poll, source->idx, &attempt);
    }
    const bool is_refused =
        locked_back_off(source, asks_head(poll), poll->votes[0].at[source->idx].is_cast);
    part->why = attempt.why;
    part->last_at_ms = part->attempt_count == 0 ? now_ms + retry_ms : part->last_at_ms;
    part->due_at_ms = now_ms + (RETRY_MS << part->attempt_count);
    part->attempt_count++;
    part->is_done = is_last || is_refused || retry_ms == 0;
    if (part->is_done && rc.err != E_OK) {
        sources_locked_note(source, SOURCES_FAILING, part->why.text);
    }
}

/* ---- The thread ---- */

static bool precedes(const struct sources_poll *a, const struct sources_poll *b) {
    return a->is_awaited != b->is_awaited ? a->is_awaited : a->deadline_at_ms < b->deadline_at_ms;
}

/* Without credit, a source gets only its last retry. After the decision, that retry merely tells a failing
 * source from a late one. */
static uint64_t locked_due_at_ms(struct sources *sources, const struct sources_poll *poll,
                                 const struct sources_part *part, uint64_t now_ms) {
    if (part->attempt_count == 0) {
        return 0;
    }
    if (!poll->is_awaited) {
        return budget_has_surplus(&sources->budget, now_ms) ? part->last_at_ms : UINT64_MAX;
    }
    return budget_wait_ms(&sources->budget, poll->account, now_ms) == 0 ? part->due_at_ms
                                                                        : part->last_at_ms;
}

/* Returns the poll that the source should serve now, or NULL and when to look again. */
static struct sources_poll *locked_next(const struct source *source, uint64_t *wake_at_ms) {
    const uint64_t now_ms = clock_mono_ms();
    struct sources_poll *next = NULL;
    *wake_at_ms = now_ms + IDLE_MS;
    for (size_t i = 0; i < SOURCES_POLL_COUNT_MAX; i++) {
        struct sources_poll *poll = &source->sources->polls[i];
        const struct sources_part *part = &poll->parts[source->idx];
        if (poll->request.count == 0 || part->is_done || now_ms >= poll->deadline_at_ms) {
            continue;
        }
        const uint64_t due_at_ms = locked_due_at_ms(source->sources, poll, part, now_ms);
        if (due_at_ms > now_ms) {
            *wake_at_ms = due_at_ms < *wake_at_ms ? due_at_ms : *wake_at_ms;
        } else if (next == NULL || precedes(poll, next)) {
            next = poll;
        }
    }
    return next;
}

static void *source_main(void *arg) {
    struct source *source = arg;
    struct sources *sources = source->sources;
    (void)pthread_mutex_lock(&sources->mutex);
    while (!atomic_load(sources->cfg.stop)) {
        uint64_t wake_at_ms = 0;
        struct sources_poll *poll = locked_next(source, &wake_at_ms);
        if (poll == NULL) {
            threads_wait_until(&sources->changed, &sources->mutex, wake_at_ms);
            continue;
        }
        locked_serve(source, poll);
        sources_locked_sweep(sources);
        (void)pthread_cond_broadcast(&sources->changed);
    }
    (void)pthread_cond_broadcast(&sources->changed); /* Nobody may wait for this thread. */
    (void)pthread_mutex_unlock(&sources->mutex);
    return NULL;
}

/* ---- Lifecycle ---- */

static RC start_source(struct sources *sources, size_t idx, struct status *why) {
    struct source *source = &sources->at[idx];
    const struct sources_cfg *cfg = &sources->cfg;
    const struct jsonrpc_cfg rpc = { .url = cfg->list->at[idx].url,
                                     .ca_pem = cfg->ca_pem,
                                     .proxy = &cfg->proxies[idx],
                                     .connect_timeout_ms = CONNECT_TIMEOUT_MS,
                                     .timeout_ms = SOURCES_TIMEOUT_MS,
                                     .total_ms = SOURCES_TIMEOUT_MS,
                                     .attempt_count_max = 1,
                                     .answer_bytes_max = cfg->answer_bytes_max,
                                     .stop = cfg->stop,
                                     .custom_errors = cfg->custom_errors };
    sigset_t signals;
    source->sources = sources;
    source->idx = idx;
    source->report.host = cfg->list->at[idx].host;
    TRY(jsonrpc_init(&source->rpc, &rpc, why));
    threads_begin(&signals);
    source->has_thread = pthread_create(&source->thread, NULL, source_main, source) == 0;
    threads_end(&signals);
    ENSURE(source->has_thread, NOMEM);
    return OK;
}

RC sources_init(struct sources **out, const struct sources_cfg *cfg, struct status *why) {
    *out = NULL;
    ASSERT(cfg->list->count >= SOURCES_COUNT_MIN);
    /* mbedTLS would read anything else as one DER certificate, which a reviewer of the file does not see. */
    if (text_find(cfg->ca_pem, "-----BEGIN CERTIFICATE-----").len == 0 ||
        memchr(cfg->ca_pem.ptr, 0, cfg->ca_pem.len) != NULL) {
        return FAIL(why, BAD_CONFIG,
                    "the chain sources' CA file must be PEM text, without binary data");
    }
    AUTO(sources_close) struct sources *sources = calloc(1, sizeof(*sources));
    ENSURE(sources != NULL, NOMEM);
    sources->cfg = *cfg;
    sources->count = cfg->list->count;
    sources->anchor.cfg = cfg->head;
    sources->halt.cfg = cfg->halt;
    budget_init(&sources->budget, cfg->timers, clock_mono_ms());
    ASSERT(pthread_mutex_init(&sources->mutex, NULL) == 0);
    ASSERT(pthread_mutex_init(&sources->head_mutex, NULL) == 0);
    TRY(threads_cond_init(&sources->changed));
    sources->has_cond = true;
    for (size_t i = 0; i < sources->count; i++) {
        TRY(start_source(sources, i, why));
    }
    *out = sources;
    sources = NULL;
    return OK;
}

static void stop_threads(struct sources *self) {
    (void)pthread_mutex_lock(&self->mutex);
    atomic_store(self->cfg.stop, true);
    (void)pthread_cond_broadcast(&self->changed);
    (void)pthread_mutex_unlock(&self->mutex);
    for (size_t i = 0; i < self->count; i++) {
        if (self->at[i].has_thread) {
            (void)pthread_join(self->at[i].thread, NULL);
        }
        jsonrpc_close(&self->at[i].rpc);
    }
}

void sources_close(struct sources **sources) {
    struct sources *self = *sources;
    if (self == NULL) {
        return;
    }
    if (self->has_cond) {
        stop_threads(self);
        sources_locked_sweep(self);
        (void)pthread_cond_destroy(&self->changed);
    }
    (void)pthread_mutex_destroy(&self->head_mutex);
    (void)pthread_mutex_destroy(&self->mutex);
    secret_wipe(self->cfg.proxies, sizeof(self->cfg.proxies));
    free(self);
    *sources = NULL;
}
