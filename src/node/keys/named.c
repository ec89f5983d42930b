/* SPDX-License-Identifier: Apache-2.0 */
/* A set-associative cache of named keys in locked memory (named.h). A key can be in one of WAY_COUNT
 * entries, and replaces the least recently used of them. A lookup is therefore bounded, whichever names an
 * application chooses. */
#include "keys/named.h"

#include <stdlib.h>

#include "base/siphash.h"
#include "crypto/sha256.h"
#include "formats/wrapped_key.h"

#define WAY_COUNT 4u

struct entry {
    uint64_t used_at; /* The value of use_count; 0 if the entry is free. */
    struct named_key_id id;
    uint8_t name[NAMED_KEY_NAME_BYTES_MAX];
    uint8_t wrapped_hash[SHA256_BYTES]; /* Zero for a derived key. */
    struct keys_named_key value;
};

struct locked {
    bool has_signer;
    uint32_t signer_generation;
    struct named_key signer;
    struct keys_named_key child; /* Overwritten by each use of a child key. */
    struct entry entries[];
};

struct keys_named {
    struct keys_apps *apps;
    struct secret memory; /* A struct locked, once it is used. */
    uint32_t set_count;
    uint64_t use_count;
};

RC keys_named_init(struct keys_named **out, struct keys_apps *apps, uint32_t key_count) {
    *out = NULL;
    ENSURE(key_count >= 1 && key_count <= KEYS_APP_COUNT_MAX, BAD_CONFIG);
    struct keys_named *keys = calloc(1, sizeof(*keys));
    ENSURE(keys != NULL, NOMEM);
    keys->apps = apps;
    keys->set_count = (key_count + WAY_COUNT - 1) / WAY_COUNT;
    *out = keys;
    return OK;
}

/* Memory is locked on first use, so that a development node with many workers still starts under a
 * limit of 64 KiB. Returns NULL if that fails. */
static struct locked *use_memory(struct keys_named *keys) {
    size_t bytes =
        sizeof(struct locked) + (size_t)keys->set_count * WAY_COUNT * sizeof(struct entry);
    if (keys->memory.ptr == NULL && secret_init(&keys->memory, bytes).err != E_OK) {
        return NULL;
    }
    return (struct locked *)(void *)keys->memory.ptr;
}

void keys_named_close(struct keys_named **keys) {
    if (*keys == NULL) {
        return;
    }
    secret_close(&(*keys)->memory);
    free(*keys);
    *keys = NULL;
}

void keys_named_forget(struct keys_named *keys) {
    secret_close(&keys->memory);
}

static bool holds(const struct entry *entry, const struct named_key_id *id,
                  const uint8_t *wrapped_hash) {
    return entry->used_at != 0 && entry->id.app_id == id->app_id &&
           entry->id.version == id->version && entry->id.generation == id->generation &&
           entry->id.type == id->type && span_equal(entry->id.name, id->name) &&
           span_equal((struct span){ entry->wrapped_hash, SHA256_BYTES },
                      (struct span){ wrapped_hash, SHA256_BYTES });
}

static RC fill(struct keys_named *keys, struct entry *entry, const struct named_key_id *id,
               struct span wrapped) {
    const struct kdf_app *app = NULL;
    TRY(keys_apps_derive(keys->apps, id->app_id, id->generation, &app));
    secret_wipe(entry, sizeof(*entry));
    TRY(span_copy(id->name, entry->name, sizeof(entry->name)));
    entry->id = *id;
    entry->id.name.ptr = entry->name;
    return wrapped.len > 0 ? wrapped_key_open(app, id, wrapped, &entry->value.key)
                           : named_key_derive(app, id, &entry->value.key);
}

static RC derive_child(struct keys_named *keys, const struct named_key_id *id,
                       struct keys_named_key *out) {
    const struct kdf_app *app = NULL;
    TRY(keys_apps_derive(keys->apps, id->app_id, id->generation, &app));
    secret_wipe(out, sizeof(*out));
    return named_key_derive(app, id, &out->key);
}

RC keys_named_get(struct keys_named *keys, const struct named_key_id *id,
                  struct keys_named_key **out) {
    return keys_named_unwrap(keys, id, SPAN_EMPTY, out);
}

RC keys_named_unwrap(struct keys_named *keys, const struct named_key_id *id, struct span wrapped,
                     struct keys_named_key **out) {
    uint8_t wrapped_hash[SHA256_BYTES] = { 0 };
    TRY(wrapped.len > 0 ? sha256(wrapped, wrapped_hash) : OK);
    struct locked *locked = use_memory(keys);
    ENSURE(locked != NULL, NOMEM);
    if (child_name_has_context(id->name)) {
        *out = &locked->child;
        return derive_child(keys, id, *out);
    }
    const struct siphash_key seed = { id->app_id, id->version };
    struct entry *set = &locked->entries[siphash(&seed, id->name) % keys->set_count * WAY_COUNT];
    struct entry *entry = &set[0];
    bool is_cached = false;
    for (size_t i = 0; i < WAY_COUNT && !is_cached; i++) {
        is_cached = holds(&set[i], id, wrapped_hash);
        entry = is_cached || set[i].used_at < entry->used_at ? &set[i] : entry;
    }
    if (!is_cached) {
        TRY(fill(keys, entry, id, wrapped));
        memcpy(entry->wrapped_hash, wrapped_hash, sizeof(wrapped_hash));
    }
    entry->used_at = ++keys->use_count;
    *out = &entry->value;
    return OK;
}

RC keys_named_signer(struct keys_named *keys, uint32_t generation, const struct named_key **out) {
    struct locked *locked = use_memory(keys);
    ENSURE(locked != NULL, NOMEM);
    if (!locked->has_signer || locked->signer_generation != generation) {
        const struct kdf_app *zero = NULL;
        locked->has_signer = false;
        TRY(keys_apps_derive(keys->apps, 0, generation, &zero));
        TRY(named_key_derive_signer(zero, generation, &locked->signer));
        locked->signer_generation = generation;
        locked->has_signer = true;
    }
    *out = &locked->signer;
    return OK;
}

RC keys_signer_address(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                       uint32_t generation, struct wallet *out) {
    uint8_t hash[KEYS_HASH_BYTES] = { 0 };
    AUTO(kdf_app_close) struct kdf_app zero = { 0 };
    AUTO(named_key_close) struct named_key signer = { 0 };
    ENSURE(keys_generation_hash(ring, root, generation, hash), UNAVAILABLE);
    TRY(keys_ring_derive(ring, hash, 0, &zero));
    TRY(named_key_derive_signer(&zero, generation, &signer));
    *out = eth_wallet_of_point(signer.public_key);
    return OK;
}
