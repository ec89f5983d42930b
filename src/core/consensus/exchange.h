/* SPDX-License-Identifier: Apache-2.0 */
/* The messages of the protocol in agree/agree.h, and the calls that produce and consume them. The fields
 * are explained at VoteRequest in proto/novakms/v1/peer.proto. At most one request to each voter is in
 * flight, so concurrent operations are batched. Pure; the caller holds the lock.
 *
 * Incoming messages are borrowed for the call. The carrier has checked their sizes and that their values
 * decrypt. Outgoing messages live in the arena that the carrier passes. */
#pragma once

#include "base/arena.h"
#include "consensus/agree.h"

/* Keys and values in one message. The first item may be larger. */
#define AGREE_BATCH_BYTES_MAX ((size_t)256 * 1024)

/* A ballot is the hlc of a stamp. At most one proposer obtains a majority of promises for it. */
struct agree_proposal {
    uint64_t app_id;
    struct span key;
    uint64_t ballot;
    struct span ciphertext; /* Empty for a delete. */
    struct store_stamp version;
    uint64_t parent_hlc; /* Of the version that it replaces; 0 if there is none. */
    uint64_t expires_unix_ms;
};

enum agree_phase { AGREE_READ, AGREE_PREPARE, AGREE_ACCEPT };

struct agree_ask {
    enum agree_phase phase;
    struct agree_proposal proposal; /* READ uses app_id and key, PREPARE also the ballot. */
    struct store_stamp known;
    uint64_t attempt_hlc;
};

/* What a voter knows about the version in attempt_hlc. */
enum agree_fate { AGREE_FATE_FORGOTTEN, AGREE_FATE_NO_CHILD, AGREE_FATE_HAS_CHILD };

struct agree_answer {
    bool is_granted;
    uint64_t
        outranked_by; /* Refused: the ballot must exceed this. 0: refused for another reason. */
    struct store_stamp record;
    bool is_live;
    bool has_collected;
    enum agree_fate fate;
    struct agree_proposal pending; /* Ballot 0: none. */
};

struct agree_request {
    struct replica_state state;
    struct agree_ask *asks;
    size_t ask_count; /* 0: a request for a page of the handover. */
    uint64_t handover_after;
};

struct agree_handover {
    uint64_t promised; /* The highest ballot of any key. */
    struct agree_proposal *proposals;
    size_t count;
    uint64_t next; /* handover_after of the next page; 0: this is the last. */
};

struct agree_response {
    struct replica_state state;
    bool is_served; /* False: the voter sets differ, or the responder cannot vote now. */
    struct agree_answer *answers;
    size_t answer_count;
    struct agree_handover handover;
};

struct agree_outgoing {
    struct wallet to;
    uint64_t ticket;
    uint32_t timeout_ms;
    struct agree_request request;
};
/* Fills *out and returns true if a request is due. Call it until it returns false. For each request the
 * carrier must call agree_take_response once, after timeout_ms at the latest. */
bool agree_next_request(struct agree *a, const struct agree_env *env, struct arena *arena,
                        struct agree_outgoing *out);
/* Takes in the response to a request; NULL if the call failed. Ignores a ticket that is out of date. */
void agree_take_response(struct agree *a, const struct agree_env *env, uint64_t ticket,
                         const struct agree_response *response);

struct agree_incoming {
    struct wallet from;
    struct agree_request request;
};
/* Votes on a member's request, or reads a page of the handover. Never waits. NOMEM. */
RC agree_serve(struct agree *a, const struct agree_env *env, const struct agree_incoming *in,
               struct arena *arena, struct agree_response *out);
