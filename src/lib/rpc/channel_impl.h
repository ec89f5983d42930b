/* SPDX-License-Identifier: Apache-2.0 */
/* Private definitions of the client channel (channel.h). channel.c has the queue, deadlines and
 * reconnection; channel_link.c handles one connection (frames, pings, goaway); channel_screen.c
 * screens a new one; channel_calls.c completes calls. */
#pragma once

#include "base/arena.h"
#include "rpc/channel.h"
#include "rpc/channel_watch.h"
#include "wire/method.h"

/* Limit for the bytes of unanswered requests on one connection. It is at least one frame below the
 * connection's output limit, so a request within the window always fits. */
#define CHANNEL_WINDOW_BYTES ((size_t)8 * 1024 * 1024)
/* The window through a relay. vsock-proxy reads no response while it cannot write a request, and a server reads no
 * request while it cannot write its responses. Requests that follow an unanswered call must therefore fit into the
 * buffers between the two, of which a node's vsock alone has this size. */
#define CHANNEL_RELAY_WINDOW_BYTES ((size_t)256 * 1024)
/* More than a connection decrypts in one wake-up. */
#define CHANNEL_READ_BYTES ((size_t)128 * 1024)

struct channel_method {
    char name[FRAME_METHOD_BYTES_MAX];
    struct span span; /* Points into name. */
};

struct channel_service {
    ProtobufCService base; /* Must be first: the stubs receive a pointer to it. */
    struct rpc_channel *channel;
    struct channel_method *methods;
};

struct channel_call {
    struct channel_call *prev; /* In the channel's queue or ending list. */
    struct channel_call *next;
    uint64_t id;
    uint64_t wire_id; /* 0: not sent. */
    uint64_t sent_at_ms;
    uint64_t deadline_at_ms;
    uint32_t timeout_ms;
    uint32_t wait_ms; /* The part of timeout_ms allowed before sending. */
    const struct channel_service *service;
    unsigned method_idx;
    ProtobufCClosure closure;
    void *closure_data;
    uint8_t *packed; /* The request while it is queued; otherwise NULL. */
    size_t packed_len;
    struct rpc_outcome outcome;
};

/* A link only moves down this list. One that fails before it opens keeps its state. */
enum channel_link_state {
    CHANNEL_LINK_HANDSHAKE,
    CHANNEL_LINK_SCREENING, /* screen_step says what it waits for. */
    CHANNEL_LINK_OPEN,      /* Takes new calls. */
    CHANNEL_LINK_DRAINING,  /* Closes when its calls are complete. */
    CHANNEL_LINK_CLOSING,   /* Its remaining calls are being failed. */
};

/* One connection. A call's wire id is (sequence << 8 | slot), so that ids grow and an answer finds
 * its call without a search. */
struct channel_link {
    struct channel_link *prev;
    struct channel_link *next;
    struct rpc_channel *channel;
    struct net_conn *conn;
    enum channel_link_state state;
    bool is_carried; /* Tunnelled through a reverse proxy's TLS session. */
    bool has_answered;
    uint64_t sequence;
    uint64_t heard_at_ms;
    uint64_t pinged_at_ms;  /* Time of the outstanding keepalive ping, or 0. */
    uint64_t doubted_at_ms; /* Time of the liveness ping that new calls wait for, or 0. */
    uint64_t timed_at_ms;   /* Likewise, but kept until that very ping is acknowledged. */
    uint64_t
        ping_debt_at_ms;    /* When the pings so far would have been sent at the permitted rate. */
    uint64_t busy_at_ms;    /* When in_flight_count last rose from 0. */
    uint64_t checked_at_ms; /* Last check of the server's wallet. */
    uint64_t ends_at_ms;    /* Expiry of the server's binding. */
    uint64_t screen_by_ms;  /* Deadline of the outstanding screening request, or 0. */
    enum rpc_screen_step
        screen_step;       /* The latest. With WAIT, screen_by_ms is the end of the wait. */
    uint64_t silent_at_ms; /* When an unfinished handshake through a relay is reported, or 0. */
    const char *screen_method;
    uint8_t screen_request[RPC_SCREEN_REQUEST_BYTES_MAX];
    size_t screen_request_len;
    struct rpc_outcome screen_failure; /* Its code is OK unless the screening has failed. */
    size_t window_used_bytes;
    /* The size of the call in flight that exceeds the window, or 0. It followed no other call, so the server
     * reads all of it, and it need not delay later calls. */
    size_t oversized_bytes;
    /* Through a relay, a cancelled call stays in the window, because its request or response may still be under way.
     * Its framing counts too, because nothing else limits the number of such calls.
     * The response to any call that was sent after the latest cancel shows that they have passed. */
    size_t cancelled_bytes;
    uint64_t cancelled_sequence; /* `sequence` at the latest such cancel, or 0. */
    unsigned in_flight_count;
    uint8_t free_slots[RPC_CHANNEL_IN_FLIGHT_MAX]; /* A stack of unused slots. */
    struct channel_call *slots[RPC_CHANNEL_IN_FLIGHT_MAX];
};

/* Returns true if the handshake and any screening have succeeded. */
static inline bool channel_link_has_opened(const struct channel_link *link) {
    return link->state >= CHANNEL_LINK_OPEN;
}

/* Callbacks from the links into channel.c. */
struct channel_ops {
    void (*on_timer)(uv_timer_t *timer);
    /* Sends queued calls, because the link has capacity. */
    void (*flush)(struct rpc_channel *c);
    /* Fails the queued calls after a connection failed or was refused. */
    void (*connect_failed)(struct rpc_channel *c, const struct rpc_outcome *outcome);
    /* Connects if calls are waiting. */
    void (*want_link)(struct rpc_channel *c);
    /* During close: a link has been unlisted and is about to be freed. */
    void (*let_go)(struct rpc_channel *c);
};

struct rpc_channel {
    const struct channel_ops *ops;
    struct rpc_channel_cfg cfg; /* target is not used, see below. */
    struct net_target target;
    char target_text[NET_TARGET_BYTES];
    struct tls_config *tls;
    uint32_t timeout_ms; /* For the next calls. */
    uint32_t wait_ms;    /* 0: timeout_ms. */

    struct channel_service services[RPC_CHANNEL_SERVICE_COUNT_MAX];
    size_t service_count;

    struct channel_call *queue;
    size_t queue_count;
    size_t queue_bytes;
    struct channel_call *ending; /* Completed calls whose closures have yet to run. */
    size_t ending_count;
    size_t call_count;
    uint64_t last_id;
    uint64_t started_id;

    struct net_dial *dial;
    bool knows_node; /* The node itself answered at the URL, and the last handshake succeeded. */
    bool falls_back; /* The dial in progress is for the second attempt, with TLS 1.2. */
    bool reconnects; /* The screen wants a connection, even if no call waits. */
    struct channel_link *current; /* Takes new calls, once open. Also in links. */
    struct channel_link *links;
    size_t link_count;
    uint32_t failure_count; /* Consecutive connections without a response. */
    uint64_t connect_at_ms; /* Earliest next connection attempt. */
    uint64_t round_trip_ms; /* As in rpc_liveness. 0: not measured yet. */
    bool has_connected;
    uint32_t quiet_ms; /* The latest pause for cfg.quiet_max_ms, or 0. */
    uint64_t quiet_until_ms;
    struct status last_failure;

    uv_timer_t timer;
    uint64_t armed_at_ms; /* 0: the timer is not running. */
    bool has_let_io_run;  /* The timer was late and was deferred so that input is read first. */
    bool is_closing;
    unsigned dial_count; /* Dials not yet freed. */
    void *closed_ctx;
    void (*closed_cb)(void *ctx);

    struct arena arena;  /* Holds the response while its closure runs. */
    bool is_over_budget; /* The response did not fit into the arena. */
    const struct rpc_outcome *outcome;
};

/* ---- channel_calls.c ---- */

/* Completes a call that is in no list. Its closure runs in the next channel_deliver. */
void channel_end_call(struct rpc_channel *c, struct channel_call *call,
                      const struct rpc_outcome *outcome);
/* Runs the closures of the calls that were complete on entry. */
void channel_deliver(struct rpc_channel *c);
/* Unpacks the response and runs the closure of a call that is in no list. */
void channel_answer(struct rpc_channel *c, struct channel_call *call, struct span payload);
/* Makes the timer fire at that instant at the latest. */
void channel_arm(struct rpc_channel *c, uint64_t at_ms);
/* Increases the backoff after a connection that served no call. */
void channel_back_off(struct rpc_channel *c);
/* Sets UNAVAILABLE with the message "WHAT TARGET: WHY". */
void channel_describe_failure(struct rpc_outcome *out, const struct rpc_channel *c,
                              const char *what, const char *why);

/* ---- channel_screen.c ---- */

/* Call it after the handshake. Opens the link at once if the channel has no screen. */
void channel_screen_begin(struct channel_link *link);
/* Handle a frame on a link that has not opened. */
void channel_screen_response(struct channel_link *link, const struct frame *frame);
void channel_screen_goaway(struct channel_link *link, struct rpc_outcome *outcome);
/* Closes the link if a screening response is overdue, ends a screen's wait, or reports a silent relay. Returns the
 * time of the next check, or 0 if none is needed. */
uint64_t channel_screen_expire(struct channel_link *link, uint64_t now_ms);

/* ---- channel_link.c ---- */

/* Takes ownership of wire's fields and creates c->current, which is not open yet. */
RC channel_link_init(struct rpc_channel *c, const struct net_wire *wire);
bool channel_link_has_capacity(const struct channel_link *link, size_t packed_len);
/* Returns true if only cancelled calls leave no room for the request. No response is due that would free them, so the
 * request needs a new connection. */
bool channel_link_is_blocked(const struct channel_link *link, size_t packed_len);
/* Checks a link before a call uses it: drains it if the server's binding has expired, closes it if
 * the server is no longer trusted, and pings it if it has been silent. */
void channel_link_judge(struct channel_link *link, uint64_t now_ms);
/* Sends input, or call->packed if input is NULL. Returns false, leaving call unchanged, if the
 * connection cannot send. */
bool channel_link_send(struct channel_link *link, struct channel_call *call,
                       const ProtobufCMessage *input);
/* Removes a sent call from its slot. If is_told, sends a cancel to the server. */
void channel_link_forget(struct channel_link *link, struct channel_call *call, bool is_told);
/* Stops new calls on the link and closes it once its calls are complete. */
void channel_link_drain(struct channel_link *link);
/* Call it before failing the calls of a link that closes anyway, so that the last one does not close it again. */
void channel_link_note_closing(struct channel_link *link);
/* Drains the link if its liveness ping is overdue. Returns the time of the next check, or 0 if none
 * is needed. */
uint64_t channel_link_end_doubt(struct channel_link *link, uint64_t now_ms);
/* Returns the oldest link whose liveness ping is unanswered, or NULL. */
const struct channel_link *channel_link_find_silent(const struct rpc_channel *c);
/* Sends a keepalive ping, or closes the link if the ping is overdue. Returns the time of the next
 * check, or 0 for never. */
uint64_t channel_link_keepalive(struct channel_link *link, uint64_t now_ms);
