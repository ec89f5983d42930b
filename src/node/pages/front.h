/* SPDX-License-Identifier: Apache-2.0 */
/* The page for people, at "/": the node and its cluster at a glance. No script, nothing from
 * elsewhere, and whatever others have a say in is escaped. Any thread. */
#pragma once

#include "base/arena.h"
#include "http/text.h"
#include "pages/backups.h"
#include "pages/replication.h"
#include "recovery/recovery.h"
#include "registry/registry.h"
#include "service/status.h"

/* What it shows. Everything is lent. */
struct http_front {
    const struct service_status_cfg *cfg;
    const struct service_snapshot *now;
    const struct recovery_view *recovery;
    const struct recovery_peers *peers;
    struct store_stats own_records; /* Of the cluster's namespace, which is no application's. */
    uint64_t now_ms;                /* Monotonic. */
    uint64_t store_bytes_max;
    struct service_last_backup last_backup;
    const struct auth_instance *instances; /* As the registry has the members. */
    size_t instance_count;
    const struct http_member *others; /* The members beside this node. */
    size_t other_count;
    uint64_t silent_count; /* As http_silent_read gives them. */
    const char *silent_stop;
};

/* Appends the page to out. */
void http_front_write(const struct http_front *front, struct arena *arena, struct http_text *out);

/* Room for the header fields that go with it. */
#define HTTP_FRONT_FIELDS_BYTES 512
/* Writes them, each with its line end: above all, what a browser may load. */
void http_front_fields(char out[static HTTP_FRONT_FIELDS_BYTES]);

/* Whether the client would rather see that page than JSON: it names HTML, and not JSON before it.
 * accept is the value of its header field, or empty. */
bool http_front_is_wanted(struct span accept);
