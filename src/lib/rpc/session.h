/* SPDX-License-Identifier: Apache-2.0 */
/* Sessions (callers) and their calls, independent of the protocol. Each protocol implements struct
 * wire. Everything runs on one worker's loop. */
#pragma once

#include "base/arena.h"
#include "rpc/flow.h"
#include "rpc/server.h"
#include "wire/method.h"

struct rpc_worker;

/* The operations that a protocol provides for its sessions. */
struct wire {
    /* Send a call's result: the response, whose packed size is len, or the error (details may be
     * NULL). The session may be freed by these functions and must not be used afterwards. */
    void (*answer)(struct rpc_session *s, struct rpc_call *call, const ProtobufCMessage *message,
                   size_t len);
    void (*fail)(struct rpc_session *s, struct rpc_call *call, const struct status *why,
                 const struct rpc_error_details *details);
    /* Apply the authority's decision. An admitted session may be refused later, which drops its
     * calls without responses. */
    void (*admit)(struct rpc_session *s);
    void (*refuse)(struct rpc_session *s, const struct status *why);
    /* rpc_call_trust. NULL: there are no such limits. */
    void (*trust)(struct rpc_session *s);
    /* Stops accepting new calls; calls in progress complete. */
    void (*leave)(struct rpc_session *s, const struct status *why);
};

/* The first member of each protocol's per-caller struct. */
struct rpc_session {
    const struct wire *wire;
    struct rpc_worker *worker;
    struct net_conn *conn;   /* NULL: a caller without a connection. */
    void *context;           /* The authority's. */
    struct rpc_call *calls;  /* In flight. */
    uint32_t call_count;     /* Length of calls. */
    size_t answer_bytes_max; /* Packed. */
    bool has_wallet;
    bool is_trusted;  /* By rpc_call_trust, or because it is local. */
    bool is_marked;   /* By rpc_call_mark. */
    bool was_offered; /* The authority's admit was called, so closed must be too. */
    struct wallet wallet;
};

/* Asks the authority to admit the session. It responds now or later. */
void session_offer(struct rpc_session *s);
/* Drops the calls in flight without responses. */
void session_drop_calls(struct rpc_session *s);
/* The caller is gone: drops its calls and notifies the authority. */
void session_end(struct rpc_session *s);

/* ---- Calls ---- */

struct rpc_call {
    struct rpc_session *session; /* NULL once ended. */
    struct rpc_call *next; /* In the session's calls in flight, or in the worker's free list. */
    struct rpc_call *prev;
    const struct method *method;
    union { /* Private to the protocol. */
        uint64_t wire_id;
        void *wire_stream;
        struct rpc_caller_call asked;
    };
    size_t answer_bytes_max;
    uint64_t started_us;
    uint64_t deadline_at_ms;
    size_t heap_idx;
    void (*end_cb)(void *ctx);
    void *end_ctx;
    struct flow_call flow;
    struct arena arena;
    ProtobufCAllocator allocator; /* Allocates from the arena. */
    bool is_over_budget;          /* The arena's bytes_max was reached. */
    bool is_executed;             /* Set, with done, by rpc_call_set_executed. */
    struct rpc_error_details done;
    bool is_invoking;  /* The stub has not returned. */
    bool is_in_flight; /* The stub returned without a response. */
};

/* Calls in flight by deadline: a binary heap. */
struct deadlines {
    struct rpc_call **heap;
    size_t count;
    size_t bytes_count; /* Capacity, in calls. */
};
/* Reserves capacity for `more` calls, so that adding a call cannot fail after it has had an effect.
 * Errors: NOMEM. */
RC deadlines_reserve(struct deadlines *d, size_t more);
/* Requires reserved capacity. */
void deadlines_add(struct deadlines *d, struct rpc_call *call);
void deadlines_remove(struct deadlines *d, struct rpc_call *call);
struct rpc_call *deadlines_first(const struct deadlines *d);
void deadlines_close(struct deadlines *d);

/* Returns a new call, or NULL if memory is exhausted. The protocol fills its private fields and
 * then calls call_run. */
struct rpc_call *call_begin(struct rpc_session *s, const struct method *method,
                            uint32_t timeout_ms);
/* Authorizes and invokes the call. request has the method's input type; if NULL, it is unpacked
 * from payload. The protocol may free the session while responding. */
void call_run(struct rpc_call *call, const ProtobufCMessage *request, struct span payload);
/* Ends a call in flight without a response. */
void call_drop(struct rpc_call *call);
/* Converts the reason and details (may be NULL) to the wire format. Returns false if there are none. */
bool call_pack_details(const struct status *why, const struct rpc_error_details *details,
                       novakms_v1_ErrorDetails *out);
void call_free_pool(struct rpc_worker *w);
