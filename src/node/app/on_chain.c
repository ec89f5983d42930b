/* SPDX-License-Identifier: Apache-2.0 */
/* The parts that only a node on chain has. It creates them, and applies the driver's decisions
 * (wallet, URL, master secret) to the running node. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/internal.h"
#include "app/legacy.h"
#include "app/privileges.h"
#include "app/start.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/url.h"
#include "crypto/random.h"
#include "ethereum/sources.h"
#include "registry/chain.h"
#include "registry/contracts.h"
#include "state/stranded.h"

#define POST_RETRY_MS 10u
/* A member makes two eth_calls in a row before it sends the master secret. This is for everything else. */
#define FETCH_MARGIN_MS 5000u

/* ---- On the driver's thread ---- */

static void reason_cb(void *ctx, const char *reason) {
    struct node *node = ctx;
    node_set_readiness(&node->env, READINESS_CHECK_BOOTSTRAP, reason);
}

static void stepped_cb(void *ctx, const struct bootstrap *bootstrap) {
    struct node *node = ctx;
    if (!state_is_stranded(&node->env.readiness)) {
        state_clock_mark(&node->clock, clock_mono_ms());
    }
    const uint64_t hash_at_ms = bootstrap->hashes.as_of_mono_ms;
    const uint64_t entry_at_ms = bootstrap->membership_as_of_ms;
    atomic_store(&node->facts_at_ms, hash_at_ms < entry_at_ms ? hash_at_ms : entry_at_ms);
    atomic_store(&node->env.readiness.standing,
                 (bootstrap_is_blind(bootstrap) ? STANDING_BLIND : 0U) |
                     (bootstrap->is_member ? 0U : STANDING_EXCLUDED) |
                     (bootstrap_awaits_approval(bootstrap) ? STANDING_UNAPPROVED : 0U) |
                     (bootstrap_has_data(bootstrap) ? STANDING_HAS_DATA : 0U));
}

static void wallet_cb(void *ctx, const struct wallet *wallet) {
    struct node *node = ctx;
    state_status_set_wallet(node->env.status, wallet);
    legacy_set_wallet(node, wallet);
    attest_issuer_renew(attest_issuer_of(&node->env));
    (void)pthread_mutex_lock(&node->chain_mutex);
    node->named_wallet = *wallet;
    (void)pthread_mutex_unlock(&node->chain_mutex);
    (void)uv_async_send(&node->named);
}

static void url_cb(void *ctx, const char *url) {
    struct node *node = ctx;
    state_status_set_url(node->env.status, url);
    (void)pthread_mutex_lock(&node->chain_mutex);
    (void)snprintf(node->named_url, sizeof(node->named_url), "%s", url);
    (void)pthread_mutex_unlock(&node->chain_mutex);
    (void)uv_async_send(&node->named);
}

/* One worker's switch to another master secret. */
struct change {
    struct node *node;
    uint32_t worker_idx;
    const uint8_t *hash;
};

/* On the worker's loop, between two calls. ProveSigner has marked the connections that rely on the former secret. */
static void change_worker(void *arg) {
    static const struct status changed = { .code = STATUS_UNAVAILABLE,
                                           .text = "the node's master secret has changed" };
    const struct change *change = arg;
    struct node *node = change->node;
    rpc_server_refuse_marked(node->env.server, change->worker_idx, &changed);
    dispatch_runner_use_secret(node->env.workers[change->worker_idx].kms, change->hash);
    (void)pthread_mutex_lock(&node->chain_mutex);
    node->changing_count--;
    (void)pthread_cond_signal(&node->chain_changed);
    (void)pthread_mutex_unlock(&node->chain_mutex);
}

/* Returns once every worker has switched. The wait needs no timeout: a posted callback always
 * runs, and the workers outlive the driver. */
static void change_workers(struct node *node, const uint8_t *hash) {
    struct change changes[RPC_WORKER_IDX_COUNT];
    node->changing_count = node->env.worker_count;
    for (uint32_t i = 0; i < node->env.worker_count; i++) {
        changes[i] = (struct change){ node, i, hash };
        while (!node_post_run(&node->env.post, i, change_worker, &changes[i])) {
            uv_sleep(POST_RETRY_MS); /* Out of memory for one message. */
        }
    }
    (void)pthread_mutex_lock(&node->chain_mutex);
    while (node->changing_count > 0) {
        (void)pthread_cond_wait(&node->chain_changed, &node->chain_mutex);
    }
    (void)pthread_mutex_unlock(&node->chain_mutex);
}

/* The node is out of service and not stranded, so no call begins. A call that was running has ended before its
 * worker switches. After that, nothing encrypted with the previous keys can reach the store. */
static void adopt_cb(void *ctx, const struct cluster_secret *secret) {
    struct node *node = ctx;
    struct cluster_secret adopted = *secret;
    rotator_use_root(rotator_of(&node->env), secret->hash);
    legacy_adopt(node, &adopted);
    admission_take_gifts(admission_of(&node->env), adopted.hash);
    /* Not at the fetch, which can precede the hash on chain, and so the read of its generations. */
    if (atomic_load(node->env.shared.requires_generations)) {
        (void)state_store_lock(node->env.shared.kv);
        replica_refuse_takeover(node->env.shared.replica, adopted.hash);
        state_store_unlock(node->env.shared.kv, false);
    }
    change_workers(node, secret->hash);
    cluster_adopt(node->env.cluster, &adopted);
    state_status_set_master_hash(node->env.status, secret->hash);
    recovery_end_wait(recovery_of(&node->env));
    /* Event bootstrap.secret: A master secret is in use. */
    LOG(INFO, "bootstrap.secret", "adopted replaced=%d new=%d", (int)secret->is_replaced,
        (int)adopted.is_new);
}

static void kept_cb(void *ctx, const struct bootstrap *bootstrap) {
    const struct node *node = ctx;
    struct state_kept kept = { .former_count = bootstrap->former_count };
    _Static_assert(STATE_FORMER_COUNT_MAX == BOOTSTRAP_FORMER_COUNT_MAX, "the same ones");
    for (size_t i = 0; i < kept.former_count; i++) {
        memcpy(kept.former[i], bootstrap->former[i].bytes, sizeof(kept.former[i]));
    }
    memcpy(kept.next, bootstrap->next.bytes, sizeof(kept.next));
    state_status_set_kept(node->env.status, &kept);
}

/* ---- On the thread that sends the master secret to members ---- */

/* A response, passed to the worker that owns the call. */
struct shared {
    struct peer_service *peer;
    uint64_t id;
    struct share_answer answer;
};

static void take_shared(void *arg) {
    struct shared *shared = arg;
    peer_service_shared(shared->peer, shared->id, &shared->answer);
    free(shared);
}

/* If the response cannot be posted to the worker, the call times out. */
static void answer_cb(void *ctx, const struct share_question *ask,
                      const struct share_answer *answer) {
    struct node *node = ctx;
    struct shared *shared = malloc(sizeof(*shared));
    if (shared == NULL) {
        return;
    }
    *shared = (struct shared){ node->env.workers[ask->worker_idx].peer, ask->id, *answer };
    if (!node_post_run(&node->env.post, ask->worker_idx, take_shared, shared)) {
        free(shared);
    }
}

static uint64_t version_id_cb(void *ctx) {
    const struct node *node = ctx;
    return rotator_version_id(rotator_of(&node->env));
}

/* ---- On the cluster's thread ---- */

static void cluster_reason_cb(void *ctx, const char *reason) {
    struct node *node = ctx;
    node_set_readiness(&node->env, READINESS_CHECK_REPLICA, reason);
}

static void report_cb(void *ctx, const struct cluster_report *report) {
    const struct node *node = ctx;
    rotator_take_report(rotator_of(&node->env), report);
}

/* ---- On the thread that checks attestation documents ---- */

static void request_cb(void *ctx, const struct attest_request *request) {
    const struct feature_env *env = ctx;
    cluster_request_attestation(env->cluster, attest_members_of(env), request);
}

static void reconnect_cb(void *ctx, const struct auth_instance *member) {
    const struct feature_env *env = ctx;
    cluster_reconnect(env->cluster, member);
}

/* ---- On the controlling thread ---- */

static bool take_wallet(struct node *node, const struct wallet *wallet) {
    char text[WALLET_TEXT_BYTES];
    if (wallet_equal(&node->env.wallet, wallet)) {
        return false;
    }
    node->env.wallet = *wallet;
    (void)state_store_lock(node->kv);
    replica_set_wallet(node->replica, wallet);
    state_store_unlock(node->kv, false);
    node->members_at_ms = 0; /* The member list must be filtered again for the new wallet. */
    /* Event identity.wallet: The node's wallet. */
    LOG(INFO, "identity.wallet", "wallet=%s", wallet_format(wallet, text));
    return true;
}

static bool take_url(struct node *node, const char *url) {
    char target[URL_TARGET_BYTES];
    char host[CONFIG_URL_BYTES];
    if (url_target(url, target).err != E_OK) {
        return false; /* None yet. */
    }
    config_url_host(target, host);
    if (strcmp(node->host, host) == 0) {
        return false;
    }
    memcpy(node->host, host, sizeof(node->host));
    /* Event identity.url: The node's registered URL. */
    LOG(INFO, "identity.url", "url=%s", url);
    return true;
}

/* The TLS credential names both the wallet and the host. */
static void named_cb(uv_async_t *async) {
    struct node *node = async->data;
    char url[sizeof(node->named_url)];
    (void)pthread_mutex_lock(&node->chain_mutex);
    const struct wallet wallet = node->named_wallet;
    memcpy(url, node->named_url, sizeof(url));
    (void)pthread_mutex_unlock(&node->chain_mutex);
    bool is_renamed = !wallet_is_zero(&node->env.wallet);
    bool is_other_wallet = take_wallet(node, &wallet);
    bool is_other_host = take_url(node, url);
    if (is_other_wallet || is_other_host) {
        node_tls_renew(node);
    }
    if (is_other_wallet && is_renamed) {
        legacy_reconnect(node);
    }
}

void node_on_chain_init(struct node *node) {
    (void)snprintf(node->host, sizeof(node->host), "%s", node->env.cfg->host);
    memcpy(node->renewed_host, node->host, sizeof(node->renewed_host));
    const struct odyn_cfg odyn = { .base_url = node->env.cfg->config->odyn_url };
    odyn_lease_init(&node->signer_odyn, &odyn);
    ASSERT(pthread_mutex_init(&node->chain_mutex, NULL) == 0);
    ASSERT(pthread_cond_init(&node->chain_changed, NULL) == 0);
    if (node->env.cfg->is_on_chain) {
        node_set_readiness(&node->env, READINESS_CHECK_BOOTSTRAP, "the node is becoming ready");
        node_set_readiness(&node->env, READINESS_CHECK_REPLICA,
                           "the other members' data has not been fetched yet");
        node_set_readiness(&node->env, READINESS_CHECK_IDENTITY,
                           "the TLS credential has not been created yet");
    }
}

RC node_on_chain_prepare(struct node *node) {
    const struct node_config *config = node->env.cfg->config;
    const struct cluster_cfg cluster = {
        .shared = &node->env.shared,
        .admission = admission_of(&node->env),
        .proxy = &config->proxy,
        .odyn_url = config->odyn_url,
        .own_url = config->node_url,
        .sync_interval_ms = config->data_sync_interval_s * 1000,
        .members_ttl_ms = config->peer_cache_ttl_s * 1000,
        .fetch_timeout_ms = 2 * (uint32_t)config->helios_rpc_timeout_ms + FETCH_MARGIN_MS,
        .checks_liveness = true,
        .reason_cb = cluster_reason_cb,
        .report_cb = report_cb,
        .ctx = node,
    };
    TRY(cluster_init(&node->env.cluster, &cluster));
    TRY(attest_connect(&node->env, request_cb, reconnect_cb));
    const struct share_cfg share = {
        .attest_members = attest_members_of(&node->env),
        .chain = node->env.cfg->chain,
        .odyn_url = config->odyn_url,
        .keys = node->keys,
        .version_id = version_id_cb,
        .admission = admission_of(&node->env),
        .answer = answer_cb,
        .ctx = node,
    };
    return share_init(&node->share, &share, node->env.why);
}

RC node_on_chain_start(struct node *node) {
    ENSURE(uv_async_init(&node->env.loop, &node->named, named_cb) == 0, NOMEM);
    node->named.data = node;
    struct driver_cfg cfg = {
        .config = node->env.cfg->config,
        .chain = node->env.cfg->chain,
        .registry = node->env.registry,
        .keys = node->keys,
        .owner = node->env.shared.owner,
        .recovery = recovery_of(&node->env),
        .rotator = rotator_of(&node->env),
        .status = node->env.status,
        .reason_cb = reason_cb,
        .wallet_cb = wallet_cb,
        .url_cb = url_cb,
        .adopt_cb = adopt_cb,
        .kept_cb = kept_cb,
        .stepped_cb = stepped_cb,
        .ctx = node,
    };
    char http[CONFIG_ADDRESS_TEXT_BYTES];
    struct config_address address = node->env.cfg->config->http_listen;
    address.port = rpc_server_plain_port(node->env.server);
    /* Event node.start: The node starts. */
    LOG(INFO, "node.start", "version=%s http=%s build=%s", node->env.cfg->version,
        config_address_text(&address, http), config_build_name());
    TRY(legacy_start(node, &cfg.peers));
    return driver_init(&node->driver, &cfg, node->env.why);
}

void node_on_chain_stop(struct node *node) {
    odyn_lease_cancel(&node->signer_odyn);
    if (node->env.cfg->is_on_chain) {
        atomic_store(node->env.cfg->chain_stop, true);
    }
    if (node->env.cluster != NULL) {
        cluster_cancel(node->env.cluster);
    }
    legacy_cancel(node);
    features_stop(&node->env);
    driver_close(&node->driver);
    legacy_join(node);
}

void node_on_chain_free(struct node *node) {
    share_close(&node->share);
    cluster_close(&node->env.cluster);
}

void node_on_chain_close(struct node *node) {
    odyn_lease_close(&node->signer_odyn);
    (void)pthread_cond_destroy(&node->chain_changed);
    (void)pthread_mutex_destroy(&node->chain_mutex);
}

/* ---- Running on chain ---- */

/* The registry service never waits longer than the chain's default. */
static uint32_t refresh_ms_of(const struct node_config *config) {
    const uint64_t refresh_ms = config->registry_refresh_s * 1000;
    return refresh_ms < CHAIN_REFRESH_MS ? (uint32_t)refresh_ms : CHAIN_REFRESH_MS;
}

static RC open_sources(const struct node_config *config, atomic_bool *stop, struct sources **out,
                       struct status *why) {
    const struct registry_chain_cfg chain = config_chain(config, stop);
    const uint64_t refresh_ms = config->registry_refresh_s * 1000;
    const uint64_t tick_ms = config->tick_s * 1000;
    const uint64_t tick_ms_max = config->registry_cache_ttl_s * 1000 / 2; /* As in bootstrap_cfg. */
    struct sources_cfg cfg = {
        .list = &config->sources,
        .ca_pem = config->source_cas,
        .chain_id = config->chain_id,
        .head = { chain.head_stall_ms, chain.head_skew_ms, CHAIN_REORG_MS },
        /* While the chain catches up, a head is dated by the previous refresh, or the one before. */
        .halt = { config->halt_s * 1000, chain.head_stall_ms + 2 * refresh_ms },
        .timers = { refresh_ms_of(config), tick_ms < tick_ms_max ? tick_ms : tick_ms_max },
        .fault_hold_ms = 3 * refresh_ms,
        .answer_bytes_max = CHAIN_RPC_ANSWER_BYTES,
        .custom_errors = abi_contract_errors,
        .stop = stop,
    };
    for (size_t i = 0; i < config->sources.count; i++) {
        struct net_target target = { .port = config->sources.at[i].port };
        (void)snprintf(target.host, sizeof(target.host), "%.*s", (int)sizeof(target.host) - 1,
                       config->sources.at[i].host);
        net_proxy_for_http(&config->proxy, &target, &cfg.proxies[i]);
    }
    const struct rc rc = config->sources.count == 0 ? OK : sources_init(out, &cfg, why);
    secret_wipe(cfg.proxies, sizeof(cfg.proxies));
    return rc;
}

RC node_run_on_chain(const struct node_args *args, const struct node_config *config,
                     struct status *why) {
    struct registry *source = NULL;
    atomic_bool chain_stop = false;
    AUTO(sources_close) struct sources *sources = NULL;
    AUTO(chain_stops_close) struct chain_stops *stops = NULL;
    TRY(privileges_drop(config, false, why));
    TRY(open_sources(config, &chain_stop, &sources, why));
    TRY(chain_stops_init(&stops));
    struct registry_chain_cfg chain = config_chain(config, &chain_stop);
    chain.sources = sources;
    chain.stops = stops;
    chain.refresh_ms = refresh_ms_of(config);
    TRY(registry_chain_init(&source, &chain, why));
    char host[CONFIG_URL_BYTES];
    config_url_host(config->node_url, host);
    const struct node_cfg cfg = {
        .config = config,
        .version = args->version,
        .host = host[0] != '\0' ? host : config->rpc_listen.host,
        .is_on_chain = true,
        .chain = chain,
        .chain_stop = &chain_stop,
    };
    return node_run(&cfg, &source, why);
}
