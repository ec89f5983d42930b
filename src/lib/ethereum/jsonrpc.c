/* SPDX-License-Identifier: Apache-2.0 */
/* The JSON-RPC transport: sends a batch over HTTP, retries transient failures with backoff, moves
 * a failed read to the next server, and turns failures into error messages. */
#define _GNU_SOURCE
#include "ethereum/jsonrpc.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/default.h"
#include "base/http_client.h"
#include "base/text.h"
#include "crypto/random.h"
#include "ethereum/refusal.h"
#include "ethereum/rpc_urls.h"

#define WHERE_BYTES 64
#define BACKOFF_MS_MAX 10000u
#define PAUSE_STEP_MS 200u
/* The pauses at a rate limit double within these bounds. */
#define LIMIT_PAUSE_MS_MIN 1000u
#define LIMIT_PAUSE_MS_MAX 4000u
#define TOO_MANY_REQUESTS 429
#define CODE_LIMIT_EXCEEDED (-32005) /* EIP-1474 */

_Static_assert(WHERE_BYTES + sizeof(((struct jsonrpc_error *)NULL)->message) + 256 <=
                   STATUS_TEXT_BYTES,
               "an error message holds the name of the server, its text and our own text");

struct server {
    char *url;
    char where[WHERE_BYTES];
    bool is_loopback;
};

struct jsonrpc {
    struct jsonrpc_cfg cfg;
    struct http_client *http;
    char *urls; /* The servers' URLs point into it. */
    struct server *servers;
    size_t server_count;
    size_t server_idx;
    bool is_quick;         /* Requests get JSONRPC_QUICK_MS. */
    uint64_t chosen_at_ms; /* When the two fields above were set. */
    uint64_t next_id;
    struct jsonrpc_reply reply;
    uint64_t deadline_at_ms; /* Of the current jsonrpc_send. */
    uint64_t waited_ms;      /* What it has spent at a rate limit. */
};

static const struct server *current(const struct jsonrpc *rpc) {
    return &rpc->servers[rpc->server_idx];
}

const char *jsonrpc_where(const struct jsonrpc *rpc) {
    return current(rpc)->where;
}

size_t jsonrpc_server_count(const struct jsonrpc *rpc) {
    return rpc->server_count;
}

size_t jsonrpc_server_idx(const struct jsonrpc *rpc) {
    return rpc->server_idx;
}

uint32_t jsonrpc_timeout_ms(const struct jsonrpc *rpc) {
    return rpc->is_quick ? JSONRPC_QUICK_MS : rpc->cfg.timeout_ms;
}

struct jsonrpc_reply jsonrpc_last_reply(const struct jsonrpc *rpc) {
    return rpc->reply;
}

/* ---- One request ---- */

static bool header_cb(void *ctx, struct span line) {
    struct jsonrpc_reply *reply = ctx;
    const uint32_t wait_ms = refusal_wait_ms(line, clock_unix_ms());
    /* A status line discards the headers of a proxy's response to CONNECT. */
    if (wait_ms != 0 || span_has_prefix(line, SPAN_LIT("HTTP/"))) {
        reply->retry_after_ms = wait_ms;
    }
    return true;
}

static RC check_status(const struct jsonrpc *rpc, struct http_client_response *response,
                       struct status *why) {
    const struct span body = { response->body, response->body_len };
    char text[REFUSAL_TEXT_BYTES];
    if (response->status != 200 ||
        (body.len > 0 && memmem(body.ptr, body.len, "\"error\"", strlen("\"error\"")) != NULL)) {
        refusal_hide_key(current(rpc)->url, response->body, response->body_len);
    }
    if (response->status == 200) {
        return OK;
    }
    const bool is_transient = response->status == TOO_MANY_REQUESTS || response->status >= 500;
    const struct rc rc = is_transient ? ERR(UNAVAILABLE) : ERR(MALFORMED);
    refusal_explain(body, text);
    status_set(why, status_of_err(rc.err), "HTTP status %u, must be 200%s%s", response->status,
               text[0] == '\0' ? "" : ": ", text);
    return rc;
}

static RC explain_failure(const struct jsonrpc *rpc, const struct http_client_response *response,
                          uint32_t timeout_ms, struct status *why) {
    const enum err err = response->rc.err;
    if (err == E_NOMEM) {
        return FAIL(why, NOMEM, "%s", err_text(E_NOMEM));
    }
    if (err == E_TOO_BIG) {
        return FAIL(why, TOO_BIG, "response must have at most %u bytes", rpc->cfg.answer_bytes_max);
    }
    if (err == E_TIMEOUT && !response->is_sent && rpc->cfg.connect_timeout_ms < timeout_ms) {
        return FAIL(why, UNAVAILABLE, "cannot connect within %u ms", rpc->cfg.connect_timeout_ms);
    }
    if (err == E_TIMEOUT) {
        return FAIL(why, TIMEOUT, "no complete response within %u ms", timeout_ms);
    }
    if (err == E_CLOSED) {
        return FAIL(why, UNAVAILABLE, "the request was cancelled");
    }
    if (err == E_UNAVAILABLE) {
        return FAIL(why, UNAVAILABLE, "cannot connect: %s", response->detail);
    }
    return FAIL(why, IO, "%s: %s", err == E_TRUNCATED ? "response is truncated" : "request failed",
                response->detail);
}

static RC exchange(struct jsonrpc *rpc, const char *text, uint32_t timeout_ms,
                   struct http_client_response *response, struct status *why) {
    /* Some providers' firewalls refuse a request without a User-Agent. */
    static const char *const headers[] = { "Accept: application/json", "User-Agent: nova-kms",
                                           NULL };
    struct http_client_request request = {
        .url = current(rpc)->url,
        .headers = headers,
        .body = span_str(text),
        /* A proxy from the environment could serve another chain at the light client's address. */
        .proxy = current(rpc)->is_loopback ? "" : NULL,
        .timeout_ms = timeout_ms,
        .body_bytes_max = rpc->cfg.answer_bytes_max,
        .ctx = &rpc->reply,
        .header_cb = header_cb,
    };
    if (rpc->cfg.proxy != NULL) {
        request.proxy = rpc->cfg.proxy->url;
        request.proxy_header = rpc->cfg.proxy->header;
    }
    http_client_response_close(response);
    http_client_send(rpc->http, &request, response, 1);
    if (response->rc.err != E_OK) {
        rpc->reply = (struct jsonrpc_reply){ 0 };
        return explain_failure(rpc, response, timeout_ms, why);
    }
    rpc->reply.status = response->status;
    return check_status(rpc, response, why);
}

/* ---- Retries ---- */

static bool is_stopped(const struct jsonrpc *rpc) {
    return rpc->cfg.stop != NULL && atomic_load(rpc->cfg.stop);
}

bool jsonrpc_pause(const struct jsonrpc *rpc, uint64_t span_ms) {
    while (span_ms > 0 && !is_stopped(rpc)) {
        const uint64_t step_ms = span_ms < PAUSE_STEP_MS ? span_ms : PAUSE_STEP_MS;
        struct timespec left = { .tv_nsec = (long)step_ms * 1000000 };
        while (clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) == EINTR) {
        }
        span_ms -= step_ms;
    }
    return !is_stopped(rpc);
}

/* Returns the delay before a retry (attempt is at least 1): between half and all of the current
 * step. */
static uint64_t backoff_ms(const struct jsonrpc *rpc, uint32_t attempt) {
    uint64_t step_ms = (uint64_t)rpc->cfg.backoff_ms << (attempt - 1);
    if (step_ms > BACKOFF_MS_MAX) {
        step_ms = BACKOFF_MS_MAX;
    }
    uint32_t random = 0;
    if (random_bytes((uint8_t *)&random, sizeof(random)).err != E_OK) {
        random = UINT32_MAX; /* Any value will do without randomness. */
    }
    return step_ms / 2 + random % (step_ms / 2 + 1);
}

/* A timeout is not retried: a light client is still working on the request, and a duplicate
 * would slow it down further. */
static bool may_pass(struct rc rc) {
    return rc.err == E_UNAVAILABLE || rc.err == E_IO;
}

static bool is_patient(const struct jsonrpc *rpc) {
    return rpc->cfg.observer != NULL && rpc->cfg.observer->limited_cb != NULL;
}

/* Returns true if the last response calls for a longer pause than the backoff. */
static bool is_limited(const struct jsonrpc *rpc) {
    return (rpc->reply.status != 200 && rpc->reply.retry_after_ms != 0) ||
           (rpc->reply.status == TOO_MANY_REQUESTS && is_patient(rpc));
}

/* Repeats the request until it succeeds, fails permanently, or runs out of attempts or time. */
static RC exchange_again(struct jsonrpc *rpc, const char *request,
                         struct http_client_response *response, struct status *why) {
    const uint64_t deadline_ms = rpc->deadline_at_ms;
    struct rc rc = ERR(TIMEOUT);
    for (uint32_t attempt = 0; attempt < rpc->cfg.attempt_count_max; attempt++) {
        uint64_t wait_ms = attempt == 0 ? 0 : backoff_ms(rpc, attempt);
        uint64_t now_ms = clock_mono_ms();
        if (attempt > 0 && (now_ms + wait_ms >= deadline_ms || !jsonrpc_pause(rpc, wait_ms))) {
            return rc;
        }
        now_ms = clock_mono_ms();
        uint64_t left_ms = now_ms < deadline_ms ? deadline_ms - now_ms : 1;
        uint32_t timeout_ms =
            left_ms < jsonrpc_timeout_ms(rpc) ? (uint32_t)left_ms : jsonrpc_timeout_ms(rpc);
        rc = exchange(rpc, request, timeout_ms, response, why);
        /* With a list, a server that drops connection attempts gets no second try either. */
        if (!may_pass(rc) || is_limited(rpc) || (rpc->is_quick && response->rc.err == E_TIMEOUT)) {
            return rc;
        }
    }
    return rc;
}

static void free_text(char **text) {
    free(*text);
}

static RC send_request(struct jsonrpc *rpc, struct jsonrpc_batch *batch, struct status *why) {
    AUTO(free_text) char *request = NULL;
    AUTO(http_client_response_close) struct http_client_response response = { 0 };
    *why = (struct status){ 0 };
    struct rc rc = jsonrpc_batch_request(batch, rpc->next_id, &request);
    rpc->next_id += batch->count;
    rpc->reply = (struct jsonrpc_reply){ 0 };
    if (rc.err == E_OK) {
        rc = exchange_again(rpc, request, &response, why);
        batch->is_refused = rc.err == E_MALFORMED; /* An HTTP status such as 403. */
    }
    if (rc.err == E_OK) {
        rc = jsonrpc_batch_answer(batch, (struct span){ response.body, response.body_len },
                                  rpc->cfg.answer_bytes_max, why);
    }
    if (rc.err == E_OK) {
        *why = (struct status){ 0 }; /* Clear the message of an earlier attempt. */
        return OK;
    }
    status_complete(why, rc);
    status_lead(why, "chain RPC %s: ", jsonrpc_where(rpc));
    return rc;
}

/* ---- Rate limits and long batches ---- */

/* Some providers report their limit for single calls, under HTTP status 200. */
static bool has_limited_call(const struct jsonrpc_batch *batch, struct status *why) {
    for (size_t i = 0; i < batch->count; i++) {
        const json_t *result = NULL;
        const json_int_t code = json_integer_value(json_object_get(batch->calls[i].error, "code"));
        if (code == TOO_MANY_REQUESTS || code == CODE_LIMIT_EXCEEDED) {
            return jsonrpc_batch_result(batch, i, &result, why).err == E_UNAVAILABLE;
        }
    }
    return false;
}

static bool has_other_server(const struct jsonrpc *rpc) {
    const struct jsonrpc_observer *observer = rpc->cfg.observer;
    for (size_t i = 0; i < rpc->server_count; i++) {
        if (i != rpc->server_idx &&
            (observer == NULL || !observer->has_failed_cb(rpc->servers[i].url))) {
            return true;
        }
    }
    return false;
}

/* Returns false if the request must not be repeated. */
static bool wait_out_limit(struct jsonrpc *rpc, const struct status *why) {
    uint64_t wait_ms = rpc->waited_ms + LIMIT_PAUSE_MS_MIN;
    wait_ms = wait_ms < LIMIT_PAUSE_MS_MAX ? wait_ms : LIMIT_PAUSE_MS_MAX;
    wait_ms = rpc->reply.retry_after_ms != 0 ? rpc->reply.retry_after_ms : wait_ms;
    if (rpc->cfg.attempt_count_max == 1 || has_other_server(rpc) ||
        rpc->waited_ms + wait_ms > rpc->cfg.total_ms) {
        return false;
    }
    if (is_patient(rpc)) {
        rpc->cfg.observer->limited_cb(why);
    }
    rpc->waited_ms += wait_ms;
    rpc->deadline_at_ms += wait_ms;
    return jsonrpc_pause(rpc, wait_ms);
}

static RC send_within_limit(struct jsonrpc *rpc, struct jsonrpc_batch *batch, struct status *why) {
    for (;;) {
        const struct rc rc = send_request(rpc, batch, why);
        struct status limit = *why;
        const bool must_wait =
            is_limited(rpc) || (is_patient(rpc) && has_limited_call(batch, &limit));
        if (!must_wait || !wait_out_limit(rpc, &limit)) {
            return rc;
        }
    }
}

/* Sends the calls from first_idx that fit into one request, and appends its response to batch->answer. */
static RC send_part(struct jsonrpc *rpc, struct jsonrpc_batch *batch, size_t first_idx,
                    struct status *why) {
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch part = { 0 };
    struct jsonrpc_call *calls = &batch->calls[first_idx];
    for (size_t i = 0; i < JSONRPC_REQUEST_CALL_COUNT_MAX && first_idx + i < batch->count; i++) {
        TRY(jsonrpc_batch_add(&part, calls[i].method, json_incref(calls[i].params)));
    }
    const struct rc rc = send_within_limit(rpc, &part, why);
    batch->is_refused = part.is_refused;
    TRY(rc);
    ENSURE(json_array_append(batch->answer, part.answer) == 0, NOMEM);
    memcpy(calls, part.calls, part.count * sizeof(*calls));
    return OK;
}

RC jsonrpc_send(struct jsonrpc *rpc, struct jsonrpc_batch *batch, struct status *why) {
    rpc->deadline_at_ms = clock_mono_ms() + rpc->cfg.total_ms;
    rpc->waited_ms = 0;
    batch->custom_errors = rpc->cfg.custom_errors;
    const bool is_long = batch->count > JSONRPC_REQUEST_CALL_COUNT_MAX;
    if (!is_long || rpc->cfg.has_long_batches) {
        const struct rc rc = send_within_limit(rpc, batch, why);
        /* A provider may stand in the light client's place. Some refuse a long batch with status 500. */
        if (!is_long || !(batch->is_refused || rpc->reply.status == 500)) {
            return rc;
        }
    }
    jsonrpc_batch_discard(batch);
    batch->answer = json_array();
    for (size_t i = 0; i < batch->count; i += JSONRPC_REQUEST_CALL_COUNT_MAX) {
        const struct rc rc = send_part(rpc, batch, i, why);
        if (rc.err != E_OK) {
            jsonrpc_batch_discard(batch);
            status_complete(why, rc);
            return rc;
        }
    }
    return OK;
}

/* ---- The list of servers ---- */

static void choose(struct jsonrpc *rpc, size_t server_idx, bool is_quick) {
    rpc->server_idx = server_idx;
    rpc->is_quick = is_quick && rpc->server_count > 1 && rpc->cfg.timeout_ms > JSONRPC_QUICK_MS;
    rpc->chosen_at_ms = clock_mono_ms();
}

static void choose_preferred(struct jsonrpc *rpc) {
    const struct jsonrpc_observer *observer = rpc->cfg.observer;
    size_t idx = 0;
    while (observer != NULL && idx < rpc->server_count &&
           observer->has_failed_cb(rpc->servers[idx].url)) {
        idx++;
    }
    choose(rpc, idx < rpc->server_count ? idx : 0, true);
}

static bool is_final(const struct jsonrpc *rpc, struct rc rc) {
    return rc.err == E_OK || rc.err == E_DENIED || rc.err == E_NOMEM || is_stopped(rpc);
}

/* Passes the current server's failure to the observer, or else adds it to *earlier. */
static void report(const struct jsonrpc *rpc, const struct status *why, struct status *earlier) {
    if (rpc->cfg.observer != NULL) {
        rpc->cfg.observer->failed_cb(current(rpc)->url, why);
        return;
    }
    const struct status before = *earlier;
    status_set(earlier, why->code, "%s%s; ", before.text, why->text);
}

RC jsonrpc_run(struct jsonrpc *rpc, jsonrpc_read_fn read, void *ctx, struct status *why) {
    if (clock_mono_ms() - rpc->chosen_at_ms >= JSONRPC_CHOICE_MS) {
        choose_preferred(rpc);
    }
    const size_t count = rpc->server_count;
    const size_t first_idx = rpc->server_idx;
    bool is_slow[RPC_URLS_COUNT_MAX] = { false };
    struct status earlier = { 0 };
    struct rc failure = OK;
    ASSERT(count > 0);
    for (size_t turn = 0; turn < 2 * count; turn++) {
        const size_t idx = (first_idx + turn) % count;
        if (turn >= count && !is_slow[idx]) {
            continue;
        }
        if (turn > 0) {
            report(rpc, why, &earlier);
            choose(rpc, idx, turn < count);
        }
        *why = (struct status){ 0 };
        const struct rc rc = read(ctx, rpc, why);
        if (is_final(rpc, rc)) {
            return rc;
        }
        status_complete(why, rc);
        failure = err_class(failure.err) == ERR_RETRY ? failure : rc;
        is_slow[idx] = rc.err == E_TIMEOUT && rpc->is_quick;
    }
    choose_preferred(rpc);
    status_lead(why, "%s", earlier.text);
    why->code = count > 1 ? status_of_err(failure.err) : why->code;
    return failure;
}

/* ---- Lifecycle ---- */

static bool cfg_is_allowed(const struct jsonrpc_cfg *cfg) {
    return cfg->url != NULL && in_range(cfg->connect_timeout_ms, JSONRPC_MS_MAX) &&
           in_range(cfg->timeout_ms, JSONRPC_MS_MAX) && in_range(cfg->total_ms, JSONRPC_MS_MAX) &&
           in_range(cfg->attempt_count_max, JSONRPC_ATTEMPT_COUNT_MAX) &&
           cfg->backoff_ms <= JSONRPC_MS_MAX &&
           in_range(cfg->answer_bytes_max, JSONRPC_ANSWER_BYTES_MAX);
}

static RC init_server(struct server *server, struct span url, struct status *why) {
    struct url_parts parts;
    char host[WHERE_BYTES - 8];
    TRY(rpc_urls_parse(url, &parts, why));
    server->is_loopback = parts.is_loopback;
    (void)text_escape(span_str(parts.host), host, sizeof(host));
    (void)snprintf(server->where, sizeof(server->where), "%s:%u", host, (unsigned)parts.port);
    return OK;
}

static RC init_servers(struct jsonrpc *rpc, struct span list, struct status *why) {
    struct span url = SPAN_EMPTY;
    struct span rest = list;
    size_t count = 0;
    TRY(rpc_urls_check(list, &count, why));
    rpc->servers = calloc(count, sizeof(*rpc->servers));
    rpc->urls = strndup((const char *)list.ptr, list.len);
    ENSURE(rpc->servers != NULL && rpc->urls != NULL, NOMEM);
    rpc->server_count = count;
    for (size_t i = 0; i < count && rpc_urls_next(&rest, &url); i++) {
        rpc->servers[i].url = rpc->urls + (url.ptr - list.ptr);
        rpc->servers[i].url[url.len] = '\0';
        TRY(init_server(&rpc->servers[i], url, why));
    }
    choose_preferred(rpc);
    return OK;
}

static RC init(struct jsonrpc **out, const struct jsonrpc_cfg *cfg, struct status *why) {
    if (!cfg_is_allowed(cfg)) {
        return FAIL(why, BAD_CONFIG, "a limit is out of its range");
    }
    AUTO(jsonrpc_close) struct jsonrpc *rpc = calloc(1, sizeof(*rpc));
    ENSURE(rpc != NULL, NOMEM);
    rpc->cfg = *cfg;
    rpc->cfg.url = NULL;
    rpc->next_id = 1;
    TRY(init_servers(rpc, text_setting(cfg->url), why));
    const struct http_client_cfg http = { .protocols = "http,https",
                                          .ca_pem = cfg->ca_pem,
                                          .connect_timeout_ms = cfg->connect_timeout_ms,
                                          .stop = cfg->stop };
    TRY(http_client_init(&rpc->http, &http));
    *out = rpc;
    rpc = NULL;
    return OK;
}

RC jsonrpc_init(struct jsonrpc **out, const struct jsonrpc_cfg *cfg, struct status *why) {
    *out = NULL;
    *why = (struct status){ 0 };
    struct rc rc = init(out, cfg, why);
    if (rc.err != E_OK) {
        status_complete(why, rc);
        status_lead(why, "chain RPC: ");
    }
    return rc;
}

void jsonrpc_close(struct jsonrpc **rpc) {
    struct jsonrpc *self = *rpc;
    if (self == NULL) {
        return;
    }
    http_client_close(&self->http);
    free(self->urls);
    free(self->servers);
    free(self);
    *rpc = NULL;
}
