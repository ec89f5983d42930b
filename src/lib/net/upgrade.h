/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out who ends TLS where a URL leads, over a connected non-blocking socket: a node itself, or a
 * web server in front of one, which is then asked to carry our bytes (docs/reference/protocol.md, section 2).
 * The caller polls the socket and owns it. One thread at a time. */
#pragma once

#include "net/dial.h"
#include "net/tls.h"

struct net_upgrade; /* Opaque. */

/* Gives *out, NULL on error. Copies target. NOMEM, CRYPTO. */
RC net_upgrade_init(struct net_upgrade **out, const struct net_target *target);
/* Takes *upgrade and wipes it. Accepts NULL in it. */
void net_upgrade_close(struct net_upgrade **upgrade);
/* Whether it has something to send; otherwise it waits for the answer. */
bool net_upgrade_wants_to_write(const struct net_upgrade *upgrade);
/* Sends or reads what fd lets it. OK: it is known. AGAIN: to be called when fd is ready again.
 * Anything else is the end, with *why in words that follow "the server ". */
RC net_upgrade_step(struct net_upgrade *upgrade, int fd, struct status *why);
/* After MALFORMED: whether another connection may go better, for which it is ready then. */
bool net_upgrade_retry(struct net_upgrade *upgrade);
/* After OK: gives the session that carries from now on what is read from and written to fd; NULL when
 * a node itself answered, who expects a new connection. */
struct tls *net_upgrade_take(struct net_upgrade *upgrade);
