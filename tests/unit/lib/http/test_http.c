/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <stdlib.h>

#include "http/reading.h"
#include "http_world.h"
#include "test.h"

#define HOST "Host: a\r\n"
#define GET(path, fields) "GET " path " HTTP/1.1\r\n" HOST fields "\r\n"
#define POST(fields, body) "POST /echo HTTP/1.1\r\n" HOST fields "\r\n" body
#define CHUNKED "Transfer-Encoding: chunked\r\n"
#define UPGRADE "Connection: Upgrade\r\nUpgrade: novakms\r\n"

/* Feeds text in two pieces, each a heap copy of its exact size. */
static void feed_cut(struct http_world *world, struct span text, size_t cut) {
    const struct span pieces[] = { { text.ptr, cut }, { text.ptr + cut, text.len - cut } };
    for (size_t i = 0; i < 2; i++) {
        uint8_t *piece = test_dup((const char *)pieces[i].ptr, pieces[i].len);
        size_t taken = world_take(world, (struct span){ piece, pieces[i].len });
        assert_int_equal(taken, pieces[i].len);
        free(piece);
    }
}

static void feed(struct http_world *world, const char *text) {
    feed_cut(world, span_str(text), 0);
}

static void feed_bytewise(struct http_world *world, const char *text) {
    for (size_t i = 0; text[i] != '\0'; i++) {
        feed_cut(world, (struct span){ (const uint8_t *)text + i, 1 }, 0);
    }
}

/* What was answered so far, as a string. */
static const char *answers(struct http_world *world) {
    http_text_append(&world->out, (struct span){ (const uint8_t *)"", 1 });
    world->out.len--;
    return (const char *)world->out.ptr;
}

static size_t count_of(const char *text, const char *what) {
    size_t count = 0;
    for (const char *at = strstr(text, what); at != NULL; at = strstr(at + 1, what)) {
        count++;
    }
    return count;
}

struct request_row {
    const char *name;
    const char *request;
    unsigned code; /* 0: no answer yet. */
    bool finished;
    const char *want; /* Somewhere in the answer; may be NULL. */
};

static struct request_row request_rows[] = {
    { "get", GET("/page", ""), 200, false, "\r\n\r\n/page" },
    { "head", "HEAD /page HTTP/1.1\r\n" HOST "\r\n", 200, false, "Content-Length: 5\r\n" },
    { "http_1_0", "GET /page HTTP/1.0\r\n\r\n", 200, true, NULL },
    { "http_1_0_keep_alive", "GET /page HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", 200, false,
      NULL },
    { "connection_close", GET("/page", "Connection: close\r\n"), 200, true, NULL },
    { "connection_close_in_a_list", GET("/page", "Connection: te, close\r\n"), 200, true, NULL },
    { "query", GET("/page?a=b", ""), 200, false, "\r\n\r\n/page" },
    { "absolute_target", GET("http://x:1/page?a", ""), 200, false, "\r\n\r\n/page" },
    { "absolute_target_without_path", GET("HTTPS://x", ""), 404, false, NULL },
    { "leading_empty_lines", "\r\n\r\n" GET("/page", ""), 200, false, NULL },
    { "length_zero", GET("/page", "Content-Length: 0\r\n"), 200, false, NULL },
    { "unfinished", "GET /page HTTP/1.1\r\nHost:", 0, false, NULL },
    { "empty_host", "GET /page HTTP/1.1\r\nHost:\r\n\r\n", 200, false, NULL },
    { "bytes_of_other_alphabets", GET("/page", "X: \xc3\xbc\r\n"), 200, false, NULL },

    { "below_a_tree", GET("/tree/a%2Fb/c", ""), 200, false, "\r\n\r\n/tree/a%2Fb/c" },
    { "the_longest_route_counts", GET("/tree/own", ""), 405, false, "Allow: POST\r\n" },
    { "not_found", GET("/", ""), 404, false, NULL },
    { "prefix_of_a_path", GET("/pages", ""), 404, false, NULL },
    { "tree_without_slash", GET("/tree", ""), 404, false, NULL },
    { "dot_segments", GET("/x/../page", ""), 404, false, NULL },
    { "plain_only", GET("/plain", ""), 200, false, NULL },
    { "not_allowed", "POST /page HTTP/1.1\r\n" HOST "\r\n", 405, false, "Allow: GET, HEAD\r\n" },
    { "verbs_of_two_routes", GET("/echo", ""), 405, false, "Allow: POST, PUT, DELETE\r\n" },
    { "second_route_of_a_path", "DELETE /echo HTTP/1.1\r\n" HOST "\r\n", 200, false, NULL },
    { "patch", "PATCH /echo HTTP/1.1\r\n" HOST "\r\n", 405, false, NULL },
    { "options_of_all", "OPTIONS * HTTP/1.1\r\n" HOST "\r\n", 400, false, NULL },
    { "connect", "CONNECT a:1 HTTP/1.1\r\n" HOST "\r\n", 400, true, NULL },

    { "body", POST("Content-Length: 3\r\n", "abc"), 200, false, "\r\n\r\nabc" },
    { "body_unfinished", POST("Content-Length: 3\r\n", "ab"), 0, false, NULL },
    { "body_empty", POST("", ""), 200, false, "Content-Length: 0\r\n" },
    { "chunks", POST(CHUNKED, "2\r\nab\r\n00a\r\n0123456789\r\n0\r\n\r\n"), 200, false,
      "\r\n\r\nab0123456789" },
    { "chunks_in_capitals", POST("TRANSFER-ENCODING: Chunked\r\n", "1\r\na\r\n0\r\n\r\n"), 200,
      false, "\r\n\r\na" },
    { "tabs_around_length", POST("Content-Length:\t3\t \t\r\n", "abc"), 200, false, "\r\n\r\nabc" },
    { "tab_after_chunked", POST("Transfer-Encoding: chunked\t\r\n", "1\r\na\r\n0\r\n\r\n"), 200,
      false, "\r\n\r\na" },
    { "tab_after_close", GET("/page", "Connection: close\t\r\n"), 200, true, NULL },
    { "no_chunks", POST(CHUNKED, "0\r\n\r\n"), 200, false, "Content-Length: 0\r\n" },
    { "chunk_extension", POST(CHUNKED, "1;a=b\r\na\r\n0;c\r\n\r\n"), 200, false, "\r\n\r\na" },
    { "trailer", POST(CHUNKED, "1\r\na\r\n0\r\nContent-Type: x\r\nX: y\r\n\r\n"), 200, false,
      "\r\n\r\na" },
    { "body_like_a_request", POST("Content-Length: 27\r\n", "GET /page HTTP/1.1\r\nHost:\r\n"), 200,
      false, "\r\n\r\nGET" },
    { "continue", POST("Expect: 100-Continue\r\nContent-Length: 1\r\n", "a"), 100, false,
      "HTTP/1.1 200 OK\r\n" },
    { "continue_with_1_0",
      "POST /echo HTTP/1.0\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\na", 200, true,
      NULL },
    { "continue_without_body", POST("Expect: 100-continue\r\n", ""), 200, false, NULL },
    { "continue_of_nothing",
      "POST /none HTTP/1.1\r\n" HOST "Expect: 100-continue\r\nContent-Length: 1\r\n\r\na", 404,
      true, NULL },
    { "continue_of_too_much", POST("Expect: 100-continue\r\nContent-Length: 65\r\n", ""), 413, true,
      NULL },
    { "other_expectation", POST("Expect: rain\r\n", ""), 417, true, NULL },

    { "body_unwanted", GET("/page", "Content-Length: 2\r\n") "ab", 413, true, NULL },
    { "body_too_large_for_an_old_client",
      "POST /plain HTTP/1.1\r\n" HOST "Content-Length: 2\r\n\r\nab", 413, true,
      "\r\n\r\nFailed to buffer the request body: length limit exceeded" },
    { "chunks_unwanted", GET("/page", CHUNKED) "1\r\na\r\n0\r\n\r\n", 413, true, NULL },
    { "body_to_nowhere", "POST /none HTTP/1.1\r\n" HOST "Content-Length: 2\r\n\r\nab", 404, true,
      NULL },
    { "body_to_nowhere_comes_first", "POST /none HTTP/1.1\r\n" HOST "Content-Length: 2\r\n\r\na", 0,
      false, NULL },
    { "more_than_is_ever_read", POST("Content-Length: 8388609\r\n", ""), 413, true, NULL },
    { "chunk_more_than_is_ever_read", POST(CHUNKED, "800001\r\n"), 413, true, NULL },

    { "length_and_chunked", POST("Content-Length: 3\r\n" CHUNKED, "0\r\n\r\n"), 400, true, NULL },
    { "chunked_and_length", POST(CHUNKED "Content-Length: 3\r\n", "0\r\n\r\n"), 400, true, NULL },
    { "two_lengths", POST("Content-Length: 0\r\nContent-Length: 1\r\n", "a"), 400, true, NULL },
    { "one_length_twice", POST("Content-Length: 1\r\nContent-Length: 1\r\n", "a"), 400, true,
      NULL },
    { "list_of_lengths", POST("Content-Length: 1, 1\r\n", "a"), 400, true, NULL },
    { "negative_length", POST("Content-Length: -1\r\n", "a"), 400, true, NULL },
    { "positive_length", POST("Content-Length: +1\r\n", "a"), 400, true, NULL },
    { "hex_length", POST("Content-Length: 0x1\r\n", "a"), 400, true, NULL },
    { "tab_in_length", POST("Content-Length: 0\t1\r\n", "a"), 400, true, NULL },
    { "no_length", POST("Content-Length:\r\n", "a"), 400, true, NULL },
    { "huge_length", POST("Content-Length: 99999999999999999999\r\n", "a"), 400, true, NULL },
    { "length_that_wraps", POST("Content-Length: 18446744073709551617\r\n", "a"), 400, true, NULL },
    { "unknown_coding", POST("Transfer-Encoding: gzip\r\n", "a"), 501, true, NULL },
    { "coding_before_chunked", POST("Transfer-Encoding: gzip, chunked\r\n", "a"), 501, true, NULL },
    { "coding_after_chunked", POST("Transfer-Encoding: chunked, identity\r\n", "a"), 501, true,
      NULL },
    { "chunked_twice", POST(CHUNKED CHUNKED, "0\r\n\r\n"), 400, true, NULL },
    { "chunked_in_quotes", POST("Transfer-Encoding: \"chunked\"\r\n", "a"), 501, true, NULL },
    { "empty_coding", POST("Transfer-Encoding:\r\n", "a"), 501, true, NULL },
    { "chunked_with_1_0", "POST /echo HTTP/1.0\r\n" CHUNKED "\r\n0\r\n\r\n", 400, true, NULL },

    { "folded_field", GET("/page", "X: a\r\n b\r\n"), 400, true, "continued" },
    { "folded_with_tab", GET("/page", "X: a\r\n\tb\r\n"), 400, true, "continued" },
    { "folded_first_field", "GET /page HTTP/1.1\r\n X: a\r\n" HOST "\r\n", 400, true, "continued" },
    { "space_before_colon", GET("/page", "Content-Length : 0\r\n"), 400, true, "colon" },
    { "tab_before_colon", GET("/page", "X\t: 0\r\n"), 400, true, "colon" },
    { "no_colon", GET("/page", "X\r\n"), 400, true, NULL },
    { "no_name", GET("/page", ": a\r\n"), 400, true, "name" },
    { "bad_name", GET("/page", "X(y): a\r\n"), 400, true, NULL },
    { "bare_lf", "GET /page HTTP/1.1\nHost: a\n\n", 400, true, "LF" },
    { "bare_lf_in_value", GET("/page", "X: a\nContent-Length: 5\r\n"), 400, true, "LF" },
    { "bare_lf_at_the_end", "GET /page HTTP/1.1\r\n" HOST "\n", 400, true, "LF" },
    { "bare_cr_in_value", GET("/page", "X: a\rContent-Length: 5\r\n"), 400, true, "CR" },
    { "two_crs", GET("/page", "X: a\r\r\n"), 400, true, "CR" },
    { "bell_in_value", GET("/page", "X: \a\r\n"), 400, true, NULL },
    { "delete_in_value", GET("/page", "X: \x7f\r\n"), 400, true, NULL },
    { "two_spaces", "GET  /page HTTP/1.1\r\n" HOST "\r\n", 400, true, NULL },
    { "three_parts", "GET /page x HTTP/1.1\r\n" HOST "\r\n", 400, true, NULL },
    { "space_after_version", "GET /page HTTP/1.1 \r\n" HOST "\r\n", 400, true, NULL },
    { "tab_in_request_line", "GET\t/page HTTP/1.1\r\n" HOST "\r\n", 400, true, NULL },
    { "eighth_bit_in_target", "GET /p\xe4ge HTTP/1.1\r\n" HOST "\r\n", 400, true, NULL },
    { "fragment", GET("/page#x", ""), 400, false, NULL },

    { "chunk_bare_lf", POST(CHUNKED, "1\na\r\n0\r\n\r\n"), 400, true, "LF" },
    { "chunk_data_bare_lf", POST(CHUNKED, "1\r\na\n0\r\n\r\n"), 400, true, "LF" },
    { "chunk_data_too_long", POST(CHUNKED, "1\r\nab\r\n0\r\n\r\n"), 400, true, "chunks" },
    { "chunk_extension_bare_lf", POST(CHUNKED, "1;a\nb\r\na\r\n0\r\n\r\n"), 400, true, "LF" },
    { "chunk_extension_bare_cr", POST(CHUNKED, "1;a\rb\r\na\r\n0\r\n\r\n"), 400, true, "CR" },
    { "chunk_with_space", POST(CHUNKED, "1 \r\na\r\n0\r\n\r\n"), 400, true, "chunks" },
    { "chunk_with_0x", POST(CHUNKED, "0x1\r\na\r\n0\r\n\r\n"), 400, true, "chunks" },
    { "chunk_without_size", POST(CHUNKED, "\r\na\r\n0\r\n\r\n"), 400, true, "chunks" },
    { "chunk_of_64_bits", POST(CHUNKED, "ffffffffffffffff\r\n"), 413, true, NULL },
    { "chunk_that_wraps", POST(CHUNKED, "10000000000000001\r\na\r\n0\r\n\r\n"), 400, true, NULL },
    { "trailer_folded", POST(CHUNKED, "0\r\nX: a\r\n b\r\n\r\n"), 400, true, "continued" },

    { "no_host", "GET /page HTTP/1.1\r\n\r\n", 400, true, "Host" },
    { "two_hosts", GET("/page", HOST), 400, true, "Host" },
    { "not_host", "GET /page HTTP/1.1\r\nHosts: a\r\n\r\n", 400, true, "Host" },
    { "http_2_0", "GET /page HTTP/2.0\r\n" HOST "\r\n", 505, true, NULL },
    { "http_1_2", "GET /page HTTP/1.2\r\n" HOST "\r\n", 505, true, NULL },
    { "http_2_preface", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 505, true, NULL },
    { "http_0_9", "GET /page\r\n\r\n", 505, true, NULL },
    { "bad_version", "GET /page HTTP/x\r\n\r\n", 505, true, NULL },
    { "unknown_method", "FETCH /page HTTP/1.1\r\n" HOST "\r\n", 400, true, NULL },
    { "other_protocol", "DESCRIBE /page RTSP/1.0\r\n\r\n", 505, true, NULL },
    { "tls_hello", "\x16\x03\x01\x02", 400, true, NULL },

    { "upgrade", GET("/novakms", UPGRADE), 101, true, "Upgrade: novakms\r\n" },
    { "upgrade_in_capitals", GET("/novakms?x", "CONNECTION: x, UPGRADE\r\nUPGRADE: NovaKMS\r\n"),
      101, true, NULL },
    { "upgrade_not_asked_for", GET("/novakms", ""), 404, false, NULL },
    { "upgrade_of_the_end_only", GET("/novakms", "Upgrade: novakms\r\n"), 404, false, NULL },
    { "upgrade_without_protocol", GET("/novakms", "Connection: Upgrade\r\n"), 404, false, NULL },
    { "upgrade_to_another", GET("/novakms", "Connection: Upgrade\r\nUpgrade: h2c\r\n"), 404, true,
      NULL },
    { "upgrade_to_two", GET("/novakms", "Connection: Upgrade\r\nUpgrade: novakms, h2c\r\n"), 404,
      true, NULL },
    { "upgrade_elsewhere", GET("/page", UPGRADE) "zzz", 200, true, NULL },
    { "upgrade_by_post", "POST /novakms HTTP/1.1\r\n" HOST UPGRADE "\r\n", 404, true, NULL },
    { "upgrade_with_1_0", "GET /novakms HTTP/1.0\r\n" UPGRADE "\r\n", 404, true, NULL },
    { "upgrade_with_body", GET("/novakms", UPGRADE "Content-Length: 1\r\n") "a", 404, true, NULL },
    { "upgrade_with_chunks", GET("/novakms", UPGRADE CHUNKED) "0\r\n\r\n", 404, true, NULL },
};

static void check_answer(struct http_world *world, const struct request_row *row) {
    const char *text = answers(world);
    char status[32] = "";
    if (row->code != 0) {
        assert_true(snprintf(status, sizeof(status), "HTTP/1.1 %u ", row->code) > 0);
    }
    assert_int_equal(strncmp(text, status, strlen(status)), 0);
    assert_int_equal(count_of(text, "HTTP/1.1 "), row->code == 0 ? 0 : row->code == 100 ? 2 : 1);
    assert_int_equal(http_state(world->http) == HTTP_FINISHED, row->finished);
    if (row->code >= 200) {
        assert_non_null(
            strstr(text, row->finished ? "Connection: close" : "Connection: keep-alive"));
    }
    if (row->want != NULL) {
        assert_non_null(strstr(text, row->want));
    }
}

static void test_request(void **state) {
    const struct request_row *row = *state;
    struct span request = span_str(row->request);
    struct http_world world;
    for (size_t cut = 0; cut < request.len; cut++) {
        world_open(&world, true);
        feed_cut(&world, request, cut);
        check_answer(&world, row);
        world_close(&world);
    }
    world_open(&world, true);
    feed_bytewise(&world, row->request);
    check_answer(&world, row);
    world_close(&world);
}

/* Versions of llhttp differ on these. Either the request is framed correctly, or the connection closes. */
static void test_requests_that_llhttp_may_refuse(void **state) {
    (void)state;
    static const char *const requests[] = {
        POST(CHUNKED, "1;a=\"b\\\"c\"\r\na\r\n0\r\n\r\n"),
        POST(CHUNKED, "1\r\na\r\n0\r\nContent-Length: 5\r\n\r\n"),
        "QUERY /page HTTP/1.1\r\n" HOST "\r\n",
    };
    for (size_t i = 0; i < TEST_ROWS(requests); i++) {
        struct http_world world;
        world_open(&world, true);
        feed(&world, requests[i]);
        feed(&world, GET("/tree/next", ""));
        const char *text = answers(&world);
        bool is_refused = span_has_prefix(span_str(text), SPAN_LIT("HTTP/1.1 400 "));
        assert_int_equal(http_state(world.http) == HTTP_FINISHED, is_refused);
        assert_int_equal(count_of(text, "HTTP/1.1 "), is_refused ? 1 : 2);
        assert_int_equal(count_of(text, "\r\n\r\n/tree/next"), is_refused ? 0 : 1);
        world_close(&world);
    }
}

/* There is no way into the node through the node. */
static void test_tls_port_has_less(void **state) {
    (void)state;
    struct http_world world;
    world_open(&world, false);
    feed(&world, GET("/plain", "") GET("/novakms", UPGRADE));
    assert_int_equal(count_of(answers(&world), "HTTP/1.1 404 "), 2);
    assert_false(world.is_upgraded);
    world_close(&world);
}

static void test_answer_bytes(void **state) {
    (void)state;
    struct http_world world;
    world_open(&world, true);
    feed(&world, GET("/page", ""));
    assert_string_equal(answers(&world), "HTTP/1.1 200 OK\r\n"
                                         "Date: Sun, 06 Nov 1994 08:49:37 GMT\r\n"
                                         "Content-Type: text/plain\r\n"
                                         "Content-Length: 5\r\n"
                                         "Cache-Control: no-store\r\n"
                                         "X-Content-Type-Options: nosniff\r\n"
                                         "Connection: keep-alive\r\n\r\n/page");
    world_close(&world);
}

static void test_head_has_no_body(void **state) {
    (void)state;
    struct http_world world;
    world_open(&world, true);
    feed(&world, "HEAD /page HTTP/1.1\r\n" HOST "\r\nHEAD /none HTTP/1.1\r\n" HOST "\r\n");
    assert_non_null(strstr(answers(&world), "\r\n\r\nHTTP/1.1 404"));
    assert_null(strstr(answers(&world), "error"));
    world_close(&world);
}

static void test_pipelined_requests_are_answered_in_order(void **state) {
    (void)state;
    static const char requests[] = GET("/page", "") GET("/none", "")
        POST("Content-Length: 2\r\n", "ab") POST(CHUNKED, "1\r\nc\r\n0\r\n\r\n")
            GET("/tree/", "Connection: close\r\n") GET("/never", "");
    for (size_t cut = 0; cut < sizeof(requests); cut++) {
        struct http_world world;
        world_open(&world, true);
        feed_cut(&world, (struct span){ (const uint8_t *)requests, sizeof(requests) - 1 }, cut);
        static const char *const wants[] = { "\r\n\r\n/page", " 404 ", "\r\n\r\nab", "\r\n\r\nc",
                                             "\r\n\r\n/tree/" };
        const char *at = answers(&world);
        for (size_t i = 0; i < sizeof(wants) / sizeof(wants[0]); i++) {
            at = strstr(at, wants[i]);
            assert_non_null(at);
        }
        assert_int_equal(count_of(answers(&world), "HTTP/1.1 "), 5);
        assert_int_equal(http_state(world.http), HTTP_FINISHED);
        world_close(&world);
    }
}

static bool is_from_peer(void *ctx, const struct http_request *request) {
    (void)ctx;
    return span_equal(request->address, SPAN_LIT("192.0.2.1"));
}

/* By the last of X-Forwarded-For, or by who has connected. */
static void test_doubted_requests_take_turns(void **state) {
    (void)state;
    const struct {
        const char *text;
        bool is_cheap;
    } rows[] = {
        { "GET /late HTTP/1.1\r\nHost: a\r\n\r\n", true },
        { "GET /late HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 192.0.2.1, 192.0.2.2\r\n\r\n", true },
        { "GET /late HTTP/1.1\r\nHost: a\r\nX-Forwarded-For: 192.0.2.2, 192.0.2.1\r\n\r\n", false },
    };
    for (size_t i = 0; i < TEST_ROWS(rows); i++) {
        struct http_world world;
        world_open(&world, true);
        world.site.is_over_auth_budget = is_from_peer;
        struct reader in = { (const uint8_t *)rows[i].text, strlen(rows[i].text) };
        http_input(world.http, &in);
        assert_int_equal(http_state(world.http), HTTP_READY);
        assert_int_equal(http_is_cheap(world.http), rows[i].is_cheap);
        world_close(&world);
    }
}

static void test_late_answer(void **state) {
    (void)state;
    struct http_world world;
    struct span requests = SPAN_LIT(GET("/late", "") GET("/page", ""));
    world_open(&world, true);
    size_t taken = world_take(&world, requests);
    assert_int_equal(taken, sizeof(GET("/late", "")) - 1); /* The next one waits. */
    assert_non_null(world.late);
    assert_int_equal(world.out.len, 0);
    world_answer(world.late, SPAN_LIT("at last"));
    assert_int_equal(world.answered_count, 1);
    assert_int_equal(http_state(world.http), HTTP_READING);
    assert_int_equal(
        world_take(&world, (struct span){ requests.ptr + taken, requests.len - taken }),
        requests.len - taken);
    const char *first = strstr(answers(&world), "at last");
    assert_non_null(first);
    assert_non_null(strstr(first, "\r\n\r\n/page"));
    world_close(&world);
    assert_int_equal(world.ended_count, 0);
}

static void test_late_answer_that_nobody_awaits(void **state) {
    (void)state;
    struct http_world world;
    world_open(&world, true);
    feed(&world, GET("/late", ""));
    assert_non_null(world.late);
    http_close(&world.http);
    assert_int_equal(world.ended_count, 1);
    assert_null(world.late);
    world_close(&world);
}

static void test_request_as_its_handler_sees_it(void **state) {
    (void)state;
    struct http_world world;
    struct span value = SPAN_EMPTY;
    world_open(&world, true);
    feed(&world, "POST /late?a=b?c HTTP/1.1\r\n" HOST "X-One: \t a b \r\nX-TWO: 1\r\nx-two: 2\r\n"
                 "X-Forwarded-For: 1.1.1.1\r\nX-Forwarded-For: 2.2.2.2 , 3.3.3.3\r\n"
                 "Content-Length: 2\r\n\r\nhi");
    const struct http_request *request = http_exchange_request(world.late);
    assert_int_equal(request->verb, HTTP_VERB_POST);
    assert_true(request->is_plain && request->has_query);
    assert_true(span_equal(request->path, SPAN_LIT("/late")));
    assert_true(span_equal(request->query, SPAN_LIT("a=b?c")));
    assert_true(span_equal(request->body, SPAN_LIT("hi")));
    assert_true(span_equal(request->address, SPAN_LIT("3.3.3.3")));
    assert_ok(http_exchange_field(world.late, "x-one", &value));
    assert_true(span_equal(value, SPAN_LIT("a b")));
    assert_err(http_exchange_field(world.late, "X-Two", &value), MALFORMED);
    assert_err(http_exchange_field(world.late, "X-On", &value), NOT_FOUND);
    assert_non_null(arena_take(http_exchange_arena(world.late), 100000));
    world_close(&world);
}

/* ---- Limits ---- */

static void check_limit(const char *request, unsigned code, bool finished) {
    struct http_world world;
    const struct request_row row = { .request = request, .code = code, .finished = finished };
    for (size_t cut = 0; cut <= strlen(request); cut += 1021) {
        world_open(&world, true);
        feed_cut(&world, span_str(request), cut);
        check_answer(&world, &row);
        world_close(&world);
    }
}

/* before, len times `fill`, after. */
static char *filled(const char *before, size_t len, char fill, const char *after) {
    char *text = calloc(1, strlen(before) + len + strlen(after) + 1);
    assert_non_null(text);
    memcpy(text, before, strlen(before));
    memset(text + strlen(before), fill, len);
    memcpy(text + strlen(before) + len, after, strlen(after));
    return text;
}

static void check_filled(const char *before, size_t len, const char *after, unsigned code) {
    char *text = filled(before, len, 'y', after);
    check_limit(text, code, code != 200);
    free(text);
}

static void test_head_at_its_limit(void **state) {
    (void)state;
    static const char start[] = "GET /page HTTP/1.1\r\n" HOST "X: ";
    size_t left = HTTP_HEAD_BYTES_MAX - (sizeof(start) - 1) - 4;
    check_filled(start, left, "\r\n\r\n", 200);
    check_filled(start, left + 1, "\r\n\r\n", 431);
}

static void test_target_at_its_limit(void **state) {
    (void)state;
    size_t left = HTTP_TARGET_BYTES_MAX - 6;
    check_filled("GET /page?", left, " HTTP/1.1\r\n" HOST "\r\n", 200);
    check_filled("GET /page?", left + 1, " HTTP/1.1\r\n" HOST "\r\n", 414);
}

static void test_body_at_its_limit(void **state) {
    (void)state;
    check_filled(POST("Content-Length: 64\r\n", ""), 64, "", 200);
    check_filled(POST("Content-Length: 65\r\n", ""), 65, "", 413);
    check_filled(POST(CHUNKED, "40\r\n"), 64, "\r\n0\r\n\r\n", 200);
    check_filled(POST(CHUNKED, "1\r\na\r\n40\r\n"), 64, "\r\n0\r\n\r\n", 413);
}

static void test_endless_empty_lines_are_refused(void **state) {
    (void)state;
    char *text = calloc(1, HTTP_HEAD_BYTES_MAX + 1);
    assert_non_null(text);
    for (size_t i = 0; i < HTTP_HEAD_BYTES_MAX; i++) {
        text[i] = i % 2 == 0 ? '\r' : '\n';
    }
    check_limit(text, 431, true);
    free(text);
}

/* Trailers without end, and extensions. */
static void test_framing_is_bounded(void **state) {
    (void)state;
    check_filled(POST(CHUNKED, "0\r\nX: "), HTTP_HEAD_BYTES_MAX, "", 400);
    check_filled(POST(CHUNKED, "1;"), HTTP_HEAD_BYTES_MAX, "", 400);
}

/* A large body in the smallest chunks is still one. */
static void test_small_chunks(void **state) {
    (void)state;
    struct http_world world;
    world_open(&world, true);
    world.site.routes[1].body_bytes_max = 10000;
    feed(&world, POST(CHUNKED, ""));
    for (unsigned i = 0; i < 10000; i++) {
        feed(&world, "1\r\nz\r\n");
    }
    feed(&world, "0\r\n\r\n");
    assert_non_null(strstr(answers(&world), "HTTP/1.1 200 OK"));
    assert_non_null(strstr(answers(&world), "Content-Length: 10000\r\n"));
    world_close(&world);
}

static void test_spent_budget(void **state) {
    (void)state;
    struct http_world world;
    world_open(&world, true);
    world.budget.bytes_max = 1024;
    feed(&world, GET("/page", ""));
    assert_non_null(strstr(answers(&world), "HTTP/1.1 200 "));
    feed(&world, POST("Content-Length: 3\r\n", "abc")); /* A second buffer. */
    assert_non_null(strstr(answers(&world), "HTTP/1.1 503 "));
    assert_int_equal(http_state(world.http), HTTP_FINISHED);
    world_close(&world);
}

/* ---- Time and upgrades ---- */

/* Large bodies take no more than three quarters: the last one goes to small requests. */
static void test_large_bodies_leave_room(void **state) {
    (void)state;
    static const uint8_t data[64 * 1024 + 1];
    static const char head[] = "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 65538\r\n\r\n";
    for (size_t is_full = 0; is_full < 2; is_full++) {
        struct net_budget budget = { .bytes_max = 1000000 };
        struct http_reading r;
        struct reader in = { (const uint8_t *)head, strlen(head) };
        http_reading_init(&r, &budget);
        assert_int_equal(http_reading_take(&r, &in), HTTP_READ_HEAD);
        http_reading_want(&r, sizeof(data) + 1);
        atomic_fetch_add(&budget.used_bytes, is_full * 750000);
        in = (struct reader){ data, sizeof(data) };
        assert_int_equal(http_reading_take(&r, &in), HTTP_READ_MORE);
        in = (struct reader){ data, 1 };
        assert_int_equal(http_reading_take(&r, &in), is_full ? HTTP_READ_FAULT : HTTP_READ_ALL);
        assert_int_equal(r.refusal.code, is_full ? 503 : 0);
        atomic_fetch_sub(&budget.used_bytes, is_full * 750000);
        http_reading_next(&r);
        assert_int_equal(atomic_load(&budget.used_bytes), 0);
    }
}

static void test_expiry(void **state) {
    (void)state;
    struct http_world world;
    world_open(&world, true);
    assert_false(http_is_mid_request(world.http));
    http_expire(world.http); /* Between requests nothing is said. */
    assert_int_equal(http_state(world.http), HTTP_FINISHED);
    assert_int_equal(world.out.len, 0);
    world_close(&world);
    world_open(&world, true);
    feed(&world, GET("/page", "") "P");
    assert_true(http_is_mid_request(world.http));
    http_expire(world.http);
    assert_non_null(strstr(answers(&world), "HTTP/1.1 408 Request Timeout\r\n"));
    assert_int_equal(http_state(world.http), HTTP_FINISHED);
    world_close(&world);
}

/* Each byte comes in time, and the request does not. */
static void test_slow_request(void **state) {
    (void)state;
    static const char request[] = GET("/page", "");
    struct http_world world;
    world_open(&world, true);
    uint64_t now_ms = 1000;
    http_tick(world.http, now_ms);
    for (unsigned i = 0; i < 2; i++) { /* Two requests have their time each. */
        now_ms += 1000000;
        feed_cut(&world, (struct span){ (const uint8_t *)request, 5 }, 0);
        http_tick(world.http, now_ms);
        now_ms += HTTP_REQUEST_TIMEOUT_MS;
        feed_cut(&world, (struct span){ (const uint8_t *)request + 5, 5 }, 0);
        http_tick(world.http, now_ms);
        feed(&world, request + 10);
        http_tick(world.http, now_ms);
    }
    assert_int_equal(count_of(answers(&world), "HTTP/1.1 200 "), 2);
    feed(&world, "G");
    http_tick(world.http, now_ms);
    feed(&world, "E");
    http_tick(world.http, now_ms + HTTP_REQUEST_TIMEOUT_MS + 1);
    assert_non_null(strstr(answers(&world), "HTTP/1.1 408 "));
    assert_int_equal(http_state(world.http), HTTP_FINISHED);
    world_close(&world);
}

static void check_refused_upgrade(enum status_code code, const char *want) {
    struct http_world world;
    struct status why;
    struct span address = SPAN_EMPTY;
    struct reader in = { 0 };
    struct span request = SPAN_LIT(GET("/novakms", UPGRADE "X-Forwarded-For: 1.2.3.4\r\n"));
    in = (struct reader){ request.ptr, request.len };
    world_open(&world, true);
    http_input(world.http, &in);
    assert_true(http_is_upgrade(world.http, &address));
    assert_true(span_equal(address, SPAN_LIT("1.2.3.4")));
    status_set(&why, code, "%s", "not \"now\"");
    http_upgrade(world.http, &why);
    assert_non_null(strstr(answers(&world), want));
    assert_non_null(strstr(answers(&world), "{\"error\":\"not \\\"now\\\"\"}"));
    assert_int_equal(http_state(world.http), HTTP_FINISHED);
    world_close(&world);
}

static void test_refused_upgrade(void **state) {
    (void)state;
    check_refused_upgrade(STATUS_UNAVAILABLE, "HTTP/1.1 503 ");
    check_refused_upgrade(STATUS_RESOURCE_EXHAUSTED, "HTTP/1.1 429 ");
}

int main(void) {
    struct CMUnitTest tests[TEST_ROWS(request_rows) + 20];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_request, request_rows);
    const struct CMUnitTest others[] = {
        cmocka_unit_test(test_requests_that_llhttp_may_refuse),
        cmocka_unit_test(test_tls_port_has_less),
        cmocka_unit_test(test_answer_bytes),
        cmocka_unit_test(test_head_has_no_body),
        cmocka_unit_test(test_pipelined_requests_are_answered_in_order),
        cmocka_unit_test(test_late_answer),
        cmocka_unit_test(test_doubted_requests_take_turns),
        cmocka_unit_test(test_late_answer_that_nobody_awaits),
        cmocka_unit_test(test_request_as_its_handler_sees_it),
        cmocka_unit_test(test_head_at_its_limit),
        cmocka_unit_test(test_target_at_its_limit),
        cmocka_unit_test(test_body_at_its_limit),
        cmocka_unit_test(test_endless_empty_lines_are_refused),
        cmocka_unit_test(test_framing_is_bounded),
        cmocka_unit_test(test_small_chunks),
        cmocka_unit_test(test_spent_budget),
        cmocka_unit_test(test_large_bodies_leave_room),
        cmocka_unit_test(test_expiry),
        cmocka_unit_test(test_slow_request),
        cmocka_unit_test(test_refused_upgrade),
    };
    memcpy(tests + count, others, sizeof(others));
    return cmocka_run_group_tests_name("http", tests, NULL, NULL);
}
