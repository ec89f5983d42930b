/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers of RecoveryService, for custodians and operators. They run on the call's worker. The state of
 * ConfirmShare is its struct recovery_proven. */
#pragma once

#include "dispatch/method.h"

void recovery_serve_status(const struct method_call *m, const Novakms__V1__GetRecoveryRequest *in,
                           Novakms__V1__GetRecoveryResponse_Closure closure);
void recovery_serve_challenge(const struct method_call *m,
                              const Novakms__V1__GetChallengeRequest *in,
                              Novakms__V1__GetChallengeResponse_Closure closure);
void recovery_serve_fetch(const struct method_call *m, const Novakms__V1__FetchShareRequest *in,
                          Novakms__V1__FetchShareResponse_Closure closure);
void recovery_serve_confirm(const struct method_call *m, const Novakms__V1__ConfirmShareRequest *in,
                            Novakms__V1__ConfirmShareResponse_Closure closure);
void recovery_serve_give(const struct method_call *m, const Novakms__V1__GiveShareRequest *in,
                         Novakms__V1__GiveShareResponse_Closure closure);
void recovery_serve_resume(const struct method_call *m, const Novakms__V1__ResumeRequest *in,
                           Novakms__V1__ResumeResponse_Closure closure);
