/* SPDX-License-Identifier: Apache-2.0 */
/* A set of 64-bit ids in two generations of open-addressing hash tables. */
#include "http_api/seen.h"

#include <stdlib.h>

#define SLOT_COUNT_MIN 16u

/* 0 marks a free slot, so id 0 is stored as 1. */
static uint64_t stored(uint64_t id) {
    return id == 0 ? 1 : id;
}

/* Returns the id's slot, or the free slot where it belongs. The table always has a free slot. */
static size_t find(const struct http_api_seen_table *table, uint64_t id) {
    size_t mask = table->slot_count - 1;
    size_t at = (size_t)id & mask;
    while (table->slots[at] != 0 && table->slots[at] != id) {
        at = (at + 1) & mask;
    }
    return at;
}

static bool has(const struct http_api_seen_table *table, uint64_t id) {
    return table->slot_count > 0 && table->slots[find(table, id)] != 0;
}

/* The load factor stays at or below one half. */
static size_t wanted_count(const struct http_api_seen_table *table) {
    if (table->slot_count == 0) {
        return SLOT_COUNT_MIN;
    }
    return table->count < table->slot_count / 2 ? table->slot_count : 2 * table->slot_count;
}

static RC grow(struct http_api_seen_table *table, size_t slot_count) {
    struct http_api_seen_table larger = { calloc(slot_count, sizeof(uint64_t)), slot_count,
                                          table->count };
    ENSURE(larger.slots != NULL, NOMEM);
    for (size_t i = 0; i < table->slot_count; i++) {
        if (table->slots[i] != 0) {
            larger.slots[find(&larger, table->slots[i])] = table->slots[i];
        }
    }
    free(table->slots);
    *table = larger;
    return OK;
}

bool http_api_seen_has(const struct http_api_seen *seen, uint64_t id) {
    return has(&seen->now, stored(id)) || has(&seen->before, stored(id));
}

RC http_api_seen_add(struct http_api_seen *seen, uint64_t id) {
    struct http_api_seen_table *table = &seen->now;
    size_t slot_count = wanted_count(table);
    if (slot_count != table->slot_count) {
        TRY(grow(table, slot_count));
    }
    size_t at = find(table, stored(id));
    table->count += table->slots[at] == 0;
    table->slots[at] = stored(id);
    return OK;
}

void http_api_seen_turn(struct http_api_seen *seen) {
    free(seen->before.slots);
    seen->before = seen->now;
    seen->now = (struct http_api_seen_table){ 0 };
}

size_t http_api_seen_bytes(const struct http_api_seen *seen) {
    return (seen->now.slot_count + seen->before.slot_count) * sizeof(uint64_t);
}

size_t http_api_seen_growth(const struct http_api_seen *seen) {
    return (wanted_count(&seen->now) - seen->now.slot_count) * sizeof(uint64_t);
}

void http_api_seen_close(struct http_api_seen *seen) {
    free(seen->now.slots);
    free(seen->before.slots);
    *seen = (struct http_api_seen){ 0 };
}
