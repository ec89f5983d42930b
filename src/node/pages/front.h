/* SPDX-License-Identifier: Apache-2.0 */
/* The HTML status page at "/": the node and its cluster at a glance. It has no scripts and loads
 * no external resources. All text that others can influence is escaped. Any thread. */
#pragma once

#include "base/arena.h"
#include "features/attestation/members.h"
#include "features/backup/pages.h"
#include "features/recovery/recovery.h"
#include "features/rotation/rotator.h"
#include "http/text.h"
#include "pages/replication.h"
#include "registry/registry.h"
#include "state/degraded.h"
#include "state/status.h"

/* The page's data. All pointers are borrowed during the call. */
struct http_front {
    const struct state_status_cfg *cfg;
    struct state_signers signers;
    const struct state_snapshot *now;
    const struct state_degraded *degraded;
    const struct recovery_view *recovery;
    const struct recovery_peers *peers;
    struct store_stats own_records; /* Of the cluster's own namespace. */
    uint64_t now_ms;                /* Monotonic. */
    uint64_t store_bytes_max;
    struct backup_last last_backup;
    struct rotator_view rotation;
    const struct auth_instance *instances; /* The members, from the registry. */
    size_t instance_count;
    const struct state_member *others; /* The other members, from replication. */
    size_t other_count;
    uint64_t silent_count; /* This and silent_stop are from http_silent_read. */
    const char *silent_stop;
    struct attest_members *attest_members; /* May be NULL. */
};

/* Appends the page to out. */
void http_front_write(const struct http_front *front, struct arena *arena, struct http_text *out);

/* The size of the page's response headers. */
#define HTTP_FRONT_FIELDS_BYTES 512
/* Writes the page's headers, each with CRLF. They include the Content-Security-Policy. */
void http_front_fields(char out[static HTTP_FRONT_FIELDS_BYTES]);

/* Returns true if the client prefers the HTML page: its Accept header lists HTML, and does not
 * list JSON before it. accept may be empty. */
bool http_front_is_wanted(struct span accept);
