/* SPDX-License-Identifier: Apache-2.0 */
/* Opens listening TCP sockets. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/status.h"

/* Returns a non-blocking listening socket in *fd and its port in *bound_port. Errors: BAD_CONFIG,
 * IO; *why then has a message that names the address. */
RC listen_open(const char *host, uint16_t port, int *fd, uint16_t *bound_port, struct status *why);
/* Returns true if an errno from accept() affects only one connection, so accepting can continue. */
bool listen_goes_on(int error);
