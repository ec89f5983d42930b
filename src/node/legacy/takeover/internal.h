/* SPDX-License-Identifier: Apache-2.0 */
/* State that the takeover's files share. Private to this module. */
#pragma once

#include <pthread.h>

#include "takeover/bookkeeping.h"
#include "takeover/client.h"
#include "takeover/stage.h"
#include "takeover/takeover.h"

/* Rounds per settle_ms. */
#define TAKEOVER_ROUNDS_PER_SETTLE 6u

/* The old node that supplied a master secret. */
struct takeover_taken {
    uint8_t hash[KEYS_HASH_BYTES]; /* All zero: no old node did. */
    bool is_first;                 /* No other new node can have the secret, or any data. */
    struct auth_instance giver;
};

/* An old node whose progress this node follows. */
struct takeover_watched {
    struct takeover_member member;
    struct takeover_progress progress;
    struct takeover_about about;
    uint8_t proved_hash[KEYS_HASH_BYTES]; /* Of the secret that it has supplied; zero: none. */
    uint64_t marker_count; /* Of the last marker that this node wrote there; 0: none. */
};

/* State that only the takeover's thread uses. */
struct takeover_rounds {
    struct takeover_client *client;
    uint8_t hash[KEYS_HASH_BYTES]; /* Of the master secret that stored_records uses. */
    struct takeover_stored_records stored_records;
    struct takeover_bookkeeping bookkeeping;
    struct registry_members *members;
    const struct auth_instance *asked[REGISTRY_MEMBER_COUNT_MAX + TAKEOVER_MEMBER_COUNT_MAX];
    struct takeover_about about[REGISTRY_MEMBER_COUNT_MAX + TAKEOVER_MEMBER_COUNT_MAX];
    size_t asked_count;
    struct takeover_watched watched[TAKEOVER_MEMBER_COUNT_MAX];
    size_t watched_count;
    struct takeover_marker marker; /* The last one that this node wrote anywhere. */
};

struct takeover {
    struct takeover_cfg cfg;
    struct registry_service *registry;
    struct cluster_questions questions;
    atomic_bool is_stopping;

    /* Only the driver's working thread uses these, through `questions`. */
    struct takeover_client *client;
    struct registry_members *listed;
    struct takeover_about about[REGISTRY_MEMBER_COUNT_MAX];
    /* Since when it waits for a member that should go first; 0: not waiting. */
    uint64_t waits_since_ms;

    pthread_t thread;
    bool has_thread;
    struct takeover_rounds *rounds;

    pthread_mutex_t mutex; /* Guards the fields below. */
    pthread_cond_t changed;
    struct wallet wallet;
    uint8_t hash[KEYS_HASH_BYTES]; /* Of the master secret in use. */
    struct takeover_taken taken;
    struct takeover_bookkeeping bookkeeping; /* The latest copy. */
    bool was_under_way;                      /* When the bookkeeping was read. */
    uint64_t began_at_ms;                    /* When was_under_way became true. */
    bool has_accepted; /* The owner has accepted a loss, which is not in the bookkeeping yet. */
    uint8_t accepted[TAKEOVER_LOSS_ID_BYTES];
};

/* ---- takeover.c ---- */

/* Waits, and returns false as soon as the takeover is cancelled. Any thread, without the mutex. */
bool takeover_pause(void *takeover, uint32_t pause_ms);

/* ---- secret.c ---- */

void takeover_make_questions(struct takeover *takeover);

/* ---- follow.c ---- */

/* Fetches and stages the old node's snapshot, unless it is done, and updates watched->member. */
void takeover_follow(struct takeover *takeover, struct takeover_watched *watched, bool is_listed);

/* ---- rounds.c ---- */

RC takeover_rounds_init(struct takeover *takeover);
void takeover_rounds_close(struct takeover *takeover);
/* Runs one round of a takeover that is under way. is_ready: this node has caught up with the
 * other new nodes, and can import data. */
void takeover_round(struct takeover *takeover, bool is_ready);
/* Writes the owner's acceptance, if there is one, and copies the bookkeeping for other threads. */
void takeover_read_bookkeeping(struct takeover *takeover, bool is_under_way);
