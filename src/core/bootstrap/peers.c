/* SPDX-License-Identifier: Apache-2.0 */
/* Sums up what the members say about their secrets. */
#include "bootstrap/bootstrap.h"

/* Which secrets one member has. */
struct holding {
    bool is_any;
    bool is_same;
};

static void add_hash(struct bootstrap_peers *peers, const struct bootstrap_hash *own,
                     const struct bootstrap_hash *hash, bool is_former, struct holding *holding) {
    if (bootstrap_hash_is_zero(hash)) {
        return;
    }
    holding->is_any = true;
    if (bootstrap_hash_equal(hash, own)) {
        holding->is_same = true;
    } else if (bootstrap_hash_is_zero(&peers->offer) || (is_former && !peers->is_former)) {
        peers->offer = *hash;
        peers->is_former = is_former;
    }
}

bool bootstrap_peers_add(struct bootstrap_peers *peers, const struct bootstrap_hash *own,
                         const struct bootstrap_claim *claim) {
    struct holding holding = { 0 };
    if (!claim->is_trusted) {
        return false; /* It counts as unreachable. */
    }
    add_hash(peers, own, &claim->held, false, &holding);
    add_hash(peers, own, &claim->next, false, &holding);
    for (size_t i = 0; i < BOOTSTRAP_FORMER_COUNT_MAX; i++) {
        add_hash(peers, own, &claim->former[i], true, &holding);
    }
    peers->reached_count++;
    peers->holder_count += holding.is_any ? 1 : 0;
    peers->same_count += holding.is_same ? 1 : 0;
    return holding.is_same;
}
