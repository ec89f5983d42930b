/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the chain and asks every active instance, in parallel. Changes nothing, and needs no key. One thread. */
#pragma once

#include "novakmsctl/commands/doctor/survey.h"
#include "novakmsctl/trust/nodes.h"

/* Completes a survey that has only the operator's fields. Reopens `nodes`. The options must name a registry on
 * chain. Fails, with *why, only if that cannot be read or memory is exhausted. */
RC ctl_observe(const struct ctl_options *o, struct ctl_nodes *nodes, struct ctl_survey *s,
               struct status *why);
