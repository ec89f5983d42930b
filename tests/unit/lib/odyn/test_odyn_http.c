/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP response parser: framing, limits and malformed input, in every size of pieces. */
#include "odyn/http.h"
#include "test.h"

#define BODY_BYTES_MAX 12
#define HEAD "HTTP/1.1 200 OK\r\n"
#define CHUNKED HEAD "Transfer-Encoding: chunked\r\n\r\n"

static struct row {
    const char *name;
    const char *in;
    const char *body; /* NULL: not checked. */
    enum err want;
    bool is_reusable;
} rows[] = {
    { "length", HEAD "A: b:c\r\ncontent-LENGTH:\t2 \r\n\r\nab", "ab", E_OK, true },
    { "empty", HEAD "Content-Length: 0\r\n\r\n", "", E_OK, true },
    { "length_at_limit", HEAD "Content-Length: 12\r\n\r\n0123456789ab", "0123456789ab", E_OK,
      true },
    { "no_content", "HTTP/1.1 204 No Content\r\n\r\n", "", E_OK, true },
    { "interim", "HTTP/1.1 100 Continue\r\n\r\n", "", E_OK, false },
    { "http_1_0", "HTTP/1.0 200 OK\r\nContent-Length: 1\r\n\r\na", "a", E_OK, false },
    { "close", HEAD "Connection: x, Close\r\nContent-Length: 1\r\n\r\na", "a", E_OK, false },
    { "chunks_at_limit", CHUNKED "2;x=y\r\n\r\n\r\n0A\r\n0123456789\r\n0\r\nA: b\r\n\r\n",
      "\r\n0123456789", E_OK, true },
    { "until_close", HEAD "\r\n0123456789ab", "0123456789ab", E_AGAIN, false },
    { "body_incomplete", HEAD "Content-Length: 2\r\n\r\na", "a", E_AGAIN, false },
    { "trailer_incomplete", CHUNKED "0\r\n", "", E_AGAIN, false },
    { "length_over_limit", HEAD "Content-Length: 13\r\n\r\n", NULL, E_TOO_BIG, false },
    { "chunks_over_limit", CHUNKED "2\r\nab\r\nb\r\n", NULL, E_TOO_BIG, false },
    { "chunk_size_wraps", CHUNKED "10000000000000001\r\n", NULL, E_TOO_BIG, false },
    { "until_close_over_limit", HEAD "\r\n0123456789abc", NULL, E_TOO_BIG, false },
    { "other_protocol", "SSH-2.0", NULL, E_MALFORMED, false },
    { "length_negative", HEAD "Content-Length: -1\r\n\r\n", NULL, E_MALFORMED, false },
    { "length_list", HEAD "Content-Length: 1, 1\r\n\r\na", NULL, E_MALFORMED, false },
    { "chunks_and_length", HEAD "Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n", NULL,
      E_MALFORMED, false },
    { "other_encoding", HEAD "Transfer-Encoding: gzip\r\n\r\n", NULL, E_MALFORMED, false },
    { "no_colon", HEAD "Content-Length\r\n\r\n", NULL, E_MALFORMED, false },
    { "no_name", HEAD ": 1\r\n\r\n", NULL, E_MALFORMED, false },
    { "space_before_colon", HEAD "Content-Length : 0\r\n\r\n", NULL, E_MALFORMED, false },
    { "folded", HEAD "A: b\r\n Content-Length: 0\r\n\r\n", NULL, E_MALFORMED, false },
    { "chunk_size_missing", CHUNKED ";a\r\n", NULL, E_MALFORMED, false },
    { "chunk_size_not_hex", CHUNKED "1g\r\n", NULL, E_MALFORMED, false },
    { "chunk_size_control", CHUNKED "\x11\r\n", NULL, E_MALFORMED, false },
    { "chunk_bare_lf", CHUNKED "1\na", NULL, E_MALFORMED, false },
    { "chunk_too_long", CHUNKED "1\r\nab\r\n", NULL, E_MALFORMED, false },
};

/* Feeds in to the parser in pieces of at most step bytes. */
static struct rc feed(struct odyn_http *http, struct writer *buffer, struct span in, size_t step) {
    struct rc rc = ERR(AGAIN);
    for (size_t at = 0; at < in.len && rc.err == E_AGAIN; at += step) {
        const size_t len = in.len - at < step ? in.len - at : step;
        assert_ok(write_span(buffer, (struct span){ in.ptr + at, len }));
        rc = odyn_http_parse(http, buffer);
    }
    return rc;
}

static void test_row(void **state) {
    const struct row *row = *state;
    const struct span in = span_str(row->in);
    for (size_t step = 1; step <= in.len; step++) {
        struct odyn_http http = { .body_bytes_max = BODY_BYTES_MAX };
        struct writer buffer = { test_dup(in.ptr, in.len), 0, in.len };
        assert_err_equal(feed(&http, &buffer, in, step), row->want);
        assert_true(row->want != E_OK || http.is_reusable == row->is_reusable);
        assert_true(row->body == NULL ||
                    span_equal((struct span){ buffer.ptr, http.body_len }, span_str(row->body)));
        free(buffer.ptr);
    }
}

/* Neither one endless line nor endless trailers make the buffer grow without bound. */
static void test_framing_is_bounded(void **state) {
    (void)state;
    static uint8_t bytes[20000];
    static const char *const fillers[] = { "aaaaaaaa", "A: bcd\r\n" };
    for (size_t i = 0; i < TEST_ROWS(fillers); i++) {
        struct odyn_http http = { .body_bytes_max = BODY_BYTES_MAX };
        struct writer buffer = { bytes, 0, sizeof(bytes) };
        assert_err(feed(&http, &buffer, SPAN_LIT(CHUNKED "0\r\n"), 100), AGAIN);
        for (size_t len = 3; len + 8 <= 16384; len += 8) {
            assert_err(feed(&http, &buffer, span_str(fillers[i]), 8), AGAIN);
        }
        assert_err(feed(&http, &buffer, span_str(fillers[i]), 8), TOO_BIG);
    }
}

int main(void) {
    struct CMUnitTest tests[1 + TEST_ROWS(rows)] = { cmocka_unit_test(test_framing_is_bounded) };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_row, rows);
    return cmocka_run_group_tests_name("odyn_http", tests, NULL, NULL);
}
