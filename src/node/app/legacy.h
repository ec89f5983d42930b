/* SPDX-License-Identifier: Apache-2.0 */
/* The hooks through which a node uses the modules under node/legacy: the HTTP API, and the takeover
 * from a cluster of Python and Rust nodes. legacy.c and legacy_takeover.c implement them. A build with
 * -DNOVA_KMS_TAKEOVER=OFF links legacy_takeover_none.c instead of the latter. A build with
 * -DNOVA_KMS_LEGACY=OFF also links legacy_none.c, and contains neither module.
 *
 * The lifecycle functions run on the controlling thread, in the order in which they are declared. The
 * last four accept a node whose start failed at any step. */
#pragma once

#include "cluster/cluster.h"
#include "cluster/questions.h"
#include "features/recovery/recovery.h"

struct node;

/* Returns true if this build contains the HTTP API. Any thread. */
bool legacy_is_built(void);
/* Likewise for the takeover. */
bool legacy_takeover_is_built(void);

/* Creates node->legacy. On chain, node->env.cluster must exist. NOMEM. */
RC legacy_init(struct node *node);
/* Adds the routes to node->env.site and the page hooks to node->http. Call it after rpc_server_init and
 * before rpc_server_start. NOMEM, IO, or an error of the Odyn client with node->env.why set. */
RC legacy_serve(struct node *node);
/* On chain: starts the takeover's thread, and sets *peers to the queries that the driver uses to ask
 * other members. *peers is valid until legacy_close. NOMEM. */
RC legacy_start(struct node *node, const struct cluster_questions **peers);
/* Interrupts the takeover's requests, so that the driver can stop. */
void legacy_cancel(struct node *node);
/* Waits for the takeover's thread. The driver must have stopped. */
void legacy_join(struct node *node);
/* Stops the HTTP API and waits for its Odyn jobs. Call it before rpc_server_close. */
void legacy_stop_serving(struct node *node);
/* Frees node->legacy. Call it after rpc_server_close and before cluster_close. */
void legacy_close(struct node *node);

/* On the driver's thread: Odyn has reported the node's wallet. */
void legacy_set_wallet(struct node *node, const struct wallet *wallet);
/* On the controlling thread: the wallet has changed, so the HTTP API reconnects to Odyn. */
void legacy_reconnect(struct node *node);
/* On the driver's thread, before the node adopts a master secret: corrects secret->is_new if the secret
 * came from a Python or Rust node. */
void legacy_adopt(struct node *node, struct cluster_secret *secret);

/* The takeover's parts of legacy_init, legacy_serve and legacy_close, which call them. */
RC legacy_takeover_init(struct node *node);
void legacy_takeover_hook_pages(struct node *node);
void legacy_takeover_close(struct node *node);
