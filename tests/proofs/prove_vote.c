/* SPDX-License-Identifier: Apache-2.0 */
/* vote_decide and vote_median, for every allowed number of sources. Up to half of them lie, and any are
 * silent. Numbers are below 256, which allows every order of the sources. Digests differ only in their
 * first and last bytes. No stubs. */
#include "ethereum/vote.h"
#include "proof.h"

#define LAST (VOTE_DIGEST_BYTES - 1)

static struct votes votes;
static bool is_honest_vote[SOURCES_COUNT_MAX];

static void cast_votes(void) {
    size_t liar_count = 0;
    votes.count = nondet_u8();
    ASSUME(votes.count <= SOURCES_COUNT_MAX);
    for (size_t i = 0; i < SOURCES_COUNT_MAX; i++) {
        const bool is_liar = nondet_bool();
        liar_count += is_liar ? 1 : 0;
        votes.at[i].is_cast = nondet_bool();
        votes.at[i].number = nondet_u8();
        votes.at[i].digest[0] = nondet_u8();
        votes.at[i].digest[LAST] = nondet_u8();
        is_honest_vote[i] = i < votes.count && votes.at[i].is_cast && !is_liar;
    }
    ASSUME(2 * liar_count <= votes.count);
}

EXPORTED(void prove_vote(void)) {
    cast_votes();
    const struct vote *winner = vote_decide(&votes);
    ASSUME(winner != NULL);
    bool is_confirmed = false;
    for (size_t i = 0; i < SOURCES_COUNT_MAX; i++) {
        const uint8_t *digest = votes.at[i].digest;
        is_confirmed |= is_honest_vote[i] && digest[0] == winner->digest[0] &&
                        digest[LAST] == winner->digest[LAST];
    }
    CLAIM("an honest source voted for the winner", is_confirmed);
    ASSUME(votes.count == SOURCES_COUNT_MAX);
    REACHABLE();
}

EXPORTED(void prove_median(void)) {
    cast_votes();
    const struct vote *median = vote_median(&votes);
    ASSUME(median != NULL);
    bool is_reached = false;
    for (size_t i = 0; i < SOURCES_COUNT_MAX; i++) {
        is_reached |= is_honest_vote[i] && votes.at[i].number >= median->number;
    }
    CLAIM("an honest source reaches the median", is_reached);
    ASSUME(votes.count == SOURCES_COUNT_MAX);
    REACHABLE();
}
