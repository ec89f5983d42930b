/* SPDX-License-Identifier: Apache-2.0 */
/* Who ends TLS, and the way through a web server: every step, cut at every byte, both ways. */
#include <sys/socket.h>
#include <unistd.h>

#include "net/upgrade.h"
#include "short_send.h"
#include "test_peers.h"
#include "web_server.h"

#define SWITCHED \
    "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: novakms\r\n\r\n"
#define REQUEST                                    \
    "GET /novakms HTTP/1.1\r\nHost: a.example\r\n" \
    "Connection: Upgrade\r\nUpgrade: novakms\r\n\r\n"

static const struct net_target target = { .host = "a.example", .port = 443, .is_url = true };

struct world {
    struct web_server *web;
    struct net_upgrade *upgrade;
    int fds[2]; /* The client's, the web server's. */
    struct rc rc;
    struct status why;
    char request[512];
    size_t request_len;
    size_t sent_len; /* To the client. */
};

static void connect_world(struct world *w) {
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, w->fds), 0);
    assert_ok(net_upgrade_init(&w->upgrade, &target));
    w->rc = ERR(AGAIN);
    w->why = (struct status){ .code = STATUS_OK };
    w->request_len = 0;
    w->sent_len = 0;
    web_accept(w->web);
}

static void disconnect_world(struct world *w) {
    net_upgrade_close(&w->upgrade);
    net_upgrade_close(&w->upgrade); /* Twice is allowed. */
    (void)close(w->fds[0]);
    (void)close(w->fds[1]);
}

/* Steps until there is nothing to read, or it is over. */
static void step(struct world *w) {
    for (size_t idle_count = 0; w->rc.err == E_AGAIN && idle_count < 4; idle_count++) {
        uint8_t byte = 0;
        bool has_input = recv(w->fds[0], &byte, 1, MSG_PEEK) >= 0;
        if (has_input || net_upgrade_wants_to_write(w->upgrade)) {
            idle_count = 0;
        }
        w->rc = net_upgrade_step(w->upgrade, w->fds[0], &w->why);
    }
}

/* What the client wrote goes to the web server, who goes on. */
static void serve(struct world *w) {
    uint8_t bytes[4096];
    ssize_t n = 0;
    while ((n = read(w->fds[1], bytes, sizeof(bytes))) > 0) {
        web_push(&w->web->in, bytes, (size_t)n);
    }
    w->request_len +=
        web_read(w->web, w->request + w->request_len, sizeof(w->request) - 1 - w->request_len);
    w->request[w->request_len] = '\0';
}

/* Hands on at most `bytes_max` of what the web server has sent, `chunk` at a time. */
static void hand_on(struct world *w, size_t chunk, size_t bytes_max) {
    uint8_t bytes[4096];
    while (w->rc.err == E_AGAIN && w->web->out.len > 0 && w->sent_len < bytes_max) {
        size_t want = chunk < bytes_max - w->sent_len ? chunk : bytes_max - w->sent_len;
        size_t n = web_pull(&w->web->out, bytes, want < sizeof(bytes) ? want : sizeof(bytes));
        assert_int_equal(write(w->fds[1], bytes, n), (ssize_t)n);
        w->sent_len += n;
        step(w);
    }
}

/* Until the whole request is there; false when the client had only bytes_max and waits for more. */
static bool shake(struct world *w, size_t chunk, size_t bytes_max) {
    while (strstr(w->request, "\r\n\r\n") == NULL || w->request_len == 0) {
        step(w);
        serve(w);
        if (w->request_len == 0 && w->web->out.len > 0 && w->sent_len >= bytes_max) {
            return false;
        }
        hand_on(w, chunk, bytes_max);
        assert_err_equal(w->rc, E_AGAIN);
    }
    assert_string_equal(w->request, REQUEST);
    return true;
}

static void answer(struct world *w, const char *text, size_t len) {
    web_say(w->web, text, len);
    hand_on(w, SIZE_MAX, SIZE_MAX);
}

static void hang_up(struct world *w) {
    (void)shutdown(w->fds[1], SHUT_WR);
    step(w);
}

/* After the upgrade the session carries bytes, both ways, from the first on. */
static void assert_carries(struct world *w) {
    struct tls *tls = net_upgrade_take(w->upgrade);
    uint8_t bytes[1024];
    char text[8] = { 0 };
    size_t len = 0;
    struct tls_io io = { .out = { bytes, 0, sizeof(bytes) } };
    assert_non_null(tls);
    assert_null(tls_peer(tls));
    assert_ok(tls_write(tls, &io, SPAN_LIT("hello"), &len));
    web_push(&w->web->in, bytes, io.out.len);
    assert_int_equal(web_read(w->web, text, sizeof(text)), 5);
    assert_string_equal(text, "hello");
    web_say(w->web, "yes", 3);
    io = (struct tls_io){ .in = { bytes, web_pull(&w->web->out, bytes, sizeof(bytes)) } };
    assert_ok(tls_read(tls, &io, (uint8_t *)text, sizeof(text), &len));
    assert_int_equal(len, 3);
    assert_memory_equal(text, "yes", 3);
    tls_close(&tls);
}

static void test_carrier(void **state) {
    const size_t chunks[] = { SIZE_MAX, 1, 2, 7, 1000 };
    struct world w = { .web = *state };
    for (size_t i = 0; i < TEST_ROWS(chunks); i++) {
        connect_world(&w);
        assert_true(shake(&w, chunks[i], SIZE_MAX));
        answer(&w, SWITCHED, strlen(SWITCHED));
        assert_ok(w.rc);
        assert_carries(&w);
        disconnect_world(&w);
    }
}

/* The socket takes a few bytes, or none. */
static void test_short_writes(void **state) {
    struct world w = { .web = *state };
    for (short_send_bytes_max = 1; short_send_bytes_max < 600;
         short_send_bytes_max = 3 * short_send_bytes_max + 1) {
        connect_world(&w);
        assert_true(shake(&w, SIZE_MAX, SIZE_MAX));
        answer(&w, SWITCHED, strlen(SWITCHED));
        assert_ok(w.rc);
        assert_carries(&w);
        disconnect_world(&w);
    }
    short_send_bytes_max = 0;
}

/* The answer is cut after each of its bytes: the rest comes in another record, or never. */
static void test_cut_answer(void **state) {
    struct world w = { .web = *state };
    for (size_t i = 1; i < strlen(SWITCHED); i++) {
        connect_world(&w);
        assert_true(shake(&w, SIZE_MAX, SIZE_MAX));
        answer(&w, SWITCHED, i);
        assert_err_equal(w.rc, E_AGAIN);
        if (i % 2 == 0) {
            answer(&w, &SWITCHED[i], strlen(SWITCHED) - i);
            assert_ok(w.rc);
        } else {
            hang_up(&w);
            assert_err_equal(w.rc, E_CLOSED);
            assert_string_equal(w.why.text, "closed the connection without responding");
        }
        disconnect_world(&w);
    }
}

/* The same within the handshake. */
static void test_lost_handshake(void **state) {
    struct world w = { .web = *state };
    bool is_whole = false;
    size_t count = 0;
    for (size_t bytes = 0; !is_whole; bytes += 331) {
        connect_world(&w);
        is_whole = shake(&w, SIZE_MAX, bytes);
        if (!is_whole) {
            hang_up(&w);
            assert_err_equal(w.rc, E_CLOSED);
            assert_true(w.why.text[0] != '\0');
            count++;
        }
        disconnect_world(&w);
    }
    assert_true(count > WEB_NAMES_BYTES / 331);
}

static struct answer_row {
    const char *name;
    const char *text;
    enum err want;
    const char *why;
} answer_rows[] = {
    { "smuggles_after", SWITCHED "x", E_MALFORMED, "sent something before the node could" },
    { "smuggles_before", "x" SWITCHED, E_MALFORMED, "does not answer in HTTP" },
    { "another_answer_before", "HTTP/1.1 100 Continue\r\n\r\n" SWITCHED, E_DENIED, "answers 100" },
    { "old_node", "HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n", E_DENIED,
      "answers 404: there is no node behind it, or one of a version that cannot be reached through "
      "it" },
    { "page", "HTTP/1.1 200 OK\r\n\r\n<html>", E_DENIED,
      "answers 200 with a page: there is no node behind it" },
    { "redirect", "HTTP/1.1 308 Permanent Redirect\r\nLocation: /\r\n\r\n", E_DENIED,
      "answers 308: a redirect, which a node never sends" },
    { "bad_gateway", "HTTP/1.1 502 Bad Gateway\r\n\r\n", E_DENIED,
      "answers 502: it cannot reach the node behind it" },
    { "busy", "HTTP/1.1 503 Service Unavailable\r\n\r\n", E_DENIED,
      "answers 503: the node behind it is not ready, or takes no more connections" },
    { "forbidden", "HTTP/1.1 403 Forbidden\r\n\r\n", E_DENIED, "answers 403" },
    { "no_http", "SSH-2.0-x\r\n\r\n", E_MALFORMED, "does not answer in HTTP" },
};

static void test_answer(void **state) {
    const struct answer_row *row = *state;
    struct world w = { .web = web_open() };
    connect_world(&w);
    assert_true(shake(&w, SIZE_MAX, SIZE_MAX));
    answer(&w, row->text, strlen(row->text));
    assert_string_equal(err_name(w.rc.err), err_name(row->want));
    assert_string_equal(w.why.text, row->why);
    disconnect_world(&w);
    web_close(&w.web);
}

/* In a record of its own, which came with the answer's. */
static void test_smuggled_record(void **state) {
    struct world w = { .web = *state };
    connect_world(&w);
    assert_true(shake(&w, SIZE_MAX, SIZE_MAX));
    web_say(w.web, SWITCHED, strlen(SWITCHED));
    answer(&w, "x", 1);
    assert_err_equal(w.rc, E_MALFORMED);
    assert_string_equal(w.why.text, "sent something before the node could");
    disconnect_world(&w);
}

static void test_giant_answer(void **state) {
    static char giant[9000];
    struct world w = { .web = *state };
    memset(giant, 'a', sizeof(giant));
    memcpy(giant, "HTTP/1.1 101 ", 13);
    connect_world(&w);
    assert_true(shake(&w, SIZE_MAX, SIZE_MAX));
    answer(&w, giant, sizeof(giant));
    assert_err_equal(w.rc, E_TOO_BIG);
    disconnect_world(&w);
}

static void test_no_tls(void **state) {
    struct world w = { .web = *state };
    connect_world(&w);
    step(&w);
    web_push(&w.web->out, "HTTP/1.1 400 Bad Request\r\n\r\n", 28);
    hand_on(&w, SIZE_MAX, SIZE_MAX);
    assert_err_equal(w.rc, E_MALFORMED);
    assert_string_equal(w.why.text,
                        "is not understood: the peer does not speak TLS, or not on this port");
    disconnect_world(&w);
}

/* A node's certificate, good or bad, is never a reason to ask for a carrier. */
static void test_node(void **state) {
    const uint64_t chain_ids[] = { TEST_CHAIN_ID, 1 };
    struct world w = { .web = *state };
    for (size_t i = 0; i < TEST_ROWS(chain_ids); i++) {
        struct identity_credential *credential = test_credential(1, chain_ids[i], -1);
        struct tls_config *config = test_server_config(credential);
        struct tls *node = NULL;
        uint8_t in[4096];
        uint8_t out[4096];
        struct rc rc = ERR(AGAIN);
        assert_ok(tls_server_init(&node, config));
        connect_world(&w);
        while (w.rc.err == E_AGAIN) {
            step(&w);
            ssize_t n = read(w.fds[1], in, sizeof(in));
            struct tls_io io = { .in = { in, n > 0 ? (size_t)n : 0 },
                                 .out = { out, 0, sizeof(out) } };
            if (rc.err == E_AGAIN) {
                rc = tls_handshake(node, &io);
                web_push(&w.web->out, out, io.out.len);
            }
            hand_on(&w, SIZE_MAX, SIZE_MAX);
        }
        assert_ok(w.rc);
        assert_null(net_upgrade_take(w.upgrade));
        assert_false(tls_peer_has_certificate(node));
        disconnect_world(&w);
        tls_close(&node);
        tls_config_close(&config);
        identity_credential_close(&credential);
    }
}

static int open_web(void **state) {
    *state = web_open();
    return 0;
}

static int close_web(void **state) {
    struct web_server *web = *state;
    web_close(&web);
    return 0;
}

#define WITH_WEB(test) cmocka_unit_test_setup_teardown(test, open_web, close_web)

int main(void) {
    struct CMUnitTest tests[32] = {
        WITH_WEB(test_carrier),         WITH_WEB(test_short_writes),
        WITH_WEB(test_cut_answer),      WITH_WEB(test_lost_handshake),
        WITH_WEB(test_smuggled_record), WITH_WEB(test_giant_answer),
        WITH_WEB(test_no_tls),          WITH_WEB(test_node),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_answer, answer_rows);
    return _cmocka_run_group_tests("upgrade", tests, count, NULL, NULL);
}
