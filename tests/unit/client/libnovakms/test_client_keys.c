/* SPDX-License-Identifier: Apache-2.0 */
/* Named keys in libnovakms: which failures are retried, and responses that a real node never sends.
 * tests/integration/test_cli_keys.py runs every call against a real node. */
#include "client_world.h"
#include "libnovakms/client.h"
#include "libnovakms/novakms_keys.h"
#include "libnovakms/raw.h"
#include "novakms/v1/keys.pb-c.h"

static uint64_t create(struct world *w) {
    const struct novakms_create_key_args args = { .name = "k", .type = NOVAKMS_KEY_TYPE_P256 };
    return novakms_create_key_start(w->client, &args, w, keep);
}

static uint64_t rotate(struct world *w) {
    const struct novakms_rotate_key_args args = { .name = "k" };
    return novakms_rotate_key_start(w->client, &args, w, keep);
}

static uint64_t rotate_from(struct world *w) {
    const struct novakms_rotate_key_args args = { .name = "k", .from_version = 1 };
    return novakms_rotate_key_start(w->client, &args, w, keep);
}

static uint64_t disable(struct world *w) {
    const struct novakms_key_version_args args = { .name = "k", .version = 1 };
    return novakms_disable_key_start(w->client, &args, w, keep);
}

static uint64_t describe(struct world *w) {
    const struct novakms_name_args args = { .name = "k" };
    return novakms_describe_key_start(w->client, &args, w, keep);
}

/* Starts a call as the agent does. */
static uint64_t forward(struct world *w, const Novakms__V1__RotateKeyRequest *request) {
    const struct client_raw raw = { &novakms__v1__key_service__descriptor, "RotateKey",
                                    &request->base, 0 };
    uint64_t id = 0;
    assert_ok(client_forward(w->client, &raw, &id, w, keep));
    return id;
}

static uint64_t forward_rotate(struct world *w) {
    static const Novakms__V1__RotateKeyRequest request = NOVAKMS__V1__ROTATE_KEY_REQUEST__INIT;
    return forward(w, &request);
}

static uint64_t forward_rotate_from(struct world *w) {
    static Novakms__V1__RotateKeyRequest request = NOVAKMS__V1__ROTATE_KEY_REQUEST__INIT;
    request.from_version = 1;
    return forward(w, &request);
}

/* ---- Retries ---- */

#define LOST STATUS_CANCELLED /* The server closes the connection instead of responding. */

static struct retry {
    const char *name;
    uint64_t (*start)(struct world *w);
    enum status_code responses[2]; /* To the first request, and to every later one. */
    enum novakms_code code;
    unsigned request_count;
    bool maybe_executed;
} retries[] = {
    { "create_lost", create, { LOST, STATUS_OK }, NOVAKMS_OK, 2, false },
    { "create_unknown", create, { STATUS_UNKNOWN, STATUS_OK }, NOVAKMS_OK, 2, false },
    { "create_stays_unknown",
      create,
      { STATUS_UNKNOWN, STATUS_UNKNOWN },
      NOVAKMS_UNKNOWN,
      4,
      true },
    { "create_exists",
      create,
      { STATUS_ALREADY_EXISTS, STATUS_OK },
      NOVAKMS_ALREADY_EXISTS,
      1,
      false },
    { "disable_lost", disable, { LOST, STATUS_OK }, NOVAKMS_OK, 2, false },
    { "disable_lost_then_refused",
      disable,
      { LOST, STATUS_UNIMPLEMENTED },
      NOVAKMS_UNIMPLEMENTED,
      2,
      true },
    { "rotate_lost", rotate, { LOST, STATUS_OK }, NOVAKMS_UNAVAILABLE, 1, true },
    { "rotate_unknown", rotate, { STATUS_UNKNOWN, STATUS_OK }, NOVAKMS_UNKNOWN, 1, true },
    { "rotate_older_node", rotate, { STATUS_UNIMPLEMENTED, STATUS_OK }, NOVAKMS_OK, 2, false },
    { "rotate_only_older_nodes",
      rotate,
      { STATUS_UNIMPLEMENTED, STATUS_UNIMPLEMENTED },
      NOVAKMS_UNIMPLEMENTED,
      2,
      false },
    { "rotate_from_lost", rotate_from, { LOST, STATUS_OK }, NOVAKMS_OK, 2, false },
    { "rotate_from_lost_but_made",
      rotate_from,
      { LOST, STATUS_FAILED_PRECONDITION },
      NOVAKMS_FAILED_PRECONDITION,
      2,
      true },
    { "forwarded_rotate_lost", forward_rotate, { LOST, STATUS_OK }, NOVAKMS_UNAVAILABLE, 1, true },
    { "forwarded_rotate_from_lost",
      forward_rotate_from,
      { LOST, STATUS_OK },
      NOVAKMS_OK,
      2,
      false },
    { "read_lost_then_refused", describe, { LOST, STATUS_NOT_FOUND }, NOVAKMS_NOT_FOUND, 2, false },
};

static const struct retry *playing;
static size_t response_count;

static void respond(const struct scripted_request *r) {
    const enum status_code code = playing->responses[response_count++ == 0 ? 0 : 1];
    if (code == LOST) {
        net_conn_close(r->conn, OK, NULL);
    } else if (code != STATUS_OK) {
        scripted_fail(r, code, "scripted", NULL);
    } else {
        /* The responses of all these methods have the record in field 1. */
        Novakms__V1__KeyInfo key = NOVAKMS__V1__KEY_INFO__INIT;
        Novakms__V1__DescribeKeyResponse response = NOVAKMS__V1__DESCRIBE_KEY_RESPONSE__INIT;
        key.newest_version = 2;
        response.key = &key;
        scripted_answer_with(r, &response.base);
    }
}

static void test_retry(void **state) {
    const struct retry *row = *state;
    playing = row;
    response_count = 0;
    struct world *w = open_world(2);
    w->answer = respond;
    assert_true(row->start(w) > 0);
    struct novakms_result *r = wait_result(w);
    assert_result(r, row->code);
    assert_int_equal(response_count, row->request_count);
    assert_int_equal(r->maybe_executed, row->maybe_executed);
    assert_int_equal(r->key_count == 1 ? r->keys[0].newest_version : 0,
                     row->code == NOVAKMS_OK ? 2 : 0);
    novakms_free(&r);
    close_world(w);
}

/* ---- Responses ---- */

static void respond_empty(const struct scripted_request *r) {
    scripted_answer(r, SPAN_EMPTY);
}

static void expect(struct world *w, uint64_t id, enum novakms_code code) {
    assert_true(id > 0);
    struct novakms_result *r = wait_result(w);
    assert_result(r, code);
    novakms_free(&r);
}

/* A program reads keys[0], secrets[0], items and statement without checking them. */
static void test_incomplete_responses_are_errors(void **state) {
    (void)state;
    struct world *w = open_world(1);
    w->answer = respond_empty;
    const struct novakms_name_args name = { .name = "k" };
    const struct novakms_key_version_args version = { .name = "k" };
    const struct novakms_cipher_entry entry = { .input = novakms_text("x") };
    struct novakms_batch_cipher_args batch = { .name = "k", .entries = &entry, .entry_count = 1 };
    expect(w, describe(w), NOVAKMS_INTERNAL);
    expect(w, novakms_get_secret_start(w->client, &name, w, keep), NOVAKMS_INTERNAL);
    expect(w, novakms_get_public_key_start(w->client, &version, w, keep), NOVAKMS_INTERNAL);
    expect(w, novakms_batch_encrypt_start(w->client, &batch, w, keep), NOVAKMS_INTERNAL);
    batch.entry_count = NOVAKMS_BATCH_COUNT_MAX + 1;
    expect(w, novakms_batch_encrypt_start(w->client, &batch, w, keep), NOVAKMS_INVALID_ARGUMENT);
    close_world(w);
}

static void test_the_agent_forwards_every_method(void **state) {
    (void)state;
    const ProtobufCServiceDescriptor *const services[] = {
        &novakms__v1__key_service__descriptor, &novakms__v1__public_key_service__descriptor
    };
    for (size_t i = 0; i < TEST_ROWS(services); i++) {
        for (unsigned k = 0; k < services[i]->n_methods; k++) {
            const struct client_op *op = client_op_find(services[i], services[i]->methods[k].name);
            assert_non_null(op);
            assert_int_equal(op->needs_identity, i == 0);
        }
    }
}

/* Programs built against earlier releases find every field of a result where it was. */
_Static_assert(offsetof(struct novakms_result, key_version) ==
                   offsetof(struct novakms_result, version) + sizeof(struct novakms_stamp),
               "new fields of novakms_result go at its end");

int main(void) {
    struct CMUnitTest tests[2 + TEST_ROWS(retries)] = {
        cmocka_unit_test(test_incomplete_responses_are_errors),
        cmocka_unit_test(test_the_agent_forwards_every_method),
    };
    size_t count = 2;
    TEST_ADD_ROWS(tests, count, test_retry, retries);
    return cmocka_run_group_tests_name("client_keys", tests, NULL, NULL);
}
