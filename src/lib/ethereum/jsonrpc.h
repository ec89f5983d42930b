/* SPDX-License-Identifier: Apache-2.0 */
/* A blocking JSON-RPC 2.0 client over HTTP, with one owner thread and persistent connections.
 * It has a list of servers, of which one is current; jsonrpc_run moves on when that server fails.
 * The server is untrusted: sizes and times are bounded, responses are validated, redirects are
 * not followed, and only http and https are allowed. libcurl takes proxies from the environment,
 * but a loopback server is never reached through a proxy. */
#pragma once

#include <stdatomic.h>

#include "base/http_client.h"
#include "ethereum/jsonrpc_batch.h"

struct jsonrpc; /* Opaque. */

/* Lets a program report failed servers, and spare its later clients from trying them first. The
 * functions run on the client's thread. */
struct jsonrpc_observer {
    /* A read has failed at url, and moves to another server. */
    void (*failed_cb)(const char *url, const struct status *why);
    bool (*has_failed_cb)(const char *url);
    /* The last usable server limits the rate of requests, and the client waits. If it is NULL, the client
     * waits only for a Retry-After. */
    void (*limited_cb)(const struct status *why);
};

/* Of the numbers, only backoff_ms may be zero. */
struct jsonrpc_cfg {
    /* One or more servers (rpc_urls.h), in order of preference. Copied. Messages show only hosts
     * and ports, because RPC URLs often contain API keys. */
    const char *url;
    struct span ca_pem; /* If not empty, the only CA certificates to trust. Borrowed. */
    const struct http_client_proxy *proxy; /* Borrowed. NULL: that of the environment. */
    uint32_t connect_timeout_ms;
    uint32_t timeout_ms;        /* For one attempt, from connecting to the last byte. */
    uint32_t total_ms;          /* For one jsonrpc_send, including retries. */
    uint32_t attempt_count_max; /* Including the first attempt. */
    /* The delay before the first retry. It doubles for each further retry, and half of it is
     * jitter. */
    uint32_t backoff_ms;
    uint32_t answer_bytes_max; /* The size limit of a response body. */
    bool has_long_batches;     /* Batches are not split. A light client runs their calls at once. */
    /* Once true, requests fail within about a second. Borrowed; may be NULL. */
    const atomic_bool *stop;
    const char *const *custom_errors;        /* For abi_revert_text. Borrowed; may be NULL. */
    const struct jsonrpc_observer *observer; /* Borrowed; may be NULL. */
};

/* The most calls in one request. Some providers refuse more. */
#define JSONRPC_REQUEST_CALL_COUNT_MAX 3u
/* How long a request may take before the other servers of a list are tried. */
#define JSONRPC_QUICK_MS 3000u
/* How long the outcome of a search for a working server stands. */
#define JSONRPC_CHOICE_MS 300000u
#define JSONRPC_MS_MAX 3600000u
#define JSONRPC_ATTEMPT_COUNT_MAX 16u
#define JSONRPC_ANSWER_BYTES_MAX (64u * 1024 * 1024)

/* Creates a client that the caller owns; *out is NULL on error. Connects on the first request.
 * BAD_CONFIG with *why, NOMEM. */
RC jsonrpc_init(struct jsonrpc **out, const struct jsonrpc_cfg *cfg, struct status *why);
/* Closes the connection, frees *rpc and sets it to NULL. Accepts a closed client. */
void jsonrpc_close(struct jsonrpc **rpc);

/* Sends the batch to the current server, in as many requests as it needs, and parses the responses.
 * Retries after a failed connection, a truncated response, and HTTP status 429 or 5xx, but not after a
 * response timed out, nor before its Retry-After. If no other server is left, it waits out a rate limit
 * for up to total_ms more. OK means that every call has a result or an error. *why names the server, and
 * has its explanation without the URL's key. TIMEOUT, UNAVAILABLE (also if it was stopped, or connecting
 * timed out), IO, MALFORMED, TOO_BIG, NOMEM. */
RC jsonrpc_send(struct jsonrpc *rpc, struct jsonrpc_batch *batch, struct status *why);

struct jsonrpc_reply {
    unsigned status;         /* The HTTP status, or 0 without a complete response. */
    uint32_t retry_after_ms; /* 0 if the server named none. */
};
/* Describes the last HTTP response. */
struct jsonrpc_reply jsonrpc_last_reply(const struct jsonrpc *rpc);

/* A whole read: any number of jsonrpc_send, and the checks of their results, including the chain id.
 * It must be safe to repeat. */
typedef struct rc (*jsonrpc_read_fn)(void *ctx, struct jsonrpc *rpc, struct status *why);
/* Calls read for one server after another, starting with the current server, until it returns OK,
 * DENIED (the chain's verdict) or NOMEM. Requests first get JSONRPC_QUICK_MS, so that a server that
 * hangs costs little. If all servers fail, those that timed out are tried again with the full timeout.
 * The server that worked stays current for JSONRPC_CHOICE_MS. Returns a transient error if any server
 * had one. *why has every server's message, except those that an observer has received. */
RC jsonrpc_run(struct jsonrpc *rpc, jsonrpc_read_fn read, void *ctx, struct status *why);

/* Sleeps. Returns false as soon as the client is stopped. */
bool jsonrpc_pause(const struct jsonrpc *rpc, uint64_t span_ms);

size_t jsonrpc_server_count(const struct jsonrpc *rpc);
/* Returns the current server's position in the list. */
size_t jsonrpc_server_idx(const struct jsonrpc *rpc);
/* Returns the time that a request may take now. */
uint32_t jsonrpc_timeout_ms(const struct jsonrpc *rpc);
/* Returns the current server's host and port, such as "127.0.0.1:8545". Valid until jsonrpc_close. */
const char *jsonrpc_where(const struct jsonrpc *rpc);
