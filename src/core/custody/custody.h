/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which shares a custodian's tools save, submit and call obsolete
 * (docs/operators/recovery.md#shares-and-generations). novakmsctl and the simulator run this code; the node does
 * not link it. Pure, without state; any thread. All pointers are borrowed during the call.
 *
 * A deceived node runs accepted code, and hands out shares of an attacker's generation that is on chain. The tools
 * cannot tell which branch is real, so they follow one line of descent, and leave a *fork* to the custodian. */
#pragma once

#include "crypto/generation.h"
#include "rotation/line.h"

/* The generation that a share yields. The shares of one call have the same generation 0. */
struct custody_share {
    uint32_t generation;
    const uint8_t *hash; /* GENERATION_HASH_BYTES. */
    /* The generation's entry and its ancestors', in any order, as the issuing node has unwrapped them. An entry on
     * chain can name any parent. Not read for generation 0. */
    const struct generation_list *lineage;
    bool is_on_chain; /* False while a rotation is pending, and after it was abandoned. */
};

struct custody_folder {
    const struct custody_share *at; /* In any order. */
    size_t count;
};

/* Returns true if the hash is that of the share's generation, or of an ancestor. */
bool custody_yields(const struct custody_share *share, const uint8_t *hash);
/* Returns true if `share` also yields the generation of `ancestor`, which may be its own. */
bool custody_descends(const struct custody_share *share, const struct custody_share *ancestor);
/* Returns true if either descends from the other. */
bool custody_is_same_line(const struct custody_share *a, const struct custody_share *b);

/* ---- Fetching ---- */

/* Returns NULL if a share that a node offers may be saved. Otherwise the cluster has forked, and the result is the
 * folder's share of the other branch. The generation that the node uses counts as on chain; a pending one does not. */
const struct custody_share *custody_find_conflict(const struct custody_folder *folder,
                                                  const struct custody_share *offered);
/* Returns true if the share with this generation's hash is obsolete once custody_safe_count custodians have the
 * successor. */
bool custody_replaces(const struct custody_share *successor, const uint8_t *hash);
/* Returns how many of the custodians must have a new share before the shares of its ancestors are obsolete. */
uint32_t custody_safe_count(uint32_t threshold, uint32_t custodian_count);

/* ---- Giving ---- */

/* All point into the folder, and are NULL if no share is on chain. */
struct custody_choice {
    const struct custody_share *newest; /* Of those on chain. */
    const struct custody_share *fork; /* A share on chain from which the newest does not descend. */
    const struct custody_share *share; /* The share to submit; NULL if there is a fork. */
};
/* Chooses for a custodian who names a folder and no file. */
struct custody_choice custody_choose(const struct custody_folder *folder);

/* Returns true if the share is on the branch of a node whose newest generation has the hash `newest`. With approval
 * on, any other node gets the share only if the custodian confirms that hash. `chain` has the contract's entries, and
 * `root` is the hash of generation 0. `share` is NULL if no authentic text names its generation. */
bool custody_may_give(const struct custody_share *share, const struct generation_list *chain,
                      const uint8_t *root, const uint8_t *newest);

/* ---- With "strict on", the build's rule and the chain decide which line is real ---- */

/* The settings of a strict build that select its line. */
struct custody_rule {
    uint8_t pin[GENERATION_HASH_BYTES]; /* Zero: none. */
    struct rotation_review review;
};

/* A rule, applied to the contract's entries. It borrows `chain` and `root`. */
struct custody_line {
    const struct generation_list *chain;
    const uint8_t *root;
    struct rotation_line traced;
};
struct custody_line custody_trace(const struct custody_rule *rule,
                                  const struct generation_list *chain, const uint8_t *root);
/* Returns the role of the generation with this hash. A hash that the chain lacks is off the line. */
enum rotation_role custody_role(const struct custody_line *line, const uint8_t *hash);
/* Returns true if an offered share is of the line, or would extend it once its entry is appended. */
bool custody_line_may_save(const struct custody_line *line, const struct custody_share *offered);
/* Like custody_may_give, but no confirmation overrides the result. */
bool custody_line_may_give(const struct custody_line *line, const struct custody_share *share,
                           const uint8_t *newest);
