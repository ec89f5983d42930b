/* SPDX-License-Identifier: Apache-2.0 */
/* The identity of an application on plain Nitro. It has no wallet. It shows each node an attestation document, and
 * gets a ticket that makes its TLS key act as the image's grant (docs/reference/protocol.md).
 *
 * The host chooses what is behind each vsock port, for each connection. A ticket is therefore kept under the wallet of
 * the node that issued it, and is chosen inside the handshake. A new connection is screened in one of two ways:
 *
 *     without a ticket for that node    Attest; then the channel reconnects
 *     with a ticket                     the node checks the grant, and proves the pinned signer (screen.h)
 *
 * Only the second admits calls. A port has one connection, and briefly two while a renewed ticket replaces the old one.
 * Use it on the client's thread. */
#pragma once

#include "libnovakms/app/app_file.h"
#include "rpc/channel.h"

struct attester; /* Opaque. */
struct novakms;

struct attester_cfg {
    const struct app_file *file; /* Borrowed. It must be bound, and have nodes. */
    /* Runs when a port's state changes, with a borrowed message, or NULL once the port works. May be NULL. */
    void (*note_cb)(uint16_t port, const char *problem);
    uint32_t
        renew_ms; /* For tests: renews each ticket at this age. 0: after most of its lifetime. */
};

/* Holds "vsock:PORT," for each node. */
#define ATTESTER_SERVERS_BYTES (APP_NODE_COUNT_MAX * sizeof("vsock:65535"))
/* Writes the file's nodes in the syntax of novakms_cfg.servers, and returns out. */
const char *attester_list_servers(const struct app_file *file,
                                  char out[static ATTESTER_SERVERS_BYTES]);

/* Sets client->attester, and pins the file's signer. Copies cfg. Errors, with *why: INVALID without a pin; those of
 * enclave_require; NOMEM. */
RC attester_init(struct novakms *client, const struct attester_cfg *cfg, struct status *why);
/* Returns true while the security module is called. If the client is closing by then, its release_cb runs afterwards. */
bool attester_is_busy(const struct attester *attester);
/* Frees *attester, and sets it to NULL. Accepts NULL. It must not be busy. */
void attester_close(struct attester **attester);

/* Completes the configuration of the channel for the file's node with this index. */
void attester_configure(struct attester *attester, size_t idx, struct rpc_channel_cfg *cfg);
/* The ticket_cb of the client's TLS configuration. */
struct tls_ticket attester_choose_ticket(void *check_ctx, const struct identity_peer *server);
/* For a call that has reached no admitted node. If a port's latest state is a refusal, that becomes the message in
 * *why, preferably one that concerns the grant. The code becomes PERMISSION_DENIED if every port denies the grant, and
 * otherwise stays: one server that has proved nothing must not make an outage look final. */
void attester_explain(const struct attester *attester, struct status *why);
/* Call before each attempt. Starts the renewals that are due, and leaves connections whose tickets expire. */
void attester_refresh(struct attester *attester);
