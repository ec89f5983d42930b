/* SPDX-License-Identifier: Apache-2.0 */
/* Private state of a connection (conn.h). Shared by the files that implement it and by the RPC
 * server, which attaches its own record to each connection. */
#pragma once

#include <uv.h>

#include "net/buffer.h"
#include "net/conn.h"

/* The size of one read(). It also bounds how long one connection can delay the others on its loop.
 * Decryption may add the part of a record that mbedTLS has buffered. */
#define NET_READ_BYTES ((size_t)32 * 1024)
#define NET_PLAIN_IN_BYTES (NET_READ_BYTES + 2 * TLS_RECORD_BYTES_MAX)
/* Output of one wake-up, before and after encryption. */
#define NET_PLAIN_OUT_BYTES ((size_t)64 * 1024)
#define NET_CIPHER_OUT_BYTES \
    (NET_PLAIN_OUT_BYTES + 4 * (TLS_RECORD_BYTES_MAX - TLS_PLAIN_BYTES_MAX))
#define NET_LINGER_MS 2000u
#define NET_TICK_MS 250u
/* Stored in each connection; also the message size of libnovakms. */
#define NET_WHY_BYTES 257u
/* Loop iterations allowed for shutdown. Each callback chain needs only a few. */
#define CLOSE_TURNS_MAX 100

/* A sweep that checks all connections' timeouts in small batches, once per NET_TICK_MS. */
struct net_round {
    struct net_conn *next; /* NULL when the sweep is complete. */
    uint64_t began_at_ms;
    uint64_t step_at_ms;  /* Time of the last batch. */
    uint64_t owner_at_ms; /* Start of the last sweep that called owner_tick. */
};

struct net_io {
    uv_loop_t *loop;
    struct net_budget *budget;
    struct net_traffic traffic;
    uv_prepare_t prepare; /* Runs deferred work before the loop sleeps. */
    uv_timer_t tick;      /* Drives round. */
    struct net_round round;
    struct net_conn *conns;
    struct net_conn *ready_first; /* Queue of connections with deferred work. */
    struct net_conn *ready_last;
    struct net_conn *writer; /* The connection whose output is in plain_out. */
    uv_timer_t turns;        /* turns.c. Runs while a connection waits for its turn. */
    struct net_conn *turn_first;
    uint64_t turn_began_us;
    uint64_t turn_free_at_us; /* Earliest start of the next turn. */
    uint8_t *cipher_in;
    uint8_t *plain_in;
    uint8_t *plain_out_base; /* NET_PLAIN_OUT_BYTES. */
    struct writer plain_out; /* Uses plain_out_base, or a heap buffer for one large response. */
    uint8_t *cipher_out;
    struct conn_carried *carried; /* NULL before the first connection with a carrier. */
    int handle_count;             /* Handles not yet closed. */
    void (*closed_cb)(void *ctx);
    void *closed_ctx;
};

enum conn_state {
    CONN_HANDSHAKE,
    CONN_OPEN,
    CONN_FINISHING, /* Output is being sent; input is discarded. */
    CONN_LINGERING, /* FIN was sent; input is discarded until the peer's FIN. */
    CONN_CLOSED,    /* Waiting for libuv to release the handle. */
};

struct net_conn {
    uv_poll_t poll;
    struct net_io *io;
    struct net_conn *prev; /* In io->conns. */
    struct net_conn *next;
    struct net_conn *ready_next;
    struct net_conn *turn_prev; /* In the queue of connections waiting for a turn. */
    struct net_conn *turn_next;
    struct net_budget *budget;
    const struct net_conn_ops *ops;
    void *user;
    /* The server's record of the connection, independent of the protocol. */
    void *owner;
    void (*owner_closed)(struct net_conn *conn);
    void (*owner_tick)(struct net_conn *conn, uint64_t now_ms); /* Once a second. May be NULL. */
    void (*given_cb)(struct net_conn *conn); /* Set by net_conn_give; otherwise NULL. */
    struct tls *tls;
    struct tls *carrier; /* The outer session around tls, or NULL. */
    int fd;
    int events; /* The events being polled for. */
    enum conn_state state;
    bool is_paused;
    bool is_waiting;  /* For its turn. */
    bool is_yielding; /* net_conn_yield. */
    bool has_turn;
    bool is_ready;   /* In io's ready list. */
    bool is_at_eof;  /* The peer sent EOF; reading has stopped. */
    bool is_eof_due; /* ops->eof is still to be called. */
    bool is_detached;
    bool is_in_data;          /* ops->data runs. */
    struct net_buffer unread; /* Read from the socket, not decrypted. */
    struct net_buffer input;  /* Decrypted, not consumed. */
    struct net_buffer output; /* Encrypted, not yet sent. */
    struct reader *feeding;   /* Remaining ciphertext while ops->open runs. */
    struct net_conn_limits limits;
    uint64_t created_at_ms;
    uint64_t read_at_ms;   /* Last byte from the peer. */
    uint64_t input_at_ms;  /* Last progress in consuming input. */
    uint64_t output_at_ms; /* Last progress in sending output. */
    uint64_t linger_until_ms;
    struct rc rc;
    char why[NET_WHY_BYTES];
};

/* Runs conn's deferred work: pending input, end of file and output. */
void net_conn_run_ready(struct net_conn *conn);
/* Puts conn into its loop's ready list. */
void net_conn_make_ready(struct net_conn *conn);
/* Removes conn from the queue of turns, if it is queued. */
void net_conn_leave_turns(struct net_conn *conn);
/* Enforces conn's timeouts. */
void net_conn_check_time(struct net_conn *conn, uint64_t now_ms);
/* Discards conn's output in plain_out. */
void net_conn_drop_output(struct net_conn *conn);
/* Sends TLS records or plaintext, through the carrier if there is one. */
void net_conn_send(struct net_conn *conn, struct span bytes);
/* Writes bytes to the socket unchanged and buffers what does not fit. */
void net_conn_send_raw(struct net_conn *conn, struct span bytes);
/* Sends buffered output when the socket becomes writable. */
void net_conn_send_kept(struct net_conn *conn);
/* Sends FIN if conn is finishing and all output has been sent. */
void net_conn_shut_when_sent(struct net_conn *conn);
/* Takes conn away from its protocol: reading stops, and once all output is sent given_cb detaches
 * it. The protocol's closed callback runs when conn is gone. Input from the peer before that closes
 * the connection. */
void net_conn_give(struct net_conn *conn, void (*given_cb)(struct net_conn *conn));
/* Updates the polled events to match conn's state. */
void net_conn_update_events(struct net_conn *conn);

/* ---- conn_carried.c, for connections with a carrier ---- */

/* Allocates the loop's carrier buffers if they do not exist yet. Errors: NOMEM. */
RC net_conn_init_carried(struct net_io *io);
/* Decrypts the carrier's records. *out is valid until the next call. On error *out still holds the
 * data that preceded it. Errors: CLOSED if the carrier was closed, or a TLS error. */
RC net_conn_unwrap(struct net_conn *conn, struct span bytes, struct span *out);
/* Sends bytes in the carrier's records. */
void net_conn_wrap(struct net_conn *conn, struct span bytes);
/* Sends the carrier's close_notify. */
void net_conn_finish_carrier(struct net_conn *conn);

static inline bool net_conn_is_open(const struct net_conn *conn) {
    return conn->state == CONN_HANDSHAKE || conn->state == CONN_OPEN;
}
