/* SPDX-License-Identifier: Apache-2.0 */
/* The members that a node has admitted to replication and voting, and what givers have said before their admission.
 * An admission belongs to one generation of one master secret, so a rotation ends it. Whoever supplies a secret of
 * their own is admitted under that secret only. Pure; the caller serializes all calls. */
#pragma once

#include "adoption/authority.h"
#include "base/wallet.h"
#include "replica/replica.h"

/* Four times the members that a node tracks. Beyond that, the least recently used admission is dropped. */
#define APPROVAL_ROLL_COUNT_MAX 1024u
/* Beyond that, the oldest gift is dropped. */
#define APPROVAL_GIFT_COUNT_MAX 4u

/* What an admission is valid for: the master secret with the hash `root`, while that generation is its newest. */
struct approval_scope {
    uint8_t root[GENERATION_HASH_BYTES];
    uint32_t generation;
};

/* Everything that a member has said when it supplied a secret. */
struct approval_gift {
    uint8_t root[GENERATION_HASH_BYTES];
    uint8_t hash[GENERATION_HASH_BYTES];                 /* The root, or a later generation. */
    size_t count;                                        /* 0: there is no gift. */
    struct wallet wallets[1 + REPLICA_MEMBER_COUNT_MAX]; /* The giver, and those that it admits. */
    struct replica_state state;                          /* Zero if the giver has omitted it. */
};

/* Zero is empty. It has about 100 KiB, so keep it off the stack. */
struct approval_roll {
    uint64_t turn;
    size_t count;
    struct approval_admission {
        struct wallet wallet;
        struct approval_scope scope;
        uint64_t used_turn;
    } at[APPROVAL_ROLL_COUNT_MAX];
    struct approval_gift gifts[APPROVAL_GIFT_COUNT_MAX]; /* A ring. */
    size_t gift_count;                                   /* In total. */
};

/* Returns the scope of the admissions that a node with that standing makes and honors. */
struct approval_scope approval_scope_of(const struct adoption_standing *standing);

/* Returns true if a node with that standing exchanges data and votes with a member. is_known: the member is on the
 * roll, or a record admits it. A node that may have missed a rotation trusts only its own code. */
bool approval_admits(const struct adoption_standing *standing, bool is_same_code, bool is_known);

/* Returns true if the member is on the roll, and then counts the admission as used. A scope of NULL matches any. */
bool approval_roll_has(struct approval_roll *roll, const struct wallet *wallet,
                       const struct approval_scope *scope);
/* Admits the member. Returns false if it was admitted already. */
bool approval_roll_add(struct approval_roll *roll, const struct wallet *wallet,
                       const struct approval_scope *scope);
/* Writes the admitted members to send with the secret that has this hash, most recently used first. Only the
 * newest generation comes with any. Returns their number. */
size_t approval_roll_list(const struct approval_roll *roll,
                          const struct adoption_standing *standing,
                          const uint8_t hash[static GENERATION_HASH_BYTES],
                          struct wallet out[static REPLICA_MEMBER_COUNT_MAX]);

/* Copies the gift, which has no effect yet. Call it only after checking that the secret has the gift's hash. */
void approval_roll_note_gift(struct approval_roll *roll, const struct approval_gift *gift);
/* Moves a gift of the generation that has authority to *out, or returns false. The caller admits its wallets, and
 * passes its state to replica_note_giver. */
bool approval_roll_take_gift(struct approval_roll *roll, const struct adoption_standing *standing,
                             struct approval_gift *out);
