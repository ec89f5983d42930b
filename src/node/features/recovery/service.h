/* SPDX-License-Identifier: Apache-2.0 */
/* RecoveryService: the RPC methods for custodians and operators. Callers are unauthenticated, so it
 * validates and limits everything itself. The state is in struct recovery, so all workers share one
 * instance. */
#pragma once

#include <novakms/v1/recovery.pb-c.h>

#include "features/recovery/recovery.h"

struct recovery_service {
    Novakms__V1__RecoveryService_Service service;
    struct recovery *recovery; /* Borrowed. */
};

/* Embedded; nothing to close. Borrows recovery while calls run. */
void recovery_service_init(struct recovery_service *service, struct recovery *recovery);
