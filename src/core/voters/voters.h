/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which nodes count towards a quorum. Every start of a node adds an entry to the registry, and
 * nobody removes the old entry, so a majority of all listed members would soon be unreachable. The nodes
 * therefore maintain a voter set, which a majority of its own voters changes by one voter at a time.
 * docs/reference/replication.md has the rules C1 to C6, and src/core/replica/PROOF.md, section 10, the proof.
 *
 * The module knows nothing of records or pulls. It reads the facts in voters/membership.h, and the
 * replica carries its votes inside ordinary messages. Pure: no I/O, clock or randomness. The caller
 * holds the replica's lock. */
#pragma once

#include "base/status.h"
#include "voters/voter_set.h"

struct membership;
struct peer;
struct voters; /* Opaque: this node's voter set and its part in the vote on the next one. */

/* Creates the state, without a voter set. The caller owns it; *out is NULL on error. Borrows
 * `membership` until voters_close. NOMEM. */
RC voters_init(struct voters **out, struct membership *membership);
/* Frees *voters and sets it to NULL. Accepts NULL. */
void voters_close(struct voters **voters);

/* ---- Events ---- */

/* Starts over for another master secret, with a copy of its voter set. NULL: no set is known. */
void voters_begin(struct voters *v, const struct voter_set *set);
/* Rule C6. A node is returning from the time that others may have counted it as gone, until it has proven
 * that it lacks no acknowledged write. A quorum that contains returning voters may need more voters. */
void voters_set_returning(struct voters *v, bool is_returning);
/* If is_recovered, all earlier voters were lost in a disaster and the data is served again. A node
 * that knows no voter set, or only its own first one, then founds one in its next step. */
void voters_note_recovery(struct voters *v, bool is_recovered);

/* The parts of a peer's request or response that concern voting. Borrowed for one call. */
struct voters_message {
    const struct voter_set *set;
    const uint8_t *incarnation; /* STORE_WRITER_BYTES. */
    uint64_t unix_ms;           /* The sender's clock. */
    bool in_service;
};
/* Adopts a later voter set from the message, and answers the sender's ballot. Ignores an invalid set. */
void voters_hear(struct voters *v, struct peer *from, const struct voters_message *message,
                 uint64_t now_ms);
/* Records a clean pass from the peer. `message` came with its last page, which was requested at `turn`. */
void voters_note_pass(struct peer *from, const struct voters_message *message, uint64_t turn);
/* Records that the voter with that index has handed over all its pending conditional writes. */
void voters_note_handover(struct voters *v, uint32_t idx);

struct voters_step {
    uint64_t now_ms; /* Monotonic. */
    uint64_t unix_ms;
    bool has_secret;
    bool in_service;
    bool awaits_restore;
    bool is_founder; /* This node generated the master secret. */
};
struct voters_progress {
    bool is_voting;       /* A change is under way, so the next step should follow soon. */
    bool has_lost_quorum; /* The step replaced a set whose majority is gone. Writes may be lost. */
};
/* Applies decided changes, proposes the next change, and founds a voter set if one is due. */
struct voters_progress voters_step(struct voters *v, const struct voters_step *step);

/* ---- The voter set ---- */

/* Returns the current set, borrowed until the next event. Its number is 0 if there is none. */
const struct voter_set *voters_current(const struct voters *v);
/* Fills *out with the set and this node's vote, for an outgoing message. */
void voters_copy(const struct voters *v, struct voter_set *out);
/* Returns the turn of the last news. Peers whose last request is older should get a new one. */
uint64_t voters_news_turn(const struct voters *v);
/* Returns true if an incarnation of the peer is a voter. */
bool voters_include(const struct voters *v, const struct peer *p);
/* Returns true if there is a voter set with space for this node, which is not in it yet. */
bool voters_may_join(const struct voters *v);

/* What the consensus module needs to know about the voter set. */
struct voters_view {
    uint64_t epoch; /* Changes whenever the voter set does. */
    /* All voters, including those that have exited. A development node is its own only voter. */
    uint32_t count;
    const struct voter *at; /* Borrowed until the next event. */
    uint32_t own_idx;       /* `count` if this node cannot vote now. */
    bool is_voter;          /* True also while this node cannot vote yet. */
    uint64_t loss_epoch;    /* The last epoch whose set was founded after a lost majority; or 0. */
    uint32_t handover_mask; /* Bit n: voter n has not handed its proposals over to this node. */
};
/* Fills *out. A node votes only if it has the previous voter set's data and proposals. */
void voters_view(const struct voters *v, struct voters_view *out);
/* Returns only the epoch. */
uint64_t voters_epoch(const struct voters *v);
/* Returns true if conditional writes have a voter set to run on. */
bool voters_are_established(const struct voters *v);
/* Returns a number that grows whenever a voter set replaces a lost majority; 0 if none has. */
uint64_t voters_loss_number(const struct voters *v);

/* ---- Quorums ---- */

/* A predicate on voters, such as "has acknowledged this write". */
struct voters_question {
    bool (*holds)(const struct peer *p, const uint8_t incarnation[static STORE_WRITER_BYTES],
                  const void *arg);
    const void *arg;
    bool own;     /* The predicate's value for this node. */
    bool is_read; /* Use a read quorum: enough voters to intersect every majority. */
};
/* Rules C3 and C4. Returns true if the predicate holds for a quorum of the current set and of every
 * proposed successor. A write also needs a majority of the members in service and, until the set has
 * settled, of the previous set. For a read, the predicate must check peer.pass.caught_up_number instead.
 * Returns true if there is no voter set; see voters_count_listed. */
bool voters_have_quorum(const struct voters *v, const struct voters_question *q);
/* Returns true if the caller must also reach a quorum among all listed members. That applies without a
 * voter set, until the first set has taken over, and while pre-voting members take part. */
bool voters_count_listed(const struct voters *v);
/* Returns the number of other voters in a read quorum. */
uint32_t voters_read_count(const struct voters *v);
/* Returns true if this node has the data of the previous voter set. */
bool voters_is_caught_up(const struct voters *v);
/* Returns true if the peer has caught up, or has completed its return, since the last clean pass from it. */
bool voters_has_newly_caught_up(const struct voters *v, const struct peer *p);
/* Returns true if a majority responds. Otherwise *why names the instances without a sign of life. */
bool voters_have_majority(const struct voters *v, struct status *why);

#define VOTERS_IDS_BYTES 256

/* For reports. Unlike voters_have_majority, it does not count a voter whose last pull has failed. */
struct voters_health {
    uint32_t count; /* The voters that are not gone. */
    uint32_t working_count;
    bool can_write;
    bool can_read;
    /* The instance ids of the voters without a sign of life, each after a space; as many as fit. */
    char lifeless[VOTERS_IDS_BYTES];
};
void voters_health(const struct voters *v, struct voters_health *out);

/* ---- Older releases ----
 * A pre-voting member runs a release without voter sets, and counts all listed members. */

/* Returns true if this node has heard a pre-voting member that is still listed, or may lack a write
 * that such a member acknowledged. */
bool voters_has_heard_old(const struct voters *v);
/* Returns true if a request to the peer may serve as an acknowledgement. For a pre-voting peer, enough
 * voters must first know that such members exist, so that every read quorum includes one that does. */
bool voters_may_acknowledge(const struct voters *v, const struct peer *p);
/* Returns true if a voter or a member in service runs a release without conditional writes. */
bool voters_have_old_release(const struct voters *v);
