/* SPDX-License-Identifier: Apache-2.0 */
/* What the pages say of the cluster: /status.cluster, and the metrics of replication. Any
 * thread. */
#pragma once

#include <jansson.h>

#include "http/text.h"
#include "pages/pages.h"

/* A member beside this node, as it was at one moment. The view's own url and error are not to be used:
 * they were lent. */
struct http_member {
    struct replica_view view;
    char url[AUTH_URL_BYTES_MAX + 16];
    char error[REPLICA_ERROR_BYTES];
};
/* False past the last one. */
bool http_member_read(const struct http_node *node, size_t idx, struct http_member *out);

#define HTTP_STOP_BYTES (REGISTRY_SILENT_COUNT_MAX * 21 + 160)
/* Gives how many instances the registry lists and nobody hears, and writes the command with which
 * their owner ends that; empty for none. Each start of a node is an instance, and the registry does not
 * know when it is over. */
uint64_t http_silent_read(const struct http_node *node, char stop[static HTTP_STOP_BYTES]);

/* Gives the "cluster" object; NULL when memory is out. */
json_t *http_cluster_object(const struct http_node *node, const struct service_snapshot *now);
/* Appends the metrics of replication, durability and the master secret to body. */
void http_write_replication(const struct http_node *node, struct http_text *body);
