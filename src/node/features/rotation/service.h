/* SPDX-License-Identifier: Apache-2.0 */
/* RotationService. Callers are unauthenticated, so each change carries a signature by KMSRegistry's owner or
 * a delegate (formats/rotation_claim.h). The state is in the rotator, so all workers share one instance. */
#pragma once

#include <novakms/v1/rotation.pb-c.h>

#include "features/rotation/rotator.h"

struct rotator_service {
    Novakms__V1__RotationService_Service service;
    struct rotator *rotator; /* Borrowed. */
};

/* Embedded; nothing to close. Borrows rotator while calls run. */
void rotator_service_init(struct rotator_service *service, struct rotator *rotator);
