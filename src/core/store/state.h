/* SPDX-License-Identifier: Apache-2.0 */
/* The store's data structures, and the functions that its source files share. store.h defines the
 * terms. Internal to the store. */
#pragma once

#include "store/audit.h"
#include "store/index.h"
#include "store/log.h"
#include "store/record.h"
#include "store/store.h"
#include "store/table.h"
#include "store/writers.h"

/* Running totals over the records of one app, or of all apps. */
struct sums {
    struct store_digest digest;
    uint64_t bytes;
    uint64_t dead_bytes; /* The part of `bytes` in records without a value. */
    uint64_t key_count;
    uint64_t tombstone_count;
    uint64_t expired_count;
};

/* One namespace. Exists while it holds a record of any state. */
struct app {
    struct app *chain; /* Next in the same hash bucket. */
    struct app *prev;  /* Neighbours in the order of app ids. */
    struct app *next;
    struct tree_node by_id;
    struct app *partner; /* The same application's other namespace (app_partner), or NULL. */
    size_t heap_idx;
    uint64_t app_id;
    struct sums sums;
    /* Per app, so that one app's collisions reveal nothing about another's. */
    struct siphash_key key;
    struct table table;
    struct index index; /* The records that have a value, by key. */
};

_Static_assert(sizeof(struct app) + TABLE_SEGMENT_BYTES + sizeof(void *) +
                       sizeof(struct index_node) + 4 * 16 <=
                   STORE_NAMESPACE_BYTES,
               "the totals charge what a namespace costs");

/* A change to a record, remembered while other members may not have it yet. */
struct recent_change {
    uint64_t app_id;
    struct store_digest gained; /* What the change added to its app's digest. */
    uint64_t hlc;
    uint32_t writer; /* An index into struct writers, referenced while the change is remembered. */
};

struct recent {
    struct recent_change *at; /* A ring buffer. */
    uint32_t count_max;
    uint64_t count; /* Changes added in total. */
};

struct store {
    struct store_cfg cfg;
    struct siphash_key app_key; /* Hashes app ids, and derives the apps' hash keys. */
    struct app **apps;          /* Hash buckets, sized for namespace_count_max. */
    size_t app_mask;
    struct app *first_app;
    struct tree_node *apps_by_id;
    struct app **heap; /* All apps: heap.c. */
    size_t heap_count_max;
    struct app *recent_app; /* Cache of the app changed last, or NULL. */
    struct app *audit;      /* The namespace STORE_AUDIT_ID, or NULL. */
    uint64_t app_count;
    uint64_t pair_count; /* Applications that have both of their namespaces. */
    struct writers writers;
    struct log log;
    struct recent recent;
    struct index_pool index_pool;
    struct tree_node *expiring; /* Values with a TTL, by the time their bytes can be freed. */
    struct tree_node *dying;    /* Dead records, by the time of the next collection attempt. */
    struct sums sums;           /* Totals over all apps. */
    uint64_t last_hlc;          /* The latest stamp issued locally. */
    uint64_t conflict_count;
    uint64_t mixed_count;
    uint64_t emptied_count;
    uint64_t removed_count;
    uint64_t refused_counts[STORE_REFUSAL_COUNT];
};

/* ---- app.c ---- */

/* Returns NULL if the app has no records. */
struct app *app_find(const struct store *s, uint64_t app_id);
/* Returns the internal namespace of an application's id, or the application's namespace of an internal
 * id. The two share one quota. Returns NULL if that namespace has no records. */
struct app *app_partner(const struct store *s, uint64_t app_id);
/* Creates a namespace that does not exist yet. NOMEM. */
RC app_open(struct store *s, uint64_t app_id, struct app **out);
/* Frees the namespace if it has no records. Accepts NULL. */
void app_drop_if_empty(struct store *s, struct app *app);
/* Returns the first namespace with a greater id, or NULL. */
const struct app *app_after(const struct store *s, uint64_t app_id);
/* Hashes a key for the app's table. */
uint64_t app_hash(const struct app *app, struct span key);
/* Returns the bytes charged against app_bytes_max: dead records count only beyond
 * dead_bytes_free. */
static inline uint64_t store_charge(const struct store *s, uint64_t bytes, uint64_t dead_bytes) {
    uint64_t free_bytes = s->cfg.dead_bytes_free;
    return bytes - (dead_bytes < free_bytes ? dead_bytes : free_bytes);
}
static inline uint64_t app_charge(const struct store *s, const struct app *app) {
    return app == s->audit ? 0 : store_charge(s, app->sums.bytes, app->sums.dead_bytes);
}
/* Returns the number of namespaces without the audit log's. */
static inline uint64_t store_app_count(const struct store *s) {
    return s->app_count - (s->audit == NULL ? 0 : 1);
}
/* Returns the bytes charged against the total limits. */
static inline uint64_t store_bytes(const struct store *s) {
    const uint64_t audit_bytes = s->audit == NULL ? 0 : s->audit->sums.bytes;
    return s->sums.bytes - audit_bytes + store_app_count(s) * STORE_NAMESPACE_BYTES;
}

/* ---- heap.c: the apps by charge ---- */

/* Reserves space for one more app. NOMEM. */
RC heap_reserve(struct store *s);
/* Adds an app that app_count already includes. */
void heap_add(struct store *s, struct app *app);
/* Removes an app, and decrements app_count. */
void heap_remove(struct store *s, struct app *app);
/* Restores the heap order after the app's charge has changed. */
void heap_settle(struct store *s, struct app *app, uint64_t former_charge);

/* ---- change.c: the only code that alters records ---- */

/* A validated version of a record, about to replace the current one. */
struct change {
    uint64_t app_id;
    struct app *app;       /* The result of app_find, to avoid a second lookup; or NULL. */
    struct record *record; /* The result of table_find, or NULL. */
    struct span key;
    uint64_t hash; /* The key's hash, if `app` is set. */
    struct span ciphertext;
    struct store_stamp stamp;
    struct store_stamp replaced;
    uint64_t ttl_ms;
    bool tombstone;
};

/* Returns true if replacing `here` with a record of new_bytes stays within hard_bytes_max. `here`
 * and `app` may be NULL. */
bool change_fits(const struct store *s, const struct app *app, const struct record *here,
                 uint64_t new_bytes);
/* Replaces the key's record with c, and moves it to the end of the log. QUOTA if the table of
 * writers is full; NOMEM. Changes nothing on error. */
RC change_apply(struct store *s, const struct change *c);
/* Frees the ciphertext of an expired value. If realloc fails, the value is kept and retried
 * later. */
void change_empty(struct store *s, struct record *r, uint64_t now_unix_ms);
/* Postpones the collection of a record in `dying`. */
void change_postpone(struct store *s, struct record *r, uint64_t at_unix_ms);
/* Frees a record, and its namespace if that is then empty. */
void change_remove(struct store *s, struct record *r);

/* Fills *out from r. Key and ciphertext are borrowed. */
void record_show(const struct store *s, const struct record *r, uint64_t now_unix_ms,
                 struct store_record *out);

/* ---- due.c: records ordered by due time ---- */

void due_insert(struct tree_node **root, struct timed *t, uint64_t due_unix_ms);
void due_remove(struct tree_node **root, struct timed *t);
bool due_contains(const struct tree_node *root, const struct timed *t);
/* Returns the earliest record if it is due, otherwise NULL. */
struct record *due_first(struct tree_node *root, uint64_t now_unix_ms);

/* ---- collect.c ---- */

/* Frees the bytes of at most step_max expired values. Returns how many it examined. */
size_t collect_expired(struct store *s, uint64_t now_unix_ms, size_t step_max);

/* ---- known.c ---- */

/* Returns true if the stamp is of one of this store's two writers, which has not issued it. */
bool known_is_unissued(const struct store *s, const struct store_stamp *stamp);

/* ---- recent.c ---- */

/* NOMEM. */
RC recent_init(struct recent *recent, uint32_t count_max);
/* Accepts a zeroed or closed ring. */
void recent_close(struct recent *recent);
/* Empties the ring without releasing its writers, for a caller that resets those too. */
void recent_clear(struct recent *recent);
/* Forgets all changes as if newer ones had displaced them. The writers stay valid. */
void recent_forget(struct store *s);
void recent_add(struct store *s, const struct recent_change *change);
/* Returns the number of remembered changes. */
size_t recent_count(const struct recent *recent);
/* Returns true if every change that `known` (indexed by writer) does not cover is still
 * remembered. */
bool recent_reaches(const struct store *s, const uint64_t *known);
/* Subtracts those changes from the digests, which are sorted by app id. */
void recent_take_back(const struct store *s, const uint64_t *known,
                      struct store_app_digest *digests, size_t count);

/* ---- digest.c ---- */

/* Returns a record's contribution to its namespace's digest. */
struct store_digest digest_of(const struct record *r, const uint8_t *writer);
