/* SPDX-License-Identifier: Apache-2.0 */
/* Checks each host's client port, which applications use and the registry does not list. One thread. */
#pragma once

#include "novakmsctl/commands/doctor/survey.h"
#include "novakmsctl/common/options.h"

/* Gives each working instance its verdict on TOPIC_CLIENT_PORT. It passes if a working node of the same host proves its
 * wallet at that port. Without --client-port, an instance that is not on a port of tools/host gets no verdict.
 * Blocks. NOMEM. */
RC ctl_observe_client_ports(const struct ctl_options *o, struct ctl_survey *s);
