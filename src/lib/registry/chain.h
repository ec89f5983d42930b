/* SPDX-License-Identifier: Apache-2.0 */
/* The registry on chain: NovaAppRegistry and KMSRegistry (contracts/src/) through a
 * JSON-RPC server. Blocks; one owner thread.
 *
 * Each answer is of one block. Before reading, one batch asks for the chain id, whether the server
 * is still syncing, and the newest block's number, timestamp and hash; all calls of an answer are
 * then made at that number. So instance, app and version belong together, and the answer is as of
 * that block (head.h). A head is used for head_reuse_ms; its age counts all the same.
 *
 * Many reads go into one eth_call, through Multicall3 where the chain has it (chain_reads.c).
 *
 * The node's chain is Base: its sequencer signs a block each two seconds, and a light client sees no
 * other finality. That something is confirmed means that it has stood for some blocks, so for some
 * seconds, by the sequencer's word: it guards against a head that is taken back, not against the
 * sequencer.
 *
 * What is read is checked against what was asked for: an instance of another wallet, an app or
 * version with another id, make the answer MALFORMED. Error classes tell what a failure means for
 * other questions: RETRY (UNAVAILABLE, TIMEOUT, IO) is about the server or the chain, PEER
 * (MALFORMED, TOO_BIG) about this answer, for instance because a registrant's URL is too long. */
#pragma once

#include <stdatomic.h>

#include "ethereum/head.h"
#include "registry/registry.h"

#define CHAIN_RPC_CONNECT_TIMEOUT_MS 2000
#define CHAIN_RPC_TIMEOUT_MS 10000 /* As in the platform's own client of Helios. */
#define CHAIN_RPC_RETRY_MS 2000    /* What retries may add to it. */
#define CHAIN_RPC_ATTEMPT_COUNT 3
#define CHAIN_RPC_BACKOFF_MS 200
#define CHAIN_RPC_ANSWER_BYTES (4u * 1024 * 1024)
#define CHAIN_HEAD_STALL_MS 30000
#define CHAIN_HEAD_SKEW_MS 5000
#define CHAIN_HEAD_REUSE_MS 1000
#define CHAIN_REORG_BLOCK_COUNT 64
#define CHAIN_CONFIRMATION_COUNT 3
#define CHAIN_REFRESH_MS 10000
/* Of the active instances of the KMS's app, whose entries are kept: each start of a node is one. */
#define CHAIN_ACTIVE_COUNT_MAX 16384
/* Entries that one read brings, of those that came to the list: one eth_call more, so that who came last is
 * seen soon. A client reads seldom, and takes more at once. */
#define CHAIN_NEW_COUNT 50
#define CHAIN_NEW_COUNT_MEMBERS_ONLY 200
/* What reading costs the server behind a light client: at 0.75 s and 20 requests for an eth_call, one
 * that rests three times as long as it worked has ten requests a second. */
#define CHAIN_REST_FACTOR 3
#define CHAIN_REST_MS_MAX 120000u
/* A slower call counts as this long, so that a long timeout does not postpone the next refresh. */
#define CHAIN_BUSY_MS_MAX 5000u

struct chain; /* Opaque. */

/* For 0, and for NULL clocks, the value above is taken. */
struct registry_chain_cfg {
    const char *rpc_url; /* Copied. */
    uint64_t chain_id;   /* Not 0. */
    struct wallet nova_app_registry;
    struct wallet kms_registry;
    bool members_only;   /* kms_registry is not given: for lookups and member lists alone. */
    uint64_t kms_app_id; /* Not 0. */
    uint32_t connect_timeout_ms;
    uint32_t timeout_ms; /* One exchange, */
    uint32_t total_ms;   /* and one with its retries; 0: CHAIN_RPC_RETRY_MS more. */
    uint32_t attempt_count_max;
    uint32_t backoff_ms;
    uint32_t answer_bytes_max;
    uint32_t head_stall_ms; /* HEAD_STALL_SECONDS. */
    uint32_t head_skew_ms;
    uint32_t head_reuse_ms;
    uint32_t reorg_block_count_max;
    uint32_t confirmation_count; /* HASH_CONFIRMATIONS. */
    uint32_t refresh_ms;         /* struct registry's. */
    const atomic_bool *stop;     /* struct jsonrpc_cfg's. */
    uint64_t (*mono_ms)(void);   /* Other clocks, for tests. */
    uint64_t (*unix_ms)(void);
};

/* Gives *out (registry_close), NULL on error. Does not connect yet. BAD_CONFIG with the why,
 * NOMEM. */
RC registry_chain_init(struct registry **out, const struct registry_chain_cfg *cfg,
                       struct status *why);

#define CHAIN_MEASUREMENT_BYTES 32

/* Reads what code a version of the KMS's app is, from a registry that registry_chain_init gave: for people,
 * who can compare it with what was built. MALFORMED also when there is no such version. */
RC registry_chain_measurement(struct registry *registry, uint64_t version_id,
                              uint8_t out[static CHAIN_MEASUREMENT_BYTES], struct status *why);

/* The same without the registry around it, for the thread that makes a node ready. */
RC chain_init(struct chain **out, const struct registry_chain_cfg *cfg, struct status *why);
/* Takes *chain: frees, sets NULL. Accepts a closed one. */
void chain_close(struct chain **chain);

#define CHAIN_HASH_BYTES 32

/* KMSRegistry's masterSecretHash; zeros while there is none. */
struct chain_secret_hash {
    uint8_t latest[CHAIN_HASH_BYTES];    /* At the head, */
    uint8_t confirmed[CHAIN_HASH_BYTES]; /* and what had stood for confirmation_count blocks. */
    struct head head;
    uint64_t as_of_mono_ms; /* Both were so as of the head. */
};
/* Reads a new head first, as chain_read_instance. UNAVAILABLE also while the chain is shorter than
 * confirmation_count, or, where the past cannot be read, so long. *out is zero on error. */
RC chain_read_secret_hash(struct chain *chain, struct chain_secret_hash *out, struct status *why);
/* A wallet at the head: a node's own entry, and a peer that asks for the master secret. *facts has
 * what was read of it before, or zero, and is zero on error. is_confirmed: it was registered at
 * least confirmation_count blocks ago. */
RC chain_read_instance(struct chain *chain, const struct wallet *wallet, struct auth_facts *facts,
                       bool *is_confirmed, struct status *why);

/* KMSRegistry's owner, at the newest block that was read. *out is zero on error. */
RC chain_read_owner(struct chain *chain, struct wallet *out, struct status *why);
/* Returns false only if the account has no code at the newest block that was read. */
bool chain_may_be_contract(struct chain *chain, const struct wallet *wallet);
/* Calls the contract's isValidSignature (EIP-1271). DENIED if it reverts or does not accept. */
RC chain_check_signature(struct chain *chain, const struct registry_signed *what,
                         struct status *why);

/* The cluster that KMSRegistry describes. */
struct chain_cluster {
    bool is_same_app;           /* kmsAppId(), which never changes, is the configured app id. */
    struct wallet app_registry; /* novaAppRegistry(), which the owner can change. */
    uint8_t secret_hash[CHAIN_HASH_BYTES];
};
/* Reads it at a new head. *out is not to be used after an error. */
RC chain_read_cluster(struct chain *chain, struct chain_cluster *out, struct status *why);

/* How long the server should be left alone after what was read since the last call, by who can
 * wait. */
uint32_t chain_take_rest_ms(struct chain *chain);
