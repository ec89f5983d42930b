/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the on-chain registry, NovaAppRegistry and KMSRegistry (contracts/src/), through a
 * JSON-RPC server. The functions block, and a chain has one owner thread.
 *
 * Every result comes from a single block. A first batch fetches the chain id, the server's sync
 * status, and the newest block's number, timestamp and hash. All following calls are made at
 * that block number, so instance, app and version are consistent, and the result is dated by
 * that block (ethereum/head.h). A head is reused for head_reuse_ms, and keeps aging meanwhile.
 * Where the chain has Multicall3, many reads share one eth_call (chain_reads.c).
 *
 * If rpc_url lists several servers, a read that fails starts again at the next server, with that
 * server's head (jsonrpc_run). Each listed server is trusted alone.
 *
 * Nodes run on Base, where a light client sees no finality but the sequencer's signature. A change
 * is "confirmed" once the head is confirmation_count blocks and confirmation_s seconds past it.
 * That protects against a rolled-back head, but not against the sequencer. Nothing here assumes a
 * block interval, and many blocks may share a timestamp.
 *
 * Responses are checked against the request: an instance with a different wallet, or an app or
 * version with a different id, is MALFORMED. The error class gives a failure's scope. RETRY
 * (UNAVAILABLE, TIMEOUT, IO) concerns the server or the chain. PEER (MALFORMED, TOO_BIG)
 * concerns only this result, for example because a registered URL is too long. */
#pragma once

#include <stdatomic.h>

#include "ethereum/head.h"
#include "registry/chain_stops.h"
#include "registry/registry.h"

#define CHAIN_RPC_CONNECT_TIMEOUT_MS 2000
#define CHAIN_RPC_TIMEOUT_MS \
    30000                       /* A light client makes up to 40 sequential requests for a call. */
#define CHAIN_RPC_RETRY_MS 2000 /* Additional time for retries. */
#define CHAIN_RPC_ATTEMPT_COUNT 3
#define CHAIN_RPC_BACKOFF_MS 200
#define CHAIN_RPC_ANSWER_BYTES (4u * 1024 * 1024)
#define CHAIN_HEAD_STALL_MS 30000
#define CHAIN_HEAD_SKEW_MS 5000
#define CHAIN_HEAD_REUSE_MS 1000
#define CHAIN_STATE_WAIT_MS 7000
#define CHAIN_REORG_MS 128000
#define CHAIN_CONFIRMATION_COUNT 3
#define CHAIN_CONFIRMATION_S 6
#define CHAIN_REFRESH_MS 10000
/* The most active instances of the KMS app whose entries are cached. Every start of a node
 * registers a new instance. */
#define CHAIN_ACTIVE_COUNT_MAX 16384
/* How many newly listed instances one read fetches. For a node this is one extra eth_call, so
 * the newest instance is seen quickly. A client reads rarely, and fetches more at once. */
#define CHAIN_NEW_COUNT 50
#define CHAIN_NEW_COUNT_MEMBERS_ONLY 200
/* Callers that can wait rest for as long as their eth_calls took together, up to this. That limits the
 * load on a light client's upstream server. A longer rest would delay revocations. */
#define CHAIN_REST_MS_MAX 120000u
/* A slower call counts as this long, so that a long timeout does not postpone the next refresh. */
#define CHAIN_BUSY_MS_MAX 5000u

struct chain; /* Opaque. */
struct jsonrpc_observer;

/* Limits that are 0 default to the constants above, and NULL clocks to those of base/clock.h. */
struct registry_chain_cfg {
    const char *rpc_url;         /* A list (ethereum/rpc_urls.h). Copied. */
    struct sources *sources;     /* Read in place of rpc_url. Borrowed; may be NULL. */
    enum budget_account account; /* Pays for the calls to the sources. */
    struct chain_stops *stops;   /* Borrowed; may be NULL. */
    uint64_t chain_id;           /* Not 0. */
    struct wallet nova_app_registry;
    struct wallet kms_registry;
    struct wallet kms_generations; /* Zero: none. */
    bool members_only;   /* No kms_registry is given: only lookups and member lists work. */
    uint64_t kms_app_id; /* Not 0. */
    uint32_t connect_timeout_ms;
    uint32_t timeout_ms; /* For one attempt. */
    uint32_t total_ms;   /* Including retries. 0: timeout_ms + CHAIN_RPC_RETRY_MS. */
    uint32_t attempt_count_max;
    uint32_t backoff_ms;
    uint32_t answer_bytes_max;
    uint32_t head_stall_ms; /* HEAD_STALL_SECONDS. */
    uint32_t head_skew_ms;
    uint32_t head_reuse_ms;
    uint32_t state_wait_ms; /* How long calls are repeated if a server lacks its head's state. */
    uint32_t confirmation_count; /* HASH_CONFIRMATIONS. */
    uint32_t confirmation_s;     /* CONFIRMATION_SECONDS. Has its default only if the count is 0. */
    uint32_t refresh_ms;         /* As in struct registry. */
    const atomic_bool *stop;     /* As in struct jsonrpc_cfg. */
    uint64_t (*mono_ms)(void);   /* Tests replace the clocks. */
    uint64_t (*unix_ms)(void);
    const struct jsonrpc_observer *observer; /* As in struct jsonrpc_cfg. */
    /* If set, and no server has a fresh head, the newest of their heads is accepted and reported
     * here. Results are then dated as if they were fresh, and may hide a revocation. Only for
     * readers that entrust no secret to the nodes that they find. */
    void (*accept_old_head_cb)(uint64_t block, uint64_t age_s);
    uint64_t old_head_s_max; /* The greatest age of such a head. 0: any. */
};

/* Creates a registry that the caller closes with registry_close; *out is NULL on error. Does not
 * connect yet. BAD_CONFIG with *why, NOMEM. */
RC registry_chain_init(struct registry **out, const struct registry_chain_cfg *cfg,
                       struct status *why);

#define CHAIN_MEASUREMENT_BYTES 32

/* Reads the code measurement of a version of the KMS app, which users can compare with their own
 * build. registry must come from registry_chain_init. MALFORMED also if the version does not
 * exist. */
RC registry_chain_measurement(struct registry *registry, uint64_t version_id,
                              uint8_t out[static CHAIN_MEASUREMENT_BYTES], struct status *why);

/* Like registry_chain_init, but without the registry interface. The node's bootstrap uses it. */
RC chain_init(struct chain **out, const struct registry_chain_cfg *cfg, struct status *why);
/* Frees *chain and sets it to NULL. Accepts a closed chain. */
void chain_close(struct chain **chain);
/* Returns true if the last read used the old head of a halted chain, which only chain sources accept.
 * Such a read keeps a node in service, but must not hand over a secret or give authority. */
bool chain_is_halted(const struct chain *chain);

#define CHAIN_HASH_BYTES 32

/* KMSRegistry's masterSecretHash, which is all zeros while unset. */
struct chain_secret_hash {
    uint8_t latest[CHAIN_HASH_BYTES];    /* At the head. */
    uint8_t confirmed[CHAIN_HASH_BYTES]; /* At the newest confirmed block. */
    struct head head;
    uint64_t as_of_mono_ms; /* The date of the head. */
};
/* Reads a new head, and then the hash. Also returns UNAVAILABLE while no block is confirmed or, if
 * the server cannot read past state, until the block at which the hash was first read is
 * confirmed. *out is zero on error. */
RC chain_read_secret_hash(struct chain *chain, struct chain_secret_hash *out, struct status *why);
/* Looks up a wallet at a new head: the node's own, or that of a peer that requests the master
 * secret. On input *facts holds the previous result or zeros; it is zero on error. *is_confirmed
 * is true if the instance's registration is confirmed; NULL saves the call that this needs. */
RC chain_read_instance(struct chain *chain, const struct wallet *wallet, struct auth_facts *facts,
                       bool *is_confirmed, struct status *why);

/* Reads KMSRegistry's owner at the current head. *out is zero on error. */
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
/* Reads the cluster at a new head. *out is undefined after an error. */
RC chain_read_cluster(struct chain *chain, struct chain_cluster *out, struct status *why);

/* Returns how long callers that can wait should pause, given the load of the reads since the
 * last call. */
uint32_t chain_take_rest_ms(struct chain *chain);
