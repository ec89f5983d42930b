/* SPDX-License-Identifier: Apache-2.0 */
/* Starts the application that the agent runs beside. */
#pragma once

#include "agent/listeners.h"
#include "agent/secrets.h"

/* Runs in a child process: executes o->command, searching the agent's own PATH. The environment gains the
 * socket's path, the AWS KMS endpoint and the secrets, and loses the agent's settings.
 * `secrets` is NULL or complete, and is wiped.
 * On failure it exits like a shell: 127 if the command is not found, otherwise 126. */
_Noreturn void agent_application_exec(const struct agent_options *o,
                                      const struct agent_listeners *listeners,
                                      struct agent_secrets *secrets);
