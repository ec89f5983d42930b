/* SPDX-License-Identifier: Apache-2.0 */
/* Backpressure across adopted connections (rpc_server_adopt), whose calls are forwarded to another
 * server. Without it, a burst of large messages would exhaust the memory budget and fail. A large
 * request waits in its sender until there is room. The size of a read's response is not known in
 * advance, so a large response without room is dropped, and the read is repeated later. Small
 * messages never wait here. Everything runs on the worker's loop. */
#pragma once

#include <stdbool.h>

#include <uv.h>

#define FLOW_LARGE_BYTES ((size_t)16 * 1024)

struct link;
struct rpc_call;
struct rpc_session;

/* The state in each worker, link and call. All start zeroed; the worker initializes the timer. */
struct flow {
    uv_timer_t timer;           /* Runs while a link or call waits. Its data is the worker. */
    struct link *waiting;       /* For room for a request, oldest first. */
    struct rpc_call *postponed; /* Oldest first. */
    size_t postponed_count;
    size_t request_len;  /* Large requests that are being received or are in flight. */
    size_t response_len; /* Expected responses of repeated reads. */
};
struct flow_link {
    struct link *prev; /* In waiting; NULL if not queued. */
    struct link *next;
    bool has_turn;
    size_t wanted_len;
    size_t receiving_len;
    size_t response_len;
};
struct flow_call {
    struct rpc_call *prev; /* In postponed; NULL if not queued. */
    struct rpc_call *next;
    size_t request_len;
    size_t response_len;
    void *ctx;
    void (*repeat_cb)(void *ctx);
};

/* Sets the total size of the large requests that link is receiving. If an increase has to wait, it
 * returns false, and the connection is resumed when the protocol should ask again. Always returns
 * true for a TLS connection. */
bool flow_receive(struct link *link, size_t len);
/* Releases what a closed link holds. */
void flow_end_link(struct link *link);
/* Account for a call of session s, from when its response is deferred until it ends. */
void flow_begin_call(struct rpc_session *s, struct rpc_call *call, size_t request_len);
void flow_end_call(struct rpc_session *s, struct rpc_call *call);
/* For a service that has a deferred response of len bytes to a read. If it returns true, the service
 * drops the response, and repeat_cb(ctx) runs when there is room, unless the call ends first. The
 * call's end_cb is then removed. A call is postponed at most once. */
bool flow_postpone(struct rpc_call *call, size_t len, void *ctx, void (*repeat_cb)(void *ctx));
