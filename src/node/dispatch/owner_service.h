/* SPDX-License-Identifier: Apache-2.0 */
/* OwnerService on one worker. Its callers have no identity: it verifies that the application's owner or a
 * delegate has signed the request, and then runs the method for that application. It has no state of its own. */
#pragma once

#include <novakms/v1/owner.pb-c.h>

#include "dispatch/run.h"
#include "registry/service.h"
#include "state/status.h"

/* How far a text's time of issue may be ahead of the node's clock. */
#define OWNER_ISSUED_AHEAD_MS_MAX 60000u

/* All pointers are borrowed while calls run. */
struct owner_service_cfg {
    const struct service_shared *shared;
    struct registry_service *registry;
    struct service_kms *kms; /* Of the same worker. */
    /* Owns the apps for which the registry names no owner. Zero, except on a development node. */
    struct wallet default_owner;
    struct service_status *status;
    /* As check_owner in struct pass_judge, for KMSRegistry's owner. */
    RC(*check_registry_owner)
    (void *ctx, struct span text, struct span signature, struct status *why);
    void *ctx;
};

/* Embedded. It needs no closing. */
struct owner_service {
    Novakms__V1__OwnerService_Service service; /* First: the generated code passes its address. */
    struct owner_service_cfg cfg;
};

/* Copies cfg. */
void owner_service_init(struct owner_service *service, const struct owner_service_cfg *cfg);
