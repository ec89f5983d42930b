/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the node's store, its replica and its consensus state, with limits derived from the settings. */
#include "app/internal.h"
#include "crypto/random.h"
#include "keys/generations.h"

#define WRITER_COUNT_MAX REPLICA_KNOWN_COUNT_MAX
/* How many recent changes a digest can exclude: those written while a comparison with a member
 * is in progress. */
#define RECENT_COUNT_MAX 8192u
#define NAMESPACE_COUNT_MAX 65536u
#define POLL_MS_MAX 25000u
#define PULL_MARGIN_MS 10000u
#define PULL_BACKOFF_MIN_MS 100u
#define PULL_BACKOFF_MAX_MS 3000u
/* A node whose newest block is this much older than those of most members does not serve. Members read the
 * chain's head every REGISTRY_REFRESH_SECONDS, and treat it as unreadable after HEAD_STALL_SECONDS. */
#define HEAD_LAG_MS_MAX 240000u
/* A member that is silent for this many sync intervals, and for at least VOTER_SILENCE_MS, does
 * not count for QUORUM. */
#define VOTER_SILENCE_INTERVALS 3
#define VOTER_SILENCE_MS 5000u
/* Replication may exceed the quotas by this factor before the node leaves service: both sides of
 * a network partition may have been full. */
#define HARD_BYTES_FACTOR 2u
/* In addition to MAX_STORE_BYTES, an eighth of it is reserved for this many apps that store
 * little. */
#define RESERVE_PART 8u
#define SHARE_COUNT 1024u
/* Conditional writes: see struct consensus_cfg. */
#define BALLOT_MS_MAX 2500u
#define PROPOSAL_CLEANUP_MS 2000u
#define PROMISE_SLOT_COUNT 16384u
#define PROPOSAL_HISTORY_COUNT 8192u
#define CONDITIONAL_CALL_COUNT_MAX 4096u
#define PROPOSAL_COUNT_MAX 8192u
#define PROPOSAL_BYTES_MAX ((size_t)64 * 1024 * 1024)

static RC make_store(struct node *node) {
    const struct node_config *config = node->env.cfg->config;
    struct store_cfg cfg = {
        .app_bytes_max = config->app_bytes_max,
        .dead_bytes_free = config->tombstones_per_app_max * STORE_RECORD_BYTES,
        .total_bytes_max = config->store_bytes_max,
        .share_bytes = config->store_bytes_max / RESERVE_PART / SHARE_COUNT,
        .reserve_bytes = config->store_bytes_max / RESERVE_PART,
        .hard_bytes_max = config->store_bytes_max * HARD_BYTES_FACTOR,
        .ciphertext_bytes_max = config->value_bytes_max + STATE_SEAL_BYTES,
        .tombstone_count_max = config->tombstones_per_app_max,
        .tombstone_retention_ms = config->tombstone_retention_ms,
        .clock_skew_ms = config->clock_skew_max_ms,
        .namespace_count_max = NAMESPACE_COUNT_MAX,
        .writer_count_max = WRITER_COUNT_MAX,
        .recent_count_max = RECENT_COUNT_MAX,
    };
    TRY(random_bytes(cfg.hash_key, sizeof(cfg.hash_key)));
    TRY(random_bytes(cfg.writer, sizeof(cfg.writer)));
    store_writer_tag(cfg.writer);
    struct rc rc = state_store_init(&node->kv, &cfg);
    secret_wipe(&cfg, sizeof(cfg));
    return rc;
}

static uint32_t silence_ms(uint64_t interval_ms) {
    uint64_t span_ms = VOTER_SILENCE_INTERVALS * interval_ms;
    return span_ms < VOTER_SILENCE_MS ? VOTER_SILENCE_MS : (uint32_t)span_ms;
}

static void generation_cb(void *ctx, const uint8_t *root, uint8_t *out) {
    const bool is_used = keys_generation_hash(ctx, root, keys_generation_newest(ctx, root), out);
    ASSERT(is_used);
}

static RC make_replica(struct node *node) {
    const struct node_config *config = node->env.cfg->config;
    uint64_t interval_ms = config->data_sync_interval_s * 1000;
    uint64_t wait_ms = interval_ms < POLL_MS_MAX ? interval_ms : POLL_MS_MAX;
    const struct replica_cfg cfg = {
        .interval_ms = (uint32_t)interval_ms,
        .wait_ms = (uint32_t)wait_ms,
        .page_bytes_max = PEER_PAGE_BYTES_MAX,
        .backoff_min_ms = PULL_BACKOFF_MIN_MS,
        .backoff_max_ms = PULL_BACKOFF_MAX_MS,
        .settle_ms = (uint32_t)(config->registry_cache_ttl_s * 1000 + wait_ms + PULL_MARGIN_MS),
        .start_wait_ms = (uint32_t)config->start_wait_s * 1000,
        .clock_skew_ms = (uint32_t)config->clock_skew_max_ms,
        .voter_silence_ms = node->env.cfg->is_on_chain ? silence_ms(interval_ms) : 0,
        .leave_ms = (uint32_t)(config->registry_refresh_s * 1500),
        .distrusts_gaps = config->custodians.requires_approval,
        .silent_keep_ms = config->tombstone_retention_ms,
        .head_lag_ms_max = HEAD_LAG_MS_MAX,
        .cluster = { .chain_id = config->chain_id,
                     .kms_app_id = config->kms_app_id,
                     .app_registry = config->nova_app_registry,
                     .kms_registry = config->kms_registry,
                     .kms_generations = config->kms_generations },
        .generation_cb = generation_cb,
        .ctx = node->keys,
        .compact_after_ms = config->tombstone_retention_ms + config->clock_skew_max_ms,
        .members_age_max_ms =
            node->env.cfg->is_on_chain ? (uint32_t)config->registry_cache_ttl_s * 1000 : 0,
    };
    return replica_init(&node->replica, &cfg);
}

static RC make_consensus(struct node *node) {
    uint32_t skew_ms = (uint32_t)node->env.cfg->config->clock_skew_max_ms;
    struct consensus_cfg cfg = {
        .clock_skew_ms = skew_ms,
        .ballot_ms = skew_ms / 2 < BALLOT_MS_MAX ? skew_ms / 2 : BALLOT_MS_MAX,
        .cleanup_ms = PROPOSAL_CLEANUP_MS,
        .slot_count = PROMISE_SLOT_COUNT,
        .history_count = PROPOSAL_HISTORY_COUNT,
        .op_count_max = CONDITIONAL_CALL_COUNT_MAX,
        .pending_count_max = PROPOSAL_COUNT_MAX,
        .pending_bytes_max = PROPOSAL_BYTES_MAX,
        .batch_count_max = CONSENSUS_BATCH_COUNT_MAX,
    };
    TRY(random_bytes(cfg.hash_key, sizeof(cfg.hash_key)));
    return consensus_init(&node->consensus, &cfg);
}

RC node_make_data(struct node *node) {
    TRY(make_store(node));
    TRY(make_replica(node));
    return make_consensus(node);
}
