/* SPDX-License-Identifier: Apache-2.0 */
/* An enclave's network: vsock to the parent instance, and a loopback device. Sockets are non-blocking and
 * close on exec, and the caller owns them. Any thread. Errors: IO, with *why and errno set, and *fd at -1. */
#pragma once

#include "base/status.h"

/* The most that one write may offer. Recent Linux spreads a packet above about 32,000 bytes over several descriptors,
 * which Nitro is reported to reassemble wrongly. net/conn_out.c has the same limit. */
#define VSOCK_WRITE_BYTES_MAX 16384

/* Listens on a vsock port of this enclave. */
RC vsock_listen(uint32_t port, int *fd, struct status *why);
/* Starts to connect to a port of the parent (CID 3). The attempt has finished when *fd is writable, and
 * SO_ERROR then has its result. A closed port gives ECONNRESET, and the kernel gives up after 2 s. */
RC vsock_connect(uint32_t port, int *fd, struct status *why);

/* Brings up the loopback device, which an enclave's init leaves down. Needs CAP_NET_ADMIN unless it is up. */
RC vsock_raise_loopback(struct status *why);
