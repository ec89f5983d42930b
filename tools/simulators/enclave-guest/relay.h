/* SPDX-License-Identifier: Apache-2.0 */
/* Connects an emulated enclave to its parent over vsock, as the platform's runtime does. A port has
 * the same number on vsock and on the guest's loopback interface. Any thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Handles one accepted connection on a thread of its own. Borrows fd. */
typedef void relay_serve_fn(int fd, uint16_t port);

/* Connects to the parent (AF_VSOCK) or to loopback (AF_INET). The caller owns the socket. Returns
 * -1 and sets errno on failure. */
int relay_connect(int family, uint16_t port);
/* Serves a vsock or loopback port until the process exits. Returns false and sets errno on
 * failure. */
bool relay_listen(int family, uint16_t port, relay_serve_fn *serve_cb);

/* Pass bytes and half-closes in both directions, between fd and the port on loopback or on the
 * parent. They return at once if nothing listens there. */
void relay_to_loopback(int fd, uint16_t port);
void relay_to_parent(int fd, uint16_t port);

/* Copies from one descriptor to another until the end of input. Returns false on an error. */
bool relay_copy(int from_fd, int to_fd);
