/* SPDX-License-Identifier: Apache-2.0 */
/* Copies bytes between pairs of sockets. See relay.h.
 *
 * A read goes into the relay's one buffer, and is written to the other socket at once. Only the part that the
 * socket does not take is kept, and that direction is not read again until it is written. */
#include "relay/relay.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include <utlist.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/fds.h"
#include "base/log.h"
#include "net/listen.h"
#include "net/thread.h"
#include "nitro/vsock.h"
#include "relay/listener.h"

#define SWEEP_COUNT 10 /* How often stalled connections are checked within wait_ms_max. */
/* A connection that has had a response is not replaced sooner, so a slow reader survives a flood. */
#define GRACE_MS 2000
/* The kernel keeps a page for each small vsock packet, so one unread socket can hold 8 MiB. */
#define CLOGGED_COUNT_MAX 16
#define DRAIN_CHECK_MS 10

/* One socket of a connection, and the bytes on their way to it. */
struct side {
    uv_poll_t poll;
    struct pair *pair;
    int fd;          /* -1 until it is open. */
    int events;      /* What poll watches. */
    uint8_t *unsent; /* NULL if unsent_len is 0. */
    size_t unsent_len;
    bool
        is_finished; /* Nothing more is written to it: the other side has ended, or this one failed. */
};

enum phase { PHASE_SILENT, PHASE_CONNECTING, PHASE_OPEN };

struct pair {
    struct relay *relay;
    struct side client; /* Accepted. */
    struct side server; /* Connected to. */
    enum phase phase;
    unsigned handle_count;
    bool has_response;
    bool is_delivering; /* Counted in relay.delivering_count. */
    /* Stalled, and the host's bytes are not read. Counted in relay.clogged_count. */
    bool is_clogged;
    uint64_t stalled_at_ms;
    struct pair *prev; /* In relay.stalled; otherwise NULL. */
    struct pair *next;
};

struct relay {
    struct relay_cfg cfg;
    struct net_thread thread;
    struct listener listener;
    uv_timer_t sweep;
    uint32_t conn_count;
    uint32_t clogged_count;
    atomic_uint delivering_count;
    struct pair *stalled; /* Oldest first. */
    uint8_t chunk[RELAY_CHUNK_BYTES];
};

static struct side *other_of(struct side *side) {
    return side == &side->pair->client ? &side->pair->server : &side->pair->client;
}

/* ---- Bookkeeping ---- */

static void set_stalled(struct pair *pair, bool is_stalled) {
    struct relay *relay = pair->relay;
    if (is_stalled && pair->prev == NULL) {
        pair->stalled_at_ms = uv_now(&relay->thread.loop);
        DL_APPEND(relay->stalled, pair);
    } else if (!is_stalled && pair->prev != NULL) {
        DL_DELETE(relay->stalled, pair);
        pair->prev = NULL;
    }
}

static void set_delivering(struct pair *pair, bool is_delivering) {
    if (is_delivering && !pair->is_delivering) {
        atomic_fetch_add(&pair->relay->delivering_count, 1);
    } else if (!is_delivering && pair->is_delivering) {
        atomic_fetch_sub(&pair->relay->delivering_count, 1);
    }
    pair->is_delivering = is_delivering;
}

static void set_clogged(struct pair *pair, bool is_clogged) {
    pair->relay->clogged_count += is_clogged ? 1 : 0;
    pair->relay->clogged_count -= pair->is_clogged ? 1 : 0;
    pair->is_clogged = is_clogged;
}

static void handle_closed_cb(uv_handle_t *handle) {
    struct pair *pair = ((struct side *)handle->data)->pair;
    pair->handle_count--;
    if (pair->handle_count == 0) {
        free(pair);
    }
}

static void close_side(struct side *side) {
    if (side->fd >= 0) {
        uv_close((uv_handle_t *)&side->poll, handle_closed_cb);
        (void)close(side->fd);
    }
    free(side->unsent);
}

static void close_pair(struct pair *pair) {
    set_stalled(pair, false);
    set_clogged(pair, false);
    set_delivering(pair, false);
    pair->relay->conn_count--;
    close_side(&pair->client);
    close_side(&pair->server);
}

/* Takes ownership of fd. */
static bool open_side(struct side *side, int fd, bool is_tcp) {
    const int on = 1;
    const int unsent_max = 2 * RELAY_CHUNK_BYTES;
    if (uv_poll_init(&side->pair->relay->thread.loop, &side->poll, fd) != 0) {
        (void)close(fd);
        return false;
    }
    if (is_tcp) {
        /* With Nagle's algorithm, the end of a message would wait 40 ms for an acknowledgement. */
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
        /* Otherwise the kernel would queue megabytes for each connection that the inner side does not read. */
        (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_max, sizeof(unsent_max));
    }
    side->fd = fd;
    side->poll.data = side;
    side->pair->handle_count++;
    return true;
}

/* ---- Copying ---- */

/* Makes bytes, which may be the end of to->unsent, the unsent bytes. Returns false without memory. */
static bool keep(struct side *to, struct span bytes) {
    if (bytes.len == 0) {
        free(to->unsent);
        to->unsent = NULL;
    } else {
        to->unsent = to->unsent != NULL ? to->unsent : malloc(bytes.len);
        if (to->unsent == NULL) {
            return false;
        }
        memmove(to->unsent, bytes.ptr, bytes.len);
    }
    to->unsent_len = bytes.len;
    return true;
}

/* Writes what the socket takes, and keeps the rest. After a failed write the connection stays, because what
 * that socket has already received must still be passed on. */
static bool deliver(struct side *to, struct span bytes) {
    ASSERT(bytes.ptr != NULL);
    const ssize_t result = send(to->fd, bytes.ptr, bytes.len, MSG_NOSIGNAL);
    const size_t sent = result > 0 ? (size_t)result : 0;
    to->is_finished = result < 0 && errno != EAGAIN && errno != EINTR;
    return keep(to,
                to->is_finished ? SPAN_EMPTY : (struct span){ bytes.ptr + sent, bytes.len - sent });
}

static bool wants_more(const struct side *to) {
    return !to->is_finished && to->unsent_len == 0;
}

/* Reads one chunk for the other side. Returns false if the connection must be closed. */
static bool forward(struct side *from) {
    struct pair *pair = from->pair;
    struct side *to = other_of(from);
    const ssize_t len = recv(from->fd, pair->relay->chunk, RELAY_CHUNK_BYTES, 0);
    if (len < 0) {
        return errno == EAGAIN || errno == EINTR;
    }
    if (len == 0) {
        (void)shutdown(to->fd, SHUT_WR);
        to->is_finished = true;
        return true;
    }
    pair->has_response = pair->has_response || from == &pair->server;
    return deliver(to, (struct span){ pair->relay->chunk, (size_t)len });
}

/* ---- Connecting ---- */

static RC connect_loopback(uint16_t port, int *out, struct status *why) {
    const struct sockaddr_in address = { .sin_family = AF_INET,
                                         .sin_port = htons(port),
                                         .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || (connect(fd, (const struct sockaddr *)&address, sizeof(address)) != 0 &&
                   errno != EINPROGRESS)) {
        const int error = errno;
        fds_close(&fd);
        return FAIL(why, IO, "%s", strerror(error));
    }
    *out = fd;
    return OK;
}

static void log_unreachable(const struct relay_cfg *cfg, const char *reason) {
    if (cfg->is_ingress) { /* Usual until the inner side has opened its port. */
        LOG_LIMITED(INFO, "runtime.ingress", "port=%s reason=\"cannot reach the %s: %s\"",
                    cfg->name, cfg->inner, reason);
    } else {
        LOG_LIMITED(WARN, "runtime.egress", "reason=\"%s; check the host's egress proxy\"", reason);
    }
}

/* Connects once the client has sent a byte, so that silent clients cost the other side nothing. The bytes
 * are read, because vsock has no MSG_PEEK in AWS's Linux 4.14. */
static bool begin_connecting(struct pair *pair) {
    const struct relay_cfg *cfg = &pair->relay->cfg;
    struct status why;
    int fd = -1;
    const ssize_t len = recv(pair->client.fd, pair->relay->chunk, RELAY_CHUNK_BYTES, 0);
    if (len <= 0) {
        return len < 0 && (errno == EAGAIN || errno == EINTR);
    }
    const struct rc rc = cfg->is_ingress ? connect_loopback(cfg->loopback_port, &fd, &why)
                                         : vsock_connect(cfg->vsock_port, &fd, &why);
    if (rc.err != E_OK) {
        log_unreachable(cfg, why.text);
        return false;
    }
    pair->phase = PHASE_CONNECTING;
    return open_side(&pair->server, fd, cfg->is_ingress) &&
           keep(&pair->server, (struct span){ pair->relay->chunk, (size_t)len });
}

static bool finish_connecting(struct pair *pair) {
    int error = 0;
    socklen_t len = sizeof(error);
    if (getsockopt(pair->server.fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0 || error != 0) {
        log_unreachable(&pair->relay->cfg, strerror(error != 0 ? error : errno));
        return false;
    }
    pair->phase = PHASE_OPEN;
    return deliver(&pair->server, (struct span){ pair->server.unsent, pair->server.unsent_len });
}

/* ---- Events ---- */

static void event_cb(uv_poll_t *poll, int status, int events);

static void watch(struct side *side, int events) {
    if (events != side->events) {
        side->events = events;
        (void)uv_poll_start(&side->poll, events, event_cb); /* 0 stops it. */
    }
}

static int events_of(struct side *side) {
    return (wants_more(other_of(side)) ? UV_READABLE : 0) |
           (side->unsent_len > 0 ? UV_WRITABLE : 0);
}

static void update(struct pair *pair) {
    struct side *outer = pair->relay->cfg.is_ingress ? &pair->client : &pair->server;
    switch (pair->phase) {
    case PHASE_SILENT:
        watch(&pair->client, UV_READABLE);
        break;
    case PHASE_CONNECTING:
        watch(&pair->client, 0);
        watch(&pair->server, UV_WRITABLE);
        break;
    case PHASE_OPEN:
        watch(&pair->client, events_of(&pair->client));
        watch(&pair->server, events_of(&pair->server));
        break;
    }
    set_stalled(pair, !pair->has_response || !wants_more(outer));
    set_clogged(pair,
                pair->phase == PHASE_OPEN && pair->prev != NULL && !wants_more(other_of(outer)));
    set_delivering(pair, pair->phase == PHASE_OPEN && !outer->is_finished);
}

/* Returns false if the connection is over. */
static bool step(struct side *side, int events) {
    struct pair *pair = side->pair;
    if (pair->phase != PHASE_OPEN) {
        return pair->phase == PHASE_SILENT ? begin_connecting(pair) : finish_connecting(pair);
    }
    if ((events & UV_WRITABLE) != 0 && side->unsent != NULL &&
        !deliver(side, (struct span){ side->unsent, side->unsent_len })) {
        return false;
    }
    if ((events & UV_READABLE) != 0 && wants_more(other_of(side)) && !forward(side)) {
        return false;
    }
    return !pair->client.is_finished || !pair->server.is_finished;
}

static void close_oldest_clogged(struct relay *relay) {
    struct pair *pair = relay->stalled;
    while (pair != NULL && !pair->is_clogged) {
        pair = pair->next;
    }
    ASSERT(pair != NULL);
    LOG_LIMITED(WARN, "runtime.full", "port=%s connections=%u closed=clogged", relay->cfg.name,
                relay->conn_count);
    close_pair(pair);
}

static void event_cb(uv_poll_t *poll, int status, int events) {
    struct side *side = poll->data;
    struct relay *relay = side->pair->relay;
    if (status < 0) { /* libuv has stopped watching. The next read or write returns the error. */
        events = side->events;
        side->events = 0;
    }
    if (step(side, events)) {
        update(side->pair);
    } else {
        close_pair(side->pair);
    }
    if (relay->clogged_count > CLOGGED_COUNT_MAX) {
        close_oldest_clogged(relay);
    }
}

static uint64_t stalled_ms(const struct pair *pair) {
    return uv_now(&pair->relay->thread.loop) - pair->stalled_at_ms;
}

static void sweep_cb(uv_timer_t *timer) {
    struct relay *relay = timer->data;
    while (relay->stalled != NULL && stalled_ms(relay->stalled) >= relay->cfg.wait_ms_max) {
        close_pair(relay->stalled);
    }
}

static void make_room(struct relay *relay) {
    struct pair *pair = relay->stalled;
    while (pair != NULL && pair->has_response && stalled_ms(pair) < GRACE_MS) {
        pair = pair->next;
    }
    LOG_LIMITED(WARN, "runtime.full", "port=%s connections=%u closed=%s", relay->cfg.name,
                relay->conn_count, pair != NULL ? "stalled" : "new");
    if (pair != NULL) {
        close_pair(pair);
    }
}

static void accepted_cb(void *ctx, int fd) {
    struct relay *relay = ctx;
    if (relay->conn_count == relay->cfg.conn_count_max) {
        make_room(relay);
    }
    struct pair *pair =
        relay->conn_count < relay->cfg.conn_count_max ? calloc(1, sizeof(*pair)) : NULL;
    if (pair == NULL) {
        (void)close(fd);
        return;
    }
    pair->relay = relay;
    pair->client = (struct side){ .pair = pair, .fd = -1 };
    pair->server = pair->client;
    if (!open_side(&pair->client, fd, !relay->cfg.is_ingress)) {
        free(pair);
        return;
    }
    relay->conn_count++;
    update(pair);
}

/* ---- Lifecycle ---- */

uint64_t relay_raise_fd_limit(uint64_t count) {
    struct rlimit limit = { 0 };
    ASSERT(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    if (limit.rlim_cur >= count) {
        return limit.rlim_cur;
    }
    const struct rlimit wanted = { count, limit.rlim_max > count ? limit.rlim_max : count };
    const struct rlimit permitted = { limit.rlim_max, limit.rlim_max };
    if (setrlimit(RLIMIT_NOFILE, &wanted) == 0) {
        return count;
    }
    return setrlimit(RLIMIT_NOFILE, &permitted) == 0 ? limit.rlim_max : limit.rlim_cur;
}

RC relay_listen(const struct relay_cfg *cfg, int *fd, struct status *why) {
    uint16_t port = 0;
    return cfg->is_ingress ? vsock_listen(cfg->vsock_port, fd, why)
                           : listen_open("127.0.0.1", cfg->loopback_port, fd, &port, why);
}

RC relay_init(struct relay **out, const struct relay_cfg *cfg, int fd, struct status *why) {
    struct relay *relay = calloc(1, sizeof(*relay));
    *out = relay;
    ENSURE(relay != NULL, NOMEM);
    relay->cfg = *cfg;
    struct listener *listener = &relay->listener;
    *listener =
        (struct listener){ .name = cfg->name, .fd = fd, .accepted_cb = accepted_cb, .ctx = relay };
    TRY(net_thread_init(&relay->thread));
    const uint64_t sweep_ms = cfg->wait_ms_max / SWEEP_COUNT + 1;
    (void)uv_timer_init(&relay->thread.loop, &relay->sweep);
    relay->sweep.data = relay;
    (void)uv_timer_start(&relay->sweep, sweep_cb, sweep_ms, sweep_ms);
    return listener_start(listener, &relay->thread.loop, why);
}

static void run(void *arg) {
    struct relay *relay = arg;
    thread_begin(relay->cfg.name, 0, THREAD_PROMPT);
    (void)uv_run(&relay->thread.loop, UV_RUN_DEFAULT);
}

RC relay_start(struct relay *relay) {
    return net_thread_start(&relay->thread, run, relay);
}

void relay_drain(struct relay *const *relays, size_t count, uint32_t timeout_ms) {
    const uint64_t deadline_at_ms = clock_mono_ms() + timeout_ms;
    for (size_t i = 0; i < count; i++) {
        while (atomic_load(&relays[i]->delivering_count) > 0 && clock_mono_ms() < deadline_at_ms) {
            (void)poll(NULL, 0, DRAIN_CHECK_MS);
        }
    }
}
