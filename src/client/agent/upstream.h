/* SPDX-License-Identifier: Apache-2.0 */
/* The agent's way to the cluster: one client of libnovakms, opened as soon as it can be, and what is known
 * about whether keys can be had. Its loop's thread. */
#pragma once

#include <stdatomic.h>

#include "agent/options.h"
#include "libnovakms/raw.h"
#include "rpc/server.h"

/* Of all calls under way together. */
#define AGENT_CALL_COUNT_MAX 1024u
#define AGENT_HELD_BYTES_MAX ((size_t)128 * 1024 * 1024)

/* What an agent leaves to the next, in memory of the parent's; no secret. Two, because it may be killed
 * while it writes one. */
struct agent_memory {
    struct client_order orders[2];
    atomic_bool is_second;
};

/* Embedded. Its owner sets the first three, which are lent for good, and zeroes the rest. */
struct agent_upstream {
    const struct agent_options *options;
    struct agent_memory *memory;
    void (*serving_cb)(void); /* Keys can be had, for the first time or again. */

    struct novakms *client; /* NULL until it could be opened. */
    struct status state;    /* Why no keys can be had, or OK. */
    uv_timer_t timer;       /* Until the next probe; stopped during one. */
    uint32_t pause_ms;
    size_t call_count;
    size_t held_bytes;
};

/* Opens the client, now or when it can, and probes from then on. Blocks while Odyn signs. */
void agent_upstream_start(struct agent_upstream *u, uv_loop_t *loop);
/* Calls under way end inside this. closed_cb(ctx) runs when the client is gone, maybe at once; *u stays until
 * the loop has turned after that. */
void agent_upstream_close(struct agent_upstream *u, void *ctx, void (*closed_cb)(void *ctx));
/* Whether a node that serves accepted the identity at the last probe. */
bool agent_upstream_is_serving(const struct agent_upstream *u);

/* How a call ended. */
struct agent_outcome {
    const ProtobufCMessage *answer; /* NULL: it failed. */
    struct status why;              /* Never a code that invites repeating what may be executed. */
    struct rpc_error_details details;
    bool maybe_executed;
};

struct agent_ask {
    struct client_raw raw; /* Its request is lent until the call has ended, or is abandoned. */
    size_t held_bytes;     /* Memory that is kept for it meanwhile. */
    void *ctx;
    /* Once unless it is abandoned, maybe inside agent_call_start. Lends the outcome, which is wiped then. */
    void (*ended_cb)(void *ctx, const struct agent_outcome *outcome);
};

struct agent_call; /* Opaque. */
/* Copies ask. Lends the call until it ends; NULL when it has already. */
struct agent_call *agent_call_start(struct agent_upstream *u, const struct agent_ask *ask);
/* Nobody waits for this struct agent_call any more. A write that was sent may still be made. */
void agent_call_abandon(void *ctx);
