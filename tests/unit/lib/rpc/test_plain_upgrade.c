/* SPDX-License-Identifier: Apache-2.0 */
/* Connections of the plain port that become those of the TLS port. The protocol there takes one line:
 * "up ADDRESS" asks for the upgrade, "late ADDRESS" gets its answer when the test says so, and
 * "long ADDRESS" one that no socket takes at once. */
#include "plain_fixture.h"
#include "short_send.h"

#define YES "101\n"
#define LONG_BYTES ((size_t)8 * 1024 * 1024)
#define FROM_A "up 192.0.2.1\n"
#define FROM_B "up 192.0.2.2\n"

static struct net_conn *late_conn;
static atomic_uint closed_count;

static void say_yes(struct net_conn *conn) {
    net_conn_write(conn, SPAN_LIT(YES));
    rpc_conn_upgrade(conn);
}

static void say_no(struct net_conn *conn, const struct status *why) {
    char text[16];
    int len = snprintf(text, sizeof(text), "%d\n", (int)why->code);
    net_conn_write(conn, (struct span){ (const uint8_t *)text, (size_t)len });
}

static void say_much(struct net_conn *conn) {
    uint8_t *much = calloc(1, LONG_BYTES);
    net_conn_write(conn, (struct span){ much, LONG_BYTES });
    free(much);
    say_yes(conn);
}

static size_t line_data(struct net_conn *conn, struct span input) {
    const uint8_t *end = memchr(input.ptr, '\n', input.len);
    if (end == NULL) {
        return 0;
    }
    size_t len = (size_t)(end - input.ptr);
    const uint8_t *space = memchr(input.ptr, ' ', len);
    assert_non_null(space);
    struct span address = { space + 1, (size_t)(end - space - 1) };
    struct status why;
    if (!rpc_conn_may_upgrade(conn, address, &why)) {
        say_no(conn, &why);
        return len + 1;
    }
    assert_true(rpc_conn_may_upgrade(conn, address, &why)); /* Counted once. */
    if (span_has_prefix(input, SPAN_LIT("late"))) {
        late_conn = conn;
        net_conn_pause(conn);
    } else if (span_has_prefix(input, SPAN_LIT("long"))) {
        say_much(conn);
    } else {
        say_yes(conn);
    }
    return len + 1;
}

static void line_closed(struct net_conn *conn) {
    (void)conn;
    atomic_fetch_add(&closed_count, 1);
}

static const struct net_conn_ops line_ops = { .data = line_data, .closed = line_closed };

static const struct net_conn_ops *line_accept(void *ctx, struct net_conn *conn) {
    (void)ctx;
    (void)conn;
    return &line_ops;
}

static void answer_late(struct rpc_worker *w) {
    (void)w;
    say_yes(late_conn);
}

/* ---- Clients ---- */

static void setup(struct rpc_server_cfg cfg) {
    atomic_store(&closed_count, 0);
    fixture_plain_accept = line_accept;
    fixture_start(&the_fixture, cfg);
}

/* Reads the answer to its last byte, and no further. */
static void expect_line(int fd, const char *want) {
    char line[8] = "";
    for (size_t len = 0; len < sizeof(line) - 1 && strchr(line, '\n') == NULL; len++) {
        if (client_recv_raw(fd, (uint8_t *)line + len, 1) == 0) {
            break;
        }
    }
    assert_string_equal(line, want);
}

static int ask(const char *line, const char *want) {
    int fd = plain_open(&the_fixture);
    client_send_raw(fd, span_str(line));
    expect_line(fd, want);
    return fd;
}

static void expect_end(int fd) {
    uint8_t byte = 0;
    assert_int_equal(client_recv_raw(fd, &byte, 1), 0);
    (void)close(fd);
}

static struct client come_in(int fd, uint8_t seed) {
    struct client c = client_over(fd, test_credential(seed, TEST_CHAIN_ID, -1), TLS_ALPN_NOVAKMS);
    assert_ok(c.rc);
    return c;
}

static void expect_service(struct client *c) {
    client_derive(c, 1, "x", 0);
    client_response(c, 1, STATUS_OK);
}

static uint32_t visitor_count;
static void count_visitors(struct rpc_worker *w) {
    visitor_count = w->server->plain.visitors.count;
}

/* They come home by mail. */
static void expect_visitors(uint32_t want) {
    uint64_t until_ms = clock_mono_ms() + FIXTURE_WAIT_MS;
    do {
        on_plain_worker(&the_fixture, count_visitors);
    } while (visitor_count != want && clock_mono_ms() < until_ms);
    assert_int_equal(visitor_count, want);
}

/* Status codes. */
#define EXHAUSTED "8\n"
#define UNAVAILABLE "14\n"

/* ---- The tests ---- */

/* From then on it is any connection of the TLS port: worker, wallet, identity, statistics. */
static void test_upgrade(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ 0 });
    struct client c = come_in(ask(FROM_A, YES), 1);
    client_request(&c, 1, METHOD("WhoAmI"), SPAN_EMPTY, 0);
    struct frame frame = client_response(&c, 1, STATUS_OK);
    Novakms__V1__WhoAmIResponse *out =
        novakms__v1__who_am_iresponse__unpack(NULL, frame.payload.len, frame.payload.ptr);
    assert_int_equal(out->app_id, 0); /* The worker. */
    struct client direct = client_as(&the_fixture, 1);
    client_request(&direct, 1, METHOD("WhoAmI"), SPAN_EMPTY, 0);
    struct frame same = client_response(&direct, 1, STATUS_OK);
    assert_int_equal(same.payload.len, frame.payload.len);
    assert_memory_equal(same.payload.ptr, frame.payload.ptr, frame.payload.len);
    novakms__v1__who_am_iresponse__free_unpacked(out, NULL);
    static struct rpc_stats stats; /* Too large for the stack. */
    rpc_server_stats(the_fixture.server, &stats);
    assert_int_equal(stats.conn_count, 2);
    assert_int_equal(stats.plain_conn_count, 0);
    assert_int_equal(stats.handshakes[RPC_HANDSHAKE_OK], 2);
    assert_int_equal(atomic_load(&closed_count), 1);
    expect_visitors(0);
    client_close(&c);
    client_close(&direct);
    fixture_stop(&the_fixture);
}

/* What has TLS does not upgrade again. */
static void test_http_inside(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ 0 });
    struct client c = client_over(ask(FROM_A, YES), NULL, TLS_ALPN_HTTP);
    assert_ok(c.rc);
    client_send(&c, SPAN_LIT("hello"));
    while (c.input_len < 5) {
        assert_true(client_read_more(&c));
    }
    assert_memory_equal(c.input, "hello", 5);
    expect_visitors(1); /* Without a wallet to its end. */
    client_close(&c);
    expect_visitors(0);
    fixture_stop(&the_fixture);
}

static void test_late_answer(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ 0 });
    int fd = plain_open(&the_fixture);
    client_send_raw(fd, SPAN_LIT("late 192.0.2.1\n"));
    expect_visitors(1);
    on_plain_worker(&the_fixture, answer_late);
    expect_line(fd, YES);
    struct client c = come_in(fd, 1);
    expect_service(&c);
    client_close(&c);
    fixture_stop(&the_fixture);
}

/* With the request, while its answer is made, and while that leaves. */
static void test_early_bytes(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ 0 });
    int fd = plain_open(&the_fixture);
    client_send_raw(fd, SPAN_LIT(FROM_A "\x16"));
    expect_end(fd);
    fd = plain_open(&the_fixture);
    client_send_raw(fd, SPAN_LIT("late 192.0.2.1\n"));
    expect_visitors(1);
    client_send_raw(fd, SPAN_LIT("\x16"));
    on_plain_worker(&the_fixture, answer_late);
    expect_end(fd);
    fd = plain_open(&the_fixture);
    const int little = 65536; /* The system must not take the whole answer before the byte comes. */
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &little, sizeof(little)), 0);
    client_send_raw(fd, SPAN_LIT("long 192.0.2.1\n"));
    uint8_t byte = 0;
    assert_int_equal(client_recv_raw(fd, &byte, 1), 1);
    client_send_raw(fd, SPAN_LIT("\x16"));
    size_t got = 1;
    uint8_t *buf = malloc(LONG_BYTES);
    for (size_t n = 1; n > 0; got += n) {
        n = client_recv_raw(fd, buf, LONG_BYTES);
    }
    free(buf);
    assert_true(got < LONG_BYTES);
    (void)close(fd);
    expect_visitors(0);
    assert_int_equal(atomic_load(&closed_count), 3);
    static struct rpc_stats stats; /* Too large for the stack. */
    rpc_server_stats(the_fixture.server, &stats);
    for (size_t i = 0; i < RPC_HANDSHAKE_COUNT; i++) {
        assert_int_equal(stats.handshakes[i], 0); /* None came so far. */
    }
    fixture_stop(&the_fixture);
}

static void test_answer_in_pieces(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ 0 });
    int fd = plain_open(&the_fixture);
    client_send_raw(fd, SPAN_LIT("long 192.0.2.1\n"));
    size_t got = 0;
    uint8_t *buf = malloc(LONG_BYTES);
    while (got < LONG_BYTES) {
        size_t n = client_recv_raw(fd, buf, LONG_BYTES - got);
        assert_true(n > 0);
        got += n;
    }
    free(buf);
    expect_line(fd, YES);
    struct client c = come_in(fd, 1);
    expect_service(&c);
    client_close(&c);
    fixture_stop(&the_fixture);
}

static void test_without_credential(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    memset(f, 0, sizeof(*f));
    struct rpc_server_cfg cfg = { .host = "127.0.0.1",
                                  .plain_host = "127.0.0.1",
                                  .worker_count = 1,
                                  .worker_init = fixture_worker,
                                  .ctx = f };
    struct status why;
    fixture_plain_accept = line_accept;
    assert_ok(rpc_server_init(&f->server, &cfg));
    assert_ok(rpc_server_start(f->server));
    assert_ok(rpc_server_listen_plain(f->server, &why));
    int fd = ask(FROM_A, UNAVAILABLE);
    f->server_credential = test_credential(200, TEST_CHAIN_ID, -1);
    f->server_tls = test_server_config(f->server_credential);
    rpc_server_set_tls(f->server, f->server_tls);
    assert_ok(rpc_server_listen(f->server, &why));
    client_send_raw(fd, SPAN_LIT(FROM_A)); /* The same connection, now it may. */
    expect_line(fd, YES);
    struct client c = come_in(fd, 1);
    expect_service(&c);
    client_close(&c);
    rpc_server_close(&f->server);
    tls_config_close(&f->server_tls);
    identity_credential_close(&f->server_credential);
}

/* An eighth of the strangers' places for one address, until a wallet is proved or the connection
 * gone. */
static void test_address_limit(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ .conn_anonymous_max = 16 });
    int first = ask(FROM_A, YES);
    int second = ask(FROM_A, YES);
    (void)close(ask(FROM_A, EXHAUSTED));
    int other = ask(FROM_B, YES);
    struct client c = come_in(first, 1);
    expect_visitors(2);
    int third = ask(FROM_A, YES);
    (void)close(ask(FROM_A, EXHAUSTED));
    (void)close(second);
    expect_visitors(2);
    int fourth = ask(FROM_A, YES);
    (void)close(third);
    (void)close(fourth);
    (void)close(other);
    expect_visitors(0);
    client_close(&c);
    fixture_stop(&the_fixture);
}

static void test_conn_limit(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ .conn_count_max = 2 });
    struct client one = come_in(ask(FROM_A, YES), 1);
    struct client two = client_as(&the_fixture, 2);
    expect_service(&one);
    expect_service(&two);
    (void)close(ask(FROM_B, EXHAUSTED));
    client_close(&one);
    client_close(&two);
    fixture_stop(&the_fixture);
}

/* More than the pool has places for: they wait there, as others do before the TLS port. */
static void test_queue(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ .handshake_count_max = 1, .conn_anonymous_max = 64 });
    int fds[6];
    for (size_t i = 0; i < 6; i++) {
        fds[i] = ask(FROM_A, YES);
    }
    for (size_t i = 0; i < 6; i++) {
        struct client c = come_in(fds[i], (uint8_t)(i + 1));
        expect_service(&c);
        client_close(&c);
    }
    struct client direct = client_as(&the_fixture, 9);
    expect_service(&direct);
    client_close(&direct);
    expect_visitors(0);
    fixture_stop(&the_fixture);
}

static void on_drained(void *ctx) {
    (void)sem_post(&((struct fixture *)ctx)->drained);
}

/* Who was let in before the node stops is told goodbye, as on the TLS port; who waits for the pool
 * sees the end; nobody is let in any more. */
static void test_drain(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ .handshake_count_max = 1, .conn_anonymous_max = 64 });
    int first = ask(FROM_A, YES);
    int waiting = ask(FROM_A, YES);
    int late = plain_open(&the_fixture);
    client_send_raw(late, SPAN_LIT("late 192.0.2.1\n"));
    expect_visitors(3);
    rpc_server_drain(the_fixture.server, 60000, on_drained, &the_fixture);
    expect_end(waiting);
    (void)close(ask(FROM_B, UNAVAILABLE));
    struct client c = client_over(first, test_credential(1, TEST_CHAIN_ID, -1), TLS_ALPN_NOVAKMS);
    if (c.rc.err == E_OK) { /* On a slow machine the handshake's time is over. */
        client_goaway(&c, STATUS_OK);
    }
    client_close(&c);
    assert_int_equal(sem_trywait(&the_fixture.drained), -1);
    on_plain_worker(&the_fixture, answer_late);
    expect_line(late, YES);
    expect_end(late);
    assert_int_equal(sem_wait(&the_fixture.drained), 0);
    expect_visitors(0);
    fixture_stop(&the_fixture);
}

/* With visitors at every stage. */
static void test_close(void **state) {
    (void)state;
    setup((struct rpc_server_cfg){ .handshake_count_max = 1, .conn_anonymous_max = 64 });
    int fds[] = { ask(FROM_A, YES), ask(FROM_A, YES), plain_open(&the_fixture) };
    client_send_raw(fds[2], SPAN_LIT("late 192.0.2.1\n"));
    expect_visitors(3);
    struct client c = client_over(ask(FROM_A, YES), NULL, NULL);
    fixture_stop(&the_fixture);
    client_close(&c);
    for (size_t i = 0; i < 3; i++) {
        (void)close(fds[i]);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_upgrade),
        cmocka_unit_test(test_http_inside),
        cmocka_unit_test(test_late_answer),
        cmocka_unit_test(test_early_bytes),
        cmocka_unit_test(test_answer_in_pieces),
        cmocka_unit_test(test_without_credential),
        cmocka_unit_test(test_address_limit),
        cmocka_unit_test(test_conn_limit),
        cmocka_unit_test(test_queue),
        cmocka_unit_test(test_drain),
        cmocka_unit_test(test_close),
    };
    return short_send_run("plain_upgrade", tests, TEST_ROWS(tests));
}
