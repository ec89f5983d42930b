/* SPDX-License-Identifier: Apache-2.0 */
/* The only transaction that a node sends: setMasterSecretHash. A retry resends the same bytes,
 * or uses the same nonce with a higher fee, so at most one version can be mined. The functions
 * block. Call them on the thread that owns the chain and Odyn clients. */
#pragma once

#include "bootstrap/bootstrap.h"
#include "odyn/odyn.h"
#include "registry/chain_tx.h"

/* How many versions of one nonce are remembered. Any of them may be the one that is mined. */
#define HASH_TX_VERSION_COUNT_MAX 16
/* 1000 gwei, a hundred times this chain's worst fees. A higher fee is treated as an attempt to
 * drain the wallet. */
#define HASH_TX_FEE_WEI_MAX UINT64_C(1000000000000)

/* setMasterSecretHash uses about a third of it, and unused gas costs nothing. */
#define HASH_TX_GAS_MAX 300000

/* Embedded; zero means that there is no transaction yet. */
struct hash_tx {
    bool has_raw;
    struct wallet sender;
    struct bootstrap_hash secret_hash;
    struct eip1559_tx tx; /* data is not set. */
    struct odyn_raw_tx raw;
    uint64_t signed_at_ms;
    bool is_underpriced; /* The base fee, or another transaction with this nonce, outbids it. */
    uint8_t versions[HASH_TX_VERSION_COUNT_MAX][TX_HASH_BYTES];
    size_t version_count;
};

/* The clients and parameters for a call. Borrowed during the call. */
struct hash_tx_world {
    struct chain *chain;
    struct odyn *odyn;
    struct wallet sender; /* The node's wallet. */
    struct wallet kms_registry;
    uint64_t chain_id;
    uint64_t now_ms;   /* Monotonic. */
    uint64_t stuck_ms; /* A version older than this is resent with a higher fee. */
};

/* Sends the transaction, for BOOTSTRAP_SEND_TX. Returns OK once the chain's server has accepted
 * it. On error *why may have a message. */
RC hash_tx_send(struct hash_tx *tx, const struct hash_tx_world *world,
                const struct bootstrap_action *action, struct status *why);
/* Sets *out to the transaction's state, for BOOTSTRAP_CHECK_TX. */
RC hash_tx_check(struct hash_tx *tx, const struct hash_tx_world *world, enum bootstrap_tx *out,
                 struct status *why);
