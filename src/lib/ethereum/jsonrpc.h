/* SPDX-License-Identifier: Apache-2.0 */
/* A blocking JSON-RPC 2.0 client over HTTP, with one owner thread and one persistent connection.
 * The server is untrusted: sizes and times are bounded, responses are validated, redirects are
 * not followed, and only http and https are allowed. libcurl takes proxies from the environment,
 * but a loopback server is never reached through a proxy. */
#pragma once

#include <stdatomic.h>

#include "ethereum/jsonrpc_batch.h"

struct jsonrpc; /* Opaque. */

/* Of the numbers, only backoff_ms may be zero. */
struct jsonrpc_cfg {
    /* http or https. Copied. Messages show only its host and port, because RPC URLs often
     * contain API keys. */
    const char *url;
    uint32_t connect_timeout_ms;
    uint32_t timeout_ms;        /* For one attempt, from connecting to the last byte. */
    uint32_t total_ms;          /* For one jsonrpc_send, including retries. */
    uint32_t attempt_count_max; /* Including the first attempt. */
    /* The delay before the first retry. It doubles for each further retry, and half of it is
     * jitter. */
    uint32_t backoff_ms;
    uint32_t answer_bytes_max; /* The size limit of a response body. */
    /* Once true, requests fail within about a second. Borrowed; may be NULL. */
    const atomic_bool *stop;
    const char *const *custom_errors; /* For abi_revert_text. Borrowed; may be NULL. */
};

#define JSONRPC_MS_MAX 3600000u
#define JSONRPC_ATTEMPT_COUNT_MAX 16u
#define JSONRPC_ANSWER_BYTES_MAX (64u * 1024 * 1024)

/* Creates a client that the caller owns; *out is NULL on error. Connects on the first request.
 * BAD_CONFIG with *why, NOMEM. */
RC jsonrpc_init(struct jsonrpc **out, const struct jsonrpc_cfg *cfg, struct status *why);
/* Closes the connection, frees *rpc and sets it to NULL. Accepts a closed client. */
void jsonrpc_close(struct jsonrpc **rpc);

/* Sends the batch and parses the response with jsonrpc_batch_answer. Retries after a failed
 * connection, a truncated response, and HTTP status 429 or 5xx, but not after a response timed
 * out. OK means that every call has a result or an error. *why names the server. TIMEOUT,
 * UNAVAILABLE (also if it was stopped, or connecting timed out), IO, MALFORMED, TOO_BIG, NOMEM. */
RC jsonrpc_send(struct jsonrpc *rpc, struct jsonrpc_batch *batch, struct status *why);

/* Returns the server's host and port, such as "127.0.0.1:8545". Valid until jsonrpc_close. */
const char *jsonrpc_where(const struct jsonrpc *rpc);
