/* SPDX-License-Identifier: Apache-2.0 */
/* The records of the old (Python and Rust) nodes, which return all their data in one snapshot.
 * This file parses snapshots and decides which of two versions of a key wins. Pure. Any thread. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "base/wallet.h"

/* The nonce and tag of an encrypted value. */
#define TAKEOVER_OVERHEAD_BYTES 28u
#define TAKEOVER_VALUE_BYTES_MAX (1048576u + 128u)
#define TAKEOVER_DELETED_KEEP_MS UINT64_C(86400000)
/* An old node refuses a record whose timestamp is further ahead of its own clock. */
#define TAKEOVER_SKEW_MS 15000u

/* An entry of a version vector: how often a node has written the key. */
struct takeover_count {
    struct wallet writer;
    uint64_t count;
};

struct takeover_record {
    struct span key;   /* UTF-8. It may be empty, or longer than this store allows. */
    struct span value; /* Nonce, ciphertext, tag. Empty for a tombstone. */
    bool is_deleted;
    /* The node had this version, and it has expired or vanished since. Implies is_deleted. */
    bool is_dropped;
    uint64_t updated_unix_ms;
    uint64_t ttl_ms; /* 0: no expiry. */
    /* The version vector: sorted by writer, without duplicates. */
    const struct takeover_count *clock;
    size_t clock_count;
};

/* How one version vector relates to another. */
enum takeover_order {
    TAKEOVER_SAME,
    TAKEOVER_OLDER,
    TAKEOVER_NEWER,
    TAKEOVER_CONCURRENT, /* Neither writer knew of the other version. */
};
enum takeover_order takeover_record_compare(const struct takeover_record *record,
                                            const struct takeover_record *other);
/* Returns true if record's writer knew of other. A greater version vector shows that, unless other was
 * written later: an old node that has forgotten a key restarts its vector at 1. */
bool takeover_record_replaces(const struct takeover_record *record,
                              const struct takeover_record *other, uint64_t now_unix_ms);
/* Orders versions that do not replace each other, as the old nodes do: by timestamp, then by ciphertext. A
 * dropped version is later than its own copy on another node. */
bool takeover_record_is_later(const struct takeover_record *record,
                              const struct takeover_record *other);
/* Returns true if the record has expired, or is a tombstone that an old node would have
 * collected. */
bool takeover_record_is_gone(const struct takeover_record *record, uint64_t now_unix_ms);

/* Returns the size of the record's staged form, which is the same bytes on every node. */
size_t takeover_record_bytes(const struct takeover_record *record);
/* Appends the staged form to w. TOO_BIG. */
RC takeover_record_write(const struct takeover_record *record, struct writer *w);
/* Reads the staged form. *out borrows from packed and the arena. MALFORMED, TRUNCATED, NOMEM. */
RC takeover_record_read(struct span packed, struct arena *arena, struct takeover_record *out);

/* A cursor over a snapshot, whose text it borrows: {"status":"ok","data":{"<app
 * id>":[record,..]}}. */
struct takeover_snapshot {
    struct reader apps;
    struct reader records; /* The remaining records of app_id. */
    uint64_t app_id;
};
/* MALFORMED, TRUNCATED, TOO_BIG: the text is no snapshot. That includes a delta, which has the same "data"
 * and is encrypted with the same keys. */
RC takeover_snapshot_open(struct span text, struct takeover_snapshot *out);
/* Returns the next record, in the arena, and sets app_id. NOT_FOUND after the last record. MALFORMED: this
 * record cannot be read, and the caller may continue; app_id is 0 if no application can have it. NOMEM. */
RC takeover_snapshot_next(struct takeover_snapshot *snapshot, struct arena *arena,
                          struct takeover_record *out);

/* An old node signs that it answered a request, but not what it answered, so a proxy could substitute an older
 * snapshot. A new node therefore writes a marker first, and requires it in the snapshot. The marker is a
 * tombstone in the KMS's own namespace, with the key TAKEOVER_MARKER_PREFIX followed by the writer's wallet. */
#define TAKEOVER_MARKER_PREFIX "takeover/"
struct takeover_marker {
    uint64_t app_id;
    struct takeover_count version; /* The count grows with each marker. */
};
/* Returns true if the record is any new node's marker. */
bool takeover_record_is_marker(const struct takeover_record *record, uint64_t app_id,
                               const struct takeover_marker *marker);
/* Searches for that marker or a later one of its writer. Resets the arena. NOT_FOUND, NOMEM. */
RC takeover_snapshot_find_marker(struct takeover_snapshot snapshot,
                                 const struct takeover_marker *marker, struct arena *arena);
