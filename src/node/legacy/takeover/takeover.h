/* SPDX-License-Identifier: Apache-2.0 */
/* Taking over a running cluster of earlier nodes (docs/operators/takeover.md). Their KMS is the same app with the same
 * master secret, so they are members, but speak another protocol and know nothing of ours. This node gets the
 * secret from one of them, serves keys at once, and data when no earlier node is left and all that they had
 * is here. No data is written back to them. Any thread, _init and _close on one. */
#pragma once

#include <jansson.h>

#include "cluster/cluster.h"
#include "cluster/questions.h"
#include "http/text.h"
#include "registry/service.h"
#include "takeover/book.h"

struct takeover; /* Opaque. */

/* Everything is lent until close. */
struct takeover_cfg {
    const struct service_shared *shared;
    const struct cluster_questions *peers; /* Of the members that are like this node. */
    const struct net_proxy *proxy;
    const char *odyn_url;
    uint32_t patience_ms;  /* For a member that should come first. */
    uint32_t settle_ms;    /* How far apart two equal answers of a stopped node must be. */
    bool requires_tee_key; /* NODE_REQUIRE_TEE_KEY. No takeover begins without it. */
    /* What the replica says of held data has changed. On the takeover's thread. */
    void (*changed)(void *ctx);
    void *ctx;
};

/* Gives *out, NULL on error. NOMEM. */
RC takeover_init(struct takeover **out, const struct takeover_cfg *cfg);
/* Starts its thread. registry has the members; lent until takeover_stop. NOMEM. */
RC takeover_start(struct takeover *takeover, struct registry_service *registry);
/* What waits for members ends within about a second. */
void takeover_cancel(struct takeover *takeover);
/* After that: ends the thread. Nobody asks its questions any more. Accepts one that was not started. */
void takeover_stop(struct takeover *takeover);
/* Takes *takeover: frees, sets NULL. Accepts a closed one. */
void takeover_close(struct takeover **takeover);

/* This node's wallet. */
void takeover_set_wallet(struct takeover *takeover, const struct wallet *wallet);

/* The same questions as cfg.peers has, asked of earlier nodes too where others do not do. Lent until
 * close. */
const struct cluster_questions *takeover_questions(const struct takeover *takeover);
/* Before the secret is adopted: says how, if it came from an earlier node. */
void takeover_adopt(struct takeover *takeover, struct cluster_secret *secret);
/* Writes the URL of the earlier node that gave the secret in use; "": none did. */
void takeover_giver(struct takeover *takeover, char url[static AUTH_URL_BYTES_MAX + 1]);

/* Copies what is known of the earlier nodes; gives whether the takeover is under way. */
bool takeover_view(struct takeover *takeover, struct takeover_book *out);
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
