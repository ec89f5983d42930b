/* SPDX-License-Identifier: Apache-2.0 */
/* Turns what one instance has sent into its part of a survey. All input is untrusted. Pure. */
#pragma once

#include "novakms/v1/node.pb-c.h"
#include "novakms/v1/recovery.pb-c.h"
#include "novakms/v1/rotation.pb-c.h"
#include "novakmsctl/commands/doctor/survey.h"

#define CTL_PAGE_BYTES_MAX ((size_t)1024 * 1024)

/* `recovery` is NULL for a release without that call. kms_registry is the app's contract. */
void ctl_note_calls(struct ctl_survey *s, size_t idx, const Novakms__V1__GetStatusResponse *status,
                    const Novakms__V1__GetRecoveryResponse *recovery,
                    const struct wallet *kms_registry);
/* Takes the bodies of /status and /metrics, which are empty if they could not be read. Call it second. */
void ctl_note_pages(struct ctl_survey *s, size_t idx, struct span status, struct span metrics);
/* Compares the instances' generations, after ctl_note_calls. `views` has one result of ctl_node_rotation for each
 * instance. */
void ctl_note_generations(struct ctl_survey *s,
                          const Novakms__V1__GetRotationResponse *const views[]);
/* Notes the check of a running instance's code. `topic` is ATTESTATION_MISSING if it sent no document, and
 * otherwise ATTESTATION_FAILED. */
void ctl_note_attestation(struct ctl_survey *s, size_t idx, enum ctl_topic topic, bool passes);
