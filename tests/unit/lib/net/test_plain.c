/* SPDX-License-Identifier: Apache-2.0 */
/* A connection without TLS, on a loop that the test turns itself. The plain port: test_plain_port.c. */
#include <limits.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "net/conn_internal.h"
#include "test.h"

#define TURNS_MAX 100000

static uv_loop_t loop;
static struct net_budget budget;
static struct net_io *io;
static uv_async_t keep; /* The loop turns also while all connections wait for their turn. */
static int closed_count;

static size_t echo(struct net_conn *conn, struct span input) {
    if (input.ptr[input.len - 1] != '.') {
        return 0; /* Not a whole sentence yet. */
    }
    net_conn_write(conn, input);
    return input.len;
}

static void on_closed(struct net_conn *conn) {
    assert_ptr_equal(net_conn_user(conn), &closed_count);
    closed_count++;
}

static const struct net_conn_ops echo_ops = { .data = echo, .closed = on_closed };

/* Turns the loop until len bytes are there, or the end of the stream (0). */
static size_t receive(int fd, char *buf, size_t len) {
    size_t got = 0;
    for (int i = 0; i < TURNS_MAX && got < len; i++) {
        (void)uv_run(&loop, UV_RUN_NOWAIT);
        ssize_t n = recv(fd, buf + got, len - got, MSG_DONTWAIT);
        if (n == 0) {
            return got;
        }
        got += n > 0 ? (size_t)n : 0;
        if (n < 0) {
            struct pollfd ready = { .fd = fd, .events = POLLIN };
            (void)poll(&ready, 1, 1); /* Or a turn of the loop makes it ready. */
        }
    }
    return got;
}

static void open_loop(void) {
    budget = (struct net_budget){ .bytes_max = (size_t)64 * 1024 * 1024 };
    closed_count = 0;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(uv_async_init(&loop, &keep, NULL), 0);
    assert_ok(net_io_init(&io, &loop, &budget));
}

/* Two ends of a connection. */
static void connect_pair(int fds[static 2]) {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
    } address = { .v4 = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } } };
    socklen_t len = sizeof(address.v4);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, &address.any, len), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, &address.any, &len), 0);
    fds[1] = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fds[1], &address.any, len), 0);
    fds[0] = accept(listener, NULL, NULL);
    assert_true(fds[0] >= 0);
    (void)close(listener);
}

/* Gives the peer's end. */
static int open_conn(const struct net_conn_ops *ops, const struct net_conn_limits *limits) {
    int fds[2];
    struct net_conn *conn = NULL;
    connect_pair(fds);
    const struct net_conn_cfg cfg = {
        .io = io, .fd = fds[0], .ops = ops, .user = &closed_count, .limits = *limits
    };
    assert_ok(net_conn_init(&conn, &cfg));
    assert_null(net_conn_tls(conn));
    return fds[1];
}

/* Every handle closes, or the loop does not end. */
static void close_loop(void) {
    for (struct net_conn *conn = io->conns; conn != NULL; conn = conn->next) {
        net_conn_close(conn, OK, "the test is over");
    }
    while (io->conns != NULL) {
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
    net_io_close(io, NULL, NULL);
    uv_close((uv_handle_t *)&keep, NULL);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(atomic_load(&budget.used_bytes), 0);
}

static void test_echo(void **state) {
    (void)state;
    const struct net_conn_limits limits = NET_CONN_LIMITS_DEFAULT;
    open_loop();
    int fd = open_conn(&echo_ops, &limits);
    char buf[64];
    assert_int_equal(send(fd, "Half a ", 7, 0), 7);
    for (int i = 0; i < 10; i++) {
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(send(fd, "sentence.", 9, 0), 9);
    assert_int_equal(receive(fd, buf, 16), 16);
    assert_memory_equal(buf, "Half a sentence.", 16);
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    assert_int_equal(receive(fd, buf, 1), 0);
    (void)close(fd);
    close_loop();
    assert_int_equal(closed_count, 1);
}

static void test_timeout(void **state) {
    (void)state;
    struct net_conn_limits limits = NET_CONN_LIMITS_DEFAULT;
    limits.idle_timeout_ms = 20;
    limits.input_timeout_ms = 20;
    open_loop();
    int silent = open_conn(&echo_ops, &limits);
    int slow = open_conn(&echo_ops, &limits);
    char buf[1];
    assert_int_equal(send(slow, "Half", 4, 0), 4);
    assert_int_equal(receive(silent, buf, 1), 0);
    assert_int_equal(receive(slow, buf, 1), 0);
    assert_int_equal(closed_count, 2);
    (void)close(silent);
    (void)close(slow);
    close_loop();
}

/* ---- Turns ---- */

#define WORKER_COUNT 3u
#define WORK_COUNT 8u

static unsigned done_counts[WORKER_COUNT];
static unsigned done_count;

static unsigned most_ahead(void) {
    unsigned least = UINT_MAX;
    unsigned most = 0;
    for (size_t i = 0; i < WORKER_COUNT; i++) {
        least = done_counts[i] < least ? done_counts[i] : least;
        most = done_counts[i] > most ? done_counts[i] : most;
    }
    return most - least;
}

/* Each byte names its connection and asks for a millisecond of work. */
static size_t work(struct net_conn *conn, struct span input) {
    size_t used = 0;
    while (used < input.len && net_conn_begin_turn(conn)) {
        uint64_t until_us = clock_mono_us() + 1000;
        while (clock_mono_us() < until_us) {
        }
        done_counts[input.ptr[used] - '0']++;
        done_count++;
        used++;
        net_conn_end_turn(conn);
    }
    return used;
}

static const struct net_conn_ops work_ops = { .data = work };

static int ask_for_work(const struct net_conn_ops *ops, size_t backlog_bytes_max, char name) {
    char bytes[WORK_COUNT];
    memset(bytes, name, sizeof(bytes));
    struct net_conn_limits limits = NET_CONN_LIMITS_DEFAULT;
    limits.backlog_bytes_max = backlog_bytes_max;
    int fd = open_conn(ops, &limits);
    assert_int_equal(send(fd, bytes, sizeof(bytes), 0), WORK_COUNT);
    return fd;
}

/* One after the other, however much each of them asks for; one that goes while it waits holds up
 * nobody. */
static void test_turns(void **state) {
    (void)state;
    open_loop();
    memset(done_counts, 0, sizeof(done_counts));
    done_count = 0;
    int fds[WORKER_COUNT];
    for (size_t i = 0; i < WORKER_COUNT; i++) {
        fds[i] = ask_for_work(&work_ops, 1, (char)('0' + i));
    }
    while (done_count < WORKER_COUNT * WORK_COUNT / 2) {
        (void)uv_run(&loop, UV_RUN_ONCE);
        assert_in_range(most_ahead(), 0, 2);
    }
    const struct linger at_once = { .l_onoff = 1 };
    assert_int_equal(setsockopt(fds[1], SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)), 0);
    (void)close(fds[1]);
    while (done_counts[0] + done_counts[2] < 2 * WORK_COUNT) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    (void)close(fds[0]);
    (void)close(fds[2]);
    close_loop();
}

/* ---- A turn that cannot be used ---- */

static struct net_conn *answered;

/* More than the socket takes, while nobody reads. */
static size_t answer_much(struct net_conn *conn, struct span input) {
    static const uint8_t much[8 * 1024 * 1024];
    size_t used = 0;
    while (used < input.len && !net_conn_is_backlogged(conn) && net_conn_begin_turn(conn)) {
        net_conn_write(conn, (struct span){ much, sizeof(much) });
        net_conn_end_turn(conn);
        answered = conn;
        used++;
    }
    return used;
}

static const struct net_conn_ops much_ops = { .data = answer_much };

/* Or many that read at the same moment would have theirs at once. */
static void test_turns_are_not_kept(void **state) {
    (void)state;
    open_loop();
    answered = NULL;
    int fd = ask_for_work(&much_ops, 1, '0');
    while (answered == NULL || answered->is_waiting) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    assert_true(net_conn_is_backlogged(answered));
    assert_false(answered->has_turn);
    (void)close(fd);
    close_loop();
}

static void test_too_much_input(void **state) {
    (void)state;
    struct net_conn_limits limits = NET_CONN_LIMITS_DEFAULT;
    limits.input_bytes_max = (size_t)128 * 1024;
    open_loop();
    int fd = open_conn(&echo_ops, &limits);
    char buf[4096];
    memset(buf, 'a', sizeof(buf)); /* A sentence without end. */
    for (int i = 0; i < 100; i++) {
        (void)send(fd, buf, sizeof(buf), MSG_NOSIGNAL | MSG_DONTWAIT);
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(receive(fd, buf, 1), 0);
    assert_int_equal(closed_count, 1);
    (void)close(fd);
    close_loop();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_echo),           cmocka_unit_test(test_timeout),
        cmocka_unit_test(test_turns),          cmocka_unit_test(test_turns_are_not_kept),
        cmocka_unit_test(test_too_much_input),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
