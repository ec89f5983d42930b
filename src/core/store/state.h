/* SPDX-License-Identifier: Apache-2.0 */
/* What the parts of the store share. Internal to the room. */
#pragma once

#include "store/index.h"
#include "store/log.h"
#include "store/record.h"
#include "store/store.h"
#include "store/table.h"
#include "store/writers.h"

/* What records come to: those of one app, or of all. */
struct sums {
    struct store_digest digest;
    uint64_t bytes;
    uint64_t dead_bytes; /* Of these: of records without a value. */
    uint64_t key_count;
    uint64_t tombstone_count;
    uint64_t expired_count;
};

/* One namespace. Exists while it holds a record of any state. */
struct app {
    struct app *chain; /* The store's bucket. */
    struct app *prev;  /* The store's list, by app id. */
    struct app *next;
    struct tree_node by_id;
    size_t heap_idx;
    uint64_t app_id;
    struct sums sums;
    struct siphash_key key; /* Its own, so that one app's collisions say nothing about another's. */
    struct table table;
    struct index index; /* Records with sealed bytes, by key. */
};

_Static_assert(sizeof(struct app) + TABLE_SEGMENT_BYTES + sizeof(void *) +
                       sizeof(struct index_node) + 4 * 16 <=
                   STORE_NAMESPACE_BYTES,
               "the totals charge what a namespace costs");

/* A change of what a key holds, for as long as members may not know of it. */
struct recent_change {
    uint64_t app_id;
    struct store_digest gained; /* By its app's digest. */
    uint64_t hlc;
    uint32_t writer; /* An index, in use for as long as it is remembered. */
};

struct recent {
    struct recent_change *at; /* A ring. */
    uint32_t count_max;
    uint64_t count; /* Ever. */
};

struct store {
    struct store_cfg cfg;
    struct siphash_key app_key; /* Places apps, and makes their own keys. */
    struct app **apps;          /* Buckets; as many as namespace_count_max asks for. */
    size_t app_mask;
    struct app *first_app;
    struct tree_node *apps_by_id;
    struct app **heap; /* All apps: heap.c. */
    size_t heap_count_max;
    struct app *recent_app; /* The last one changed, or NULL: the next is probably the same. */
    uint64_t app_count;
    struct writers writers;
    struct log log;
    struct recent recent;
    struct index_pool index_pool;
    struct tree_node *expiring; /* Values that expire, by when their bytes can go. */
    struct tree_node *dying;    /* Tombstones and emptied values, by when to look at them. */
    struct sums sums;           /* Of all apps' records. */
    uint64_t last_hlc;          /* The latest stamp given by us. */
    uint64_t conflict_count;
    uint64_t mixed_count;
    uint64_t emptied_count;
    uint64_t removed_count;
    uint64_t refused_counts[STORE_REFUSAL_COUNT];
};

/* ---- app.c ---- */

/* NULL when the app holds nothing. */
struct app *app_find(const struct store *s, uint64_t app_id);
/* Makes it; it is not there yet. NOMEM. */
RC app_open(struct store *s, uint64_t app_id, struct app **out);
/* Frees it if it holds nothing. Accepts NULL. */
void app_drop_if_empty(struct store *s, struct app *app);
/* The first with a greater id, or NULL. */
const struct app *app_after(const struct store *s, uint64_t app_id);
/* Of a key, for the app's table. */
uint64_t app_hash(const struct app *app, struct span key);
/* As app_bytes_max counts it: what is dead only beyond its allowance. */
static inline uint64_t store_charge(const struct store *s, uint64_t bytes, uint64_t dead_bytes) {
    uint64_t free_bytes = s->cfg.dead_bytes_free;
    return bytes - (dead_bytes < free_bytes ? dead_bytes : free_bytes);
}
static inline uint64_t app_charge(const struct store *s, const struct app *app) {
    return store_charge(s, app->sums.bytes, app->sums.dead_bytes);
}
/* Of all apps, as the limits count them. */
static inline uint64_t store_bytes(const struct store *s) {
    return s->sums.bytes + s->app_count * STORE_NAMESPACE_BYTES;
}

/* ---- heap.c: which app its limit counts most for ---- */

/* Makes room for one more. NOMEM. */
RC heap_reserve(struct store *s);
/* The app is the last of the store's app_count. */
void heap_add(struct store *s, struct app *app);
/* The store counts one less then. */
void heap_remove(struct store *s, struct app *app);
/* Its charge may not be what it was any more. */
void heap_settle(struct store *s, struct app *app, uint64_t former_charge);

/* ---- change.c: the only code that alters records ---- */

/* A version of a record, checked, about to replace what its key holds. */
struct change {
    uint64_t app_id;
    struct app *app; /* What app_find and table_find give for it, so that nobody looks twice; */
    struct record *record; /* or NULL. */
    struct span key;
    uint64_t hash; /* Of the key, when there is an app. */
    struct span ciphertext;
    struct store_stamp stamp;
    struct store_stamp replaced;
    uint64_t ttl_ms;
    bool tombstone;
};

/* Whether a record of new_bytes has room in the place of `here`, which may be NULL like its app, below
 * hard_bytes_max. */
bool change_fits(const struct store *s, const struct app *app, const struct record *here,
                 uint64_t new_bytes);
/* Puts c in the place of what its key holds, and at the end of the log. QUOTA when the writers are
 * full, NOMEM; then nothing has changed. */
RC change_apply(struct store *s, const struct change *c);
/* Frees the sealed bytes of an expired value. Without memory for that it stays as it is, and is due
 * again a little later. */
void change_empty(struct store *s, struct record *r, uint64_t now_unix_ms);
/* Moves a record in `dying` to a later look. */
void change_postpone(struct store *s, struct record *r, uint64_t at_unix_ms);
/* Frees a record, and its app if that was its last. */
void change_remove(struct store *s, struct record *r);

/* Fills *out from r, sealed bytes and all. */
void record_show(const struct store *s, const struct record *r, uint64_t now_unix_ms,
                 struct store_record *out);

/* ---- due.c: the order by time ---- */

void due_insert(struct tree_node **root, struct timed *t, uint64_t due_unix_ms);
void due_remove(struct tree_node **root, struct timed *t);
bool due_contains(const struct tree_node *root, const struct timed *t);
/* The first that is due, or NULL. */
struct record *due_first(struct tree_node *root, uint64_t now_unix_ms);

/* ---- collect.c ---- */

/* Frees expired values' bytes, at most step_max of them. Returns how many it looked at. */
size_t collect_expired(struct store *s, uint64_t now_unix_ms, size_t step_max);

/* ---- known.c ---- */

/* Returns true if the stamp is of one of this store's two writers, which has not issued it. */
bool known_is_unissued(const struct store *s, const struct store_stamp *stamp);

/* ---- recent.c ---- */

/* NOMEM. */
RC recent_init(struct recent *recent, uint32_t count_max);
/* Accepts a zeroed or closed one. */
void recent_close(struct recent *recent);
/* All writers are forgotten, too. */
void recent_clear(struct recent *recent);
/* Forgets all changes as if newer ones had displaced them. The writers stay valid. */
void recent_forget(struct store *s);
void recent_add(struct store *s, const struct recent_change *change);
/* How many are remembered. */
size_t recent_count(const struct recent *recent);
/* Whether every change that `known` (by writer's index) does not cover is remembered. */
bool recent_reaches(const struct store *s, const uint64_t *known);
/* Takes such changes out of the digests, which are by app id, growing. */
void recent_take_back(const struct store *s, const uint64_t *known,
                      struct store_app_digest *digests, size_t count);

/* ---- digest.c ---- */

/* What a record adds to its namespace's digest. */
struct store_digest digest_of(const struct record *r, const uint8_t *writer);
