/* SPDX-License-Identifier: Apache-2.0 */
/* The lock around the node's store, and reads that copy their results out of it (store.h). */
#include "state/store.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/secret.h"
#include "state/horizon.h"

/* Up to this size the arena needs no large allocation, so it is called under the lock. For larger
 * values the lock is released first. */
#define COPY_UNDER_LOCK_MAX 2048u
/* Attempts to copy a large value that keeps growing while the lock is released. */
#define COPY_TRIES 3

struct state_store {
    pthread_mutex_t mutex; /* Guards store and merged_count. */
    pthread_mutex_t turn;  /* Held by the thread that gets the mutex next. */
    struct store *store;
    uint64_t merged_count;
    struct store_cfg cfg;
    size_t listener_count; /* This and the array are fixed before threads start. */
    struct listener {
        void (*changed)(void *ctx);
        void *ctx;
    } listeners[STATE_STORE_LISTENER_COUNT_MAX];
};

RC state_store_init(struct state_store **out, const struct store_cfg *cfg) {
    *out = NULL;
    struct state_store *kv = calloc(1, sizeof(*kv));
    ENSURE(kv != NULL, NOMEM);
    struct rc rc = store_init(&kv->store, cfg);
    if (rc.err != E_OK) {
        free(kv);
        return rc;
    }
    kv->cfg = *cfg;
    /* Critical sections are far shorter than a system call, so spin briefly before sleeping. */
    pthread_mutexattr_t attr;
    ASSERT(pthread_mutexattr_init(&attr) == 0);
    ASSERT(pthread_mutexattr_settype(&attr, PTHREAD_MUTEX_ADAPTIVE_NP) == 0);
    ASSERT(pthread_mutex_init(&kv->mutex, &attr) == 0);
    ASSERT(pthread_mutex_init(&kv->turn, &attr) == 0);
    (void)pthread_mutexattr_destroy(&attr);
    *out = kv;
    return OK;
}

void state_store_close(struct state_store **kv) {
    if (*kv == NULL) {
        return;
    }
    store_close(&(*kv)->store);
    (void)pthread_mutex_destroy(&(*kv)->mutex);
    (void)pthread_mutex_destroy(&(*kv)->turn);
    secret_wipe(&(*kv)->cfg, sizeof((*kv)->cfg));
    free(*kv);
    *kv = NULL;
}

/* A plain mutex is unfair: a thread that relocks it at once, as when merging a page, starves the
 * threads that sleep on it. The second mutex makes them take turns. */
static void lock_in_turn(struct state_store *kv) {
    (void)pthread_mutex_lock(&kv->turn);
    (void)pthread_mutex_lock(&kv->mutex);
    (void)pthread_mutex_unlock(&kv->turn);
}

/* For a single short critical section, which may overtake waiting threads. */
static void lock(struct state_store *kv) {
    if (pthread_mutex_trylock(&kv->mutex) != 0) {
        lock_in_turn(kv);
    }
}

static void unlock(struct state_store *kv) {
    (void)pthread_mutex_unlock(&kv->mutex);
}

static void tell_listeners(struct state_store *kv) {
    for (size_t i = 0; i < kv->listener_count; i++) {
        kv->listeners[i].changed(kv->listeners[i].ctx);
    }
}

struct store *state_store_lock(struct state_store *kv) {
    lock_in_turn(kv);
    return kv->store;
}

void state_store_lock_briefly(struct state_store *kv) {
    lock(kv);
}

void state_store_unlock(struct state_store *kv, bool changed) {
    unlock(kv);
    if (changed) {
        tell_listeners(kv);
    }
}

void state_store_exchange(struct state_store *kv, struct store **store) {
    struct store *former = kv->store;
    kv->store = *store;
    *store = former;
}

void state_store_note_merged(struct state_store *kv, uint64_t count) {
    kv->merged_count += count;
}

uint64_t state_store_own_changes(const struct state_store *kv) {
    return store_log_last(kv->store) - kv->merged_count; /* May wrap: it is only compared. */
}

RC state_store_put(struct state_store *kv, const struct store_write *w, struct store_written *out) {
    lock(kv);
    struct rc rc = store_put(kv->store, w, out);
    unlock(kv);
    tell_listeners(kv);
    return rc;
}

RC state_store_delete(struct state_store *kv, const struct store_write *w,
                      struct store_written *out) {
    lock(kv);
    struct rc rc = store_delete(kv->store, w, out);
    unlock(kv);
    tell_listeners(kv);
    return rc;
}

bool state_shown_is_known(const struct state_shown *shown, const struct store *store) {
    /* The caller's own write is usually also the greatest stamp, which saves a lookup. */
    if (!store_covers(store, &shown->seen)) {
        return backup_horizon_covers(store, &shown->seen) && store_covers(store, &shown->wrote);
    }
    return store_stamp_is_none(&shown->wrote) ||
           store_stamp_compare(&shown->wrote, &shown->seen) == 0 ||
           store_covers(store, &shown->wrote);
}

/* The caller holds the lock. TOO_BIG if the value needs more than *capacity bytes, which is then
 * set to its size. */
static RC copy_value(struct state_store *kv, const struct state_store_query *query,
                     struct arena *arena, size_t *capacity, struct state_store_value *out) {
    ENSURE(state_shown_is_known(&query->shown, kv->store), AGAIN);
    struct store_record record = { 0 };
    struct rc rc = store_get(kv->store, query->app_id, query->key, query->now_unix_ms, &record);
    out->stamp = record.stamp;
    TRY(rc);
    size_t len = record.ciphertext.len;
    out->ciphertext_len = len;
    ENSURE(len <= query->ciphertext_bytes_max, QUOTA);
    if (len > *capacity) {
        *capacity = len;
        ENSURE(len <= COPY_UNDER_LOCK_MAX, TOO_BIG);
        out->ciphertext = arena_take(arena, len);
        ENSURE(out->ciphertext != NULL, NOMEM);
    }
    memcpy(out->ciphertext, record.ciphertext.ptr, len);
    out->expires_unix_ms = record.expires_unix_ms;
    return OK;
}

RC state_store_get(struct state_store *kv, const struct state_store_query *query,
                   struct arena *arena, struct state_store_value *out) {
    *out = (struct state_store_value){ 0 };
    size_t capacity = 0;
    for (unsigned try = 0; try < COPY_TRIES; try++) {
        lock(kv);
        struct rc rc = copy_value(kv, query, arena, &capacity, out);
        unlock(kv);
        if (rc.err != E_TOO_BIG) {
            return rc;
        }
        out->ciphertext = arena_take(arena, capacity);
        ENSURE(out->ciphertext != NULL, NOMEM);
    }
    return ERR(NOMEM); /* The value grew on every attempt; do not let that fill the arena. */
}

bool state_store_holds(struct state_store *kv, uint64_t app_id, struct span key,
                       uint64_t now_unix_ms) {
    struct store_record record;
    lock(kv);
    struct rc rc = store_get(kv->store, app_id, key, now_unix_ms, &record);
    unlock(kv);
    return rc.err == E_OK;
}

static RC copy_bytes(struct arena *arena, struct span in, uint8_t **out) {
    *out = arena_take(arena, in.len);
    ENSURE(*out != NULL, NOMEM);
    return span_copy(in, *out, in.len);
}

/* Copies one step of a list. The caller holds the lock. */
static RC list_step(struct state_store *kv, const struct state_store_range *range,
                    struct arena *arena, struct state_store_page *page) {
    struct store_record records[STATE_STORE_LIST_STEP];
    uint32_t left = range->limit - page->count;
    const struct store_range step = {
        .app_id = range->app_id,
        .prefix = range->prefix,
        .after = page->more ? page->next_after : range->after,
        .now_unix_ms = range->now_unix_ms,
        .limit = left < STATE_STORE_LIST_STEP ? left : STATE_STORE_LIST_STEP,
    };
    struct store_page got = { 0 };
    ENSURE(state_shown_is_known(&range->shown, kv->store), AGAIN);
    TRY(store_list(kv->store, &step, records, &got));
    for (size_t i = 0; i < got.count; i++) {
        if (range->skips_expiring && records[i].expires_unix_ms != 0) {
            continue;
        }
        struct state_store_entry *entry = &page->entries[page->count];
        TRY(copy_bytes(arena, records[i].key, &entry->key));
        entry->key_len = records[i].key.len;
        entry->ciphertext_len = records[i].ciphertext.len;
        entry->stamp = records[i].stamp;
        entry->expires_unix_ms = records[i].expires_unix_ms;
        page->count++;
    }
    page->more = got.more;
    if (got.more) {
        uint8_t *after = NULL;
        TRY(copy_bytes(arena, got.next_after, &after));
        page->next_after = (struct span){ after, got.next_after.len };
    }
    return OK;
}

RC state_store_list(struct state_store *kv, const struct state_store_range *range,
                    struct arena *arena, struct state_store_page *out) {
    *out = (struct state_store_page){ 0 };
    out->entries = arena_take(arena, range->limit * sizeof(*out->entries));
    ENSURE(out->entries != NULL, NOMEM);
    /* The app's quota bounds the records that are skipped. */
    for (unsigned i = 0;
         i < STATE_STORE_LIST_STEPS_MAX || (range->skips_expiring && out->count == 0); i++) {
        lock(kv);
        struct rc rc = list_step(kv, range, arena, out);
        unlock(kv);
        TRY(rc);
        if (!out->more || out->count == range->limit) {
            break;
        }
    }
    return OK;
}

bool state_store_covers(struct state_store *kv, const struct state_shown *shown) {
    if (store_stamp_is_none(state_shown_max(shown))) {
        return true;
    }
    lock(kv);
    bool covers = state_shown_is_known(shown, kv->store);
    unlock(kv);
    return covers;
}

RC state_store_listen(struct state_store *kv, void (*changed)(void *ctx), void *ctx) {
    ENSURE(kv->listener_count < STATE_STORE_LISTENER_COUNT_MAX, QUOTA);
    kv->listeners[kv->listener_count] = (struct listener){ changed, ctx };
    kv->listener_count++;
    return OK;
}

void state_store_stats(struct state_store *kv, struct store_stats *out) {
    lock(kv);
    store_stats(kv->store, out);
    unlock(kv);
}

void state_store_writer(struct state_store *kv, uint8_t out[static STORE_WRITER_BYTES]) {
    lock(kv);
    memcpy(out, store_writer(kv->store), STORE_WRITER_BYTES);
    unlock(kv);
}

const struct store_cfg *state_store_cfg(const struct state_store *kv) {
    return &kv->cfg;
}
