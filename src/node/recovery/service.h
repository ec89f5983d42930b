/* SPDX-License-Identifier: Apache-2.0 */
/* RecoveryService: strangers may call, so it checks and bounds everything itself. What it knows is the node's
 * (recovery.h), so all workers share one. */
#pragma once

#include <novakms/v1/recovery.pb-c.h>

#include "recovery/recovery.h"

struct recovery_service {
    Novakms__V1__RecoveryService_Service service;
    struct recovery *recovery; /* Lent. */
};

/* Embedded; nothing to close. recovery is lent while calls run. */
void recovery_service_init(struct recovery_service *service, struct recovery *recovery);
