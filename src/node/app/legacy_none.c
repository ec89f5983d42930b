/* SPDX-License-Identifier: Apache-2.0 */
/* The hooks of app/legacy.h for a build without the HTTP API. */
#include "app/internal.h"
#include "app/legacy.h"
#include "platform/fields.h"

bool legacy_is_built(void) {
    return false;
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
        http_site_add(&node->env.site, &route);
    }
    return OK;
}

void legacy_stop_serving(struct node *node) {
    (void)node;
}

void legacy_close(struct node *node) {
    (void)node;
}

void legacy_reconnect(struct node *node) {
    (void)node;
}
