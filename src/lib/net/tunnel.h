/* SPDX-License-Identifier: Apache-2.0 */
/* Sends a CONNECT request to an HTTP proxy and reads the response, over a connected non-blocking
 * socket. The caller owns and polls the socket. One thread at a time. */
#pragma once

#include "net/proxy.h"

struct net_tunnel; /* Opaque. */

/* Creates *out (NULL on error). Copies what it needs from proxy and target. Errors: NOMEM. */
RC net_tunnel_init(struct net_tunnel **out, const struct net_proxy *proxy,
                   const struct net_target *target);
/* Wipes and frees *tunnel. Accepts *tunnel == NULL. */
void net_tunnel_close(struct net_tunnel **tunnel);
/* Resets the tunnel for a new connection to the same proxy. */
void net_tunnel_restart(struct net_tunnel *tunnel);
/* Returns true if there are bytes to send, false if it is waiting for the response. */
bool net_tunnel_wants_to_write(const struct net_tunnel *tunnel);
/* Sends or reads as much as fd allows. Returns OK when the tunnel is established and the next byte
 * on fd is the target's, or AGAIN to be called when fd is ready. Other errors are final; the caller
 * prepends the subject to the message in *why. */
RC net_tunnel_step(struct net_tunnel *tunnel, int fd, struct status *why);
