/* SPDX-License-Identifier: Apache-2.0 */
/* The JSON-RPC transport: sends a batch over HTTP, retries transient failures with backoff, and
 * turns failures into error messages. */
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
#include "base/url.h"
#include "crypto/random.h"

#define WHERE_BYTES 64
#define BACKOFF_MS_MAX 10000u

_Static_assert(WHERE_BYTES + sizeof(((struct jsonrpc_error *)NULL)->message) + 256 <=
                   STATUS_TEXT_BYTES,
               "an error message holds the name of the server, its text and our own text");

struct jsonrpc {
    struct jsonrpc_cfg cfg;
    struct http_client *http;
    char *url;
    char where[WHERE_BYTES];
    bool is_loopback;
    uint64_t next_id;
};

const char *jsonrpc_where(const struct jsonrpc *rpc) {
    return rpc->where;
}

/* ---- One request ---- */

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
    static const char *const headers[] = { "Accept: application/json", NULL };
    const struct http_client_request request = {
        .url = rpc->url,
        .headers = headers,
        .body = span_str(text),
        /* A proxy from the environment could serve another chain at the light client's address. */
        .proxy = rpc->is_loopback ? "" : NULL,
        .timeout_ms = timeout_ms,
        .body_bytes_max = rpc->cfg.answer_bytes_max,
    };
    http_client_response_close(response);
    http_client_send(rpc->http, &request, response, 1);
    if (response->rc.err != E_OK) {
        return explain_failure(rpc, response, timeout_ms, why);
    }
    if (response->status == 200) {
        return OK;
    }
    bool is_transient = response->status == 429 || response->status >= 500;
    return is_transient ? FAIL(why, UNAVAILABLE, "HTTP status %u, must be 200", response->status)
                        : FAIL(why, MALFORMED, "HTTP status %u, must be 200", response->status);
}

/* ---- Retries ---- */

static bool is_stopped(const struct jsonrpc *rpc) {
    return rpc->cfg.stop != NULL && atomic_load(rpc->cfg.stop);
}

static void sleep_ms(uint64_t span_ms) {
    struct timespec left = { .tv_sec = (time_t)(span_ms / 1000),
                             .tv_nsec = (long)(span_ms % 1000) * 1000000 };
    while (clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) == EINTR) {
    }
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

/* Repeats the request until it succeeds, fails permanently, or runs out of attempts or time. */
static RC exchange_again(struct jsonrpc *rpc, const char *request,
                         struct http_client_response *response, struct status *why) {
    uint64_t deadline_ms = clock_mono_ms() + rpc->cfg.total_ms;
    struct rc rc = ERR(TIMEOUT);
    for (uint32_t attempt = 0; attempt < rpc->cfg.attempt_count_max; attempt++) {
        uint64_t wait_ms = attempt == 0 ? 0 : backoff_ms(rpc, attempt);
        uint64_t now_ms = clock_mono_ms();
        if (attempt > 0 && (is_stopped(rpc) || now_ms + wait_ms >= deadline_ms)) {
            return rc;
        }
        sleep_ms(wait_ms);
        now_ms = clock_mono_ms();
        uint64_t left_ms = now_ms < deadline_ms ? deadline_ms - now_ms : 1;
        uint32_t timeout_ms =
            left_ms < rpc->cfg.timeout_ms ? (uint32_t)left_ms : rpc->cfg.timeout_ms;
        rc = exchange(rpc, request, timeout_ms, response, why);
        if (!may_pass(rc)) {
            return rc;
        }
    }
    return rc;
}

static void free_text(char **text) {
    free(*text);
}

RC jsonrpc_send(struct jsonrpc *rpc, struct jsonrpc_batch *batch, struct status *why) {
    AUTO(free_text) char *request = NULL;
    AUTO(http_client_response_close) struct http_client_response response = { 0 };
    *why = (struct status){ 0 };
    struct rc rc = jsonrpc_batch_request(batch, rpc->next_id, &request);
    rpc->next_id += batch->count;
    batch->custom_errors = rpc->cfg.custom_errors;
    if (rc.err == E_OK) {
        rc = exchange_again(rpc, request, &response, why);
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
    status_lead(why, "chain RPC %s: ", rpc->where);
    return rc;
}

/* ---- Lifecycle ---- */

static bool cfg_is_allowed(const struct jsonrpc_cfg *cfg) {
    return cfg->url != NULL && in_range(cfg->connect_timeout_ms, JSONRPC_MS_MAX) &&
           in_range(cfg->timeout_ms, JSONRPC_MS_MAX) && in_range(cfg->total_ms, JSONRPC_MS_MAX) &&
           in_range(cfg->attempt_count_max, JSONRPC_ATTEMPT_COUNT_MAX) &&
           cfg->backoff_ms <= JSONRPC_MS_MAX &&
           in_range(cfg->answer_bytes_max, JSONRPC_ANSWER_BYTES_MAX);
}

static RC check_url(struct jsonrpc *rpc) {
    struct url_parts url;
    char host[WHERE_BYTES - 8];
    TRY(url_parse(rpc->url, &url));
    rpc->is_loopback = url.is_loopback;
    (void)text_escape(span_str(url.host), host, sizeof(host));
    (void)snprintf(rpc->where, sizeof(rpc->where), "%s:%u", host, (unsigned)url.port);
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
    const struct span url = text_setting(cfg->url);
    rpc->url = strndup((const char *)url.ptr, url.len);
    ENSURE(rpc->url != NULL, NOMEM);
    struct rc rc = check_url(rpc);
    if (rc.err == E_MALFORMED) {
        return FAIL(why, BAD_CONFIG, "the URL must be http://host:port or https://host:port");
    }
    TRY(rc);
    const struct http_client_cfg http = { .protocols = "http,https",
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
    free(self->url);
    free(self);
    *rpc = NULL;
}
