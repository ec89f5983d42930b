/* SPDX-License-Identifier: Apache-2.0 */
/* The in-memory store of encrypted records, with one namespace per application. Each node holds a
 * full replica. Replicas converge because store_merge is the join of a lattice: for each key, the
 * record with the greater timestamp wins (src/core/replica/PROOF.md has the proof). The
 * store is pure: time and random bytes are arguments, and values are opaque ciphertext.
 *
 * Terms used in this module:
 * - stamp: the hybrid logical clock (HLC) timestamp of a write (stamp.h).
 * - writer: an incarnation, the random id under which a node writes until it restarts or resets.
 * - known: the version vector. It "covers" a stamp that is not above its entry for that writer.
 * - floor: the garbage-collection horizon per writer, the join of all collected stamps.
 * - dead record: a tombstone or an expired value.
 *
 * Threads: the store has no lock. A caller with several threads wraps it in one mutex, and holds
 * that mutex while it uses borrowed results.
 *
 * Cost: no call walks a namespace or the list of namespaces. A get is O(1), and so is a put over a
 * value without a TTL. Other writes are O(log n), and a list is O(log n) plus its results.
 *
 * Memory: client writes are bounded by app_bytes_max and total_bytes_max. A small app may use
 * reserve_bytes more, so that other apps cannot crowd it out. Merges are bounded by hard_bytes_max.
 * Each record is charged its key, its ciphertext and STORE_RECORD_BYTES; a dead record is charged
 * until it is collected. Each namespace adds STORE_NAMESPACE_BYTES to the totals.
 * An application's internal namespace (base/record.h) shares the application's quota.
 *
 * Failure: a call that fails has no visible effect, even if it runs out of memory. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/err.h"
#include "base/record.h"
#include "base/siphash.h"
#include "store/stamp.h"

struct store; /* Opaque. */

#define STORE_TTL_MS_MAX RECORD_TTL_MS_MAX
/* The overhead of a record beyond its key and ciphertext: its header, its expiry queue entry, its
 * share of the hash table and the indexes, and malloc's rounding. */
#define STORE_RECORD_BYTES 256
#define STORE_NAMESPACE_BYTES 2560
/* The most expired records that one store_list call skips. */
#define STORE_LIST_SKIP_MAX 1024
/* The most records that one store_log_read call examines. */
#define STORE_LOG_SCAN_MAX 4096
/* Delay before collection is retried for a dead record that some member does not cover yet. */
#define STORE_COLLECT_RETRY_MS 60000

struct store_cfg {
    uint8_t hash_key[SIPHASH_KEY_BYTES]; /* Random, because callers choose the keys and writers. */
    uint8_t writer[STORE_WRITER_BYTES];  /* This incarnation: random, and never all zero. */
    uint64_t app_bytes_max;              /* Per-app quota for client writes. */
    /* This many bytes of an app's dead records count only toward the totals, not toward its
     * quota. */
    uint64_t dead_bytes_free;
    uint64_t total_bytes_max; /* Quota for client writes over all namespaces. */
    /* An app of at most this size, namespace included, may use the reserve. */
    uint64_t share_bytes;
    uint64_t reserve_bytes;          /* Available to small apps beyond total_bytes_max. */
    uint64_t hard_bytes_max;         /* Limit for merges; at least total_bytes_max. */
    uint64_t ciphertext_bytes_max;   /* Limit of one stored value, with nonce and tag. */
    uint64_t tombstone_count_max;    /* Per app. Only deletes of values with a TTL exceed it. */
    uint64_t tombstone_retention_ms; /* Minimum age at which a record is collected. */
    uint64_t clock_skew_ms;          /* How far ahead of the local clock a stamp may be. */
    uint32_t namespace_count_max;    /* For client writes; 1 to 2^24. */
    /* Limit of entries in the version vector; 2 to 2^20. Writers that appear only in records do not
     * count. */
    uint32_t writer_count_max;
    uint32_t recent_count_max; /* Changes remembered for store_digests; may be 0. */
};

/* Creates a store that the caller owns; *out is NULL on error. Copies cfg. BAD_CONFIG if a field is
 * out of range; NOMEM. */
RC store_init(struct store **out, const struct store_cfg *cfg);
/* Frees *store and sets it to NULL. Accepts NULL in *store. Cannot fail. */
void store_close(struct store **store);

/* ---- Client operations ---- */

/* Why a write or a merge was refused; the names are the labels of a metric. */
#define STORE_REFUSAL_MAP(X)      \
    X(NONE, "none")               \
    X(KEY, "key")                 \
    X(SEALED, "sealed")           \
    X(TTL, "ttl")                 \
    X(SEEN, "seen_future")        \
    X(CLOCK, "clock")             \
    X(APP_BYTES, "app_bytes")     \
    X(TOTAL_BYTES, "total_bytes") \
    X(TOMBSTONES, "tombstones")   \
    X(NAMESPACES, "namespaces")   \
    X(EXISTS, "exists")           \
    X(SKEW, "skew")               \
    X(MALFORMED, "malformed")     \
    X(HARD_BYTES, "hard_bytes")   \
    X(WRITERS, "writers")         \
    X(MEMORY, "memory")
#define STORE_REFUSAL_ENUM(name, text) STORE_REFUSED_##name,
enum store_refusal { STORE_REFUSAL_MAP(STORE_REFUSAL_ENUM) STORE_REFUSAL_COUNT };
#undef STORE_REFUSAL_ENUM
/* Returns the refusal's label, for example "app_bytes". */
const char *store_refusal_name(enum store_refusal refusal);

struct store_write {
    uint64_t app_id;
    struct span key;        /* 1 to STORE_KEY_BYTES_MAX bytes. */
    struct span ciphertext; /* 1 to ciphertext_bytes_max bytes; not read by store_delete. */
    uint64_t ttl_ms;        /* 0 means never; at most STORE_TTL_MS_MAX; not read by store_delete. */
    uint64_t now_unix_ms;
    struct store_stamp seen; /* The highest stamp that the client has presented, or none. */
    bool only_new;           /* Fail if the key has a live value. Ignored by store_delete. */
    bool was_here; /* A restored record or one of the cluster's own: only hard_bytes_max applies. */
};

struct store_written {
    struct store_stamp stamp;   /* The stamp of this write; none on failure. */
    bool existed;               /* The key had a live value before. */
    enum store_refusal refusal; /* The reason for a failure; NONE on success. */
};

/* Stores w's value under a new stamp, which is greater than the stamp of the replaced record, than
 * w->seen, and than every stamp this writer has issued. The record and this writer's entry in the
 * version vector change together. Copies key and ciphertext, which must not be borrowed from s.
 * Always fills *out. Errors, with out->refusal:
 *   INVALID   KEY: empty; SEALED: empty ciphertext; TTL: over STORE_TTL_MS_MAX; CLOCK: the time is
 *             past the year 10889
 *   TOO_BIG   KEY, SEALED: over the size limit
 *   FUTURE    SEEN: w->seen, or CLOCK: a local stamp, is later than now + clock_skew_ms
 *   QUOTA     APP_BYTES, TOTAL_BYTES, NAMESPACES, TOMBSTONES. The byte quotas never refuse a write
 *             that does not grow its record. TOMBSTONES never refuses to delete a value with a TTL.
 *   EXISTS    EXISTS: only_new is set and the key has a live value
 *   NOMEM     MEMORY */
RC store_put(struct store *s, const struct store_write *w, struct store_written *out);
/* Like store_put, but writes a tombstone. It does so even for a key that this replica has never
 * seen, because another replica may hold it. */
RC store_delete(struct store *s, const struct store_write *w, struct store_written *out);
/* Checks a write as store_put does, or as store_delete does if w->ciphertext is empty, without making it.
 * May free expired values. Fills out->refusal and out->existed. Returns the errors of store_put. */
RC store_admit(struct store *s, const struct store_write *w, struct store_written *out);

enum store_state { STORE_LIVE, STORE_EXPIRED, STORE_TOMBSTONE };

struct store_record {
    uint64_t app_id;
    struct span key;
    /* Empty for a tombstone, and for an expired value whose bytes were freed. */
    struct span ciphertext;
    struct store_stamp stamp;
    /* The stamp that this write replaced on its writer's replica, or none. If `stamp` is of a
     * ballot writer, this is the value's version where that differs from `stamp`. */
    struct store_stamp replaced;
    uint64_t ttl_ms;          /* 0 means never. */
    uint64_t expires_unix_ms; /* 0 means never. */
    enum store_state state;   /* At the time of the query. Log pages ignore the time. */
    uint64_t position;        /* In the change log. */
};

/* Returns the version that conditions compare. A value keeps its version when another node completes
 * its conditional write under a new stamp. */
static inline struct store_stamp store_record_version(const struct store_record *r) {
    bool is_restamped =
        store_writer_is_ballot(r->stamp.writer) && !store_stamp_is_none(&r->replaced);
    return is_restamped ? r->replaced : r->stamp;
}

/* Reads a record. *out is borrowed until the next call that changes s. NOT_FOUND if there is no
 * live value: *out then has the stamp of the tombstone or expired value, or is all zero. */
RC store_get(const struct store *s, uint64_t app_id, struct span key, uint64_t now_unix_ms,
             struct store_record *out);

struct store_range {
    uint64_t app_id;
    struct span prefix; /* Only keys that start with it; empty for all. */
    struct span after;  /* Only keys greater than it; empty for the first page. */
    uint64_t now_unix_ms;
    size_t limit; /* Capacity of the output array; at least 1. */
};

struct store_page {
    size_t count;
    bool more;              /* Call again with after = next_after. The page may be empty. */
    struct span next_after; /* Borrowed, like the records; empty unless `more`. */
};

/* Fills out[0..page->count) with the live records of the range in key order. They are borrowed
 * until the next call that changes s. One call returns at most `limit` records and skips at most
 * STORE_LIST_SKIP_MAX expired ones, so a page can be short or empty: the range ends only when
 * `more` is false. A key that has a value throughout the listing is returned exactly once. INVALID
 * if limit is 0, or if `after` is set and does not start with `prefix`. */
RC store_list(const struct store *s, const struct store_range *range, struct store_record *out,
              struct store_page *page);

/* ---- The version vector ---- */

struct store_known_entry {
    uint8_t writer[STORE_WRITER_BYTES];
    uint64_t hlc;
};

/* A version vector: every write of `writer` up to `hlc` is in the replica or was superseded.
 * Writers without an entry have the value rest_hlc, which starts at 0. Entries are unordered, one
 * per writer. */
struct store_known {
    const struct store_known_entry *entries;
    size_t count;
    uint64_t rest_hlc;
};

/* Returns true if this replica's version vector covers the stamp. STORE_STAMP_NONE is always
 * covered. */
bool store_covers(const struct store *s, const struct store_stamp *stamp);
/* Like store_covers, for any version vector. O(count). */
bool store_known_covers(const struct store_known *known, const struct store_stamp *stamp);
/* Returns true if the version vector is empty. */
bool store_knows_nothing(const struct store *s);
/* Returns the number of entries that store_known_copy writes; at most writer_count_max. */
size_t store_known_count(const struct store *s);
/* Copies this replica's version vector to entries and points *out at them. TOO_BIG if
 * entry_count_max is less than store_known_count. */
RC store_known_copy(const struct store *s, struct store_known_entry *entries,
                    size_t entry_count_max, struct store_known *out);
/* Joins a peer's version vector into the local one. Call it only after all of the peer's records
 * are merged. All or nothing. FUTURE: an entry is later than now + clock_skew_ms. INVALID: the
 * peer's entry for the local writer is above the local entry, or a writer is all zero. QUOTA: over
 * writer_count_max, which is counted as a WRITERS refusal. */
RC store_join_known(struct store *s, const struct store_known *peer, uint64_t now_unix_ms);
/* Checks that store_join_known would accept peer, and reserves the memory. Returns the same errors. */
RC store_reserve_known(struct store *s, const struct store_known *peer, uint64_t now_unix_ms);
/* Raises rest_hlc and drops the entries that it covers, so that the vector does not grow with every
 * restart of every node. The caller guarantees that every write up to hlc is here: it has completed
 * a pull from every member after that member's clock passed hlc. FUTURE if hlc is within
 * tombstone_retention_ms of now, because a new writer needs time to become known. */
RC store_compact_known(struct store *s, uint64_t hlc, uint64_t now_unix_ms);
/* Returns the local writer: STORE_WRITER_BYTES bytes, borrowed until store_reset. */
const uint8_t *store_writer(const struct store *s);

/* ---- Replication ---- */

struct store_remote {
    uint64_t app_id;
    struct span key;
    struct span ciphertext; /* Empty for a tombstone, or a value that expired at the sender. */
    struct store_stamp stamp;
    struct store_stamp replaced;
    uint64_t ttl_ms;
    bool tombstone;
    uint64_t hash; /* Set by store_merge_ahead; 0 if that was not called. */
    /* The replica had this record and lost it. Accept it even though the version vector covers it,
     * if the key is absent. The caller has established that it was not collected. */
    bool is_lost;
};

enum store_outcome {
    STORE_MERGE_REFUSED, /* Nothing changed; the error and `refusal` say why. */
    STORE_MERGE_APPLIED, /* The record is the newest for its key, and is now stored. */
    STORE_MERGE_SAME,    /* The record was already stored. */
    STORE_MERGE_OLDER,   /* The stored record is newer and stays. */
    /* The key is absent and the version vector covers the record: it was superseded and collected,
     * and is not resurrected. */
    STORE_MERGE_STALE,
};

struct store_merged {
    enum store_outcome outcome;
    bool conflict; /* The winner's writer had not seen the loser. */
    enum store_refusal refusal;
};

/* Prefetches into the CPU cache what store_merge will look up for r, and sets r->hash. Call it for
 * a few dozen records just before merging them, with no reset in between. */
void store_merge_ahead(const struct store *s, struct store_remote *r);
/* Merges one record from another replica: the greater stamp wins. The result does not depend on the
 * order, duplication or loss of other records. Copies key and ciphertext, which must not be
 * borrowed from s. Always fills *out, and counts refusals by reason. Client quotas do not apply.
 * Errors, with out->refusal:
 *   FUTURE     SKEW: later than now + clock_skew_ms, or expired only at the sender. Transient.
 *   TOO_BIG    KEY, SEALED
 *   MALFORMED  MALFORMED: no key, no stamp, a stamp not above the one it replaced, an empty value,
 *             a tombstone with a value, a TTL over the limit, or a stamp of the local writer that
 *             it never issued
 *   QUOTA      HARD_BYTES, WRITERS: the node must leave service
 *   NOMEM      MEMORY */
RC store_merge(struct store *s, const struct store_remote *r, uint64_t now_unix_ms,
               struct store_merged *out);

/* Stores a decided conditional write. r->stamp is of this store's ballot writer and above all its
 * earlier commits. Raises that writer's entry in the version vector in the same step, also if the key
 * already has a greater stamp. Copies key and value. Returns the errors of store_merge, and AGAIN if
 * the stamp is not above the garbage-collection horizon. Changes nothing on error. */
RC store_commit(struct store *s, const struct store_remote *r, uint64_t now_unix_ms);

/* Returns the garbage-collection horizon: a record with this hlc or less may have been collected. */
uint64_t store_horizon_hlc(const struct store *s);
/* Returns true if the stamp is above the garbage-collection horizon: no record that new was
 * collected, here or on a replica whose floor was joined. Returns false if this cannot be known
 * because the version vector was compacted past the stamp. */
bool store_is_after_collected(const struct store *s, const struct store_stamp *stamp);
/* Returns a keyed hash of app, key and stamp, never 0. Different versions collide only at
 * random. */
uint64_t store_version_hash(const struct store *s, const struct store_remote *r);

struct store_log_query {
    uint64_t since;                  /* `next` of the previous page, or 0 for the whole log. */
    const struct store_known *known; /* Omit the records that it covers. May be NULL. */
    size_t bytes_max;        /* Each record counts its key, ciphertext and STORE_RECORD_BYTES. */
    size_t record_count_max; /* Capacity of the output array; at least 1. */
};

struct store_log_page {
    size_t count;
    uint64_t next; /* `since` of the next page. */
    bool more;     /* The log continues, even if this page is empty. */
};

/* Fills out[0..page->count) with the records of the change log after `since`, oldest first. They
 * are borrowed until the next call that changes s. Each record appears in the log once, at its
 * latest change. The first record is returned even if it exceeds bytes_max. Examines at most
 * STORE_LOG_SCAN_MAX records. INVALID if record_count_max is 0. */
RC store_log_read(struct store *s, const struct store_log_query *query, struct store_record *out,
                  struct store_log_page *page);
/* Returns the position of the latest change, or 0 if there was none. Never decreases. */
uint64_t store_log_last(const struct store *s);

/* Returns true if a replica with the version vector `peer` could resurrect a key whose delete was
 * collected here: the vector is not empty and does not cover the floor. The check applies in both
 * directions. A puller that fails it must drop its state, and a page must not be merged if its
 * responder failed it while reading the page (docs/reference/replication.md, R1). */
bool store_needs_reset(const struct store *s, const struct store_known *peer);
/* Returns the number of entries in the floor. The last page of a pull carries the floor along with
 * the responder's version vector. */
size_t store_floor_count(const struct store *s);
/* Like store_known_copy, for the floor. */
RC store_floor_copy(const struct store *s, struct store_known_entry *entries,
                    size_t entry_count_max, struct store_known *out);
/* Returns how often the floor has risen. If the count is unchanged, the earlier floor covers
 * everything collected since. Never decreases. */
uint64_t store_floor_rise_count(const struct store *s);
/* Joins a responder's floor into the local one. Call it just before store_join_known: a replica
 * that adopts a version vector without having seen all its records must also know which of them may
 * have been collected. All or nothing. FUTURE: an entry is later than now + clock_skew_ms. INVALID:
 * a writer is all zero. QUOTA: over writer_count_max. */
RC store_join_floor(struct store *s, const struct store_known *peer, uint64_t now_unix_ms);
/* Drops all records and the version vector, and continues as the new incarnation `writer` (random,
 * not all zero). The old incarnation cannot continue, because it would claim to hold writes that
 * may be gone. Stamps and log positions keep increasing. O(n): for a node that is out of
 * service. */
void store_reset(struct store *s, const uint8_t writer[static STORE_WRITER_BYTES]);

/* The records that a reset has kept. All zero if there are none. */
struct store_kept {
    uint64_t count;
    uint64_t first_hlc; /* The lowest among them. */
    uint64_t last_hlc;  /* The highest. */
};
/* Like store_reset, but keeps the records stamped later than after_hlc. The version vector covers none of
 * them afterwards. Keeps nothing if the table of writers is full. O(n log n). */
struct store_kept store_reset_keeping(struct store *s,
                                      const uint8_t writer[static STORE_WRITER_BYTES],
                                      uint64_t after_hlc);

/* A 128-bit sum of hashes of (key, stamp) over the live records without a TTL. Replicas with the
 * same records have the same digest, whatever the order of arrival. Zero for an absent
 * namespace. */
struct store_digest {
    uint64_t low;
    uint64_t high;
};
struct store_digest store_digest(const struct store *s, uint64_t app_id);
/* Returns the sum of the digests of all namespaces. */
struct store_digest store_digest_all(const struct store *s);
static inline void store_digest_subtract(struct store_digest *sum, struct store_digest d) {
    sum->high -= d.high + (sum->low < d.low ? 1 : 0);
    sum->low -= d.low;
}
struct store_digest_query {
    uint64_t after_app_id; /* Only namespaces with a greater id. */
    /* Compute the digests as if only the changes that this vector covers had been made. NULL: the
     * current digests. */
    const struct store_known *known;
    size_t count_max;
};
struct store_app_digest {
    uint64_t app_id;
    struct store_digest digest;
    /* The lowest and highest hlc of the changes that were subtracted because `known` does not cover
     * them; 0 if there were none. If `known` covers a version that was replaced before it reached
     * this replica, the digest differs from that of the vector's owner. */
    uint64_t first_hlc;
    uint64_t last_hlc;
};
/* Returns true if a remembered change stamped after unix_ms is not yet covered by the local version
 * vector, so that the replica holds more than its vector says. */
bool store_is_ahead(const struct store *s, uint64_t unix_ms);
/* Writes the digests of the next namespaces in ascending order of app id. AGAIN, with no digests,
 * if `known` lacks a change that is no longer remembered. */
RC store_digests(const struct store *s, const struct store_digest_query *query,
                 struct store_app_digest *out, size_t *count);
static inline void store_digest_add(struct store_digest *sum, struct store_digest d) {
    sum->low += d.low;
    sum->high += d.high + (sum->low < d.low ? 1 : 0);
}

/* ---- Housekeeping ---- */

struct store_collect {
    uint64_t now_unix_ms;
    /* The version vectors of all other current members. May be NULL if member_count is 0. */
    const struct store_known *members;
    size_t member_count; /* 0 for a single node. */
    size_t step_max;     /* The most records to examine. */
};

struct store_collected {
    size_t removed_count; /* Records removed entirely. */
    size_t emptied_count; /* Expired values whose bytes were freed. */
    bool more;            /* More work is due than step_max allowed. */
};

/* Collects garbage. Examines at most step_max records that are due, each in O(log n), and no live
 * ones. An expired value's bytes are freed clock_skew_ms after it expires. A dead record is
 * removed, and the floor rises to its stamp, once all version vectors (the members' and the local
 * one) cover it and the stamp is at least tombstone_retention_ms old. Call it on a timer (100 ms,
 * 1000 steps). */
void store_collect(struct store *s, const struct store_collect *c, struct store_collected *out);

struct store_stats {
    uint64_t namespace_count; /* An application's two namespaces count as one. */
    uint64_t key_count;       /* Records with a value, including those that have just expired. */
    uint64_t tombstone_count; /* Deleted, not collected yet. */
    uint64_t expired_count;   /* Values whose bytes were freed, not collected yet. */
    uint64_t bytes;           /* As charged against the limits. */
    uint64_t app_bytes_peak;  /* The charge of the app with the largest namespace. */
    uint64_t writer_count;
    uint64_t conflict_count; /* This and the following counters run from the start. */
    uint64_t mixed_count;    /* Plain writes that replaced the result of a conditional write. */
    uint64_t removed_count;
    uint64_t refused_counts[STORE_REFUSAL_COUNT]; /* Merges, by enum store_refusal. */
};
/* Returns the statistics of the whole store. O(1). */
void store_stats(const struct store *s, struct store_stats *out);
/* Returns the counts and bytes of one namespace; other fields are 0. All zero if it is absent. */
void store_app_stats(const struct store *s, uint64_t app_id, struct store_stats *out);

struct store_usage {
    uint64_t charged_bytes;   /* Of both namespaces, as compared with app_bytes_max. */
    uint64_t internal_bytes;  /* Of the values in the internal namespace. */
    uint64_t key_count;       /* This and the next: without the internal namespace. */
    uint64_t tombstone_count; /* As compared with tombstone_count_max. */
};
/* Returns what an application uses of its quotas. O(1). */
struct store_usage store_app_usage(const struct store *s, uint64_t app_id);

/* Walks everything and ASSERTs every invariant. For tests. */
void store_check(const struct store *s);
