/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the first requirement for serving that is not met, starts the tasks that will meet it,
 * and writes the reason that operators see. */

#include "bootstrap/internal.h"

/* Returns true if a member that holds a secret has had enough time to set its hash. */
static bool is_time_over(const struct bootstrap *b) {
    return b->now_ms - b->hashes_since_ms >= (uint64_t)BOOTSTRAP_HOLDER_TICKS * b->cfg.tick_ms;
}

/* Returns true if a new secret should reach another member before its hash is submitted: a
 * reachable member has no secret, and will fetch this one. */
static bool must_spread_first(const struct bootstrap *b) {
    return b->is_own && b->peers.reached_count > b->peers.holder_count &&
           b->now_ms - b->held_since_ms < b->cfg.tick_ms / BOOTSTRAP_ALONE_DIVISOR;
}

/* The hash is zero, and this node holds a secret. */
static enum bootstrap_state as_holder(const struct bootstrap *b) {
    bool is_asking = !b->has_peers && b->tasks[BOOTSTRAP_PEERS].failure_count == 0;
    if (b->other_count > 0 && is_asking) {
        return BOOTSTRAP_ASKING; /* A member may keep a former secret, which takes precedence. */
    }
    return must_spread_first(b) ? BOOTSTRAP_SPREADING : BOOTSTRAP_SUBMITTING;
}

/* The hash is zero, and this node has no secret at all. */
static enum bootstrap_state as_newcomer(const struct bootstrap *b) {
    if (b->other_count == 0) {
        return BOOTSTRAP_GENERATING;
    }
    if (!b->has_peers) {
        return BOOTSTRAP_ASKING;
    }
    return b->peers.reached_count >= b->other_count || is_time_over(b) ? BOOTSTRAP_GENERATING
                                                                       : BOOTSTRAP_ASKING;
}

static enum bootstrap_state without_hash(const struct bootstrap *b) {
    const struct bootstrap_hash *proposal = former_secrets_proposal(b);
    bool is_holder = !bootstrap_hash_is_zero(&b->held);
    if (!bootstrap_hash_is_zero(&b->hashes.latest)) {
        return BOOTSTRAP_WAITING;
    }
    if (b->former_count > 0) {
        return BOOTSTRAP_SUBMITTING;
    }
    if (!bootstrap_hash_is_zero(&b->next) && bootstrap_hash_equal(proposal, &b->next)) {
        return is_time_over(b) ? BOOTSTRAP_SUBMITTING : BOOTSTRAP_WAITING;
    }
    /* The wait for a former secret is limited, because a member can claim one that it never
     * supplies. */
    bool is_former_due = b->peers.is_former && !is_time_over(b);
    if (b->has_peers && (is_holder ? is_former_due : b->peers.holder_count > 0)) {
        return BOOTSTRAP_WAITING;
    }
    return is_holder ? as_holder(b) : as_newcomer(b);
}

/* Returns true if a new secret must reach another member before the node serves. */
static bool must_spread(const struct bootstrap *b) {
    bool is_alone =
        b->is_alone && b->now_ms - b->alone_since_ms >= b->cfg.tick_ms / BOOTSTRAP_ALONE_DIVISOR;
    return b->is_own && b->other_count > 0 && !is_alone;
}

static enum bootstrap_state find_state(const struct bootstrap *b) {
    if (!b->has_identity) {
        return BOOTSTRAP_NO_IDENTITY;
    }
    if (!facts_are_fresh(b, b->has_membership, b->membership_as_of_ms)) {
        return BOOTSTRAP_NO_MEMBERSHIP;
    }
    if (!b->is_member) {
        return BOOTSTRAP_NOT_MEMBER;
    }
    if (!facts_are_fresh(b, b->has_hashes, b->hashes.as_of_mono_ms)) {
        return BOOTSTRAP_NO_HASH;
    }
    if (bootstrap_hash_is_zero(&b->hashes.confirmed)) {
        return without_hash(b);
    }
    if (!facts_allow_use(b, &b->held)) {
        return BOOTSTRAP_FETCHING;
    }
    if (must_spread(b)) {
        return BOOTSTRAP_SPREADING;
    }
    return b->is_synced ? BOOTSTRAP_SERVING : BOOTSTRAP_SYNCING;
}

/* ---- Actions ---- */

/* Starts the task if it is due and not in flight. */
static void start(struct bootstrap *b, struct bootstrap_action action,
                  struct bootstrap_actions *out) {
    struct bootstrap_schedule *task = &b->tasks[action.task];
    if (task->is_running || b->now_ms < task->next_at_ms || b->now_ms < task->rest_until_ms) {
        return;
    }
    task->is_running = true;
    task->ticket++;
    action.kind = BOOTSTRAP_START;
    action.ticket = task->ticket;
    ASSERT(out->count < BOOTSTRAP_ACTION_COUNT_MAX);
    out->at[out->count++] = action;
}

/* Like start, but repeats the task poll_ms after each success. */
static void poll(struct bootstrap *b, struct bootstrap_action action,
                 struct bootstrap_actions *out) {
    struct bootstrap_schedule *task = &b->tasks[action.task];
    uint64_t soon_ms = b->now_ms + b->cfg.poll_ms;
    if (task->failure_count == 0 && task->next_at_ms > soon_ms) {
        task->next_at_ms = soon_ms;
    }
    start(b, action, out);
}

static void submit(struct bootstrap *b, struct bootstrap_actions *out) {
    const struct bootstrap_hash hash = *former_secrets_proposal(b);
    bool has_tx = b->has_tx && bootstrap_hash_equal(&hash, &b->tx_hash);
    struct bootstrap_action send = { .task = BOOTSTRAP_SEND_TX,
                                     .hash = hash,
                                     .is_resend = has_tx && b->is_tx_lost,
                                     .raises_fee = has_tx && b->is_tx_stuck && !b->is_tx_lost };
    poll(b, (struct bootstrap_action){ .task = BOOTSTRAP_HASH }, out);
    if (b->is_hash_doubtful) {
        return;
    }
    if (!has_tx || send.is_resend || send.raises_fee) {
        b->tx_hash = hash;
        task_hasten(b, BOOTSTRAP_SEND_TX);
        start(b, send, out);
        return;
    }
    poll(b, (struct bootstrap_action){ .task = BOOTSTRAP_CHECK_TX }, out);
}

/* Fetches the secret whose hash another member is about to set, so that the secret survives that
 * member. */
static void fetch_ahead(struct bootstrap *b, struct bootstrap_actions *out) {
    if (former_secrets_wants(b, &b->peers.offer)) {
        task_hasten(b, BOOTSTRAP_FETCH);
        start(b, (struct bootstrap_action){ .task = BOOTSTRAP_FETCH, .hash = b->peers.offer }, out);
    }
}

static void act(struct bootstrap *b, struct bootstrap_actions *out) {
    const struct bootstrap_action hash = { .task = BOOTSTRAP_HASH };
    const struct bootstrap_action peers = { .task = BOOTSTRAP_PEERS, .hash = b->held };
    switch (b->state) {
    case BOOTSTRAP_NOT_MEMBER:
        poll(b, (struct bootstrap_action){ .task = BOOTSTRAP_MEMBERSHIP }, out);
        break;
    case BOOTSTRAP_ASKING:
        poll(b, hash, out);
        poll(b, peers, out);
        break;
    case BOOTSTRAP_WAITING:
        poll(b, hash, out);
        if (b->other_count > 0) {
            poll(b, peers, out);
        }
        fetch_ahead(b, out);
        break;
    case BOOTSTRAP_GENERATING:
        if (b->other_count > 0) {
            poll(b, peers, out);
        }
        task_hasten(b, BOOTSTRAP_GENERATE);
        start(b, (struct bootstrap_action){ .task = BOOTSTRAP_GENERATE }, out);
        break;
    case BOOTSTRAP_SUBMITTING:
        submit(b, out);
        break;
    case BOOTSTRAP_FETCHING:
        if (!former_secrets_has_space(b)) {
            break;
        }
        task_hasten(b, BOOTSTRAP_FETCH);
        start(b, (struct bootstrap_action){ .task = BOOTSTRAP_FETCH, .hash = b->hashes.confirmed },
              out);
        break;
    case BOOTSTRAP_SPREADING:
        poll(b, hash, out);
        poll(b, peers, out);
        break;
    case BOOTSTRAP_SYNCING:
        task_hasten(b, BOOTSTRAP_SNAPSHOT);
        start(b, (struct bootstrap_action){ .task = BOOTSTRAP_SNAPSHOT }, out);
        break;
    case BOOTSTRAP_NO_IDENTITY:
    case BOOTSTRAP_NO_MEMBERSHIP:
    case BOOTSTRAP_NO_HASH:
    case BOOTSTRAP_SERVING:
    case BOOTSTRAP_STATE_COUNT:
        break;
    }
}

/* ---- The reason ---- */

/* Returns the task whose last failure explains the state, or BOOTSTRAP_TASK_COUNT. */
static enum bootstrap_task explains(enum bootstrap_state state) {
    switch (state) {
    case BOOTSTRAP_NO_IDENTITY:
        return BOOTSTRAP_IDENTITY;
    case BOOTSTRAP_NO_MEMBERSHIP:
        return BOOTSTRAP_MEMBERSHIP;
    case BOOTSTRAP_NO_HASH:
    case BOOTSTRAP_WAITING:
        return BOOTSTRAP_HASH;
    case BOOTSTRAP_ASKING:
    case BOOTSTRAP_SPREADING:
        return BOOTSTRAP_PEERS;
    case BOOTSTRAP_GENERATING:
        return BOOTSTRAP_GENERATE;
    case BOOTSTRAP_SUBMITTING:
        return BOOTSTRAP_SEND_TX;
    case BOOTSTRAP_FETCHING:
        return BOOTSTRAP_FETCH;
    case BOOTSTRAP_SYNCING:
        return BOOTSTRAP_SNAPSHOT;
    case BOOTSTRAP_NOT_MEMBER:
    case BOOTSTRAP_SERVING:
    case BOOTSTRAP_STATE_COUNT:
        break;
    }
    return BOOTSTRAP_TASK_COUNT;
}

static const char *text_of(const struct bootstrap *b) {
    static const char *const texts[BOOTSTRAP_STATE_COUNT] = {
        [BOOTSTRAP_NO_IDENTITY] = "waiting for the enclave's wallet and key from Odyn",
        [BOOTSTRAP_NO_MEMBERSHIP] = "the node's membership is not known",
        [BOOTSTRAP_NOT_MEMBER] = "the node is not a member",
        [BOOTSTRAP_NO_HASH] = "the master secret's hash on chain is not known",
        [BOOTSTRAP_ASKING] = "asking the other members whether one holds a master secret",
        [BOOTSTRAP_WAITING] = "waiting for a master secret's hash to be confirmed on chain",
        [BOOTSTRAP_GENERATING] = "generating the master secret",
        [BOOTSTRAP_SUBMITTING] = "setting the master secret's hash on chain",
        [BOOTSTRAP_FETCHING] = "fetching the master secret with the hash on chain from a peer",
        [BOOTSTRAP_SPREADING] = "waiting until another member holds the new master secret",
        [BOOTSTRAP_SYNCING] = "fetching the data of the other members",
        [BOOTSTRAP_SERVING] = "",
    };
    if (b->state == BOOTSTRAP_WAITING && bootstrap_hash_is_zero(&b->hashes.latest)) {
        return "waiting for the member that holds a master secret to set its hash on chain";
    }
    if (b->state == BOOTSTRAP_FETCHING && !former_secrets_has_space(b)) {
        return "the hash on chain names another master secret";
    }
    if (b->state == BOOTSTRAP_FETCHING && b->is_lost) {
        return "";
    }
    ASSERT(b->state < BOOTSTRAP_STATE_COUNT);
    return texts[b->state];
}

/* Writes details about the state, or an empty message. */
static void explain(const struct bootstrap *b, struct status *more) {
    enum bootstrap_task task = explains(b->state);
    const char *text = b->state == BOOTSTRAP_NOT_MEMBER ? b->verdict
                       : task < BOOTSTRAP_TASK_COUNT    ? b->tasks[task].failure
                                                        : "";
    if (b->state == BOOTSTRAP_FETCHING && !former_secrets_has_space(b)) {
        text = b->cfg.requires_approval
                   ? "with approval on, a node keeps its secret. If that is the cluster's, do not "
                     "stop this node, and have KMSRegistry's owner reset the hash"
                   : "this node cannot keep any more former secrets; replace it with a new node";
    }
    if (b->state == BOOTSTRAP_ASKING && b->has_peers && text[0] == '\0') {
        status_set(more, STATUS_UNAVAILABLE, "%u of %u have not answered",
                   b->other_count - b->peers.reached_count, b->other_count);
        return;
    }
    status_set(more, STATUS_UNAVAILABLE, "%s", text);
}

static void say(struct bootstrap *b) {
    explain(b, &b->why);
    const char *text = text_of(b);
    status_lead(&b->why, "%s%s", text, text[0] == '\0' || b->why.text[0] == '\0' ? "" : ": ");
}

void goal_pursue(struct bootstrap *b, struct bootstrap_actions *out) {
    start(b, (struct bootstrap_action){ .task = BOOTSTRAP_IDENTITY }, out);
    if (b->has_identity) {
        start(b, (struct bootstrap_action){ .task = BOOTSTRAP_MEMBERSHIP }, out);
    }
    start(b, (struct bootstrap_action){ .task = BOOTSTRAP_HASH }, out);
    b->state = find_state(b);
    if (b->state == BOOTSTRAP_SERVING) {
        b->is_own = false; /* A member that registers later must not stop this node from serving. */
    }
    act(b, out);
    say(b);
}
