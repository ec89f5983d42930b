/* SPDX-License-Identifier: Apache-2.0 */
/* Conditional writes in libnovakms: requests, results, and which failures are retried. */
#include "client_world.h"
#include "libnovakms/client.h"

/* The version is the greater one, so that a client that confused the two would keep it. */
#define STAMP_HLC 7u
#define VERSION_HLC 9u
#define EXPIRES_UNIX_MS 1234u

static const struct novakms_stamp expected = { .hlc = 5, .writer = { 0xaa, [15] = 0xbb } };

static uint64_t put_if(struct world *w) {
    const struct novakms_put_if_args args = { .key = novakms_text("key"),
                                              .value = novakms_text("v"),
                                              .ttl_ms = 60000,
                                              .condition = NOVAKMS_CONDITION_VERSION,
                                              .version = expected,
                                              .or_same = true };
    return novakms_put_if_start(w->client, &args, w, keep);
}

static uint64_t delete_if(struct world *w) {
    const struct novakms_delete_if_args args = { .key = novakms_text("key"),
                                                 .condition = NOVAKMS_CONDITION_VERSION,
                                                 .version = expected };
    return novakms_delete_if_start(w->client, &args, w, keep);
}

static uint64_t put_new(struct world *w) {
    const struct novakms_put_args args = { .key = novakms_text("key") };
    return novakms_put_new_start(w->client, &args, w, keep);
}

static uint64_t get_latest(struct world *w) {
    const struct novakms_get_args args = { .key = novakms_text("key") };
    return novakms_get_latest_start(w->client, &args, w, keep);
}

static uint64_t (*const writes[])(struct world *w) = { put_if, delete_if, put_new };

/* Waits until a server has received request_count requests, and returns the last of them. */
static const struct scripted_request *await(struct world *w, size_t server_idx,
                                            size_t request_count) {
    RUN_UNTIL(w, w->servers[server_idx].request_count == request_count || w->result != NULL);
    assert_null(w->result);
    return &w->servers[server_idx].requests[request_count - 1];
}

static void assert_expected(const Novakms__V1__Stamp *version) {
    assert_non_null(version);
    assert_int_equal(version->hlc, expected.hlc);
    assert_int_equal(version->writer.len, NOVAKMS_WRITER_BYTES);
    assert_memory_equal(version->writer.data, expected.writer, NOVAKMS_WRITER_BYTES);
}

/* ---- Requests and results ---- */

static void test_put_if(void **state) {
    (void)state;
    struct world *w = open_world(1);
    assert_true(put_if(w) > 0);
    const struct scripted_request *sent = await(w, 0, 1);
    assert_string_equal(sent->method, "novakms.v1.KmsService/PutIf");
    Novakms__V1__PutIfRequest *request =
        novakms__v1__put_if_request__unpack(NULL, sent->payload_len, sent->payload);
    assert_non_null(request);
    assert_span((struct novakms_span){ request->key.data, request->key.len }, "key");
    assert_span((struct novakms_span){ request->value.data, request->value.len }, "v");
    assert_int_equal(request->ttl_ms, 60000);
    assert_int_equal(request->condition, NOVAKMS__V1__CONDITION__CONDITION_VERSION);
    assert_true(request->or_same);
    assert_expected(request->version);
    novakms__v1__put_if_request__free_unpacked(request, NULL);

    Novakms__V1__Stamp stamp = make_stamp(STAMP_HLC);
    Novakms__V1__Stamp version = make_stamp(VERSION_HLC);
    Novakms__V1__PutIfResponse response = NOVAKMS__V1__PUT_IF_RESPONSE__INIT;
    response.stamp = &stamp;
    response.version = &version;
    response.expires_unix_ms = EXPIRES_UNIX_MS;
    scripted_answer_with(sent, &response.base);
    struct novakms_result *r = wait_ok(w);
    assert_int_equal(r->version.hlc, VERSION_HLC);
    assert_memory_equal(r->version.writer, version.writer.data, NOVAKMS_WRITER_BYTES);
    assert_int_equal(r->stamp.hlc, STAMP_HLC);
    assert_int_equal(r->expires_unix_ms, EXPIRES_UNIX_MS);
    novakms_free(&r);

    /* The next request carries the timestamp, and no version unless the caller set one. */
    const struct novakms_put_if_args args = { .condition = NOVAKMS_CONDITION_ABSENT };
    assert_true(novakms_put_if_start(w->client, &args, w, keep) > 0);
    sent = await(w, 0, 2);
    request = novakms__v1__put_if_request__unpack(NULL, sent->payload_len, sent->payload);
    assert_non_null(request);
    assert_int_equal(request->condition, NOVAKMS__V1__CONDITION__CONDITION_ABSENT);
    assert_null(request->version);
    assert_int_equal(request->seen->hlc, STAMP_HLC);
    assert_int_equal(request->wrote->hlc, STAMP_HLC);
    novakms__v1__put_if_request__free_unpacked(request, NULL);
    close_world(w);
}

static void test_delete_if(void **state) {
    (void)state;
    struct world *w = open_world(1);
    assert_true(delete_if(w) > 0);
    const struct scripted_request *sent = await(w, 0, 1);
    assert_string_equal(sent->method, "novakms.v1.KmsService/DeleteIf");
    Novakms__V1__DeleteIfRequest *request =
        novakms__v1__delete_if_request__unpack(NULL, sent->payload_len, sent->payload);
    assert_non_null(request);
    assert_span((struct novakms_span){ request->key.data, request->key.len }, "key");
    assert_int_equal(request->condition, NOVAKMS__V1__CONDITION__CONDITION_VERSION);
    assert_expected(request->version);
    novakms__v1__delete_if_request__free_unpacked(request, NULL);

    Novakms__V1__Stamp stamp = make_stamp(STAMP_HLC);
    Novakms__V1__DeleteIfResponse response = NOVAKMS__V1__DELETE_IF_RESPONSE__INIT;
    response.stamp = &stamp;
    response.existed = 1;
    scripted_answer_with(sent, &response.base);
    struct novakms_result *r = wait_ok(w);
    assert_true(r->existed);
    assert_int_equal(w->client->wrote.hlc, STAMP_HLC);
    novakms_free(&r);
    close_world(w);
}

/* A read is retried even if it may have been executed. */
static void test_get_latest(void **state) {
    (void)state;
    struct world *w = open_world(1);
    assert_true(get_latest(w) > 0);
    net_conn_close(await(w, 0, 1)->conn, OK, NULL);
    const struct scripted_request *sent = await(w, 0, 2);
    assert_string_equal(sent->method, "novakms.v1.KmsService/GetLatest");
    Novakms__V1__Stamp stamp = make_stamp(STAMP_HLC);
    Novakms__V1__Stamp version = make_stamp(VERSION_HLC);
    Novakms__V1__GetLatestResponse response = NOVAKMS__V1__GET_LATEST_RESPONSE__INIT;
    response.value = bin("value");
    response.stamp = &stamp;
    response.version = &version;
    response.expires_unix_ms = EXPIRES_UNIX_MS;
    scripted_answer_with(sent, &response.base);
    struct novakms_result *r = wait_ok(w);
    assert_span(r->bytes, "value");
    assert_int_equal(r->version.hlc, VERSION_HLC);
    assert_int_equal(r->expires_unix_ms, EXPIRES_UNIX_MS);
    assert_int_equal(w->client->seen.hlc, STAMP_HLC);
    assert_int_equal(w->client->wrote.hlc, 0);
    novakms_free(&r);
    close_world(w);
}

/* ---- Failures ---- */

static struct failure {
    const char *name;
    enum status_code code; /* STATUS_OK: the server closes the connection instead. */
    bool has_stamp;
    bool has_version;
    bool is_retried;
    bool maybe_executed;
} failures[] = {
    { "exists", STATUS_ALREADY_EXISTS, .has_version = true },
    { "other_version", STATUS_FAILED_PRECONDITION, .has_version = true },
    { "no_value", STATUS_FAILED_PRECONDITION, .has_version = false },
    { "no_majority", STATUS_UNAVAILABLE, .is_retried = true },
    { "older_node", STATUS_UNIMPLEMENTED, .is_retried = true },
    { "unknown", STATUS_UNKNOWN, .maybe_executed = true },
    { "unknown_but_made", STATUS_UNKNOWN, .has_stamp = true, .maybe_executed = true },
    { "deadline", STATUS_DEADLINE_EXCEEDED, .maybe_executed = true },
    { "unavailable_but_made", STATUS_UNAVAILABLE, .has_stamp = true, .maybe_executed = true },
    { "connection_lost", STATUS_OK, .maybe_executed = true },
};

static const struct failure *playing; /* The row with which every request fails. */

static void answer_failure(const struct scripted_request *r) {
    const novakms_v1_ErrorDetails details = { .has_stamp = playing->has_stamp,
                                              .stamp = { STAMP_HLC, { 1 } },
                                              .has_version = playing->has_version,
                                              .version = { VERSION_HLC, { [15] = 2 } } };
    if (playing->code == STATUS_OK) {
        net_conn_close(r->conn, OK, NULL);
    } else {
        scripted_fail(r, playing->code, "scripted", &details);
    }
}

static void test_failure(void **state) {
    const struct failure *row = *state;
    playing = row;
    for (size_t i = 0; i < TEST_ROWS(writes); i++) {
        struct world *w = open_world(2);
        w->answer = answer_failure;
        assert_true(writes[i](w) > 0);
        struct novakms_result *r = wait_result(w);
        assert_result(r,
                      row->code == STATUS_OK ? NOVAKMS_UNAVAILABLE : (enum novakms_code)row->code);
        assert_int_equal(w->servers[0].request_count + w->servers[1].request_count,
                         row->is_retried ? 2 : 1);
        assert_int_equal(r->maybe_executed, row->maybe_executed);
        assert_int_equal(r->version.hlc, row->has_version ? VERSION_HLC : 0);
        assert_int_equal(r->version.writer[15], row->has_version ? 2 : 0);
        assert_int_equal(w->client->seen.hlc, row->has_stamp ? STAMP_HLC : 0);
        assert_int_equal(w->client->wrote.hlc, row->has_stamp ? STAMP_HLC : 0);
        novakms_free(&r);
        close_world(w);
    }
}

static void test_older_node_is_explained(void **state) {
    (void)state;
    struct world *w = open_world(1);
    assert_true(put_if(w) > 0);
    scripted_fail(await(w, 0, 1), STATUS_UNIMPLEMENTED, "no method here", NULL);
    struct novakms_result *r = wait_result(w);
    assert_string_equal(r->text, "PutIf was not executed; if the node is of an older release, "
                                 "upgrade every node: no method here");
    novakms_free(&r);
    close_world(w);
}

/* The first node declines the write and the second loses it: the refusal must not hide that. */
static void test_unknown_outcome_after_a_refusal(void **state) {
    (void)state;
    struct world *w = open_world(2);
    assert_true(put_if(w) > 0);
    RUN_UNTIL(w, w->servers[0].request_count + w->servers[1].request_count == 1);
    const size_t first_idx = w->servers[0].request_count == 1 ? 0 : 1;
    scripted_fail(await(w, first_idx, 1), STATUS_UNIMPLEMENTED, "no method here", NULL);
    net_conn_close(await(w, 1 - first_idx, 1)->conn, OK, NULL);
    struct novakms_result *r = wait_result(w);
    assert_result(r, NOVAKMS_UNAVAILABLE);
    assert_true(r->maybe_executed);
    assert_int_equal(w->servers[0].request_count + w->servers[1].request_count, 2);
    novakms_free(&r);
    close_world(w);
}

/* Programs built against release 0.1.0 find every field of a result where it was. */
_Static_assert(offsetof(struct novakms_result, version) ==
                   offsetof(struct novakms_result, node_count) + sizeof(size_t),
               "new fields of novakms_result go at its end");

int main(void) {
    struct CMUnitTest tests[5 + TEST_ROWS(failures)] = {
        cmocka_unit_test(test_put_if),
        cmocka_unit_test(test_delete_if),
        cmocka_unit_test(test_get_latest),
        cmocka_unit_test(test_older_node_is_explained),
        cmocka_unit_test(test_unknown_outcome_after_a_refusal),
    };
    size_t count = TEST_LISTED(tests);
    TEST_ADD_ROWS(tests, count, test_failure, failures);
    return cmocka_run_group_tests_name("client_conditional", tests, NULL, NULL);
}
