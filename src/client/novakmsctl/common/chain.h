/* SPDX-License-Identifier: Apache-2.0 */
/* How a command reads the chain. All its readers, including those inside clients, share one policy: they warn
 * once of each RPC server that fails, start with a server that has not failed, and accept an old head only if the
 * command has a halt_s_max. Readers may run on other threads; call these functions on the main thread. */
#pragma once

#include "ethereum/jsonrpc.h"
#include "novakmsctl/common/options.h"
#include "registry/chain.h"

/* Sets the policy for this process. Call it once, before the first read. */
void ctl_chain_setup(const struct ctl_options *o);
/* Like chain_init, under the policy. */
RC ctl_chain_open(struct chain **out, const struct registry_chain_cfg *cfg, struct status *why);
/* Lets a new client read the members before its first call, so that slow or failing RPC servers do not use up
 * that call's time. The call reports any error. */
void ctl_chain_await_members(struct novakms *client, const struct novakms_cfg *cfg);
/* Returns true if an old head was accepted since the last call. */
bool ctl_chain_take_halt(void);
/* Returns true if the error message is a node's refusal during a halt, which outlasts any retries. */
bool ctl_is_refused_for_halt(const char *text);

/* Returns true if a newest block with this timestamp shows a halt, or a server that is behind. Any thread. */
bool ctl_chain_is_old(uint64_t block_unix_s);

/* A read of other contracts, at the block "latest". It prefers a server with a fresh head, but needs none. */
struct ctl_rpc_task {
    /* Each server must have this chain; 0 accepts any. Receives the server's chain id before `read` runs. */
    uint64_t *chain_id;
    jsonrpc_read_fn read;
    void *ctx;
};
/* Runs the task through the servers of where->rpc_url, as jsonrpc_run does. INVALID for another chain,
 * BAD_CONFIG for an invalid list. */
RC ctl_rpc_run(const struct cli_where *where, const struct ctl_rpc_task *task, struct status *why);
/* Returns true if a URL of the list is more than a host and a port. */
bool ctl_rpc_may_have_api_key(const char *urls);

/* Reports failed servers on standard error, and makes a client wait out a rate limit. Any thread. */
extern const struct jsonrpc_observer ctl_chain_observer;
