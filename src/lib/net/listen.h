/* SPDX-License-Identifier: Apache-2.0 */
/* Sockets that listen. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "base/status.h"

/* Gives a listening socket and its port. *why gets a sentence with the address on error. */
RC listen_open(const char *host, uint16_t port, int *fd, uint16_t *bound_port, struct status *why);
/* Whether an error of accept() is about one connection, and the next may be taken. */
bool listen_goes_on(int error);
