/* SPDX-License-Identifier: Apache-2.0 */
/* The client side of the "novakms/1" protocol. A channel makes calls to one server. It connects on
 * demand and reconnects after a failure. It provides a ProtobufCService for each service
 * descriptor, so calls use the stubs that protobuf-c generates:
 *
 *     novakms__v1__kms_service__derive(rpc_channel_service(channel, &...descriptor), &request,
 *                                      closure, closure_data);
 *
 * Any number of calls may be in progress, and they complete in any order. Each call runs its
 * closure exactly once, from the loop; it runs inside the stub only if memory is exhausted. The
 * closure borrows the response, which is NULL on failure. In the closure, rpc_channel_outcome
 * reports the status and whether the call may have been executed. The channel never retries,
 * because only the caller knows whether that is safe.
 *
 * The server's wallet is checked during the TLS handshake, before any request is sent. No call
 * starts on a connection after the server's binding has expired. If the server refuses TLS 1.3, the
 * channel connects once more with tls_config_fallback, while the calls wait with their deadlines.
 *
 * A channel belongs to its loop's thread; call every function on that thread. */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/status.h"
#include "net/conn.h"
#include "net/dial.h"
#include "net/tls.h"
#include "wire/frame.h"

struct rpc_channel; /* Opaque. */

#define RPC_CHANNEL_IN_FLIGHT_MAX 256u
#define RPC_CHANNEL_SERVICE_COUNT_MAX 8u
/* Limit for connections that are only completing their calls, after a goaway or a new
 * credential. */
#define RPC_CHANNEL_DRAINING_MAX 4u
#define RPC_CHANNEL_TIMEOUT_DEFAULT_MS 10000u
#define RPC_CHANNEL_TIMEOUT_MAX_MS 300000u

#define RPC_SCREEN_REQUEST_BYTES_MAX 64u

/* A response to a screening request. Everything is borrowed during the callback. */
struct rpc_screening {
    const char *target;
    const struct wallet *wallet; /* As proven in this connection's handshake. */
    const struct tls *tls;
    const char *method; /* The pointer that the request had. */
    struct span request;
    struct status status; /* The server's; OK if there is a response. */
    struct span response;
    uint32_t retry_after_ms;
    bool is_goaway; /* The status refuses the whole connection. Only with a relay. */
};

enum rpc_screen_step {
    RPC_SCREEN_SEND,
    RPC_SCREEN_WAIT,     /* For timeout_ms; then `begin` runs again. */
    RPC_SCREEN_RECONNECT /* At once, while the calls keep waiting. The owner bounds how often. */
};

struct rpc_screen_request {
    const char *method; /* Its name on the wire. Static. */
    struct writer packed;
    struct span
        long_packed; /* If not empty, it is sent instead. Borrowed until the channel returns. */
    enum rpc_screen_step step;
    uint32_t timeout_ms; /* Applies if it is above handshake_timeout_ms. */
};

/* Screening lets the channel's owner question a server before any call is sent to it. Until the server
 * has passed, its connection counts as not established; each response must arrive within
 * handshake_timeout_ms. Both callbacks return OK if the server has passed, AGAIN to take the
 * step that they have written to *next, or another error to refuse it with the code and message in
 * *why. They must not call the channel. */
struct rpc_screen {
    /* Runs after each handshake. */
    RC(*begin)
    (void *ctx, const struct wallet *wallet, struct rpc_screen_request *next, struct status *why);
    RC(*judge)
    (void *ctx, const struct rpc_screening *got, struct rpc_screen_request *next,
     struct status *why);
};

/* How a connection through a relay has failed before the end of its handshake. */
enum rpc_setback {
    RPC_SETBACK_NO_RELAY, /* The port does not accept connections. */
    RPC_SETBACK_CLOSED,
    RPC_SETBACK_SILENT, /* For RPC_RELAY_SILENT_MS; the channel waits on until handshake_timeout_ms. */
    RPC_SETBACK_OTHER
};

#define RPC_RELAY_SILENT_MS 2000u

/* The path to a server through a relay that serves few connections, such as vsock-proxy. The channel then has at
 * most RPC_RELAY_DRAINING_MAX connections that drain. Its screen judges goaways too, and writes whole messages. */
struct rpc_relay {
    net_connect_fn connect;
    /* May rewrite the message in *why. Gets screen_ctx. Must not call the channel. */
    void (*explain)(void *ctx, enum rpc_setback setback, struct status *why);
};
#define RPC_RELAY_DRAINING_MAX 2u

struct rpc_channel_cfg {
    struct net_io *io;               /* Borrowed until the channel is freed. */
    const char *target;              /* In net_target_parse syntax. Copied. */
    const struct net_proxy *proxy;   /* Borrowed until the channel is freed. NULL: none. */
    struct tls_config *tls;          /* A client configuration. A reference is added. */
    tls_check_cb check;              /* Checks the server's wallet. Required. */
    void *check_ctx;                 /* Borrowed until the channel is freed. */
    const struct rpc_screen *screen; /* NULL: none. Borrowed, like screen_ctx. */
    void *screen_ctx;
    const struct rpc_relay *relay; /* NULL: none. Borrowed. It needs a screen. */
    uint32_t timeout_ms;           /* For calls, see rpc_channel_set_timeout. 0: the default. */
    uint32_t connect_timeout_ms;   /* For the whole dial (net/dial.h). 0: 5 s. */
    uint32_t handshake_timeout_ms; /* 0: 5 s. */
    uint32_t recheck_ms; /* How often check is repeated on a connection in use. 0: never. */
    /* Ping after this much silence; disconnect after as much again. 0: no pings. */
    uint32_t keepalive_ms;
    uint32_t backoff_min_ms; /* After a failed connection; doubles, with jitter. 0: 50 ms. */
    uint32_t backoff_max_ms; /* 0: 2 s. */
    /* A server that has never been a node, and responds 404 to the upgrade, is left alone for a time that
     * doubles up to this limit. Calls fail meanwhile as if it had responded again. 0: no such pause. */
    uint32_t quiet_max_ms;
    uint32_t queue_count_max; /* Calls waiting for a connection or a slot. 0: 1024. */
    size_t queue_bytes_max;   /* Total size of their requests. 0: 32 MiB. */
    size_t frame_bytes_max;   /* In either direction. 0: 4 MiB. */
    size_t message_bytes_max; /* Memory for one unpacked response. 0: 16 MiB. */
};

/* Creates *out without connecting. Copies cfg. On error *out is NULL and *why has a message.
 * Errors: INVALID for a malformed target, NOMEM. */
RC rpc_channel_init(struct rpc_channel **out, const struct rpc_channel_cfg *cfg,
                    struct status *why);
/* Closes *channel; does nothing if it is NULL. Calls in progress complete with CANCELLED before
 * this returns. A call started by one of their closures never completes. The channel is freed
 * asynchronously, and then closed_cb (may be NULL) runs. */
void rpc_channel_close(struct rpc_channel **channel, void *ctx, void (*closed_cb)(void *ctx));

/* Returns the channel's service for descriptor, borrowed until the channel is closed. Its destroy
 * function does nothing. Returns NULL if memory or RPC_CHANNEL_SERVICE_COUNT_MAX is exhausted. */
ProtobufCService *rpc_channel_service(struct rpc_channel *channel,
                                      const ProtobufCServiceDescriptor *descriptor);
/* Sets the timeout of subsequent calls, which includes waiting for a connection. 0: the default.
 * Capped at RPC_CHANNEL_TIMEOUT_MAX_MS. */
void rpc_channel_set_timeout(struct rpc_channel *channel, uint32_t timeout_ms);
/* Sets how much of the timeout a call may spend waiting to be sent. 0: all of it. */
void rpc_channel_set_wait(struct rpc_channel *channel, uint32_t wait_ms);
/* Returns the id of the most recently started call. Ids increase from 1. Returns 0 before the first
 * call, or if the call has already failed for lack of memory. */
uint64_t rpc_channel_last_call(const struct rpc_channel *channel);
/* Transfers the response's memory to *out, where it stays valid until arena_close(out). Call it at
 * most once, inside a closure that received a response. */
void rpc_channel_keep_answer(struct rpc_channel *channel, struct arena *out);
/* Completes a call with CANCELLED in a later loop iteration, and notifies the server if the request
 * was sent. Ignores completed calls. */
void rpc_channel_cancel(struct rpc_channel *channel, uint64_t call_id);
/* Returns the number of calls in progress. */
size_t rpc_channel_call_count(const struct rpc_channel *channel);

/* Switches to another credential (adds a reference). The current connection completes its calls and
 * closes; later calls use a new connection. */
void rpc_channel_set_tls(struct rpc_channel *channel, struct tls_config *tls);
/* Makes later calls use a new connection. The current one completes its calls and closes. */
void rpc_channel_reconnect(struct rpc_channel *channel);
/* For a cfg.check that has become stricter. Keeps an open connection only if it still passes, and restarts one that
 * is being set up. Calls in flight complete. */
void rpc_channel_recheck(struct rpc_channel *channel);
/* Sets the target of future connections and resets the backoff. Errors: INVALID. */
RC rpc_channel_set_target(struct rpc_channel *channel, const char *target);
/* Ends the backoff, because the server is known to be up. Calls that wait start a connection at once. */
void rpc_channel_connect_now(struct rpc_channel *channel);
/* Returns true if a connection is up, and has passed its handshake and any screening. */
bool rpc_channel_is_connected(const struct rpc_channel *channel);
/* Returns true if a former connection is still completing its calls, or closing. */
bool rpc_channel_is_draining(const struct rpc_channel *channel);
/* Returns that connection's TLS session, borrowed until the next loop iteration. Returns NULL if
 * there is none or if it is tunnelled through a reverse proxy. */
const struct tls *rpc_channel_direct_tls(const struct rpc_channel *channel);

/* Whether a failed call may have had an effect. */
enum rpc_executed {
    RPC_NOT_EXECUTED,   /* Not sent, or the server reported that it was not processed. */
    RPC_MAYBE_EXECUTED, /* It was sent; nothing more is known. */
    RPC_ANSWERED        /* The server responded. */
};

/* Whether a whole connection was refused, and by whom. */
enum rpc_refusal {
    RPC_NOT_REFUSED,
    RPC_REFUSED_BY_SERVER,    /* With a goaway, after the server had been accepted. */
    RPC_REFUSED_IN_HANDSHAKE, /* This side has rejected the server's wallet. */
    RPC_REFUSED_IN_SCREENING, /* By either side. The status may be the unscreened server's. */
};

struct rpc_outcome {
    struct status status; /* OK if there is a response. */
    enum rpc_executed executed;
    enum rpc_refusal refusal;
    uint32_t retry_after_ms; /* As ErrorDetails (frame.proto). */
    bool may_miss;
    bool has_stamp;
    novakms_v1_Stamp stamp;
    bool has_version;
    novakms_v1_Stamp version;
};

/* Inside a closure: returns the call's outcome, borrowed until the closure returns. Otherwise
 * returns NULL. */
const struct rpc_outcome *rpc_channel_outcome(const struct rpc_channel *channel);
