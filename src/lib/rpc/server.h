/* SPDX-License-Identifier: Apache-2.0 */
/* The server of "novakms/1" and of other protocols on the TLS port: accepts, shakes hands in a pool
 * of its own threads, hands connections to worker loops, and calls the registered services'
 * generated stubs there.
 *
 * Beside it a plain port, with a worker of its own, so that what is asked there is answered whatever
 * the others do. One of its connections can become one of the TLS port (rpc_conn_upgrade), and its
 * protocol can make calls for wallets that it has proved itself (rpc_caller_open).
 *
 * Threads. The server's functions are for one controlling thread, except where they say otherwise.
 * Everything about a connection or a call happens on its worker's loop. All connections of one
 * wallet are on one worker, so state kept per wallet and worker needs no lock. Nothing on a worker
 * may block. */
#pragma once

#include <protobuf-c/protobuf-c.h>
#include <uv.h>

#include "base/arena.h"
#include "base/bytes.h"
#include "base/histogram.h"
#include "base/status.h"
#include "base/wallet.h"
#include "net/conn.h"
#include "net/tls.h"

#define RPC_WORKER_COUNT_MAX 8u
/* With the plain port's, which comes after the others. */
#define RPC_WORKER_IDX_COUNT (RPC_WORKER_COUNT_MAX + 1u)
#define RPC_SERVICE_COUNT_MAX 8u
#define RPC_CALLS_IN_FLIGHT_MAX 256u
#define RPC_TIMEOUT_DEFAULT_MS 10000u
#define RPC_TIMEOUT_MAX_MS 300000u

struct rpc_server;  /* Opaque. */
struct rpc_session; /* Who calls: one wallet's connection, or a rpc_caller. Opaque. */
struct rpc_call;    /* One request in progress. Opaque. */

/* ---- What the server is given ---- */

/* A generated service and its implementation. The methods get `closure_data`, which is the call
 * (rpc_call_from); they answer by the closure or by rpc_call_fail, at once or later on the same
 * loop. Request messages are lent until the call ends. */
struct rpc_service {
    ProtobufCService *service; /* Lent until the server is closed; one per worker, or shared. */
    bool is_public;            /* Answered without certificate and without `check`. */
};

/* Who may call. All run on the worker's loop; ctx is the worker's. */
struct rpc_authority {
    void *ctx;
    /* Somebody who has proved a wallet wants to call. Answered, now or later on this loop, by
     * rpc_session_admit or rpc_session_refuse; until then nothing is read from a connection. Not
     * asked for connections without a certificate: they reach only public services and streams. */
    void (*admit)(void *ctx, struct rpc_session *session);
    /* Before each call of a service that is not public, and with is_recheck before the answer of a
     * call that did not answer at once, and where a service asks (rpc_call_recheck). False refuses
     * it with *why (code and sentence set) and *retry_after_ms (0 beforehand). O(1), no lock. */
    bool (*check)(void *ctx, struct rpc_call *call, bool is_recheck, struct status *why,
                  uint32_t *retry_after_ms);
    /* The session is gone: once for each that was given to admit. An admission still open is
     * forgotten. */
    void (*closed)(void *ctx, struct rpc_session *session);
    /* Whether keys can be had now: what grpc.health.v1 says. NULL: always. */
    bool (*is_serving)(void *ctx);
};

/* Another protocol on the TLS port, or a plain port's: a factory of connection handlers. Its
 * handlers use net_conn_write, net_conn_finish, net_conn_close and net_conn_user. */
struct rpc_stream {
    void *ctx;
    /* Takes over conn (its TLS is up): sets its user and gives the ops to go on with, NULL to
     * close. ops->open is not called. Runs on the connection's loop. */
    const struct net_conn_ops *(*accept)(void *ctx, struct net_conn *conn);
};

/* What one worker serves. Everything in it is lent until the server is closed. */
struct rpc_worker_cfg {
    struct rpc_service services[RPC_SERVICE_COUNT_MAX];
    size_t service_count;
    struct rpc_authority authority;
    /* ALPN http/1.1, and clients without ALPN. accept NULL: refused. On the plain port's worker: what
     * that port serves. */
    struct rpc_stream http;
};

struct rpc_server_cfg {
    const char *host; /* IPv4 or IPv6 address, or "localhost". Lent for rpc_server_start. */
    uint16_t port;    /* 0: any free one; see rpc_server_port. */
    struct tls_config
        *tls; /* One reference is added. NULL: rpc_server_set_tls before it listens. */
    const char *plain_host;    /* As host. NULL: no plain port, and no worker for it. */
    uint16_t plain_port;       /* 0: any free one; see rpc_server_plain_port. */
    uint64_t identity_skew_ms; /* Connections end when the peer's binding has, plus this. */

    uint32_t worker_count;         /* 0: the CPUs, at most RPC_WORKER_COUNT_MAX. */
    uint32_t handshake_threads;    /* 0: half of the workers, at least 1. */
    uint32_t handshake_count_max;  /* In progress at once; accepting pauses at it. 0: 256. */
    uint32_t conn_count_max;       /* 0: 4096. Over it: goaway RESOURCE_EXHAUSTED. The plain port
                                           takes as many of its own; more wait in the kernel's queue. */
    uint32_t conn_per_wallet_max;  /* 0: half of conn_count_max. The same over it. */
    uint32_t conn_anonymous_max;   /* Without a certificate. 0: a quarter of conn_count_max. */
    uint32_t handshake_timeout_ms; /* 0: 10 s. */
    uint32_t idle_timeout_ms;      /* 0: 10 min. */
    uint32_t anonymous_idle_timeout_ms;      /* Without a certificate. 0: 30 s. */
    uint32_t anonymous_calls_per_second_max; /* On one such connection. 0: 20. */
    uint32_t frame_timeout_ms;               /* From a frame's first byte to its last. 0: 30 s. */
    uint32_t ping_per_minute_max;            /* 0: 60. */
    size_t frame_bytes_max;                  /* Of admitted callers. 0: 4 MiB. */
    size_t message_bytes_max;                /* Of an unpacked request in memory. 0: 16 MiB. */
    size_t buffer_bytes_max;                 /* Of all connections' buffers together. 0: 128 MiB. */

    /* Fills what worker worker_idx serves. Called by rpc_server_init, before its thread starts;
     * loop is the worker's, for timers and async handles (made with rpc_server_post). */
    RC (*worker_init)(void *ctx, uint32_t worker_idx, uv_loop_t *loop, struct rpc_worker_cfg *out);
    void *ctx;
};

/* ---- The server ---- */

/* What the TLS configuration has to offer: the ALPN names of all that the port speaks, and NULL. */
extern const char *const rpc_server_alpn[];

/* Gives *out, NULL on error: workers and pool made, nothing runs and nothing listens. Copies cfg.
 * BAD_CONFIG, NOMEM, what worker_init returns. */
RC rpc_server_init(struct rpc_server **out, const struct rpc_server_cfg *cfg);
/* Starts the workers' threads, without listening: rpc_server_post works from here on. NOMEM. */
RC rpc_server_start(struct rpc_server *server);
/* Listens and starts the handshake pool. *why gets a sentence with the address on error. IO,
 * BAD_CONFIG. */
RC rpc_server_listen(struct rpc_server *server, struct status *why);
/* The port it listens on; 0 before rpc_server_listen. */
uint16_t rpc_server_port(const struct rpc_server *server);
/* Listens on the plain port, before rpc_server_listen or after: nothing there needs a TLS
 * configuration. Once. *why as above. IO, BAD_CONFIG. */
RC rpc_server_listen_plain(struct rpc_server *server, struct status *why);
/* What the configuration has, or fewer: as many as the process can have descriptors for. */
uint32_t rpc_server_conn_count_max(const struct rpc_server *server);
/* The port it listens on; 0 before. */
uint16_t rpc_server_plain_port(const struct rpc_server *server);
/* The index of the worker that serves it, for rpc_server_post and worker_init: the number of the
 * others. */
uint32_t rpc_server_plain_worker(const struct rpc_server *server);
/* Every handshake from now on uses this one (adds a reference); connections keep theirs. Any
 * thread. */
void rpc_server_set_tls(struct rpc_server *server, struct tls_config *tls);

/* What a peer is told when the connection limit is reached. */
#define RPC_TOO_MANY_CONNECTIONS "too many connections; close some, or try later"

/* Takes fd, also on error: a connected socket whose peer the caller has judged. It speaks plain gRPC on worker
 * 0, reaches the public services, and has an admitted caller's limits. is_tcp: calls with an Origin, or for a
 * host that is not loopback, are refused. Any thread, after rpc_server_start; nothing has to listen. QUOTA over
 * conn_count_max: the peer gets a GOAWAY that says so, unless many others are being refused. CLOSED, NOMEM. */
RC rpc_server_adopt(struct rpc_server *server, int fd, bool is_tcp);

/* Runs fn(arg) on a worker's loop, in the order posted. False when the worker has stopped; then fn
 * does not run. Any thread. */
bool rpc_server_post(struct rpc_server *server, uint32_t worker_idx, void (*fn)(void *arg),
                     void *arg);

/* Stops in order: no new connections; goaway to all; calls in flight are finished; new ones get
 * UNAVAILABLE; connections close as they empty, all of them after timeout_ms. The plain port goes on,
 * so that it can say what happens; what it has begun to answer is waited for as well. Then
 * done_cb(ctx) runs, on one of the server's threads: it must only signal. Once; later calls do
 * nothing. */
void rpc_server_drain(struct rpc_server *server, uint32_t timeout_ms, void (*done_cb)(void *ctx),
                      void *ctx);
/* Takes *server: closes what is left, joins the threads, frees. Accepts NULL in it. Blocks; not
 * from the server's own threads. */
void rpc_server_close(struct rpc_server **server);

/* ---- Sessions, on their worker's loop ---- */

/* Answers admit. */
void rpc_session_admit(struct rpc_session *session);
/* Answers admit, or ends an admitted session: a connection gets a goaway with that status and is
 * closed. */
void rpc_session_refuse(struct rpc_session *session, const struct status *why);
/* The wallet that was proved; NULL without a certificate. Lent while the session lives. */
const struct wallet *rpc_session_wallet(const struct rpc_session *session);
/* Answers may take so many bytes packed, instead of what fits into the server's frame_bytes_max. */
void rpc_session_set_answer_bytes_max(struct rpc_session *session, size_t answer_bytes_max);
/* A pointer of the authority's, NULL at first. */
void rpc_session_set_context(struct rpc_session *session, void *context);
void *rpc_session_context(const struct rpc_session *session);

/* ---- Calls, on their worker's loop ---- */

/* The call behind a stub's closure_data. */
static inline struct rpc_call *rpc_call_from(void *closure_data) {
    return (struct rpc_call *)closure_data;
}

/* What a client can act on beside the code (ErrorDetails in frame.proto). */
struct rpc_error_details {
    uint32_t retry_after_ms;
    bool has_stamp;
    uint64_t stamp_hlc;
    uint8_t stamp_writer[16];
    bool may_miss;
    bool has_version; /* A condition failed, and the key has this version. */
    uint64_t version_hlc;
    uint8_t version_writer[16];
};

/* Ends the call with an error. details may be NULL. */
void rpc_call_fail(struct rpc_call *call, const struct status *why,
                   const struct rpc_error_details *details);

/* Where the call came from, and where it runs. All are lent until the call ends. */
/* The TLS session; NULL when it came without a connection of its own. */
const struct tls *rpc_call_tls(const struct rpc_call *call);
/* The service that the call is of: one of the generated descriptors. */
const ProtobufCServiceDescriptor *rpc_call_service(const struct rpc_call *call);
/* Its session's context (rpc_session_set_context). */
void *rpc_call_context(const struct rpc_call *call);
uv_loop_t *rpc_call_loop(const struct rpc_call *call);
/* Monotonic, comparable with clock_mono_ms(). */
uint64_t rpc_call_deadline_at_ms(const struct rpc_call *call);
/* Lives until the call ends, then is wiped. For the answer's parts. */
struct arena *rpc_call_arena(struct rpc_call *call);
/* The memory of its arena, which is also its request's: at most message_bytes_max and what its
 * blocks have left, as much again. */
size_t rpc_call_held_bytes(const struct rpc_call *call);
/* How long a packed answer may be. */
size_t rpc_call_answer_bytes_max(const struct rpc_call *call);
/* What the call asks for is done. Copies details, which go with every error that it ends with from
 * here on, unless the service fails it: at its deadline, at a recheck, or because its answer is too
 * large. The codes with which a client tries again (UNAVAILABLE, RESOURCE_EXHAUSTED, ABORTED)
 * become UNKNOWN. Before the answer, and before the service waits with it. */
void rpc_call_set_executed(struct rpc_call *call, const struct rpc_error_details *details);
/* Undoes rpc_call_set_executed: what the call had started is now certain to have no effect. */
void rpc_call_clear_executed(struct rpc_call *call);
/* For calls that do later what they are asked for, just before it: whether the authority still lets
 * the caller (is_recheck). False: it was answered with the reason, and must not be touched. */
bool rpc_call_recheck(struct rpc_call *call);
/* Who calls without a certificate has shown in another way who he is: from here on his connection has the
 * limits of an admitted caller's. */
void rpc_call_trust(const struct rpc_call *call);
/* For calls that answer later: end_cb runs once if the call ends before its service answers it
 * (cancel, deadline, connection gone, server stopped); after it, the call must not be touched. Not
 * after an answer. One for each call; NULL takes it back. */
void rpc_call_on_end(struct rpc_call *call, void (*end_cb)(void *ctx), void *ctx);

/* ---- Connections of the plain port, from their protocol's callbacks ---- */

/* A protocol that answers later than in its data callback pauses the connection until it has: that
 * keeps it from being taken for an idle one. */

/* Whether the connection may become one of the TLS port now. False with *why: there is no TLS
 * credential yet, or the server stops (UNAVAILABLE); a limit is reached (RESOURCE_EXHAUSTED).
 * address is whom the proxy names, an IPv4 or IPv6 address; anything else stands for nobody in
 * particular, and those share one allowance. Until a connection has proved a wallet, one address (of
 * IPv6 a /64) has an eighth of conn_anonymous_max. */
bool rpc_conn_may_upgrade(struct net_conn *conn, struct span address, struct status *why);
/* After it may, and after the answer that says so was written with net_conn_write: takes the
 * connection from its protocol, whose closed callback runs on the loop's next turn. When every byte
 * of the answer has left, the socket goes to the handshake pool, as if it had been accepted on the
 * TLS port. What the peer sends before that ends it. */
void rpc_conn_upgrade(struct net_conn *conn);

/* ---- Calls without a connection, on the plain port's worker ---- */

/* A caller whose wallet another protocol has proved. It is judged like a connection of that wallet
 * (struct rpc_authority), and its calls take the way of all calls. While it is open, the registry is
 * read for its wallet again and again. */
struct rpc_caller; /* Opaque. */
struct rpc_caller_ops {
    /* The authority has decided: why->code is OK, or says why not. Once, never inside
     * rpc_caller_open. A caller that was let in may be refused later: then it runs again, and the
     * calls in progress have ended without an answer. */
    void (*judged)(void *ctx, const struct status *why);
};
/* Gives *out, NULL on error. Copies wallet; ops is lent for good. NOMEM. */
RC rpc_caller_open(struct rpc_caller **out, struct rpc_server *server, const struct wallet *wallet,
                   const struct rpc_caller_ops *ops, void *ctx);
/* Takes *caller, from inside its callbacks too; before the server's worker ends. Its calls in
 * progress end without an answer: ended does not run. Accepts NULL in it. */
void rpc_caller_close(struct rpc_caller **caller);
/* What the authority has set (rpc_session_set_context). Lent while the caller is open. */
const void *rpc_caller_context(const struct rpc_caller *caller);

struct rpc_caller_call {
    const ProtobufCServiceDescriptor *service; /* One that the server has. */
    unsigned method_idx;
    const ProtobufCMessage *request; /* Of the method's input. Lent until the call has ended. */
    uint32_t timeout_ms;             /* As of a frame: 0 is RPC_TIMEOUT_DEFAULT_MS. */
    size_t answer_bytes_max;         /* Packed. */
    /* Once, maybe inside rpc_caller_call: the answer, lent for the run, and why->code OK; or NULL and
     * why not. details may be NULL. */
    void (*ended)(void *ctx, const ProtobufCMessage *answer, const struct status *why,
                  const struct rpc_error_details *details);
    void *ctx;
};
/* Copies call. After judged said OK. */
void rpc_caller_call(struct rpc_caller *caller, const struct rpc_caller_call *call);

/* ---- Figures ---- */

#define RPC_METHOD_COUNT_MAX 32u
#define RPC_STATUS_COUNT 17u
/* Latency of a call in the server, from its frame's arrival to its answer. */
extern const struct histogram_scale rpc_latency_scale;

/* How a handshake ended, when not with OK. TLS: what the peer sent is no TLS we accept. CLOSED: it
 * hung up. IDENTITY: a certificate without a good binding. PROTOCOL: none in common, or not served.
 * LIMIT: over conn_count_max. */
#define RPC_HANDSHAKE_MAP(X) \
    X(TLS, "tls")            \
    X(TIMEOUT, "timeout")    \
    X(CLOSED, "closed")      \
    X(IDENTITY, "identity")  \
    X(PROTOCOL, "protocol")  \
    X(LIMIT, "limit")        \
    X(DRAINING, "draining")  \
    X(INTERNAL, "internal")
#define RPC_HANDSHAKE_ENUM(name, text) RPC_HANDSHAKE_##name,
enum rpc_handshake { RPC_HANDSHAKE_OK, RPC_HANDSHAKE_MAP(RPC_HANDSHAKE_ENUM) RPC_HANDSHAKE_COUNT };
#undef RPC_HANDSHAKE_ENUM
extern const char *const rpc_handshake_names[RPC_HANDSHAKE_COUNT];

struct rpc_method_stats {
    const char *name; /* "novakms.v1.KmsService/Derive"; lent for good by the server. */
    uint64_t count[RPC_STATUS_COUNT]; /* By canonical code. */
    struct histogram latency;
};

struct rpc_stats {
    uint64_t conn_count;        /* Open now, admitted or not. */
    uint64_t conn_total;        /* Since the start. */
    uint64_t plain_conn_count;  /* Open on the plain port; not in the two above. */
    uint64_t handshaking_count; /* Now. */
    uint64_t handshakes[RPC_HANDSHAKE_COUNT];
    uint64_t calls_in_flight;
    uint64_t unknown_method_count;
    uint64_t bad_frame_count;
    uint64_t refused_count; /* Connections that admit refused. */
    uint64_t read_bytes;
    uint64_t written_bytes;
    uint64_t buffered_bytes;
    struct rpc_method_stats methods[RPC_METHOD_COUNT_MAX];
    size_t method_count;
};

/* A sum over all threads' counters; each is read without a lock. Any thread. */
void rpc_server_stats(const struct rpc_server *server, struct rpc_stats *out);
