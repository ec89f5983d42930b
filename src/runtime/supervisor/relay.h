/* SPDX-License-Identifier: Apache-2.0 */
/* Relays the connections of one port between vsock and loopback. Bytes and half-closes pass unchanged. The
 * outer side of a connection is the host, which is hostile; the inner side is the node.
 *
 * Each relay has its own thread and its own limit, so a flood on one port takes nothing from another.
 *
 * The relay cannot tell an anonymous client from an authenticated one. The node can, and has limits and
 * timeouts for both. The relay therefore never closes a working connection, but only a stalled one: one that
 * has had no response yet, whose outer side does not read, or that the node has finished. */
#pragma once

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
};

/* Listens, but accepts nothing yet. Copies cfg. IO, NOMEM. */
RC relay_init(struct relay **out, const struct relay_cfg *cfg, struct status *why);
/* Starts the relay's thread. NOMEM. */
RC relay_start(struct relay *relay);
/* Returns true if no connection may still have bytes from the node to deliver. Any thread. */
bool relay_is_drained(const struct relay *relay);
