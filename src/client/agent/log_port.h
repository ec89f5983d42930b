/* SPDX-License-Identifier: Apache-2.0 */
/* --log-vsock: a child process sends the agent's standard error to a vsock port of the parent instance, and copies it
 * to the original one. The application keeps the original, unless --log-output is given.
 * Only the supervisor's thread calls these functions. */
#pragma once

#include "base/status.h"

/* Starts the child, and makes descriptor 2 its pipe. IO. */
RC agent_log_port_start(uint16_t port, struct status *why);
/* Runs just before the application is executed: gives it the original standard error, or with logs_output makes the log
 * its standard output too. Returns a descriptor that leads to the agent's log until then.
 * Works without agent_log_port_start too. */
int agent_log_port_leave(bool logs_output);
/* Closes the pipe, and waits up to two seconds until the parent instance has the last line: the enclave ends with this
 * process. Does nothing without agent_log_port_start. */
void agent_log_port_finish(void);
