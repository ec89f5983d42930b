/* SPDX-License-Identifier: Apache-2.0 */
/* Conditional writes and linearizable reads. Each key is a register, and a majority of the voters
 * decides its next value by Paxos, as in CASPaxos. Undecided proposals stay in this module. A
 * decided value becomes an ordinary record in the store and spreads by replication.
 * docs/reference/consensus.md has the protocol and the argument for its safety.
 *
 * This header is for callers; consensus/exchange.h is for the code that carries messages between
 * nodes. Pure: no I/O, clock, randomness or threads. One lock guards this module, the store and the
 * replica, and the caller holds it. */
#pragma once

#include "replica/voters.h"

struct consensus;    /* Opaque: one node's voter and proposer. */
struct consensus_op; /* Opaque: one read or write in progress. */

struct consensus_cfg {
    uint8_t hash_key[SIPHASH_KEY_BYTES]; /* Random: applications choose the keys. */
    uint32_t clock_skew_ms;              /* As in the store. */
    uint32_t ballot_ms;                  /* Lifetime of a ballot; at most half of clock_skew_ms. */
    uint32_t cleanup_ms;        /* Age at which a voter completes a proposal that it accepted. */
    uint32_t slot_count;        /* Promise slots. Keys that share a slot may cause a retry. */
    uint32_t history_count;     /* Accepted proposals whose parent version is remembered. */
    uint32_t op_count_max;      /* Operations in progress; one application may use half of them. */
    uint32_t pending_count_max; /* Accepted proposals whose record has not arrived yet. */
    /* Their keys and values. One application may use a quarter of each limit, and at least one
     * proposal. */
    size_t pending_bytes_max;
    uint32_t batch_count_max; /* Items in one message; at most CONSENSUS_BATCH_COUNT_MAX. */
};
#define CONSENSUS_BATCH_COUNT_MAX 64u

/* Creates a module that the caller owns; *out is NULL on error. Copies cfg. BAD_CONFIG, NOMEM. */
RC consensus_init(struct consensus **out, const struct consensus_cfg *cfg);
/* Frees *agree with any operations left in it, and sets it to NULL. Accepts NULL. */
void consensus_close(struct consensus **consensus);

/* The node's state and the time. Borrowed for one call. */
struct consensus_env {
    struct store *store;
    struct replica *replica;
    struct replica_now now;
};

enum consensus_kind { CONSENSUS_GET, CONSENSUS_PUT, CONSENSUS_DELETE };
enum consensus_condition { CONSENSUS_ALWAYS, CONSENSUS_IF_ABSENT, CONSENSUS_IF_VERSION };

/* What an application asks for. */
struct consensus_call {
    enum consensus_kind kind;
    enum consensus_condition condition;
    uint64_t app_id;
    struct span key;
    struct span ciphertext;     /* The encrypted value of a put; empty otherwise. */
    uint64_t ttl_ms;            /* Of a put; 0 means never. */
    struct store_stamp version; /* For CONSENSUS_IF_VERSION. */
    uint64_t after_hlc;         /* The write's stamp is greater. */
    /* Monotonic. An operation that has proposed nothing by then is unavailable. */
    uint64_t give_up_at_ms;
    bool ignores_quota; /* Only the store's hard limit applies to the write. */
};

enum consensus_outcome {
    CONSENSUS_FOUND, /* A get, or a write whose condition is false. The result is the key's state. */
    CONSENSUS_WRITTEN,
    CONSENSUS_REFUSED,     /* The store's limits do not allow the write. Nothing was written. */
    CONSENSUS_UNAVAILABLE, /* Nothing was written, and nothing will be. */
    CONSENSUS_UNKNOWN,     /* The write may have taken effect, or may still do so. */
};

struct consensus_result {
    enum consensus_outcome outcome;
    bool has_value; /* FOUND: the key holds a value. WRITTEN: it held one before. */
    /* WRITTEN: a majority has the record. If false, the caller must wait until replica_has_quorum holds
     * for `stamp` before it reports success: linearizable reads may miss the write until then. */
    bool is_durable;
    struct span ciphertext;     /* FOUND with a value. */
    struct store_stamp version; /* Of the value that was found or written. */
    struct store_stamp stamp;   /* Of the record, which may be a tombstone; or none. */
    uint64_t expires_unix_ms;   /* 0 means never. */
    enum store_refusal refusal; /* REFUSED. */
    const char *reason;         /* UNAVAILABLE and UNKNOWN: a static message. */
};

/* Starts an operation, which the caller owns and must pass to consensus_end. Copies the call. The operation
 * may be complete at once, and may have changed the store. Otherwise consensus_step must run soon. On error
 * *out is NULL: QUOTA if too many operations are in progress, NOMEM. */
RC consensus_begin(struct consensus *c, const struct consensus_env *env,
                   const struct consensus_call *call, struct consensus_op **out);
/* Returns NULL while the operation is in progress. The result is borrowed until consensus_end. */
const struct consensus_result *consensus_result(const struct consensus_op *op);
/* Stops an operation that is in progress, as UNAVAILABLE or UNKNOWN. Leaves a complete one as it is. */
void consensus_give_up(struct consensus *c, struct consensus_op *op);
/* Gives up, frees *op and sets it to NULL. Accepts NULL. A complete operation shares nothing with the
 * module any more: reading its result and ending it need no lock. */
void consensus_end(struct consensus *c, struct consensus_op **op);

struct consensus_progress {
    uint64_t next_at_ms; /* Monotonic time of the next step; UINT64_MAX if no timer is needed. */
    bool has_changed; /* Since the last step an operation has completed or the store has changed. */
};
/* Advances all operations. Call it at next_at_ms, after any message of this module or of the replica, and
 * at least once a second. Then send what consensus_next_request returns. */
void consensus_step(struct consensus *c, const struct consensus_env *env,
                    struct consensus_progress *out);

/* The counters start with the process. */
struct consensus_stats {
    uint64_t outcome_counts[CONSENSUS_UNKNOWN + 1]; /* Of applications' operations. */
    uint64_t retry_count;                           /* Rounds that ended without a result. */
    uint64_t finished_count; /* Proposals of earlier ballots that this node completed. */
    uint32_t pending_count;  /* A gauge, like the next. */
    uint32_t op_count;
};
void consensus_stats(const struct consensus *c, struct consensus_stats *out);
