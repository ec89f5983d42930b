/* SPDX-License-Identifier: Apache-2.0 */
/* A worker's LRU cache of per-application keys: a hash table over an array in locked memory
 * (apps.h). */
#include "keys/apps.h"

#include <stdlib.h>

#include "base/clock.h"

#define NONE UINT32_MAX
#define PAGE_BYTES ((size_t)4096)

/* In locked memory. Links are indexes into the array. */
struct entry {
    struct keys_app keys;
    uint64_t app_id;
    uint32_t generation;
    bool in_use;
    uint32_t chain_next; /* Next in the same bucket. */
    uint32_t newer;
    uint32_t older;
};

struct keys_apps {
    struct keys_ring *ring;
    uint8_t hash[KEYS_HASH_BYTES]; /* Of the secret in use. */
    bool has_secret;
    bool
        is_used[GENERATION_MAX + 1]; /* Known to be in use. A node never drops such a generation. */
    struct secret memory;
    struct entry *entries;
    uint32_t entry_count;
    uint32_t used_count;
    uint32_t newest;
    uint32_t oldest;
    uint32_t bucket_count; /* A power of two. */
    uint32_t *buckets;
};

static void reset_links(struct keys_apps *keys) {
    keys->used_count = 0;
    keys->newest = NONE;
    keys->oldest = NONE;
    for (uint32_t i = 0; i < keys->bucket_count; i++) {
        keys->buckets[i] = NONE;
    }
}

RC keys_apps_init(struct keys_apps **out, struct keys_ring *ring, uint32_t app_count) {
    *out = NULL;
    ENSURE(app_count >= 1, BAD_CONFIG);
    ENSURE(app_count <= KEYS_APP_COUNT_MAX, BAD_CONFIG);
    AUTO(keys_apps_close) struct keys_apps *keys = calloc(1, sizeof(*keys));
    ENSURE(keys != NULL, NOMEM);
    keys->ring = ring;
    keys->entry_count = app_count;
    keys->bucket_count = 1;
    while (keys->bucket_count < app_count) {
        keys->bucket_count *= 2;
    }
    keys->buckets = calloc(keys->bucket_count, sizeof(*keys->buckets));
    ENSURE(keys->buckets != NULL, NOMEM);
    TRY(secret_init(&keys->memory, app_count * sizeof(struct entry)));
    keys->entries = (struct entry *)(void *)keys->memory.ptr;
    reset_links(keys);
    *out = keys;
    keys = NULL;
    return OK;
}

uint32_t keys_apps_fit(size_t bytes, uint32_t count_max) {
    size_t page_bytes = bytes < PAGE_BYTES ? PAGE_BYTES : bytes / PAGE_BYTES * PAGE_BYTES;
    size_t count = page_bytes / sizeof(struct entry);
    return count < count_max ? (uint32_t)count : count_max;
}

static void close_entry(struct entry *entry) {
    if (entry->in_use) {
        kdf_app_close(&entry->keys.derive);
        xaes_key_close(&entry->keys.seal);
        entry->in_use = false;
    }
}

void keys_apps_forget(struct keys_apps *keys) {
    for (uint32_t i = 0; i < keys->used_count; i++) {
        close_entry(&keys->entries[i]);
    }
    reset_links(keys);
}

void keys_apps_use(struct keys_apps *keys, const uint8_t hash[static KEYS_HASH_BYTES]) {
    static const uint8_t none[KEYS_HASH_BYTES] = { 0 };
    keys_apps_forget(keys);
    memcpy(keys->hash, hash, sizeof(keys->hash));
    memset(keys->is_used, 0, sizeof(keys->is_used));
    keys->has_secret =
        !span_equal((struct span){ hash, KEYS_HASH_BYTES }, (struct span){ none, KEYS_HASH_BYTES });
}

void keys_apps_close(struct keys_apps **keys) {
    struct keys_apps *k = *keys;
    if (k == NULL) {
        return;
    }
    if (k->entries != NULL) {
        keys_apps_forget(k);
    }
    secret_close(&k->memory);
    free(k->buckets);
    free(k);
    *keys = NULL;
}

/* The registry assigns app ids sequentially, so an attacker cannot choose collisions. */
static uint32_t *bucket_of(struct keys_apps *keys, uint64_t app_id, uint32_t generation) {
    return &keys->buckets[(app_id + generation) & (keys->bucket_count - 1)];
}

static void unlink_entry(struct keys_apps *keys, uint32_t idx) {
    struct entry *entry = &keys->entries[idx];
    *(entry->newer == NONE ? &keys->newest : &keys->entries[entry->newer].older) = entry->older;
    *(entry->older == NONE ? &keys->oldest : &keys->entries[entry->older].newer) = entry->newer;
}

static void link_newest(struct keys_apps *keys, uint32_t idx) {
    struct entry *entry = &keys->entries[idx];
    entry->newer = NONE;
    entry->older = keys->newest;
    *(keys->newest == NONE ? &keys->oldest : &keys->entries[keys->newest].newer) = idx;
    keys->newest = idx;
}

static void unchain_entry(struct keys_apps *keys, uint32_t idx) {
    uint32_t *link = bucket_of(keys, keys->entries[idx].app_id, keys->entries[idx].generation);
    while (*link != idx) {
        link = &keys->entries[*link].chain_next;
    }
    *link = keys->entries[idx].chain_next;
}

static RC fill_entry(struct keys_apps *keys, struct entry *entry, uint64_t app_id,
                     const uint8_t hash[static KEYS_HASH_BYTES]) {
    uint8_t data_key[KDF_DATA_KEY_BYTES];
    TRY(keys_ring_derive(keys->ring, hash, app_id, &entry->keys.derive));
    struct rc rc = kdf_data_key(&entry->keys.derive, data_key);
    if (rc.err == E_OK) {
        xaes_key_init(&entry->keys.seal, data_key);
    }
    secret_wipe(data_key, sizeof(data_key));
    if (rc.err != E_OK) {
        kdf_app_close(&entry->keys.derive);
        return rc;
    }
    entry->app_id = app_id;
    entry->in_use = true;
    return OK;
}

/* Returns an unlinked entry: an unused one, or else the least recently used, which is evicted. */
static uint32_t take_entry(struct keys_apps *keys) {
    if (keys->used_count < keys->entry_count) {
        return keys->used_count;
    }
    uint32_t idx = keys->oldest;
    unlink_entry(keys, idx);
    unchain_entry(keys, idx);
    close_entry(&keys->entries[idx]);
    return idx;
}

static RC add_entry(struct keys_apps *keys, uint64_t app_id, uint32_t generation, uint32_t *out) {
    uint8_t hash[KEYS_HASH_BYTES] = { 0 };
    ENSURE(keys_generation_hash(keys->ring, keys->hash, generation, hash), UNAVAILABLE);
    uint32_t idx = take_entry(keys);
    struct entry *entry = &keys->entries[idx];
    struct rc rc = fill_entry(keys, entry, app_id, hash);
    if (rc.err != E_OK && idx < keys->used_count) {
        keys_apps_forget(keys); /* The eviction left a hole; clearing the cache is simplest. */
    }
    TRY(rc);
    if (idx == keys->used_count) {
        keys->used_count++;
    }
    uint32_t *bucket = bucket_of(keys, app_id, generation);
    entry->generation = generation;
    entry->chain_next = *bucket;
    *bucket = idx;
    link_newest(keys, idx);
    *out = idx;
    return OK;
}

static RC get(struct keys_apps *keys, uint64_t app_id, uint32_t generation, uint32_t *out) {
    ENSURE(keys->has_secret, UNAVAILABLE);
    uint32_t idx = *bucket_of(keys, app_id, generation);
    while (idx != NONE &&
           (keys->entries[idx].app_id != app_id || keys->entries[idx].generation != generation)) {
        idx = keys->entries[idx].chain_next;
    }
    if (idx == NONE) {
        TRY(add_entry(keys, app_id, generation, &idx));
    } else if (idx != keys->newest) {
        unlink_entry(keys, idx);
        link_newest(keys, idx);
    }
    *out = idx;
    return OK;
}

RC keys_apps_get(struct keys_apps *keys, uint64_t app_id, const struct keys_app **out) {
    uint32_t idx = 0;
    TRY(get(keys, app_id, 0, &idx));
    *out = &keys->entries[idx].keys;
    return OK;
}

RC keys_apps_derive(struct keys_apps *keys, uint64_t app_id, uint32_t generation,
                    const struct kdf_app **out) {
    uint32_t idx = 0;
    TRY(get(keys, app_id, generation, &idx));
    *out = &keys->entries[idx].keys.derive;
    return OK;
}

RC keys_apps_derive_uncached(const struct keys_apps *keys, uint64_t app_id, uint32_t generation,
                             struct kdf_app *out) {
    uint8_t hash[KEYS_HASH_BYTES] = { 0 };
    ENSURE(keys->has_secret && keys_generation_hash(keys->ring, keys->hash, generation, hash),
           UNAVAILABLE);
    return keys_ring_derive(keys->ring, hash, app_id, out);
}

uint32_t keys_apps_newest(const struct keys_apps *keys) {
    return keys_generation_newest(keys->ring, keys->hash);
}

bool keys_apps_has_generation(struct keys_apps *keys, uint32_t generation) {
    if (generation > GENERATION_MAX) {
        return false;
    }
    if (!keys->is_used[generation]) {
        uint8_t hash[KEYS_HASH_BYTES] = { 0 };
        keys->is_used[generation] = keys_generation_hash(keys->ring, keys->hash, generation, hash);
    }
    return keys->is_used[generation];
}

void keys_apps_history(const struct keys_apps *keys, bool has_loss, struct adoption_history *out) {
    const struct rotation *rotation =
        keys->has_secret ? keys_rotation_lock(keys->ring, keys->hash) : NULL;
    if (rotation == NULL) { /* The safe guess. */
        *out = (struct adoption_history){ .has_loss = has_loss, .highest_generation = UINT32_MAX };
        return;
    }
    rotation_history(rotation, clock_mono_ms(), has_loss, out);
    keys_rotation_unlock(keys->ring, rotation);
}
