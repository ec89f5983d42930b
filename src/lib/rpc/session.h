/* SPDX-License-Identifier: Apache-2.0 */
/* Who makes calls, and the calls. What a call needs of the wire that it came by is one struct of
 * functions, so that nothing here knows a protocol. All on the loop of one worker. */
#pragma once

#include "base/arena.h"
#include "rpc/server.h"
#include "wire/method.h"

struct rpc_worker;

/* What a wire does for its callers. */
struct wire {
    /* Ends a call for its caller: with the answer, which takes len bytes packed, or with why not
     * (details may be NULL). The last thing that happens to a call's session: it may be gone
     * afterwards. */
    void (*answer)(struct rpc_session *s, struct rpc_call *call, const ProtobufCMessage *message,
                   size_t len);
    void (*fail)(struct rpc_session *s, struct rpc_call *call, const struct status *why,
                 const struct rpc_error_details *details);
    /* The authority has decided. A session that was admitted may be refused too: its calls end
     * without answers. */
    void (*admit)(struct rpc_session *s);
    void (*refuse)(struct rpc_session *s, const struct status *why);
    /* rpc_call_trust. NULL: there are no such limits. */
    void (*trust)(struct rpc_session *s);
    /* No new calls from here on; those in progress are finished. */
    void (*leave)(struct rpc_session *s, const struct status *why);
};

/* The beginning of what each wire keeps of a caller. */
struct rpc_session {
    const struct wire *wire;
    struct rpc_worker *worker;
    struct net_conn *conn;   /* NULL: a caller without a connection. */
    void *context;           /* The authority's. */
    struct rpc_call *calls;  /* In flight. */
    uint32_t call_count;     /* Of them. */
    size_t answer_bytes_max; /* Packed. */
    bool has_wallet;
    bool was_offered; /* admit was asked, so closed must be told. */
    struct wallet wallet;
};

/* Asks the authority, which answers now or later. */
void session_offer(struct rpc_session *s);
/* Ends its calls in flight without answers. */
void session_drop_calls(struct rpc_session *s);
/* The caller is gone: ends its calls without answers and tells the authority. */
void session_end(struct rpc_session *s);

/* ---- Calls ---- */

struct rpc_call {
    struct rpc_session *session; /* NULL once ended. */
    struct rpc_call *next; /* In the session's calls in flight, or in the worker's free list. */
    struct rpc_call *prev;
    const struct method *method;
    union { /* The wire's own. */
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
    struct arena arena;
    ProtobufCAllocator allocator; /* Takes from the arena. */
    bool is_over_budget;          /* The arena's bytes_max was reached. */
    bool is_executed;             /* rpc_call_set_executed, which told this: */
    struct rpc_error_details done;
    bool is_invoking;  /* The stub has not returned. */
    bool is_in_flight; /* It returned without an answer. */
};

/* Calls in flight by deadline: a binary heap. */
struct deadlines {
    struct rpc_call **heap;
    size_t count;
    size_t bytes_count; /* Room, in calls. */
};
/* Makes room for so many more, so that nothing that a call has done is lost for it. NOMEM. */
RC deadlines_reserve(struct deadlines *d, size_t more);
/* There is room. */
void deadlines_add(struct deadlines *d, struct rpc_call *call);
void deadlines_remove(struct deadlines *d, struct rpc_call *call);
struct rpc_call *deadlines_first(const struct deadlines *d);
void deadlines_close(struct deadlines *d);

/* Gives a call for the wire to fill in its own and then run. NULL: no memory, and no call. */
struct rpc_call *call_begin(struct rpc_session *s, const struct method *method,
                            uint32_t timeout_ms);
/* Judges and invokes it. request is of the method's input; NULL: it is unpacked from payload. The
 * session may be gone afterwards, when its wire lets go of it in an answer. */
void call_run(struct rpc_call *call, const ProtobufCMessage *request, struct span payload);
/* Ends one in flight without an answer. */
void call_drop(struct rpc_call *call);
/* Fills *out for the wire. False, and nothing is filled, when details is NULL. */
bool call_pack_details(const struct rpc_error_details *details, novakms_v1_ErrorDetails *out);
void call_free_pool(struct rpc_worker *w);
