/* SPDX-License-Identifier: Apache-2.0 */
/* A max-heap of the apps by quota charge, so that store_stats finds the largest app in O(1). A
 * write rarely moves its app, and then by one or two places. */
#include <stdlib.h>

#include "store/state.h"

#define HEAP_FIRST_COUNT 16

static void place(struct store *s, size_t idx, struct app *app) {
    s->heap[idx] = app;
    app->heap_idx = idx;
}

static void rise(struct store *s, struct app *app) {
    size_t idx = app->heap_idx;
    while (idx > 0 && app_charge(s, s->heap[(idx - 1) / 2]) < app_charge(s, app)) {
        place(s, idx, s->heap[(idx - 1) / 2]);
        idx = (idx - 1) / 2;
    }
    place(s, idx, app);
}

/* Returns the child of idx with the greater charge, or app_count if idx is a leaf. */
static size_t greater_below(const struct store *s, size_t idx) {
    size_t left = 2 * idx + 1;
    size_t right = left + 1;
    if (left >= s->app_count) {
        return s->app_count;
    }
    bool is_right =
        right < s->app_count && app_charge(s, s->heap[right]) > app_charge(s, s->heap[left]);
    return is_right ? right : left;
}

static void sink(struct store *s, struct app *app) {
    size_t idx = app->heap_idx;
    for (;;) {
        size_t below = greater_below(s, idx);
        if (below == s->app_count || app_charge(s, s->heap[below]) <= app_charge(s, app)) {
            break;
        }
        place(s, idx, s->heap[below]);
        idx = below;
    }
    place(s, idx, app);
}

RC heap_reserve(struct store *s) {
    if (s->app_count < s->heap_count_max) {
        return OK;
    }
    size_t wanted = s->heap_count_max == 0 ? HEAP_FIRST_COUNT : 2 * s->heap_count_max;
    struct app **grown = realloc(s->heap, wanted * sizeof(struct app *));
    ENSURE(grown != NULL, NOMEM);
    s->heap = grown;
    s->heap_count_max = wanted;
    return OK;
}

void heap_add(struct store *s, struct app *app) {
    place(s, s->app_count - 1, app);
    rise(s, app);
}

void heap_remove(struct store *s, struct app *app) {
    struct app *last = s->heap[s->app_count - 1];
    s->app_count--;
    if (last != app) {
        place(s, app->heap_idx, last);
        rise(s, last);
        sink(s, last);
    }
}

void heap_settle(struct store *s, struct app *app, uint64_t former_charge) {
    if (app_charge(s, app) > former_charge) {
        rise(s, app);
    } else if (app_charge(s, app) < former_charge) {
        sink(s, app);
    }
}
