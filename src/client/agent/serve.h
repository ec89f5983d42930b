/* SPDX-License-Identifier: Apache-2.0 */
/* The agent's own process: its main thread accepts, and one worker does everything else, so that a call
 * changes no thread on its way. */
#pragma once

#include <signal.h>

#include "agent/listeners.h"
#include "agent/upstream.h"

/* To the parent: keys can be had. From it: stop. The agent heeds no other signal, because an application
 * that is told to end together with its whole group may need it to the last. */
#define AGENT_SIGNAL (SIGRTMAX - 1)
/* For calls under way when it stops. */
#define AGENT_DRAIN_MS 2000u

/* In a child of the parent, with signals blocked: serves until it is told to stop. Gives an exit status. */
int agent_serve(const struct agent_options *o, const struct agent_listeners *listeners,
                struct agent_memory *memory);
