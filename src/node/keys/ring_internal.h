/* SPDX-License-Identifier: Apache-2.0 */
/* The fields of the key ring, shared by ring.c and generations.c. Private to this module. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "keys/generations.h"

/* Slots in addition to KEYS_RING_COUNT_MAX, for the generations of all roots together. */
#define RING_GENERATION_COUNT_MAX 240u
#define RING_SLOT_COUNT (KEYS_RING_COUNT_MAX + RING_GENERATION_COUNT_MAX)

struct ring_slot {
    uint8_t hash[KEYS_HASH_BYTES];
    uint32_t count; /* References; 0 means that the slot is free. */
    struct keys_origin origin;
};

struct ring_root {
    uint8_t hash[KEYS_HASH_BYTES];
    struct rotation *rotation;
    atomic_uint newest;
};

struct keys_ring {
    pthread_mutex_t mutex; /* Guards slots and memory. */
    struct ring_slot slots[RING_SLOT_COUNT];
    struct secret memory; /* One secret per slot. */

    pthread_mutex_t rotation_mutex; /* Guards the rotations and generation_count. Taken first. */
    uint32_t generation_count;
    struct keys_generation_policy policy;
    atomic_size_t root_count; /* Roots are only appended, so their hashes need no lock. */
    struct ring_root roots[KEYS_RING_COUNT_MAX];
};
