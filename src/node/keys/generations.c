/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps one core/rotation state for each root, with the key ring as its vault (generations.h). */
#include "keys/generations.h"

#include <stdlib.h>

#include "keys/ring_internal.h"

_Static_assert(KEYS_HASH_BYTES == GENERATION_HASH_BYTES, "both are keccak256");
_Static_assert(KDF_MASTER_BYTES == GENERATION_SECRET_BYTES, "a generation is a master secret");

/* ---- The vault. These run under rotation_mutex. ---- */

static bool add_cb(void *ctx, const uint8_t secret[static GENERATION_SECRET_BYTES]) {
    struct keys_ring *ring = ctx;
    uint8_t hash[KEYS_HASH_BYTES];
    if (ring->generation_count == RING_GENERATION_COUNT_MAX) {
        return false;
    }
    ring->generation_count++;
    keys_ring_add(ring, secret, hash);
    return true;
}

static void drop_cb(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES]) {
    struct keys_ring *ring = ctx;
    ring->generation_count--;
    keys_ring_drop(ring, hash);
}

static bool copy_cb(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES],
                    uint8_t out[static GENERATION_SECRET_BYTES]) {
    return keys_ring_copy(ctx, hash, out);
}

/* ---- Roots ---- */

/* Returns the root's index, or KEYS_RING_COUNT_MAX. */
static size_t find_root(const struct keys_ring *ring, const uint8_t *root) {
    const size_t count = atomic_load_explicit(&ring->root_count, memory_order_acquire);
    for (size_t i = 0; i < count; i++) {
        if (generation_hash_equal(ring->roots[i].hash, root)) {
            return i;
        }
    }
    return KEYS_RING_COUNT_MAX;
}

void keys_generation_set_policy(struct keys_ring *ring,
                                const struct keys_generation_policy *policy) {
    ring->policy = *policy;
}

/* Under rotation_mutex. */
static struct rotation *add_root(struct keys_ring *ring, const uint8_t *root) {
    const size_t count = atomic_load(&ring->root_count);
    struct rotation *rotation = count == KEYS_RING_COUNT_MAX ? NULL : malloc(sizeof(*rotation));
    if (rotation != NULL) {
        const struct rotation_vault vault = { add_cb, drop_cb, copy_cb, ring };
        rotation_init(rotation, &vault, root);
        rotation->requires_approval = ring->policy.requires_approval;
        rotation->fresh_until_ms = ring->policy.has_contract ? 0 : UINT64_MAX;
        if (!span_is_zero((struct span){ ring->policy.pin, KEYS_HASH_BYTES })) {
            rotation_pin(rotation, ring->policy.pin);
        }
        if (ring->policy.is_strict) {
            rotation_set_strict(rotation, &ring->policy.review);
        }
        memcpy(ring->roots[count].hash, root, KEYS_HASH_BYTES);
        ring->roots[count].rotation = rotation;
        atomic_store_explicit(&ring->root_count, count + 1, memory_order_release);
    }
    return rotation;
}

struct rotation *keys_rotation_lock(struct keys_ring *ring,
                                    const uint8_t root[static KEYS_HASH_BYTES]) {
    (void)pthread_mutex_lock(&ring->rotation_mutex);
    const size_t idx = find_root(ring, root);
    struct rotation *rotation =
        idx < KEYS_RING_COUNT_MAX ? ring->roots[idx].rotation : add_root(ring, root);
    if (rotation == NULL) {
        (void)pthread_mutex_unlock(&ring->rotation_mutex);
    }
    return rotation;
}

void keys_rotation_unlock(struct keys_ring *ring, const struct rotation *rotation) {
    const size_t idx = find_root(ring, rotation->own.root);
    ASSERT(idx < KEYS_RING_COUNT_MAX);
    atomic_store(&ring->roots[idx].newest, rotation_newest(rotation));
    (void)pthread_mutex_unlock(&ring->rotation_mutex);
}

/* ---- Lookups ---- */

uint32_t keys_generation_newest(const struct keys_ring *ring,
                                const uint8_t root[static KEYS_HASH_BYTES]) {
    const size_t idx = find_root(ring, root);
    return idx < KEYS_RING_COUNT_MAX ? atomic_load(&ring->roots[idx].newest) : 0;
}

bool keys_generation_hash(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                          uint32_t number, uint8_t out[static KEYS_HASH_BYTES]) {
    const size_t idx = find_root(ring, root);
    if (number == 0 || idx == KEYS_RING_COUNT_MAX) {
        memmove(out, root, KEYS_HASH_BYTES);
        return number == 0;
    }
    (void)pthread_mutex_lock(&ring->rotation_mutex);
    const uint8_t *hash = rotation_hash(ring->roots[idx].rotation, number);
    if (hash != NULL) {
        memcpy(out, hash, KEYS_HASH_BYTES);
    }
    (void)pthread_mutex_unlock(&ring->rotation_mutex);
    return hash != NULL;
}

bool keys_generation_find(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                          const uint8_t hash[static KEYS_HASH_BYTES], uint32_t *number) {
    const size_t idx = find_root(ring, root);
    *number = 0;
    if (idx < KEYS_RING_COUNT_MAX) {
        (void)pthread_mutex_lock(&ring->rotation_mutex);
        const struct rotation_held *held =
            rotation_report_holds(&ring->roots[idx].rotation->own, hash);
        *number = held != NULL && held->is_used ? held->entry.number : 0;
        (void)pthread_mutex_unlock(&ring->rotation_mutex);
    }
    return *number != 0 || generation_hash_equal(hash, root);
}

bool keys_generation_is_held(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                             const uint8_t hash[static KEYS_HASH_BYTES]) {
    const size_t idx = find_root(ring, root);
    (void)pthread_mutex_lock(&ring->rotation_mutex);
    const bool is_held = idx < KEYS_RING_COUNT_MAX &&
                         rotation_report_holds(&ring->roots[idx].rotation->own, hash) != NULL;
    (void)pthread_mutex_unlock(&ring->rotation_mutex);
    return is_held;
}

bool keys_generation_is_on_branch(struct keys_ring *ring,
                                  const uint8_t root[static KEYS_HASH_BYTES], uint64_t now_ms,
                                  const uint8_t hash[static KEYS_HASH_BYTES]) {
    const size_t idx = find_root(ring, root);
    if (idx == KEYS_RING_COUNT_MAX || generation_hash_equal(hash, root)) {
        return true;
    }
    (void)pthread_mutex_lock(&ring->rotation_mutex);
    const bool is_on_branch = rotation_is_on_branch(ring->roots[idx].rotation, now_ms, hash);
    (void)pthread_mutex_unlock(&ring->rotation_mutex);
    return is_on_branch;
}

void keys_generation_standing(struct keys_ring *ring, const uint8_t root[static KEYS_HASH_BYTES],
                              uint64_t now_ms, struct adoption_standing *out) {
    const size_t idx = find_root(ring, root);
    *out = (struct adoption_standing){ 0 };
    memcpy(out->root, root, sizeof(out->root));
    memcpy(out->newest, root, sizeof(out->newest));
    if (idx < KEYS_RING_COUNT_MAX) {
        (void)pthread_mutex_lock(&ring->rotation_mutex);
        rotation_standing(ring->roots[idx].rotation, now_ms, out);
        (void)pthread_mutex_unlock(&ring->rotation_mutex);
    }
    if (!ring->policy.has_contract) {
        out->is_current = !span_is_zero((struct span){ root, KEYS_HASH_BYTES });
        out->has_authority = out->is_current;
    }
}

bool keys_generation_copy(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                          uint8_t out[static KDF_MASTER_BYTES], struct rotation_held *held) {
    *held = (struct rotation_held){ 0 };
    (void)pthread_mutex_lock(&ring->rotation_mutex);
    for (size_t i = 0; i < atomic_load(&ring->root_count); i++) {
        const struct rotation_held *found =
            rotation_report_holds(&ring->roots[i].rotation->own, hash);
        if (found != NULL) {
            *held = *found;
        }
    }
    const bool has = keys_ring_copy(ring, hash, out);
    (void)pthread_mutex_unlock(&ring->rotation_mutex);
    return has;
}
