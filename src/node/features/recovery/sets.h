/* SPDX-License-Identifier: Apache-2.0 */
/* Groups submitted shares by the list of custodians that they were made for, so that shares of a previous
 * list recover a cluster whose build names another. Shares of different lists or generations cannot be
 * combined.
 *
 * The build does not name previous lists. A share's text has the digest of every share of its list, so the
 * text defines a set, and a share enters every set that has its digest. Texts are not trusted: only the
 * hashes on chain decide whether a set yields the secret. Each submitter has separate slots for sets, so
 * nobody can evict a set that a listed custodian has opened. One owner thread. */
#pragma once

#include "base/secret.h"
#include "formats/share_text.h"
#include "keys/shares.h"

/* The submitter of all shares that come without proof of a listed custodian's key. */
#define SHARE_SETS_UNLISTED 0u
/* A custodian may submit shares of the several lists and generations. */
#define SHARE_SETS_PER_SUBMITTER 8u

struct share_set {
    struct share_text text;     /* Zero: the slot is free. */
    struct shares_given shares; /* At most text.needed. */
};

/* Embedded; zero is closed. */
struct share_sets {
    struct secret memory;
    struct share_set *at; /* In memory, by submitter. */
    size_t count;
    uint8_t
        next_idx[CUSTODIAN_COUNT_MAX + 1]; /* By submitter: the slot to replace if none is free. */
};

/* NOMEM. */
RC share_sets_init(struct share_sets *sets, uint32_t custodian_count);
/* Wipes and frees. Accepts closed sets. */
void share_sets_close(struct share_sets *sets);
/* Wipes all sets. Accepts closed sets. */
void share_sets_clear(struct share_sets *sets);

/* Returns the submitter's set for that text, borrowed until the next call. A new set may replace
 * another of that submitter, and copies the shares that belong to it from the other sets and from loose.
 * submitter is a custodian's number, or SHARE_SETS_UNLISTED. */
const struct share_set *share_sets_open(struct share_sets *sets, uint32_t submitter,
                                        const struct share_text *text,
                                        const struct shares_given *loose);
/* Copies a share into every set that it belongs to. */
void share_sets_add(struct share_sets *sets, uint32_t number,
                    const uint8_t share[static SHARE_KEY_BYTES]);
/* Wipes the sets of the secret with that hash. */
void share_sets_drop(struct share_sets *sets, const uint8_t hash[static KEYS_HASH_BYTES]);
/* Returns a bit for each listed custodian who has opened a set that still exists. With a hash, only
 * the sets of that secret count. */
uint32_t share_sets_submitters(const struct share_sets *sets, const uint8_t *hash);
/* Returns the incomplete set with the most shares, of listed custodians or of SHARE_SETS_UNLISTED; NULL if
 * there is none. */
const struct share_set *share_sets_largest(const struct share_sets *sets, bool is_listed);

/* Returns the number of shares in a set; 0 for NULL. */
static inline uint32_t share_set_size(const struct share_set *set) {
    return set == NULL ? 0 : (uint32_t)__builtin_popcount(set->shares.given);
}
