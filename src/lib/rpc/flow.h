/* SPDX-License-Identifier: Apache-2.0 */
/* Backpressure across adopted connections (rpc_server_adopt), whose calls are forwarded to another
 * server. Without it, a burst of large messages would exhaust the memory budget and fail. A large
 * request waits in its sender until there is room. The size of a read's response is not known in
 * advance, so a large response without room is dropped, and the read is repeated later. Small
 * messages wait only behind a large request on their own connection. Everything runs on the
 * worker's loop.
 *
 * Progress rests on one invariant: request_len and response_len count only work that advances, that
 * is, links that are sending and calls that the other server has. They never count a postponed call
 * or a stalled link (one that has fallen silent in mid-request). Both sums therefore drain without
 * any further admission. At zero, one request is admitted however full the budget is, so waiting
 * requests drain too. One read is then repeated for a link without unsent output, unless three
 * quarters of the budget are in use. Only peers that neither read nor send can keep that much, and
 * only until their connections time out.
 *
 * What is not counted is still bounded. A stalled link's buffers are charged to the budget, and the
 * link is not read until it is admitted again. Postponed calls have their own limits. */
#pragma once

#include <stdbool.h>

#include <uv.h>

#define FLOW_LARGE_BYTES ((size_t)16 * 1024)
/* The message of a call that found no memory. */
#define FLOW_NO_MEMORY "no memory left for more calls; make fewer large ones at once"

struct link;
struct rpc_call;
struct rpc_session;

/* The state in each worker, link and call. All start zeroed; the worker initializes the timer. */
struct flow {
    uv_timer_t timer;           /* Runs while a link or call waits. Its data is the worker. */
    struct link *waiting;       /* For room for a request: stalled links, then oldest first. */
    struct rpc_call *postponed; /* Oldest first. */
    size_t postponed_count;
    size_t postponed_len; /* Large requests of the postponed calls. */
    size_t request_len;   /* Large requests that are being received or are in flight. */
    size_t response_len;  /* Expected responses of repeated reads. */
};
struct flow_link {
    struct link *prev; /* In waiting; NULL if not queued. */
    struct link *next;
    bool has_turn;
    bool is_stalled; /* receiving_len is not counted in request_len. */
    uint64_t admitted_at_ms;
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
/* Call it before consuming input. For a stalled link it returns false, and pauses the connection
 * until there is room for the link's requests again. */
bool flow_may_read(struct link *link);
/* Releases what a closed link holds. */
void flow_end_link(struct link *link);
/* Account for a call of session s, from when its response is deferred until it ends. */
void flow_begin_call(struct rpc_session *s, struct rpc_call *call, size_t request_len);
void flow_end_call(struct rpc_session *s, struct rpc_call *call);
/* For a service that has a deferred response of len bytes to a read. If it returns true, the service
 * drops the response, and repeat_cb(ctx) runs when there is room, unless the call ends first. The
 * call's end_cb is then removed. A repeated read's response is never dropped. */
bool flow_postpone(struct rpc_call *call, size_t len, void *ctx, void (*repeat_cb)(void *ctx));
/* The same for a read that the other server has refused with REASON_BACKLOG. This may recur until
 * the call's deadline, but cannot livelock: each refusal arrives behind a backlog of responses, and
 * at most one response is dropped per call. */
bool flow_postpone_refused(struct rpc_call *call, void *ctx, void (*repeat_cb)(void *ctx));
