/* SPDX-License-Identifier: Apache-2.0 */
/* Implements a generated service by forwarding every request to the cluster, with all its fields.
 * Runs on the worker thread. */
#pragma once

#include "agent/upstream.h"

struct agent_relay {
    ProtobufCService service; /* Must be first. Register it with an rpc_server. */
    struct agent_upstream *upstream;
};

/* descriptor and upstream must outlive relay. There is nothing to close. */
void agent_relay_init(struct agent_relay *relay, const ProtobufCServiceDescriptor *descriptor,
                      struct agent_upstream *upstream);
