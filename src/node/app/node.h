/* SPDX-License-Identifier: Apache-2.0 */
/* One node: joins the rooms, and turns signals and timers into what they decide. It is the same for
 * development and production; they differ in where the wallet, the registry and the master secret
 * come from (node/start.h). */
#pragma once

#include <stdatomic.h>

#include <uv.h>

#include "app/config.h"
#include "base/status.h"
#include "identity/signer.h"
#include "registry/registry.h"
#include "service/status.h"

#define NODE_EXIT_OK 0
#define NODE_EXIT_FAILED 1
#define NODE_EXIT_USAGE 2

/* Where a serving node can be reached. Lent for the call. */
struct node_ready {
    struct config_address rpc;
    struct config_address http;
    struct wallet wallet;
};

struct service_shared;

struct node_cfg {
    const struct node_config *config;
    const char *version;
    const char *host; /* For the certificate's SubjectAltName; on chain until the URL is known. */
    /* On chain: wallet and TLS credential come from Odyn, membership and the master secret's hash
     * from the chain, and signer and master_secret are not set. The node becomes ready while it
     * runs (node/driver.h). */
    bool is_on_chain;
    atomic_bool *chain_stop; /* What *source was made with: set when the node closes. */
    struct identity_signer signer;
    struct secret *master_secret; /* KDF_MASTER_BYTES; closed when the node has it. */
    struct service_development development;
    /* Once, on the controlling thread, when the node serves for the first time. An error stops it.
     * NULL: nobody waits for it. */
    RC (*ready_cb)(void *ctx, const struct node_ready *ready, struct status *why);
    /* Before the node serves: may fill its store, and keep what is in there, with handles and work on the
     * controlling thread's loop. An error stops the node. Both are lent until data_end_cb. NULL: the data
     * ends with the node. */
    RC(*data_begin_cb)
    (void *ctx, uv_loop_t *loop, const struct service_shared *shared, struct status *why);
    /* Nothing changes any more, and the loop has ended. Also after a failed start. */
    RC (*data_end_cb)(void *ctx, struct status *why);
    void *ctx;
};

/* Serves until a signal ends it (signals.h), then drains. Takes *source in any case. Everything in cfg is lent
 * for the call. On error *why says in a sentence what could not be done. Blocks: it is the
 * process's main loop, and once per process. */
RC node_run(const struct node_cfg *cfg, struct registry **source, struct status *why);
