/* SPDX-License-Identifier: Apache-2.0 */
/* AddressSanitizer guards the unused parts of arenas and buffers. Only builds with ASan have this test. */
#include <sanitizer/asan_interface.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/arena.h"
#include "base/secret.h"
#include "http/text.h"
#include "net/buffer.h"
#include "test.h"

#define assert_guarded(ptr) assert_true(__asan_address_is_poisoned(ptr))

/* ASan allows access to these bytes, and reports access to the next. */
static void assert_ends(struct span s) {
    for (size_t i = 0; i < s.len; i++) {
        assert_false(__asan_address_is_poisoned(s.ptr + i));
    }
    assert_guarded(s.ptr + s.len);
}

static void test_arena(void **state) {
    (void)state;
    static const size_t lens[] = { 0, 1, 31, 32, 4080, 4096, 5001 };
    AUTO(arena_close) struct arena a = { 0 };
    arena_init(&a, 1 << 20);
    for (size_t i = 0; i < TEST_ROWS(lens); i++) {
        const uint8_t *first = arena_take(&a, lens[i]);
        const uint8_t *second = arena_take(&a, 32);
        assert_ends((struct span){ first, lens[i] });
        assert_ends((struct span){ second, 32 });
        arena_reset(&a);
        assert_guarded(first);
        assert_guarded(second);
    }
}

static void test_secret(void **state) {
    (void)state;
    AUTO(secret_close) struct secret s = { 0 };
    assert_ok(secret_init(&s, 33));
    assert_ends((struct span){ s.ptr, s.len });
}

static void test_buffer(void **state) {
    (void)state;
    static const uint8_t bytes[1001];
    static const size_t lens[] = { 1001, 3, 100, 1001 }; /* It allocates, fits, moves and grows. */
    struct net_budget budget = { .bytes_max = 1 << 20 };
    struct net_buffer b = { 0 };
    for (size_t i = 0; i < TEST_ROWS(lens); i++) {
        assert_ok(net_buffer_append(&b, (struct span){ bytes, lens[i] }, &budget));
        const struct span before = net_buffer_span(&b);
        assert_ends(before);
        net_buffer_consume(&b, 203, &budget);
        assert_guarded(before.ptr);
        assert_ends(net_buffer_span(&b));
    }
    net_buffer_close(&b, &budget);
}

static void test_text(void **state) {
    (void)state;
    AUTO(http_text_close) struct http_text text = { .bytes_max = 4096 };
    while (text.len < 2000) {
        http_text_append(&text, SPAN_LIT("eleven more"));
        assert_ends((struct span){ text.ptr, text.len });
    }
}

static size_t data_cb(struct net_conn *conn, struct span input) {
    assert_ends(input);
    assert_ends((struct span){ net_conn_reserve(conn, 21), 21 });
    net_conn_close(conn, OK, "checked");
    return input.len;
}

static void closed_cb(struct net_conn *conn) {
    *(bool *)net_conn_user(conn) = true;
}

static void test_connection(void **state) {
    (void)state;
    static const struct net_conn_ops ops = { .data = data_cb, .closed = closed_cb };
    struct net_budget budget = { .bytes_max = 1 << 20 };
    bool is_closed = false;
    uv_loop_t loop;
    int fds[2];
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    struct net_conn_cfg cfg = {
        .fd = fds[0], .ops = &ops, .user = &is_closed, .limits = NET_CONN_LIMITS_DEFAULT
    };
    struct net_conn *conn = NULL;
    assert_ok(net_io_init(&cfg.io, &loop, &budget));
    assert_ok(net_conn_init(&conn, &cfg));
    assert_int_equal(write(fds[1], "hello", 5), 5);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_true(is_closed);
    assert_int_equal(atomic_load(&net_io_traffic(cfg.io)->read_bytes), 5);
    net_io_close(cfg.io, NULL, NULL);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
    (void)close(fds[1]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_arena),      cmocka_unit_test(test_secret),
        cmocka_unit_test(test_buffer),     cmocka_unit_test(test_text),
        cmocka_unit_test(test_connection),
    };
    return cmocka_run_group_tests_name("poison", tests, NULL, NULL);
}
