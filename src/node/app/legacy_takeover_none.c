/* SPDX-License-Identifier: Apache-2.0 */
/* The hooks of app/legacy.h for a build without the takeover. */
#include "app/internal.h"
#include "app/legacy.h"

bool legacy_takeover_is_built(void) {
    return false;
}

RC legacy_takeover_init(struct node *node) {
    node->takeover = NULL;
    return OK;
}

RC legacy_start(struct node *node, const struct cluster_questions **peers) {
    *peers = cluster_peers(node->env.cluster);
    return OK;
}

void legacy_cancel(struct node *node) {
    (void)node;
}

void legacy_join(struct node *node) {
    (void)node;
}

void legacy_set_wallet(struct node *node, const struct wallet *wallet) {
    (void)node;
    (void)wallet;
}

void legacy_adopt(struct node *node, struct cluster_secret *secret) {
    (void)node;
    (void)secret;
}

void legacy_takeover_hook_pages(struct node *node) {
    (void)node;
}

void legacy_takeover_close(struct node *node) {
    (void)node;
}
