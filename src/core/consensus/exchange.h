/* SPDX-License-Identifier: Apache-2.0 */
/* The messages of the protocol in consensus/consensus.h, and the calls that produce and consume them. The fields
 * are explained at VoteRequest in proto/novakms/v1/peer.proto. At most one request to each voter is in
 * flight, so concurrent operations are batched. Pure; the caller holds the lock.
 *
 * Incoming messages are borrowed for the call. The carrier has checked their sizes and that their values
 * decrypt. Outgoing messages live in the arena that the carrier passes. */
#pragma once

#include "base/arena.h"
#include "consensus/consensus.h"

/* Keys and values in one message. The first item may be larger. */
#define CONSENSUS_BATCH_BYTES_MAX ((size_t)256 * 1024)

/* A ballot is the hlc of a stamp. At most one proposer obtains a majority of promises for it. */
struct consensus_proposal {
    uint64_t app_id;
    struct span key;
    uint64_t ballot;
    struct span ciphertext; /* Empty for a delete. */
    struct store_stamp version;
    uint64_t parent_hlc; /* Of the version that it replaces; 0 if there is none. */
    uint64_t expires_unix_ms;
};

enum consensus_phase { CONSENSUS_READ, CONSENSUS_PREPARE, CONSENSUS_ACCEPT };

struct consensus_ask {
    enum consensus_phase phase;
    struct consensus_proposal proposal; /* READ uses app_id and key, PREPARE also the ballot. */
    struct store_stamp known;
    uint64_t attempt_hlc;
};

/* What a voter knows about the version in attempt_hlc. */
enum consensus_fate { CONSENSUS_FATE_FORGOTTEN, CONSENSUS_FATE_NO_CHILD, CONSENSUS_FATE_HAS_CHILD };

struct consensus_answer {
    bool is_granted;
    /* Refused: the ballot must exceed this. 0: refused for another reason. */
    uint64_t outranked_by;
    struct store_stamp record;
    bool is_live;
    bool has_collected;
    enum consensus_fate fate;
    struct consensus_proposal pending; /* Ballot 0: none. */
};

struct consensus_request {
    struct replica_state state;
    struct consensus_ask *asks;
    size_t ask_count; /* 0: a request for a page of the handover. */
    uint64_t handover_after;
};

struct consensus_handover {
    uint64_t promised; /* The highest ballot of any key. */
    struct consensus_proposal *proposals;
    size_t count;
    uint64_t next; /* handover_after of the next page; 0: this is the last. */
};

struct consensus_response {
    struct replica_state state;
    bool is_served; /* False: the voter sets differ, or the responder cannot vote now. */
    struct consensus_answer *answers;
    size_t answer_count;
    struct consensus_handover handover;
};

struct consensus_outgoing {
    struct wallet to;
    uint64_t ticket;
    uint32_t timeout_ms;
    struct consensus_request request;
};
/* Fills *out and returns true if a request is due. Call it until it returns false. For each request the
 * carrier must call consensus_take_response once, after timeout_ms at the latest. */
bool consensus_next_request(struct consensus *c, const struct consensus_env *env,
                            struct arena *arena, struct consensus_outgoing *out);
/* Processes the response to a request; NULL if the call failed. Ignores a ticket that is out of
 * date. */
void consensus_take_response(struct consensus *c, const struct consensus_env *env, uint64_t ticket,
                             const struct consensus_response *response);

struct consensus_incoming {
    struct wallet from;
    struct consensus_request request;
};
/* Votes on a member's request, or reads a page of the handover. Never waits. NOMEM. */
RC consensus_serve(struct consensus *c, const struct consensus_env *env,
                   const struct consensus_incoming *in, struct arena *arena,
                   struct consensus_response *out);
