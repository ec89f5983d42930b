/* SPDX-License-Identifier: Apache-2.0 */
/* Updates the node's knowledge from the results of tasks. */
#include "adoption/generation.h"
#include "bootstrap/internal.h"

bool facts_are_fresh(const struct bootstrap *b, bool has, uint64_t as_of_ms) {
    return has && b->now_ms - as_of_ms <= b->cfg.cache_ttl_ms;
}

/* An older result never replaces a newer one. A result dated in the future is ignored, because
 * nothing could replace it. */
static bool is_news(const struct bootstrap *b, uint64_t as_of_ms, bool has, uint64_t held_ms) {
    return as_of_ms <= b->now_ms && (!has || as_of_ms >= held_ms);
}

static bool is_known_identity(const struct bootstrap *b,
                              const struct bootstrap_identity *identity) {
    return b->has_identity && wallet_equal(&b->wallet, &identity->wallet) &&
           span_equal((struct span){ b->tee_pubkey, b->tee_pubkey_len }, identity->tee_pubkey);
}

static void forget_tx(struct bootstrap *b) {
    b->has_tx = false;
    b->is_tx_mined = false;
    b->is_tx_lost = false;
    b->is_tx_stuck = false;
    task_forget(b, BOOTSTRAP_SEND_TX);
    task_forget(b, BOOTSTRAP_CHECK_TX);
}

/* A new wallet is a new member: lookups and transactions of the old wallet no longer count. */
static void take_identity(struct bootstrap *b, const struct bootstrap_identity *identity) {
    if (is_known_identity(b, identity)) {
        return;
    }
    if (identity->tee_pubkey.len > sizeof(b->tee_pubkey)) {
        b->has_identity = false;
        return;
    }
    b->wallet = identity->wallet;
    memcpy(b->tee_pubkey, identity->tee_pubkey.ptr, identity->tee_pubkey.len);
    b->tee_pubkey_len = identity->tee_pubkey.len;
    b->has_identity = true;
    b->has_membership = false;
    b->is_member = false;
    task_forget(b, BOOTSTRAP_MEMBERSHIP);
    forget_tx(b);
}

/* Returns why the registry entry does not qualify this node, or NULL if it does. */
static const char *find_fault(const struct bootstrap *b, const struct bootstrap_membership *m) {
    if (!m->is_permitted) {
        return m->verdict == NULL ? "the registry does not permit it" : m->verdict;
    }
    if (!wallet_equal(&m->wallet, &b->wallet)) {
        return "the registry answered for another wallet";
    }
    if (!span_equal(m->tee_pubkey, (struct span){ b->tee_pubkey, b->tee_pubkey_len })) {
        return "the registered teePubkey is not this enclave's";
    }
    if (!m->is_same_url) {
        return m->verdict == NULL ? "the registered instanceUrl is not this node's" : m->verdict;
    }
    return NULL;
}

static void take_membership(struct bootstrap *b, const struct bootstrap_membership *m) {
    if (!is_news(b, m->as_of_mono_ms, b->has_membership, b->membership_as_of_ms)) {
        return;
    }
    const char *fault = find_fault(b, m);
    b->has_membership = true;
    b->membership_as_of_ms = m->as_of_mono_ms;
    b->is_member = fault == NULL;
    if (b->other_count != m->other_count) {
        b->has_peers = false;
        task_hasten(b, BOOTSTRAP_PEERS);
    }
    b->other_count = m->other_count;
    b->verdict[0] = '\0';
    if (fault != NULL) {
        text_copy(fault, b->verdict, sizeof(b->verdict));
    }
}

static void take_hashes(struct bootstrap *b, const struct bootstrap_hashes *hashes) {
    if (!is_news(b, hashes->as_of_mono_ms, b->has_hashes, b->hashes.as_of_mono_ms)) {
        return;
    }
    bool is_new = !facts_are_fresh(b, b->has_hashes, b->hashes.as_of_mono_ms) ||
                  !bootstrap_hash_equal(&b->hashes.confirmed, &hashes->confirmed) ||
                  !bootstrap_hash_equal(&b->hashes.latest, &hashes->latest);
    b->has_hashes = true;
    b->is_hash_doubtful = false;
    b->hashes = *hashes;
    if (is_new) {
        b->hashes_since_ms = b->now_ms;
        b->has_peers = false;
        b->tasks[BOOTSTRAP_FETCH].failure_count = 0; /* Those failures concerned another secret. */
        b->is_lost = false;
        task_forget(b, BOOTSTRAP_PEERS);
        task_forget(b, BOOTSTRAP_FETCH);
    }
    bool is_set = !bootstrap_hash_is_zero(&hashes->latest);
    if (is_set || b->is_tx_mined) {
        /* Either some transaction has set the hash, or ours was mined and the hash has since
         * been reset or rolled back. In both cases our transaction has no further effect. */
        forget_tx(b);
    }
}

bool facts_allow_use(const struct bootstrap *b, const struct bootstrap_hash *hash) {
    /* A fetch does not say whether a member, an old node or shares supplied the secret. */
    const struct adoption_generation offer = {
        .source = ADOPTION_FROM_ANYONE,
        .place = ADOPTION_PLACE_ROOT,
        .is_confirmed = facts_are_fresh(b, b->has_hashes, b->hashes.as_of_mono_ms) &&
                        bootstrap_hash_equal(hash, &b->hashes.confirmed),
    };
    return adoption_judge_generation(&offer) == ADOPTION_USE;
}

/* Returns true if a generated or fetched secret should become the held one. */
static bool is_to_be_held(const struct bootstrap *b, enum bootstrap_task from,
                          const struct bootstrap_hash *hash) {
    if (from == BOOTSTRAP_GENERATE) {
        return bootstrap_hash_is_zero(&b->held) && b->state == BOOTSTRAP_GENERATING;
    }
    return facts_allow_use(b, hash) && former_secrets_has_space(b);
}

static void take_secret(struct bootstrap *b, enum bootstrap_task from,
                        const struct bootstrap_hash *hash, struct bootstrap_actions *out) {
    bool is_other = !bootstrap_hash_is_zero(hash) && !bootstrap_hash_equal(hash, &b->held);
    if (is_other && is_to_be_held(b, from, hash)) {
        former_secrets_replace_held(
            b, (struct bootstrap_action){ .kind = BOOTSTRAP_ADOPT, .hash = *hash }, out);
        b->is_own = from == BOOTSTRAP_GENERATE;
    } else if (is_other && from == BOOTSTRAP_FETCH && former_secrets_wants(b, hash)) {
        former_secrets_take_next(b, hash, out);
    } else {
        out->at[out->count++] =
            (struct bootstrap_action){ .kind = BOOTSTRAP_DISCARD, .hash = *hash };
    }
}

static void take_peers(struct bootstrap *b, const struct bootstrap_peers *peers) {
    b->has_peers = true;
    b->peers = *peers;
    if (peers->reached_count == 0 && !b->is_alone) {
        b->alone_since_ms = b->now_ms;
    }
    b->is_alone = peers->reached_count == 0;
    if (peers->same_count > 0) {
        b->is_own = false;
    }
}

static void take_tx(struct bootstrap *b, enum bootstrap_tx tx) {
    switch (tx) {
    case BOOTSTRAP_TX_SENT:
        b->has_tx = true;
        b->is_tx_lost = false;
        b->is_tx_stuck = false;
        b->tx_sent_at_ms = b->now_ms;
        break;
    case BOOTSTRAP_TX_PENDING:
        b->is_tx_stuck = b->now_ms - b->tx_sent_at_ms >= b->cfg.tx_stuck_ms;
        break;
    case BOOTSTRAP_TX_MINED:
        b->is_tx_mined = true;
        break;
    case BOOTSTRAP_TX_REVERTED:
        forget_tx(b);
        b->is_hash_doubtful = true;
        break;
    case BOOTSTRAP_TX_UNKNOWN:
        b->is_tx_lost = true;
        b->is_tx_mined = false;
        break;
    }
    task_hasten(b, BOOTSTRAP_HASH);
}

void facts_take(struct bootstrap *b, const struct bootstrap_event *event,
                struct bootstrap_actions *out) {
    switch (event->task) {
    case BOOTSTRAP_IDENTITY:
        take_identity(b, &event->result.identity);
        break;
    case BOOTSTRAP_MEMBERSHIP:
        take_membership(b, &event->result.membership);
        break;
    case BOOTSTRAP_HASH:
        take_hashes(b, &event->result.hashes);
        break;
    case BOOTSTRAP_PEERS:
        take_peers(b, &event->result.peers);
        break;
    case BOOTSTRAP_GENERATE:
    case BOOTSTRAP_FETCH:
        take_secret(b, event->task, &event->result.secret_hash, out);
        break;
    case BOOTSTRAP_SEND_TX:
    case BOOTSTRAP_CHECK_TX:
        take_tx(b, event->result.tx);
        break;
    case BOOTSTRAP_SNAPSHOT:
        b->is_synced = true;
        break;
    case BOOTSTRAP_TASK_COUNT:
        break;
    }
}
