/* SPDX-License-Identifier: Apache-2.0 */
/* A JSON-RPC 2.0 server over HTTP. Blocks; one owner thread. One connection, kept open between
 * requests. The server is hostile: sizes, times and forms are bounded, redirects are not followed,
 * and only http and https are spoken. Proxies come from the environment, as libcurl has them. */
#pragma once

#include <stdatomic.h>

#include "ethereum/jsonrpc_batch.h"

struct jsonrpc; /* Opaque. */

/* Zero is refused everywhere but in backoff_ms. */
struct jsonrpc_cfg {
    const char *url; /* http or https; copied. Reasons show its host and port only: RPC URLs tend to
                        hold keys. */
    uint32_t connect_timeout_ms;
    uint32_t timeout_ms;        /* One exchange, from connecting to the last byte. */
    uint32_t total_ms;          /* One jsonrpc_send, with its retries. */
    uint32_t attempt_count_max; /* The first one included. */
    uint32_t backoff_ms; /* Before the first retry; doubled for each more. Half of it random. */
    uint32_t answer_bytes_max; /* Past it receiving stops. */
    const atomic_bool *stop; /* Once true, requests end within about a second. Lent; NULL: never. */
    const char *const *custom_errors; /* For abi_revert_text. Borrowed; may be NULL. */
};

#define JSONRPC_MS_MAX 3600000u
#define JSONRPC_ATTEMPT_COUNT_MAX 16u
#define JSONRPC_ANSWER_BYTES_MAX (64u * 1024 * 1024)

/* Gives *out, NULL on error. Connects at the first request. BAD_CONFIG with the why, NOMEM. */
RC jsonrpc_init(struct jsonrpc **out, const struct jsonrpc_cfg *cfg, struct status *why);
/* Takes *rpc: closes the connection, frees, sets NULL. Accepts a closed one. */
void jsonrpc_close(struct jsonrpc **rpc);

/* Sends the batch and reads its answer (jsonrpc_batch_answer). Retries after a failed connection, a
 * truncated response, and HTTP status 429 or 5xx, but not after a response timed out. OK says that every
 * call has its answer, which may be an error. *why names the server. TIMEOUT, UNAVAILABLE (also when it was
 * stopped, or connecting timed out), IO, MALFORMED, TOO_BIG, NOMEM. */
RC jsonrpc_send(struct jsonrpc *rpc, struct jsonrpc_batch *batch, struct status *why);

/* "127.0.0.1:8545". Lent for rpc's life. */
const char *jsonrpc_where(const struct jsonrpc *rpc);
