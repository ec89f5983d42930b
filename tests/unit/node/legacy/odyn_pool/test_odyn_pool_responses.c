/* SPDX-License-Identifier: Apache-2.0 */
/* What Odyn may answer to a line's jobs, wrong answers most of all, and in which pieces. */
#include "odyn_pool_world.h"

static const char *answer_text;
static unsigned answer_status;

static struct mock_reply say_text(const char *request, size_t len) {
    (void)request;
    (void)len;
    return mock_text(answer_status, answer_text);
}

struct answer_row {
    const char *name;
    enum what what;
    unsigned status;
    const char *body;
    enum err want;
    const char *why; /* A part of the sentence. */
};

#define WALLET_6 "0xe57bfe9f44b819898f47bf37e5af72a0783e1141"

static struct answer_row answer_rows[] = {
    { "refused", DECRYPT, 400, "nonce already used", E_INVALID,
      "Odyn refused /v1/encryption/decrypt (400): nonce already used" },
    { "too_large", ENCRYPT, 413, "big", E_TOO_BIG, "too large (413): big" },
    { "busy", SIGN, 503, "no NSM", E_UNAVAILABLE, "cannot serve /v1/eth/sign now (503): no NSM" },
    { "not_found", SIGN, 404, "", E_MALFORMED, "which Odyn never sends" },
    { "empty", SIGN, 200, "", E_MALFORMED, "is not a JSON object" },
    { "address_missing", ADDRESS, 200, "{}", E_MALFORMED, "address is missing" },
    { "address_zero", ADDRESS, 200, "{\"address\":\"0x0000000000000000000000000000000000000000\"}",
      E_MALFORMED, "is not a wallet" },
    { "key_cut", KEY, 200, "{\"public_key_der\":\"0x3076\"}", E_MALFORMED, "is too short" },
    { "plain_missing", DECRYPT, 200, "{\"plain\":\"hello\"}", E_MALFORMED, "plaintext is missing" },
    { "plain_null", DECRYPT, 200, "{\"plaintext\":null}", E_MALFORMED, "is not a string" },
    { "plain_cut", DECRYPT, 200, "{\"plaintext\":\"hell", E_MALFORMED, "is not a JSON object" },
    { "plain_shorter", DECRYPT, 200, "{\"plaintext\":\"hell\"}", E_MALFORMED, "has 4 bytes" },
    { "plain_longer", DECRYPT, 200, "{\"plaintext\":\"hello!\"}", E_MALFORMED, "has 6 bytes" },
    { "plain_escaped", DECRYPT, 200, "{\"plaintext\":\"\\\"\\u0000\\u00fc\\n\"}", E_OK, "" },
    { "plain_not_utf8", DECRYPT, 200, "{\"plaintext\":\"hell\xff\"}", E_MALFORMED,
      "is not a JSON object" },
    { "sealed_cut", ENCRYPT, 200,
      "{\"encrypted_data\":\"00\",\"enclave_public_key\":\"" MOCK_DER
      "\",\"nonce\":\"000102030405060708090a0b\"}",
      E_MALFORMED, "encrypted_data has 1 bytes" },
    { "sealed_not_hex", ENCRYPT, 200,
      "{\"encrypted_data\":\"0001020304050607080910111213141516171819xx\","
      "\"enclave_public_key\":\"" MOCK_DER "\",\"nonce\":\"000102030405060708090a0b\"}",
      E_MALFORMED, "encrypted_data is not hex" },
    { "sealed_by_nobody", ENCRYPT, 200,
      "{\"encrypted_data\":\"" SEALED_21 "\",\"nonce\":\"000102030405060708090a0b\"}", E_MALFORMED,
      "enclave_public_key is missing" },
    { "signature_of_nothing", SIGN, 200,
      "{\"signature\":\"0x"
      "0000000000000000000000000000000000000000000000000000000000000000"
      "0000000000000000000000000000000000000000000000000000000000000000"
      "1b\",\"address\":\"" MOCK_WALLET "\"}",
      E_BAD_AUTH, "did not make" },
};

/* And the next job is served on the same connection. */
static void test_answer(void **state) {
    const struct answer_row *row = *state;
    (void)setup(state);
    answer_text = row->body;
    answer_status = row->status;
    mock.answer = say_text;
    struct outcome out = { 0 };
    assert_int_equal(run_one(row->what, &out), row->want);
    if (strstr(out.why.text, row->why) == NULL) {
        fail_msg("'%s' is not in '%s'", row->why, out.why.text);
    }
    mock.answer = mock_good;
    assert_int_equal(run_one(SIGN, &out), E_OK);
    assert_int_equal(mock.request_count, 2);
    assert_int_equal(mock.conn_count, 1);
    (void)teardown(state);
}

/* A signature that another wallet made, and then another wallet by name. */
static void test_other_wallet(void **state) {
    (void)state;
    struct outcome out = { 0 };
    assert_int_equal(run_one(ADDRESS, &out), E_OK);
    mock.answer = say_text;
    answer_status = 200;
    answer_text = "{\"address\":\"" WALLET_6 "\"}";
    assert_int_equal(run_one(ADDRESS, &out), E_BAD_AUTH);
    assert_non_null(strstr(out.why.text, "Odyn's wallet changed"));
    mock.answer = mock_good;
    assert_int_equal(run_one(SIGN, &out), E_OK);
}

static struct mock_reply sign_another_text(const char *request, size_t len) {
    (void)request;
    (void)len;
    return mock_sign("{\"message\":\"hellO\"}");
}

static void test_signature_of_another_text(void **state) {
    (void)state;
    struct outcome out = { 0 };
    mock.answer = sign_another_text;
    assert_int_equal(run_one(SIGN, &out), E_BAD_AUTH);
    assert_non_null(strstr(out.why.text, "did not make"));
}

/* ---- The wire ---- */

static enum mock_next once_next;
static struct span once_bytes;

/* This for the first request, and then as Odyn. */
static struct mock_reply say_once(const char *request, size_t len) {
    (void)request;
    (void)len;
    mock.answer = mock_good;
    return mock_bytes(once_bytes, once_next);
}

struct wire_row {
    const char *name;
    const char *bytes;
    enum mock_next next;
    enum err want_sign;    /* Which may be repeated, */
    enum err want_decrypt; /* and which may not. */
    unsigned sign_count;   /* Requests. */
};

#define HEAD_99 "HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n"

static struct wire_row wire_rows[] = {
    { "closed_without_a_byte", "", MOCK_CLOSE, E_OK, E_IO, 2 },
    { "cut_in_status", "HTTP/1.1 20", MOCK_CLOSE, E_OK, E_IO, 2 },
    { "cut_in_head", "HTTP/1.1 200 OK\r\nContent-", MOCK_CLOSE, E_OK, E_IO, 2 },
    { "cut_in_body", HEAD_99 "{\"plaintext\":\"hello\"}", MOCK_CLOSE, E_OK, E_IO, 2 },
    { "cut_in_chunk", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n9\r\n{\"pl", MOCK_CLOSE,
      E_OK, E_IO, 2 },
    { "not_http", "SSH-2.0-OpenSSH_9.2\r\n", MOCK_KEEP, E_MALFORMED, E_MALFORMED, 1 },
    { "two_lengths", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\nContent-Length: 8\r\n\r\n", MOCK_KEEP,
      E_MALFORMED, E_MALFORMED, 1 },
    { "length_and_chunks",
      "HTTP/1.1 200 OK\r\nContent-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n", MOCK_KEEP,
      E_MALFORMED, E_MALFORMED, 1 },
    { "length_over_limit", "HTTP/1.1 200 OK\r\nContent-Length: 99999999\r\n\r\n", MOCK_KEEP,
      E_TOO_BIG, E_TOO_BIG, 1 },
    { "length_wraps", "HTTP/1.1 200 OK\r\nContent-Length: 99999999999999999999999\r\n\r\n",
      MOCK_KEEP, E_MALFORMED, E_MALFORMED, 1 },
    { "early_hint", "HTTP/1.1 103 Early Hints\r\n\r\n", MOCK_KEEP, E_MALFORMED, E_MALFORMED, 1 },
};

static void test_wire(void **state) {
    const struct wire_row *row = *state;
    (void)setup(state);
    struct outcome out = { 0 };
    once_bytes = span_str(row->bytes);
    once_next = row->next;
    mock.answer = say_once;
    assert_int_equal(run_one(SIGN, &out), row->want_sign);
    assert_int_equal(mock.request_count, row->sign_count);
    mock.request_count = 0;
    mock.answer = say_once;
    assert_int_equal(run_one(DECRYPT, &out), row->want_decrypt);
    assert_int_equal(mock.request_count, 1);
    assert_int_equal(run_one(DECRYPT, &out), E_OK);
    (void)teardown(state);
}

struct form_row {
    const char *name;
    const char *bytes;
    enum mock_next next;
    size_t step;
    unsigned conn_count; /* For this request and one more. */
};

#define PLAIN "{\"plaintext\":\"hello\"}"

static struct form_row form_rows[] = {
    { "byte_by_byte", "HTTP/1.1 200 OK\r\nContent-Length: 21\r\n\r\n" PLAIN, MOCK_KEEP, 1, 1 },
    { "chunks",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
      "1;a=b\r\n{\r\n12\r\n\"plaintext\":\"hello\r\n2\r\n\"}\r\n0\r\n\r\n",
      MOCK_KEEP, 0, 1 },
    { "until_the_end", "HTTP/1.1 200 OK\r\n\r\n" PLAIN, MOCK_CLOSE, 0, 2 },
    { "says_close", "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 21\r\n\r\n" PLAIN,
      MOCK_KEEP, 0, 2 },
    { "http_1_0", "HTTP/1.0 200 OK\r\nContent-Length: 21\r\n\r\n" PLAIN, MOCK_KEEP, 0, 2 },
    { "more_than_asked", "HTTP/1.1 200 OK\r\nContent-Length: 21\r\n\r\n" PLAIN "HTTP/1.1 200 OK",
      MOCK_KEEP, 0, 2 },
};

static size_t form_step;

static struct mock_reply say_in_steps(const char *request, size_t len) {
    struct mock_reply reply = say_once(request, len);
    reply.step = form_step;
    return reply;
}

static void test_form(void **state) {
    const struct form_row *row = *state;
    (void)setup(state);
    struct outcome out = { 0 };
    once_bytes = span_str(row->bytes);
    once_next = row->next;
    form_step = row->step;
    mock.answer = say_in_steps;
    assert_int_equal(run_one(DECRYPT, &out), E_OK);
    assert_int_equal(out.len, 5);
    assert_int_equal(out.first, 'h');
    assert_int_equal(out.last, 'o');
    assert_int_equal(run_one(DECRYPT, &out), E_OK);
    assert_int_equal(mock.request_count, 2);
    assert_int_equal(mock.conn_count, row->conn_count);
    (void)teardown(state);
}

int main(void) {
    struct CMUnitTest
        tests[2 + TEST_ROWS(answer_rows) + TEST_ROWS(wire_rows) + TEST_ROWS(form_rows)] = {
            CASE(test_other_wallet),
            CASE(test_signature_of_another_text),
        };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_answer, answer_rows);
    TEST_ADD_ROWS(tests, count, test_wire, wire_rows);
    TEST_ADD_ROWS(tests, count, test_form, form_rows);
    return cmocka_run_group_tests_name("odyn_pool_responses", tests, NULL, NULL);
}
