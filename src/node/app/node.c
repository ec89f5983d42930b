/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the modules of a node, runs the controlling thread's event loop, drains on a signal,
 * and shuts everything down in order. */
#include "app/node.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "app/internal.h"
#include "app/legacy.h"
#include "base/clock.h"
#include "base/lock_limit.h"
#include "base/log.h"
#include "crypto/mbed.h"
#include "crypto/random.h"
#include "registry/deployment.h"
#include "state/moment.h"
#include "state/owner.h"

#define REGISTRY_QUEUE_COUNT_MAX 8192u
#define REGISTRY_FAILURE_HOLD_MS 1000u
/* How long a stopping node waits for the others to fetch its writes; at most half of
 * DRAIN_TIMEOUT_SECONDS. */
#define HAND_OVER_MS_MAX 5000u
#define HAND_OVER_LOOK_MS 20u

/* ---- Creating the modules ---- */

/* A development node is the only member, so it has all data from the start. */
static RC be_alone(struct node *node) {
    struct replica_now now;
    const struct replica_member self = { .wallet = node->env.wallet,
                                         .url = node->env.cfg->config->node_url };
    (void)state_lock_now(&node->env.shared, &now);
    replica_set_secret(node->replica, node->env.shared.secret_hash, true);
    struct rc rc = replica_set_members(node->replica, &self, NULL, 0, &now);
    state_store_unlock(node->kv, false);
    return rc;
}

static RC make_status(struct node *node) {
    const struct node_config *config = node->env.cfg->config;
    struct state_status_cfg cfg = {
        .readiness = &node->env.readiness,
        .kv = node->kv,
        .keys = node->keys,
        .sources = node->env.cfg->chain.sources,
        .version = node->env.cfg->version,
        .url = config->node_url,
        .wallet = node->env.wallet,
        .chain_id = config->chain_id,
        .kms_app_id = config->kms_app_id,
        .kms_registry = config->kms_registry,
        .app_registry = config->nova_app_registry,
        .kms_generations = config->kms_generations,
        .started_at_ms = node->env.started_at_ms,
        .clock = &node->clock,
        .tls_lifetime_s = config->tls_lifetime_s,
        .development = node->env.cfg->development,
        .requires_tee_key = config->requires_tee_key,
    };
    memcpy(cfg.master_hash, node->env.shared.secret_hash, sizeof(cfg.master_hash));
    return state_status_init(&node->env.status, &cfg);
}

static void ask_members_cb(void *ctx) {
    const struct feature_env *env = ctx;
    cluster_wake(env->cluster);
}

/* Takes ownership of *source on success. */
static RC make_registry(struct node *node, struct registry **source) {
    const struct node_config *config = node->env.cfg->config;
    uint32_t refresh_ms = (uint32_t)config->registry_refresh_s * 1000;
    if ((*source)->refresh_ms < refresh_ms) {
        refresh_ms = (*source)->refresh_ms;
    }
    node->registry_refresh_ms = refresh_ms;
    node->members = calloc(1, sizeof(*node->members));
    ENSURE(node->members != NULL, NOMEM);
    struct registry_service_cfg cfg = {
        .refresh_count_max = REGISTRY_QUEUE_COUNT_MAX,
        .unknown_count_max = REGISTRY_QUEUE_COUNT_MAX,
        .unknown_http_count_max = REGISTRY_QUEUE_COUNT_MAX,
        .refresh_ms = refresh_ms,
        .reuse_ms = refresh_ms / 4,
        .failure_hold_ms = REGISTRY_FAILURE_HOLD_MS,
        .members_ttl_ms = (uint32_t)config->peer_cache_ttl_s * 1000,
        .prefers_cb = admission_prefers_caller,
        .ctx = &node->env,
    };
    TRY(random_bytes(cfg.hash_key, sizeof(cfg.hash_key)));
    return registry_service_init(&node->env.registry, source, &cfg);
}

static RC make_parts(struct node *node, struct registry **source) {
    const struct node_config *config = node->env.cfg->config;
    TRY(mbed_init());
    TRY(keys_ring_init(&node->keys));
    if (!node->env.cfg->is_on_chain) {
        node->env.wallet = node->env.cfg->signer.wallet;
    }
    state_clock_init(&node->clock, config->clock_skew_max_ms, clock_mono_ms(), clock_unix_ms());
    TRY(node_make_data(node));
    node->env.shared = (struct state_shared){
        .kv = node->kv,
        .replica = node->replica,
        .consensus = node->consensus,
        .is_stopping = &node->is_stopping,
        .readiness = &node->env.readiness,
        .keys = node->keys,
        .clock = &node->clock,
        .kms_app_id = config->kms_app_id,
        .chain_id = config->chain_id,
        .is_on_chain = node->env.cfg->is_on_chain,
        .sources = node->env.cfg->chain.sources,
        .kms_registry = config->kms_registry,
        .kms_generations = config->kms_generations,
        .app_registry = config->nova_app_registry,
        .is_on_app_registry =
            deployment_is_paired(&config->nova_app_registry, &config->kms_registry),
        .value_bytes_max = config->value_bytes_max,
        .served = &config->served,
        .rate_limit_per_minute = config->rate_limit_per_minute,
        .read_wait_ms = config->read_wait_ms,
        .durability_stats = &node->durability_stats,
    };
    TRY(state_owner_init(&node->env.shared.owner));
    if (!node->env.cfg->is_on_chain) {
        /* A development node has no KMSRegistry, so its own wallet acts as the owner. */
        const struct state_owner_read owner = { .signer.wallet = node->env.wallet,
                                                .until_ms = UINT64_MAX };
        state_owner_set(node->env.shared.owner, &owner);
        keys_ring_add(node->keys, node->env.cfg->master_secret->ptr, node->env.shared.secret_hash);
        secret_close(node->env.cfg->master_secret);
    }
    TRY(make_status(node));
    node->env.ask_members = node->env.cfg->is_on_chain ? ask_members_cb : NULL;
    TRY(features_init(&node->env));
    TRY(node->env.cfg->is_on_chain ? node_on_chain_prepare(node) : be_alone(node));
    TRY(legacy_init(node));
    return make_registry(node, source);
}

/* ---- The server ---- */

static bool share_cb(void *ctx, const struct share_question *ask) {
    const struct node *node = ctx;
    return share_ask(node->share, ask);
}

static void pulled_cb(void *ctx) {
    const struct node *node = ctx;
    cluster_note_pulled(node->env.cluster);
}

static bool is_genuine_cb(void *ctx, const struct store_remote *record, struct arena *arena) {
    return dispatch_runner_is_genuine(ctx, record, arena);
}

static RC make_peer_service(struct node *node, uint32_t worker_idx, uv_loop_t *loop) {
    bool is_on_chain = node->env.cfg->is_on_chain;
    const struct peer_service_cfg cfg = {
        .shared = &node->env.shared,
        .worker = { loop, node_post_run, &node->env.post, worker_idx },
        .limits = peer_limits_of(state_store_cfg(node->kv), PEER_PAGE_BYTES_MAX),
        .vote_check = { state_store_cfg(node->kv)->ciphertext_bytes_max, is_genuine_cb,
                        node->env.workers[worker_idx].kms },
        .admission = admission_of(&node->env),
        .status = node->env.status,
        .page_bytes_max = PEER_PAGE_BYTES_MAX,
        .needs_tls13 = config_build_needs_tls13(),
        .share = is_on_chain ? share_cb : NULL,
        .heard = is_on_chain ? pulled_cb : NULL,
        .ctx = node,
    };
    return peer_service_init(&node->env.workers[worker_idx].peer, &cfg);
}

/* Sizes the workers' key caches to at most half of the memory that can still be locked. Named
 * keys take two fifths of that. */
static void fit_keys(struct node *node) {
    size_t left_bytes = lock_limit_left_bytes();
    size_t share_bytes = left_bytes / 2 / ((size_t)node->env.cfg->config->workers + 1);
    node->key_count = keys_apps_fit(share_bytes * 3 / 5, DISPATCH_KEYS_PER_WORKER);
    if (node->key_count < DISPATCH_KEYS_PER_WORKER) {
        /* Event node.memory: `ulimit -l` allows fewer cached keys. */
        LOG(WARN, "node.memory",
            "locked_kib=%zu keys_per_worker=%" PRIu32
            " of=%u reason=\"the locked-memory limit is too low (ulimit -l)\"",
            left_bytes / 1024, node->key_count, DISPATCH_KEYS_PER_WORKER);
    }
}

static RC make_worker(struct node *node, uint32_t worker_idx, uv_loop_t *loop) {
    const struct node_config *config = node->env.cfg->config;
    struct node_worker *worker = &node->workers[worker_idx];
    const bool is_plain = worker_idx == config->workers; /* The plain port's comes last. */
    const struct dispatch_runner_cfg kms = {
        .key_count = node->key_count,
        .env = &node->env,
        .shared = &node->env.shared,
        .worker = { loop, node_post_run, &node->env.post, worker_idx },
        .takes_old_paths = is_plain,
        .ask_members = node->env.ask_members,
        .ctx = &node->env,
    };
    const struct authority_cfg authority = {
        .loop = loop,
        .worker_idx = worker_idx,
        .post = &node->env.post,
        .registry = node->env.registry,
        .status = node->env.status,
        .audit = node->env.shared.audit,
        .unknown_urgency = is_plain ? REGISTRY_UNKNOWN_HTTP : REGISTRY_UNKNOWN,
        .readiness = &node->env.readiness,
        .kms_app_id = config->kms_app_id,
        .served = &config->served,
        .rate_limit_per_minute = (uint32_t)config->rate_limit_per_minute,
        .refresh_ms = node->registry_refresh_ms,
        .ttl_ms = (uint32_t)config->registry_cache_ttl_s * 1000,
        .conn_count_max = (uint32_t)config->connections_max,
    };
    node->env.worker_count = worker_idx + 1;
    node->env.workers[worker_idx].loop = loop;
    TRY(dispatch_runner_init(&node->env.workers[worker_idx].kms, &kms));
    TRY(make_peer_service(node, worker_idx, loop));
    return authority_init(&worker->authority, &authority);
}

static RC worker_init_cb(void *ctx, uint32_t worker_idx, uv_loop_t *loop,
                         struct rpc_worker_cfg *out) {
    struct node *node = ctx;
    ASSERT(worker_idx < RPC_WORKER_IDX_COUNT);
    TRY(make_worker(node, worker_idx, loop));
    const struct node_worker *worker = &node->workers[worker_idx];
    node_serve_methods(node, worker_idx, out);
    out->authority = authority_ops(worker->authority);
    out->http = http_stream(&node->env.site);
    return OK;
}

static void auth_stats_cb(void *ctx, struct auth_view_stats *out) {
    struct node *node = ctx;
    *out = (struct auth_view_stats){ 0 };
    for (uint32_t i = 0; i < node->env.worker_count; i++) {
        authority_stats(node->workers[i].authority, out);
    }
}

static void secret_stats_cb(void *ctx, struct http_secret_stats *out) {
    struct node *node = ctx;
    struct share_stats given = { 0 };
    struct cluster_stats fetched = { 0 };
    if (node->env.cfg->is_on_chain) {
        share_stats(node->share, &given);
        cluster_stats(node->env.cluster, &fetched);
    }
    *out = (struct http_secret_stats){ .given_count = given.given_count,
                                       .refused_count = given.refused_count,
                                       .give_failed_count = given.failed_count,
                                       .fetched_count = fetched.fetched_count,
                                       .fetch_failed_count = fetched.fetch_failed_count };
}

static RC make_server(struct node *node) {
    const struct node_config *config = node->env.cfg->config;
    AUTO(tls_config_close) struct tls_config *tls = NULL;
    if (!node->env.cfg->is_on_chain) {
        TRY(node_tls_make(node, &tls, node->env.why));
    }
    const struct rpc_server_cfg cfg = {
        .host = config->rpc_listen.host,
        .port = config->rpc_listen.port,
        .tls = tls,
        .plain_host = config->http_listen.host,
        .plain_port = config->http_listen.port,
        .identity_skew_ms = config->clock_skew_max_ms,
        .worker_count = (uint32_t)config->workers,
        .conn_count_max = (uint32_t)config->connections_max,
        .worker_init = worker_init_cb,
        .ctx = node,
    };
    http_node_routes(&node->http, &node->env.site);
    fit_keys(node);
    TRY(rpc_server_init(&node->env.server, &cfg));
    uint32_t conn_count_max = rpc_server_conn_count_max(node->env.server);
    if (conn_count_max < cfg.conn_count_max) {
        /* Event node.connections: `ulimit -n` allows fewer connections than configured. */
        LOG(WARN, "node.connections",
            "max=%" PRIu32 " NODE_CONNECTIONS_MAX=%" PRIu32
            " reason=\"the file descriptor limit is too low (ulimit -n)\"",
            conn_count_max, cfg.conn_count_max);
    }
    node->http = (struct http_node){ .status = node->env.status,
                                     .shared = &node->env.shared,
                                     .secret_stats = secret_stats_cb,
                                     .server = node->env.server,
                                     .registry = node->env.registry,
                                     .recovery = recovery_of(&node->env),
                                     .rotator = rotator_of(&node->env),
                                     .attest_members = attest_members_of(&node->env),
                                     .features = node->env.features,
                                     .feature_count = node->env.feature_count,
                                     .auth_stats = auth_stats_cb,
                                     .ctx = node,
                                     .now_ms = clock_mono_ms };
    http_recent_init(&node->http.status_page);
    node_post_set(&node->env.post, node->env.server);
    TRY(legacy_serve(node));
    TRY(rpc_server_start(node->env.server));
    node->env.has_running_workers = true;
    TRY(rpc_server_listen_plain(node->env.server, node->env.why));
    if (node->env.cfg->is_on_chain) {
        return OK; /* The TLS port opens once the wallet has signed the TLS key. */
    }
    TRY(rpc_server_listen(node->env.server, node->env.why));
    node_tls_watch(node, tls);
    return OK;
}

/* ---- The controlling loop ---- */

static void drained_cb(uv_async_t *async) {
    struct node *node = async->data;
    /* Event node.drained: The last connection has closed. */
    LOG(INFO, "node.drained", "uptime_ms=%" PRIu64, clock_mono_ms() - node->env.started_at_ms);
    uv_stop(&node->env.loop);
}

/* On one of the server's threads. */
static void drain_done_cb(void *ctx) {
    struct node *node = ctx;
    (void)uv_async_send(&node->drained);
}

static bool is_handed_over(const struct node *node) {
    struct replica_now now;
    struct status why;
    const struct store *store = state_lock_now(&node->env.shared, &now);
    bool is_drained =
        !replica_in_service(node->replica, &why) || replica_is_drained(node->replica, store, &now);
    state_store_unlock(node->kv, false);
    return is_drained;
}

/* The second phase of draining: closes all connections, including the members'. */
static void drain_server(struct node *node) {
    uint64_t timeout_ms = node->env.cfg->config->drain_timeout_s * 1000;
    uint64_t spent_ms = clock_mono_ms() - node->drain_at_ms;
    (void)uv_timer_stop(&node->drain_timer);
    atomic_store(&node->is_stopping, true);
    for (uint32_t i = 0; i < node->env.worker_count; i++) {
        peer_service_wake(node->env.workers[i].peer);
    }
    rpc_server_drain(node->env.server,
                     (uint32_t)(timeout_ms > spent_ms ? timeout_ms - spent_ms : 0), drain_done_cb,
                     node);
}

/* The first phase of draining: new client calls are refused, while the members fetch the writes
 * that only this node has. */
static void drain_cb(uv_timer_t *timer) {
    struct node *node = timer->data;
    uint64_t spent_ms = clock_mono_ms() - node->drain_at_ms;
    uint64_t timeout_ms = node->env.cfg->config->drain_timeout_s * 1000 / 2;
    bool is_over = spent_ms >= (timeout_ms < HAND_OVER_MS_MAX ? timeout_ms : HAND_OVER_MS_MAX);
    if (!is_over && !(features_flush(&node->env) && is_handed_over(node))) {
        return;
    }
    /* Event node.handed_over: Other members have the writes that only this node had. */
    LOG(INFO, "node.handed_over", "complete=%d spent_ms=%" PRIu64, (int)is_handed_over(node),
        spent_ms);
    drain_server(node);
}

static bool has_others(const struct node *node) {
    (void)state_store_lock(node->kv);
    bool has_others = replica_other_count(node->replica) > 0;
    state_store_unlock(node->kv, false);
    return has_others;
}

static void end_cb(void *ctx, int signum, bool is_again) {
    struct node *node = ctx;
    if (is_again) {
        /* Event node.signal: A signal has started the shutdown. */
        LOG(WARN, "node.signal", "signal=%d name=%s second: stopping at once", signum,
            signals_name(signum));
        _exit(128 + signum);
    }
    if (node->phase == NODE_DRAINING) {
        LOG_LIMITED(INFO, "node.signal", "signal=%d name=%s already draining", signum,
                    signals_name(signum));
        return;
    }
    node->phase = NODE_DRAINING;
    uint64_t timeout_ms = node->env.cfg->config->drain_timeout_s * 1000;
    LOG(INFO, "node.signal", "signal=%d name=%s draining timeout_ms=%" PRIu64, signum,
        signals_name(signum), timeout_ms);
    node_set_readiness(&node->env, READINESS_CHECK_STOPPING, "the node is stopping");
    node->drain_at_ms = clock_mono_ms();
    if (has_others(node)) {
        state_readiness_hand_over(&node->env.readiness);
        ASSERT(uv_timer_start(&node->drain_timer, drain_cb, HAND_OVER_LOOK_MS, HAND_OVER_LOOK_MS) ==
               0);
    } else {
        drain_server(node);
    }
}

static void init_timer(struct node *node, uv_timer_t *timer) {
    ASSERT(uv_timer_init(&node->env.loop, timer) == 0);
    timer->data = node;
}

static RC open_loop(struct node *node) {
    ENSURE(uv_loop_init(&node->env.loop) == 0, NOMEM);
    node->loop_is_open = true;
    init_timer(node, &node->watch_timer);
    init_timer(node, &node->collect_timer);
    init_timer(node, &node->renew_timer);
    init_timer(node, &node->drain_timer);
    ENSURE(uv_async_init(&node->env.loop, &node->drained, drained_cb) == 0, NOMEM);
    node->drained.data = node;
    return signals_watch(&node->signals, &node->env.loop, end_cb, node);
}

static RC begin_data(struct node *node) {
    const struct node_cfg *cfg = node->env.cfg;
    return cfg->data_begin_cb == NULL
               ? OK
               : cfg->data_begin_cb(cfg->ctx, &node->env.loop, &node->env.shared, node->env.why);
}

static RC start(struct node *node, struct registry **source) {
    TRY(open_loop(node));
    TRY(make_parts(node, source));
    TRY(begin_data(node));
    if (!node->env.cfg->is_on_chain) {
        rotator_use_root(rotator_of(&node->env), node->env.shared.secret_hash);
    }
    TRY(make_server(node));
    node_watch_start(node);
    node_collect_start(node);
    TRY(features_start(&node->env));
    return node->env.cfg->is_on_chain ? node_on_chain_start(node) : OK;
}

/* ---- Shutdown ---- */

static void close_handle_cb(uv_handle_t *handle, void *arg) {
    (void)arg;
    if (uv_is_closing(handle) == 0) {
        uv_close(handle, NULL);
    }
}

static void close_loop(struct node *node) {
    if (!node->loop_is_open) {
        return;
    }
    while (node->renewing) {
        (void)uv_run(&node->env.loop, UV_RUN_ONCE); /* The renewal uses the node: wait for it. */
    }
    uv_walk(&node->env.loop, close_handle_cb, NULL);
    (void)uv_run(&node->env.loop, UV_RUN_DEFAULT);
    signals_leave();
    ASSERT(uv_loop_close(&node->env.loop) == 0);
}

static void stop_worker(void *arg) {
    struct node_worker *worker = arg;
    const struct dispatch_table *table = &worker->table;
    dispatch_runner_stop(table->env->workers[table->worker_idx].kms);
    peer_service_stop(table->env->workers[table->worker_idx].peer);
    authority_stop(worker->authority);
}

static void close_server(struct node *node) {
    for (uint32_t i = 0; i < node->env.worker_count && node->env.server != NULL; i++) {
        (void)node_post_run(&node->env.post, i, stop_worker, &node->workers[i]);
    }
    legacy_stop_serving(node);
    node_post_set(&node->env.post, NULL);
    rpc_server_close(&node->env.server);
    registry_service_close(&node->env.registry);
    legacy_close(node);
    /* After the server, whose requests use the cluster's threads, and before the services, which
     * those threads notify. */
    node_on_chain_free(node);
    for (uint32_t i = 0; i < node->env.worker_count; i++) {
        dispatch_runner_close(&node->env.workers[i].kms);
        peer_service_close(&node->env.workers[i].peer);
        authority_close(&node->workers[i].authority);
    }
}

static void end_data(struct node *node) {
    const struct node_cfg *cfg = node->env.cfg;
    struct status why = { 0 };
    struct rc rc = cfg->data_end_cb == NULL ? OK : cfg->data_end_cb(cfg->ctx, &why);
    if (rc.err != E_OK && node->rc.err == E_OK) {
        node->rc = rc;
        *node->env.why = why;
    }
}

/* Returns the result of node_run. */
static struct rc close_node(struct node *node) {
    node->phase = NODE_STOPPED;
    node_on_chain_stop(node);
    close_loop(node);
    close_server(node);
    features_close(&node->env);
    end_data(node);
    http_recent_close(&node->http.status_page);
    state_status_close(&node->env.status);
    state_owner_close(&node->env.shared.owner);
    consensus_close(&node->consensus);
    replica_close(&node->replica);
    state_store_close(&node->kv);
    keys_ring_close(&node->keys);
    node_on_chain_close(node);
    free(node->members);
    state_readiness_close(&node->env.readiness);
    node_post_close(&node->env.post);
    struct rc rc = node->rc;
    free(node);
    return rc;
}

static void explain(struct rc rc, struct status *why) {
    bool is_limited = rc.err == E_NOMEM && lock_limit_left_bytes() != SIZE_MAX;
    status_set(why, STATUS_INTERNAL, "the node cannot start: %s%s (%s:%d)", lock_limit_explain(rc),
               is_limited ? "; a node needs 4 MiB" : "", rc.file, rc.line);
}

RC node_run(const struct node_cfg *cfg, struct registry **source, struct status *why) {
    why->code = STATUS_OK;
    struct node *node = calloc(1, sizeof(*node));
    ENSURE(node != NULL, NOMEM);
    node->env.cfg = cfg;
    node->env.why = why;
    node->env.started_at_ms = clock_mono_ms();
    state_readiness_init(&node->env.readiness);
    node_post_init(&node->env.post);
    node_on_chain_init(node);
    node->rc = start(node, source);
    registry_close(source); /* NULL, unless the registry's thread did not start. */
    if (node->rc.err == E_OK) {
        (void)uv_run(&node->env.loop, UV_RUN_DEFAULT);
    }
    struct rc rc = close_node(node);
    if (rc.err != E_OK && why->code == STATUS_OK) {
        explain(rc, why);
    }
    return rc;
}
