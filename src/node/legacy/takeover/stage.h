/* SPDX-License-Identifier: Apache-2.0 */
/* The staging area: the old nodes' records, in reserved namespaces of the replicated store, until the takeover
 * finishes (settle.h).
 *
 * For an ordinary key it has one entry per old node: the version in that node's latest snapshot. When the key
 * vanishes from the snapshot, the entry is marked as dropped, so that it outranks stale copies on other nodes.
 * When the node restarts the key's version vector, a second entry keeps the dropped version. For a wallet key it has every version ever seen, because the old nodes overwrite wallets.
 *
 * An entry's name is a hash of the key, followed by the node's instance id or, for a wallet, a hash of the
 * version. Staging the same snapshot twice changes nothing. One owner thread. */
#pragma once

#include "takeover/findings.h"
#include "takeover/record.h"
#include "takeover/stored_records.h"

/* Further versions of a wallet key are reported as lost. */
#define TAKEOVER_WALLET_VERSION_COUNT_MAX 64u

/* A complete, authenticated snapshot. */
struct takeover_source {
    uint64_t instance_id;
    struct takeover_snapshot snapshot;
    struct takeover_marker marker; /* Markers are not staged. */
};
struct takeover_staged {
    uint64_t live_count; /* Records that hold a value, including those that cannot be migrated. */
    bool is_changed;     /* It differs from the node's previous snapshot by more than expiry. */
    struct takeover_findings findings;
};
/* Stages a snapshot. After an error, part of it may be staged, and the next snapshot completes that. Returns the
 * errors of takeover_stored_records_put and takeover_stored_records_get. */
RC takeover_stage_take(struct takeover_stored_records *stored_records,
                       const struct takeover_source *source, struct takeover_staged *out,
                       struct status *why);

/* The staged versions of one key, in stored_records->arena. */
struct takeover_versions {
    uint64_t app_id;
    size_t count;
    struct takeover_record *at;
    struct state_store_entry *names;
};
/* Returns the errors of takeover_stored_records_get. A key that is not staged has count 0. */
RC takeover_stage_find(struct takeover_stored_records *stored_records, uint64_t app_id,
                       struct span key, struct takeover_versions *out);
/* Calls visit_cb for each staged key, until it fails. Resets stored_records->arena before each call. */
RC takeover_stage_walk(struct takeover_stored_records *stored_records, void *ctx,
                       RC (*visit_cb)(void *ctx, const struct takeover_versions *versions));
/* Decrypts a live record's value into stored_records->arena. INVALID with *reason: the record cannot be migrated. CRYPTO,
 * NOMEM. */
RC takeover_stage_open(struct takeover_stored_records *stored_records, uint64_t app_id,
                       const struct takeover_record *record, struct span *value,
                       enum takeover_reason *reason);
/* Deletes every entry. Returns the errors of takeover_stored_records_delete. */
RC takeover_stage_clear(struct takeover_stored_records *stored_records);
