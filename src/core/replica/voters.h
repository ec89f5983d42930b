/* SPDX-License-Identifier: Apache-2.0 */
/* What the protocol for conditional writes (consensus/consensus.h) needs from the replica: the
 * voter set, and whether the cluster can decide such writes. Pure. The caller holds the replica's
 * lock. */
#pragma once

#include "replica/replica.h"
#include "voters/voters.h"

/* Whether the cluster can decide conditional writes. */
enum replica_agreement {
    REPLICA_AGREEMENT_ON,
    REPLICA_AGREEMENT_OLD_RELEASE, /* A voter or serving member is of a release without them. */
    REPLICA_AGREEMENT_NO_VOTERS,   /* The cluster has no voter set yet. */
    REPLICA_AGREEMENT_NO_DATA,     /* This node is starting, or is awaiting a restore. */
};
/* Returns the present state. */
enum replica_agreement replica_agreement(const struct replica *r, const struct store *s);
/* Returns a static message that says why conditional writes are unavailable; NULL for ON. */
const char *replica_agreement_reason(enum replica_agreement agreement);

/* Fills *out. A node votes only if it has the previous voter set's data and proposals. */
void replica_voters(const struct replica *r, struct voters_view *out);
/* Returns only the epoch. */
uint64_t replica_voters_epoch(const struct replica *r);

/* Processes the voter set in a member's message. Returns true if the sender is a member with the
 * same master secret, and both nodes now have the same voter set. */
bool replica_hear_voters(struct replica *r, const struct wallet *sender,
                         const struct replica_state *state, const struct replica_now *now);
/* Records that voter `voter_idx` has handed over all its proposals. The replica pulls from that voter
 * again: a proposal may have moved into the voter's store before the handover reached it. */
void replica_note_handover(struct replica *r, uint32_t voter_idx);

/* ---- Reports to operators. Nothing here affects a quorum. Times are monotonic. ---- */

void replica_health(const struct replica *r, struct voters_health *out);
/* Returns the timestamp of the newest block that a reachable member in service has reported; 0 without one. */
uint64_t replica_others_head_unix_ms(const struct replica *r, uint64_t now_ms);
/* Records that the member was running at that time. Ignores a wallet that is not listed. */
void replica_note_alive(struct replica *r, const struct wallet *member, uint64_t at_ms);
/* Records that this node cannot tell which members run, so that their silence until now proves nothing. */
void replica_note_deaf(struct replica *r, uint64_t now_ms);

struct replica_alive {
    struct wallet wallet;
    uint64_t at_ms;
};
/* Copies the other members with a recent sign of life, and returns their number. */
size_t replica_alive(const struct replica *r,
                     struct replica_alive out[static REPLICA_MEMBER_COUNT_MAX]);
