/* SPDX-License-Identifier: Apache-2.0 */
/* NodeService: the node's status and member list, available without authentication. It is
 * stateless, so all workers share one instance. */
#pragma once

#include <novakms/v1/node.pb-c.h>

#include "service/status.h"

struct service_node {
    Novakms__V1__NodeService_Service service;
    struct service_status *status; /* Borrowed. */
};

/* Embedded; nothing to close. Borrows status while calls run. */
void service_node_init(struct service_node *node, struct service_status *status);
