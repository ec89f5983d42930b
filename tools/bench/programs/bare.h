/* SPDX-License-Identifier: Apache-2.0 */
/* novakms-bare: TLS and nothing else, which is what the node is held against. A program of its own, with
 * the distribution's mbedTLS as it is: with src/lib/accel the yardstick would shrink with the node. */
#pragma once

#include "identity/signer.h"

#define ECHO_CONNECTIONS_MAX 1024

/* An echo server: one thread, epoll, one read() and one write() a wake-up. Listens on a free loopback
 * port, writes the port (u16, host order) to port_fd and serves until the process is killed. */
RC echo_serve(const struct identity_signer *signer, int port_fd);
/* So many bytes one way from one process to another, in full records. The time includes the handshake. */
RC bulk_transfer(const struct identity_signer *signer, uint64_t bytes, uint64_t *took_us);
