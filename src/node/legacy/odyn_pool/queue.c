/* SPDX-License-Identifier: Apache-2.0 */
/* The fair queue in front of Odyn. See queue.h. */
#include "odyn_pool/queue.h"

#include <stdlib.h>

#include <utlist.h>

/* Powers of two. */
#define BUCKET_COUNT 256
#define SERVED_COUNT 4096

enum { BEGINNING, FINISHING, CLASS_COUNT };
#define ROUND_COUNT 2

/* An app that has queued entries. */
struct odyn_app {
    uint64_t id;
    struct odyn_app *bucket_next; /* Also links the free list. */
    struct odyn_app *next;
    struct odyn_app *prev;
    struct odyn_app **list; /* The list that next and prev belong to. */
    unsigned round_idx;     /* The round of its next turn, as an index of lists. */
    struct odyn_entry *entries[CLASS_COUNT];
    uint32_t count;
    size_t bytes;
};

struct odyn_queue {
    uint32_t count;
    uint32_t count_max;
    size_t bytes;
    size_t bytes_max;
    /* Each app is in one list, chosen by the round of its next turn and by whether it has a finishing
     * entry. */
    struct odyn_app *lists[ROUND_COUNT][CLASS_COUNT];
    unsigned round_idx; /* The current round's index in lists. The other is the next round. */
    uint32_t round;
    /* The round in which an app was last served, kept after the app has left the queue. A hash
     * collision delays an app by at most one round. */
    uint32_t served[SERVED_COUNT];
    struct odyn_app *buckets[BUCKET_COUNT];
    struct odyn_app *free_apps;
    struct odyn_app apps[]; /* count_max of them, as each app has at least one entry. */
};

RC odyn_queue_init(struct odyn_queue **out, uint32_t count_max, size_t bytes_max) {
    struct odyn_queue *queue = calloc(1, sizeof(*queue) + count_max * sizeof(queue->apps[0]));
    *out = queue;
    ENSURE(queue != NULL, NOMEM);
    queue->count_max = count_max;
    queue->bytes_max = bytes_max;
    queue->round = 1; /* Differs from the zeros in served. */
    for (uint32_t i = 0; i < count_max; i++) {
        queue->apps[i].bucket_next = queue->free_apps;
        queue->free_apps = &queue->apps[i];
    }
    return OK;
}

void odyn_queue_close(struct odyn_queue **queue) {
    free(*queue);
    *queue = NULL;
}

/* ---- Apps ---- */

static struct odyn_app **bucket_of(struct odyn_queue *queue, uint64_t app_id) {
    return &queue->buckets[app_id % BUCKET_COUNT];
}

static struct odyn_app *find_app(struct odyn_queue *queue, uint64_t app_id) {
    struct odyn_app *app = *bucket_of(queue, app_id);
    while (app != NULL && app->id != app_id) {
        app = app->bucket_next;
    }
    return app;
}

static struct odyn_app *add_app(struct odyn_queue *queue, uint64_t app_id) {
    struct odyn_app **bucket = bucket_of(queue, app_id);
    struct odyn_app *app = queue->free_apps;
    ASSERT(app != NULL); /* There are as many apps as entries. */
    queue->free_apps = app->bucket_next;
    bool was_served = queue->served[app_id % SERVED_COUNT] == queue->round;
    *app = (struct odyn_app){ .id = app_id,
                              .bucket_next = *bucket,
                              .round_idx = queue->round_idx ^ (was_served ? 1U : 0U) };
    *bucket = app;
    return app;
}

static void remove_app(struct odyn_queue *queue, struct odyn_app *app) {
    struct odyn_app **at = bucket_of(queue, app->id);
    while (*at != app) {
        at = &(*at)->bucket_next;
    }
    *at = app->bucket_next;
    app->bucket_next = queue->free_apps;
    queue->free_apps = app;
}

/* Appends app to the list where it belongs, unless it is already there. Removes an app that has no
 * entries. */
static void place_app(struct odyn_queue *queue, struct odyn_app *app) {
    bool is_finishing = app->entries[FINISHING] != NULL;
    struct odyn_app **list = &queue->lists[app->round_idx][is_finishing ? FINISHING : BEGINNING];
    if (app->list != NULL && (app->count == 0 || app->list != list)) {
        DL_DELETE(*app->list, app);
        app->list = NULL;
    }
    if (app->count == 0) {
        remove_app(queue, app);
    } else if (app->list == NULL) {
        DL_APPEND(*list, app);
        app->list = list;
    }
}

/* ---- Entries ---- */

static void append(struct odyn_queue *queue, struct odyn_app *app, struct odyn_entry *entry) {
    struct odyn_entry **list = &app->entries[entry->is_finishing ? FINISHING : BEGINNING];
    entry->app = app;
    DL_APPEND(*list, entry);
    app->count++;
    app->bytes += entry->bytes;
    queue->count++;
    queue->bytes += entry->bytes;
}

/* The caller must call place_app afterwards. */
static void take(struct odyn_queue *queue, struct odyn_entry *entry) {
    struct odyn_app *app = entry->app;
    struct odyn_entry **list = &app->entries[entry->is_finishing ? FINISHING : BEGINNING];
    DL_DELETE(*list, entry);
    entry->app = NULL;
    entry->next = NULL;
    app->count--;
    app->bytes -= entry->bytes;
    queue->count--;
    queue->bytes -= entry->bytes;
}

void odyn_queue_remove(struct odyn_queue *queue, struct odyn_entry *entry) {
    struct odyn_app *app = entry->app;
    ASSERT(app != NULL); /* The entry must be in the queue. */
    take(queue, entry);
    place_app(queue, app);
}

struct odyn_entry *odyn_queue_pop(struct odyn_queue *queue) {
    if (queue->count == 0) {
        return NULL;
    }
    struct odyn_app *const *now = queue->lists[queue->round_idx];
    if (now[FINISHING] == NULL && now[BEGINNING] == NULL) {
        queue->round_idx ^= 1U;
        queue->round++;
        now = queue->lists[queue->round_idx];
    }
    struct odyn_app *app = now[FINISHING] != NULL ? now[FINISHING] : now[BEGINNING];
    struct odyn_entry *first = app->entries[FINISHING];
    first = first != NULL ? first : app->entries[BEGINNING];
    queue->served[app->id % SERVED_COUNT] = queue->round;
    app->round_idx = queue->round_idx ^ 1U;
    odyn_queue_remove(queue, first);
    return first;
}

/* ---- Eviction ---- */

enum measure { BY_COUNT, BY_BYTES };

static size_t measure(const struct odyn_app *app, enum measure by) {
    return by == BY_COUNT ? app->count : app->bytes;
}

/* Returns the app that has the most queued, if that is more than entry's app would have with entry.
 * Otherwise returns NULL. */
static struct odyn_app *find_greediest(struct odyn_queue *queue, const struct odyn_entry *entry,
                                       enum measure by) {
    const struct odyn_app *own = find_app(queue, entry->app_id);
    size_t most = (by == BY_COUNT ? 1 : entry->bytes) + (own == NULL ? 0 : measure(own, by));
    struct odyn_app *greediest = NULL;
    for (size_t i = 0; i < (size_t)ROUND_COUNT * CLASS_COUNT; i++) {
        struct odyn_app *app = queue->lists[i / CLASS_COUNT][i % CLASS_COUNT];
        for (; app != NULL; app = app->next) {
            size_t has = measure(app, by);
            greediest = has > most ? app : greediest;
            most = has > most ? has : most;
        }
    }
    return greediest;
}

/* Evicts the app's newest entry, preferring one that starts a call over one that finishes a call. */
static void drop_of(struct odyn_queue *queue, const struct odyn_app *app,
                    struct odyn_entry **dropped) {
    const struct odyn_entry *first = app->entries[BEGINNING];
    first = first != NULL ? first : app->entries[FINISHING];
    ASSERT(first != NULL); /* Every listed app has an entry. */
    struct odyn_entry *newest = first->prev;
    odyn_queue_remove(queue, newest);
    newest->next = *dropped;
    *dropped = newest;
}

static bool is_too_long(const struct odyn_queue *queue, const struct odyn_entry *entry) {
    return entry->bytes > queue->bytes_max - queue->bytes;
}

static RC make_space(struct odyn_queue *queue, const struct odyn_entry *entry,
                     struct odyn_entry **dropped) {
    const struct odyn_app *by_count = NULL;
    const struct odyn_app *by_bytes = NULL;
    if (queue->count == queue->count_max) {
        by_count = find_greediest(queue, entry, BY_COUNT);
        ENSURE(by_count != NULL, QUOTA);
    }
    if (is_too_long(queue, entry)) {
        by_bytes = find_greediest(queue, entry, BY_BYTES);
        ENSURE(by_bytes != NULL, QUOTA);
    }
    if (by_count != NULL) {
        drop_of(queue, by_count, dropped);
    }
    /* That app has more bytes queued than entry, so the loop stops before the app is empty. */
    while (by_bytes != NULL && is_too_long(queue, entry)) {
        drop_of(queue, by_bytes, dropped);
    }
    return OK;
}

RC odyn_queue_push(struct odyn_queue *queue, struct odyn_entry *entry,
                   struct odyn_entry **dropped) {
    *dropped = NULL;
    ENSURE(entry->bytes <= queue->bytes_max, QUOTA);
    TRY(make_space(queue, entry, dropped));
    struct odyn_app *app = find_app(queue, entry->app_id);
    app = app != NULL ? app : add_app(queue, entry->app_id);
    append(queue, app, entry);
    place_app(queue, app);
    return OK;
}
