/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers that report the node's status and member list. They run on the call's worker. */
#pragma once

#include "dispatch/method.h"

void dispatch_get_status(const struct method_call *m, const Novakms__V1__GetStatusRequest *in,
                         Novakms__V1__GetStatusResponse_Closure closure);
void dispatch_list_nodes(const struct method_call *m, const Novakms__V1__ListNodesRequest *in,
                         Novakms__V1__ListNodesResponse_Closure closure);
