/* SPDX-License-Identifier: Apache-2.0 */
/* Probes whether the node itself or a reverse proxy terminates TLS at a URL. A reverse proxy is
 * then asked, with an HTTP upgrade, to tunnel the connection to the node
 * (docs/reference/protocol.md, section 2). The caller owns and polls the connected non-blocking
 * socket. One thread at a time. */
#pragma once

#include "net/dial.h"
#include "net/tls.h"

struct net_upgrade; /* Opaque. */

/* Creates *out (NULL on error). Copies target. Errors: NOMEM, CRYPTO. */
RC net_upgrade_init(struct net_upgrade **out, const struct net_target *target);
/* Wipes and frees *upgrade. Accepts *upgrade == NULL. */
void net_upgrade_close(struct net_upgrade **upgrade);
/* Returns true if there are bytes to send, false if it is waiting for the response. */
bool net_upgrade_wants_to_write(const struct net_upgrade *upgrade);
/* Sends or reads as much as fd allows. Returns OK when the probe is complete, or AGAIN to be called
 * when fd is ready. Other errors are final; the caller prepends "the server " to the message in
 * *why. */
RC net_upgrade_step(struct net_upgrade *upgrade, int fd, struct status *why);
/* Returns the HTTP status of the response, or 0 if there is none. */
unsigned net_upgrade_code(const struct net_upgrade *upgrade);
/* After a final error: returns true if it was the handshake with TLS 1.3 that failed, and prepares
 * upgrade for a new connection with TLS 1.2. */
bool net_upgrade_retry(struct net_upgrade *upgrade);
/* After OK: returns the carrier session for all further traffic on fd; the caller owns it. Returns
 * NULL if the node itself answered; the caller must then reconnect. */
struct tls *net_upgrade_take(struct net_upgrade *upgrade);
