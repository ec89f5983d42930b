/* SPDX-License-Identifier: Apache-2.0 */
/* Starts the application that the agent runs beside. */
#pragma once

/* Runs in a child process: executes command, searching PATH. The environment gains the socket's
 * path and loses the agent's settings. On failure it exits like a shell: 127 if the command is not
 * found, otherwise 126. */
_Noreturn void agent_application_exec(char *const command[], const char *socket_path);
