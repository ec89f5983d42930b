/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the connection share, and what the server keeps in it. */
#pragma once

#include <uv.h>

#include "net/buffer.h"
#include "net/conn.h"

/* One read() takes at most this, which also bounds how long one connection keeps the others of its
 * loop waiting; what mbedTLS may hold of a record comes on top when decrypted. */
#define NET_READ_BYTES ((size_t)32 * 1024)
#define NET_PLAIN_IN_BYTES (NET_READ_BYTES + 2 * TLS_RECORD_BYTES_MAX)
/* Answers of one wake-up before they are encrypted, and the records made of them. */
#define NET_PLAIN_OUT_BYTES ((size_t)64 * 1024)
#define NET_CIPHER_OUT_BYTES \
    (NET_PLAIN_OUT_BYTES + 4 * (TLS_RECORD_BYTES_MAX - TLS_PLAIN_BYTES_MAX))
#define NET_LINGER_MS 2000u
#define NET_TICK_MS 250u
/* Each connection has it, and callers of libnovakms are told no more. */
#define NET_WHY_BYTES 257u
/* Turns of a loop that closing what is left may take; each callback chain is a few long. */
#define CLOSE_TURNS_MAX 100

/* Each NET_TICK_MS all connections' times are looked at, a few at once. */
struct net_round {
    struct net_conn *next; /* NULL: it is over. */
    uint64_t began_at_ms;
    uint64_t step_at_ms;  /* When the last few were. */
    uint64_t owner_at_ms; /* When the last round began that called owner_tick. */
};

struct net_io {
    uv_loop_t *loop;
    struct net_budget *budget;
    struct net_traffic traffic;
    uv_prepare_t prepare; /* Before the loop sleeps: deferred work. */
    uv_timer_t tick;      /* For round. */
    struct net_round round;
    struct net_conn *conns;
    struct net_conn *ready_first; /* With deferred work, in order. */
    struct net_conn *ready_last;
    struct net_conn *writer; /* Whose output is in plain_out. */
    uv_timer_t turns;        /* turns.c. Runs while a connection waits for its turn. */
    struct net_conn *turn_first;
    uint64_t turn_began_us;
    uint64_t turn_free_at_us; /* The next one not before. */
    uint8_t *cipher_in;
    uint8_t *plain_in;
    uint8_t *plain_out_base; /* NET_PLAIN_OUT_BYTES. */
    struct writer plain_out; /* On the base, or on a bigger one for one big answer. */
    uint8_t *cipher_out;
    struct conn_carried *carried; /* NULL before the first connection with a carrier. */
    int handle_count;             /* Not closed yet. */
    void (*closed_cb)(void *ctx);
    void *closed_ctx;
};

enum conn_state {
    CONN_HANDSHAKE,
    CONN_OPEN,
    CONN_FINISHING, /* Output leaves; input is thrown away. */
    CONN_LINGERING, /* FIN is sent; input is thrown away until the peer's. */
    CONN_CLOSED,    /* Waiting for the loop to let go of the handle. */
};

struct net_conn {
    uv_poll_t poll;
    struct net_io *io;
    struct net_conn *prev; /* In io->conns. */
    struct net_conn *next;
    struct net_conn *ready_next;
    struct net_conn *turn_prev; /* Among those that wait for their turn. */
    struct net_conn *turn_next;
    struct net_budget *budget;
    const struct net_conn_ops *ops;
    void *user;
    /* The server's record of the connection, whatever protocol speaks over it. */
    void *owner;
    void (*owner_closed)(struct net_conn *conn);
    void (*owner_tick)(struct net_conn *conn, uint64_t now_ms); /* Once a second. May be NULL. */
    void (*given_cb)(struct net_conn *conn); /* Of net_conn_give; NULL before it. */
    struct tls *tls;
    struct tls *carrier; /* Around tls; NULL: its bytes are the socket's. */
    int fd;
    int events; /* Polled for. */
    enum conn_state state;
    bool is_paused;
    bool is_waiting;  /* For its turn. */
    bool is_yielding; /* net_conn_yield. */
    bool has_turn;
    bool is_ready;   /* In io's ready list. */
    bool is_at_eof;  /* The peer's; nothing more is read. */
    bool is_eof_due; /* ops->eof is still to be called. */
    bool is_detached;
    bool is_in_data;          /* ops->data runs. */
    struct net_buffer unread; /* Read from the socket, not decrypted. */
    struct net_buffer input;  /* Decrypted, not consumed. */
    struct net_buffer output; /* Encrypted, not taken by the socket. */
    struct reader *feeding;   /* The ciphertext in hand while ops->open runs. */
    struct net_conn_limits limits;
    uint64_t created_at_ms;
    uint64_t read_at_ms;   /* Last byte from the peer. */
    uint64_t input_at_ms;  /* Since when nothing of input was consumed. */
    uint64_t output_at_ms; /* Since when the socket took nothing. */
    uint64_t linger_until_ms;
    struct rc rc;
    char why[NET_WHY_BYTES];
};

/* Takes from what is ready (deferred input, end of file, output). */
void net_conn_run_ready(struct net_conn *conn);
/* Puts conn into its loop's ready list. */
void net_conn_make_ready(struct net_conn *conn);
/* It waits no more, if it did. */
void net_conn_leave_turns(struct net_conn *conn);
/* Judges its timeouts. */
void net_conn_check_time(struct net_conn *conn, uint64_t now_ms);
/* Forgets what conn has in plain_out. */
void net_conn_drop_output(struct net_conn *conn);
/* Sends a session's bytes, or plain ones, in the carrier where there is one. */
void net_conn_send(struct net_conn *conn, struct span bytes);
/* Sends bytes as they are, or keeps what the socket does not take. */
void net_conn_send_raw(struct net_conn *conn, struct span bytes);
/* The socket takes bytes again. */
void net_conn_send_kept(struct net_conn *conn);
/* FIN, once everything is out. */
void net_conn_shut_when_sent(struct net_conn *conn);
/* Takes conn from its protocol, which hears of it by closed, once conn is gone: nothing more is read,
 * and when all output has left, given_cb takes it apart. Bytes from the peer before that close it. */
void net_conn_give(struct net_conn *conn, void (*given_cb)(struct net_conn *conn));
/* Polls for what the state asks for. */
void net_conn_update_events(struct net_conn *conn);

/* ---- conn_carried.c, for connections with a carrier ---- */

/* Makes the loop's buffers for them, once. NOMEM. */
RC net_conn_init_carried(struct net_io *io);
/* Takes the carrier off what was read; *out is lent until the next one. Anything but OK comes with what
 * there was before it: CLOSED when the carrier ended it, or why it cannot go on. */
RC net_conn_unwrap(struct net_conn *conn, struct span bytes, struct span *out);
/* Sends bytes in the carrier's records. */
void net_conn_wrap(struct net_conn *conn, struct span bytes);
/* Sends the carrier's goodbye. */
void net_conn_finish_carrier(struct net_conn *conn);

static inline bool net_conn_is_open(const struct net_conn *conn) {
    return conn->state == CONN_HANDSHAKE || conn->state == CONN_OPEN;
}
