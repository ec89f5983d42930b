/* SPDX-License-Identifier: Apache-2.0 */
/* The times of more connections than a loop looks at at once. */
#include <sys/socket.h>
#include <unistd.h>

#include "net/conn_internal.h"
#include "test.h"

#define GUEST_COUNT 300
/* The first that came are looked at last. */
#define OLDEST_COUNT 10

static struct guest {
    struct net_conn *conn; /* NULL: it is gone. */
    int peer_fd;
    unsigned expired_count;
    unsigned tick_count;
    uint64_t tick_at_ms;
} guests[GUEST_COUNT];
static size_t gone_count;
static uv_loop_t loop;
static struct net_io *io;

static size_t on_data(struct net_conn *conn, struct span input) {
    (void)conn;
    return input.len;
}

/* Takes with it all but the oldest, and so also the one that would have been looked at next. */
static void on_expired(struct net_conn *conn, const char *why) {
    struct guest *guest = net_conn_user(conn);
    guest->expired_count++;
    net_conn_close(conn, OK, why);
    for (size_t i = OLDEST_COUNT; i < GUEST_COUNT; i++) {
        if (guests[i].conn != NULL) {
            net_conn_close(guests[i].conn, OK, why);
        }
    }
}

static void on_closed(struct net_conn *conn) {
    struct guest *guest = net_conn_user(conn);
    guest->conn = NULL;
    gone_count++;
}

static void on_owner_tick(struct net_conn *conn, uint64_t now_ms) {
    struct guest *guest = net_conn_user(conn);
    guest->tick_count++;
    guest->tick_at_ms = now_ms;
}

static void open_crowd(uint32_t idle_timeout_ms) {
    static const struct net_conn_ops ops = { .data = on_data,
                                             .expired = on_expired,
                                             .closed = on_closed };
    static struct net_budget budget = { .bytes_max = 4096 };
    gone_count = 0;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_ok(net_io_init(&io, &loop, &budget));
    for (size_t i = 0; i < GUEST_COUNT; i++) {
        int fds[2] = { -1, -1 };
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
        guests[i] = (struct guest){ .peer_fd = fds[1] };
        struct net_conn_cfg cfg = { .io = io, .fd = fds[0], .ops = &ops, .user = &guests[i] };
        cfg.limits = NET_CONN_LIMITS_DEFAULT;
        cfg.limits.idle_timeout_ms = idle_timeout_ms;
        assert_ok(net_conn_init(&guests[i].conn, &cfg));
        guests[i].conn->owner_tick = on_owner_tick;
    }
}

static void close_crowd(void) {
    net_io_close_conns(io, "the test is over");
    net_io_close(io, NULL, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    for (size_t i = 0; i < GUEST_COUNT; i++) {
        (void)close(guests[i].peer_fd);
    }
}

static void test_ticks_are_spread_over_time(void **state) {
    (void)state;
    open_crowd(0);
    while (guests[0].tick_count == 0) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    for (size_t i = 0; i < GUEST_COUNT; i++) {
        assert_in_range(guests[i].tick_count, 1, 2); /* A slow machine has begun the next round. */
    }
    assert_true(guests[0].tick_at_ms != guests[GUEST_COUNT - 1].tick_at_ms);
    close_crowd();
}

static void test_a_round_survives_closing_unvisited_connections(void **state) {
    (void)state;
    open_crowd(1);
    while (gone_count < GUEST_COUNT) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
    for (size_t i = 0; i < GUEST_COUNT; i++) {
        assert_int_equal(guests[i].expired_count, i < OLDEST_COUNT || i == GUEST_COUNT - 1);
    }
    close_crowd();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ticks_are_spread_over_time),
        cmocka_unit_test(test_a_round_survives_closing_unvisited_connections),
    };
    return cmocka_run_group_tests_name("net_crowd", tests, NULL, NULL);
}
