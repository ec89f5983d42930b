/* SPDX-License-Identifier: Apache-2.0 */
/* Manages the kept secrets: former held secrets, and one secret (next) that was fetched before
 * its hash was on chain. */
#include <string.h>

#include "bootstrap/internal.h"

/* How many fetches must fail before the node uses its own copy of next. */
#define FETCH_TRIES 3

static void push(struct bootstrap_actions *out, struct bootstrap_action action) {
    ASSERT(out->count < BOOTSTRAP_ACTION_COUNT_MAX);
    out->at[out->count++] = action;
}

/* Returns the hash's index among the former secrets, or former_count if it is not one. */
static size_t find_former(const struct bootstrap *b, const struct bootstrap_hash *hash) {
    size_t at = 0;
    while (at < b->former_count && !bootstrap_hash_equal(&b->former[at], hash)) {
        at++;
    }
    return at;
}

static bool has(const struct bootstrap *b, const struct bootstrap_hash *hash) {
    return bootstrap_hash_equal(hash, &b->held) || bootstrap_hash_equal(hash, &b->next) ||
           find_former(b, hash) < b->former_count;
}

bool former_secrets_has_space(const struct bootstrap *b) {
    return !b->was_set ||
           (!b->cfg.requires_approval && b->former_count < BOOTSTRAP_FORMER_COUNT_MAX);
}

void former_secrets_replace_held(struct bootstrap *b, struct bootstrap_action action,
                                 struct bootstrap_actions *out) {
    action.keeps_held = b->was_set;
    if (b->was_set) {
        ASSERT(b->former_count < BOOTSTRAP_FORMER_COUNT_MAX);
        b->former[b->former_count++] = b->held;
    }
    b->held = action.hash;
    b->was_set = false;
    b->held_since_ms = b->now_ms;
    b->is_own = false;
    b->is_synced = false;
    b->has_peers = false;
    task_forget(b, BOOTSTRAP_SNAPSHOT);
    task_forget(b, BOOTSTRAP_PEERS);
    push(out, action);
}

bool former_secrets_wants(const struct bootstrap *b, const struct bootstrap_hash *hash) {
    return facts_are_fresh(b, b->has_hashes, b->hashes.as_of_mono_ms) &&
           former_secrets_has_space(b) && bootstrap_hash_is_zero(&b->hashes.latest) &&
           bootstrap_hash_is_zero(&b->hashes.confirmed) && !bootstrap_hash_is_zero(hash) &&
           bootstrap_hash_equal(hash, &b->peers.offer) && !has(b, hash);
}

static void forget_next(struct bootstrap *b, struct bootstrap_actions *out) {
    if (!bootstrap_hash_is_zero(&b->next)) {
        push(out, (struct bootstrap_action){ .kind = BOOTSTRAP_FORGET, .hash = b->next });
        b->next = (struct bootstrap_hash){ 0 };
    }
}

void former_secrets_take_next(struct bootstrap *b, const struct bootstrap_hash *hash,
                              struct bootstrap_actions *out) {
    forget_next(b, out);
    b->next = *hash;
    b->is_next_former = b->peers.is_former;
    push(out, (struct bootstrap_action){ .kind = BOOTSTRAP_KEEP, .hash = *hash });
}

static void restore_former(struct bootstrap *b, size_t at, struct bootstrap_actions *out) {
    const struct bootstrap_hash hash = b->former[at];
    b->former_count--;
    memmove(&b->former[at], &b->former[at + 1], (b->former_count - at) * sizeof(hash));
    former_secrets_replace_held(
        b, (struct bootstrap_action){ .kind = BOOTSTRAP_RESTORE, .hash = hash }, out);
}

/* next is only a fallback for when no member supplies the secret. Fetching the secret again
 * tells the node that generated it which members may have started serving
 * (src/core/replica/PROOF.md, section 11). */
static bool is_next_due(const struct bootstrap *b) {
    return facts_allow_use(b, &b->next) && b->tasks[BOOTSTRAP_FETCH].failure_count >= FETCH_TRIES &&
           former_secrets_has_space(b);
}

void former_secrets_follow(struct bootstrap *b, struct bootstrap_actions *out) {
    const struct bootstrap_hash confirmed = b->hashes.confirmed;
    if (!facts_are_fresh(b, b->has_hashes, b->hashes.as_of_mono_ms) ||
        bootstrap_hash_is_zero(&confirmed)) {
        return;
    }
    bool is_held = bootstrap_hash_equal(&confirmed, &b->held);
    size_t at = find_former(b, &confirmed);
    if (!is_held && at < b->former_count) {
        restore_former(b, at, out);
    } else if (!is_held && is_next_due(b)) {
        b->next = (struct bootstrap_hash){ 0 };
        former_secrets_replace_held(
            b, (struct bootstrap_action){ .kind = BOOTSTRAP_RESTORE, .hash = confirmed }, out);
    }
    is_held = bootstrap_hash_equal(&confirmed, &b->held);
    b->was_set = b->was_set || is_held;
    if (is_held || !bootstrap_hash_equal(&b->next, &confirmed)) {
        forget_next(b, out);
    }
}

const struct bootstrap_hash *former_secrets_proposal(const struct bootstrap *b) {
    if (b->former_count > 0) {
        return &b->former[0];
    }
    bool is_next_first = bootstrap_hash_is_zero(&b->held) || b->is_next_former;
    return !bootstrap_hash_is_zero(&b->next) && is_next_first ? &b->next : &b->held;
}
