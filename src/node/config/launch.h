/* SPDX-License-Identifier: Apache-2.0 */
/* What a node is launched with, beyond its settings: the sources of its wallet and its master secret, and the
 * hooks of a development node. */
#pragma once

#include <stdatomic.h>

#include <uv.h>

#include "base/status.h"
#include "config/config.h"
#include "crypto/generation.h"
#include "identity/signer.h"
#include "registry/registry.h"
#include "state/status.h"

/* The addresses of a serving node. Borrowed during the callback. */
struct node_ready {
    struct config_address rpc;
    struct config_address http;
    struct wallet wallet;
};

struct state_shared;

struct node_cfg {
    const struct node_config *config;
    const char *version;
    /* For the certificate's SubjectAltName. On chain, the registered URL replaces it. */
    const char *host;
    /* On chain, the wallet and the TLS credential come from Odyn, and membership and the master
     * secret's hash come from the chain. signer and master_secret are not set. The node becomes
     * ready while it runs (startup/driver.h). */
    bool is_on_chain;
    struct registry_chain_cfg chain; /* For each thread that reads the chain. */
    atomic_bool *chain_stop;         /* The stop flag of *source. The node sets it at shutdown. */
    struct identity_signer signer;
    struct secret *master_secret; /* KDF_MASTER_BYTES. The node copies and closes it. */
    struct state_development development;
    /* Called once, on the controlling thread, when the node first serves. An error stops the
     * node. May be NULL. */
    RC (*ready_cb)(void *ctx, const struct node_ready *ready, struct status *why);
    /* Called before the node serves. It may fill the store, and add handles and work to the
     * controlling thread's loop to save the data. An error stops the node. loop and shared are
     * borrowed until data_end_cb. If it is NULL, the data is lost at exit. */
    RC(*data_begin_cb)
    (void *ctx, uv_loop_t *loop, const struct state_shared *shared, struct status *why);
    /* Called when the store no longer changes and the loop has ended, also after a failed start.
     * May be NULL. */
    RC (*data_end_cb)(void *ctx, struct status *why);
    /* Set exactly if the node is not on chain: see rotator_cfg.store_cb. */
    RC(*generation_cb)
    (void *ctx, const struct generation_entry *entry,
     const uint8_t secret[static GENERATION_SECRET_BYTES], struct status *why);
    void *ctx;
};

/* The type of node_run (app/node.h). */
typedef struct rc node_run_fn(const struct node_cfg *cfg, struct registry **source,
                              struct status *why);
