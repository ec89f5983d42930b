/* SPDX-License-Identifier: Apache-2.0 */
/* The voter set as a value. Its voters are the node incarnations that count towards a quorum. Every
 * message between nodes carries the sender's voter set, together with the sender's vote on the next
 * change. The protocol calls the set a council and a voter a seat (proto/novakms/v1/peer.proto).
 * Pure; any thread. */
#pragma once

#include "base/wallet.h"
#include "store/stamp.h"

/* Further members serve clients, but do not vote. */
#define VOTER_COUNT_MAX 32u

/* The number of the first voter set of a cluster that has so far counted all listed members. */
#define VOTER_SET_AMONG_LISTED 1u
/* The number of the first voter set of a new cluster. */
#define VOTER_SET_AT_BIRTH 2u

struct voter {
    struct wallet wallet;
    uint8_t incarnation[STORE_WRITER_BYTES];
};

struct voter_set {
    bool is_told; /* In a message: the sender's release has voter sets. */
    /* Grows with every change. 0: no set is known, and all listed members count. */
    uint64_t number;
    /* Random, and new whenever a set is founded over an earlier history. Two partitions may found sets with equal
     * numbers. 0: the cluster's first lineage, or a release up to 0.3.0 has founded or relayed the set. */
    uint64_t lineage;
    uint32_t count;
    struct voter voters[VOTER_COUNT_MAX]; /* Sorted by wallet, then by incarnation. */
    struct voter changed; /* The voter that was added or removed last. All zero in a founded set. */

    /* The remaining fields describe the node that holds or sends the set. */
    uint64_t pulled;       /* Bit n: it has fully pulled voter n since both learned of this set. */
    uint64_t promised;     /* It accepts no lower ballot. */
    struct voter wanted;   /* The change that the promised ballot proposes, if none was accepted. */
    uint64_t accepted;     /* The ballot in which it accepted `next`; 0: none. */
    struct voter next;     /* Is added if it is not a voter, and removed otherwise. */
    bool is_mixed;         /* It has heard from members whose release has no voter sets. */
    uint64_t return_phase; /* Only grows. Odd while the node is returning (rule C6). */
};

/* Returns true if a node with that return_phase is returning. */
static inline bool voter_is_returning(uint64_t return_phase) {
    return return_phase % 2 == 1;
}

/* Returns the voter with that wallet and incarnation. */
struct voter voter_of(const struct wallet *wallet,
                      const uint8_t incarnation[static STORE_WRITER_BYTES]);
/* Orders voters by wallet, then by incarnation. Returns a negative number, 0 or a positive number. */
int voter_compare(const struct voter *a, const struct voter *b);
bool voter_equal(const struct voter *a, const struct voter *b);

/* Returns a founded set with that number and a single voter. */
struct voter_set voter_set_first(const struct voter *founder, uint64_t number);
/* Checks a set from a message: the voters are sorted, and the accepted change can be applied. */
bool voter_set_is_valid(const struct voter_set *set);
/* Returns the voter's index, or set->count if it is not in the set. */
uint32_t voter_set_find(const struct voter_set *set, const struct voter *voter);
/* Returns false if toggling the voter would leave the set empty or over VOTER_COUNT_MAX. */
bool voter_set_can_toggle(const struct voter_set *set, const struct voter *voter);
/* Removes the voter if it is in the set, and adds it otherwise. Requires voter_set_can_toggle. */
void voter_set_toggle(struct voter_set *set, const struct voter *voter);
/* Returns true if `set` supersedes `other`. Sets that were founded concurrently have the same number.
 * Their voters break the tie, so that all nodes choose the same set. */
bool voter_set_is_later(const struct voter_set *set, const struct voter_set *other);
/* Returns true if both have the same number and voters. Ignores the votes. */
bool voter_set_is_same(const struct voter_set *a, const struct voter_set *b);
