/* SPDX-License-Identifier: Apache-2.0 */
/* The process that an image starts. It reads no key and no byte of any socket, so that nothing from outside
 * can end it, and with it the enclave. It starts agent and application, starts the agent again, reaps
 * orphans and passes signals on. The process's only thread. */
#pragma once

#include "agent/options.h"

/* Returns when the application has ended, or without one after a signal to stop. *exit_code gets its status,
 * 128 and the number for a signal. After an error nothing was started. */
RC agent_parent_run(const struct agent_options *o, int *exit_code, struct status *why);
