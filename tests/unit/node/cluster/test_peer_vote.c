/* SPDX-License-Identifier: Apache-2.0 */
/* The messages of PeerService.Vote: what is sent arrives, and a malformed message is refused by name. */
#include "cluster/message_vote.h"
#include "test.h"

static struct arena arena;
static struct consensus_request request;
static struct consensus_response response;

static bool is_genuine_cb(void *ctx, const struct store_remote *record, struct arena *scratch) {
    (void)ctx, (void)scratch;
    return !span_equal(record->ciphertext, SPAN_LIT("forged"));
}

static const struct peer_vote_check check = { 8, is_genuine_cb, NULL };

static struct consensus_proposal good_proposal(void) {
    static const uint8_t incarnation[STORE_WRITER_BYTES] = { 3 };
    return (struct consensus_proposal){ .app_id = 7,
                                        .key = SPAN_LIT("k"),
                                        .ballot = 30,
                                        .ciphertext = SPAN_LIT("12345678"),
                                        .version = store_ballot_stamp(incarnation, 20),
                                        .parent_hlc = 19,
                                        .expires_unix_ms = 99 };
}

static void assert_good_proposal(const struct consensus_proposal *p) {
    const struct consensus_proposal want = good_proposal();
    assert_true(p->app_id == 7 && p->ballot == 30 && p->parent_hlc == 19 &&
                p->expires_unix_ms == 99);
    assert_true(span_equal(p->key, want.key) && span_equal(p->ciphertext, want.ciphertext));
    assert_int_equal(store_stamp_compare(&p->version, &want.version), 0);
}

static bool send_ask(struct consensus_ask *ask, size_t count, struct status *why) {
    static struct consensus_request sent = { .state.incarnation = { 1 } };
    Novakms__V1__VoteRequest message = NOVAKMS__V1__VOTE_REQUEST__INIT;
    sent.asks = ask;
    sent.ask_count = count;
    assert_ok(peer_vote_request_out(&sent, &arena, &message));
    return peer_vote_request_in(&message, &check, &arena, &request, why);
}

static void assert_refused(struct consensus_proposal proposal, const char *word) {
    struct consensus_ask ask = { .phase = CONSENSUS_ACCEPT, .proposal = proposal };
    struct status why = { 0 };
    assert_false(send_ask(&ask, 1, &why));
    assert_int_equal(why.code, STATUS_INVALID_ARGUMENT);
    assert_non_null(strstr(why.text, word));
}

#define ASSERT_REFUSED(change, word)                   \
    do {                                               \
        struct consensus_proposal p = good_proposal(); \
        (change);                                      \
        assert_refused(p, word);                       \
    } while (0)

static void test_a_malformed_proposal_is_refused(void **state) {
    (void)state;
    ASSERT_REFUSED(p.app_id = 0, "app_id");
    ASSERT_REFUSED(p.key.len = 0, "key");
    ASSERT_REFUSED(p.ciphertext = SPAN_LIT("123456789"), "MAX_VALUE_SIZE");
    ASSERT_REFUSED(p.ciphertext = SPAN_LIT("forged"), "decrypt");
    ASSERT_REFUSED(p.version.writer[15] = 0, "version");
    ASSERT_REFUSED(p.ballot = 19, "version");
    ASSERT_REFUSED(p.parent_hlc = 20, "version");
}

static void test_a_request_arrives_up_to_its_limit(void **state) {
    (void)state;
    static struct consensus_ask asks[CONSENSUS_BATCH_COUNT_MAX + 1];
    struct status why = { 0 };
    for (size_t i = 0; i <= CONSENSUS_BATCH_COUNT_MAX; i++) {
        asks[i] = (struct consensus_ask){ CONSENSUS_ACCEPT, good_proposal(), { 5, { 6 } }, i };
    }
    assert_true(send_ask(asks, CONSENSUS_BATCH_COUNT_MAX, &why));
    assert_int_equal(request.ask_count, CONSENSUS_BATCH_COUNT_MAX);
    assert_good_proposal(&request.asks[9].proposal);
    assert_true(request.asks[9].attempt_hlc == 9 && request.asks[9].known.hlc == 5);
    assert_false(send_ask(asks, CONSENSUS_BATCH_COUNT_MAX + 1, &why));
    assert_non_null(strstr(why.text, "asks"));
}

static void test_a_response_arrives(void **state) {
    (void)state;
    static struct consensus_response sent = { .state.incarnation = { 1 }, .is_served = true };
    static struct consensus_proposal handed;
    static struct consensus_answer answers[2];
    handed = good_proposal();
    answers[0] = (struct consensus_answer){ .outranked_by = 44, .has_collected = true };
    answers[1] =
        (struct consensus_answer){ true,  0, { 5, { 6 } }, true, false, CONSENSUS_FATE_HAS_CHILD,
                                   handed };
    sent.answers = answers;
    sent.answer_count = 2;
    sent.handover = (struct consensus_handover){ 77, &handed, 1, 88 };
    Novakms__V1__VoteResponse message = NOVAKMS__V1__VOTE_RESPONSE__INIT;
    struct status why = { 0 };
    assert_ok(peer_vote_response_out(&sent, &arena, &message));
    assert_true(peer_vote_response_in(&message, &check, &arena, &response, &why));
    const struct consensus_answer *got = response.answers;
    assert_true(!got[0].is_granted && got[0].outranked_by == 44 && got[0].has_collected &&
                got[0].pending.ballot == 0);
    assert_true(got[1].is_granted && got[1].is_live && got[1].record.hlc == 5 &&
                got[1].fate == CONSENSUS_FATE_HAS_CHILD);
    assert_good_proposal(&got[1].pending);
    assert_true(response.is_served && response.handover.promised == 77 &&
                response.handover.next == 88);
    assert_good_proposal(response.handover.proposals);
    message.handover_proposals[0]->version = NULL;
    assert_false(peer_vote_response_in(&message, &check, &arena, &response, &why));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_malformed_proposal_is_refused),
        cmocka_unit_test(test_a_request_arrives_up_to_its_limit),
        cmocka_unit_test(test_a_response_arrives),
    };
    arena_init(&arena, (size_t)1 << 20);
    int failed_count = cmocka_run_group_tests(tests, NULL, NULL);
    arena_close(&arena);
    return failed_count;
}
