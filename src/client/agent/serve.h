/* SPDX-License-Identifier: Apache-2.0 */
/* The agent process. Its main thread accepts connections and one worker does everything else, so a
 * call never changes threads. */
#pragma once

#include <signal.h>

#include "agent/listeners.h"
#include "agent/secrets.h"

/* From the agent to its parent: keys or secrets are available. From the parent to the agent: stop. The agent
 * ignores other signals, because an application that is signalled with its whole process group may
 * need the agent until it exits. */
#define AGENT_SIGNAL (SIGRTMAX - 1)
/* Time allowed for calls in flight during shutdown. */
#define AGENT_DRAIN_MS 2000u

/* Runs in a child process with signals blocked. Serves until told to stop, and returns an exit
 * status. `secrets` is NULL without --secrets-env. */
int agent_serve(const struct agent_options *o, const struct agent_listeners *listeners,
                struct agent_memory *memory, struct agent_secrets *secrets);
