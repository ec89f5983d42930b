/* SPDX-License-Identifier: Apache-2.0 */
/* State and functions that the files of the module share. From the bottom up: pending.c stores
 * accepted proposals; voter.c is the Paxos acceptor; round.c collects a majority of answers;
 * evaluate.c is the proposer and learner; consensus.c has the timers; handover.c and exchange.c
 * have the messages. */
#pragma once

#include "consensus/exchange.h"

/* A proposal that owns its key and value. */
struct pending {
    struct pending *prev; /* All of this voter's, by sequence. */
    struct pending *next;
    struct pending *chain; /* Those of one slot. */
    uint64_t sequence;
    uint64_t hash;
    uint64_t cleanup_at_ms;
    struct consensus_proposal proposal;
    uint8_t bytes[];
};

/* The keys with one hash value modulo slot_count. */
struct slot {
    uint64_t promised;
    struct pending *pendings;
    struct consensus_op *owner; /* Only this operation may start a ballot here. */
};

/* This voter has accepted a successor of that version. */
struct parent {
    uint64_t hash;
    uint64_t hlc;
};

/* The requests to one voter. */
struct link {
    uint64_t ticket; /* Of the request in flight; 0: none. */
    uint32_t ask_count;
    uint32_t fail_count;
    uint64_t retry_at_ms;
    uint64_t handover_after;
};

enum op_state {
    OP_WAITING, /* For due_at_ms, and then for its slot. */
    OP_ASKING,
    OP_DECIDED, /* For this node's earlier ballots to end. */
    OP_DONE,
};

/* One phase of one ballot, or one Read. Masks have a bit for each voter. */
struct round {
    struct consensus_ask ask;
    bool is_known_live; /* Of ask.known. */
    uint32_t asked_mask;
    uint32_t awaited_mask;
    uint8_t places[VOTER_COUNT_MAX]; /* Of the ask, in each request in flight. */
    uint32_t granted_count;
    uint32_t refused_count;
    bool is_void;           /* Outranked, or out of memory. */
    bool is_in_grace;       /* A majority has answered, but does not agree on the record yet. */
    struct store_stamp top; /* The highest record among the answers. */
    uint32_t top_count;     /* The voters that have that record. */
    uint32_t no_child_count;
    bool has_child;
};

/* The operation's own proposal, from its first Accept until its fate is known. */
struct attempt {
    struct consensus_proposal proposal; /* Version none: there is no attempt. */
    uint64_t epoch;
    bool had_value;
};

struct consensus_op {
    struct consensus_op *prev; /* Those in progress, oldest first. */
    struct consensus_op *next;
    struct consensus_op *earlier; /* Those with an open ballot, in ballot order. */
    struct consensus_op *later;
    struct consensus_call call; /* Its spans point into bytes. */
    bool is_cleanup;            /* Started by this node for a pending proposal; has no caller. */
    uint64_t hash;
    enum op_state state;
    uint64_t due_at_ms;
    uint64_t ballot; /* 0: none is open. */
    uint64_t ballot_ends_at_ms;
    uint32_t retry_count;
    struct round round;
    struct pending *found; /* The highest pending proposal among the answers to Prepare, or NULL. */
    struct attempt attempt;
    struct consensus_result result;
    uint8_t *value; /* Of the result. */
    uint8_t bytes[];
};

struct consensus {
    struct consensus_cfg cfg;
    struct siphash_key hash_key;
    uint8_t incarnation[STORE_WRITER_BYTES]; /* All state below belongs to it. */
    struct voters_view voters;               /* As of the last consensus_refresh, like the next. */
    enum replica_agreement agreement;

    struct slot *slots;
    uint64_t promised_floor; /* Applies to every slot. */
    uint64_t promised_top;
    struct pending *pendings;
    size_t pending_bytes;
    uint64_t last_sequence;
    uint64_t sweep_at_ms;
    struct parent *parents; /* A ring of history_count. */
    uint64_t parent_count;  /* In total. */
    uint64_t forgotten_hlc; /* The highest that has left the ring. */

    struct consensus_op *ops;
    struct consensus_op *ballots;
    uint64_t last_ballot;
    struct link links[VOTER_COUNT_MAX];
    uint64_t last_ticket;
    bool has_changed;
    struct consensus_stats stats;
};

static inline uint64_t max_u64(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}
static inline uint64_t min_u64(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}
static inline size_t proposal_bytes(const struct consensus_proposal *p) {
    return p->key.len + p->ciphertext.len;
}
static inline struct slot *slot_of(const struct consensus *c, uint64_t hash) {
    return &c->slots[hash % c->cfg.slot_count];
}
static inline bool can_vote(const struct consensus *c) {
    return c->agreement == REPLICA_AGREEMENT_ON && c->voters.own_idx < c->voters.count;
}
static inline bool has_attempt(const struct consensus_op *op) {
    return !store_stamp_is_none(&op->attempt.proposal.version);
}

/* ---- pending.c ---- */

uint64_t key_hash(const struct consensus *c, uint64_t app_id, struct span key);
/* Returns the key's record in any state, borrowed from the store. Without a record the stamp is none and
 * the state is STORE_TOMBSTONE. */
struct store_record key_record(const struct consensus_env *env, uint64_t app_id, struct span key);
/* Returns a copy that the caller must free, or NULL if memory is out. */
struct pending *pending_copy(const struct consensus_proposal *p);
/* Copies key and value of *p into the arena and points *p at them. NOMEM. */
RC proposal_move(struct consensus_proposal *p, struct arena *arena);
/* Returns true if the local store has passed the proposal: it can never take effect. */
bool proposal_is_obsolete(const struct consensus_env *env, const struct consensus_proposal *p);
/* Returns the pending proposal of p's key, or NULL. */
struct pending *pending_find(const struct consensus *c, uint64_t hash,
                             const struct consensus_proposal *p);
/* Returns true if the limits allow one more proposal. May drop obsolete ones. */
bool pending_has_room(struct consensus *c, const struct consensus_env *env,
                      const struct consensus_proposal *p);
/* Stores a copy, unless the key has a proposal with a ballot at least as high. Ignores the limits. NOMEM. */
RC pending_put(struct consensus *c, const struct consensus_env *env,
               const struct consensus_proposal *p);
/* Drops obsolete proposals: all of them, or only up to the first that is not obsolete. */
void pending_sweep(struct consensus *c, const struct consensus_env *env, bool is_full);
void pending_clear(struct consensus *c);

/* ---- voter.c ---- */

/* Returns the ballot that a Prepare for this hash must exceed. */
uint64_t voter_promised(const struct consensus *c, uint64_t hash);
/* Promises the ballot for every key. */
void voter_raise_floor(struct consensus *c, uint64_t ballot);
/* Answers one ask. The answer's pending proposal is borrowed until the next call. */
void voter_answer(struct consensus *c, const struct consensus_env *env,
                  const struct consensus_ask *ask, struct consensus_answer *out);

/* ---- round.c ---- */

/* Starts a Read, or a Prepare with a new ballot (Paxos phase 1a). Backs off if the clock allows no
 * ballot. */
void round_begin(struct consensus *c, const struct consensus_env *env, struct consensus_op *op,
                 enum consensus_phase phase);
/* Starts the Accept of the open ballot (Paxos phase 2a). Borrows key and value until the round
 * ends. */
void round_propose(struct consensus *c, const struct consensus_env *env, struct consensus_op *op,
                   const struct consensus_proposal *p);
/* Counts one voter's answer. */
void round_count(const struct consensus *c, const struct consensus_env *env,
                 struct consensus_op *op, const struct consensus_answer *answer);
uint32_t round_majority(const struct consensus *c);
/* Returns a random delay that grows with the operation's retries. */
uint64_t round_backoff_ms(const struct consensus_env *env, const struct consensus_op *op);
/* Ends the round and its ballot. The next round starts after delay_ms. */
void round_end(struct consensus *c, const struct consensus_env *env, struct consensus_op *op,
               uint64_t delay_ms);
/* Ends the round and its ballot, and backs off. */
void round_retry(struct consensus *c, const struct consensus_env *env, struct consensus_op *op);
/* Completes the operation with op->result and this outcome. */
void op_complete(struct consensus *c, struct consensus_op *op, enum consensus_outcome outcome);
/* Completes the operation as UNKNOWN if it has an attempt, otherwise as UNAVAILABLE. */
void op_fail(struct consensus *c, struct consensus_op *op, const char *reason);

/* ---- evaluate.c ---- */

/* Makes one transition of an operation in progress. Returns false if it has to wait. */
bool op_advance(struct consensus *c, const struct consensus_env *env, struct consensus_op *op);
/* Commits decided ballots, up to the first one that is still open. Returns true if there was any. */
bool op_commit_decided(struct consensus *c, const struct consensus_env *env);

/* ---- consensus.c ---- */

/* Follows changes of the incarnation and of the voter set. Every entry point calls it first. */
void consensus_refresh(struct consensus *c, const struct consensus_env *env);

/* ---- handover.c ---- */

/* Reads this voter's proposals with a sequence above `after` into the arena. NOMEM. */
RC handover_read(const struct consensus *c, uint64_t after, struct arena *arena,
                 struct consensus_handover *out);
/* Imports a page from voter voter_idx. NOMEM, QUOTA: request it again. */
RC handover_import(struct consensus *c, const struct consensus_env *env, uint32_t voter_idx,
                   const struct consensus_handover *page);
