/* SPDX-License-Identifier: Apache-2.0 */
/* Signs, sends and tracks the transaction that publishes the master secret's hash. */
#include "startup/hash_tx.h"

#include <inttypes.h>
#include <stdio.h>

/* Servers replace a transaction only by one that pays at least a tenth more in both fees. */
#define RAISE_DIVISOR 8

/* ---- Versions ---- */

static void forget(struct hash_tx *tx) {
    *tx = (struct hash_tx){ 0 };
}

/* Returns true if the remembered transaction is from this wallet and sets this hash. */
static bool is_of(const struct hash_tx *tx, const struct hash_tx_world *world,
                  const struct bootstrap_hash *secret_hash) {
    return tx->has_raw && wallet_equal(&tx->sender, &world->sender) &&
           bootstrap_hash_equal(&tx->secret_hash, secret_hash);
}

/* If the list is full, drops the oldest version: those with higher fees are more likely to be
 * mined. */
static void remember_version(struct hash_tx *tx) {
    if (tx->version_count == HASH_TX_VERSION_COUNT_MAX) {
        memmove(tx->versions[0], tx->versions[1],
                (HASH_TX_VERSION_COUNT_MAX - 1) * sizeof(tx->versions[0]));
        tx->version_count--;
    }
    memcpy(tx->versions[tx->version_count], tx->raw.hash, TX_HASH_BYTES);
    tx->version_count++;
}

/* Finds the receipt of whichever version was mined. */
static RC find_receipt(const struct hash_tx *tx, const struct hash_tx_world *world,
                       struct tx_receipt *out, struct status *why) {
    *out = (struct tx_receipt){ 0 };
    for (size_t i = tx->version_count; i > 0 && !out->is_mined; i--) {
        TRY(chain_tx_receipt(world->chain, tx->versions[i - 1], out, why));
    }
    return OK;
}

/* ---- Signing ---- */

static uint64_t raised(uint64_t fee_wei) {
    return fee_wei + fee_wei / RAISE_DIVISOR + 1; /* Fees are at most HASH_TX_FEE_WEI_MAX. */
}

static uint64_t greater(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* No margin lasts for a known time, so hash_tx_check notices when the base fee has outgrown it. */
static RC set_fees(struct eip1559_tx *tx, const struct tx_state *state,
                   const struct hash_tx *replaced, struct status *why) {
    bool fits = state->base_fee_wei <= HASH_TX_FEE_WEI_MAX / 4 &&
                state->priority_fee_wei <= HASH_TX_FEE_WEI_MAX / 4;
    if (fits) {
        tx->max_priority_fee_per_gas_wei = state->priority_fee_wei;
        tx->max_fee_per_gas_wei = 2 * state->base_fee_wei + state->priority_fee_wei;
    }
    if (fits && replaced != NULL) {
        tx->max_priority_fee_per_gas_wei = greater(
            tx->max_priority_fee_per_gas_wei, raised(replaced->tx.max_priority_fee_per_gas_wei));
        tx->max_fee_per_gas_wei =
            greater(tx->max_fee_per_gas_wei, raised(replaced->tx.max_fee_per_gas_wei));
    }
    if (!fits || tx->max_fee_per_gas_wei > HASH_TX_FEE_WEI_MAX) {
        return FAIL(why, TOO_BIG, "the gas price is above %" PRIu64 " wei, the maximum",
                    HASH_TX_FEE_WEI_MAX);
    }
    return OK;
}

static RC check_funds(const struct eip1559_tx *tx, const struct tx_state *state,
                      const struct wallet *sender, struct status *why) {
    char text[WALLET_TEXT_BYTES];
    uint64_t cost_wei = 0;
    bool is_too_much = __builtin_mul_overflow(tx->gas_limit, tx->max_fee_per_gas_wei, &cost_wei);
    if (!is_too_much && state->balance_wei >= cost_wei) {
        return OK;
    }
    cost_wei = is_too_much ? UINT64_MAX : cost_wei;
    return FAIL(why, QUOTA, "the wallet needs funds: %" PRIu64 " wei are missing in %s",
                cost_wei - state->balance_wei, wallet_format(sender, text));
}

static RC sign(struct hash_tx *tx, const struct hash_tx_world *world, const struct eip1559_tx *next,
               struct status *why) {
    struct odyn_raw_tx raw;
    TRY(odyn_sign_tx(world->odyn, next, &raw, why));
    tx->raw = raw;
    tx->tx = *next;
    tx->tx.data = SPAN_EMPTY;
    tx->has_raw = true;
    tx->is_underpriced = false;
    tx->signed_at_ms = world->now_ms;
    remember_version(tx);
    return OK;
}

/* Signs a transaction with state's nonce. With raises_fee, it pays enough to replace the last
 * version. */
static RC make(struct hash_tx *tx, const struct hash_tx_world *world, const struct tx_state *state,
               bool raises_fee, struct status *why) {
    struct abi_call call;
    chain_tx_set_hash(tx->secret_hash.bytes, &call);
    struct rc rc = chain_tx_try(world->chain, &world->sender, &call, why);
    if (rc.err == E_DENIED) { /* Any other failure says nothing about the transaction. */
        return rc;
    }
    *why = (struct status){ 0 };
    struct eip1559_tx next = {
        .chain_id = world->chain_id,
        .nonce = state->nonce,
        .gas_limit = HASH_TX_GAS_MAX,
        .to = world->kms_registry,
        .data = { call.bytes, call.len },
    };
    TRY(set_fees(&next, state, raises_fee ? tx : NULL, why));
    TRY(check_funds(&next, state, &world->sender, why));
    return sign(tx, world, &next, why);
}

/* ---- Sending ---- */

static RC deliver(struct hash_tx *tx, const struct hash_tx_world *world, struct status *why) {
    uint8_t hash[TX_HASH_BYTES];
    enum tx_outcome outcome = TX_REFUSED;
    const struct span raw = { tx->raw.bytes, tx->raw.len };
    TRY(chain_tx_send(world->chain, raw, hash, &outcome, why));
    switch (outcome) {
    case TX_SENT:
        return OK;
    case TX_UNDERPRICED:
        tx->is_underpriced = true;
        return ERR(AGAIN);
    case TX_NO_FUNDS:
        status_lead(why, "the wallet needs funds: ");
        return ERR(QUOTA);
    case TX_NONCE_LOW: /* The next attempt reads which of ours, if any, was mined. */
    case TX_REFUSED:
        break;
    }
    return ERR(DENIED);
}

static void begin(struct hash_tx *tx, const struct hash_tx_world *world,
                  const struct bootstrap_hash *secret_hash) {
    forget(tx);
    tx->sender = world->sender;
    tx->secret_hash = *secret_hash;
}

RC hash_tx_send(struct hash_tx *tx, const struct hash_tx_world *world,
                const struct bootstrap_action *action, struct status *why) {
    struct tx_state state;
    *why = (struct status){ 0 };
    TRY(chain_tx_state(world->chain, &world->sender, &state, why));
    if (!is_of(tx, world, &action->hash)) {
        begin(tx, world, &action->hash);
    }
    if (tx->has_raw && tx->tx.nonce < state.nonce) {
        struct tx_receipt receipt = { 0 };
        if (action->is_resend || action->raises_fee) {
            TRY(find_receipt(tx, world, &receipt, why));
        }
        if (receipt.is_mined) {
            return OK; /* It was mined after all; hash_tx_check reports the result. */
        }
        begin(tx, world, &action->hash);
    }
    bool is_stale = tx->has_raw && world->now_ms - tx->signed_at_ms >= world->stuck_ms;
    bool raises_fee = tx->has_raw && (action->raises_fee || tx->is_underpriced || is_stale);
    if (!tx->has_raw || raises_fee) {
        TRY(make(tx, world, &state, raises_fee, why));
    }
    return deliver(tx, world, why);
}

RC hash_tx_check(struct hash_tx *tx, const struct hash_tx_world *world, enum bootstrap_tx *out,
                 struct status *why) {
    struct tx_receipt receipt;
    struct tx_state state;
    *out = BOOTSTRAP_TX_UNKNOWN;
    *why = (struct status){ 0 };
    if (!tx->has_raw) {
        return OK;
    }
    TRY(find_receipt(tx, world, &receipt, why));
    if (receipt.is_mined) {
        *out = receipt.is_success ? BOOTSTRAP_TX_MINED : BOOTSTRAP_TX_REVERTED;
        return OK;
    }
    TRY(chain_tx_state(world->chain, &world->sender, &state, why));
    if (state.base_fee_wei > tx->tx.max_fee_per_gas_wei) {
        tx->is_underpriced = true; /* It cannot be mined, so send it again without waiting. */
        return OK;
    }
    /* While the nonce is unused, a pending transaction with that nonce is one of our versions.
     * If the server cannot report pending transactions, assume that it has ours until the wait
     * times out. */
    if (state.nonce == tx->tx.nonce && (!state.has_pending || state.pending_nonce > state.nonce)) {
        *out = BOOTSTRAP_TX_PENDING;
    }
    return OK;
}
