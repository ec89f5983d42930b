/* SPDX-License-Identifier: Apache-2.0 */
/* Memory that the server has not got. */
#include "fault.h"
#include "plain_fixture.h"

/* The heap of deadlines has room for so many before it grows. */
#define ROOM_COUNT 64u

static uint64_t count_held(struct client *c, uint64_t id) {
    client_get(c, id, "count", 0);
    struct frame frame = client_response(c, id, STATUS_OK);
    Novakms__V1__GetResponse *out =
        novakms__v1__get_response__unpack(NULL, frame.payload.len, frame.payload.ptr);
    assert_non_null(out);
    uint64_t held_count = out->expires_unix_ms;
    novakms__v1__get_response__free_unpacked(out, NULL);
    return held_count;
}

/* A call that could not wait is not begun: once it is, it may have written, and RESOURCE_EXHAUSTED
 * says that it has not. */
static void test_no_room_to_wait(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    fixture_start(f, (struct rpc_server_cfg){ 0 });
    struct client c = client_as(f, 1);
    uint64_t id = 0;
    while (id < ROOM_COUNT - 1) {
        client_get(&c, ++id, "hold", 300000);
    }
    assert_int_equal(count_held(&c, ++id), ROOM_COUNT - 1);
    client_get(&c, ++id, "hold", 300000);
    fault_fail_reallocs(true);
    client_get(&c, ++id, "hold", 300000);
    client_response(&c, id, STATUS_RESOURCE_EXHAUSTED);
    fault_fail_reallocs(false);
    assert_int_equal(count_held(&c, ++id), ROOM_COUNT);
    client_get(&c, ++id, "hold", 300000);
    assert_int_equal(count_held(&c, ++id), ROOM_COUNT + 1);
    client_close(&c);
    fixture_stop(f);
}

/* ---- The plain port ---- */

/* Whoever is accepted is answered, and whoever cannot be sees the end of the stream. */
static void test_plain_conn(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    fixture_start(f, (struct rpc_server_cfg){ 0 });
    FAULT_EACH(nth) {
        uint8_t buf[8];
        fault_arm(nth);
        int fd = plain_open(f);
        client_send_raw(fd, SPAN_LIT("hello"));
        size_t len = client_recv_raw(fd, buf, sizeof(buf));
        assert_int_equal(len, fault_disarm() ? 0 : 5);
        (void)close(fd);
    }
    fixture_stop(f);
}

static size_t upgrade_data(struct net_conn *conn, struct span input) {
    struct status why;
    assert_true(rpc_conn_may_upgrade(conn, SPAN_LIT("192.0.2.1"), &why));
    net_conn_write(conn, SPAN_LIT("!"));
    rpc_conn_upgrade(conn);
    return input.len;
}

static const struct net_conn_ops *upgrade_accept(void *ctx, struct net_conn *conn) {
    static const struct net_conn_ops ops = { .data = upgrade_data };
    (void)ctx;
    (void)conn;
    return &ops;
}

static uint32_t visitor_count;
static void count_visitors(struct rpc_worker *w) {
    visitor_count = w->server->plain.visitors.count;
}

/* The pool has no memory for the handshake: the connection ends, and no place is lost. */
static void test_upgrade(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    fixture_plain_accept = upgrade_accept;
    fixture_start(f, (struct rpc_server_cfg){ 0 });
    FAULT_EACH(nth) {
        uint8_t byte = 0;
        static struct rpc_stats stats; /* Too large for the stack. */
        int fd = plain_open(f);
        do { /* It was accepted. */
            rpc_server_stats(f->server, &stats);
        } while (stats.plain_conn_count == 0);
        fault_arm(nth);
        client_send_raw(fd, SPAN_LIT("?"));
        assert_int_equal(client_recv_raw(fd, &byte, 1), 1);
        do {
            rpc_server_stats(f->server, &stats);
        } while (stats.handshaking_count == 0 && !fault_was_hit());
        if (fault_disarm()) {
            assert_int_equal(client_recv_raw(fd, &byte, 1), 0);
        }
        (void)close(fd);
        do {
            on_plain_worker(f, count_visitors);
        } while (visitor_count > 0);
    }
    fixture_stop(f);
    fixture_plain_accept = NULL;
}

/* ---- Calls without a connection ---- */

static struct rpc_caller *caller;
static enum status_code judged_code;
static unsigned ended_count;
static enum status_code ended_code;
static unsigned fault_nth;
static bool was_hit;

static void judged(void *ctx, const struct status *why) {
    (void)ctx;
    judged_code = why->code;
}

static void ended(void *ctx, const ProtobufCMessage *answer, const struct status *why,
                  const struct rpc_error_details *details) {
    (void)ctx;
    (void)details;
    assert_int_equal(answer != NULL, why->code == STATUS_OK);
    ended_count++;
    ended_code = why->code;
}

static void open_caller(struct rpc_worker *w) {
    static const struct rpc_caller_ops ops = { .judged = judged };
    const struct wallet wallet = { { 7 } };
    judged_code = STATUS_UNKNOWN;
    fault_arm(fault_nth);
    struct rc rc = rpc_caller_open(&caller, w->server, &wallet, &ops, NULL);
    was_hit = fault_disarm();
    assert_int_equal(rc.err, was_hit ? E_NOMEM : E_OK);
    assert_int_equal(caller == NULL, was_hit);
}

static void call_once(struct rpc_worker *w) {
    (void)w;
    Novakms__V1__DeriveRequest request = NOVAKMS__V1__DERIVE_REQUEST__INIT;
    const struct rpc_caller_call call = { .service = &novakms__v1__kms_service__descriptor,
                                          .request = &request.base,
                                          .answer_bytes_max = 1000,
                                          .ended = ended };
    ended_count = 0;
    fault_arm(fault_nth);
    rpc_caller_call(caller, &call);
    was_hit = fault_disarm();
    assert_int_equal(ended_count, 1);
    assert_int_equal(ended_code, was_hit ? STATUS_RESOURCE_EXHAUSTED : STATUS_OK);
}

static void close_caller(struct rpc_worker *w) {
    (void)w;
    rpc_caller_close(&caller);
}

static void nothing(struct rpc_worker *w) {
    (void)w;
}

/* Each call ends once, whatever there is no memory for. */
static void test_caller(void **state) {
    (void)state;
    struct fixture *f = &the_fixture;
    fixture_start(f, (struct rpc_server_cfg){ 0 });
    unsigned hit_count = 0;
    do {
        fault_nth = hit_count + 1;
        on_plain_worker(f, open_caller);
        hit_count += was_hit ? 1 : 0;
    } while (was_hit);
    assert_int_equal(hit_count, 1);
    on_plain_worker(f, nothing);
    assert_int_equal(judged_code, STATUS_OK);
    hit_count = 0;
    do {
        fault_nth = 1; /* What the one before has got is kept. */
        on_plain_worker(f, call_once);
        hit_count += was_hit ? 1 : 0;
        fault_nth = 2;
        on_plain_worker(f, call_once);
        hit_count += was_hit ? 1 : 0;
    } while (was_hit);
    assert_in_range(hit_count, 1, 4);
    on_plain_worker(f, close_caller);
    fixture_stop(f);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_room_to_wait),
        cmocka_unit_test(test_plain_conn),
        cmocka_unit_test(test_upgrade),
        cmocka_unit_test(test_caller),
    };
    return cmocka_run_group_tests_name("fault_server", tests, NULL, NULL);
}
