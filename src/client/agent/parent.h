/* SPDX-License-Identifier: Apache-2.0 */
/* The supervisor, which an enclave image runs as its first process. It starts the agent, the relay and the
 * application, restarts the first two, reaps orphans and forwards signals. If it exits, the enclave
 * stops, so it reads no key and no socket: outside input cannot crash it. Single-threaded. */
#pragma once

#include "agent/options.h"

/* As in env(1) and timeout(1). Few applications use this status. */
#define AGENT_EXIT_NOT_STARTED 125

/* Returns when the application has exited or, without an application, after --list-keys or a signal to stop.
 * *exit_code is the application's status, or 128 plus the signal number. On error nothing was
 * started. */
RC agent_parent_run(const struct agent_options *o, int *exit_code, struct status *why);
