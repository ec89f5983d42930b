/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the node's reports to operators true: tracks the age of its view of the chain, decides whether a
 * member's silence means anything, and logs when the node becomes degraded. Runs on the controlling thread. */
#include "app/internal.h"
#include "base/clock.h"
#include "base/log.h"
#include "replica/voters.h"
#include "state/degraded.h"

/* A result ages from its block's timestamp, and a light client gets a block some seconds later. */
#define BLOCK_LAG_MS 4000u
/* Covers the interval of this check, and the calls in flight. */
#define SEND_AWAY_MS 3000u

static uint64_t lesser(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* Returns the age at which a result that is read every period_ms has used a quarter of its spare time. */
static uint64_t stale_age_ms(uint64_t period_ms, uint64_t ttl_ms) {
    const uint64_t grace_ms = (ttl_ms - period_ms) / 4;
    return lesser(period_ms + (grace_ms > BLOCK_LAG_MS ? grace_ms : BLOCK_LAG_MS), ttl_ms);
}

/* The registry's thread reads the members and the callers; the driver reads the node's entry and the hash. */
static void publish_chain_view(struct node *node) {
    const struct node_config *config = node->env.cfg->config;
    const uint64_t ttl_ms = config->registry_cache_ttl_s * 1000;
    const uint64_t list_ttl_ms = lesser(ttl_ms, config->peer_cache_ttl_s * 1000);
    const uint64_t tick_ms = lesser(config->tick_s * 1000, ttl_ms / 2);
    const uint64_t facts_at_ms = atomic_load(&node->facts_at_ms);
    struct state_chain_view view = { 0 };
    if (facts_at_ms == 0 || node->members_at_ms == 0) {
        return;
    }
    view.stale_at_ms =
        lesser(node->members_at_ms + stale_age_ms(node->registry_refresh_ms, list_ttl_ms),
               facts_at_ms + stale_age_ms(tick_ms, ttl_ms));
    view.expires_at_ms = lesser(node->members_at_ms, facts_at_ms) + ttl_ms;
    if (node->registry_failed_at_ms > node->members_at_ms) {
        struct registry_service_stats stats = { 0 };
        registry_service_stats(node->env.registry, &stats);
        view.failure = stats.failure;
    }
    state_status_set_chain(node->env.status, &view);
}

/* Once a member's registration has expired here, its pulls are refused, so a write gets no acknowledgement and
 * its outcome is unknown. A registration may be one refresh older than the view. Callers are sent away before
 * that, but only if another member is better off: when all have lost the chain, each serves to the end. */
__attribute__((noinline)) static void steer_callers(struct node *node) {
    const uint64_t ttl_ms = node->env.cfg->config->registry_cache_ttl_s * 1000;
    const uint64_t now_ms = clock_mono_ms();
    const uint64_t margin_ms = node->registry_refresh_ms + SEND_AWAY_MS;
    struct state_chain_view view;
    state_status_chain(node->env.status, &view);
    (void)state_store_lock(node->kv);
    const uint64_t others_unix_ms = replica_others_head_unix_ms(node->replica, now_ms);
    state_store_unlock(node->kv, false);
    const bool is_ending = view.stale_at_ms != 0 && now_ms >= view.stale_at_ms &&
                           now_ms + margin_ms >= view.expires_at_ms;
    const bool is_other_fresh =
        others_unix_ms > node->members->as_of_unix_ms + margin_ms &&
        others_unix_ms + stale_age_ms(node->registry_refresh_ms, ttl_ms) > node_unix_ms(&node->env);
    const bool sends_away = is_ending && is_other_fresh;
    if (atomic_exchange(&node->env.readiness.sends_callers_away, sends_away) != sends_away) {
        /* Event node.callers: The node starts or stops sending applications to other nodes, because its view of
         * the chain is about to expire. */
        LOG(WARN, "node.callers", "sent_away=%s", sends_away ? "yes" : "no");
    }
}

/* Silence proves nothing to a node that contacts nobody, or whose own network may be at fault. The old nodes
 * of a takeover do not speak this protocol. */
__attribute__((noinline)) static void publish_liveness(struct node *node, bool is_chain_stale) {
    struct replica_alive alive[REPLICA_MEMBER_COUNT_MAX];
    uint8_t hold[REPLICA_HOLD_BYTES];
    (void)state_store_lock(node->kv);
    const bool is_deaf = !node->env.cfg->is_on_chain || is_chain_stale ||
                         !state_readiness_allows(&node->env.readiness) ||
                         (replica_is_held(node->replica, hold) && replica_hold_is_takeover(hold));
    if (is_deaf) {
        replica_note_deaf(node->replica, clock_mono_ms());
    }
    const size_t count = replica_alive(node->replica, alive);
    state_store_unlock(node->kv, false);
    if (is_deaf) {
        registry_service_note_deaf(node->env.registry);
    }
    for (size_t i = 0; i < count; i++) {
        registry_service_note_alive(node->env.registry, &alive[i].wallet);
    }
    registry_service_note_alive(node->env.registry, &node->env.wallet);
}

__attribute__((noinline)) static void read_degraded(struct node *node, struct state_degraded *out) {
    struct state_snapshot now;
    const uint64_t now_ms = clock_mono_ms();
    state_status_read(node->env.status, now_ms, &now);
    (void)state_status_read_store(&node->env.shared, NULL, &now);
    state_degraded_read(&now, node->env.status, now_ms, out);
}

void node_watch_condition(struct node *node) {
    struct state_degraded state;
    publish_chain_view(node);
    steer_callers(node);
    read_degraded(node, &state);
    publish_liveness(node, state.at[DEGRADED_CHAIN_STALE].applies);
    for (unsigned i = 0; i < DEGRADED_CAUSE_COUNT; i++) {
        if (state.at[i].applies != ((node->degraded_mask >> i & 1U) != 0)) {
            node->degraded_mask ^= 1U << i;
            /* Event node.degraded: A `cause` of degradation `applies`, or no longer does. See
             * docs/operators/monitoring.md#a-degraded-node. */
            LOG(WARN, "node.degraded", "cause=%s applies=%s", state.at[i].cause,
                state.at[i].applies ? "yes" : "no");
        }
    }
}
