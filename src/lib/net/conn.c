/* SPDX-License-Identifier: Apache-2.0 */
/* Lifecycle and input of a connection (conn.h). Output is in conn_out.c. */
#include "net/conn.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <utlist.h>

#include "base/poison.h"
#include "base/secret.h"
#include "net/conn_internal.h"
#include "net/thread.h"

/* Work that was deferred does not outlive the connection. */
static void unlink_ready(struct net_conn *conn) {
    struct net_io *io = conn->io;
    struct net_conn *before = NULL;
    for (struct net_conn *at = io->ready_first; conn->is_ready && at != NULL; at = at->ready_next) {
        if (at != conn) {
            before = at;
            continue;
        }
        if (before == NULL) {
            io->ready_first = conn->ready_next;
        } else {
            before->ready_next = conn->ready_next;
        }
        if (io->ready_last == conn) {
            io->ready_last = before;
        }
        conn->is_ready = false;
    }
}

/* ---- Input ---- */

static void keep_input(struct net_conn *conn, struct span rest) {
    if (conn->input.len + rest.len > conn->limits.input_bytes_max) {
        net_conn_close(conn, ERR(TOO_BIG), "more unfinished input than is allowed");
        return;
    }
    if (conn->input.len == 0) {
        conn->input_at_ms = uv_now(conn->io->loop);
    }
    struct rc rc = net_buffer_append(&conn->input, rest, conn->budget);
    if (rc.err != E_OK) {
        net_conn_close(conn, rc, "no memory left for the input of connections");
    }
}

static bool takes_input(const struct net_conn *conn) {
    return conn->state == CONN_OPEN && !conn->is_paused && !conn->is_waiting &&
           !conn->is_yielding && !conn->is_detached && !net_conn_is_backlogged(conn);
}

/* The peer must wait for our response, so a connection that is handed over has no pending input. */
static void give_when_sent(struct net_conn *conn) {
    if (conn->state != CONN_OPEN || conn->is_detached) {
        return;
    }
    if (conn->input.len > 0 || net_conn_has_unread(conn)) {
        net_conn_close(conn, ERR(MALFORMED), "the peer did not wait until it was answered");
        return;
    }
    net_conn_send_kept(conn);
    net_conn_flush(conn);
    if (conn->state == CONN_OPEN && conn->output.len == 0) {
        conn->given_cb(conn);
    }
}

void net_conn_give(struct net_conn *conn, void (*given_cb)(struct net_conn *conn)) {
    conn->given_cb = given_cb;
    conn->is_paused = true;
    if (!conn->is_in_data) { /* Otherwise wait until data returns and reports what it consumed. */
        give_when_sent(conn);
        net_conn_make_ready(conn);
    }
}

static size_t call_data(struct net_conn *conn, struct span input) {
    conn->is_in_data = true;
    size_t n = conn->ops->data(conn, input);
    conn->is_in_data = false;
    ASSERT(n <= input.len);
    return n;
}

/* Passes pending input to the protocol, if it accepts input again. */
static void present_kept(struct net_conn *conn) {
    if (conn->input.len == 0 || !takes_input(conn)) {
        return;
    }
    size_t n = call_data(conn, net_buffer_span(&conn->input));
    if (conn->state == CONN_CLOSED || conn->is_detached) {
        return;
    }
    if (n > 0) {
        conn->input_at_ms = uv_now(conn->io->loop);
        net_buffer_consume(&conn->input, n, conn->budget);
    }
    if (conn->given_cb != NULL) {
        give_when_sent(conn);
    }
}

/* Passes new input to the protocol, without a copy if nothing is pending. */
static void present(struct net_conn *conn, struct span fresh) {
    if (fresh.len == 0 || !net_conn_is_open(conn)) {
        return;
    }
    if (conn->input.len > 0 || !takes_input(conn)) {
        keep_input(conn, fresh);
        present_kept(conn);
        return;
    }
    size_t n = call_data(conn, fresh);
    if (net_conn_is_open(conn) && n < fresh.len) {
        keep_input(conn, (struct span){ fresh.ptr + n, fresh.len - n });
    }
    if (conn->given_cb != NULL) {
        give_when_sent(conn);
    }
}

static void tell_eof(struct net_conn *conn) {
    if (!conn->is_eof_due || !takes_input(conn)) {
        return;
    }
    conn->is_eof_due = false;
    if (conn->ops->eof != NULL) {
        conn->ops->eof(conn);
    } else {
        net_conn_finish(conn);
    }
}

static void at_eof(struct net_conn *conn) {
    conn->is_at_eof = true;
    switch (conn->state) {
    case CONN_HANDSHAKE:
        net_conn_close(conn, ERR(CLOSED), "the peer hung up during the handshake");
        break;
    case CONN_OPEN:
        conn->is_eof_due = true;
        tell_eof(conn);
        break;
    case CONN_FINISHING: /* Closes once its output is sent. */
        break;
    case CONN_LINGERING:
        net_conn_close(conn, OK, "finished");
        break;
    case CONN_CLOSED:
        break;
    }
}

/* True when the session is up and the connection still here. */
static bool shake_hands(struct net_conn *conn, struct tls_io *step) {
    struct rc rc = tls_handshake(conn->tls, step);
    net_conn_send(conn, writer_span(&step->out));
    step->out.len = 0;
    thread_give_way();
    if (conn->state != CONN_HANDSHAKE) {
        return false;
    }
    if (rc.err == E_AGAIN) {
        return false;
    }
    if (rc.err != E_OK) {
        net_conn_close(conn, rc, tls_why(conn->tls));
        return false;
    }
    conn->state = CONN_OPEN;
    if (conn->ops->open != NULL) {
        conn->feeding = &step->in;
        conn->ops->open(conn);
        conn->feeding = NULL;
    }
    return conn->state == CONN_OPEN && !conn->is_detached;
}

/* Decrypts all of step->in. It comes from one read(), so it fits into the scratch buffer. */
static RC decrypt(struct net_conn *conn, struct tls_io *step, size_t *len) {
    struct net_io *io = conn->io;
    struct rc rc = OK;
    UNPOISON(io->plain_in, NET_PLAIN_IN_BYTES);
    *len = 0;
    while (rc.err == E_OK && *len < NET_PLAIN_IN_BYTES) {
        size_t n = 0;
        rc = tls_read(conn->tls, step, io->plain_in + *len, NET_PLAIN_IN_BYTES - *len, &n);
        *len += n;
    }
    POISON(io->plain_in + *len, NET_PLAIN_IN_BYTES - *len);
    return rc;
}

static void feed(struct net_conn *conn, struct span bytes) {
    struct net_io *io = conn->io;
    struct tls_io step = { .in = { bytes.ptr, bytes.len },
                           .out = { io->cipher_out, 0, NET_CIPHER_OUT_BYTES } };
    if (conn->state == CONN_HANDSHAKE && !shake_hands(conn, &step)) {
        return;
    }
    size_t len = 0;
    struct rc rc = decrypt(conn, &step, &len);
    net_conn_send(conn, writer_span(&step.out)); /* An alert, if anything. */
    present(conn, (struct span){ io->plain_in, len });
    secret_wipe(io->plain_in, len);
    POISON(io->plain_in, len);
    if (rc.err == E_AGAIN || rc.err == E_OK || conn->state == CONN_CLOSED || conn->is_detached) {
        return;
    }
    if (rc.err == E_CLOSED) {
        at_eof(conn);
    } else {
        net_conn_close(conn, rc, tls_why(conn->tls));
    }
}

static void count_read(struct net_io *io, size_t n) {
    atomic_uint_least64_t *count = &io->traffic.read_bytes;
    atomic_store_explicit(count, atomic_load_explicit(count, memory_order_relaxed) + n,
                          memory_order_relaxed);
}

static void take(struct net_conn *conn, struct span bytes) {
    if (!net_conn_is_open(conn)) {
        return; /* Input is discarded while finishing. */
    }
    if (conn->tls != NULL) {
        feed(conn, bytes);
        return;
    }
    present(conn, bytes);
    secret_wipe(conn->io->cipher_in, bytes.len);
}

static void take_carried(struct net_conn *conn, struct span bytes) {
    struct span carried = SPAN_EMPTY;
    struct rc rc = net_conn_unwrap(conn, bytes, &carried);
    take(conn, carried);
    if (rc.err == E_CLOSED) {
        at_eof(conn);
    } else if (rc.err != E_OK) {
        net_conn_close(conn, rc, tls_why(conn->carrier));
    }
}

static void read_some(struct net_conn *conn) {
    struct net_io *io = conn->io;
    ssize_t n = recv(conn->fd, io->cipher_in, NET_READ_BYTES, 0);
    if (n < 0) {
        if (errno != EAGAIN && errno != EINTR) {
            net_conn_close(conn, ERR(CLOSED), "the peer reset the connection");
        }
        return;
    }
    if (n == 0) {
        at_eof(conn);
        return;
    }
    conn->read_at_ms = uv_now(io->loop);
    count_read(io, (size_t)n);
    struct span bytes = { io->cipher_in, (size_t)n };
    if (conn->carrier == NULL) {
        POISON(io->cipher_in + n, NET_READ_BYTES - bytes.len);
        take(conn, bytes);
        UNPOISON(io->cipher_in, NET_READ_BYTES);
    } else if (net_conn_is_open(conn)) {
        take_carried(conn, bytes);
    }
}

static void feed_unread(struct net_conn *conn) {
    if (conn->unread.len == 0 || conn->is_paused) {
        return;
    }
    struct net_buffer unread = conn->unread;
    conn->unread = (struct net_buffer){ 0 };
    take(conn, net_buffer_span(&unread));
    net_buffer_close(&unread, conn->budget);
}

void net_conn_run_ready(struct net_conn *conn) {
    if (conn->state == CONN_HANDSHAKE && conn->unread.len == 0) {
        feed(conn, SPAN_EMPTY); /* A client's first flight. */
    }
    feed_unread(conn);
    if (conn->state == CONN_OPEN && conn->ops->ready != NULL) {
        conn->ops->ready(conn);
    }
    if (conn->state == CONN_OPEN && !conn->is_detached) {
        present_kept(conn);
        tell_eof(conn);
    }
    net_conn_flush(conn);
    net_conn_update_events(conn);
}

static void on_poll(uv_poll_t *handle, int status, int events) {
    struct net_conn *conn = handle->data;
    if (status < 0) { /* Any socket error. */
        net_conn_close(conn, ERR(CLOSED), "the peer reset the connection");
        return;
    }
    if ((events & UV_WRITABLE) != 0 && conn->given_cb != NULL) {
        give_when_sent(conn);
    } else if ((events & UV_WRITABLE) != 0) {
        net_conn_send_kept(conn);
    }
    if (conn->is_yielding) {
        conn->is_yielding = false;
        net_conn_make_ready(conn); /* Resumes after the other connections of this poll. */
        return;
    }
    if ((events & UV_READABLE) != 0 && conn->state != CONN_CLOSED) {
        read_some(conn);
    }
    net_conn_flush(conn);
    net_conn_update_events(conn);
}

void net_conn_update_events(struct net_conn *conn) {
    if (conn->state == CONN_CLOSED || conn->is_detached) {
        return;
    }
    bool reads = !conn->is_at_eof;
    if (conn->state == CONN_OPEN) {
        /* Input ends a yield too: the socket of a peer that only writes never becomes writable. */
        reads = reads && (takes_input(conn) || conn->is_yielding);
    }
    bool writes = conn->output.len > 0 || conn->is_yielding; /* So the next poll wakes it. */
    int events = (reads ? UV_READABLE : 0) | (writes ? UV_WRITABLE : 0);
    if (events == conn->events) {
        return; /* Starting again would cost a system call. */
    }
    conn->events = events;
    int ret = events == 0 ? uv_poll_stop(&conn->poll) : uv_poll_start(&conn->poll, events, on_poll);
    if (ret != 0) {
        net_conn_close(conn, ERR(IO), "polling the connection failed");
    }
}

/* ---- Time ---- */

static void expire(struct net_conn *conn, const char *why) {
    /* Do not expire again while the peer is being told. */
    conn->read_at_ms = uv_now(conn->io->loop);
    conn->input_at_ms = conn->read_at_ms;
    if (conn->ops->expired != NULL && conn->given_cb == NULL) {
        conn->ops->expired(conn, why);
    } else {
        net_conn_close(conn, ERR(TIMEOUT), why);
    }
}

static bool is_over(uint64_t since_ms, uint32_t span_ms, uint64_t now_ms) {
    return span_ms != 0 && now_ms >= since_ms && now_ms - since_ms >= span_ms;
}

void net_conn_check_time(struct net_conn *conn, uint64_t now_ms) {
    const struct net_conn_limits *limits = &conn->limits;
    if (conn->state == CONN_CLOSED) {
        return;
    }
    if (conn->output.len > 0 && is_over(conn->output_at_ms, limits->stall_timeout_ms, now_ms)) {
        net_conn_close(conn, ERR(TIMEOUT), "the peer has stopped reading");
    } else if (conn->state == CONN_HANDSHAKE) {
        if (is_over(conn->created_at_ms, limits->handshake_timeout_ms, now_ms)) {
            net_conn_close(conn, ERR(TIMEOUT), "the TLS handshake takes too long");
        }
    } else if (conn->state == CONN_LINGERING) {
        if (now_ms >= conn->linger_until_ms) {
            net_conn_close(conn, OK, "finished");
        }
    } else if (conn->state == CONN_OPEN && conn->input.len > 0 && takes_input(conn) &&
               is_over(conn->input_at_ms, limits->input_timeout_ms, now_ms)) {
        expire(conn, "a message was begun and not finished in time");
    } else if (conn->state == CONN_OPEN &&
               is_over(conn->read_at_ms, limits->idle_timeout_ms, now_ms)) {
        expire(conn, "idle for too long");
    }
    net_conn_flush(conn);
    net_conn_update_events(conn);
}

/* ---- Lifecycle ---- */

static RC set_up_socket(int fd) {
    int flags = fcntl(fd, F_GETFL);
    ENSURE(flags >= 0 && fcntl(fd, F_SETFL, flags | O_NONBLOCK) == 0, IO);
    int one = 1; /* Disable Nagle's algorithm. This fails harmlessly on sockets other than TCP. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    return OK;
}

static RC start(struct net_conn *conn, const struct net_conn_cfg *cfg) {
    TRY(set_up_socket(cfg->fd));
    if (cfg->carrier != NULL) {
        TRY(net_conn_init_carried(cfg->io));
    }
    TRY(net_buffer_append(&conn->unread, cfg->unread, conn->budget));
    TRY(net_buffer_append(&conn->output, cfg->unsent, conn->budget));
    ENSURE(uv_poll_init(cfg->io->loop, &conn->poll, cfg->fd) == 0, IO);
    conn->poll.data = conn;
    return OK;
}

RC net_conn_init(struct net_conn **out, const struct net_conn_cfg *cfg) {
    *out = NULL;
    struct tls *tls = cfg->tls;
    struct tls *carrier = cfg->carrier;
    struct net_conn *conn = calloc(1, sizeof(*conn));
    struct rc rc = ERR(NOMEM);
    if (conn != NULL) {
        conn->io = cfg->io;
        conn->budget = cfg->budget == NULL ? cfg->io->budget : cfg->budget;
        rc = start(conn, cfg);
    }
    if (rc.err != E_OK) {
        if (conn != NULL) {
            net_buffer_close(&conn->unread, conn->budget);
            net_buffer_close(&conn->output, conn->budget);
        }
        free(conn);
        tls_close(&tls);
        tls_close(&carrier);
        (void)close(cfg->fd);
        return rc;
    }
    conn->ops = cfg->ops;
    conn->user = cfg->user;
    conn->tls = cfg->tls;
    conn->carrier = cfg->carrier;
    conn->fd = cfg->fd;
    conn->limits = cfg->limits;
    conn->state = tls == NULL || tls_is_up(tls) ? CONN_OPEN : CONN_HANDSHAKE;
    conn->created_at_ms = uv_now(cfg->io->loop);
    conn->read_at_ms = conn->created_at_ms;
    conn->output_at_ms = conn->created_at_ms;
    DL_PREPEND(conn->io->conns, conn);
    net_conn_make_ready(conn); /* Starts polling, and a client's handshake. */
    *out = conn;
    return OK;
}

static void free_conn(struct net_conn *conn) {
    if (conn->io->round.next == conn) {
        conn->io->round.next = conn->next;
    }
    DL_DELETE(conn->io->conns, conn);
    tls_close(&conn->tls);
    tls_close(&conn->carrier);
    free(conn);
}

/* Must precede the closed callbacks, in which the owner may free the budget. */
static void free_buffers(struct net_conn *conn) {
    net_buffer_close(&conn->unread, conn->budget);
    net_buffer_close(&conn->input, conn->budget);
    net_buffer_close(&conn->output, conn->budget);
}

static void on_closed(uv_handle_t *handle) {
    struct net_conn *conn = handle->data;
    free_buffers(conn);
    if (conn->ops->closed != NULL && (!conn->is_detached || conn->given_cb != NULL)) {
        conn->ops->closed(conn);
    }
    if (conn->owner_closed != NULL && !conn->is_detached) {
        conn->owner_closed(conn);
    }
    free_conn(conn);
}

static void let_go(struct net_conn *conn) {
    conn->state = CONN_CLOSED;
    unlink_ready(conn);
    net_conn_leave_turns(conn);
    net_conn_drop_output(conn);
    uv_close((uv_handle_t *)&conn->poll, on_closed); /* Removes the fd from the loop immediately. */
}

void net_conn_close(struct net_conn *conn, struct rc rc, const char *why) {
    if (conn->state == CONN_CLOSED || conn->is_detached) {
        return;
    }
    conn->rc = rc;
    text_copy(why == NULL ? "" : why, conn->why, sizeof(conn->why));
    let_go(conn);
    (void)close(conn->fd);
    conn->fd = -1;
}

void net_conn_finish(struct net_conn *conn) {
    if (conn->state == CONN_HANDSHAKE) {
        net_conn_close(conn, OK, "closed before the handshake completed");
        return;
    }
    if (conn->state != CONN_OPEN || conn->is_detached) {
        return;
    }
    net_conn_flush(conn);
    if (conn->state != CONN_OPEN) {
        return;
    }
    conn->state = CONN_FINISHING;
    if (conn->tls != NULL) {
        struct tls_io step = { .out = { conn->io->cipher_out, 0, NET_CIPHER_OUT_BYTES } };
        tls_finish(conn->tls, &step);
        net_conn_send(conn, writer_span(&step.out));
    }
    if (conn->carrier != NULL) {
        net_conn_finish_carrier(conn);
    }
    net_conn_shut_when_sent(conn);
    net_conn_make_ready(conn); /* The polled events change. */
}

/* False: no memory. */
static bool copy_bytes(struct net_parts *out, struct span unread, struct span unsent) {
    if (unread.len + unsent.len == 0) {
        return true;
    }
    out->bytes = malloc(unread.len + unsent.len);
    if (out->bytes == NULL) {
        return false;
    }
    struct writer w = { out->bytes, 0, unread.len + unsent.len };
    out->unread_len = unread.len;
    out->unsent_len = unsent.len;
    return write_span(&w, unread).err == E_OK && write_span(&w, unsent).err == E_OK;
}

void net_conn_detach(struct net_conn *conn, struct net_parts *out) {
    ASSERT(conn->state == CONN_OPEN);
    ASSERT(conn->carrier == NULL);
    struct span unread = net_buffer_span(&conn->unread);
    if (conn->feeding != NULL) {
        unread = (struct span){ conn->feeding->ptr, conn->feeding->len };
    }
    *out = (struct net_parts){ .fd = conn->fd, .tls = conn->tls };
    if (!copy_bytes(out, unread, net_buffer_span(&conn->output))) {
        net_conn_close(conn, ERR(NOMEM), "no memory left to move the connection");
        *out = (struct net_parts){ .fd = -1 };
        return;
    }
    conn->tls = NULL;
    conn->is_detached = true;
    let_go(conn);
    conn->fd = -1;
}

void net_conn_pause(struct net_conn *conn) {
    conn->is_paused = true;
    net_conn_make_ready(conn);
}

void net_conn_resume(struct net_conn *conn) {
    conn->is_paused = false;
    net_conn_make_ready(conn);
}

void net_conn_yield(struct net_conn *conn) {
    conn->is_yielding = true;
    net_conn_make_ready(conn);
}

struct net_budget *net_conn_budget(const struct net_conn *conn) {
    return conn->budget;
}

void net_conn_set_budget(struct net_conn *conn, struct net_budget *budget) {
    net_buffer_move(&conn->unread, conn->budget, budget);
    net_buffer_move(&conn->input, conn->budget, budget);
    net_buffer_move(&conn->output, conn->budget, budget);
    conn->budget = budget;
}

/* ---- Accessors ---- */

void *net_conn_user(const struct net_conn *conn) {
    return conn->user;
}

void net_conn_set_user(struct net_conn *conn, void *user) {
    conn->user = user;
}

struct net_io *net_conn_io(const struct net_conn *conn) {
    return conn->io;
}

const struct tls *net_conn_tls(const struct net_conn *conn) {
    return conn->tls;
}

struct net_conn_limits *net_conn_limits(struct net_conn *conn) {
    return &conn->limits;
}

bool net_conn_is_closing(const struct net_conn *conn) {
    return !net_conn_is_open(conn);
}

void net_conn_peer(const struct net_conn *conn, char text[static NET_PEER_BYTES]) {
    union {
        struct sockaddr any;
        struct sockaddr_in6 v6; /* The largest. */
    } address = { .any.sa_family = AF_UNSPEC };
    socklen_t len = sizeof(address);
    text[0] = '\0';
    if (getpeername(conn->fd, &address.any, &len) == 0) {
        /* Leaves text empty for other families. */
        (void)uv_ip_name(&address.any, text, NET_PEER_BYTES);
    }
}

bool net_conn_has_unread(const struct net_conn *conn) {
    struct pollfd input = { .fd = conn->fd, .events = POLLIN }; /* vsock has no MSG_PEEK. */
    return conn->fd < 0 || poll(&input, 1, 0) != 0;
}

const char *net_conn_why(const struct net_conn *conn, struct rc *rc) {
    if (rc != NULL) {
        *rc = conn->rc;
    }
    return conn->why;
}
