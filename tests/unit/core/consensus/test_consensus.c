/* SPDX-License-Identifier: Apache-2.0 */
/* Conditional writes in schedules that the simulator rarely finds. Each test delivers votes and pulls by
 * hand. Nodes are named by index, and sets of nodes by bit masks. */
#include "consensus/internal.h"
#include "consensus_fixture.h"
#include "voter_set_fixture.h"

#define ALL (~0U)
#define APP 1
#define GIVE_UP_MS 600000

static struct consensus *agrees[FIXTURE_NODES_MAX];
static struct arena arena;

static struct consensus_env env_of(size_t idx) {
    return (struct consensus_env){ c.nodes[idx].store, c.nodes[idx].replica,
                                   now_of(&c.nodes[idx]) };
}

/* Steps node `from` and delivers one request to each node in `to`. Requests to the others fail. */
static void exchange(size_t from, unsigned to) {
    const struct consensus_env env = env_of(from);
    struct consensus_progress progress;
    static struct consensus_outgoing out;
    static struct consensus_incoming in;
    static struct consensus_response response;
    consensus_step(agrees[from], &env, &progress);
    while (consensus_next_request(agrees[from], &env, &arena, &out)) {
        size_t idx = (size_t)out.to.bytes[0] - 1;
        bool arrives = (to >> idx & 1) != 0;
        if (arrives) {
            const struct consensus_env theirs = env_of(idx);
            in.from = c.nodes[from].wallet;
            in.request = out.request;
            assert_ok(consensus_serve(agrees[idx], &theirs, &in, &arena, &response));
        }
        consensus_take_response(agrees[from], &env, out.ticket, arrives ? &response : NULL);
    }
    arena_reset(&arena);
}

/* The nodes in `up` pull and vote among themselves. */
static void run(unsigned up, uint64_t span_ms) {
    for (uint64_t ms = 0; ms < span_ms; ms += 250) {
        live(up, 250);
        for (size_t i = 0; i < c.count; i++) {
            if ((up >> i & 1) != 0) {
                exchange(i, up);
            }
        }
    }
}

static void open_nodes(size_t count, unsigned up, unsigned tagged) {
    struct consensus_cfg cfg = consensus_fixture_cfg(SKEW_MS);
    cfg.cleanup_ms = GIVE_UP_MS; /* Proposals stay pending until an operation finds them. */
    arena_init(&arena, (size_t)1 << 20);
    open_as(count, up, (struct how){ .leave_ms = LEAVE_MS, .tagged = tagged });
    for (size_t i = 0; i < count; i++) {
        assert_ok(consensus_init(&agrees[i], &cfg));
    }
    run(up, 10000);
}

static int close_nodes(void **state) {
    (void)state;
    for (size_t i = 0; i < c.count; i++) {
        consensus_close(&agrees[i]);
    }
    cluster_close(&c);
    arena_close(&arena);
    return 0;
}

static struct consensus_call create_call(const char *key, const char *value) {
    return (struct consensus_call){ .kind = value == NULL ? CONSENSUS_GET : CONSENSUS_PUT,
                                    .condition = CONSENSUS_IF_ABSENT,
                                    .app_id = APP,
                                    .key = span_str(key),
                                    .ciphertext = value == NULL ? SPAN_EMPTY : span_str(value),
                                    .give_up_at_ms = world.mono_ms + GIVE_UP_MS };
}

/* Starts a creation of the key "k", or a read if value is NULL. */
static struct consensus_op *start(size_t idx, const char *value) {
    const struct consensus_env env = env_of(idx);
    const struct consensus_call call = create_call("k", value);
    struct consensus_op *op = NULL;
    assert_ok(consensus_begin(agrees[idx], &env, &call, &op));
    return op;
}

/* Ends the operation. `value` is what it must have found, or NULL. */
static void expect(size_t idx, struct consensus_op *op, enum consensus_outcome outcome,
                   const char *value) {
    const struct consensus_result *result = consensus_result(op);
    assert_non_null(result);
    assert_int_equal(result->outcome, outcome);
    assert_true(span_equal(result->ciphertext, value == NULL ? SPAN_EMPTY : span_str(value)));
    consensus_end(agrees[idx], &op);
}

/* Node idx decides and commits a creation with the votes of `voters`. Nobody pulls the record. */
static void decide(size_t idx, unsigned voters, const char *value) {
    struct consensus_op *op = start(idx, value);
    for (int phase = 0; phase < 3; phase++) {
        exchange(idx, voters);
    }
    expect(idx, op, CONSENSUS_WRITTEN, NULL);
}

static bool is_voter(size_t idx) {
    struct voters_view voters;
    replica_voters(c.nodes[idx].replica, &voters);
    return voters.own_idx < voters.count;
}

static void test_a_read_waits_until_a_majority_has_the_record(void **state) {
    (void)state;
    open_nodes(3, ALL, ALL);
    decide(0, 0x2, "a");
    struct consensus_op *at_owner = start(0, NULL);
    struct consensus_op *elsewhere = start(2, NULL);
    for (int i = 0; i < 3; i++) {
        exchange(0, 0x2);
        exchange(2, 0x2);
    }
    expect(2, elsewhere, CONSENSUS_FOUND, NULL);
    assert_null(consensus_result(at_owner));
    run(ALL, 2000);
    expect(0, at_owner, CONSENSUS_FOUND, "a");
}

/* Only node 1 has the decided proposal. Its successors must have it when node 1 has gone too. */
static void test_a_decided_proposal_survives_all_its_voters(void **state) {
    (void)state;
    open_nodes(4, 0x7, ALL);
    decide(0, 0x2, "a");
    run(0xe, 3 * SILENCE_MS);
    expect_voters(0xe, "2 3 4 ");
    struct consensus_op *op = start(3, "b");
    run(0xc, 3000);
    expect(3, op, CONSENSUS_FOUND, "a");
}

/* An earlier ballot has committed the version, which has since expired and was collected. */
static void test_a_collected_version_is_not_completed_again(void **state) {
    (void)state;
    open_nodes(1, ALL, ALL);
    const struct consensus_env env = env_of(0);
    const struct store_known floor = { .rest_hlc = HLC(env.now.unix_ms - 2000, 0) };
    struct consensus_proposal p = { .app_id = APP,
                                    .key = SPAN_LIT("k"),
                                    .ciphertext = SPAN_LIT("v"),
                                    .version.hlc = floor.rest_hlc,
                                    .ballot = floor.rest_hlc + 1,
                                    .expires_unix_ms = env.now.unix_ms };
    assert_false(proposal_is_obsolete(&env, &p));
    assert_ok(store_join_floor(env.store, &floor, env.now.unix_ms));
    assert_true(proposal_is_obsolete(&env, &p));
    p.expires_unix_ms++;
    assert_false(proposal_is_obsolete(&env, &p));
}

/* Node 0 has a fast clock, and abandons a ballot after Prepare. */
static void test_a_promise_survives_all_its_voters(void **state) {
    (void)state;
    open_nodes(4, 0x7, ALL);
    uint64_t hlc = (world.unix_ms + 20000) << STORE_HLC_LOGICAL_BITS;
    struct consensus_ask ask = { .phase = CONSENSUS_PREPARE,
                                 .proposal = {
                                     .app_id = APP, .key = SPAN_LIT("k"), .ballot = hlc } };
    static struct consensus_incoming in;
    static struct consensus_response response;
    run(0x7, 20000 - SKEW_MS);
    const struct consensus_env env = env_of(1);
    in.from = c.nodes[0].wallet;
    in.request = (struct consensus_request){ .asks = &ask, .ask_count = 1 };
    replica_own_state(c.nodes[0].replica, c.nodes[0].store, &env.now, &in.request.state);
    assert_ok(consensus_serve(agrees[1], &env, &in, &arena, &response));
    assert_true(response.is_served && response.answers[0].is_granted);
    for (int i = 0; i < 40 && !is_voter(3); i++) { /* The wall clock stands still. */
        world.unix_ms -= 250;
        run(ALL, 250);
    }
    struct consensus_op *op = start(3, "b");
    for (int i = 0; i < 3; i++) {
        exchange(3, 0x5);
    }
    assert_non_null(consensus_result(op));
    assert_true(consensus_result(op)->version.hlc > hlc);
    expect(3, op, CONSENSUS_WRITTEN, NULL);
}

static void test_a_new_voter_needs_a_handover_and_then_a_pull(void **state) {
    (void)state;
    open_nodes(4, 0x7, ALL);
    live(ALL, 5000);
    expect_voters(ALL, "1 2 3 4 ");
    assert_false(is_voter(3));
    exchange(3, ALL);
    struct replica_now now = now_of(&c.nodes[3]);
    struct replica_todo todo;
    replica_next(c.nodes[3].replica, c.nodes[3].store, &now, &todo);
    assert_false(is_voter(3));
    node_pull_failed(&c.nodes[3], todo.ticket, "it does not answer");
    live(ALL, 1000);
    assert_true(is_voter(3));
}

/* Node 0 has missed its own removal. The votes that it asks for tell it. */
static void test_a_voter_refuses_a_ballot_of_an_earlier_voter_set(void **state) {
    (void)state;
    open_nodes(3, ALL, ALL);
    run(0x6, 2 * SILENCE_MS);
    expect_voters(0x6, "2 3 ");
    struct consensus_op *op = start(0, "a");
    for (int i = 0; i < 4; i++) {
        exchange(0, 0x2);
    }
    expect_voters(ALL, "2 3 ");
    consensus_give_up(agrees[0], op);
    expect(0, op, CONSENSUS_UNAVAILABLE, NULL);
}

/* Node 0's Accept reaches nobody. Node 1 then completes it, or wins with node 2. */
static void check_attempt_in_doubt(unsigned rivals_voters, const char *winner) {
    open_nodes(3, ALL, ALL);
    struct consensus_op *op = start(0, "a");
    exchange(0, 0x2);
    exchange(0, 0);
    struct consensus_op *rival = start(1, "b");
    for (int i = 0; i < 3; i++) {
        exchange(1, rivals_voters);
    }
    run(ALL, 3000);
    bool wins = winner[0] == 'a';
    expect(0, op, wins ? CONSENSUS_WRITTEN : CONSENSUS_FOUND, wins ? NULL : winner);
    expect(1, rival, wins ? CONSENSUS_FOUND : CONSENSUS_WRITTEN, wins ? winner : NULL);
}

static void test_a_write_that_another_node_completed_succeeds(void **state) {
    (void)state;
    check_attempt_in_doubt(0x1, "a");
}

static void test_a_write_that_lost_fails_its_condition(void **state) {
    (void)state;
    check_attempt_in_doubt(0x4, "b");
}

static void test_giving_up_after_accept_is_unknown(void **state) {
    (void)state;
    open_nodes(3, ALL, ALL);
    struct consensus_op *op = start(0, "a");
    exchange(0, 0x2);
    exchange(0, 0);
    consensus_give_up(agrees[0], op);
    expect(0, op, CONSENSUS_UNKNOWN, NULL);
}

static void test_an_older_release_suspends_conditional_writes(void **state) {
    (void)state;
    open_nodes(3, ALL, 0x3);
    struct consensus_op *op = start(0, "a");
    assert_non_null(strstr(consensus_result(op)->reason, "older release"));
    expect(0, op, CONSENSUS_UNAVAILABLE, NULL);
    how.tagged = ALL;
    boot_again(2, 9);
    run(ALL, 10000);
    decide(0, ALL, "a");
}

static void test_one_application_gets_half_of_the_operations(void **state) {
    (void)state;
    open_nodes(3, ALL, ALL);
    const struct consensus_env env = env_of(0);
    struct consensus_call call = create_call("k", NULL);
    struct consensus_op *op = NULL;
    for (uint64_t app_id = 1; app_id <= 3; app_id++) {
        unsigned count = 0;
        call.app_id = app_id;
        while (count < 100 && consensus_begin(agrees[0], &env, &call, &op).err == E_OK) {
            count++;
        }
        assert_int_equal(count, app_id <= 2 ? 32 : 0);
    }
}

/* Node 1 never pulls, so its proposals stay pending. It has room for 64, and 16 per application. */
static void test_a_full_voter_refuses_accept(void **state) {
    (void)state;
    open_nodes(3, ALL, ALL);
    for (unsigned i = 0; i < 18; i++) {
        const char key[] = { (char)('a' + i), '\0' };
        const struct consensus_env env = env_of(0);
        struct consensus_call call = create_call(key, "v");
        struct consensus_op *op = NULL;
        call.app_id = i < 17 ? 1 : 2;
        assert_ok(consensus_begin(agrees[0], &env, &call, &op));
        for (int phase = 0; phase < 3; phase++) {
            exchange(0, 0x2);
        }
        consensus_give_up(agrees[0], op);
        expect(0, op, i == 16 ? CONSENSUS_UNKNOWN : CONSENSUS_WRITTEN, NULL);
    }
}

/* Both voters fill their share with proposals of their own, and refuse each other's. */
static void test_full_voters_complete_their_proposals(void **state) {
    (void)state;
    struct consensus_op *ops[48];
    open_nodes(2, ALL, ALL);
    for (size_t i = 0; i < 48; i++) {
        const char key[] = { (char)('A' + i), '\0' };
        const struct consensus_env env = env_of(i % 2);
        const struct consensus_call call = create_call(key, "v");
        assert_ok(consensus_begin(agrees[i % 2], &env, &call, &ops[i]));
    }
    exchange(0, ALL);
    exchange(1, ALL);
    exchange(0, 0);
    exchange(1, 0);
    run(ALL, 30000);
    for (size_t i = 0; i < 48; i++) {
        expect(i % 2, ops[i], CONSENSUS_WRITTEN, NULL);
    }
}

#define TEST(name) cmocka_unit_test_teardown(name, close_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(test_a_read_waits_until_a_majority_has_the_record),
        TEST(test_a_decided_proposal_survives_all_its_voters),
        TEST(test_a_collected_version_is_not_completed_again),
        TEST(test_a_promise_survives_all_its_voters),
        TEST(test_a_new_voter_needs_a_handover_and_then_a_pull),
        TEST(test_a_voter_refuses_a_ballot_of_an_earlier_voter_set),
        TEST(test_a_write_that_another_node_completed_succeeds),
        TEST(test_a_write_that_lost_fails_its_condition),
        TEST(test_giving_up_after_accept_is_unknown),
        TEST(test_an_older_release_suspends_conditional_writes),
        TEST(test_one_application_gets_half_of_the_operations),
        TEST(test_a_full_voter_refuses_accept),
        TEST(test_full_voters_complete_their_proposals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
