/* SPDX-License-Identifier: Apache-2.0 */
/* The steps that move an application to the newest generation of the master secret. One thread. */
#pragma once

#include "novakmsctl/commands/app/document.h"
#include "novakmsctl/commands/app/signers.h"

/* Returns the newest version that is not retired and is of an older generation than `newest`, or 0. */
uint32_t ctl_plan_last_old_version(const struct app_key *key, uint32_t newest);
/* Writes the remaining steps as lines for a shell: commands, and comments for the deployments between them.
 * `o` has the user's own options, which the command for the pin repeats. */
void ctl_plan_write(FILE *out, const struct ctl_options *o, const struct ctl_document *doc,
                    const struct ctl_signers *signers);
