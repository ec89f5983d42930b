/* SPDX-License-Identifier: Apache-2.0 */
/* A feature is a folder under features/ with one static struct feature, which names its lifecycle and its
 * reports. app/features.c lists the features. The node calls their hooks, and knows nothing of their state.
 * The folder's methods.c has the rows of its methods (method.h). */
#pragma once

#include <jansson.h>

#include "config/launch.h"
#include "dispatch/post.h"
#include "dispatch/run.h"
#include "http/exchange.h"
#include "http/text.h"
#include "registry/service.h"

#define FEATURE_COUNT_MAX 16

struct cluster;      /* cluster/cluster.h */
struct peer_service; /* cluster/answer.h */
struct feature;

struct feature_slot {
    const struct feature *feature;
    void *state; /* NULL if the feature has none, or is off. */
};

/* The part of a node that features may use. It outlives them. Only the controlling thread changes its fields. */
struct feature_env {
    /* From init on. */
    const struct node_cfg *cfg;
    struct status *why;     /* For the reason of a failed start. */
    uint64_t started_at_ms; /* Monotonic. */
    struct state_shared shared;
    struct state_readiness readiness;
    struct state_status *status;
    struct node_post post;
    struct http_site site; /* init may add routes. */
    /* Signals that a call waits for the members. Any thread. NULL on a development node. */
    void (*ask_members)(void *env);

    /* For the controlling thread only. */
    uv_loop_t loop;
    struct wallet wallet; /* Zero until Odyn has reported it. */

    /* From before the first call until after stop. */
    struct rpc_server *server;
    struct registry_service *registry;
    struct cluster *cluster; /* NULL on a development node. */
    struct {
        uv_loop_t *loop;
        struct dispatch_runner *kms;
        struct peer_service *peer;
    } workers[RPC_WORKER_IDX_COUNT]; /* Including the plain port's. */
    uint32_t worker_count;
    bool has_running_workers;

    struct feature_slot features[FEATURE_COUNT_MAX];
    size_t feature_count;
};

/* What a report is made from. Borrowed during the call. */
struct feature_report {
    void *state;
    const struct state_shared *shared;
    const struct state_snapshot *now;
    uint64_t now_ms; /* Monotonic. */
};

/* Every hook may be NULL. */
struct feature {
    /* The lifecycle, on the controlling thread. The hooks after init run only if init has set *state, and stop
     * and close then run even if the start fails. */

    /* Runs before any other thread exists. It may use the features that are listed before this one. */
    RC (*init)(struct feature_env *env, void **state);
    /* Starts timers and threads. The workers run, but a node on chain has no master secret yet. */
    RC (*start)(struct feature_env *env, void *state);
    /* Runs at least once a second. */
    void (*tick)(void *state, uint64_t now_ms);
    /* On chain, passes the members at each tick at which they are known. is_new: the list was read again. */
    void (*members)(struct feature_env *env, void *state, const struct registry_members *members,
                    bool is_new);
    /* A stopping node calls it until it returns true. The store must then have the feature's last writes. */
    bool (*flush)(void *state);
    /* Ends the threads that use the cluster or the registry. Calls may still arrive. */
    void (*stop)(void *state);
    /* Frees the state, in reverse order, after the workers and the cluster have ended. */
    void (*close)(void *state);

    /* The reports, on any worker, and also without a state. */

    const char *status_name; /* The feature's field of /status. */
    /* Returns a new reference to that field's value, or NULL if out of memory. */
    json_t *(*status)(const struct feature_report *report);
    /* Appends to /metrics. */
    void (*metrics)(const struct feature_report *report, struct http_text *body);
};

/* Returns the state of an initialized feature, borrowed until its close. Any thread. */
void *feature_state(const struct feature_env *env, const struct feature *feature);
/* Fails a readiness check with reason, or passes it if reason is NULL. Logs if the node's overall state
 * changes. Any thread. */
void node_set_readiness(struct feature_env *env, enum readiness_check check, const char *reason);
/* Returns the time that requests use (state/clock.h). Any thread. */
uint64_t node_unix_ms(const struct feature_env *env);
