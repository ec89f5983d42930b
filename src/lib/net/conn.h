/* SPDX-License-Identifier: Apache-2.0 */
/* One TCP connection on one libuv loop, with or without TLS. All buffers are bounded. The RPC
 * server, the client channel and the plain HTTP port all use it.
 *
 * A connection belongs to its loop's thread; call every function on that thread. An idle connection
 * owns no buffers: reading, decrypting, responding and encrypting use the loop's scratch buffers
 * (struct net_io). All output of one wake-up is sent in a single write(). */
#pragma once

#include <stdatomic.h>

#include <uv.h>

#include "base/bytes.h"
#include "base/status.h"
#include "net/tls.h"

/* A limit on the memory that connections use for unconsumed input and unsent output. Several loops
 * may share a budget. A connection that would exceed it is closed. Thread-safe. */
struct net_budget {
    atomic_size_t used_bytes;
    size_t bytes_max;
    struct net_budget *parent; /* An enclosing budget that is charged too, or NULL. */
};

/* Traffic counters for the metrics. Only the loop's thread writes them; any thread may read. */
struct net_traffic {
    atomic_uint_least64_t read_bytes;
    atomic_uint_least64_t written_bytes;
};

struct net_io;   /* State shared by the connections of one loop. Opaque. */
struct net_conn; /* Opaque. */

/* Creates *out (NULL on error). Borrows budget until net_io_close. Its handles do not keep the loop
 * alive. Errors: NOMEM. */
RC net_io_init(struct net_io **out, uv_loop_t *loop, struct net_budget *budget);
/* Closes io's handles and frees it asynchronously, then calls closed_cb (may be NULL). All
 * connections must be gone: their closed callbacks have run and the loop has iterated once. */
void net_io_close(struct net_io *io, void (*closed_cb)(void *ctx), void *ctx);
/* Closes all connections and runs the loop, for a bounded number of iterations, until they are
 * gone. Call it after the loop's thread has exited. */
void net_io_close_conns(struct net_io *io, const char *why);
/* The results are borrowed until net_io_close. */
uv_loop_t *net_io_loop(const struct net_io *io);
const struct net_traffic *net_io_traffic(const struct net_io *io);
/* Milliseconds, monotonic: the loop's cached time, comparable with clock_mono_ms(). */
uint64_t net_io_now_ms(const struct net_io *io);

/* A protocol's callbacks. Each may close, finish or detach the connection; conn stays valid until
 * the next loop iteration. */
struct net_conn_ops {
    /* The TLS handshake has completed, so ALPN and peer are known. Not called without TLS or for a
     * session that was already established. May be NULL. */
    void (*open)(struct net_conn *conn);
    /* Receives all unconsumed input, borrowed for the call, and returns how many bytes it consumed.
     * The rest is passed again, ahead of new input. Not called while the connection is paused or
     * backlogged, so a consumer that must wait pauses and returns. */
    size_t (*data)(struct net_conn *conn, struct span input);
    /* For protocols that defer output. Called before the loop sleeps if buffered output was sent or
     * the open connection's state has otherwise changed. May be NULL. */
    void (*ready)(struct net_conn *conn);
    /* The peer will send no more (half-close or close_notify); output is still sent. If NULL, the
     * connection is finished. */
    void (*eof)(struct net_conn *conn);
    /* The idle or input timeout has expired; why is the message. Should tell the peer and finish
     * the connection. If NULL, the connection is closed. */
    void (*expired)(struct net_conn *conn, const char *why);
    /* The connection is gone; net_conn_why has the reason. This is the last callback. It runs
     * exactly once, unless the connection was detached. */
    void (*closed)(struct net_conn *conn);
};

struct net_conn_limits {
    uint32_t handshake_timeout_ms; /* From net_conn_init to the end of the handshake. 0: none. */
    uint32_t idle_timeout_ms;      /* With no input from the peer. 0: none. */
    uint32_t input_timeout_ms;     /* With pending input and no progress. 0: none. */
    uint32_t stall_timeout_ms;     /* With pending output and no progress. 0: none. */
    size_t input_bytes_max;        /* Pending input above which the connection is closed. */
    size_t backlog_bytes_max;      /* Unsent output at which calls of data stop. */
    size_t output_bytes_max;       /* Unsent output at which the connection is closed. */
};
#define NET_CONN_LIMITS_DEFAULT                                                         \
    ((struct net_conn_limits){ .handshake_timeout_ms = 10000,                           \
                               .idle_timeout_ms = 600000,                               \
                               .input_timeout_ms = 30000,                               \
                               .stall_timeout_ms = 30000,                               \
                               .input_bytes_max = (size_t)4 * 1024 * 1024 + 128 * 1024, \
                               .backlog_bytes_max = (size_t)256 * 1024,                 \
                               .output_bytes_max = (size_t)16 * 1024 * 1024 })

struct net_conn_cfg {
    struct net_io *io; /* Borrowed until the connection is closed. */
    int fd;            /* A connected stream socket; made non-blocking. Ownership is taken. */
    struct tls *tls;   /* A new or established session; NULL for plaintext. Ownership is taken. */
    /* An established outer TLS session that tunnels all of tls's bytes, or NULL. Ownership is
     * taken. A connection with a carrier cannot be detached. */
    struct tls *carrier;
    struct span unread;             /* Bytes already read from fd. Copied. */
    struct span unsent;             /* Encrypted bytes not yet sent. Copied. */
    const struct net_conn_ops *ops; /* Must outlive the connection. */
    void *user;                     /* net_conn_user(). */
    struct net_budget *budget;      /* Borrowed until closed runs. NULL: io's budget. */
    struct net_conn_limits limits;
};

/* Creates *out and starts reading; a client session sends its first flight. No callback runs before
 * the next loop iteration. On error *out is NULL, and fd and tls are closed. Errors: NOMEM, IO. */
RC net_conn_init(struct net_conn **out, const struct net_conn_cfg *cfg);

/* Accessors for the protocol's pointer (initially cfg->user) and the connection's net_io. */
void *net_conn_user(const struct net_conn *conn);
void net_conn_set_user(struct net_conn *conn, void *user);
struct net_io *net_conn_io(const struct net_conn *conn);
/* Returns the borrowed TLS session, or NULL for plaintext. */
const struct tls *net_conn_tls(const struct net_conn *conn);
/* Returns the limits for modification. Changes apply from the next byte or timer tick. */
struct net_conn_limits *net_conn_limits(struct net_conn *conn);

/* Switches to another budget and moves existing charges to it, even beyond its maximum. */
void net_conn_set_budget(struct net_conn *conn, struct net_budget *budget);
/* Returns the current budget, so that a protocol can charge the peer's data that it retains.
 * Borrowed until closed runs. */
struct net_budget *net_conn_budget(const struct net_conn *conn);

/* Output is sent at the end of the wake-up, or before the loop sleeps. A failure closes the
 * connection (closed runs in the next loop iteration), and writing to a closing connection does
 * nothing, so callers need no error path.
 *
 * net_conn_reserve returns len contiguous bytes of output space. The next call on any connection of
 * the loop must be net_conn_commit, with the number of bytes used. It returns NULL if memory is
 * exhausted, the connection is closing or the handshake is incomplete. */
uint8_t *net_conn_reserve(struct net_conn *conn, size_t len);
void net_conn_commit(struct net_conn *conn, size_t len);
/* Copies data to the output. */
void net_conn_write(struct net_conn *conn, struct span data);
/* Encrypts and sends committed output now instead of at the end of the loop iteration. May close
 * the connection. */
void net_conn_flush(struct net_conn *conn);
/* Returns true if so much output is unsent that input is suspended. A consumer that handles several
 * requests in one call of data checks this after each and returns early. */
bool net_conn_is_backlogged(const struct net_conn *conn);

/* Stop and restart reading and calls of data. Pending input is passed again after a resume. */
void net_conn_pause(struct net_conn *conn);
void net_conn_resume(struct net_conn *conn);
/* Pauses until the loop has served the other connections and the socket is readable or writable. */
void net_conn_yield(struct net_conn *conn);

/* Throttles work that unauthenticated clients can request cheaply. Such work gets a tenth of the
 * loop's time, one connection at a time. Call it from data. If it returns false, data must return
 * and is called again on conn's turn. If it returns true, call net_conn_end_turn before data
 * returns. */
bool net_conn_begin_turn(struct net_conn *conn);
void net_conn_end_turn(struct net_conn *conn);

/* Closes gracefully: sends pending output, close_notify and FIN, then discards input for up to 2 s
 * so that the peer can read what was sent. data is no longer called. */
void net_conn_finish(struct net_conn *conn);
/* Closes immediately and drops unsent output. closed runs in the next loop iteration. net_conn_why
 * reports rc and why (copied; may be NULL). Further closes have no effect. */
void net_conn_close(struct net_conn *conn, struct rc rc, const char *why);
bool net_conn_is_closing(const struct net_conn *conn); /* Closing or finishing. */
/* Writes the peer's IP address as text, or "" if the socket is not IP. */
#define NET_PEER_BYTES 48
void net_conn_peer(const struct net_conn *conn, char text[static NET_PEER_BYTES]);
/* Returns true if the socket has input or an end of file that the loop has not read yet. */
bool net_conn_has_unread(const struct net_conn *conn);
/* Returns why the connection closed, for the log. Sets *rc (if not NULL) to the error code, which
 * is OK after a graceful close by either side. */
const char *net_conn_why(const struct net_conn *conn, struct rc *rc);

/* Dismantles the connection without the peer noticing, so that net_conn_init can rebuild it on
 * another loop. The caller receives the socket, the session, unconsumed input and unsent output.
 * May be called from a callback. closed is not called, and conn becomes invalid. If memory is
 * exhausted, the connection is closed instead and out->fd is -1. */
struct net_parts {
    int fd;
    struct tls *tls;
    uint8_t *bytes; /* The caller frees it. NULL if there are no bytes. */
    size_t unread_len;
    size_t unsent_len; /* These bytes follow the unread ones. */
};
void net_conn_detach(struct net_conn *conn, struct net_parts *out);
