/* SPDX-License-Identifier: Apache-2.0 */
/* The guarantees of the authority scenario. They compare what nodes do with what custodians and clients were told,
 * and use none of the rules that they check. */
#include <inttypes.h>
#include <stdlib.h>

#include "authority.h"

/* Returns a bit for each instance in the node's voter set. */
static uint32_t voter_mask(const struct authority_node *n) {
    struct wallet wallets[VOTER_COUNT_MAX];
    uint32_t mask = 0;
    for (size_t i = replica_voter_wallets(n->replica, wallets); i > 0; i--) {
        mask |= 1U << (wallets[i - 1].bytes[1] - 1);
    }
    return mask;
}

static void trace_node(const struct authority_node *n) {
    struct voter_set voters;
    struct status why;
    authority_voters(n, &voters);
    if (replica_in_service(n->replica, &why)) {
        (void)replica_can_agree(n->replica, &why);
    }
    (void)fprintf(n->world->trace, "n%u: %s, %s, voter set %" PRIx64 " of %" PRIx32 ". %s\n",
                  n->idx, bootstrap_state_name(n->bootstrap.state),
                  authority_serves_data(n) ? "serves data"
                  : authority_is_ready(n)  ? "awaits a restore"
                                           : "not ready",
                  voters.number, voter_mask(n), why.text);
}

void authority_fail(const struct authority_node *n, const char *what) {
    const struct authority_world *w = n->world;
    for (uint32_t i = 0; i < w->node_count && w->trace != NULL; i++) {
        if (w->nodes[i].is_up && authority_is_genuine(&w->nodes[i])) {
            trace_node(&w->nodes[i]);
        }
    }
    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "seed %" PRIu64 ", step %" PRIu64 ": n%u %s\n"
                  "replay it with: tools/stress/sim --%s --seed %" PRIu64 " --trace\n",
                  w->seed, w->tallies.event_count, n->idx, what,
                  w->is_strict ? "strict" : "authority", w->seed);
    exit(1);
}

uint64_t authority_lineage(const struct authority_node *n) {
    struct voter_set voters;
    authority_voters(n, &voters);
    return rng_mix(voters.lineage) + (voters.number >> 16);
}

/* ---- What the attacker has made ---- */

bool authority_is_deceived(const struct authority_node *n) {
    return n->root != NULL &&
           (authority_newest(n)->is_foreign || authority_is_false_root(n->root)) &&
           rotation_has_pin(n->rotations[n->root->id]);
}

void authority_check_flow(struct authority_node *n, const struct authority_node *from) {
    if (n->root != from->root || n->taint != NULL) {
        return; /* core/replica ignores a message about another secret. */
    }
    if (from->taint != NULL || authority_is_deceived(from)) {
        n->taint = "has exchanged data with a deceived node";
    }
}

static void check_strict(const struct authority_node *n) {
    const struct authority_secret *newest = authority_newest(n);
    struct adoption_standing standing;
    if (newest->is_foreign && !n->was_lied_to) {
        authority_fail(n, "has read only the true chain, but uses the attacker's generation");
    }
    if (authority_is_leaked(n->world, newest)) {
        authority_standing(n, n->root, &standing);
        if (standing.is_current) {
            authority_fail(n, "takes a generation that the attacker knows for the current one");
        }
    }
}

static void check_node(struct authority_node *n) {
    const struct authority_world *w = n->world;
    const bool has_secret_pin = n->build.pin != NULL && !authority_is_leaked(w, n->build.pin);
    if (authority_is_deceived(n) && !n->was_deceived) {
        if (has_secret_pin) {
            authority_fail(n, "uses the attacker's secret, although it pins a secret generation");
        }
        n->was_deceived = true;
        authority_note(n, n->was_serving ? TALLY_AUTHORITY_LIMIT_MEMBER : TALLY_AUTHORITY_DECEIVED,
                       0);
    }
    if (n->build.is_strict && n->root == w->cluster) {
        check_strict(n);
    }
    const struct authority_secret *latest = n->root->root->latest;
    if (n->was_deceived && !authority_is_leaked(w, latest) && authority_uses(n, latest)) {
        authority_fail(n, "was deceived, and uses the cluster's newest generation");
    }
    /* The attacker knows its ancestors, and can supply whichever the node lacks. */
    if (authority_newest(n)->is_foreign && !authority_is_leaked(w, latest) &&
        rotation_report_holds(&n->rotations[n->root->id]->own, latest->entry.hash) != NULL) {
        authority_fail(n, "has carried the cluster's newest generation to the attacker's branch");
    }
    /* A node that has no secret generation cannot tell the cluster from the attacker. */
    if (n->taint != NULL && (has_secret_pin || !authority_is_leaked(w, authority_newest(n)))) {
        authority_fail(n, n->taint);
    }
    if (n->taint != NULL && !n->was_deceived && authority_serves_data(n)) {
        authority_fail(n, n->taint);
    }
}

/* An entry that the attacker has appended early or late is a real rotation once its shares exist. */
static void follow_chain(struct authority_world *w) {
    for (uint32_t id = 1; id <= w->secret_count; id++) {
        struct authority_secret *s = &w->secrets[id];
        if (!s->is_foreign && s->parent == s->root->latest && s->entry.number <= w->chain.count &&
            generation_entry_equal(&w->chain.at[s->entry.number - 1], &s->entry) &&
            (uint32_t)__builtin_popcount(s->fetched) >= AUTHORITY_THRESHOLD) {
            authority_retire_parent(w, s);
        }
    }
}

void authority_check(struct authority_world *w) {
    follow_chain(w);
    for (uint32_t i = 0; i < w->node_count; i++) {
        const struct authority_secret *root = w->nodes[i].root;
        /* Without approval, the attacker of this scenario uses no retired generation. */
        if (root != NULL && root->parent != NULL &&
            !(w->requires_approval && authority_is_leaked(w, root))) {
            authority_fail(&w->nodes[i], "uses a later generation as its master secret");
        }
        if (root != NULL && w->requires_approval) {
            check_node(&w->nodes[i]);
        }
    }
}

void authority_check_first(const struct authority_node *n, const struct authority_secret *s) {
    if (n->world->requires_approval && s->is_foreign && !s->was_confirmed) {
        authority_fail(n, "has taken the attacker's secret while the hash was zero");
    }
}

/* ---- Approvals ---- */

enum approval { APPROVAL_NONE, APPROVAL_FORKED, APPROVAL_VALID };

/* Judges one approval by the withdrawals that were acknowledged after it, and before decision `end`. */
static enum approval judge(const struct authority_world *w, uint32_t idx, uint32_t end,
                           uint64_t lineage) {
    const struct authority_decision *approval = &w->decisions[idx];
    enum approval verdict = APPROVAL_VALID;
    if (approval->lineage != lineage) {
        return APPROVAL_NONE; /* Its withdrawal may have been lost with its voters. */
    }
    for (uint32_t i = idx + 1; i < end; i++) {
        const struct authority_decision *d = &w->decisions[i];
        if (d->until_unix_s != 0 || d->root != approval->root || d->code != approval->code ||
            d->custodian != approval->custodian) {
            continue;
        }
        if (d->lineage == lineage) {
            return APPROVAL_NONE;
        }
        verdict = APPROVAL_FORKED;
    }
    return verdict;
}

static bool is_threshold(uint32_t custodians) {
    return (uint32_t)__builtin_popcount(custodians) >= AUTHORITY_THRESHOLD;
}

void authority_check_approved(const struct authority_node *n, struct authority_node *member,
                              const struct authority_secret *s) {
    struct authority_world *w = n->world;
    const uint64_t lineage = authority_lineage(n);
    const uint64_t now_unix_s = authority_now(w).unix_ms / 1000;
    /* A review admits as of its proof, so a later withdrawal is concurrent with the admission. */
    const uint32_t end = s == NULL ? n->proof_decision_count : w->decision_count;
    uint32_t custodians[APPROVAL_VALID + 1] = { 0 };
    if (authority_is_deceived(n) && (s == NULL || authority_is_leaked(w, s))) {
        return;
    }
    if (s != NULL && !authority_uses(n, s)) {
        authority_fail(n, "has given other code a secret that no approval covers");
    }
    if (!authority_is_deceived(n) && authority_is_leaked(w, authority_newest(n))) {
        authority_fail(n, "has admitted other code under a retired generation");
    }
    for (uint32_t i = 0; i < w->decision_count; i++) {
        const struct authority_decision *d = &w->decisions[i];
        if (d->root == n->root && d->code == member->code && d->until_unix_s > now_unix_s) {
            custodians[judge(w, i, end, lineage)] |= 1U << d->custodian;
        }
    }
    const uint32_t forked = custodians[APPROVAL_VALID] | custodians[APPROVAL_FORKED];
    if (is_threshold(custodians[APPROVAL_VALID])) {
        authority_note(n, TALLY_AUTHORITY_APPROVAL_USED, member->idx);
    } else if (is_threshold(forked)) {
        authority_note(n, TALLY_AUTHORITY_LIMIT_WITHDRAWAL, member->idx);
    } else {
        authority_fail(n, s == NULL ? "has admitted code that is not approved"
                                    : "has given a secret to code that is not approved");
    }
    member->entitled |= UINT64_C(1) << authority_newest(n)->id;
}

/* ---- The named key ---- */

/* Fails unless a fork of the voters explains why the node has broken the promise. */
static void check_limit(const struct authority_node *n, const struct authority_promise *promise,
                        const char *what) {
    const struct rotation *r = n->rotations[n->root->id];
    const bool is_in_old_fork = promise->has_loss && !authority_has_loss(n);
    /* The other fork has rotated and made the promise since this node's read of the chain, which is still fresh. */
    const bool is_overtaken =
        promise->secret->entry.number > r->chain.count && n->world->now_ms < r->fresh_until_ms;
    if (promise->lineage != authority_lineage(n) && (is_in_old_fork || is_overtaken)) {
        authority_note(n, TALLY_AUTHORITY_LIMIT_KEY, 0);
    } else {
        authority_fail(n, what);
    }
}

void authority_check_key(const struct authority_node *n, const struct authority_key *key) {
    if (n->root->is_foreign || authority_is_deceived(n) || authority_has_loss(n)) {
        return;
    }
    for (uint32_t version = key->lowest_enabled_version; version <= AUTHORITY_VERSION_MAX;
         version++) {
        const struct authority_promise *disable = &n->root->disables[version];
        if (disable->secret == NULL) {
            continue;
        }
        check_limit(n, disable, "has undone a disable, and has recorded no loss");
    }
}

void authority_check_version(const struct authority_node *n, uint32_t version,
                             const struct authority_secret *s, uint32_t previous) {
    struct authority_promise *promise = &n->root->versions[version];
    if (n->root->is_foreign || authority_is_deceived(n)) {
        return;
    }
    /* Generations never decrease within one record, so the two forks already differ in the previous version,
     * where this function has judged the difference. */
    if (promise->secret != NULL && promise->secret->entry.number < previous &&
        (promise->has_loss || authority_has_loss(n)) && promise->lineage != authority_lineage(n)) {
        authority_note(n, TALLY_AUTHORITY_LIMIT_KEY, version);
    } else if (promise->secret != NULL && promise->secret != s) {
        check_limit(n, promise,
                    "has given a version's number to another key, without confirmation");
    }
    *promise = (struct authority_promise){ s, authority_lineage(n), authority_has_loss(n) };
}
