/* SPDX-License-Identifier: Apache-2.0 */
/* Functions that this module's files share. Private to this module. */
#pragma once

#include "adoption/generation.h"
#include "rotation/rotation.h"

/* What differs between rules_strict.c and rules_branch.c. */
struct rotation_rules {
    /* Returns offer->is_allowed. The other arguments are those of rotation_judge. */
    bool (*allows)(const struct rotation *r, const struct rotation_held *held,
                   const struct rotation_report *member, const struct adoption_generation *offer);
    /* Returns true if a newer entry on chain is missing unless the node holds it. */
    bool (*awaits)(const struct rotation *r, uint32_t number);
    /* rotation_is_skipped, for a number that is not in use. */
    bool (*is_skipped)(const struct rotation *r, uint32_t number);
    /* Returns true if no entry that counts has retired the newest generation in use. */
    bool (*is_last)(const struct rotation *r);
    struct rc (*check_entries)(const struct rotation *r, struct status *why);
    /* The parts of rotation_check_final and rotation_declare_final that concern the chain. */
    struct rc (*check_final)(const struct rotation *r, const uint8_t *hash, uint32_t last_voided,
                             struct status *why);
    void (*note_final)(struct rotation *r, uint32_t last_voided);

    /* The strict rules have none of the following. */
    bool (*has_rival)(const struct rotation *r);  /* Another branch has a later entry. */
    bool (*may_switch)(const struct rotation *r); /* Custodians could change the branch. */
    void (*hear)(struct rotation *r, const struct rotation_report *member);
    void (*note_holder)(struct rotation_held *held, const struct rotation_report *member);
    void (*note_newest)(struct rotation *r); /* The newest generation is about to change. */
    void (*note_shares)(struct rotation *r, const struct rotation_shares *shares);
};

/* Updates a strict node's line and declaration from r->chain. */
void rotation_strict_trace(struct rotation *r);
/* Returns false if a strict node might lose a member's generation by becoming complete: through that admitted
 * member's report, or with NULL by itself. */
bool rotation_strict_may_complete(const struct rotation *r, const struct rotation_report *member);

/* Returns the node's own generation with that hash, or NULL. */
struct rotation_held *rotation_find(struct rotation *r,
                                    const uint8_t hash[static GENERATION_HASH_BYTES]);
/* Returns true if a generation that is not in use here may still come into use. */
bool rotation_is_viable(const struct rotation *r, const struct rotation_held *held);
/* Returns true if `ancestor` is the hash `from`, or the report's entries lead down to it. */
bool rotation_descends(const struct rotation_report *report, const uint8_t *from,
                       const uint8_t *ancestor);
/* Returns true if the chain's entry with that number claims to descend from the root. */
bool rotation_reaches_root(const struct rotation *r, uint32_t number);
/* Asks core/adoption about a generation in the member's report, or with NULL in the node's own table. */
enum adoption_verdict rotation_judge(const struct rotation *r, const struct rotation_held *held,
                                     const struct rotation_report *member);
/* Returns true if the newest generations of the member and of this node are in one lineage. */
bool rotation_shares_branch(const struct rotation *r, const struct rotation_report *member);
/* Makes space for `count` more generations by dropping abandoned ones. Returns false if that is not
 * enough. */
bool rotation_reserve(struct rotation *r, size_t count);
/* Inserts a generation whose secret is in the vault. Requires space. */
void rotation_insert(struct rotation *r, const struct rotation_held *held);
/* Removes a generation, and drops its secret from the vault. */
void rotation_remove(struct rotation *r, size_t idx);
/* Applies the rules after a change: uses, drops, and becomes complete. */
void rotation_settle(struct rotation *r);
