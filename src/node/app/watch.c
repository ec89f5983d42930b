/* SPDX-License-Identifier: Apache-2.0 */
/* The periodic work of the controlling thread: it checks the clock, the registry and the store's
 * memory, updates the readiness checks, and collects garbage. */
#include <inttypes.h>
#include <stdlib.h>

#include "app/internal.h"
#include "base/clock.h"
#include "base/log.h"
#include "state/moment.h"
#include "state/stranded.h"

/* Check often until the node serves, so that it starts quickly. */
#define WATCH_STARTING_MS 20u
#define WATCH_BECOMING_READY_MS 250u /* On chain the start can take minutes. */
#define WATCH_MS 1000u
#define COLLECT_MS 100u
#define STEP_MOVES_MS_MAX 1000 /* Drift allowed while the step is compared with members. */
/* A member that has responded within this time is alive. */
#define LIVING_MS 60000u
#define COLLECT_STEP 64u /* Per hold of the store's lock. */
#define COLLECT_STEP_MAX 1000u
/* Longer than the pull backoff, within which refused records are requested again. */
#define HARD_REFUSAL_HOLD_MS 10000u

/* Returns true if the chain and most recently heard members confirm the time after a clock step.
 * A restart would trust it no less: it accepts any time that the chain confirms. */
static bool is_step_confirmed(struct node *node) {
    if (!node->env.cfg->is_on_chain) {
        return true; /* There is nothing to compare with. */
    }
    const struct state_clock_witness chain = {
        .mono_ms = node->members->as_of_mono_ms,
        .unix_ms = node->members->as_of_unix_ms,
        .lag_max_ms = node->env.cfg->config->head_stall_s * 1000,
    };
    struct cluster_clocks others;
    cluster_clocks(node->env.cluster, &others);
    bool is_dated = chain.unix_ms != 0 && state_clock_is_confirmed(&node->clock, &chain);
    atomic_store(&node->is_step_dated, is_dated);
    int64_t moved_ms = others.step_ms - state_clock_step_ms(&node->clock);
    bool is_compared = others.step_ms != 0 && llabs((long long)moved_ms) <= STEP_MOVES_MS_MAX;
    return is_dated && is_compared &&
           (others.heard_count == 0 || 2 * others.same_count > others.heard_count);
}

static void watch_clock(struct node *node) {
    int64_t step_ms = 0;
    uint64_t now_ms = clock_mono_ms();
    bool is_right = state_clock_check(&node->clock, now_ms, clock_unix_ms(), &step_ms);
    if (!is_right && is_step_confirmed(node)) {
        /* Event clock.step: The node accepted the new time after a clock step. */
        LOG(WARN, "clock.step", "taken_over_ms=%" PRId64, state_clock_step_ms(&node->clock));
        state_clock_take_over(&node->clock, now_ms);
        node_tls_redate(node);
        is_right = true;
    }
    if (is_right) {
        atomic_store(&node->is_step_dated, false);
        node_set_readiness(&node->env, READINESS_CHECK_CLOCK, NULL);
        return;
    }
    struct status why;
    status_set(&why, STATUS_UNAVAILABLE,
               "the clock stepped by more than MAX_CLOCK_SKEW_MS (%" PRIu64
               " ms): the node is waiting until the chain and most members confirm the new time",
               node->env.cfg->config->clock_skew_max_ms);
    node_set_readiness(&node->env, READINESS_CHECK_CLOCK, why.text);
}

/* An unreadable registry takes the node out of service only when the cached data is too old.
 * Until then, each check that finds new failures logs one line. */
static void watch_failures(struct node *node) {
    struct registry_service_stats stats = { 0 };
    registry_service_stats(node->env.registry, &stats);
    if (stats.failed_count != node->registry_failed_count) {
        /* Event registry.unreadable: Reads of the registry failed. */
        LOG_LIMITED(WARN, "registry.unreadable",
                    "failed_reads=%" PRIu64 " since_start=%" PRIu64 " reason=\"%s\"",
                    stats.failed_count - node->registry_failed_count, stats.failed_count,
                    stats.failure.text);
        node->registry_failed_count = stats.failed_count;
        node->registry_failed_at_ms = clock_mono_ms();
    }
}

static bool is_member(const struct node *node) {
    for (size_t i = 0; i < node->members->count; i++) {
        if (wallet_equal(&node->members->at[i].wallet, &node->env.wallet)) {
            return true;
        }
    }
    return false;
}

/* Tells the registry's thread which members to prefer if the registry lists more than a node can
 * follow. Voters are included even after a long partition, because a voter that is missing from
 * the list would count as stopped. */
static void tell_living(struct node *node) {
    struct wallet living[REPLICA_MEMBER_COUNT_MAX + VOTER_COUNT_MAX];
    struct replica_now now;
    struct replica_view view;
    size_t count = 0;
    (void)state_lock_now(&node->env.shared, &now);
    for (size_t i = 0; i < REPLICA_MEMBER_COUNT_MAX && replica_view(node->replica, i, &now, &view);
         i++) {
        if (view.heard_ms != 0 && now.mono_ms - view.heard_ms < LIVING_MS) {
            living[count] = view.wallet;
            count++;
        }
    }
    if (node->members->listed_count > node->members->count) {
        count += replica_voter_wallets(node->replica, &living[count]);
    }
    state_store_unlock(node->kv, false);
    for (size_t i = 0; i < count; i++) {
        registry_service_hear(node->env.registry, &living[i]);
    }
    registry_service_hear(node->env.registry, &node->env.wallet);
}

/* On chain the driver reads the node's own membership, and callers' entries expire one by one. */
static void watch_members(struct node *node) {
    struct status why;
    if (registry_service_members(node->env.registry, node->members, &why).err != E_OK) {
        return;
    }
    state_status_set_members(node->env.status, node->members);
    const bool is_new = (node->members->as_of_mono_ms != node->members_at_ms ||
                         node->members->head_block != node->members_block) &&
                        !wallet_is_zero(&node->env.wallet);
    if (is_new) {
        node->members_at_ms = node->members->as_of_mono_ms;
        node->members_block = node->members->head_block;
        cluster_set_members(node->env.cluster, &node->env.wallet, node->members);
        tell_living(node);
    }
    /* The others have dropped a revoked node by now, and it exports its data only once it knows that itself. */
    if (is_new && node->driver != NULL && !is_member(node) &&
        !state_has_standing(&node->env.readiness, STANDING_EXCLUDED)) {
        driver_doubt_membership(node->driver);
    }
    features_members(&node->env, node->members, is_new);
}

/* Replicated records may exceed the quotas, but not the hard limits. */
static void watch_memory(struct node *node) {
    struct store_stats stats = { 0 };
    state_store_stats(node->kv, &stats);
    uint64_t count = stats.refused_counts[STORE_REFUSED_HARD_BYTES] +
                     stats.refused_counts[STORE_REFUSED_WRITERS];
    uint64_t now_ms = clock_mono_ms();
    bool is_other_store = count < node->hard_refusal_count; /* A reset store counts from 0. */
    if (is_other_store) {
        node->hard_refusal_count = count;
    }
    if (count != node->hard_refusal_count) {
        node->hard_refusal_count = count;
        node->hard_refusal_at_ms = now_ms;
        node_set_readiness(
            &node->env, READINESS_CHECK_MEMORY,
            "the node has too little memory for the other members' data: raise MAX_STORE_BYTES "
            "and the memory on all of them, or delete data");
    } else if (now_ms - node->hard_refusal_at_ms > HARD_REFUSAL_HOLD_MS) {
        node_set_readiness(&node->env, READINESS_CHECK_MEMORY, NULL);
    }
}

static void watch_registry(struct node *node) {
    struct status why;
    if (registry_service_members(node->env.registry, node->members, &why).err != E_OK) {
        if (node->members->as_of_mono_ms == 0 && node->registry_failed_count == 0) {
            return; /* The first read is still running: keep the reason from node_watch_start. */
        }
        status_lead(&why, "the registry cannot be read: ");
        node_set_readiness(&node->env, READINESS_CHECK_REGISTRY, why.text);
        return;
    }
    state_status_set_members(node->env.status, node->members);
    if (!is_member(node)) {
        char wallet[WALLET_TEXT_BYTES];
        status_set(&why, STATUS_UNAVAILABLE,
                   "this node's wallet %s is not an active, verified instance of KMS app %" PRIu64
                   " in the registry",
                   wallet_format(&node->env.wallet, wallet), node->env.cfg->config->kms_app_id);
        node_set_readiness(&node->env, READINESS_CHECK_REGISTRY, why.text);
        return;
    }
    node_set_readiness(&node->env, READINESS_CHECK_REGISTRY, NULL);
}

static void log_ready(const struct node *node, const struct node_ready *ready) {
    char rpc[CONFIG_ADDRESS_TEXT_BYTES];
    char http[CONFIG_ADDRESS_TEXT_BYTES];
    char wallet[WALLET_TEXT_BYTES];
    /* Event node.ready: The node serves for the first time. */
    LOG(INFO, "node.ready", "version=%s wallet=%s rpc=%s http=%s workers=%u build=%s",
        node->env.cfg->version, wallet_format(&ready->wallet, wallet),
        config_address_text(&ready->rpc, rpc), config_address_text(&ready->http, http),
        rpc_server_plain_worker(node->env.server), config_build_name());
}

static void report_ready(struct node *node) {
    const struct node_config *config = node->env.cfg->config;
    struct node_ready ready = {
        .rpc = config->rpc_listen,
        .http = config->http_listen,
        .wallet = node->env.wallet,
    };
    ready.rpc.port = rpc_server_port(node->env.server);
    ready.http.port = rpc_server_plain_port(node->env.server);
    log_ready(node, &ready);
    if (node->env.cfg->ready_cb == NULL) {
        return;
    }
    node->rc = node->env.cfg->ready_cb(node->env.cfg->ctx, &ready, node->env.why);
    if (node->rc.err != E_OK) {
        uv_stop(&node->env.loop);
    }
}

static void watch_cb(uv_timer_t *timer) {
    struct node *node = timer->data;
    watch_clock(node);
    watch_failures(node);
    watch_memory(node);
    features_tick(&node->env, clock_mono_ms());
    if (node->env.cfg->is_on_chain) {
        watch_members(node);
    } else {
        watch_registry(node);
    }
    node_watch_condition(node);
    struct status why;
    if (node->phase == NODE_STARTING && state_readiness_reason(&node->env.readiness, &why)) {
        node->phase = NODE_SERVING;
        (void)uv_timer_set_repeat(timer, WATCH_MS);
        report_ready(node);
    }
}

void node_watch_start(struct node *node) {
    if (!node->env.cfg->is_on_chain) {
        /* Every start passes through this state for a moment, so it is no warning. */
        (void)state_readiness_set(&node->env.readiness, READINESS_CHECK_REGISTRY,
                                  "the registry has not been read yet");
        (void)state_readiness_set(&node->env.readiness, READINESS_CHECK_STARTING, NULL);
    }
    node_set_readiness(&node->env, READINESS_CHECK_STARTING, NULL);
    uint64_t repeat_ms = node->env.cfg->is_on_chain ? WATCH_BECOMING_READY_MS : WATCH_STARTING_MS;
    ASSERT(uv_timer_start(&node->watch_timer, watch_cb, 0, repeat_ms) == 0);
}

static void collect_cb(uv_timer_t *timer) {
    struct node *node = timer->data;
    struct replica_now now;
    struct store_collected got = { .more = true };
    for (size_t done = 0; done < COLLECT_STEP_MAX && got.more; done += COLLECT_STEP) {
        struct store *store = state_lock_now(&node->env.shared, &now);
        replica_collect(node->replica, store, COLLECT_STEP, &now, &got);
        state_store_unlock(node->kv, false);
    }
}

void node_collect_start(struct node *node) {
    ASSERT(uv_timer_start(&node->collect_timer, collect_cb, COLLECT_MS, COLLECT_MS) == 0);
}
