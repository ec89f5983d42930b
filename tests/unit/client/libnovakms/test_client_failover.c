/* SPDX-License-Identifier: Apache-2.0 */
/* What libnovakms does with several servers: when it goes on to the next, and when not. */
#include "client_world.h"
#include "libnovakms/call/raw.h"
#include "libnovakms/client.h"
#include "novakms/v1/node.pb-c.h"

static void test_next_server_when_refused(void **state) {
    (void)state;
    struct world *w = open_world(2);
    scripted_stop_listening(&w->servers[0]);
    w->answer = answer_stored;
    for (size_t i = 1; i <= 3; i++) {
        assert_true(put(w) > 0);
        struct novakms_result *r = wait_ok(w);
        assert_int_equal(w->servers[1].request_count, i); /* And it stays there. */
        novakms_free(&r);
    }
    assert_int_equal(w->servers[1].open_count, 1);
    close_world(w);
}

static void test_all_refused(void **state) {
    (void)state;
    struct world *w = open_world(2);
    scripted_stop_listening(&w->servers[0]);
    scripted_stop_listening(&w->servers[1]);
    struct novakms_result *r = get_key(w);
    assert_result(r, NOVAKMS_UNAVAILABLE);
    assert_false(r->maybe_executed);
    novakms_free(&r);
    close_world(w);
}

static void unavailable(const struct scripted_request *r) {
    struct world *w = net_io_loop(net_conn_io(r->conn))->data;
    if (w->servers[1].request_count == 0) {
        scripted_fail(r, STATUS_UNAVAILABLE, "the node does not serve: starting", NULL);
    } else {
        answer_value(r);
    }
}

static void test_read_fails_over_when_a_node_does_not_serve(void **state) {
    (void)state;
    struct world *w = open_world(2);
    w->answer = unavailable;
    struct novakms_result *r = get_key(w);
    assert_result(r, NOVAKMS_OK);
    assert_int_equal(w->servers[0].request_count, 1);
    assert_int_equal(w->servers[1].request_count, 1);
    novakms_free(&r);
    close_world(w);
}

static void unavailable_first(const struct scripted_request *r) {
    struct world *w = net_io_loop(net_conn_io(r->conn))->data;
    if (w->servers[1].request_count == 0) {
        scripted_fail(r, STATUS_UNAVAILABLE, "the node does not serve: starting", NULL);
    } else {
        answer_stored(r);
    }
}

/* UNAVAILABLE says that nothing was stored. */
static void test_write_fails_over_when_a_node_does_not_serve(void **state) {
    (void)state;
    struct world *w = open_world(2);
    w->answer = unavailable_first;
    for (size_t i = 1; i <= 2; i++) {
        assert_true(put(w) > 0);
        struct novakms_result *r = wait_ok(w);
        assert_int_equal(w->servers[0].request_count, 1);
        assert_int_equal(w->servers[1].request_count, i); /* And it stays there. */
        novakms_free(&r);
    }
    close_world(w);
}

static void no_such_key(const struct scripted_request *r) {
    scripted_fail(r, STATUS_NOT_FOUND, "no such key", NULL);
}

/* An error of the call is an answer too: the server that gave it comes first from then on. */
static void test_server_that_answers_is_kept(void **state) {
    (void)state;
    struct world *w = open_world(2);
    scripted_stop_listening(&w->servers[0]);
    w->answer = no_such_key;
    struct novakms_result *r = get_key(w);
    assert_result(r, NOVAKMS_NOT_FOUND);
    assert_int_equal(w->client->preferred_idx, 1);
    novakms_free(&r);
    close_world(w);
}

static void test_restriction_ends_the_use_of_an_open_connection(void **state) {
    (void)state;
    struct world *w = open_world(2);
    const struct wallet second = wallet_of(FIRST_SEED + 1);
    w->answer = answer_stored;
    for (size_t i = 0; i < 2; i++) {
        assert_true(put(w) > 0);
        struct novakms_result *r = wait_ok(w);
        assert_int_equal(w->servers[0].request_count, 1);
        assert_int_equal(w->servers[1].request_count, i);
        novakms_free(&r);
        client_restrict(w->client, &second, 1, "it is the first");
    }
    const struct wallet first = wallet_of(FIRST_SEED);
    client_restrict(w->client, &first, 1, "none is left");
    struct novakms_result *r = get_key(w);
    assert_result(r, NOVAKMS_UNAUTHENTICATED);
    assert_non_null(strstr(r->text, "none is left"));
    assert_int_equal(w->servers[1].open_count, 1);
    novakms_free(&r);
    close_world(w);
}

/* What a server says, or the channel in its stead, when a request's own time is over. */
static void late(const struct scripted_request *r) {
    scripted_fail(r, STATUS_DEADLINE_EXCEEDED, "no answer in time", NULL);
}

static void late_first(const struct scripted_request *r) {
    struct world *w = net_io_loop(net_conn_io(r->conn))->data;
    if (w->servers[1].request_count == 0) {
        late(r);
    } else {
        answer_value(r);
    }
}

/* A server that hangs has only a share of a read's time. */
static void test_read_leaves_a_hung_server(void **state) {
    (void)state;
    struct world *w = open_world(2);
    w->answer = late_first;
    struct novakms_get_args args = { .key = novakms_text("key"), .timeout_ms = RUN_MS_MAX };
    assert_true(novakms_get_start(w->client, &args, w, keep) > 0);
    struct novakms_result *r = wait_ok(w);
    assert_true(w->servers[0].requests[0].timeout_ms <= RUN_MS_MAX / 2);
    assert_true(w->servers[1].requests[0].timeout_ms > RUN_MS_MAX / 2);
    novakms_free(&r);
    close_world(w);
}

/* A write has all of its time on one server, and ends with it. */
static void test_write_stays_with_a_hung_server(void **state) {
    (void)state;
    struct world *w = open_world(2);
    w->answer = late;
    struct novakms_put_args args = { .key = novakms_text("key"), .timeout_ms = RUN_MS_MAX };
    assert_true(novakms_put_start(w->client, &args, w, keep) > 0);
    struct novakms_result *r = wait_result(w);
    assert_result(r, NOVAKMS_DEADLINE_EXCEEDED);
    assert_true(w->servers[0].requests[0].timeout_ms > RUN_MS_MAX / 2);
    assert_int_equal(w->servers[1].accept_count, 0);
    novakms_free(&r);
    close_world(w);
}

/* Only the second server says anything. */
static void store_on_second(const struct scripted_request *r) {
    struct world *w = net_io_loop(net_conn_io(r->conn))->data;
    if (w->servers[1].request_count > 0) {
        answer_stored(r);
    }
}

/* The next write must not be lost to it, too. */
static void test_next_write_leaves_a_silent_server(void **state) {
    (void)state;
    struct world *w = open_world(2);
    w->answer = store_on_second;
    struct novakms_put_args args = { .key = novakms_text("key"), .timeout_ms = 200 };
    assert_true(novakms_put_start(w->client, &args, w, keep) > 0);
    struct novakms_result *r = wait_result(w);
    assert_result(r, NOVAKMS_DEADLINE_EXCEEDED);
    RUN_UNTIL(w, !r->maybe_executed || w->servers[0].request_count > 0); /* It may be unread. */
    assert_int_equal(r->maybe_executed, w->servers[0].request_count > 0);
    novakms_free(&r);
    assert_true(put(w) > 0);
    r = wait_ok(w);
    assert_int_equal(w->servers[1].request_count, 1);
    novakms_free(&r);
    close_world(w);
}

/* Its timeouts are long, so only the end of a head start moves a call to the next server. */
static struct world *open_eager_world(void) {
    struct world *w = make_world(2);
    uint8_t key[NOVAKMS_KEY_BYTES];
    memset(key, CLIENT_SEED, sizeof(key));
    open_eager_client(w, (struct novakms_cfg){ .identity_key = key,
                                               .timeout_ms = RUN_MS_MAX,
                                               .connect_timeout_ms = RUN_MS_MAX });
    return w;
}

/* Until it is sent, a write can go elsewhere: here the first server does not even shake hands. */
static void test_unsent_write_fails_over(void **state) {
    (void)state;
    struct world *w = open_eager_world();
    w->servers[0].is_mute = true;
    w->answer = answer_stored;
    struct novakms_put_args args = { .key = novakms_text("key"),
                                     .timeout_ms = 2 * CLIENT_TRY_MS_MIN + RUN_MS_MAX / 10 };
    assert_true(novakms_put_start(w->client, &args, w, keep) > 0);
    struct novakms_result *r = wait_ok(w);
    assert_int_equal(w->servers[1].request_count, 1);
    novakms_free(&r);
    close_world(w);
}

static void test_next_server_starts_beside_one_that_hangs(void **state) {
    (void)state;
    struct world *w = open_eager_world();
    struct novakms_get_args args = { .key = novakms_text("key") };
    uint64_t start_ms = clock_mono_ms();
    w->answer = answer_value;
    w->servers[0].is_mute = true;
    assert_true(novakms_get_start(w->client, &args, w, keep) > 0);
    struct novakms_result *r = wait_ok(w);
    assert_int_equal(w->servers[1].request_count, 1);
    assert_true(clock_mono_ms() - start_ms < RUN_MS_MAX / 4);
    novakms_free(&r);
    close_world(w);
}

/* The first one is only slow, and the next one hangs. */
static void test_call_returns_to_a_slow_server(void **state) {
    (void)state;
    struct world *w = open_eager_world();
    struct novakms_get_args args = { .key = novakms_text("key") };
    uint64_t start_ms = clock_mono_ms();
    assert_int_equal(uv_poll_stop(&w->servers[0].accept_poll), 0);
    w->answer = answer_value;
    w->servers[1].is_mute = true;
    assert_true(novakms_get_start(w->client, &args, w, keep) > 0);
    RUN_UNTIL(w, w->servers[1].accept_count == 1);
    assert_int_equal(uv_poll_start(&w->servers[0].accept_poll, UV_READABLE, scripted_accept), 0);
    struct novakms_result *r = wait_ok(w);
    assert_int_equal(w->servers[0].request_count, 1);
    assert_true(clock_mono_ms() - start_ms < RUN_MS_MAX / 4);
    novakms_free(&r);
    close_world(w);
}

struct cancelling {
    struct world *w;
    uint64_t other_id;
    struct novakms_result *result;
};

static void cancel_other(void *data, struct novakms_result *result) {
    struct cancelling *c = data;
    c->result = result;
    novakms_cancel(c->w->client, c->other_id);
}

/* Both lost their connection; the second is cancelled before it is told so, or tried again. */
static void test_cancel_inside_a_callback(void **state) {
    (void)state;
    struct world *w = open_world(2);
    struct cancelling c = { .w = w };
    struct novakms_put_args args = { .key = novakms_text("key") };
    assert_true(novakms_put_start(w->client, &args, &c, cancel_other) > 0);
    c.other_id = start_get(w);
    RUN_UNTIL(w, w->servers[0].request_count == 2);
    scripted_drop(&w->servers[0]);
    struct novakms_result *r = wait_result(w);
    assert_result(r, NOVAKMS_CANCELLED);
    assert_result(c.result, NOVAKMS_UNAVAILABLE);
    assert_int_equal(w->servers[1].accept_count, 0);
    novakms_free(&r);
    novakms_free(&c.result);
    close_world(w);
}

static void refuse_caller(struct scripted_server *s, struct net_conn *conn) {
    (void)s;
    scripted_goaway(conn, 0, STATUS_PERMISSION_DENIED, "wallet is not registered");
    net_conn_finish(conn);
}

/* All nodes read the same registry. */
static void test_refused_caller_stays_refused(void **state) {
    (void)state;
    struct world *w = open_world(2);
    w->servers[0].on_open = refuse_caller;
    assert_true(put(w) > 0);
    struct novakms_result *r = wait_result(w);
    assert_result(r, NOVAKMS_PERMISSION_DENIED);
    assert_int_equal(w->servers[1].accept_count, 0);
    novakms_free(&r);
    close_world(w);
}

static void does_not_serve(const struct scripted_request *r) {
    scripted_fail(r, STATUS_UNAVAILABLE, "the node does not serve: starting", NULL);
}

/* Of two failures the one that says more is told, whichever came first. */
static void test_a_nodes_error_is_reported(void **state) {
    (void)state;
    for (size_t dead = 0; dead < 2; dead++) {
        struct world *w = open_world(2);
        scripted_stop_listening(&w->servers[dead]);
        w->answer = does_not_serve;
        assert_true(put(w) > 0);
        struct novakms_result *r = wait_result(w);
        assert_result(r, NOVAKMS_UNAVAILABLE);
        assert_string_equal(r->text, "the node does not serve: starting");
        novakms_free(&r);
        close_world(w);
    }
}

/* A single node is asked once: it said why. */
static void test_answered_unavailable_is_final(void **state) {
    (void)state;
    struct world *w = open_world(1);
    w->answer = unavailable;
    struct novakms_result *r = get_key(w);
    assert_result(r, NOVAKMS_UNAVAILABLE);
    assert_int_equal(w->servers[0].request_count, 1);
    novakms_free(&r);
    close_world(w);
}

static void rate_limited(const struct scripted_request *r) {
    novakms_v1_ErrorDetails details = { .retry_after_ms = 250 };
    scripted_fail(r, STATUS_RESOURCE_EXHAUSTED, "over the rate limit", &details);
}

static void test_rate_limit_is_reported(void **state) {
    (void)state;
    struct world *w = open_world(2);
    w->answer = rate_limited;
    struct novakms_result *r = get_key(w);
    assert_result(r, NOVAKMS_RESOURCE_EXHAUSTED);
    assert_int_equal(r->retry_after_ms, 250);
    assert_int_equal(w->servers[0].request_count, 1);
    assert_int_equal(w->servers[1].request_count, 0);
    novakms_free(&r);
    close_world(w);
}

/* ---- Screening ---- */

#define SOME_MEASUREMENT "0x" ATTESTATION_AWS_ROOT_HEX

static bool is_screening(const struct scripted_request *r) {
    return strcmp(r->method, "novakms.v1.NodeService/GetAttestation") == 0;
}

/* Gives a document only to a request without a nonce. */
static void answer_busily(const struct scripted_request *r) {
    Novakms__V1__GetAttestationResponse response = NOVAKMS__V1__GET_ATTESTATION_RESPONSE__INIT;
    response.document = bin("document");
    if (!is_screening(r)) {
        answer_value(r);
    } else if (r->payload_len > 0) {
        scripted_fail(r, STATUS_RESOURCE_EXHAUSTED, "busy", NULL);
    } else {
        scripted_answer_with(r, &response.base);
    }
}

static RC accept_second(void *ctx, const struct client_evidence *evidence, struct status *why) {
    const struct wallet second = wallet_of(FIRST_SEED + 1);
    (*(size_t *)ctx)++;
    assert_int_equal(evidence->nonce.len, 0);
    assert_true(span_equal(evidence->document, SPAN_LIT("document")));
    return wallet_equal(evidence->wallet, &second) ? OK : FAIL(why, DENIED, "other code");
}

static void get_expecting(struct world *w, enum novakms_code code, const char *text) {
    struct novakms_result *r = get_key(w);
    assert_result(r, code);
    assert_non_null(strstr(r->text, text));
    novakms_free(&r);
}

static void test_a_wallet_is_screened_once(void **state) {
    (void)state;
    struct world *w = open_world(2);
    size_t judged_count = 0;
    w->answer = answer_busily;
    client_set_judge(w->client, &(struct client_judge){ accept_second, &judged_count, true });
    get_expecting(w, NOVAKMS_OK, "");
    RUN_UNTIL(w, judged_count == 2);
    scripted_drop(&w->servers[1]);
    get_expecting(w, NOVAKMS_OK, "");
    assert_int_equal(w->servers[1].open_count, 2);
    size_t screening_count = 0;
    for (size_t i = 0; i < w->servers[1].request_count; i++) {
        screening_count += is_screening(&w->servers[1].requests[i]) ? 1 : 0;
    }
    assert_int_equal(screening_count, 2); /* With a nonce, and without. */
    for (size_t i = 0; i < w->servers[0].request_count; i++) {
        assert_true(is_screening(&w->servers[0].requests[i]));
    }
    close_world(w);
}

static void test_a_refused_wallet_is_screened_again_later(void **state) {
    (void)state;
    struct world *w = open_world(1);
    size_t judged_count = 0;
    w->answer = answer_busily;
    client_set_judge(w->client, &(struct client_judge){ accept_second, &judged_count, false });
    get_expecting(w, NOVAKMS_UNAUTHENTICATED, "other code");
    struct client_verdict *verdict = &w->client->screen.verdicts[0];
    const uint64_t first_retry_at_ms = verdict->retry_at_ms;
    verdict->retry_at_ms = UINT64_MAX;
    get_expecting(w, NOVAKMS_UNAUTHENTICATED, "other code");
    assert_int_equal(w->servers[0].request_count, 1);
    verdict->retry_at_ms = 0;
    get_expecting(w, NOVAKMS_UNAUTHENTICATED, "other code");
    assert_int_equal(judged_count, 2);
    assert_true(verdict->retry_at_ms >= first_retry_at_ms + 500);
    close_world(w);
}

static void test_measurements_apply_to_an_open_connection(void **state) {
    (void)state;
    struct world *w = open_world(1);
    char error[NOVAKMS_TEXT_BYTES] = "";
    w->answer = answer_busily;
    assert_int_equal(novakms_require_measurements(w->client, " ", NULL, error),
                     NOVAKMS_INVALID_ARGUMENT);
    assert_non_null(strstr(error, "measurements must be"));
    assert_int_equal(novakms_require_measurements(w->client, SOME_MEASUREMENT, "00", NULL),
                     NOVAKMS_INVALID_ARGUMENT);
    get_expecting(w, NOVAKMS_OK, "");
    assert_int_equal(novakms_require_measurements(w->client, SOME_MEASUREMENT, NULL, error),
                     NOVAKMS_OK);
    get_expecting(w, NOVAKMS_UNAUTHENTICATED, "its attestation fails");
    assert_int_equal(w->servers[0].request_count, 2);
    assert_true(is_screening(&w->servers[0].requests[1]));
    close_world(w);
}

static void deny_caller(struct scripted_server *s, struct net_conn *conn) {
    (void)s;
    scripted_goaway(conn, 0, STATUS_PERMISSION_DENIED, "wallet is not registered");
}

static void test_an_unscreened_server_cannot_end_a_call(void **state) {
    (void)state;
    struct world *w = open_world(2);
    size_t judged_count = 0;
    w->answer = answer_busily;
    w->servers[0].on_open = deny_caller;
    w->servers[0].on_frame = NULL;
    client_set_judge(w->client, &(struct client_judge){ accept_second, &judged_count, false });
    get_expecting(w, NOVAKMS_OK, "");
    close_world(w);
}

static void claim_absence(struct scripted_server *s, struct net_conn *conn) {
    (void)s;
    scripted_goaway(conn, 0, STATUS_NOT_FOUND, "no such key");
}

static void test_an_unscreened_server_cannot_report_an_absence(void **state) {
    (void)state;
    struct world *w = open_world(1);
    w->servers[0].on_open = claim_absence;
    w->servers[0].on_frame = NULL;
    assert_int_equal(novakms_require_measurements(w->client, SOME_MEASUREMENT, NULL, NULL),
                     NOVAKMS_OK);
    get_expecting(w, NOVAKMS_UNAVAILABLE, "no such key");
    close_world(w);
}

/* The client infers the reason from this text, as it does for a node that sends none. */
static void answer_pending(const struct scripted_request *r) {
    if (is_screening(r)) {
        answer_busily(r);
    } else {
        scripted_fail(r, STATUS_UNAVAILABLE, "the app's owner is being checked on chain", NULL);
    }
}

static void test_an_unscreened_server_cannot_hide_a_pending_check(void **state) {
    (void)state;
    struct world *w = open_world(2);
    size_t judged_count = 0;
    w->answer = answer_busily;
    client_set_judge(w->client, &(struct client_judge){ accept_second, &judged_count, false });
    get_expecting(w, NOVAKMS_OK, ""); /* The next call begins with the accepted server. */
    w->answer = answer_pending;
    struct novakms_result *r = get_key(w);
    assert_result(r, NOVAKMS_UNAVAILABLE);
    assert_int_equal(r->reason, REASON_CHAIN_CHECK_PENDING);
    novakms_free(&r);
    close_world(w);
}

static void answer_unready(const struct scripted_request *r) {
    if (is_screening(r)) {
        answer_busily(r);
    } else {
        scripted_fail(r, STATUS_UNAVAILABLE, "not ready yet", NULL);
    }
}

static void test_an_unscreened_server_cannot_hide_an_unready_node(void **state) {
    (void)state;
    struct world *w = open_world(2);
    size_t judged_count = 0;
    w->answer = answer_busily;
    client_set_judge(w->client, &(struct client_judge){ accept_second, &judged_count, false });
    get_expecting(w, NOVAKMS_OK, "");
    w->answer = answer_unready;
    get_expecting(w, NOVAKMS_UNAVAILABLE, "not ready yet");
    close_world(w);
}

static void test_a_screening_times_out(void **state) {
    (void)state;
    struct world *w = make_world(1);
    open_client(w, (struct novakms_cfg){ .connect_timeout_ms = 300, .attempt_count_max = 1 });
    assert_int_equal(novakms_require_measurements(w->client, SOME_MEASUREMENT, NULL, NULL),
                     NOVAKMS_OK);
    assert_true(novakms_status_start(w->client, NULL, w, keep) > 0);
    struct novakms_result *r = wait_result(w);
    assert_result(r, NOVAKMS_UNAVAILABLE);
    assert_true(w->servers[0].request_count <= 1);
    novakms_free(&r);
    close_world(w);
}

int main(void) {
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_next_server_when_refused),
        cmocka_unit_test(test_all_refused),
        cmocka_unit_test(test_read_fails_over_when_a_node_does_not_serve),
        cmocka_unit_test(test_write_fails_over_when_a_node_does_not_serve),
        cmocka_unit_test(test_server_that_answers_is_kept),
        cmocka_unit_test(test_restriction_ends_the_use_of_an_open_connection),
        cmocka_unit_test(test_read_leaves_a_hung_server),
        cmocka_unit_test(test_write_stays_with_a_hung_server),
        cmocka_unit_test(test_next_write_leaves_a_silent_server),
        cmocka_unit_test(test_unsent_write_fails_over),
        cmocka_unit_test(test_next_server_starts_beside_one_that_hangs),
        cmocka_unit_test(test_call_returns_to_a_slow_server),
        cmocka_unit_test(test_cancel_inside_a_callback),
        cmocka_unit_test(test_refused_caller_stays_refused),
        cmocka_unit_test(test_a_nodes_error_is_reported),
        cmocka_unit_test(test_answered_unavailable_is_final),
        cmocka_unit_test(test_rate_limit_is_reported),
        cmocka_unit_test(test_a_wallet_is_screened_once),
        cmocka_unit_test(test_a_refused_wallet_is_screened_again_later),
        cmocka_unit_test(test_measurements_apply_to_an_open_connection),
        cmocka_unit_test(test_an_unscreened_server_cannot_end_a_call),
        cmocka_unit_test(test_an_unscreened_server_cannot_hide_a_pending_check),
        cmocka_unit_test(test_an_unscreened_server_cannot_hide_an_unready_node),
        cmocka_unit_test(test_an_unscreened_server_cannot_report_an_absence),
        cmocka_unit_test(test_a_screening_times_out),
    };
    return cmocka_run_group_tests_name("client_failover", tests, NULL, NULL);
}
