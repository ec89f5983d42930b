/* SPDX-License-Identifier: Apache-2.0 */
/* --expose and --egress: the application's network in a plain enclave. The supervisor opens and keeps the ports. A child
 * process relays them, so that the host's bytes never enter a process that has keys. One thread. */
#pragma once

#include "agent/listeners.h"
#include "relay/relay.h"

#define AGENT_RELAY_COUNT_MAX (AGENT_EXPOSED_COUNT_MAX + 1)

struct agent_network {
    struct relay_cfg cfgs[AGENT_RELAY_COUNT_MAX];
    int fds[AGENT_RELAY_COUNT_MAX]; /* Listening until the process exits. */
    size_t count;
};

/* Opens the ports of *o. Errors: DENIED if an exposed port is the proxy's or one of the listeners'; IO. */
RC agent_network_init(struct agent_network *network, const struct agent_options *o,
                      const struct agent_listeners *listeners, struct status *why);
/* Runs in a child process with signals blocked. Relays until AGENT_SIGNAL, delivers the application's last responses,
 * and exits. */
_Noreturn void agent_network_run(const struct agent_network *network);
