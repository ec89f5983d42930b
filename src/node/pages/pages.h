/* SPDX-License-Identifier: Apache-2.0 */
/* The node's public pages: the status page at /, /health, /health/live, /status, /metrics and
 * /metrics/targets. Any thread. */
#pragma once

#include <jansson.h>

#include "auth/view.h"
#include "dispatch/call.h"
#include "dispatch/feature.h"
#include "features/attestation/members.h"
#include "features/recovery/recovery.h"
#include "features/rotation/rotator.h"
#include "http/exchange.h"
#include "http/text.h"
#include "pages/recent.h"
#include "registry/service.h"
#include "rpc/server.h"
#include "state/status.h"

/* Counts of master secret transfers to and from this node. */
struct http_secret_stats {
    uint64_t given_count;
    uint64_t refused_count;
    uint64_t give_failed_count;
    uint64_t fetched_count;
    uint64_t fetch_failed_count;
};

/* The sources of the pages. All pointers are borrowed while pages are served. */
struct http_node {
    struct state_status *status;
    const struct state_shared *shared;
    const struct rpc_server *server;
    struct registry_service *registry;
    const struct feature_slot *features;
    size_t feature_count;
    /* The status page lays these three out by hand. */
    struct recovery *recovery;
    struct rotator *rotator;
    struct attest_members *attest_members; /* NULL on a development node. */
    /* Sums the statistics of all workers. */
    void (*auth_stats)(void *ctx, struct auth_view_stats *out);
    void (*secret_stats)(void *ctx, struct http_secret_stats *out);
    /* Hooks of the legacy modules; either may be NULL. legacy_status returns a new reference to the
     * value of "takeover" in /status, or NULL if out of memory. legacy_metrics appends to /metrics. */
    json_t *(*legacy_status)(void *ctx);
    void (*legacy_metrics)(void *ctx, struct http_text *body);
    void *ctx;
    uint64_t (*now_ms)(void);       /* Monotonic. */
    struct http_recent status_page; /* The caller initializes and closes it. */
};

/* The size limit of a page. */
#define HTTP_PAGE_BYTES_MAX ((size_t)1024 * 1024)

/* Adds the pages' routes to site, which borrows node. */
void http_node_routes(struct http_node *node, struct http_site *site);
