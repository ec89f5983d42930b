/* SPDX-License-Identifier: Apache-2.0 */
/* The takeover migrates a running cluster of old (Python and Rust) nodes to new (C) nodes; see
 * docs/platform/takeover.md. Old and new nodes are instances of the same KMS app and share its
 * master secret, so all are members. But the old nodes speak another protocol.
 *
 * A new node fetches the master secret from an old node and serves derived keys at once. It
 * serves stored data when no old node is left and all their data has arrived. No data is written
 * back to the old nodes.
 *
 * Any thread may call these functions; call takeover_init and takeover_close on the same thread. */
#pragma once

#include <jansson.h>

#include "cluster/cluster.h"
#include "cluster/questions.h"
#include "http/text.h"
#include "registry/service.h"
#include "takeover/bookkeeping.h"

struct takeover; /* Opaque. */

/* All pointers are borrowed until takeover_close. */
struct takeover_cfg {
    const struct state_shared *shared;
    const struct cluster_questions *peers; /* Queries the other new nodes. */
    const struct net_proxy *proxy;
    const char *odyn_url;
    uint32_t patience_ms;  /* How long to wait for a new node that should go first. */
    uint32_t settle_ms;    /* The minimum time between two identical snapshots of a stopped node. */
    bool requires_tee_key; /* NODE_REQUIRE_TEE_KEY. No takeover begins without it. */
    /* Called on the takeover's thread when the replica stops withholding data. */
    void (*changed)(void *ctx);
    void *ctx;
};

/* Creates a takeover that the caller owns; *out is NULL on error. NOMEM. */
RC takeover_init(struct takeover **out, const struct takeover_cfg *cfg);
/* Starts the thread. registry supplies the members, and is borrowed until takeover_stop. NOMEM. */
RC takeover_start(struct takeover *takeover, struct registry_service *registry);
/* Makes all requests to members return within about a second. */
void takeover_cancel(struct takeover *takeover);
/* Joins the thread. Call it after takeover_cancel, when takeover_questions is no longer in use.
 * Accepts a takeover that was not started. */
void takeover_stop(struct takeover *takeover);
/* Frees *takeover and sets it to NULL. Accepts NULL. */
void takeover_close(struct takeover **takeover);

/* Sets this node's wallet. */
void takeover_set_wallet(struct takeover *takeover, const struct wallet *wallet);

/* Returns queries like cfg.peers that fall back to old nodes when no new node has the answer.
 * Valid until takeover_close. */
const struct cluster_questions *takeover_questions(const struct takeover *takeover);
/* Call it before the node adopts a master secret. If the secret came from an old node, this sets
 * secret->is_new to whether this node is the first new node. */
void takeover_adopt(struct takeover *takeover, struct cluster_secret *secret);

/* Copies the latest bookkeeping to *out. Returns true if a takeover is under way. */
bool takeover_view(struct takeover *takeover, struct takeover_bookkeeping *out);
/* Returns true if the takeover cannot finish until KMSRegistry's owner accepts a loss. Writes its id and a
 * summary. */
bool takeover_loss(struct takeover *takeover, uint8_t id[static TAKEOVER_LOSS_ID_BYTES], char *text,
                   size_t text_bytes);
/* Records that the owner accepts the loss with that id; the caller has verified the signature. The next round
 * replicates it. Returns false if the current loss has another id. */
bool takeover_accept(struct takeover *takeover, struct span id);
/* Returns a new reference to the value of "takeover" in /status, or NULL if out of memory. The value is
 * JSON null if there has been no takeover, or if takeover is NULL. */
json_t *takeover_status(struct takeover *takeover);
/* Appends the takeover's metrics to body. They are all 0 if takeover_status is JSON null. */
void takeover_write_metrics(struct takeover *takeover, struct http_text *body);
