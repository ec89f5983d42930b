/* SPDX-License-Identifier: Apache-2.0 */
/* State and functions that the files of the voters module share. From the bottom up: quorum.c counts
 * voters; upgrade.c deals with members of older releases; ballot.c decides the next voter set by Paxos;
 * voters.c founds sets and drives the rest. Each file calls only those before it. */
#pragma once

#include "voters/membership.h"
#include "voters/voters.h"

/* Fields that end in _turn are readings of membership.turn. */
struct voters {
    struct membership *ms;
    struct voter_set set;
    uint64_t settled; /* The number of the last set that was settled (rule C2). */
    uint64_t pulled;  /* Bit n: this node has fully pulled voter n since both learned of the set. */
    uint64_t epoch;   /* Counts the sets that this node has entered. */
    uint64_t loss_epoch; /* Of the last set that was founded because its predecessor was lost. */
    /* By voter: when its handover to this set was complete; 0: not yet. */
    uint64_t handed_turn[VOTER_COUNT_MAX];

    uint64_t ballot;       /* This node's own; 0: none. */
    uint32_t ballot_count; /* This node's own ballots for the current set. */
    uint64_t news_ms;      /* When the vote last made progress, or there was nothing to vote on. */
    uint64_t news_turn;    /* Peers that were last asked before it have missed news. */

    /* The last time that pre-voting members could acknowledge a write that is missing here. 0: no such
     * write can be missing. */
    uint64_t old_turn;
    uint64_t old_ms;
    uint64_t lost_turn;    /* When this node found the set's majority gone; 0: it is not. */
    bool is_recovered;     /* See voters_note_recovery. */
    uint64_t return_phase; /* See struct voter_set. */
};

/* ---- quorum.c ---- */

/* Returns true if the voter is this node's incarnation. */
bool quorum_is_self(const struct voters *v, const struct voter *voter);
/* Returns the index of the voter for which quorum_is_self holds, or the number of voters. */
uint32_t quorum_own_idx(const struct voters *v);
/* Returns true if this incarnation is in the set. */
bool quorum_has_vote(const struct voters *v);
/* Returns true if the voter may be removed at once: its incarnation has ended, or it is not listed. */
bool quorum_is_removable(const struct voters *v, const struct voter *voter);
/* Rule C5. Returns true if the voter provably no longer acts: its incarnation has ended, or it has been
 * unlisted for so long that it must have noticed and left service. */
bool quorum_is_gone(const struct voters *v, const struct voter *voter);
/* Returns what the voter last reported about the current set, or NULL. */
const struct report *quorum_report(const struct voters *v, const struct voter *voter);
/* A predicate: the incarnation is the present one and is not silent. arg is the membership. */
bool quorum_is_responding(const struct peer *p,
                          const uint8_t incarnation[static STORE_WRITER_BYTES], const void *arg);

/* Returns true if the predicate holds for a quorum of one set: the current set, with `toggled` added or
 * removed unless it is NULL. A write quorum is a majority of the voters that are not gone. A read quorum
 * intersects every write quorum. */
bool quorum_holds(const struct voters *v, const struct voter *toggled,
                  const struct voters_question *q);
/* Returns true if quorum_holds for the current set and for every successor that a voter has accepted. */
bool quorum_holds_with_successors(const struct voters *v, const struct voters_question *q);
/* Returns true if every majority of all voters is a read quorum, even if it consists of returning voters. */
bool quorum_is_majority_enough(const struct voters *v);
/* Returns true if so many voters are gone or returning that no read quorum is left. */
bool quorum_is_lost(const struct voters *v, const struct voter *toggled);
/* Returns the index of the voter that replaces a lost set, or the number of voters if all are gone. */
uint32_t quorum_founder_idx(const struct voters *v);
/* Rule C2. Returns true if a majority of the set has the previous set's data. */
bool quorum_is_settled(const struct voters *v);
/* Returns false if no write quorum would have caught up even after pulling every voter that is not gone. */
bool quorum_can_catch_up(const struct voters *v);
/* Returns true if the voter with that index must hand its pending proposals over to this node. */
bool quorum_owes_handover(const struct voters *v, uint32_t idx);
/* Returns a bit for each voter whose last clean pass counts towards catching up. */
uint64_t quorum_own_pulled(const struct voters *v);

/* ---- upgrade.c ---- */

/* Updates old_turn and old_ms. */
void upgrade_step(struct voters *v);
/* Returns false if pre-voting members exist that the peer has not heard. Such a peer must not become a
 * voter: a starting node might ask only that peer, and would not learn of them. */
bool upgrade_can_add(const struct voters *v, const struct peer *p);

/* ---- ballot.c ---- */

/* Makes the replica send a new request to every peer, which carries this node's vote. */
void ballot_announce(struct voters *v);
/* Resets the vote after v->set was replaced. */
void ballot_enter(struct voters *v);
/* Acts as acceptor and learner: promises, accepts, and applies a decided change. */
void ballot_learn(struct voters *v);
/* Acts as proposer. Returns true while a change is due and enough voters respond to decide it. */
bool ballot_propose(struct voters *v);
