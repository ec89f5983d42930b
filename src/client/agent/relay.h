/* SPDX-License-Identifier: Apache-2.0 */
/* A generated service whose methods all go to the cluster, with every field that they have. The worker's
 * thread. */
#pragma once

#include "agent/upstream.h"

struct agent_relay {
    ProtobufCService service; /* First. For an rpc_server. */
    struct agent_upstream *upstream;
};

/* descriptor and upstream are lent for good. There is nothing to close. */
void agent_relay_init(struct agent_relay *relay, const ProtobufCServiceDescriptor *descriptor,
                      struct agent_upstream *upstream);
