/* SPDX-License-Identifier: Apache-2.0 */
/* The state of the registry service. Private to service.c. */
#pragma once

#include <pthread.h>

#include "registry/mark.h"
#include "registry/service.h"
#include "registry/signatures.h"

/* One wallet. In the list of its urgency while it has askers, in none while the source is asked for
 * it, then in the list of answered ones until its slot is needed. */
struct question {
    struct auth_node node;
    struct registry_question asked; /* The source's while it reads. */
    struct registry_asker askers[REGISTRY_SERVICE_ASKER_COUNT_MAX];
    uint32_t asker_count;
    struct registry_asker watchers[REGISTRY_SERVICE_ASKER_COUNT_MAX]; /* Who asked before. */
    uint32_t watcher_count;
    bool has_facts;
    struct registry_mark mark; /* Of those that were told last. */
    uint64_t read_ms;          /* When the source was asked for facts. */
    uint64_t used_ms;          /* When somebody asked last. */
};

/* What the thread carries out of the lock to the callbacks. */
struct answer {
    struct wallet wallet;
    struct registry_asker askers[2 * REGISTRY_SERVICE_ASKER_COUNT_MAX];
    uint32_t asker_count;
    bool has_facts;
    struct auth_facts facts;
    struct status why;
};

struct registry_service {
    struct registry *source; /* The thread's alone. */
    struct registry_service_cfg cfg;
    struct question **taken; /* The thread's alone, as the next: what the source is asked. */
    struct registry_question **asked;
    size_t taken_count;
    size_t whole_turn;                     /* Who of those in use is read whole next. */
    struct registry_members *members_next; /* The thread's alone. */
    pthread_t thread;
    bool has_lock;
    bool has_wake;
    bool has_thread;
    pthread_mutex_t lock; /* Of everything below. Never held while the source works. */
    pthread_cond_t wake;
    bool is_stopping;
    struct auth_table table;
    struct auth_list waiting[REGISTRY_URGENCY_COUNT]; /* By arrival. */
    uint64_t paid_until_ms[REGISTRY_URGENCY_COUNT];   /* By what their reads have cost. */
    struct auth_list held;                            /* What is known is answer enough. */
    struct auth_list answered;                        /* By when. */
    uint64_t failed_until_ms;
    struct status failure;
    uint64_t round_ms;                /* When all that is in use is read next. */
    struct registry_members *members; /* The latest complete list. */
    struct registry_members *others;  /* Some of those that it leaves out. */
    size_t others_turn;
    bool has_members;
    struct status members_failure; /* OK when the last read was good. */
    struct registry_living living;
    struct registry_silent silent;
    struct registry_checks checks;
    struct registry_service_stats stats;
};
