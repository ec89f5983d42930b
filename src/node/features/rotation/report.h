/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between GetRotationResponse and the structs of core/rotation. Any thread. */
#pragma once

#include <novakms/v1/rotation.pb-c.h>

#include "base/arena.h"
#include "rotation/rotation.h"

/* Checks a member's untrusted response, and fills *out. Its root is zero if the member has no master secret.
 * Returns false, with *why naming the field, if the response is invalid. */
bool rotator_report_in(const Novakms__V1__GetRotationResponse *in, struct rotation_report *out,
                       struct status *why);

/* Returns a message that lives in the arena, or NULL if memory is out. */
Novakms__V1__HeldGeneration *rotator_held_out(const struct rotation_held *held, bool is_on_chain,
                                              struct arena *arena);
/* Sets the fields of *out that describe the state, except `pending`. They live in the arena. Provisional
 * generations are omitted; with is_brief, so is `missing`. It completes `strict` if that is present. NOMEM. */
RC rotator_report_out(const struct rotation *r, bool is_brief, struct arena *arena,
                      Novakms__V1__GetRotationResponse *out);
