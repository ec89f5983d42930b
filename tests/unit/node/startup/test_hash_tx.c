/* SPDX-License-Identifier: Apache-2.0 */
/* The one transaction: never two nonces at once, dearer when it must be, the same bytes otherwise.
 * The chain and Odyn are played by this file. */
#include <stdio.h>

#include "startup/hash_tx.h"
#include "test.h"

#define STUCK_MS 60000
#define SENT_COUNT_MAX 40

static struct {
    struct tx_state state;
    enum err try_fails;
    enum tx_outcome outcome;
    uint8_t signed_count;
    struct eip1559_tx signed_tx[SENT_COUNT_MAX];
    size_t sent_count;
    uint8_t sent_raw[SENT_COUNT_MAX];
    int mined_raw; /* The version with a receipt; 0: none. */
    bool is_success;
    enum err fails;
} world_state;

RC chain_tx_state(struct chain *chain, const struct wallet *sender, struct tx_state *out,
                  struct status *why) {
    (void)chain;
    (void)sender;
    status_set(why, STATUS_UNAVAILABLE, "no chain");
    if (world_state.fails != E_OK) {
        return ERR(UNAVAILABLE);
    }
    *out = world_state.state;
    *why = (struct status){ 0 };
    return OK;
}
void chain_tx_set_hash(const uint8_t hash[static CHAIN_HASH_BYTES], struct abi_call *out) {
    memcpy(out->bytes, hash, CHAIN_HASH_BYTES);
    out->len = CHAIN_HASH_BYTES;
}
RC chain_tx_try(struct chain *chain, const struct wallet *sender, const struct abi_call *call,
                struct status *why) {
    (void)chain;
    (void)sender;
    assert_int_equal(call->len, CHAIN_HASH_BYTES);
    status_set(why, STATUS_UNAVAILABLE, "%s", world_state.try_fails == E_OK ? "" : "what it said");
    return (struct rc){ .err = world_state.try_fails };
}
RC odyn_sign_tx(struct odyn *odyn, const struct eip1559_tx *tx, struct odyn_raw_tx *out,
                struct status *why) {
    (void)odyn;
    (void)why;
    world_state.signed_tx[world_state.signed_count] = *tx;
    world_state.signed_count++;
    memset(out, 0, sizeof(*out));
    out->bytes[0] = world_state.signed_count;
    out->len = 1;
    out->hash[0] = world_state.signed_count;
    return OK;
}
RC chain_tx_send(struct chain *chain, struct span raw, uint8_t hash[static TX_HASH_BYTES],
                 enum tx_outcome *outcome, struct status *why) {
    (void)chain;
    memset(hash, 0, TX_HASH_BYTES);
    world_state.sent_raw[world_state.sent_count] = raw.ptr[0];
    world_state.sent_count++;
    *outcome = world_state.outcome;
    status_set(why, STATUS_UNAVAILABLE, "%s", *outcome == TX_SENT ? "" : "the server's words");
    return OK;
}
RC chain_tx_receipt(struct chain *chain, const uint8_t hash[static TX_HASH_BYTES],
                    struct tx_receipt *out, struct status *why) {
    (void)chain;
    (void)why;
    *out = (struct tx_receipt){ 0 };
    out->is_mined = world_state.mined_raw != 0 && hash[0] == world_state.mined_raw;
    out->is_success = out->is_mined && world_state.is_success;
    return OK;
}

static struct hash_tx tx;
static struct hash_tx_world world;
static struct status why;
static struct bootstrap_action action;

static int setup(void **state) {
    (void)state;
    memset(&world_state, 0, sizeof(world_state));
    world_state.state = (struct tx_state){ .nonce = 5,
                                           .pending_nonce = 5,
                                           .has_pending = true,
                                           .balance_wei = UINT64_MAX,
                                           .base_fee_wei = 1000,
                                           .priority_fee_wei = 100 };
    world_state.outcome = TX_SENT;
    tx = (struct hash_tx){ 0 };
    world = (struct hash_tx_world){ .sender = { { 1 } },
                                    .kms_registry = { { 2 } },
                                    .chain_id = 84532,
                                    .now_ms = 1000,
                                    .stuck_ms = STUCK_MS };
    action = (struct bootstrap_action){ .task = BOOTSTRAP_SEND_TX, .hash = { { 9 } } };
    return 0;
}

static void send_ok(void) {
    assert_ok(hash_tx_send(&tx, &world, &action, &why));
    assert_string_equal(why.text, "");
}

static enum bootstrap_tx check(void) {
    enum bootstrap_tx out = BOOTSTRAP_TX_SENT;
    assert_ok(hash_tx_check(&tx, &world, &out, &why));
    return out;
}

static void test_first(void **state) {
    (void)state;
    assert_int_equal(check(), BOOTSTRAP_TX_UNKNOWN);
    send_ok();
    const struct eip1559_tx *sent = &world_state.signed_tx[0];
    assert_int_equal(sent->chain_id, 84532);
    assert_int_equal(sent->nonce, 5);
    assert_int_equal(sent->gas_limit, HASH_TX_GAS_MAX);
    assert_int_equal(sent->max_priority_fee_per_gas_wei, 100);
    assert_int_equal(sent->max_fee_per_gas_wei, 2100);
    assert_true(wallet_equal(&sent->to, &world.kms_registry));
    assert_int_equal(check(), BOOTSTRAP_TX_UNKNOWN);
    world_state.state.pending_nonce = 6;
    assert_int_equal(check(), BOOTSTRAP_TX_PENDING);
    world_state.mined_raw = 1;
    assert_int_equal(check(), BOOTSTRAP_TX_REVERTED);
    world_state.is_success = true;
    assert_int_equal(check(), BOOTSTRAP_TX_MINED);
}

/* An RPC that forgot it gets the same bytes; they cost what they cost before. */
static void test_resend_is_the_same(void **state) {
    (void)state;
    send_ok();
    action.is_resend = true;
    world.now_ms += STUCK_MS - 1;
    send_ok();
    assert_int_equal(world_state.signed_count, 1);
    assert_int_equal(world_state.sent_count, 2);
    assert_int_equal(world_state.sent_raw[1], 1);
    world.now_ms++; /* Forgotten again and again, it may pay too little. */
    send_ok();
    assert_int_equal(world_state.signed_count, 2);
    assert_int_equal(world_state.signed_tx[1].nonce, 5);
    assert_int_equal(world_state.signed_tx[1].max_fee_per_gas_wei, 2100 + 262 + 1);
}

/* An answer that was lost: the next attempt sends the same. */
static void test_after_an_error_the_same(void **state) {
    (void)state;
    world_state.outcome = TX_REFUSED;
    assert_err(hash_tx_send(&tx, &world, &action, &why), DENIED);
    assert_string_equal(why.text, "the server's words");
    world_state.outcome = TX_SENT;
    send_ok();
    assert_int_equal(world_state.signed_count, 1);
}

static void test_fee_is_raised(void **state) {
    (void)state;
    send_ok();
    action.raises_fee = true;
    for (uint8_t i = 1; i < 20; i++) {
        send_ok();
        const struct eip1559_tx *before = &world_state.signed_tx[i - 1];
        const struct eip1559_tx *after = &world_state.signed_tx[i];
        assert_int_equal(after->nonce, 5);
        assert_true(after->max_fee_per_gas_wei * 8 >= before->max_fee_per_gas_wei * 9);
        assert_true(after->max_priority_fee_per_gas_wei * 8 >=
                    before->max_priority_fee_per_gas_wei * 9);
    }
    world_state.is_success = true;
    world_state.mined_raw = 19; /* Not the last one. */
    assert_int_equal(check(), BOOTSTRAP_TX_MINED);
    world_state.state.nonce = 6;
    send_ok(); /* It was mined meanwhile: nothing more is sent. */
    assert_int_equal(world_state.sent_count, 20);
}

static void test_underpriced_pays_more(void **state) {
    (void)state;
    world_state.outcome = TX_UNDERPRICED;
    assert_err(hash_tx_send(&tx, &world, &action, &why), AGAIN);
    world_state.outcome = TX_SENT;
    send_ok();
    assert_int_equal(world_state.signed_count, 2);
    assert_true(world_state.signed_tx[1].max_fee_per_gas_wei > 2100);
}

static void test_base_fee_outgrows_it(void **state) {
    (void)state;
    send_ok();
    world_state.state.pending_nonce = 6;
    world_state.state.base_fee_wei = 2100;
    assert_int_equal(check(), BOOTSTRAP_TX_PENDING);
    world_state.state.base_fee_wei = 2101;
    assert_int_equal(check(), BOOTSTRAP_TX_UNKNOWN);
    action.is_resend = true;
    send_ok();
    assert_int_equal(world_state.signed_tx[1].nonce, 5);
    assert_int_equal(world_state.signed_tx[1].max_fee_per_gas_wei, 2 * 2101 + 100);
    assert_int_equal(check(), BOOTSTRAP_TX_PENDING);
}

/* A used nonce, a reset hash, another wallet, another secret: another transaction. */
static void test_changed_inputs_make_a_new_transaction(void **state) {
    (void)state;
    send_ok();
    world_state.mined_raw = 1;
    world_state.is_success = true;
    world_state.state.nonce = 6;
    send_ok();
    assert_int_equal(world_state.signed_tx[1].nonce, 6);
    assert_int_equal(check(), BOOTSTRAP_TX_UNKNOWN); /* The first one's receipt is not its own. */
    world.sender.bytes[0] = 7;
    send_ok();
    assert_int_equal(world_state.signed_count, 3);
    action.hash.bytes[0] = 8;
    send_ok();
    assert_int_equal(world_state.signed_count, 4);
    world_state.state.nonce = 7; /* Somebody else's transaction took the nonce. */
    world_state.mined_raw = 0;
    action.is_resend = true;
    assert_int_equal(check(), BOOTSTRAP_TX_UNKNOWN);
    send_ok();
    assert_int_equal(world_state.signed_tx[4].nonce, 7);
}

static void test_funds(void **state) {
    (void)state;
    world_state.state.balance_wei = HASH_TX_GAS_MAX * 2100ULL - 1;
    assert_err(hash_tx_send(&tx, &world, &action, &why), QUOTA);
    assert_string_equal(why.text, "the wallet needs funds: 1 wei are missing in "
                                  "0x0100000000000000000000000000000000000000");
    world_state.state.balance_wei++;
    world_state.outcome = TX_NO_FUNDS;
    assert_err(hash_tx_send(&tx, &world, &action, &why), QUOTA);
    assert_string_equal(why.text, "the wallet needs funds: the server's words");
}

static void test_limits(void **state) {
    (void)state;
    world_state.state.priority_fee_wei = HASH_TX_FEE_WEI_MAX / 4;
    world_state.state.base_fee_wei = HASH_TX_FEE_WEI_MAX / 4;
    send_ok();
    action.raises_fee = true;
    send_ok();
    send_ok();
    assert_err(hash_tx_send(&tx, &world, &action, &why), TOO_BIG);
    assert_string_equal(why.text, "the gas price is above 1000000000000 wei, the maximum");
    (void)setup(state);
    world_state.state.base_fee_wei = HASH_TX_FEE_WEI_MAX / 4 + 1;
    assert_err(hash_tx_send(&tx, &world, &action, &why), TOO_BIG);
    (void)setup(state);
    world_state.fails = E_UNAVAILABLE;
    assert_err(hash_tx_send(&tx, &world, &action, &why), UNAVAILABLE);
    assert_int_equal(world_state.signed_count, 0);
}

/* What would revert costs nothing; what cannot be tried is sent all the same. */
static void test_tried_first(void **state) {
    (void)state;
    world_state.try_fails = E_DENIED;
    assert_err(hash_tx_send(&tx, &world, &action, &why), DENIED);
    assert_string_equal(why.text, "what it said");
    assert_int_equal(world_state.signed_count, 0);
    world_state.try_fails = E_UNAVAILABLE;
    send_ok();
    assert_int_equal(world_state.sent_count, 1);
}

/* A light client knows of no transaction that waits. */
static void test_without_a_pool(void **state) {
    (void)state;
    world_state.state.has_pending = false;
    send_ok();
    assert_int_equal(check(), BOOTSTRAP_TX_PENDING);
    world_state.state.nonce = 6;
    assert_int_equal(check(), BOOTSTRAP_TX_UNKNOWN);
    world_state.mined_raw = 1;
    world_state.is_success = true;
    assert_int_equal(check(), BOOTSTRAP_TX_MINED);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(test_first, setup),
        cmocka_unit_test_setup(test_resend_is_the_same, setup),
        cmocka_unit_test_setup(test_after_an_error_the_same, setup),
        cmocka_unit_test_setup(test_fee_is_raised, setup),
        cmocka_unit_test_setup(test_base_fee_outgrows_it, setup),
        cmocka_unit_test_setup(test_underpriced_pays_more, setup),
        cmocka_unit_test_setup(test_changed_inputs_make_a_new_transaction, setup),
        cmocka_unit_test_setup(test_funds, setup),
        cmocka_unit_test_setup(test_limits, setup),
        cmocka_unit_test_setup(test_tried_first, setup),
        cmocka_unit_test_setup(test_without_a_pool, setup),
    };
    return cmocka_run_group_tests_name("hash_tx", tests, NULL, NULL);
}
