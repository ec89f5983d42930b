/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers of RotationService. They run on the call's worker. The state of a signed call is its struct
 * rotation_claim. */
#pragma once

#include "dispatch/method.h"

void rotator_get(const struct method_call *m, const Novakms__V1__GetRotationRequest *in,
                 Novakms__V1__GetRotationResponse_Closure closure);
void rotator_prepare(const struct method_call *m, const Novakms__V1__PrepareRotationRequest *in,
                     Novakms__V1__GetRotationResponse_Closure closure);
void rotator_abandon(const struct method_call *m, const Novakms__V1__AbandonRotationRequest *in,
                     Novakms__V1__GetRotationResponse_Closure closure);
void rotator_skip(const struct method_call *m, const Novakms__V1__SkipGenerationsRequest *in,
                  Novakms__V1__GetRotationResponse_Closure closure);
void rotator_append(const struct method_call *m, const Novakms__V1__AppendGenerationRequest *in,
                    Novakms__V1__GetRotationResponse_Closure closure);
