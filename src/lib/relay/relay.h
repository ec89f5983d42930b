/* SPDX-License-Identifier: Apache-2.0 */
/* Relays the connections of one port between vsock and loopback. Bytes and half-closes pass unchanged. The
 * outer side of a connection is the host, which is hostile; the inner side is a node or an application.
 *
 * Each relay has its own thread and its own limit, so a flood on one port takes nothing from another.
 *
 * The relay cannot tell an anonymous client from an authenticated one. The inner side can, and needs limits and
 * timeouts for both. The relay therefore never closes a working connection, but only a stalled one: one that
 * has had no response yet, whose outer side does not read, or that the inner side has finished. */
#pragma once

#include <stddef.h>

#include "base/status.h"
#include "nitro/vsock.h"

/* The most that is buffered for one direction of a connection. */
#define RELAY_CHUNK_BYTES VSOCK_WRITE_BYTES_MAX

struct relay; /* Opaque. Lives until the process exits. */

struct relay_cfg {
    const char *name; /* For the log. Borrowed. */
    /* True: accepts on vsock, and connects to loopback. False: accepts on loopback, and connects to the
     * parent. Either happens only after the client's first byte. */
    bool is_ingress;
    uint32_t vsock_port;
    uint16_t loopback_port;
    /* Each takes two descriptors. At the limit, a new connection replaces the one that has been stalled
     * longest, or is closed if there is none. */
    uint32_t conn_count_max;
    uint32_t wait_ms_max; /* A connection that stays stalled for this long is closed. */
    const char *inner;    /* What the log calls the inner side. Borrowed. */
};

/* Raises the descriptor limit to count if that is permitted, and otherwise as far as it is. Returns the
 * limit. An enclave starts with 1,024. */
uint64_t relay_raise_fd_limit(uint64_t count);

/* Opens the port on which the relay accepts. The caller owns *fd. Starts no thread, so it may fork afterwards. IO. */
RC relay_listen(const struct relay_cfg *cfg, int *fd, struct status *why);
/* Takes ownership of that socket, but accepts nothing yet. Copies cfg. IO, NOMEM. */
RC relay_init(struct relay **out, const struct relay_cfg *cfg, int fd, struct status *why);
/* Starts the relay's thread. NOMEM. */
RC relay_start(struct relay *relay);
/* Blocks until no connection may still have bytes from the inner side to deliver, but at most timeout_ms. Any thread. */
void relay_drain(struct relay *const *relays, size_t count, uint32_t timeout_ms);
