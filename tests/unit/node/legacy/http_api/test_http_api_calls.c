/* SPDX-License-Identifier: Apache-2.0 */
/* Calls of the HTTP API, step by step, and everything that can go wrong between them. */
#include "http_api_world.h"

#define DERIVE "{\"path\":\"p\"}"
#define PUT "{\"key\":\"k\",\"value\":\"aGk=\"}"

static struct world w;
static char plain[4096];

static int open_world(void **state) {
    (void)state;
    world_open_ready(&w);
    return 0;
}

static int close_world(void **state) {
    (void)state;
    world_close(&w);
    return 0;
}

static void finish(struct http_exchange *x) {
    assert_int_equal(world_odyn(E_OK), WORLD_ENCRYPT);
    assert_int_equal(x->code, 0);
    assert_int_equal(world_odyn(E_OK), WORLD_SIGN);
    assert_int_equal(x->code, 200);
}

static void test_derive(void **state) {
    (void)state;
    struct http_exchange x;
    uint8_t key[] = { 'h', 'i' };
    world_ask(&w, &x, HTTP_VERB_POST, "/kms/derive", "{\"path\":\"p\",\"context\":\"c\"}");
    world_send(&w, &x);
    assert_int_equal(world_job_count, 0); /* Odyn is not asked for strangers. */
    world_judge(STATUS_OK, "");
    assert_int_equal(world_odyn(E_OK), WORLD_DECRYPT);
    const Novakms__V1__DeriveRequest *request = world_request("Derive");
    assert_true(request->length == 32 && request->kdf == NOVAKMS__V1__KDF__KDF_NOVA_V1);
    assert_true(request->path.len == 1 && request->context.data[0] == 'c');
    Novakms__V1__DeriveResponse response = NOVAKMS__V1__DERIVE_RESPONSE__INIT;
    response.key = (ProtobufCBinaryData){ sizeof(key), key };
    world_end(&response.base, STATUS_OK, 0);
    char want[512];
    (void)snprintf(want, sizeof(want), "NovaKMS:Response:%s:" WORLD_NODE, x.signature);
    assert_true(span_equal(world_jobs[1]->text, span_str(want)));
    finish(&x);
    assert_string_equal(world_plain(&x, plain),
                        "{\"app_id\":7,\"key\":\"aGk=\",\"length\":2,\"path\":\"p\"}");
    assert_non_null(strstr(x.fields, "x-kms-response-signature: 0x0000"));
    assert_non_null(strstr(x.fields, "01\r\n")); /* v is 0 or 1 here. */
}

/* What each kind of request asks KmsService for. */
static void test_data_requests(void **state) {
    (void)state;
    struct http_exchange x;
    world_ask(&w, &x, HTTP_VERB_PUT, "/kms/data", PUT);
    world_send(&w, &x);
    world_judge(STATUS_OK, "");
    (void)world_odyn(E_OK);
    const Novakms__V1__PutRequest *put = world_request("Put");
    assert_true(put->durability == NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM && !put->only_new);
    Novakms__V1__Stamp stamp = NOVAKMS__V1__STAMP__INIT;
    stamp.hlc = UINT64_C(1773000000123) << STORE_HLC_LOGICAL_BITS | 5;
    Novakms__V1__PutResponse put_response = NOVAKMS__V1__PUT_RESPONSE__INIT;
    put_response.stamp = &stamp;
    world_end(&put_response.base, STATUS_OK, 0);
    finish(&x);
    assert_string_equal(world_plain(&x, plain),
                        "{\"app_id\":7,\"key\":\"k\",\"updated_at_ms\":1773000000123}");

    static const char *const paths[] = { "/kms/data/a%2Fb+c", "/kms/data/a/b%20c",
                                         "/kms/data?x=1&key=a/b+c" };
    for (size_t i = 0; i < 3; i++) {
        uint8_t value[] = { 'h', 'i' };
        world_ask(&w, &x, HTTP_VERB_GET, paths[i], "");
        world_send(&w, &x);
        const Novakms__V1__GetRequest *get = world_request("Get");
        assert_true(get->proven_absence);
        assert_true(span_equal((struct span){ get->key.data, get->key.len }, SPAN_LIT("a/b c")));
        Novakms__V1__GetResponse response = NOVAKMS__V1__GET_RESPONSE__INIT;
        response.value = (ProtobufCBinaryData){ sizeof(value), value };
        world_end(&response.base, STATUS_OK, 0);
        finish(&x);
        assert_string_equal(world_plain(&x, plain), "{\"app_id\":7,\"key\":\"a/b "
                                                    "c\",\"updated_at_ms\":0,\"value\":\"aGk=\"}");
    }

    Novakms__V1__DeleteResponse response = NOVAKMS__V1__DELETE_RESPONSE__INIT;
    for (int existed = 0; existed < 2; existed++) {
        world_ask(&w, &x, HTTP_VERB_DELETE, "/kms/data", "{\"key\":\"k\"}");
        world_send(&w, &x);
        (void)world_odyn(E_OK);
        const Novakms__V1__DeleteRequest *request = world_request("Delete");
        assert_true(request->proven_absence &&
                    request->durability == NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM);
        response.existed = existed;
        world_end(&response.base, STATUS_OK, 0);
        if (existed == 0) {
            assert_int_equal(x.code, 404);
        } else {
            finish(&x);
        }
    }
}

static void test_value_too_large(void **state) {
    (void)state;
    struct http_exchange x;
    char text[256] = "{\"key\":\"k\",\"value\":\"";
    size_t len = strlen(text);
    memset(text + len, 'A', 136); /* 102 bytes. */
    (void)snprintf(text + len + 136, sizeof(text) - len - 136, "\"}");
    world_ask(&w, &x, HTTP_VERB_PUT, "/kms/data", text);
    world_send(&w, &x);
    world_judge(STATUS_OK, "");
    (void)world_odyn(E_OK);
    assert_int_equal(x.code, 400);
    assert_string_equal(x.body, "{\"code\":\"bad_request\",\"message\":"
                                "\"Value size exceeds limit 100\"}");
}

static void test_wallets_are_not_replaced(void **state) {
    (void)state;
    struct http_exchange x;
    world_ask(&w, &x, HTTP_VERB_PUT, "/kms/data",
              "{\"key\":\"wallet/eth/app/main/private_key\",\"value\":\"aGk=\"}");
    world_send(&w, &x);
    world_judge(STATUS_OK, "");
    (void)world_odyn(E_OK);
    assert_true(((const Novakms__V1__PutRequest *)world_request("Put"))->only_new);
    world_end(NULL, STATUS_ALREADY_EXISTS, 0);
    assert_int_equal(x.code, 503);
    assert_int_equal(platform_fault_reading(x.code, span_str(x.body)), PLATFORM_READS_TRANSIENT);
}

static void test_list(void **state) {
    (void)state;
    struct http_exchange x;
    uint8_t token[] = { 't' };
    uint8_t names[] = "abc";
    world_ask(&w, &x, HTTP_VERB_GET, "/kms/data", "");
    world_send(&w, &x);
    world_judge(STATUS_OK, "");
    (void)world_request("Get"); /* That nothing is missing. */
    world_end(NULL, STATUS_NOT_FOUND, 0);
    for (size_t page = 0; page < 3; page++) {
        (void)uv_run(&w.loop, UV_RUN_NOWAIT);
        const Novakms__V1__ListRequest *request = world_request("List");
        assert_int_equal(request->page_token.len, page == 0 ? 0 : 1);
        Novakms__V1__Stamp stamp = NOVAKMS__V1__STAMP__INIT;
        stamp.hlc = page == 1 ? 9 : page + 1;
        Novakms__V1__ListEntry entry = NOVAKMS__V1__LIST_ENTRY__INIT;
        entry.key = (ProtobufCBinaryData){ 1, names + page };
        entry.stamp = &stamp;
        Novakms__V1__ListEntry *entries[] = { &entry };
        Novakms__V1__ListResponse response = NOVAKMS__V1__LIST_RESPONSE__INIT;
        response.entries = entries;
        response.n_entries = 1;
        response.next_page_token = (ProtobufCBinaryData){ page < 2, token };
        world_end(&response.base, STATUS_OK, 0);
    }
    finish(&x);
    assert_string_equal(world_plain(&x, plain),
                        "{\"app_id\":7,\"count\":3,\"keys\":[\"b\",\"c\",\"a\"]}");

    /* One that goes while it waits for its page leaves the queue. */
    world_ask(&w, &x, HTTP_VERB_GET, "/kms/data", "");
    world_send(&w, &x);
    world_end(NULL, STATUS_NOT_FOUND, 0);
    x.end_cb(x.end_ctx);
    assert_null(w.api->listing);
    assert_null(world_caller->ctx == NULL ? &w : NULL);
}

/* Nothing that goes wrong may look like "not found". */
struct wrong_row {
    const char *name;
    enum status_code code;
    uint32_t retry_after_ms;
    unsigned want;
    enum platform_reading reading;
};

static struct wrong_row wrong_rows[] = {
    { "get_absent", STATUS_NOT_FOUND, 0, 404, PLATFORM_READS_NOT_FOUND },
    { "get_unproven", STATUS_UNAVAILABLE, 0, 503, PLATFORM_READS_TRANSIENT },
    { "get_deadline", STATUS_DEADLINE_EXCEEDED, 0, 503, PLATFORM_READS_TRANSIENT },
    { "get_rate", STATUS_RESOURCE_EXHAUSTED, 50, 429, PLATFORM_READS_TRANSIENT },
    { "get_quota", STATUS_RESOURCE_EXHAUSTED, 0, 400, PLATFORM_READS_FAILED },
    { "get_revoked", STATUS_PERMISSION_DENIED, 0, 403, PLATFORM_READS_FAILED },
    { "get_data_loss", STATUS_DATA_LOSS, 0, 500, PLATFORM_READS_FAILED },
};

static void test_wrong(void **state) {
    const struct wrong_row *row = *state;
    world_open_ready(&w);
    struct http_exchange x;
    world_ask(&w, &x, HTTP_VERB_GET, "/kms/data/k", "");
    world_send(&w, &x);
    world_judge(STATUS_OK, "");
    world_end(NULL, row->code, row->retry_after_ms);
    assert_int_equal(x.code, row->want);
    assert_int_equal(platform_fault_reading(x.code, span_str(x.body)), row->reading);
    /* KmsService's sentence is shown for what the application can mend. */
    assert_int_equal(strstr(x.body, "a sentence") != NULL, row->want == 400);
    world_close(&w);
}

/* Each step at Odyn fails in turn. */
static void test_odyn_fails(void **state) {
    (void)state;
    for (int step = 0; step < 3; step++) {
        struct http_exchange x;
        world_ask(&w, &x, HTTP_VERB_POST, "/kms/derive", DERIVE);
        world_send(&w, &x);
        if (step == 0) {
            world_judge(STATUS_OK, "");
        }
        (void)world_odyn(step == 0 ? E_TIMEOUT : E_OK);
        if (step > 0) {
            Novakms__V1__DeriveResponse response = NOVAKMS__V1__DERIVE_RESPONSE__INIT;
            world_end(&response.base, STATUS_OK, 0);
            (void)world_odyn(step == 1 ? E_UNAVAILABLE : E_OK);
        }
        if (step == 2) {
            (void)world_odyn(E_IO);
        }
        assert_int_equal(x.code, 500);
        assert_int_equal(platform_fault_reading(x.code, span_str(x.body)),
                         PLATFORM_READS_TRANSIENT);
        assert_int_equal(world_job_count, 0); /* What was left of it is cancelled. */
    }
    struct http_exchange x;
    world_ask(&w, &x, HTTP_VERB_POST, "/kms/derive", DERIVE);
    world_send(&w, &x);
    (void)world_odyn(E_INVALID); /* It does not open: no use in sending it again. */
    assert_int_equal(x.code, 500);
    assert_int_equal(platform_fault_reading(x.code, span_str(x.body)), PLATFORM_READS_FAILED);
    world_job_err = E_QUOTA;
    world_ask(&w, &x, HTTP_VERB_POST, "/kms/derive", DERIVE);
    world_send(&w, &x);
    assert_int_equal(x.code, 503);
    assert_int_equal(platform_fault_reading(x.code, span_str(x.body)), PLATFORM_READS_TRANSIENT);
}

/* ---- Who calls ---- */

struct judged_row {
    const char *name;
    enum status_code code;
    const char *text;
    unsigned want;
    const char *said;
};

static struct judged_row judged_rows[] = {
    { "unregistered", STATUS_PERMISSION_DENIED, "wallet 0x: wallet is not registered", 403,
      "Instance not found" },
    { "stopped", STATUS_PERMISSION_DENIED, "wallet 0x: instance is STOPPED", 403,
      "Instance not active" },
    { "unreadable", STATUS_UNAVAILABLE, "the registry timed out", 500, "out of sync" },
    { "too_many", STATUS_RESOURCE_EXHAUSTED, "too many", 503, "out of sync" },
};

static void test_authorization_result(void **state) {
    const struct judged_row *row = *state;
    world_open_ready(&w);
    struct http_exchange x[2];
    for (size_t i = 0; i < 2; i++) {
        world_ask(&w, &x[i], HTTP_VERB_POST, "/kms/derive", DERIVE);
        world_send(&w, &x[i]);
    }
    assert_int_equal(world_open_count, 1);
    world_judge(row->code, row->text);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(x[i].code, row->want);
        assert_non_null(strstr(x[i].body, row->said));
        assert_null(strstr(x[i].body, "timed out"));
    }
    assert_int_equal(world_open_count, 0);
    assert_null(w.api->caller_list.head); /* Nothing is kept of him. */
    world_close(&w);
}

/* A wallet that is revoked while calls of it are under way. */
static void test_revoked(void **state) {
    (void)state;
    struct http_exchange x[3];
    for (size_t i = 0; i < 3; i++) {
        world_ask(&w, &x[i], HTTP_VERB_POST, "/kms/derive", DERIVE);
        world_send(&w, &x[i]);
        if (i == 0) {
            world_judge(STATUS_OK, "");
            (void)world_odyn(E_OK); /* At KmsService. */
        }
    }
    world_judge(STATUS_PERMISSION_DENIED, "version is REVOKED");
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(x[i].code, 403);
        assert_non_null(strstr(x[i].body, "Version revoked"));
    }
    /* It is judged anew; what it has used stays used. */
    struct http_exchange again = x[0];
    again.code = 0;
    world_send(&w, &again);
    world_judge(STATUS_OK, "");
    assert_non_null(strstr(again.body, "Invalid or expired nonce"));
}

/* Odyn has another wallet: what was asked in the name of the former one ends. */
static void test_another_line(void **state) {
    (void)state;
    struct http_exchange x[2];
    for (size_t i = 0; i < 2; i++) {
        world_ask(&w, &x[i], HTTP_VERB_POST, "/kms/derive", DERIVE);
        world_send(&w, &x[i]);
        if (i == 0) {
            world_judge(STATUS_OK, "");
            (void)world_odyn(E_OK); /* At KmsService. */
        }
    }
    http_api_set_pool(w.api, NULL);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(platform_fault_reading(x[i].code, span_str(x[i].body)),
                         PLATFORM_READS_TRANSIENT);
    }
    world_ask(&w, &x[0], HTTP_VERB_POST, "/kms/derive", DERIVE);
    world_send(&w, &x[0]);
    assert_int_equal(x[0].code, 503);
    assert_int_equal(world_odyn(E_OK), WORLD_ADDRESS);
    assert_true(w.api->has_wallet);
}

/* ---- What counts once ---- */

static void answer_put(struct http_exchange *x) {
    Novakms__V1__PutResponse response = NOVAKMS__V1__PUT_RESPONSE__INIT;
    (void)world_odyn(E_OK);
    world_end(&response.base, STATUS_OK, 0);
    finish(x);
}

static void test_replays(void **state) {
    (void)state;
    struct http_exchange x;
    world_ask(&w, &x, HTTP_VERB_PUT, "/kms/data", PUT);
    world_send(&w, &x);
    world_judge(STATUS_OK, "");
    answer_put(&x);
    struct http_exchange again = x;
    again.code = 0;
    world_send(&w, &again);
    assert_int_equal(again.code, 403);
    assert_non_null(strstr(again.body, "Invalid or expired nonce"));

    /* The envelope under another signature, as a write of either kind. */
    again.code = 0;
    world_sign(&w, &again);
    world_send(&w, &again);
    assert_int_equal(again.code, 500);
    assert_int_equal(world_job_count, 0); /* Odyn is not asked. */
    again.code = 0;
    again.request.verb = HTTP_VERB_DELETE;
    world_sign(&w, &again);
    world_send(&w, &again);
    assert_int_equal(again.code, 500);

    /* Two at once: both are opened, one is done. */
    struct http_exchange twins[2];
    world_ask(&w, &twins[0], HTTP_VERB_PUT, "/kms/data", PUT);
    twins[1] = twins[0];
    world_sign(&w, &twins[1]);
    world_send(&w, &twins[0]);
    world_send(&w, &twins[1]);
    (void)world_odyn(E_OK);
    (void)world_odyn(E_OK);
    assert_int_equal(twins[1].code, 500);
    Novakms__V1__PutResponse response = NOVAKMS__V1__PUT_RESPONSE__INIT;
    world_end(&response.base, STATUS_OK, 0);
    finish(&twins[0]);
}

static void test_many_envelopes(void **state) {
    (void)state;
    struct http_api_call call = { .api = w.api, .who = { .app_id = 7 } };
    for (uint64_t i = 0; i < 3 * 65536; i++) {
        call.envelope_id = i * UINT64_C(0x9e3779b97f4a7c15);
        assert_false(http_api_callers_know_envelope(&call));
        assert_int_equal(http_api_callers_use_envelope(&call), PLATFORM_FINE);
    }
    for (uint64_t i = 3 * 65536 - 65536; i < 3 * 65536; i++) {
        call.envelope_id = i * UINT64_C(0x9e3779b97f4a7c15);
        assert_int_equal(http_api_callers_use_envelope(&call), PLATFORM_FAULT_DECRYPT);
    }
    assert_true(w.api->envelope_bytes <= 2 << 20);
    /* More apps than it remembers: who wrote longest ago is forgotten. */
    for (uint64_t app_id = 8; app_id < 8 + 4096; app_id++) {
        call.who.app_id = app_id;
        assert_int_equal(http_api_callers_use_envelope(&call), PLATFORM_FINE);
    }
    assert_true(http_api_callers_know_envelope(&call));
    call.who.app_id = 7;
    assert_false(http_api_callers_know_envelope(&call));
}

/* ---- The client goes, the node stops ---- */

static void test_client_gone(void **state) {
    (void)state;
    for (int step = 0; step < 4; step++) {
        struct http_exchange x;
        world_ask(&w, &x, HTTP_VERB_POST, "/kms/derive", DERIVE);
        world_send(&w, &x);
        if (step == 1) {
            world_judge(STATUS_OK, "");
        }
        if (step >= 2) {
            (void)world_odyn(E_OK);
        }
        if (step == 3) {
            Novakms__V1__DeriveResponse response = NOVAKMS__V1__DERIVE_RESPONSE__INIT;
            world_end(&response.base, STATUS_OK, 0);
        }
        x.end_cb(x.end_ctx);
        assert_int_equal(world_job_count, 0);
        if (step == 2) { /* KmsService still has the request. */
            Novakms__V1__DeriveResponse response = NOVAKMS__V1__DERIVE_RESPONSE__INIT;
            world_end(&response.base, STATUS_OK, 0);
            assert_int_equal(world_job_count, 0);
        }
        assert_int_equal(x.code, 0);
        assert_int_equal(w.api->held_bytes, 0);
    }
}

/* world_close checks that nothing is left; nor does an exchange lead back to a call that is gone. */
static void test_stop_with_calls(void **state) {
    (void)state;
    static struct http_exchange x[3];
    for (size_t i = 0; i < 3; i++) {
        world_ask(&w, &x[i], HTTP_VERB_POST, "/kms/derive", DERIVE);
        world_send(&w, &x[i]);
        if (i == 0) {
            world_judge(STATUS_OK, "");
            (void)world_odyn(E_OK);
        }
    }
    struct http_exchange late;
    world_ask(&w, &late, HTTP_VERB_GET, "/kms/data/k", "");
    http_api_stop(w.api);
    for (size_t i = 0; i < 3; i++) {
        assert_null(x[i].end_cb);
    }
    world_send(&w, &late);
    assert_int_equal(platform_fault_reading(late.code, span_str(late.body)),
                     PLATFORM_READS_TRANSIENT);
}

static void test_calls_of_one_caller(void **state) {
    (void)state;
    struct http_exchange *x = calloc(257, sizeof(*x));
    assert_non_null(x);
    for (size_t i = 0; i < 257; i++) {
        world_ask(&w, &x[i], HTTP_VERB_GET, "/kms/data/k", "");
        world_send(&w, &x[i]);
        assert_int_equal(x[i].code, i < 256 ? 0 : 503);
    }
    world_judge(STATUS_OK, "");
    while (world_caller->call_count > 0) {
        world_end(NULL, STATUS_NOT_FOUND, 0);
    }
    assert_int_equal(x[0].code, 404);
    free(x);
}

/* ---- What is answered before anybody is asked ---- */

struct early_row {
    const char *name;
    enum http_verb verb;
    const char *path;
    const char *type;
    const char *text;
    unsigned want;
    const char *said;
};

static struct early_row early_rows[] = {
    { "no_type", HTTP_VERB_POST, "/kms/derive", NULL, "{}", 415,
      "Expected request with `Content-Type: application/json`" },
    { "wrong_type", HTTP_VERB_PUT, "/kms/data", "text/json", "{}", 415, "Expected request" },
    { "almost_type", HTTP_VERB_PUT, "/kms/data", "application/notjson", "{}", 415, "Expected" },
    { "suffix_type", HTTP_VERB_PUT, "/kms/data", "Application/Problem+JSON ;a=b", "{}", 403,
      "{\"code\":\"unauthorized\"" },
    { "no_json", HTTP_VERB_DELETE, "/kms/data", "application/json", "{\"a\":}", 400,
      "Failed to parse the request body as JSON: " },
    { "no_body", HTTP_VERB_POST, "/kms/derive", "application/json", "", 400, "Failed to parse" },
    { "no_key", HTTP_VERB_GET, "/kms/data/", NULL, "", 404, "" },
    { "not_utf8", HTTP_VERB_GET, "/kms/data/%ff", NULL, "", 400,
      "Invalid URL: Invalid UTF-8 in `key`" },
    { "no_proof", HTTP_VERB_GET, "/kms/data/k", NULL, "", 403,
      "{\"code\":\"unauthorized\",\"message\":\"Missing PoP authentication headers\"}" },
};

static void test_early(void **state) {
    const struct early_row *row = *state;
    world_open_ready(&w);
    struct http_exchange x = {
        .request = { .verb = row->verb, .path = span_str(row->path), .body = span_str(row->text) },
        .content_type = row->type
    };
    world_send(&w, &x);
    assert_int_equal(x.code, row->want);
    assert_true(span_has_prefix(span_str(x.body), span_str(row->said)));
    world_close(&w);
}

static void test_not_ready(void **state) {
    (void)state;
    struct http_exchange x;
    world_ask(&w, &x, HTTP_VERB_GET, "/kms/data/k", "");
    struct http_exchange again = x;
    (void)state_readiness_set(&w.readiness, READINESS_CHECK_REPLICA, "data is missing");
    world_send(&w, &x);
    assert_int_equal(x.code, 503);
    assert_non_null(strstr(x.body, "out of sync with the cluster: data is missing"));
    /* A reason that would make the client avoid the node, or forget a key, is not told. */
    (void)state_readiness_set(&w.readiness, READINESS_CHECK_REPLICA, "a read timed out");
    world_send(&w, &again);
    assert_int_equal(again.code, 503);
    assert_non_null(strstr(again.body, "out of sync with the cluster\"}"));
}

/* After a recovery: "not found" would make an application replace its wallet. */
static void test_lost_data(void **state) {
    (void)state;
    struct http_exchange x;
    world_ask(&w, &x, HTTP_VERB_GET, "/kms/data/k", "");
    world_send(&w, &x);
    world_judge(STATUS_OK, "");
    world_end(NULL, STATUS_UNAVAILABLE, 0); /* As KmsService does until there is data. */
    assert_int_equal(x.code, 503);
    assert_non_null(strstr(x.body, "out of sync with the cluster"));
    assert_int_equal(platform_fault_reading(x.code, span_str(x.body)), PLATFORM_READS_TRANSIENT);
}

static void test_before_odyn_answers(void **state) {
    (void)state;
    world_open(&w, false);
    struct http_exchange x = { .request = { .path = SPAN_LIT("/kms/data/k") } };
    world_send(&w, &x);
    assert_int_equal(x.code, 503);
    assert_int_equal(platform_fault_reading(x.code, span_str(x.body)), PLATFORM_READS_TRANSIENT);
    (void)uv_run(&w.loop, UV_RUN_NOWAIT);
    (void)world_odyn(E_UNAVAILABLE);
    assert_false(w.api->has_wallet);
    world_close(&w);
}

static void test_turned_off(void **state) {
    (void)state;
    world_open(&w, true);
    static const struct {
        enum http_verb verb;
        const char *path;
    } rows[] = { { HTTP_VERB_GET, "/nonce" },     { HTTP_VERB_GET, "/nodes" },
                 { HTTP_VERB_GET, "/kms/data" },  { HTTP_VERB_GET, "/kms/data/k" },
                 { HTTP_VERB_PUT, "/kms/data" },  { HTTP_VERB_DELETE, "/kms/data" },
                 { HTTP_VERB_GET, "/kms/data/" }, { HTTP_VERB_POST, "/kms/derive" } };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct http_exchange x = { .request = { .verb = rows[i].verb,
                                                .path = span_str(rows[i].path) } };
        world_send(&w, &x);
        assert_int_equal(x.code, 503);
        assert_int_equal(platform_fault_reading(x.code, span_str(x.body)), PLATFORM_READS_FAILED);
    }
    world_close(&w);
}

/* Looking at a signature costs as much as making a call. Who sends many that are worth nothing takes turns,
 * and keeps nobody else from being heard; neither do calls of callers who are who they say. */
static void test_bad_proofs_have_to_wait(void **state) {
    (void)state;
    struct http_exchange x;
    const struct http_request other = { .path = SPAN_LIT("/kms/derive"),
                                        .address = SPAN_LIT("192.0.2.2") };
    bool is_over_auth_budget = false;
    world_ask(&w, &x, HTTP_VERB_POST, "/kms/derive", DERIVE);
    x.request.address = SPAN_LIT("192.0.2.1");
    (void)snprintf(x.timestamp, sizeof(x.timestamp), "1");
    for (int i = 0; i < 1000000 && !is_over_auth_budget; i++) {
        x.code = 0;
        world_send(&w, &x);
        assert_int_equal(x.code, 403);
        is_over_auth_budget = w.site.is_over_auth_budget(w.site.auth_budget_ctx, &x.request);
    }
    assert_true(is_over_auth_budget);
    assert_false(w.site.is_over_auth_budget(w.site.auth_budget_ctx, &other));
    x.request.path = SPAN_LIT("/nonce");
    assert_false(w.site.is_over_auth_budget(w.site.auth_budget_ctx, &x.request));
}

/* One in each turn of the loop, however many there are; a client that goes does not wait. */
static void test_large_calls_take_turns(void **state) {
    (void)state;
    static char large[100000];
    static struct http_exchange x[4]; /* The last one outlasts this. */
    memset(large, ' ', sizeof(large));
    for (size_t i = 0; i < 4; i++) {
        world_ask(&w, &x[i], HTTP_VERB_PUT, "/kms/data", PUT);
        x[i].request.body = (struct span){ (const uint8_t *)large, sizeof(large) };
        world_send(&w, &x[i]);
    }
    x[1].end_cb(x[1].end_ctx);
    const unsigned want[][4] = { { 0, 0, 0, 0 }, { 400, 0, 0, 0 }, { 400, 0, 400, 0 } };
    for (size_t turn = 0; turn < 3; turn++) {
        for (size_t i = 0; i < 4; i++) {
            assert_int_equal(x[i].code, want[turn][i]);
        }
        (void)uv_run(&w.loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(x[3].code, 400);
    world_ask(&w, &x[0], HTTP_VERB_PUT, "/kms/data", PUT);
    x[0].request.body = (struct span){ (const uint8_t *)large, sizeof(large) };
    world_send(&w, &x[0]); /* It still waits when everything stops. */
}

#define IN_WORLD(test) cmocka_unit_test_setup_teardown(test, open_world, close_world)

int main(void) {
    struct CMUnitTest
        tests[TEST_ROWS(wrong_rows) + TEST_ROWS(judged_rows) + TEST_ROWS(early_rows) + 19];
    size_t count = 0;
    TEST_ADD_ROWS(tests, count, test_wrong, wrong_rows);
    TEST_ADD_ROWS(tests, count, test_authorization_result, judged_rows);
    TEST_ADD_ROWS(tests, count, test_early, early_rows);
    const struct CMUnitTest others[] = {
        IN_WORLD(test_derive),
        IN_WORLD(test_data_requests),
        IN_WORLD(test_value_too_large),
        IN_WORLD(test_wallets_are_not_replaced),
        IN_WORLD(test_list),
        IN_WORLD(test_odyn_fails),
        IN_WORLD(test_revoked),
        IN_WORLD(test_another_line),
        IN_WORLD(test_replays),
        IN_WORLD(test_many_envelopes),
        IN_WORLD(test_client_gone),
        IN_WORLD(test_stop_with_calls),
        IN_WORLD(test_calls_of_one_caller),
        IN_WORLD(test_not_ready),
        IN_WORLD(test_lost_data),
        IN_WORLD(test_bad_proofs_have_to_wait),
        IN_WORLD(test_large_calls_take_turns),
        cmocka_unit_test(test_before_odyn_answers),
        cmocka_unit_test(test_turned_off),
    };
    memcpy(tests + count, others, sizeof(others));
    return cmocka_run_group_tests_name("http_api_calls", tests, NULL, NULL);
}
