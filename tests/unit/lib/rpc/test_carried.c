/* SPDX-License-Identifier: Apache-2.0 */
/* Calls through a web server that ends TLS in front of the node. */
#include "channel_world.h"
#include "short_send.h"
#include "web_front.h"

#define BIG_BYTES ((size_t)3 * 1024 * 1024)

struct carried {
    struct web_front front;
    struct world *w;
};

static struct carried *open_carried(void) {
    struct carried *c = calloc(1, sizeof(*c));
    char url[64];
    assert_non_null(c);
    c->w = make_world();
    front_start(&c->front, &c->w->loop, c->w->server.port);
    (void)snprintf(url, sizeof(url), "https://127.0.0.1:%u/", c->front.port);
    open_channel(c->w, (struct rpc_channel_cfg){ .target = url, .timeout_ms = RUN_MS_MAX });
    return c;
}

static void close_carried(struct carried *c) {
    front_stop(&c->front);
    close_world(c->w);
    front_free(&c->front);
    free(c);
}

static void test_calls(void **state) {
    (void)state;
    struct carried *c = open_carried();
    struct answer a;
    get_and_wait(c->w, &a, "hello");
    assert_answered(&a, "hello");
    get_and_wait(c->w, &a, "again");
    assert_answered(&a, "again");
    assert_int_equal(c->front.link_count, 1);
    assert_int_equal(c->w->server.open_count, 1);
    assert_int_equal(c->w->check_count, 1); /* Of the node; nobody judges the web server. */
    assert_true(tls_peer_has_certificate(net_conn_tls(c->w->server.conns[0])));
    close_carried(c);
}

/* More than the buffers of a wake-up, both ways at once. */
static void exchange_much(struct carried *c, size_t count) {
    struct world *w = c->w;
    uint8_t *big = malloc(BIG_BYTES);
    struct answer answers[4];
    assert_true(count <= TEST_ROWS(answers));
    assert_non_null(big);
    memset(big, 'b', BIG_BYTES);
    size_t before_count = w->server.request_count;
    w->server.is_echoing = false;
    for (size_t i = 0; i < count; i++) {
        start_get_of(w, &answers[i], (struct span){ big, BIG_BYTES });
    }
    for (size_t i = 0; i < count; i++) {
        RUN_UNTIL(w, w->server.request_count > before_count + i);
        scripted_answer(&w->server.requests[before_count + i], (struct span){ big, BIG_BYTES });
    }
    for (size_t i = 0; i < count; i++) {
        RUN_UNTIL(w, answers[i].count > 0);
        if (!answers[i].is_ok) {
            fail_msg("%s", answers[i].outcome.status.text);
        }
        assert_memory_equal(answers[i].value, big, sizeof(answers[i].value));
    }
    free(big);
}

static void test_large_transfers(void **state) {
    (void)state;
    struct carried *c = open_carried();
    exchange_much(c, 4);
    assert_int_equal(c->w->server.open_count, 1);
    close_carried(c);
}

/* Sockets that take a part of each write, and some nothing, in every state. */
static void test_short_writes_without_carrier(void **state) {
    (void)state;
    for (size_t bytes_max = 1; bytes_max < 2000; bytes_max *= 13) {
        atomic_store(&short_send_bytes_max, bytes_max);
        struct world *w = open_world((struct rpc_channel_cfg){ .timeout_ms = RUN_MS_MAX });
        struct answer a;
        get_and_wait(w, &a, "hello");
        assert_answered(&a, "hello");
        get_and_wait(w, &a, "again");
        assert_answered(&a, "again");
        assert_int_equal(w->server.open_count, 1);
        close_world(w);
    }
    atomic_store(&short_send_bytes_max, 0);
}

static void test_short_writes(void **state) {
    const size_t limits[] = { 1, 13, 1000, 20000 };
    (void)state;
    for (size_t i = 0; i < TEST_ROWS(limits); i++) {
        short_send_bytes_max = limits[i];
        struct carried *c = open_carried();
        struct answer a;
        get_and_wait(c->w, &a, "hello");
        assert_answered(&a, "hello");
        if (limits[i] > 10000) {
            exchange_much(c, 1);
        }
        close_carried(c);
    }
    short_send_bytes_max = 0;
}

/* What was sent is in doubt; the next call finds another connection at once. */
static void test_proxy_reloads(void **state) {
    (void)state;
    struct carried *c = open_carried();
    struct answer a;
    get_and_wait(c->w, &a, "one");
    c->w->server.is_echoing = false;
    start_get(c->w, &a, "lost");
    RUN_UNTIL(c->w, c->w->server.request_count == 2);
    front_drop_all(&c->front);
    RUN_UNTIL(c->w, a.count > 0);
    assert_failed(&a, STATUS_UNAVAILABLE, RPC_MAYBE_EXECUTED);
    c->w->server.is_echoing = true;
    get_and_wait(c->w, &a, "next");
    assert_answered(&a, "next");
    assert_int_equal(c->front.link_count, 2);
    close_carried(c);
}

/* A URL at which a node itself answers is looked at once, and again after a failure. */
static void test_node_is_remembered(void **state) {
    (void)state;
    struct world *w = make_world();
    struct answer a;
    char url[64];
    (void)snprintf(url, sizeof(url), "https://127.0.0.1:%u", w->server.port);
    open_channel(w, (struct rpc_channel_cfg){ .target = url });
    get_and_wait(w, &a, "one");
    assert_answered(&a, "one");
    assert_int_equal(w->server.slot_count, 2);
    scripted_drop(&w->server);
    get_and_wait(w, &a, "two");
    if (!a.is_ok) { /* The loss was noticed after it was sent. */
        get_and_wait(w, &a, "two");
    }
    assert_answered(&a, "two");
    assert_int_equal(w->server.slot_count, 3);
    w->is_refusing = true;
    scripted_drop(&w->server);
    RUN_UNTIL(w, !rpc_channel_is_connected(w->channel));
    get_and_wait(w, &a, "refused");
    assert_failed(&a, STATUS_UNAUTHENTICATED, RPC_NOT_EXECUTED);
    assert_int_equal(w->server.slot_count, 4);
    w->is_refusing = false;
    get_and_wait(w, &a, "three");
    assert_answered(&a, "three");
    assert_int_equal(w->server.slot_count, 6);
    close_world(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_calls),         cmocka_unit_test(test_large_transfers),
        cmocka_unit_test(test_short_writes),  cmocka_unit_test(test_short_writes_without_carrier),
        cmocka_unit_test(test_proxy_reloads), cmocka_unit_test(test_node_is_remembered),
    };
    return cmocka_run_group_tests_name("carried", tests, NULL, NULL);
}
