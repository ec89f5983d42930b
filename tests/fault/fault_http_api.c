/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP API without memory: every request is answered, none with "not found". */
#include "fault.h"
#include "http_api_world.h"

/* What KmsService answers. */
static void end_work(void) {
    uint8_t bytes[] = { 'h', 'i' };
    const struct rpc_caller_call *call = &world_caller->calls[world_caller->call_count - 1];
    const char *method = call->service->methods[call->method_idx].name;
    Novakms__V1__ListEntry entry = NOVAKMS__V1__LIST_ENTRY__INIT;
    Novakms__V1__ListEntry *entries[] = { &entry };
    Novakms__V1__DeriveResponse derive = NOVAKMS__V1__DERIVE_RESPONSE__INIT;
    Novakms__V1__PutResponse put = NOVAKMS__V1__PUT_RESPONSE__INIT;
    Novakms__V1__GetResponse get = NOVAKMS__V1__GET_RESPONSE__INIT;
    Novakms__V1__ListResponse list = NOVAKMS__V1__LIST_RESPONSE__INIT;
    derive.key = get.value = entry.key = (ProtobufCBinaryData){ sizeof(bytes), bytes };
    list.entries = entries;
    list.n_entries = 1;
    world_end(strcmp(method, "Derive") == 0 ? &derive.base
              : strcmp(method, "Put") == 0  ? &put.base
              : strcmp(method, "Get") == 0  ? &get.base
                                            : &list.base,
              STATUS_OK, 0);
}

/* Everybody does his part until the request is answered. */
static void settle(struct world *w, const struct http_exchange *x) {
    bool is_judged = false;
    for (int step = 0; x->code == 0 && step < 20; step++) {
        if (world_caller != NULL && !is_judged) {
            world_judge(STATUS_OK, "");
            is_judged = true;
        } else if (world_caller != NULL && world_caller->call_count > 0) {
            end_work();
        } else if (world_job_count > 0) {
            (void)world_odyn(E_OK);
        } else {
            (void)uv_run(&w->loop, UV_RUN_NOWAIT); /* The next page of a list. */
        }
    }
}

static void check(enum http_verb verb, const char *path, const char *plain) {
    unsigned refused_count = 0;
    FAULT_EACH(nth) {
        struct world w;
        struct http_exchange x;
        world_open_ready(&w);
        world_ask(&w, &x, verb, path, plain);
        fault_arm(nth);
        world_send(&w, &x);
        settle(&w, &x);
        bool is_hit = fault_disarm();
        if (x.code != 200) {
            assert_true(is_hit);
            assert_int_equal(platform_fault_reading(x.code, span_str(x.body)),
                             PLATFORM_READS_TRANSIENT);
            refused_count++;
        }
        world_close(&w);
    }
    assert_true(refused_count >= 4);
}

static void test_calls(void **state) {
    (void)state;
    check(HTTP_VERB_POST, "/kms/derive", "{\"path\":\"p\"}");
    check(HTTP_VERB_PUT, "/kms/data", "{\"key\":\"k\",\"value\":\"aGk=\"}");
    check(HTTP_VERB_GET, "/kms/data/k", "");
    check(HTTP_VERB_GET, "/kms/data", "");
}

static void test_init(void **state) {
    (void)state;
    uv_loop_t loop;
    assert_int_equal(uv_loop_init(&loop), 0);
    FAULT_EACH(nth) {
        struct http_api *api = NULL;
        const struct http_api_cfg cfg = { .loop = &loop };
        fault_arm(nth);
        struct rc rc = http_api_init(&api, &cfg);
        assert_int_equal(rc.err, fault_disarm() ? E_NOMEM : E_OK);
        assert_int_equal(api == NULL, fault_was_hit());
        if (api != NULL) {
            http_api_stop(api);
            (void)uv_run(&loop, UV_RUN_DEFAULT);
            http_api_close(&api);
        }
    }
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_init),
        cmocka_unit_test(test_calls),
    };
    return cmocka_run_group_tests_name("fault/http_api", tests, NULL, NULL);
}
