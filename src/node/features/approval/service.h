/* SPDX-License-Identifier: Apache-2.0 */
/* ApprovalService on one worker. Its callers have no identity: a custodian decrypts a challenge that names one
 * decision. It has no state of its own, so unauthenticated clients may request any number of challenges. */
#pragma once

#include <novakms/v1/approval.pb-c.h>

#include "dispatch/run.h"
#include "features/approval/admission.h"

/* Embedded. It needs no closing. */
struct approval_service {
    /* First: the generated code passes its address. */
    Novakms__V1__ApprovalService_Service service;
    struct admission *admission; /* NULL: approval is off, and every call fails. */
    struct service_kms *kms;     /* Of the same worker. */
};

/* Borrows both while calls run. */
void approval_service_init(struct approval_service *service, struct admission *admission,
                           struct service_kms *kms);
