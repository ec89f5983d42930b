/* SPDX-License-Identifier: Apache-2.0 */
/* How the application is started. */
#pragma once

/* In a child of the parent: becomes command, found by PATH, with the socket in its environment and without
 * the agent's settings. Ends as a shell would when it cannot: 127 for what is not there, else 126. */
_Noreturn void agent_application_exec(char *const command[], const char *socket_path);
