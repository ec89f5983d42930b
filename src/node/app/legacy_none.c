/* SPDX-License-Identifier: Apache-2.0 */
/* The hooks of app/legacy.h for a build without the HTTP API and the takeover. */
#include "app/internal.h"
#include "app/legacy.h"
#include "platform/fields.h"

bool legacy_is_built(void) {
    return false;
}

void legacy_hook_recovery(struct recovery_cfg *cfg) {
    cfg->takeover_loss = NULL;
    cfg->accept_loss = NULL;
}

RC legacy_init(struct node *node) {
    node->legacy = NULL;
    return OK;
}

static void refuse_cb(void *ctx, struct http_exchange *x) {
    (void)ctx;
    platform_fault_answer(x, PLATFORM_FAULT_TURNED_OFF, NULL);
}

/* The API's paths must not return 404. The platform's runtime reads that status as "no such key", and
 * would generate a new wallet for an application that has one. */
RC legacy_serve(struct node *node) {
    static const char *const paths[] = { "/nonce", "/nodes", "/kms/" };
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
        const struct http_route route = {
            .path = paths[i],
            .verbs = HTTP_VERB_BIT(GET) | HTTP_VERB_BIT(POST) | HTTP_VERB_BIT(PUT) |
                     HTTP_VERB_BIT(DELETE),
            .body_bytes_max = PLATFORM_BODY_BYTES_MAX,
            .is_plain_only = true,
            .handle = refuse_cb,
        };
        http_site_add(&node->site, &route);
    }
    return OK;
}

RC legacy_start(struct node *node, const struct cluster_questions **peers) {
    *peers = cluster_peers(node->cluster);
    return OK;
}

void legacy_cancel(struct node *node) {
    (void)node;
}

void legacy_join(struct node *node) {
    (void)node;
}

void legacy_stop_serving(struct node *node) {
    (void)node;
}

void legacy_close(struct node *node) {
    (void)node;
}

void legacy_set_wallet(struct node *node, const struct wallet *wallet) {
    (void)node;
    (void)wallet;
}

void legacy_reconnect(struct node *node) {
    (void)node;
}

void legacy_adopt(struct node *node, struct cluster_secret *secret) {
    (void)node;
    (void)secret;
}

void legacy_secret_source(struct node *node, char url[static AUTH_URL_BYTES_MAX + 1]) {
    (void)node;
    url[0] = '\0';
}
