/* SPDX-License-Identifier: Apache-2.0 */
/* Runs node_run, and replaces what connects the node to the outside (world.h). */
#include "methods/world.h"

#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "app/internal.h"
#include "app/legacy.h"
#include "auth/limiter.h"
#include "auth/view.h"
#include "base/clock.h"
#include "base/log.h"
#include "cluster/answer_internal.h"
#include "crypto/mbed.h"
#include "fuzz.h"
#include "methods/threads.h"
#include "state/moment.h"
#include "state/owner.h"

#define START_AT_MS 1000000u
#define START_TURN_COUNT_MAX 20
#define LOOP_TURN_COUNT 2
#define TABLE_COUNT 16u

struct identity_keyfile world_keys[WORLD_PARTY_COUNT];
const uint8_t world_custodians[WORLD_CUSTODIAN_COUNT][AGE_KEY_BYTES] = { { 8 }, { 16 }, { 24 } };

/* What all nodes share, because it is slow to make. */
static struct node_config config;
static struct auth_instance instances[WORLD_OWNER];
static struct tls_config *tls_config;
static struct tls *tls_session;

static struct world {
    struct node_cfg cfg;
    struct node *node;
    bool is_in_enclave;
    struct span script;
    void (*serving_cb)(struct feature_env *env, struct span script);
    uint64_t elapsed_ms;
    size_t peer_count;
    uint64_t fetch_id; /* The FetchMasterSecret that awaits its result, or 0. */
} world;

/* ---- Time ---- */

/* This replaces libc's function, because libuv must have the same time. libFuzzer needs the real wall clock. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): libc's names are reserved. */
__attribute__((visibility("default"))) int clock_gettime(clockid_t id, struct timespec *out) {
    if (id != CLOCK_MONOTONIC && id != CLOCK_MONOTONIC_COARSE) {
        return (int)syscall(SYS_clock_gettime, id, out);
    }
    const uint64_t now_ms = START_AT_MS + world.elapsed_ms;
    *out = (struct timespec){ (time_t)(now_ms / 1000), (long)(now_ms % 1000) * 1000000 };
    return 0;
}

FUZZ_WRAP(clock_unix_ms);
uint64_t wrap_clock_unix_ms(void) {
    return WORLD_START_UNIX_MS + world.elapsed_ms;
}

/* Does the part of the cluster thread's work that needs no connection. */
static void step_cluster(void) {
    const struct replica_member self = { .wallet = world_keys[WORLD_NODE].wallet, .url = "" };
    const struct replica_member peer = { .wallet = world_keys[WORLD_PEER].wallet, .url = "peer" };
    struct consensus_env env = { .replica = world.node->replica };
    struct consensus_progress progress;
    struct replica_todo todo;
    env.store = state_lock_now(&world.node->env.shared, &env.now);
    ASSERT(replica_set_members(env.replica, &self, &peer, world.peer_count, &env.now).err == E_OK);
    replica_next(env.replica, env.store, &env.now, &todo);
    consensus_step(world.node->consensus, &env, &progress);
    state_store_unlock(world.node->kv, progress.has_changed);
}

void world_turn(uint64_t elapsed_ms) {
    static const struct share_answer secret = { .sealed_len = SHARE_BYTES_MAX };
    struct feature_env *env = &world.node->env;
    world.elapsed_ms += elapsed_ms;
    inline_threads_run();
    if (world.is_in_enclave) {
        step_cluster();
    }
    peer_service_shared(env->workers[0].peer, world.fetch_id, &secret);
    world.fetch_id = 0;
    (void)uv_run(&env->loop, UV_RUN_NOWAIT);
    for (int i = 0; i < LOOP_TURN_COUNT; i++) {
        (void)uv_run(env->workers[0].loop, UV_RUN_NOWAIT);
    }
}

/* ---- No ports, signals or worker threads ---- */

FUZZ_WRAP(signals_watch);
RC wrap_signals_watch(struct signals *signals, uv_loop_t *loop,
                      void (*end_cb)(void *ctx, int signum, bool is_again), void *ctx) {
    (void)signals, (void)loop, (void)end_cb;
    world.node = ctx;
    return OK;
}

FUZZ_WRAP(signals_leave);
void wrap_signals_leave(void) {
}

FUZZ_WRAP(rpc_server_start);
RC wrap_rpc_server_start(struct rpc_server *server) {
    (void)server;
    return OK;
}

FUZZ_WRAP(rpc_server_listen);
RC wrap_rpc_server_listen(struct rpc_server *server, struct status *why) {
    (void)server, (void)why;
    return OK;
}

FUZZ_WRAP(rpc_server_listen_plain);
RC wrap_rpc_server_listen_plain(struct rpc_server *server, struct status *why) {
    (void)server, (void)why;
    return OK;
}

FUZZ_WRAP(legacy_serve);
RC wrap_legacy_serve(struct node *node) {
    (void)node;
    return OK;
}

FUZZ_WRAP(legacy_stop_serving);
void wrap_legacy_stop_serving(struct node *node) {
    (void)node;
}

FUZZ_WRAP(node_tls_make);
RC wrap_node_tls_make(struct node *node, struct tls_config **out, struct status *why) {
    if (tls_config == NULL) {
        TRY(real_node_tls_make(node, &tls_config, why));
        TRY(tls_server_init(&tls_session, tls_config));
    }
    fuzz_random_reset(2); /* The first node has drawn more than the others. */
    *out = tls_config_ref(tls_config);
    return OK;
}

FUZZ_WRAP(rpc_call_tls);
const struct tls *wrap_rpc_call_tls(const struct rpc_call *call) {
    (void)call;
    return tls_session;
}

/* ---- Small tables. Allocating the real ones would take most of an input's time. ---- */

FUZZ_WRAP(registry_service_init);
RC wrap_registry_service_init(struct registry_service **out, struct registry **source,
                              const struct registry_service_cfg *cfg) {
    struct registry_service_cfg small = *cfg;
    small.refresh_count_max = small.unknown_count_max = small.unknown_http_count_max = TABLE_COUNT;
    return real_registry_service_init(out, source, &small);
}

FUZZ_WRAP(auth_view_init);
RC wrap_auth_view_init(struct auth_view **out, const struct auth_view_cfg *cfg) {
    struct auth_view_cfg small = *cfg;
    small.entry_count_max = small.miss_count_max = small.pending_count_max = TABLE_COUNT;
    return real_auth_view_init(out, &small);
}

FUZZ_WRAP(auth_limiter_init);
RC wrap_auth_limiter_init(struct auth_limiter **out, const struct auth_limiter_cfg *cfg) {
    struct auth_limiter_cfg small = *cfg;
    small.wallet_count_max = TABLE_COUNT;
    return real_auth_limiter_init(out, &small);
}

FUZZ_WRAP(keys_apps_fit);
uint32_t wrap_keys_apps_fit(size_t bytes, uint32_t count_max) {
    (void)count_max;
    return real_keys_apps_fit(bytes, TABLE_COUNT);
}

/* ---- The registry ---- */

static RC read_cb(struct registry *registry, const struct registry_reading *reading,
                  struct status *why) {
    (void)registry, (void)why;
    static const struct auth_instance *const members[] = { &instances[WORLD_NODE],
                                                           &instances[WORLD_PEER] };
    for (size_t i = 0; i < reading->question_count; i++) {
        struct registry_question *question = reading->questions[i];
        question->rc = OK;
        question->facts = (struct auth_facts){ .as_of_mono_ms = clock_mono_ms() };
        for (size_t k = 0; k < WORLD_OWNER; k++) {
            if (wallet_equal(&question->wallet, &instances[k].wallet)) {
                question->facts.found = true;
                question->facts.instance = instances[k];
            }
        }
    }
    if (reading->listing != NULL) {
        *reading->listing = (struct registry_listing){ .as_of_mono_ms = clock_mono_ms(),
                                                       .at = members,
                                                       .count = 2 };
    }
    return OK;
}

static RC read_app_cb(struct registry *registry, uint64_t app_id, struct registry_app *out,
                      struct status *why) {
    (void)registry, (void)why;
    *out = (struct registry_app){ .is_found = app_id == WORLD_APP_ID || app_id == WORLD_APP_ID + 1,
                                  .owner.wallet = world_keys[WORLD_OWNER].wallet };
    return OK;
}

static void close_cb(struct registry *registry) {
    (void)registry;
}

/* ---- The enclave and the other member ---- */

FUZZ_WRAP(odyn_attest);
RC wrap_odyn_attest(struct odyn *odyn, struct span nonce, struct writer *out, struct status *why) {
    (void)odyn, (void)why;
    TRY(write_span(out, SPAN_LIT("document")));
    return write_span(out, nonce);
}

FUZZ_WRAP(attest_members_own);
void wrap_attest_members_own(struct attest_members *members, struct attest_result *out) {
    (void)members;
    *out = (struct attest_result){ .state = ATTEST_VERIFIED, .measurement = { 1 } };
}

FUZZ_WRAP(attest_members_find);
void wrap_attest_members_find(struct attest_members *members, const struct wallet *wallet,
                              struct attest_result *out) {
    (void)wallet;
    wrap_attest_members_own(members, out);
}

FUZZ_WRAP(attest_members_hear);
void wrap_attest_members_hear(struct attest_members *members, const struct wallet *wallet) {
    (void)members, (void)wallet;
}

static void ask_members_cb(void *env) {
    (void)env;
}

static bool share_cb(void *ctx, const struct share_question *ask) {
    (void)ctx;
    world.fetch_id = ask->id;
    return true;
}

/* Only a replica on chain has a voter set. */
FUZZ_WRAP(node_make_data);
RC wrap_node_make_data(struct node *node) {
    world.cfg.is_on_chain = world.is_in_enclave;
    const struct rc rc = real_node_make_data(node);
    world.cfg.is_on_chain = false;
    return rc;
}

/* The features start as on chain. The rest starts as a development node, which has its master secret at once. */
FUZZ_WRAP(features_init);
RC wrap_features_init(struct feature_env *env) {
    const struct state_owner_read owner = { .signer.wallet = world_keys[WORLD_OWNER].wallet,
                                            .until_ms = UINT64_MAX };
    state_owner_set(env->shared.owner, &owner);
    if (!world.is_in_enclave) {
        return real_features_init(env);
    }
    env->ask_members = ask_members_cb;
    env->shared.is_on_chain = true;
    world.cfg.is_on_chain = true;
    TRY(real_features_init(env));
    world.cfg.is_on_chain = false;
    struct node_attestation *attestation = feature_state(env, &feature_attestation);
    TRY(attest_issuer_init(&attestation->issuer, config.odyn_url, env->why));
    attest_issuer_renew(attestation->issuer);
    return attest_tickets_init(&attestation->tickets, env);
}

/* ---- Events ---- */

void world_add_peer(void) {
    world.peer_count = 1;
    step_cluster();
}

void world_await_restore(void) {
    static const uint8_t id[REPLICA_HOLD_BYTES] = { 1 };
    (void)state_store_lock(world.node->kv);
    replica_set_hold(world.node->replica, world.node->env.shared.secret_hash, id);
    state_store_unlock(world.node->kv, false);
}

void world_await_shares(void) {
    static struct registry_members none;
    static struct cluster_survey survey;
    const struct feature_env *env = &world.node->env;
    const struct recovery_round round = {
        .members = &none, .survey = &survey, .self = env->wallet, .self_id = 1
    };
    struct status why;
    memcpy(survey.wanted.bytes, env->shared.secret_hash, KEYS_HASH_BYTES);
    ASSERT(recovery_wait(recovery_of(env), &round, &why));
}

/* ---- Lifecycle ---- */

/* This is the last step of a node's start. */
FUZZ_WRAP(features_start);
RC wrap_features_start(struct feature_env *env) {
    struct registry_app app = { 0 };
    struct status why;
    TRY(real_features_start(env));
    env->workers[0].peer->cfg.share = share_cb;
    /* The first lookup of an app only starts the read. */
    ASSERT(registry_service_app(env->registry, WORLD_APP_ID, &app, &why).err != E_OK);
    for (int i = 0; world.node->phase != NODE_SERVING; i++) {
        ASSERT(i < START_TURN_COUNT_MAX);
        world_turn(20);
    }
    (void)uv_timer_stop(&world.node->renew_timer); /* A renewal would use libuv's threads. */
    world.serving_cb(env, world.script);
    uv_stop(&env->loop);
    return OK;
}

static const char *setting_cb(void *ctx, const char *name) {
    (void)ctx;
    static const char *const settings[][2] = {
        { "NODE_WORKERS", "1" },
        { "NODE_CONNECTIONS_MAX", "16" },
        /* A short script can exceed these. */
        { "MAX_VALUE_SIZE", "65536" },
        { "MAX_APP_STORAGE", "200000" },
        /* The root of the document in corpus/methods/attest. */
        { "ATTESTATION_ROOT_SHA256",
          "395bb9f93c3a47da0ac44e1dec5f58b2590535c2bfa68fd15dc3416ad09f8e78" },
    };
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        if (strcmp(name, settings[i][0]) == 0) {
            return settings[i][1];
        }
    }
    return NULL;
}

static RC prepare(void) {
    static char errors[CONFIG_ERRORS_BYTES];
    log_set_level(getenv("NOVA_FUZZ_TRACE") != NULL ? LOG_INFO : LOG_ERROR);
    TRY(mbed_init());
    TRY(config_load(&config, 0, setting_cb, NULL, errors));
    config.custodians = (struct custodians){ .needed = 2, .count = WORLD_CUSTODIAN_COUNT };
    for (size_t i = 0; i < WORLD_CUSTODIAN_COUNT; i++) {
        TRY(age_identity_recipient(world_custodians[i], &config.custodians.at[i].recipient));
    }
    for (size_t i = 0; i < WORLD_PARTY_COUNT; i++) {
        const uint8_t key[ETH_KEY_BYTES] = { 1, (uint8_t)i };
        TRY(identity_keyfile_from_key(&world_keys[i], key));
    }
    for (size_t i = 0; i < WORLD_OWNER; i++) {
        instances[i] = (struct auth_instance){
            .id = i + 1,
            .app_id = i < WORLD_APP ? config.kms_app_id : WORLD_APP_ID + i - WORLD_APP,
            .version_id = 1,
            .wallet = world_keys[i].wallet,
            .zk_verified = true,
        };
    }
    return OK;
}

static RC generation_cb(void *ctx, const struct generation_entry *entry,
                        const uint8_t secret[static GENERATION_SECRET_BYTES], struct status *why) {
    (void)ctx, (void)entry, (void)secret, (void)why;
    return OK;
}

void world_run(bool is_in_enclave, struct span script,
               void (*serving_cb)(struct feature_env *env, struct span script)) {
    static const struct registry_ops ops = { .read = read_cb,
                                             .close = close_cb,
                                             .read_app = read_app_cb };
    static struct secret master;
    ASSERT(config.workers != 0 || prepare().err == E_OK);
    ASSERT(secret_init(&master, KDF_MASTER_BYTES).err == E_OK);
    memset(master.ptr, 'm', master.len);
    config.custodians.requires_approval = is_in_enclave;
    world = (struct world){ .cfg = { .config = &config,
                                     .version = "fuzz",
                                     .host = "node.invalid",
                                     .signer = identity_keyfile_signer(&world_keys[WORLD_NODE]),
                                     .master_secret = &master,
                                     .generation_cb = generation_cb },
                            .is_in_enclave = is_in_enclave,
                            .script = script,
                            .serving_cb = serving_cb };
    struct registry registry = { .ops = &ops,
                                 .kms_app_id = config.kms_app_id,
                                 .refresh_ms = 10000 };
    struct registry *source = &registry;
    struct status why = { 0 };
    fuzz_random_reset(1);
    inline_threads_enable(true);
    const struct rc rc = node_run(&world.cfg, &source, &why);
    inline_threads_enable(false);
    if (rc.err != E_OK) {
        panic(rc.file, rc.line, why.text);
    }
    world.node = NULL;
}
