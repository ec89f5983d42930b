/* SPDX-License-Identifier: Apache-2.0 */
/* Who counts (docs/reference/replication-proof.md, section 10): a set of boots, the council, that its own majority
 * changes by one at a time. council.c says what the present one has, vote.c changes it. Internal to the
 * room. */
#pragma once

#include "replica/replica.h"

struct member;
struct spoke;

/* The first council of a cluster that counted whom the registry lists until then, and that of one which
 * begins with it. */
#define VOTER_SET_AMONG_LISTED 1u
#define VOTER_SET_AT_BIRTH 2u

/* Whether a boot of a member does what is asked for. */
struct voter_set_question {
    bool (*holds)(const struct member *m, const uint8_t incarnation[static STORE_WRITER_BYTES],
                  const void *arg);
    const void *arg;
    bool own;     /* The answer of this node, if it has a seat. */
    bool is_read; /* Not a majority, but so many that none is without one of them. */
};
/* Whether enough of those that count do, and of each council that may follow. Of a write also of the
 * council before, for as long as its writes may be missing on a majority of this one; a read asks for
 * answers of boots that had these (member.clean.former). */
bool voter_set_holds(const struct replica *r, const struct voter_set_question *q);
/* Whether what is enough among those whom the registry lists must be met as well: members of the first
 * release serve, too, and count so; or all did until the council was founded, and it has not taken
 * over. */
bool voter_set_is_mixed(const struct replica *r);
/* Whether this node has heard such members, and the registry still lists them; or what the last of them
 * agreed on with a majority of those listed may still be missing here. */
bool voter_set_has_heard_old(const struct replica *r);
/* Returns true if voter_set_has_heard_old holds here, or for a seat that has said so. */
bool voter_set_knows_of_old(const struct replica *r);
/* Whether the member can get a seat: not while there are such members that it has not heard. Who starts
 * may ask it alone, and must be told of them. */
bool voter_set_can_voter(const struct replica *r, const struct member *m);
/* Whether a request to the member may acknowledge anything. One of the first release counts whom the registry
 * lists: only once so many seats know of such members that each read asks one of these. */
bool voter_set_may_acknowledge(const struct replica *r, const struct member *m);
/* Notes whether there are such members, and when all that they have agreed on is here: for a day at most, if
 * most of those listed are silent. */
void voter_set_note_old(struct replica *r);
/* Whether every member that the registry lists is one of those, and has been heard lately. */
bool voter_set_is_unknown_to_all(const struct replica *r);
/* Whether this boot has what counted before the present council. */
bool voter_set_has_own_former(const struct replica *r);
/* The council of a member's message, if the member had what counted before it; or 0. */
uint64_t voter_set_former_number(const struct wallet *wallet, const struct replica_state *state);
/* Whether the member has that by now, and had not when it was pulled last. */
bool voter_set_has_news(const struct replica *r, const struct member *m);
/* Returns true if the member is in service and was heard recently. */
bool member_is_living(const struct replica *r, const struct member *m);
/* Whether a boot of the member has a seat. */
bool voter_set_has(const struct replica *r, const struct member *m);
/* How many others must answer a read. */
uint32_t voter_set_needed_count(const struct replica *r);

/* ---- Between council.c and vote.c ---- */

int voter_compare(const struct voter *a, const struct voter *b);
struct voter voter_of(const struct wallet *wallet,
                      const uint8_t incarnation[static STORE_WRITER_BYTES]);
/* Its place, or the count when it has none. */
uint32_t voter_place(const struct voter_set *c, const struct voter *voter);
uint32_t voter_own_place(const struct replica *r);
/* Who has a seat loses it; who has none gets one, in its order. */
void voter_toggle(struct voter_set *c, const struct voter *voter);
/* Neither more than there is room for, nor nobody. */
bool voter_can_toggle(const struct voter_set *c, const struct voter *voter);
/* The member that the registry lists with its wallet, or NULL. */
const struct member *voter_owner(const struct replica *r, const struct voter *voter);
bool voter_is_own(const struct replica *r, const struct voter *voter);
/* It may be taken away at once: its boot has ended, or the registry does not list its owner. */
bool voter_is_free(const struct replica *r, const struct voter *voter);
/* Nobody speaks for it any more, as far as this node can prove: its boot has ended, or its owner has
 * been out of the registry, and silent, for so long that it must have seen that. */
bool voter_is_over(const struct replica *r, const struct voter *voter);

/* Whether enough seats of the council (toggled: with that one, or without it) do what is asked for:
 * of a write more than half of those that are not over; of a read so many of all that every write has
 * one of them. */
bool voter_set_part_holds(const struct replica *r, const struct voter *toggled,
                          const struct voter_set_question *q);
/* Whether so many of its seats are over that no read can be answered any more: only what the others
 * have is left. */
bool voter_set_is_lost(const struct replica *r, const struct voter *toggled);
/* Whether a majority has all that counted in the council before this one. */
bool voter_set_is_settled(const struct replica *r);
/* The seats that this boot has pulled to the end since they know of this council, a bit each. */
uint64_t voter_set_own_pulled(const struct replica *r);
/* A question: whether that boot lives, as far as is known. arg is the replica. */
bool voter_set_is_present(const struct member *m,
                          const uint8_t incarnation[static STORE_WRITER_BYTES], const void *arg);
/* What the owner of a seat said last of this council; NULL: nothing. */
const struct spoke *voter_set_said_by(const struct replica *r, const struct voter *voter);

/* ---- voters.c ---- */

/* Returns true if the last clean pass from the seat's owner was requested after its handover, or if
 * that seat owes no handover. */
bool voters_pass_follows_handover(const struct replica *r, uint32_t voter_idx,
                                  const struct member *m);

/* ---- vote.c ---- */

/* Takes in what a member says, in a request or an answer. */
void voter_set_hear(struct replica *r, struct member *m, const struct replica_state *state,
                    const struct replica_now *now);
/* Returns true if this incarnation has a seat, even one that may have been taken away meanwhile: its
 * promises still hold. */
bool voter_set_has_vote(const struct replica *r);
/* Votes, proposes and founds. */
void voter_set_step(struct replica *r, const struct replica_now *now);
/* It belongs to the master secret, which is another one now. */
void voter_set_begin(struct replica *r, const uint8_t hash[static REPLICA_HASH_BYTES], bool is_new);
void voter_set_copy(const struct replica *r, struct voter_set *out);
/* A node that has just started is to count before the next one stops. */
bool voter_set_waits_for_voter(const struct replica *r, uint64_t now_ms);
