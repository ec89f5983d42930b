/* SPDX-License-Identifier: Apache-2.0 */
/* The store's namespaces, one per application: found by hash, and listed in the order of their
 * ids. */
#include <stdlib.h>

#include <utlist.h>

#include "store/state.h"

/* App ids come from outside, so they are hashed with a secret key. The mark separates the uses of
 * the hash: 0 for the bucket, 1 and 2 for the halves of the app's own key, 3 for the tree
 * priority. */
static uint64_t hash_app(const struct store *s, uint64_t app_id, uint8_t mark) {
    uint8_t in[9];
    memcpy(in, &app_id, sizeof(app_id));
    in[8] = mark;
    return siphash(&s->app_key, (struct span){ in, sizeof(in) });
}

static struct app **bucket_for(const struct store *s, uint64_t app_id) {
    return &s->apps[hash_app(s, app_id, 0) & s->app_mask];
}

static struct app *app_of(const struct tree_node *node) {
    return (void *)((uintptr_t)node - offsetof(struct app, by_id));
}

static int compare_ids(const struct tree_node *a, const struct tree_node *b) {
    uint64_t x = app_of(a)->app_id;
    uint64_t y = app_of(b)->app_id;
    return (x > y) - (x < y);
}

/* Returns the last app whose id is not greater than app_id, or NULL. */
static struct app *app_up_to(const struct store *s, uint64_t app_id) {
    const struct app wanted = { .app_id = app_id };
    const struct tree_node *found = tree_up_to(s->apps_by_id, &wanted.by_id, compare_ids);
    return found == NULL ? NULL : app_of(found);
}

const struct app *app_after(const struct store *s, uint64_t app_id) {
    const struct app *before = app_up_to(s, app_id);
    return before == NULL ? s->first_app : before->next;
}

struct app *app_find(const struct store *s, uint64_t app_id) {
    if (s->recent_app != NULL && s->recent_app->app_id == app_id) {
        return s->recent_app; /* Changes often come in runs; skip the hash. */
    }
    struct app *app = *bucket_for(s, app_id);
    while (app != NULL && app->app_id != app_id) {
        app = app->chain;
    }
    return app;
}

struct app *app_partner(const struct store *s, uint64_t app_id) {
    bool has_partner = (record_has_internal(app_id) || record_is_internal(app_id)) &&
                       (app_id & ~RECORD_INTERNAL_BITS) != 0;
    return has_partner ? app_find(s, app_id ^ RECORD_INTERNAL_BITS) : NULL;
}

/* Inserts the app into the list ordered by id. The tree finds the position. */
static void link_app(struct store *s, struct app *app) {
    struct app *before = app_up_to(s, app->app_id);
    DL_APPEND_ELEM(s->first_app, before, app);
    app->by_id.priority = hash_app(s, app->app_id, 3);
    tree_insert(&s->apps_by_id, &app->by_id, compare_ids);
}

static void unlink_app(struct store *s, struct app *app) {
    DL_DELETE(s->first_app, app);
    tree_remove(&s->apps_by_id, &app->by_id, compare_ids);
}

RC app_open(struct store *s, uint64_t app_id, struct app **out) {
    *out = NULL;
    TRY(heap_reserve(s));
    struct app *app = calloc(1, sizeof(*app));
    ENSURE(app != NULL, NOMEM);
    struct rc rc = table_init(&app->table);
    if (rc.err != E_OK) {
        free(app);
        return rc;
    }
    app->app_id = app_id;
    app->key = (struct siphash_key){ hash_app(s, app_id, 1), hash_app(s, app_id, 2) };
    struct app **bucket = bucket_for(s, app_id);
    app->chain = *bucket;
    *bucket = app;
    link_app(s, app);
    app->partner = app_partner(s, app_id);
    if (app->partner != NULL) {
        app->partner->partner = app;
        s->pair_count++;
    }
    s->audit = app_id == STORE_AUDIT_ID ? app : s->audit;
    s->app_count++;
    heap_add(s, app);
    *out = app;
    return OK;
}

void app_drop_if_empty(struct store *s, struct app *app) {
    if (app == NULL || app->table.record_count > 0) {
        return;
    }
    s->recent_app = s->recent_app == app ? NULL : s->recent_app;
    struct app **link = bucket_for(s, app->app_id);
    while (*link != app) {
        link = &(*link)->chain;
    }
    *link = app->chain;
    if (app->partner != NULL) {
        app->partner->partner = NULL;
        s->pair_count--;
    }
    unlink_app(s, app);
    heap_remove(s, app);
    s->audit = s->audit == app ? NULL : s->audit;
    index_close(&app->index);
    table_close(&app->table);
    free(app);
}

uint64_t app_hash(const struct app *app, struct span key) {
    return siphash(&app->key, key);
}
