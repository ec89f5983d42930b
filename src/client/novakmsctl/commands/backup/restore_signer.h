/* SPDX-License-Identifier: Apache-2.0 */
/* Who must authorize a restore. Main thread only; arguments are borrowed. */
#pragma once

#include "novakmsctl/signing/authorize.h"

/* Replaces *signer, which is the cluster, if the application's owner must sign this restore. Prints any error. */
enum ctl_exit ctl_restore_find_signer(const struct ctl_options *o, struct novakms *client,
                                      struct ctl_app *signer);
/* Prints what to do if the error is a missing acceptance or the wrong signer. */
void ctl_restore_advise(const struct novakms_result *result);
