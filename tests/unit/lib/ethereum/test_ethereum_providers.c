/* SPDX-License-Identifier: Apache-2.0 */
/* The JSON-RPC client at providers that limit batches, and that explain their refusals. */
#define _GNU_SOURCE
#include <stdio.h>

#include "ethereum/jsonrpc.h"
#include "ethereum/refusal.h"
#include "script_server.h"
#include "test.h"

#define KEY "Zx9-hunter2_k"
#define ERROR "{\"jsonrpc\":\"2.0\",\"error\":{\"code\":1,\"message\":\"key " KEY " is off\\n\"}}"
#define SHOWN "key ************* is off\\x0a"

static struct status why;

static struct jsonrpc *client_of(const struct script_server *server) {
    char url[256];
    struct jsonrpc *rpc = NULL;
    (void)snprintf(url, sizeof(url), "%s/v2/" KEY "?x=%%", server->url);
    const struct jsonrpc_cfg cfg = { .url = url,
                                     .connect_timeout_ms = 60000,
                                     .timeout_ms = 60000,
                                     .total_ms = 60000,
                                     .attempt_count_max = 3,
                                     .answer_bytes_max = 4096 };
    assert_ok(jsonrpc_init(&rpc, &cfg, &why));
    return rpc;
}

static struct row {
    const char *name;
    const char *head;
    const char *body;
    const char *end; /* Of the message. */
    unsigned request_count;
} rows[] = {
    { "error", "403 X", ERROR, "403, must be 200: " SHOWN, 1 },
    { "list", "500 X", "[{}," ERROR "]", SHOWN, 3 },
    { "status_200", "200 X", ERROR, SHOWN ")", 1 },
    { "gateway", "402 X", "{\"error\":\"pay\"}", "200: pay", 1 },
    { "text", "401 X", "bad " KEY "\n", "200: bad *************", 1 },
    { "page", "403 X", "\n<html>", "must be 200", 1 },
    { "retry_after", "429 X\r\nretry-after: 61", "", "must be 200", 1 },
};

static enum script_next refuse(void *ctx, struct script_server *server, const char *body) {
    const struct row *row = ctx;
    char text[512];
    (void)body;
    (void)snprintf(text, sizeof(text), "HTTP/1.1 %s\r\nContent-Length: %zu\r\n\r\n%s", row->head,
                   strlen(row->body), row->body);
    (void)script_write_text(server, text);
    return SCRIPT_KEEP;
}

static void test_refusal(void **state) {
    struct row *row = *state;
    struct script_server *server = script_start(refuse, row);
    AUTO(jsonrpc_close) struct jsonrpc *rpc = client_of(server);
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    assert_ok(jsonrpc_batch_add(&batch, "echo", json_array()));
    assert_int_not_equal(jsonrpc_send(rpc, &batch, &why).err, E_OK);
    assert_true(strlen(why.text) > strlen(row->end));
    assert_string_equal(why.text + strlen(why.text) - strlen(row->end), row->end);
    assert_int_equal(script_request_count(server), row->request_count);
    script_stop(&server);
}

/* Returns each call's parameters as its result. Refuses a long batch, and the parameter 7. */
static enum script_next echo(void *ctx, struct script_server *server, const char *body) {
    AUTO(json_decrefp) json_t *calls = json_loads(body, 0, NULL);
    char text[1024] = "";
    (void)ctx;
    for (size_t i = 0; i == 0 || i < json_array_size(calls); i++) {
        json_t *call = json_is_array(calls) ? json_array_get(calls, i) : calls;
        (void)json_object_set(call, "result", json_object_get(call, "params"));
    }
    (void)json_dumpb(calls, text, sizeof(text) - 1, 0);
    script_reply(server, json_array_size(calls) > 3 || strstr(body, "[7]") != NULL ? 403 : 200,
                 text);
    return SCRIPT_KEEP;
}

static void test_long_batches(void **state) {
    (void)state;
    struct script_server *server = script_start(echo, NULL);
    AUTO(jsonrpc_close) struct jsonrpc *rpc = client_of(server);
    AUTO(jsonrpc_batch_close) struct jsonrpc_batch batch = { 0 };
    for (int last = 0; last < 7; last++) {
        assert_ok(jsonrpc_batch_add(&batch, "echo", json_pack("[i]", last)));
        assert_ok(jsonrpc_send(rpc, &batch, &why));
        for (size_t i = 0; i < batch.count; i++) {
            assert_true(json_equal(batch.calls[i].result, batch.calls[i].params));
        }
    }
    assert_ok(jsonrpc_batch_add(&batch, "echo", json_pack("[i]", 7)));
    assert_err(jsonrpc_send(rpc, &batch, &why), MALFORMED);
    assert_true(batch.is_refused);
    assert_null(batch.calls[0].result);
    script_stop(&server);
}

static void test_retry_after(void **state) {
    (void)state;
    static const struct {
        const char *line;
        uint32_t wait_ms;
    } cases[] = {
        { "RETRY-AFTER: 7 \r\n", 7000 },
        { "Retry-After:18446744073709551615", REFUSAL_WAIT_MS_MAX },
        { "Retry-After: Thu, 01 Jan 1970 00:01:09 GMT\r\n", 9000 },
        { "Retry-After: Thu, 01 Jan 1970 00:00:09 GMT\r\n", 0 },
        { "Retry-After: -1", 0 },
        { "Retry-After:", 0 },
        { "Age: 7", 0 },
    };
    for (size_t i = 0; i < TEST_ROWS(cases); i++) {
        assert_int_equal(refusal_wait_ms(span_str(cases[i].line), 60000), cases[i].wait_ms);
    }
}

int main(void) {
    static struct CMUnitTest tests[16] = { cmocka_unit_test(test_long_batches),
                                           cmocka_unit_test(test_retry_after) };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_refusal, rows);
    return _cmocka_run_group_tests("providers", tests, count, NULL, NULL);
}
