/* SPDX-License-Identifier: Apache-2.0 */
/* The agent's connection to the cluster: one libnovakms client, opened as soon as possible, and a
 * periodic probe of whether keys are available. Use it only on its loop's thread. */
#pragma once

#include <stdatomic.h>

#include "agent/key_state.h"
#include "agent/losses.h"
#include "agent/options.h"
#include "libnovakms/app/keeper.h"
#include "libnovakms/call/raw.h"
#include "rpc/server.h"

/* Limits for all calls in flight together. */
#define AGENT_CALL_COUNT_MAX 1024u
#define AGENT_HELD_BYTES_MAX ((size_t)128 * 1024 * 1024)

#define AGENT_LISTING_BYTES_MAX APP_FILE_BYTES_MAX

/* A key of --key, completed with the generation and public key that its version 1 had when first seen. */
struct agent_pin {
    struct agent_key key; /* Valid once state.is_pinned, and never changed afterwards. */
    _Atomic struct key_state state;
};

/* What survives a restart of the agent, in memory shared with the parent. Not secret. */
struct agent_memory {
    /* The session timestamps. Double-buffered, because the agent may be killed during an update. */
    struct client_order orders[2];
    atomic_bool is_second;
    atomic_uint_least64_t app_id; /* From the last probe. 0: unknown, or no longer confirmed. */
    atomic_uint_least64_t first_app_id;         /* The first that was accepted, or 0. */
    struct agent_pin pins[AGENT_KEY_COUNT_MAX]; /* In the order of --key. */
    struct guard_seen seen[APP_KEY_COUNT_MAX];  /* Only the agent process uses it. */
    /* A node has accepted the instance, and all keys of --key or --app exist. */
    atomic_bool has_keys;
    /* A key of --app exists as another key, so the application must not start. */
    atomic_bool has_conflict;
    atomic_size_t listing_len; /* 0 until the listing is complete; it never changes afterwards. */
    uint8_t listing[];         /* With --list-keys, AGENT_LISTING_BYTES_MAX bytes. */
};

/* Embed it in its owner, which sets the fields up to ctx (they must outlive it) and zeroes the
 * rest. */
struct agent_upstream {
    const struct agent_options *options;
    struct agent_memory *memory;
    void (*serving_cb)(void *ctx); /* Called whenever keys become available. */
    /* Called with each request that fails with NOT_FOUND or FAILED_PRECONDITION, which it borrows. */
    void (*key_refused_cb)(void *ctx, const struct client_raw *raw);
    void (*key_note_cb)(void *ctx, const struct keeper_note *note); /* With --app. */
    void *ctx;

    struct novakms *client; /* NULL until it could be opened. */
    struct status state;    /* OK, or why keys are unavailable. */
    uv_timer_t timer;       /* Until the next probe; stopped during one. */
    uint32_t pause_ms;
    uint64_t repeat_at_ms; /* When an attesting agent logs an outage again. */
    struct agent_losses losses;
    size_t call_count;
    size_t held_bytes;
};

/* Opens the client, retrying until that succeeds, and starts probing. Blocks while Odyn signs. */
void agent_upstream_start(struct agent_upstream *u, uv_loop_t *loop);
/* Completes the calls in flight before it returns. closed_cb(ctx) runs when the client is freed,
 * possibly immediately. *u must stay valid for one loop iteration after that. */
void agent_upstream_close(struct agent_upstream *u, void *ctx, void (*closed_cb)(void *ctx));
/* Returns true if a ready node accepted the identity in the last probe. */
bool agent_upstream_is_serving(const struct agent_upstream *u);

/* How a call ended. */
struct agent_outcome {
    const ProtobufCMessage *answer; /* NULL: it failed. */
    struct status why;              /* Never a retryable code if the call may have been executed. */
    struct rpc_error_details details;
    bool maybe_executed;
};

struct agent_ask {
    struct client_raw raw; /* The request is borrowed until the call ends or is abandoned. */
    bool
        is_unguarded; /* The agent's own read of the cluster's records, which --app must not rewrite. */
    size_t held_bytes; /* Memory held for the call, charged to the limit. */
    void *ctx;
    /* Runs once unless the call is abandoned, possibly inside agent_call_start. outcome is borrowed
     * and wiped afterwards. */
    void (*ended_cb)(void *ctx, const struct agent_outcome *outcome);
};

struct agent_call; /* Opaque. */
/* Starts a call; copies ask. Returns a handle that is valid until the call ends, or NULL if it has
 * already ended. */
struct agent_call *agent_call_start(struct agent_upstream *u, const struct agent_ask *ask);
/* Cancels the struct agent_call in ctx and suppresses its ended_cb. A write that was sent may still
 * take effect. */
void agent_call_abandon(void *ctx);
