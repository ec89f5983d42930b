/* SPDX-License-Identifier: Apache-2.0 */
/* A hash table of events and their counts, with a budget for each application and kind (audit/counter.h). */
#include "audit/counter.h"

#include <stdlib.h>

#include "base/secret.h"
#include "base/siphash.h"
#include "crypto/random.h"

#define BUCKET_BITS 12u
#define FILTER_BITS 14u
#define BUDGET_BUCKET_COUNT 256u
#define GOLDEN UINT64_C(0x9e3779b97f4a7c15)

/* Exists while the application has entries. */
struct budget {
    struct budget *chain;
    uint64_t app_id;
    size_t entry_count;
    size_t bytes[2][AUDIT_KIND_COUNT]; /* Of the owner, and of the instances. */
};

struct entry {
    struct entry *chain; /* In its bucket. */
    uint64_t hash;
    uint64_t count; /* Not reported yet. */
    struct audit_event event;
    struct entry *newer;
    struct budget *budget;
    bool was_reported; /* In this period. */
    uint8_t text[];    /* The name and the detail. */
};

struct audit_counter {
    struct siphash_key key; /* Applications choose the names. */
    struct entry *oldest;
    struct entry **end;      /* Of the list by age. */
    struct entry *first_new; /* It and all newer entries have never been reported. */
    size_t bytes;
    struct entry *dropped; /* The latest AUDIT_DROPPED of an instance, or NULL. */
    /* A bit for each prefix of the entries' hashes. It stays in the CPU's cache, unlike the buckets, so a
     * flood of new names is cheap. */
    uint64_t filter[(1u << FILTER_BITS) / 64];
    struct budget *budgets[BUDGET_BUCKET_COUNT];
    struct entry *buckets[1u << BUCKET_BITS];
};

RC audit_counter_init(struct audit_counter **out) {
    struct siphash_key key = { 0 };
    *out = NULL;
    TRY(random_bytes((uint8_t *)&key, sizeof(key)));
    struct audit_counter *counter = calloc(1, sizeof(*counter));
    ENSURE(counter != NULL, NOMEM);
    counter->key = key;
    counter->end = &counter->oldest;
    *out = counter;
    return OK;
}

/* ---- Finding ---- */

static uint64_t hash_of(const struct audit_counter *counter, const struct audit_event *event) {
    uint64_t hash = 0;
    memcpy(&hash, event->wallet.bytes, sizeof(hash));
    hash = (hash ^ (uintptr_t)event->method ^ event->app_id << 32) * GOLDEN;
    hash += (uint64_t)event->number << 8 | event->kind;
    hash ^= event->name.len == 0 ? 0 : siphash(&counter->key, event->name);
    hash += event->detail.len == 0 ? 0 : siphash(&counter->key, event->detail);
    return hash * GOLDEN;
}

static struct entry **bucket_of(struct audit_counter *counter, uint64_t hash) {
    return &counter->buckets[hash >> (64 - BUCKET_BITS)];
}

static uint64_t *filter_word(struct audit_counter *counter, uint64_t hash) {
    return &counter->filter[hash >> (64 - FILTER_BITS + 6)];
}

static uint64_t filter_bit(uint64_t hash) {
    return UINT64_C(1) << (hash >> (64 - FILTER_BITS) & 63);
}

static bool is_same_caller(const struct audit_event *a, const struct audit_event *b) {
    return a->method == b->method && a->app_id == b->app_id && a->instance_id == b->instance_id &&
           a->version_id == b->version_id && wallet_equal(&a->wallet, &b->wallet);
}

static bool is_same(const struct audit_event *a, const struct audit_event *b) {
    return a->kind == b->kind && a->number == b->number && is_same_caller(a, b) &&
           span_equal(a->name, b->name) && span_equal(a->detail, b->detail);
}

static struct budget **find_budget(struct audit_counter *counter, uint64_t app_id) {
    struct budget **link = &counter->budgets[app_id % BUDGET_BUCKET_COUNT];
    while (*link != NULL && (*link)->app_id != app_id) {
        link = &(*link)->chain;
    }
    return link;
}

/* ---- Adding ---- */

static size_t *used_bytes(struct budget *budget, const struct audit_event *event) {
    return &budget->bytes[event->instance_id == 0 ? 0 : 1][event->kind];
}

static size_t bytes_of(const struct audit_event *event) {
    return sizeof(struct entry) + event->name.len + event->detail.len;
}

static struct span keep(struct span in, uint8_t *out) {
    if (in.len > 0) {
        memcpy(out, in.ptr, in.len);
    }
    return (struct span){ out, in.len };
}

static struct entry *insert(struct audit_counter *counter, const struct audit_event *event,
                            uint64_t hash, bool ignores_budget) {
    struct budget **link = find_budget(counter, event->app_id);
    const size_t used = *link == NULL ? 0 : *used_bytes(*link, event);
    const size_t share = counter->bytes < AUDIT_COUNTER_BYTES_MAX ? AUDIT_COUNTER_SHARE_BYTES
                                                                  : AUDIT_COUNTER_RESERVE_BYTES;
    if (used >= share && !ignores_budget) {
        return NULL;
    }
    struct entry *entry = calloc(1, bytes_of(event));
    if (entry == NULL) {
        return NULL;
    }
    entry->budget = *link != NULL ? *link : calloc(1, sizeof(*entry->budget));
    if (entry->budget == NULL) {
        free(entry);
        return NULL;
    }
    *link = entry->budget;
    entry->budget->app_id = event->app_id;
    entry->budget->entry_count++;
    *used_bytes(entry->budget, event) += bytes_of(event);
    counter->bytes += bytes_of(event);
    entry->hash = hash;
    entry->count = 1;
    entry->event = *event;
    entry->event.name = keep(event->name, entry->text);
    entry->event.detail = keep(event->detail, entry->text + event->name.len);
    entry->chain = *bucket_of(counter, hash);
    *bucket_of(counter, hash) = entry;
    *filter_word(counter, hash) |= filter_bit(hash);
    *counter->end = entry;
    counter->end = &entry->newer;
    counter->first_new = counter->first_new == NULL ? entry : counter->first_new;
    return entry;
}

/* Returns the entry that has counted the event, or NULL. */
static inline struct entry *count(struct audit_counter *counter, const struct audit_event *event,
                                  bool ignores_budget) {
    const uint64_t hash = hash_of(counter, event);
    const bool may_exist = (*filter_word(counter, hash) & filter_bit(hash)) != 0;
    for (struct entry *entry = may_exist ? *bucket_of(counter, hash) : NULL; entry != NULL;
         entry = entry->chain) {
        if (entry->hash == hash && is_same(&entry->event, event)) {
            entry->count++;
            return entry;
        }
    }
    return insert(counter, event, hash, ignores_budget);
}

static bool count_dropped(struct audit_counter *counter, const struct audit_event *event) {
    const struct audit_event of_instance = { .kind = AUDIT_DROPPED,
                                             .app_id = event->app_id,
                                             .wallet = event->wallet,
                                             .instance_id = event->instance_id,
                                             .version_id = event->version_id,
                                             .method = event->method };
    const struct audit_event of_app = { .kind = AUDIT_DROPPED, .app_id = event->app_id };
    counter->dropped = count(counter, &of_instance, false);
    return counter->dropped != NULL || count(counter, &of_app, true) != NULL;
}

bool audit_counter_add(struct audit_counter *counter, const struct audit_event *event) {
    if (count(counter, event, false) != NULL) {
        return true;
    }
    if (counter->dropped != NULL && is_same_caller(&counter->dropped->event, event)) {
        counter->dropped->count++;
        return true;
    }
    return count_dropped(counter, event);
}

/* ---- Reporting ---- */

/* The caller has taken the entry off the list by age. */
static void forget(struct audit_counter *counter, struct entry *entry) {
    struct entry **link = bucket_of(counter, entry->hash);
    struct budget *budget = entry->budget;
    const size_t bytes = bytes_of(&entry->event);
    while (*link != NULL && *link != entry) {
        link = &(*link)->chain;
    }
    *link = entry->chain;
    counter->bytes -= bytes;
    *used_bytes(budget, &entry->event) -= bytes;
    budget->entry_count--;
    if (budget->entry_count == 0) {
        *find_budget(counter, budget->app_id) = budget->chain;
        free(budget);
    }
    secret_wipe(entry, bytes);
    free(entry);
}

void audit_counter_report_new(struct audit_counter *counter, audit_counter_fn *report, void *ctx) {
    for (struct entry *entry = counter->first_new; entry != NULL; entry = entry->newer) {
        report(ctx, &entry->event, entry->count);
        entry->count = 0;
        entry->was_reported = true;
    }
    counter->first_new = NULL;
}

void audit_counter_report_all(struct audit_counter *counter, audit_counter_fn *report, void *ctx) {
    struct entry **link = &counter->oldest;
    counter->dropped = NULL;
    memset(counter->filter, 0, sizeof(counter->filter));
    while (*link != NULL) {
        struct entry *entry = *link;
        if (entry->count == 0 && !entry->was_reported) {
            *link = entry->newer;
            forget(counter, entry);
            continue;
        }
        if (entry->count > 0) {
            report(ctx, &entry->event, entry->count);
        }
        entry->count = 0;
        entry->was_reported = false;
        *filter_word(counter, entry->hash) |= filter_bit(entry->hash);
        link = &entry->newer;
    }
    counter->end = link;
    counter->first_new = NULL;
}

void audit_counter_close(struct audit_counter **counter) {
    struct audit_counter *self = *counter;
    if (self == NULL) {
        return;
    }
    while (self->oldest != NULL) {
        struct entry *entry = self->oldest;
        self->oldest = entry->newer;
        forget(self, entry);
    }
    free(self);
    *counter = NULL;
}
