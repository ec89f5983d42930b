/* SPDX-License-Identifier: Apache-2.0 */
/* A site on a real connection, on a loop that the test turns itself. */
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "http/stream.h"
#include "http_world.h"
#include "net/conn_internal.h"
#include "test.h"

#define TURNS_MAX 100000
#define GET(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"

struct stream_world {
    struct http_world site;
    struct net_budget budget;
    uv_loop_t loop;
    uv_async_t keep; /* The loop turns also while the connection waits for its turn. */
    struct net_io *io;
    struct net_conn *conn;
    int fd; /* The client's end. */
};

static void open_world(struct stream_world *w) {
    static const struct net_conn_ops no_ops = { 0 };
    int fds[2];
    memset(w, 0, sizeof(*w));
    world_open(&w->site, true);
    w->budget.bytes_max = (size_t)64 * 1024 * 1024;
    assert_int_equal(uv_loop_init(&w->loop), 0);
    assert_int_equal(uv_async_init(&w->loop, &w->keep, NULL), 0);
    assert_ok(net_io_init(&w->io, &w->loop, &w->budget));
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    const struct net_conn_cfg cfg = {
        .io = w->io, .fd = fds[0], .ops = &no_ops, .limits = NET_CONN_LIMITS_DEFAULT
    };
    assert_ok(net_conn_init(&w->conn, &cfg));
    struct rpc_stream stream = http_stream(&w->site.site);
    w->conn->ops = stream.accept(stream.ctx, w->conn);
    assert_non_null(w->conn->ops);
    w->fd = fds[1];
}

static void turn(struct stream_world *w) {
    (void)uv_run(&w->loop, UV_RUN_NOWAIT);
}

static void close_world(struct stream_world *w) {
    (void)close(w->fd);
    for (int i = 0; i < TURNS_MAX && w->io->conns != NULL; i++) {
        turn(w);
    }
    assert_null(w->io->conns);
    net_io_close(w->io, NULL, NULL);
    uv_close((uv_handle_t *)&w->keep, NULL);
    assert_int_equal(uv_run(&w->loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&w->loop), 0);
    assert_int_equal(atomic_load(&w->budget.used_bytes), 0);
    world_close(&w->site);
}

static void say(struct stream_world *w, const char *text) {
    assert_int_equal(send(w->fd, text, strlen(text), MSG_NOSIGNAL), (ssize_t)strlen(text));
}

/* Turns the loop until what was received ends in `end`, or the connection does. Gives how much. */
static size_t receive(struct stream_world *w, char *buf, size_t bytes, const char *end) {
    size_t len = 0;
    size_t end_len = strlen(end);
    for (int i = 0; i < TURNS_MAX; i++) {
        turn(w);
        ssize_t n = recv(w->fd, buf + len, bytes - 1 - len, MSG_DONTWAIT);
        len += n > 0 ? (size_t)n : 0;
        buf[len] = '\0';
        if (n == 0 || (end_len > 0 && len >= end_len && strcmp(buf + len - end_len, end) == 0)) {
            return len;
        }
        struct pollfd ready = { .fd = w->fd, .events = POLLIN };
        (void)poll(&ready, 1, 1); /* Or a turn of the loop makes it ready. */
    }
    fail_msg("no %s in %s", end, buf);
    return len;
}

static size_t count_of(const char *text, const char *what) {
    size_t count = 0;
    for (const char *at = strstr(text, what); at != NULL; at = strstr(at + 1, what)) {
        count++;
    }
    return count;
}

/* Each takes a turn, and the connections' last bytes wait with them. */
static void test_many_requests(void **state) {
    (void)state;
    struct stream_world w;
    static char buf[65536];
    open_world(&w);
    for (int i = 0; i < 50; i++) {
        say(&w, GET("/tree/x"));
    }
    say(&w, GET("/tree/last"));
    (void)receive(&w, buf, sizeof(buf), "/tree/last");
    assert_int_equal(count_of(buf, "HTTP/1.1 200 "), 51);
    close_world(&w);
}

static void wait_for_late(struct stream_world *w) {
    for (int i = 0; i < TURNS_MAX && w->site.late == NULL; i++) {
        turn(w);
    }
    assert_non_null(w->site.late);
}

static void test_late_answer(void **state) {
    (void)state;
    struct stream_world w;
    char buf[4096];
    open_world(&w);
    say(&w, "POST /late HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi" GET("/page"));
    wait_for_late(&w);
    assert_true(span_equal(http_exchange_request(w.site.late)->body, SPAN_LIT("hi")));
    say(&w, GET("/tree/z")); /* What comes meanwhile waits. */
    for (int i = 0; i < 10; i++) {
        turn(&w);
    }
    assert_int_equal(recv(w.fd, buf, sizeof(buf), MSG_DONTWAIT), -1);
    w.conn->ops->expired(w.conn, "idle"); /* Its handler has its own time. */
    world_answer(w.site.late, SPAN_LIT("late"));
    (void)receive(&w, buf, sizeof(buf), "/tree/z");
    const char *first = strstr(buf, "\r\n\r\nlate");
    assert_non_null(first);
    assert_non_null(strstr(first, "\r\n\r\n/page"));
    close_world(&w);
}

/* Whoever ends his side after the question still gets the answer. */
static void test_late_answer_after_half_close(void **state) {
    (void)state;
    struct stream_world w;
    char buf[4096];
    open_world(&w);
    say(&w, GET("/late"));
    assert_int_equal(shutdown(w.fd, SHUT_WR), 0);
    wait_for_late(&w);
    for (int i = 0; i < 10; i++) {
        turn(&w);
    }
    world_answer(w.site.late, SPAN_LIT("late"));
    (void)receive(&w, buf, sizeof(buf), ""); /* To the end of the stream. */
    assert_non_null(strstr(buf, "\r\n\r\nlate"));
    close_world(&w);
}

static void test_late_answer_that_ends_the_connection(void **state) {
    (void)state;
    struct stream_world w;
    char buf[4096];
    open_world(&w);
    say(&w, "GET /late HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n" GET("/page"));
    wait_for_late(&w);
    world_answer(w.site.late, SPAN_LIT("late"));
    (void)receive(&w, buf, sizeof(buf), "");
    assert_int_equal(count_of(buf, "HTTP/1.1 "), 1);
    assert_non_null(strstr(buf, "Connection: close\r\n"));
    close_world(&w);
}

static void test_connection_goes_before_the_answer(void **state) {
    (void)state;
    struct stream_world w;
    open_world(&w);
    say(&w, GET("/late"));
    wait_for_late(&w);
    net_conn_close(w.conn, OK, "the server stops");
    turn(&w);
    assert_int_equal(w.site.ended_count, 1);
    close_world(&w);
}

static void test_silence(void **state) {
    (void)state;
    struct stream_world w;
    char buf[4096];
    open_world(&w);
    assert_int_equal(w.conn->limits.idle_timeout_ms, HTTP_PLAIN_IDLE_TIMEOUT_MS);
    say(&w, "GET /pa");
    for (int i = 0; i < TURNS_MAX && w.conn->limits.idle_timeout_ms != HTTP_SILENCE_TIMEOUT_MS;
         i++) {
        turn(&w);
    }
    assert_int_equal(w.conn->limits.idle_timeout_ms, HTTP_SILENCE_TIMEOUT_MS);
    w.conn->ops->expired(w.conn, "idle");
    (void)receive(&w, buf, sizeof(buf), "");
    assert_int_equal(strncmp(buf, "HTTP/1.1 408 ", 13), 0);
    close_world(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_many_requests),
        cmocka_unit_test(test_late_answer),
        cmocka_unit_test(test_late_answer_after_half_close),
        cmocka_unit_test(test_late_answer_that_ends_the_connection),
        cmocka_unit_test(test_connection_goes_before_the_answer),
        cmocka_unit_test(test_silence),
    };
    return cmocka_run_group_tests_name("stream", tests, NULL, NULL);
}
