/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the bootstrap state machine (core/bootstrap), which takes a node on chain from its start
 * to readiness. The driver has two threads. The stepping thread advances the state machine and
 * applies its decisions; it never waits for the network, so timeouts always fire. The working
 * thread executes the tasks, which wait for Odyn, the chain and other members. Nothing here runs
 * on a request loop. */
#pragma once

#include "startup/tasks.h"

struct cluster_secret;
struct driver; /* Opaque. */

/* All pointers are borrowed until driver_close. The callbacks run on the stepping thread. */
struct driver_cfg {
    const struct node_config *config;
    struct registry_chain_cfg chain;
    const struct cluster_questions *peers;
    struct registry_service *registry;
    struct keys_ring *keys;
    struct state_status *status;
    struct state_owner *owner; /* Receives KMSRegistry's owner, if there is a recovery. */
    struct recovery *recovery; /* NULL: no recovery from custodians' shares. */
    struct rotator *rotator;   /* NULL: the master secret is never rotated. */
    uint32_t poll_ms; /* These four are as in struct bootstrap_cfg; 0 selects the default. */
    uint32_t retry_min_ms;
    uint32_t retry_max_ms;
    uint32_t tx_stuck_ms;
    /* Called after each step with the reason why the node may not serve, or NULL if it may. */
    void (*reason_cb)(void *ctx, const char *reason);
    /* Called when Odyn first reports the wallet, and when the wallet changes. */
    void (*wallet_cb)(void *ctx, const struct wallet *wallet);
    /* Called when the node's registered URL is first known or changes. url is borrowed during
     * the call. */
    void (*url_cb)(void *ctx, const char *url);
    /* The node must switch to this secret. Before the callback returns, it must wipe everything
     * derived from the previous secret, and no thread may still use that secret. */
    void (*adopt_cb)(void *ctx, const struct cluster_secret *secret);
    /* Called when the former or pending secrets change. bootstrap is borrowed during the call. */
    void (*kept_cb)(void *ctx, const struct bootstrap *bootstrap);
    /* After each step, before its actions. May be NULL. */
    void (*stepped_cb)(void *ctx, const struct bootstrap *bootstrap);
    void *ctx;
};

/* Creates a driver that the caller owns, and starts its threads. On error *out is NULL and *why
 * has a message. BAD_CONFIG, NOMEM. */
RC driver_init(struct driver **out, const struct driver_cfg *cfg, struct status *why);
/* Makes the driver read the node's registry entry now, instead of at its next tick. Any thread. */
void driver_doubt_membership(struct driver *driver);
/* Cancels the running task, which takes up to about a second. Then joins the threads, frees
 * *driver and sets it to NULL. Accepts NULL. */
void driver_close(struct driver **driver);
