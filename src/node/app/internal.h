/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a running node, shared by this module's files. Private to this module. */
#pragma once

#include <stdatomic.h>

#include "app/features.h"
#include "app/node.h"
#include "app/signals.h"
#include "cluster/answer.h"
#include "cluster/cluster.h"
#include "cluster/share.h"
#include "dispatch/authority.h"
#include "dispatch/post.h"
#include "dispatch/run.h"
#include "dispatch/table.h"
#include "features/approval/feature.h"
#include "features/attestation/feature.h"
#include "features/recovery/feature.h"
#include "features/rotation/feature.h"
#include "http/stream.h"
#include "odyn/lease.h"
#include "pages/pages.h"
#include "rpc/server.h"
#include "startup/driver.h"

/* How one worker thread authorizes and dispatches its calls. */
struct node_worker {
    struct authority *authority;
    struct dispatch_table table;
};

enum node_phase { NODE_STARTING, NODE_SERVING, NODE_DRAINING, NODE_STOPPED };

struct node {
    struct feature_env env;
    struct rc rc; /* What node_run returns. */
    enum node_phase phase;

    struct keys_ring *keys;
    struct state_clock clock;
    atomic_bool is_step_dated; /* The clock has stepped, and the chain confirms the new time. */
    struct state_store *kv;
    struct consensus *consensus;
    struct replica *replica; /* Guarded by kv's lock. */
    atomic_bool is_stopping; /* For long polls. */
    struct state_durability_stats durability_stats;
    uint32_t registry_refresh_ms;
    atomic_uint_least64_t facts_at_ms; /* The older of the driver's two reads. Any thread. */
    unsigned degraded_mask;            /* As logged; bit n is enum degraded_cause n. */
    uint64_t registry_failed_at_ms;
    uint64_t registry_failed_count;   /* At the last check. */
    struct registry_members *members; /* The watch timer's copy of the member list. */
    uint64_t members_at_ms;      /* The time of the list that was last passed to the cluster. */
    uint64_t members_block;      /* Its block, since several blocks may have the same time. */
    uint64_t hard_refusal_count; /* Records refused for the hard limits, at the last check. */
    uint64_t hard_refusal_at_ms; /* When that count last grew. */

    struct node_worker workers[RPC_WORKER_IDX_COUNT]; /* Including the plain port's. */
    uint32_t key_count;                               /* How many apps' keys each worker caches. */

    struct http_node http;

    struct legacy *legacy;     /* app/legacy.h */
    struct takeover *takeover; /* NULL on a development node, and in a build without it. */

    bool loop_is_open;
    uv_timer_t watch_timer;
    uv_timer_t collect_timer;
    uv_timer_t renew_timer;
    uv_timer_t drain_timer;
    uint64_t drain_at_ms; /* When the stop signal arrived. */
    uv_async_t drained;
    struct signals signals;

    uv_work_t renew_work;
    bool renewing;
    bool renew_again; /* The renewal in progress is out of date: repeat it. */
    uint32_t renew_failure_count;
    struct tls_config *renewed; /* The renewal's result, or NULL with renew_why. */
    struct status renew_why;
    uint64_t not_after_unix_s; /* Of the credential in use. */

    char host[CONFIG_URL_BYTES];         /* For the certificate. */
    char renewed_host[CONFIG_URL_BYTES]; /* The renewal's copy of host. */

    /* On chain only. */
    struct driver *driver;
    struct share *share;
    struct odyn_lease signer_odyn; /* Open while a credential is being created. */
    uv_async_t named;
    pthread_mutex_t chain_mutex; /* Guards the fields below. */
    pthread_cond_t chain_changed;
    struct wallet named_wallet;             /* From Odyn, for the controlling thread. */
    char named_url[AUTH_URL_BYTES_MAX + 1]; /* From the registry, likewise. */
    uint32_t changing_count; /* Workers that still derive from the former master secret. */
};

/* Creates a credential and a TLS configuration for it. The caller owns *out. Blocks. */
RC node_tls_make(struct node *node, struct tls_config **out, struct status *why);
/* Replaces the credential at once, because the wallet or the host is new. The node is out of
 * service until then. */
void node_tls_renew(struct node *node);
/* Replaces the credential after a clock step. The current one stays in use until then. */
void node_tls_redate(struct node *node);
/* Schedules the credential's renewal at half of its lifetime. */
void node_tls_watch(struct node *node, struct tls_config *in_use);

/* Creates node->kv, node->replica and node->consensus. BAD_CONFIG, NOMEM, IO. */
RC node_make_data(struct node *node);
/* Fills out->services with all methods, for that worker. */
void node_serve_methods(struct node *node, uint32_t worker_idx, struct rpc_worker_cfg *out);

/* Starts the periodic checks of the clock, the registry and the store's memory. */
void node_watch_start(struct node *node);
/* Starts the periodic garbage collection of the store. */
void node_collect_start(struct node *node);

/* The lifecycle of the parts that only a node on chain has. init marks the readiness checks as
 * failing. prepare creates what the workers use. start begins the bootstrap, once the workers
 * run. stop ends it, before the loop and the workers stop. */
void node_on_chain_init(struct node *node);
RC node_on_chain_prepare(struct node *node);
RC node_on_chain_start(struct node *node);
void node_on_chain_stop(struct node *node);
void node_on_chain_free(struct node *node); /* Frees what the workers used. */
void node_on_chain_close(struct node *node);

/* ---- condition.c ---- */

/* Call it about once a second, after the members were read. */
void node_watch_condition(struct node *node);
