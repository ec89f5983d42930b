/* SPDX-License-Identifier: Apache-2.0 */
/* Functions that this module's files share. Private to this module. */
#pragma once

#include "adoption/generation.h"
#include "rotation/rotation.h"

/* Returns the node's own generation with that hash, or NULL. */
struct rotation_held *rotation_find(struct rotation *r,
                                    const uint8_t hash[static GENERATION_HASH_BYTES]);
/* Returns true if a generation that is not in use here may still come into use. */
bool rotation_is_viable(const struct rotation *r, const struct rotation_held *held);
/* Returns true if the member is admitted, and uses the generation with that hash. */
bool rotation_report_vouches(const struct rotation_report *member,
                             const uint8_t hash[static GENERATION_HASH_BYTES]);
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
