/* SPDX-License-Identifier: Apache-2.0 */
/* What the takeover's files share; not for other rooms. */
#pragma once

#include <pthread.h>

#include "takeover/book.h"
#include "takeover/client.h"
#include "takeover/stage.h"
#include "takeover/takeover.h"

/* Whom a secret came from. */
struct takeover_taken {
    uint8_t hash[KEYS_HASH_BYTES]; /* All zero: there was none. */
    bool is_first;                 /* No other node like this one can have it, and data. */
    struct auth_instance giver;
};

/* An earlier node, as this node follows it. */
struct takeover_watched {
    struct takeover_member member;
    struct takeover_progress progress;
    struct takeover_about about;
    uint64_t marker_count; /* Of the last marker that this node wrote there; 0: none. */
};

/* Of the takeover's own thread. */
struct takeover_rounds {
    struct takeover_client *client;
    uint8_t hash[KEYS_HASH_BYTES]; /* Of the secret that kept uses. */
    struct takeover_kept kept;
    struct takeover_book book;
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

    /* Of the thread that asks the questions. */
    struct takeover_client *client;
    struct registry_members *listed;
    struct takeover_about about[REGISTRY_MEMBER_COUNT_MAX];
    uint64_t waits_since_ms; /* For a member that should come first; 0: it does not. */

    pthread_t thread;
    bool has_thread;
    struct takeover_rounds *rounds;

    pthread_mutex_t mutex; /* Of the rest. */
    pthread_cond_t changed;
    struct wallet wallet;
    uint8_t hash[KEYS_HASH_BYTES]; /* Of the secret in use. */
    struct takeover_taken taken;
    struct takeover_book book; /* As read last. */
    bool was_under_way;        /* When the book was read. */
    bool has_accepted;         /* The owner has accepted a loss, which is not in the book yet. */
    uint8_t accepted[TAKEOVER_LOSS_ID_BYTES];
};

/* ---- secret.c ---- */

void takeover_make_questions(struct takeover *takeover);

/* ---- follow.c ---- */

/* Fetches and stages the old node's snapshot, unless it is done, and updates watched->member. */
void takeover_follow(struct takeover *takeover, struct takeover_watched *watched, bool is_listed);

/* ---- rounds.c ---- */

RC takeover_rounds_init(struct takeover *takeover);
void takeover_rounds_close(struct takeover *takeover);
/* Does what is to be done now, while data is held back for a takeover. is_ready: this node has what the others
 * have, and can take data in. */
void takeover_round(struct takeover *takeover, bool is_ready);
/* Writes the owner's acceptance, if there is one, and copies the book for other threads. */
void takeover_read_book(struct takeover *takeover, bool is_under_way);
