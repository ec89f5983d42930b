/* SPDX-License-Identifier: Apache-2.0 */
/* The plain port: a worker of its own, and its limits. */
#include "plain_fixture.h"
#include "short_send.h"

#define HTTP_HELLO "hello"

/* The fixture's stream says everything back, in pieces maybe. */
static void expect_hello(int fd) {
    char buf[sizeof(HTTP_HELLO)] = "";
    for (size_t len = 0, n = 1; len < strlen(HTTP_HELLO) && n > 0; len += n) {
        n = client_recv_raw(fd, (uint8_t *)buf + len, strlen(HTTP_HELLO) - len);
    }
    assert_string_equal(buf, HTTP_HELLO);
}

static void expect_echo(int fd) {
    client_send_raw(fd, SPAN_LIT(HTTP_HELLO));
    expect_hello(fd);
}

static uint64_t plain_conn_count(struct fixture *f) {
    static struct rpc_stats stats; /* Too large for the stack. */
    rpc_server_stats(f->server, &stats);
    return stats.plain_conn_count;
}

/* ---- Things done on the plain worker ---- */

static void age_conns(struct rpc_worker *w) {
    w->server->plain.evict_at_ms = 0;
    for (struct net_conn *conn = w->io->conns; conn != NULL; conn = conn->next) {
        conn->read_at_ms -= 60000;
    }
}

static void pause_conns(struct rpc_worker *w) {
    for (struct net_conn *conn = w->io->conns; conn != NULL; conn = conn->next) {
        net_conn_pause(conn);
    }
}

static void resume_conns(struct rpc_worker *w) {
    for (struct net_conn *conn = w->io->conns; conn != NULL; conn = conn->next) {
        net_conn_resume(conn);
    }
}

/* ---- The tests ---- */

static void test_serves(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    fixture_start(f, (struct rpc_server_cfg){ .worker_count = 2 });
    assert_int_equal(rpc_server_plain_worker(f->server), 2);
    int fd = plain_open(f);
    expect_echo(fd);
    assert_int_equal(plain_conn_count(f), 1);
    static struct rpc_stats stats; /* Too large for the stack. */
    rpc_server_stats(f->server, &stats);
    assert_int_equal(stats.conn_count, 0);
    assert_int_equal(stats.read_bytes, strlen(HTTP_HELLO));
    (void)close(fd);
    fixture_stop(f);
}

/* It needs no TLS credential, and listens once. */
static void test_before_tls(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    memset(f, 0, sizeof(*f));
    struct rpc_server_cfg cfg = { .host = "127.0.0.1",
                                  .plain_host = "127.0.0.1",
                                  .worker_count = 1,
                                  .worker_init = fixture_worker,
                                  .ctx = f };
    struct status why;
    assert_ok(rpc_server_init(&f->server, &cfg));
    assert_ok(rpc_server_start(f->server));
    assert_ok(rpc_server_listen_plain(f->server, &why));
    int fd = plain_open(f);
    expect_echo(fd);
    (void)close(fd);
    rpc_server_close(&f->server);
}

static void test_bad_address(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    struct rpc_server_cfg cfg = { .host = "127.0.0.1",
                                  .plain_host = "nowhere",
                                  .worker_count = 1,
                                  .worker_init = fixture_worker,
                                  .ctx = f };
    struct status why;
    assert_ok(rpc_server_init(&f->server, &cfg));
    assert_err(rpc_server_listen_plain(f->server, &why), BAD_CONFIG);
    assert_non_null(strstr(why.text, "nowhere"));
    rpc_server_close(&f->server); /* Its threads never ran. */
    char host[HOST_BYTES + 1];
    memset(host, '1', sizeof(host));
    host[HOST_BYTES] = '\0';
    cfg.plain_host = host;
    assert_err(rpc_server_init(&f->server, &cfg), BAD_CONFIG);
}

static const struct net_conn_ops *refuse_all(void *ctx, struct net_conn *conn) {
    (void)ctx;
    (void)conn;
    return NULL;
}

static void test_refused(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    fixture_plain_accept = refuse_all;
    fixture_start(f, (struct rpc_server_cfg){ 0 });
    int fd = plain_open(f);
    uint8_t byte = 0;
    assert_int_equal(client_recv_raw(fd, &byte, 1), 0);
    (void)close(fd);
    fixture_stop(f);
    fixture_plain_accept = NULL;
}

/* As many as the TLS port. A further one is closed, unless another has been idle for a while. */
static void test_conn_count(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    fixture_start(f, (struct rpc_server_cfg){ .conn_count_max = 4 });
    int fds[6];
    for (size_t i = 0; i < 4; i++) {
        fds[i] = plain_open(f);
        expect_echo(fds[i]);
    }
    fds[4] = plain_open(f);
    uint8_t buf[8];
    assert_int_equal(client_recv_raw(fds[4], buf, 1), 0);
    assert_int_equal(plain_conn_count(f), 4);
    on_plain_worker(f, age_conns);
    fds[5] = plain_open(f);
    expect_echo(fds[5]);
    assert_int_equal(client_recv_raw(fds[3], buf, 1), 0);
    expect_echo(fds[0]);
    for (size_t i = 0; i < 6; i++) {
        (void)close(fds[i]);
    }
    fixture_stop(f);
}

static void on_drained(void *ctx) {
    (void)sem_post(&((struct fixture *)ctx)->drained);
}

/* Who is being answered holds up the end; who is idle does not, and is served meanwhile. */
static void test_drain(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    fixture_start(f, (struct rpc_server_cfg){ 0 });
    int busy = plain_open(f);
    expect_echo(busy);
    on_plain_worker(f, pause_conns);
    rpc_server_drain(f->server, 60000, on_drained, f);
    int late = plain_open(f);
    expect_echo(late);
    assert_int_equal(sem_trywait(&f->drained), -1);
    on_plain_worker(f, resume_conns);
    assert_int_equal(sem_wait(&f->drained), 0);
    expect_echo(busy);
    expect_echo(late);
    (void)close(busy);
    (void)close(late);
    fixture_stop(f);
}

static void test_drain_timeout(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    fixture_start(f, (struct rpc_server_cfg){ 0 });
    int busy = plain_open(f);
    expect_echo(busy);
    on_plain_worker(f, pause_conns);
    rpc_server_drain(f->server, 20, on_drained, f);
    assert_int_equal(sem_wait(&f->drained), 0);
    (void)close(busy);
    fixture_stop(f);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_serves),        cmocka_unit_test(test_before_tls),
        cmocka_unit_test(test_bad_address),   cmocka_unit_test(test_refused),
        cmocka_unit_test(test_conn_count),    cmocka_unit_test(test_drain),
        cmocka_unit_test(test_drain_timeout),
    };
    return short_send_run("plain_port", tests, TEST_ROWS(tests));
}
