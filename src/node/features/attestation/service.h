/* SPDX-License-Identifier: Apache-2.0 */
/* The handler of NodeService.GetAttestation. It runs on the call's worker. */
#pragma once

#include "dispatch/method.h"

void attest_get(const struct method_call *m, const Novakms__V1__GetAttestationRequest *in,
                Novakms__V1__GetAttestationResponse_Closure closure);
