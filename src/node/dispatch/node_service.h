/* SPDX-License-Identifier: Apache-2.0 */
/* NodeService on one worker: the node's status, member list and attestation document, available without
 * authentication. */
#pragma once

#include <novakms/v1/node.pb-c.h>

#include "dispatch/waits.h"
#include "features/attestation/members.h"
#include "state/status.h"

struct service_shared;

/* All pointers are borrowed while calls run. */
struct service_node_cfg {
    struct service_status *status;
    const struct service_shared *shared;
    struct attest_issuer *issuer; /* This and `members` are NULL on a development node. */
    struct attest_members *members;
    struct service_worker_cfg worker;
};

struct service_node {
    Novakms__V1__NodeService_Service service;
    struct service_node_cfg cfg;
};

/* Embedded; nothing to close. Copies cfg. */
void service_node_init(struct service_node *node, const struct service_node_cfg *cfg);

/* The method GetAttestation, for service_node_init. */
void service_node_get_attestation(Novakms__V1__NodeService_Service *service,
                                  const Novakms__V1__GetAttestationRequest *in,
                                  Novakms__V1__GetAttestationResponse_Closure closure,
                                  void *closure_data);
