/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of a running node, for this room's files only. */
#pragma once

#include <stdatomic.h>

#include "app/authority.h"
#include "app/driver.h"
#include "app/node.h"
#include "app/post.h"
#include "app/signals.h"
#include "cluster/answer.h"
#include "cluster/cluster.h"
#include "cluster/share.h"
#include "http/stream.h"
#include "odyn/lease.h"
#include "pages/pages.h"
#include "recovery/service.h"
#include "rpc/server.h"
#include "service/backup_service.h"
#include "service/kms.h"
#include "service/node_service.h"

/* What one worker serves. */
struct node_worker {
    uv_loop_t *loop;
    struct service_kms *kms;
    struct peer_service *peer;
    struct authority *authority;
};

enum node_phase { NODE_STARTING, NODE_SERVING, NODE_DRAINING, NODE_STOPPED };

struct node {
    const struct node_cfg *cfg;
    struct status *why;
    struct rc rc; /* What node_run returns. */
    enum node_phase phase;
    uint64_t started_at_ms; /* Monotonic. */

    struct keys_ring *keys;
    struct service_clock clock;
    atomic_bool is_step_dated; /* The clock stepped, and the chain has its new date. */
    struct service_readiness readiness;
    struct service_kv *kv;
    struct consensus *consensus;
    struct replica *replica; /* Guarded by kv's lock. */
    atomic_bool is_stopping; /* For long polls. */
    struct service_durability_stats durability_stats;
    struct service_shared shared;
    struct service_status *status;
    struct service_node node_service;
    struct recovery *recovery;
    struct recovery_service recovery_service;
    struct backup_service backup_service;
    atomic_bool is_data_held;
    struct registry_service *registry;
    uint32_t registry_refresh_ms;
    uint64_t registry_failed_count;   /* When it was looked at last. */
    struct registry_members *members; /* Where the watch reads them to. */
    uint64_t members_at_ms;           /* As of when those are that the cluster has. */
    uint64_t hard_refusal_count; /* Records refused for the hard bounds, when looked at last, */
    uint64_t hard_refusal_at_ms; /* and when there were some. */

    struct node_post post;
    struct rpc_server *server;
    bool has_running_workers;
    struct node_worker workers[RPC_WORKER_IDX_COUNT]; /* The plain port's too. */
    uint32_t worker_count;                            /* Those that were made. */
    uint32_t key_count;                               /* Apps whose keys each of them keeps. */

    struct http_node http;
    struct http_site site;

    struct legacy *legacy; /* app/legacy.h */

    uv_loop_t loop; /* The controlling thread's. */
    bool loop_is_open;
    uv_timer_t watch_timer;
    uv_timer_t collect_timer;
    uv_timer_t renew_timer;
    uv_timer_t drain_timer;
    uint64_t drain_at_ms; /* When the signal came. */
    uv_async_t drained;
    struct signals signals;

    uv_work_t renew_work;
    bool renewing;
    bool renew_again; /* What is being made will be of a former wallet. */
    uint32_t renew_failure_count;
    struct tls_config *renewed; /* What the work made, or NULL with renew_why. */
    struct status renew_why;
    uint64_t not_after_unix_s; /* Of the credential in use. */

    struct wallet wallet;                /* The node's; zero while Odyn has not named one. */
    char host[CONFIG_URL_BYTES];         /* For the certificate. */
    char renewed_host[CONFIG_URL_BYTES]; /* The same, as the credential being made has it. */

    /* On chain only. */
    struct driver *driver;
    struct cluster *cluster;
    struct share *share;
    struct odyn_lease signer_odyn; /* Open while a credential is being made. */
    uv_async_t named;
    pthread_mutex_t chain_mutex; /* Of the rest. */
    pthread_cond_t chain_changed;
    struct wallet named_wallet;             /* By Odyn, on its way to the controlling thread, */
    char named_url[AUTH_URL_BYTES_MAX + 1]; /* and by the registry. */
    uint32_t changing_count; /* Workers that still derive from the former master secret. */
};

/* Moves a gate, and logs when that changes what the node says of itself. */
void node_set_gate(struct node *node, enum service_gate gate, const char *reason);
uint64_t node_unix_ms(const struct node *node);

/* Makes a credential and a TLS configuration of it. Blocks. Gives *out. */
RC node_tls_make(struct node *node, struct tls_config **out, struct status *why);
/* The credential has to be made, or made anew at once: the wallet is known, or is another one. */
void node_tls_renew(struct node *node);
/* The credential's dates are of a clock that has stepped since: it is made anew, and counts until
 * then. */
void node_tls_redate(struct node *node);
/* Starts to renew the credential at half of its life. */
void node_tls_watch(struct node *node, struct tls_config *in_use);

/* Looks at the clocks and at the registry's member list, now and from now on. */
void node_watch_start(struct node *node);
/* Takes what expired out of the store, now and then. */
void node_collect_start(struct node *node);

/* A node on chain: what becomes ready while it runs. The gates are closed in init; prepare makes
 * what the workers use; start begins, and may be called once the workers run; stop ends it, before
 * the loop and the workers do. */
void node_on_chain_init(struct node *node);
RC node_on_chain_prepare(struct node *node);
RC node_on_chain_start(struct node *node);
void node_on_chain_stop(struct node *node);
void node_on_chain_free(struct node *node); /* What the workers used. */
void node_on_chain_close(struct node *node);
