/* SPDX-License-Identifier: Apache-2.0 */
/* The key ring: a node's master secrets in locked memory, reference-counted and found by hash
 * (ring.h). */
#include "keys/ring.h"

#include <pthread.h>
#include <stdlib.h>

#include "crypto/keccak.h"

_Static_assert(KEYS_HASH_BYTES == KECCAK256_BYTES, "a secret's hash is its keccak256");

struct place {
    uint8_t hash[KEYS_HASH_BYTES];
    uint32_t count; /* References; 0 means that the slot is free. */
};

struct keys_ring {
    pthread_mutex_t mutex; /* Guards the rest. */
    struct place places[KEYS_RING_COUNT_MAX];
    struct secret memory; /* One secret per slot. */
};

RC keys_ring_init(struct keys_ring **out) {
    *out = NULL;
    struct keys_ring *ring = calloc(1, sizeof(*ring));
    ENSURE(ring != NULL, NOMEM);
    struct rc rc = secret_init(&ring->memory, (size_t)KEYS_RING_COUNT_MAX * KDF_MASTER_BYTES);
    if (rc.err != E_OK) {
        free(ring);
        return rc;
    }
    ASSERT(pthread_mutex_init(&ring->mutex, NULL) == 0);
    *out = ring;
    return OK;
}

void keys_ring_close(struct keys_ring **ring) {
    struct keys_ring *self = *ring;
    if (self == NULL) {
        return;
    }
    secret_close(&self->memory);
    (void)pthread_mutex_destroy(&self->mutex);
    free(self);
    *ring = NULL;
}

/* ---- Under the lock ---- */

static uint8_t *secret_of(const struct keys_ring *ring, const struct place *place) {
    return ring->memory.ptr + (size_t)(place - ring->places) * KDF_MASTER_BYTES;
}

/* Returns NULL if the ring has no such secret. */
static struct place *find(struct keys_ring *ring, const uint8_t *hash) {
    for (size_t i = 0; i < KEYS_RING_COUNT_MAX; i++) {
        struct place *place = &ring->places[i];
        if (place->count > 0 && span_equal((struct span){ place->hash, KEYS_HASH_BYTES },
                                           (struct span){ hash, KEYS_HASH_BYTES })) {
            return place;
        }
    }
    return NULL;
}

static struct place *find_free(struct keys_ring *ring) {
    size_t at = 0;
    while (at < KEYS_RING_COUNT_MAX && ring->places[at].count > 0) {
        at++;
    }
    ASSERT(at < KEYS_RING_COUNT_MAX);
    return &ring->places[at];
}

/* ---- Public functions: any thread ---- */

void keys_ring_add(struct keys_ring *ring, const uint8_t secret[static KDF_MASTER_BYTES],
                   uint8_t hash[static KEYS_HASH_BYTES]) {
    keccak256((struct span){ secret, KDF_MASTER_BYTES }, hash);
    (void)pthread_mutex_lock(&ring->mutex);
    struct place *place = find(ring, hash);
    if (place == NULL) {
        place = find_free(ring);
        memcpy(place->hash, hash, KEYS_HASH_BYTES);
        memcpy(secret_of(ring, place), secret, KDF_MASTER_BYTES);
    }
    place->count++;
    (void)pthread_mutex_unlock(&ring->mutex);
}

void keys_ring_drop(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES]) {
    (void)pthread_mutex_lock(&ring->mutex);
    struct place *place = find(ring, hash);
    ASSERT(place != NULL);
    place->count--;
    if (place->count == 0) {
        secret_wipe(secret_of(ring, place), KDF_MASTER_BYTES);
    }
    (void)pthread_mutex_unlock(&ring->mutex);
}

bool keys_ring_copy(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                    uint8_t out[static KDF_MASTER_BYTES]) {
    (void)pthread_mutex_lock(&ring->mutex);
    const struct place *place = find(ring, hash);
    if (place != NULL) {
        memcpy(out, secret_of(ring, place), KDF_MASTER_BYTES);
    }
    (void)pthread_mutex_unlock(&ring->mutex);
    return place != NULL;
}

/* Derives from a copy, so that the lock is not held during the derivation. */
RC keys_ring_derive(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                    uint64_t app_id, struct kdf_app *out) {
    uint8_t secret[KDF_MASTER_BYTES];
    ENSURE(keys_ring_copy(ring, hash, secret), NOT_FOUND);
    struct rc rc = kdf_app_init(out, secret, app_id);
    secret_wipe(secret, sizeof(secret));
    return rc;
}
