/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn_pool_world.h"

static void test_each(void **state) {
    (void)state;
    struct outcome out = { 0 };
    char text[WALLET_TEXT_BYTES];
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(run_one(ADDRESS, &out), E_OK);
        assert_string_equal(wallet_format(&out.done.wallet, text), MOCK_WALLET);
        assert_int_equal(run_one(KEY, &out), E_OK);
        assert_memory_equal(out.done.key.sec1, der + 23, ENVELOPE_POINT_BYTES);
        assert_int_equal(run_one(DECRYPT, &out), E_OK);
        assert_int_equal(out.len, 5);
        assert_int_equal(out.first, 'p');
        assert_int_equal(run_one(ENCRYPT, &out), E_OK);
        assert_int_equal(out.len, 42);
        assert_int_equal(out.done.ciphertext.nonce[11], 11);
        assert_int_equal(run_one(SIGN, &out), E_OK);
        struct wallet signer;
        assert_ok(eth_recover_message(SPAN_LIT("hello"), &out.done.signature, &signer));
        assert_string_equal(wallet_format(&signer, text), MOCK_WALLET);
    }
    assert_int_equal(mock.request_count, 15);
    assert_int_equal(mock.conn_count, 1); /* Kept. */
}

static void test_request(void **state) {
    (void)state;
    struct outcome out = { 0 };
    assert_int_equal(run_one(DECRYPT, &out), E_OK);
    char want[1024];
    (void)snprintf(want, sizeof(want),
                   "POST /v1/encryption/decrypt HTTP/1.1\r\nHost: 127.0.0.1:%u\r\n"
                   "Content-Type: application/json\r\nContent-Length: 365\r\n\r\n"
                   "{\"nonce\":\"0x010000000000000000000000\",\"client_public_key\":\"0x" MOCK_DER
                   "\",\"encrypted_data\":\"" SEALED_21 "\"}",
                   mock.port);
    assert_string_equal(mock.last, want);
}

/* ---- Arguments ---- */

struct argument_row {
    const char *name;
    enum what what;
    const char *text;
    enum err want;
};

static struct argument_row argument_rows[] = {
    { "decrypt_0x", DECRYPT, "0x" SEALED_21, E_OK },
    { "decrypt_empty_text", DECRYPT, "000102030405060708090A0B0c0d0e0f", E_OK },
    { "decrypt_short", DECRYPT, "000102030405060708090a0b0c0d0e", E_INVALID },
    { "decrypt_odd", DECRYPT, SEALED_21 "0", E_INVALID },
    { "decrypt_quote", DECRYPT, SEALED_21 "\",", E_INVALID },
    { "decrypt_nothing", DECRYPT, "", E_INVALID },
    { "encrypt_nothing", ENCRYPT, "", E_INVALID },
    { "encrypt_not_utf8", ENCRYPT, "\xff", E_INVALID },
    { "sign_nothing", SIGN, "", E_INVALID },
    { "sign_not_utf8", SIGN, "\xc3", E_INVALID },
};

static void test_argument(void **state) {
    const struct argument_row *row = *state;
    (void)setup(state);
    struct outcome out = { 0 };
    const struct odyn_job_cfg cfg = job_cfg(&out, 1, LONG_MS);
    assert_err_equal(begin_as(&out, row->what, row->text, &cfg), row->want);
    assert_int_equal(out.job != NULL, row->want == E_OK);
    if (row->want == E_OK) {
        wait_for(&out);
        assert_int_equal(out.err, E_OK);
    }
    assert_int_equal(mock.request_count, row->want == E_OK);
    (void)teardown(state);
}

static void test_long_texts(void **state) {
    (void)state;
    const size_t max = ODYN_POOL_TEXT_BYTES_MAX;
    char *text = malloc(2 * (max + ENVELOPE_TAG_BYTES) + 3);
    assert_non_null(text);
    struct outcome out = { 0 };
    const struct odyn_job_cfg cfg = job_cfg(&out, 1, LONG_MS);
    for (size_t over = 0; over < 2; over++) {
        size_t len = 2 * (max + ENVELOPE_TAG_BYTES + over);
        memset(text, 'e', len);
        text[len] = '\0';
        assert_err_equal(begin_as(&out, DECRYPT, text, &cfg), over == 0 ? E_OK : E_INVALID);
    }
    wait_for(&out);
    assert_int_equal(out.err, E_OK);
    assert_int_equal(out.len, max);
    assert_int_equal(out.first, 'p');
    assert_int_equal(out.last, 'p');
    out.count = 0;
    for (size_t over = 0; over < 2; over++) {
        memset(text, 't', max + over);
        text[max + over] = '\0';
        assert_err_equal(begin_as(&out, ENCRYPT, text, &cfg), over == 0 ? E_OK : E_INVALID);
    }
    wait_for(&out);
    assert_int_equal(out.err, E_OK);
    assert_int_equal(out.len, 2 * (max + ENVELOPE_TAG_BYTES));
    memset(text, 1, max); /* 12 MiB when escaped, and Odyn takes 10. */
    text[max] = '\0';
    assert_err(begin_as(&out, ENCRYPT, text, &cfg), INVALID);
    assert_int_equal(mock.conn_count, 1);
    free(text);
    assert_int_equal(run_one(SIGN, &out), E_OK); /* Short ones again. */
}

/* ---- The connections ---- */

/* Odyn closed what was kept: the next job gets a new connection, and nothing is sent twice. */
static void test_odyn_closes_an_idle_connection(void **state) {
    (void)state;
    struct outcome out = { 0 };
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(run_one(DECRYPT, &out), E_OK);
        mock_drop_all();
        while (mock.open_count > 0) { /* Closed, but the line may not have seen it. */
            assert_int_not_equal(uv_run(&loop, UV_RUN_ONCE), 0);
        }
    }
    assert_int_equal(mock.request_count, 3);
    assert_int_equal(mock.conn_count, 3);
}

/* Odyn says something between two jobs, which the loop has not read when the next one begins: it is not
 * taken for an answer. */
static void test_unasked(void **state) {
    (void)state;
    struct outcome out = { 0 };
    assert_int_equal(run_one(DECRYPT, &out), E_OK);
    static char late[] = "HTTP/1.1 200 OK\r\nContent-Length: 21\r\n\r\n{\"plaintext\":\"other\"}";
    uv_buf_t buf = uv_buf_init(late, sizeof(late) - 1);
    assert_int_equal(uv_try_write((uv_stream_t *)&mock.conns[0].tcp, &buf, 1), sizeof(late) - 1);
    assert_int_equal(run_one(DECRYPT, &out), E_OK);
    assert_int_equal(out.first, 'p');
    assert_int_equal(mock.request_count, 2);
    assert_int_equal(mock.conn_count, 2);
}

static void test_unreachable(void **state) {
    (void)state;
    const unsigned port = mock.port;
    struct outcome out = { 0 };
    static struct outcome more[20];
    uv_close((uv_handle_t *)&mock.tcp, NULL);
    for (enum what what = ADDRESS; what < WHAT_COUNT; what++) {
        assert_int_equal(run_one(what, &out), E_UNAVAILABLE);
        assert_non_null(strstr(out.why.text, "cannot be reached"));
    }
    for (size_t i = 0; i < TEST_ROWS(more); i++) {
        begin(&more[i], SIGN);
    }
    for (size_t i = 0; i < TEST_ROWS(more); i++) {
        wait_for(&more[i]);
        assert_int_equal(more[i].err, E_UNAVAILABLE);
    }
    assert_int_equal(mock.port, port);
    odyn_pool_close(&line, NULL, NULL);
    assert_int_equal(uv_run(&loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&loop), 0);
}

/* ---- Time ---- */

static uint64_t frozen_ms; /* Unless 0, the time that the pool sees. */

uint64_t fake_now(const uv_loop_t *of) __asm__("__wrap_uv_now");
uint64_t real_now(const uv_loop_t *of) __asm__("__real_uv_now");

uint64_t fake_now(const uv_loop_t *of) {
    return frozen_ms != 0 ? frozen_ms : real_now(of);
}

/* No deadline passes before Odyn has that many requests. */
static void thaw_after(unsigned request_count) {
    while (mock.request_count < request_count) {
        assert_int_not_equal(uv_run(&loop, UV_RUN_ONCE), 0);
    }
    frozen_ms = 0;
}

static struct mock_reply hang(const char *request, size_t len) {
    (void)request;
    (void)len;
    return mock_bytes(SPAN_LIT("HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n{"), MOCK_HANG);
}

/* Four hang, and six wait behind them. */
static void test_deadline(void **state) {
    (void)state;
    struct outcome out[10] = { 0 };
    struct outcome last = { 0 };
    mock.answer = hang;
    frozen_ms = real_now(&loop);
    for (size_t i = 0; i < TEST_ROWS(out); i++) {
        const struct odyn_job_cfg cfg = job_cfg(&out[i], i, i == 9 ? LONG_MS : 50);
        assert_ok(begin_as(&out[i], i % 2 == 0 ? DECRYPT : SIGN, SEALED_21, &cfg));
    }
    thaw_after(4);
    for (size_t i = 0; i < 9; i++) {
        wait_for(&out[i]);
        assert_int_equal(out[i].err, E_TIMEOUT);
        assert_int_equal(out[i].why.code, STATUS_DEADLINE_EXCEEDED);
        mock.answer = mock_good;
    }
    wait_for(&out[9]);
    assert_int_equal(out[9].err, E_OK);
    assert_int_equal(mock.request_count, 5);
    assert_int_equal(run_one(SIGN, &last), E_OK);
}

/* ---- Fair, and bounded ---- */

static void begin_for(struct outcome *out, uint64_t app_id, enum what what, const char *text) {
    const struct odyn_job_cfg cfg = job_cfg(out, app_id, LONG_MS);
    assert_ok(begin_as(out, what, text, &cfg));
}

/* The connections are busy with one app, which has a thousand more waiting: another waits for one job,
 * and what finishes a call goes first. */
static void test_order(void **state) {
    (void)state;
    reopen(&(struct odyn_pool_cfg){ .connection_count = 1 });
    static struct outcome out[1000];
    struct outcome other[3] = { 0 };
    for (size_t i = 0; i < TEST_ROWS(out); i++) {
        begin_for(&out[i], 7, ENCRYPT, "#a");
    }
    begin_for(&other[0], 8, ENCRYPT, "#b");
    begin_for(&other[1], 9, KEY, "");
    begin_for(&other[2], 8, SIGN, "#c");
    for (size_t i = 0; i < TEST_ROWS(out); i++) {
        wait_for(&out[i]);
        assert_int_equal(out[i].err, E_OK);
    }
    mock.served[6] = '\0';
    assert_string_equal(mock.served, "ab.aca");
    assert_int_equal(mock.request_count, 1003);
    assert_int_equal(mock.conn_count, 1);
}

static void test_flood(void **state) {
    (void)state;
    reopen(&(struct odyn_pool_cfg){ .connection_count = 3, .job_count_max = 100 });
    static struct outcome out[103];
    struct outcome other = { 0 };
    for (size_t i = 0; i < TEST_ROWS(out); i++) {
        begin_for(&out[i], 7, SIGN, "#a");
    }
    const struct odyn_job_cfg cfg = job_cfg(&other, 7, LONG_MS);
    assert_err(begin_as(&other, SIGN, "#a", &cfg), QUOTA);
    assert_null(other.job);
    begin_for(&other, 8, SIGN, "#b");
    wait_for(&other);
    assert_int_equal(other.err, E_OK);
    for (size_t i = 0; i < TEST_ROWS(out); i++) {
        wait_for(&out[i]);
        assert_int_equal(out[i].err, i == 102 ? E_QUOTA : E_OK); /* The newest. */
    }
    assert_int_equal(out[102].why.code, STATUS_RESOURCE_EXHAUSTED);
    assert_int_equal(mock.open_count_max, 3);
    assert_int_equal(mock.request_count, 103);
}

static void test_bytes_are_bounded(void **state) {
    (void)state;
    reopen(&(struct odyn_pool_cfg){ .connection_count = 1, .job_bytes_max = 10000 });
    static char text[4000];
    memset(text, 'x', sizeof(text) - 1);
    struct outcome out[4] = { 0 };
    for (size_t i = 0; i < 3; i++) {
        begin_for(&out[i], 7, ENCRYPT, text);
    }
    const struct odyn_job_cfg cfg = job_cfg(&out[3], 7, LONG_MS);
    assert_err(begin_as(&out[3], ENCRYPT, text, &cfg), QUOTA);
    for (size_t i = 0; i < 3; i++) {
        wait_for(&out[i]);
        assert_int_equal(out[i].err, E_OK);
    }
}

/* ---- Cancelling and closing ---- */

/* One job under way, which Odyn hangs on, and one that waits. */
static void begin_two(struct outcome *running, struct outcome *waiting) {
    reopen(&(struct odyn_pool_cfg){ .connection_count = 1 });
    mock.answer = hang;
    begin(running, DECRYPT);
    begin(waiting, SIGN);
    while (mock.request_count == 0) {
        assert_int_not_equal(uv_run(&loop, UV_RUN_ONCE), 0);
    }
}

/* The connection stays busy: Odyn is at it, and has no more of ours than agreed. */
static void test_cancel_running(void **state) {
    (void)state;
    struct outcome out = { 0 };
    char *text = malloc(10);
    assert_non_null(text);
    (void)snprintf(text, 10, "gone");
    reopen(&(struct odyn_pool_cfg){ .connection_count = 1 });
    begin_for(&out, 1, SIGN, text);
    odyn_job_cancel(&out.job);
    memset(text, 0, 10); /* No longer lent. */
    free(text);
    assert_null(out.job);
    odyn_job_cancel(&out.job);
    struct outcome next = { 0 };
    assert_int_equal(run_one(SIGN, &next), E_OK);
    assert_int_equal(out.count, 0);
    assert_int_equal(mock.request_count, 2);
    assert_int_equal(mock.conn_count, 1);
}

static void test_cancel_waiting(void **state) {
    (void)state;
    struct outcome running = { 0 };
    struct outcome waiting = { 0 };
    begin_two(&running, &waiting);
    odyn_job_cancel(&waiting.job);
    odyn_job_cancel(&running.job);
    assert_int_equal(mock.request_count, 1);
}

/* Odyn hangs on a cancelled job: its time ends it, and the next is served. */
static void test_cancelled_hangs(void **state) {
    (void)state;
    struct outcome out = { 0 };
    struct outcome next = { 0 };
    reopen(&(struct odyn_pool_cfg){ .connection_count = 1 });
    mock.answer = hang;
    frozen_ms = real_now(&loop);
    const struct odyn_job_cfg cfg = job_cfg(&out, 1, 50);
    assert_ok(begin_as(&out, SIGN, "hello", &cfg));
    begin(&next, SIGN);
    thaw_after(1);
    odyn_job_cancel(&out.job);
    mock.answer = mock_good;
    wait_for(&next);
    assert_int_equal(next.err, E_OK);
    assert_int_equal(out.count, 0);
}

static struct outcome *victim;

static void cancel_victim(struct outcome *outcome) {
    (void)outcome;
    odyn_job_cancel(&victim->job);
}

/* Both are over at the same time, and the first callback cancels the other. */
static void test_cancel_over(void **state) {
    (void)state;
    struct outcome out[2] = { { .then = cancel_victim }, { .then = cancel_victim } };
    reopen(&(struct odyn_pool_cfg){ .connection_count = 1 });
    mock.answer = hang;
    struct outcome running = { 0 };
    begin(&running, SIGN);
    for (size_t i = 0; i < 2; i++) {
        const struct odyn_job_cfg cfg = job_cfg(&out[i], 1, 20);
        assert_ok(begin_as(&out[i], SIGN, "hello", &cfg));
    }
    victim = &out[0]; /* The list's order decides who is told first. */
    while (out[0].count + out[1].count == 0) {
        assert_int_not_equal(uv_run(&loop, UV_RUN_ONCE), 0);
    }
    assert_null(out[0].job);
    assert_int_equal(running.count, 0);
    victim = NULL;
}

static void begin_again(struct outcome *outcome) {
    outcome->then = NULL;
    begin(outcome, ENCRYPT);
}

static void test_start_in_callback(void **state) {
    (void)state;
    struct outcome out = { .then = begin_again };
    begin(&out, DECRYPT);
    while (out.job != NULL || out.count == 0) {
        assert_int_not_equal(uv_run(&loop, UV_RUN_ONCE), 0);
    }
    assert_int_equal(out.count, 1); /* Counted from the second begin on. */
    assert_int_equal(out.err, E_OK);
    assert_int_equal(out.len, 42);
}

static void close_line(struct outcome *outcome) {
    assert_int_equal(outcome->count, 1);
    odyn_pool_close(&line, NULL, NULL);
}

/* In the callback of an answer, of a deadline, and with jobs in every state. */
static void test_close_in_callback(void **state) {
    (void)state;
    struct outcome out = { .then = close_line };
    struct outcome others[8] = { 0 };
    for (size_t i = 0; i < 4; i++) {
        begin(&others[i], DECRYPT);
    }
    begin(&out, SIGN);
    for (size_t i = 4; i < 8; i++) {
        begin(&others[i], DECRYPT);
    }
    wait_for(&out);
    assert_null(line);
    struct outcome late = { .then = close_line };
    line_start(&(struct odyn_pool_cfg){ 0 });
    mock.answer = hang;
    begin(&others[0], DECRYPT);
    const struct odyn_job_cfg cfg = job_cfg(&late, 1, 10);
    assert_ok(begin_as(&late, SIGN, "hello", &cfg));
    wait_for(&late);
    assert_null(line);
}

static void test_close_while_connecting(void **state) {
    (void)state;
    struct outcome out[6] = { 0 };
    for (size_t i = 0; i < TEST_ROWS(out); i++) {
        begin(&out[i], SIGN);
    }
    odyn_pool_close(&line, NULL, NULL);
    for (size_t i = 0; i < TEST_ROWS(out); i++) {
        assert_int_equal(out[i].count, 0);
    }
}

static void test_cfg(void **state) {
    (void)state;
    struct odyn_pool *other = NULL;
    struct status why;
    struct odyn_pool_cfg cfg = { .loop = &loop, .base_url = "http://10.0.0.1:18000" };
    assert_err(odyn_pool_init(&other, &cfg, &why), BAD_CONFIG);
    assert_non_null(strstr(why.text, "127.0.0.1"));
    cfg.base_url = "http://[::1]:1";
    cfg.connection_count = ODYN_POOL_CONNECTION_COUNT_MAX + 1;
    assert_err(odyn_pool_init(&other, &cfg, &why), BAD_CONFIG);
    cfg.connection_count--;
    assert_ok(odyn_pool_init(&other, &cfg, &why));
    odyn_pool_close(&other, NULL, NULL);
    odyn_pool_close(&other, NULL, NULL);
    unsigned closed = 0;
    odyn_pool_close(&other, &closed, closed_cb);
    assert_int_equal(closed, 1);
}

int main(void) {
    struct CMUnitTest tests[18 + TEST_ROWS(argument_rows)] = {
        CASE(test_each),
        CASE(test_request),
        CASE(test_long_texts),
        CASE(test_odyn_closes_an_idle_connection),
        CASE(test_unasked),
        CASE(test_deadline),
        CASE(test_order),
        CASE(test_flood),
        CASE(test_bytes_are_bounded),
        CASE(test_cancel_running),
        CASE(test_cancel_waiting),
        CASE(test_cancelled_hangs),
        CASE(test_cancel_over),
        CASE(test_start_in_callback),
        CASE(test_close_in_callback),
        CASE(test_close_while_connecting),
        CASE(test_cfg),
        cmocka_unit_test_setup(test_unreachable, setup),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_argument, argument_rows);
    return cmocka_run_group_tests_name("odyn_pool", tests, NULL, NULL);
}
