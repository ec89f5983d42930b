/* SPDX-License-Identifier: Apache-2.0 */
/* The state of the registry service. Private to service.c and service_owner.c. */
#pragma once

#include <pthread.h>

#include "registry/mark.h"
#include "registry/service.h"
#include "registry/signatures.h"

/* One wallet's lookup. It is in its urgency's queue while askers wait, in no list during the
 * read, and then in the answered list until its slot is needed. */
struct question {
    struct auth_node node;
    struct registry_question asked; /* The source owns it during a read. */
    struct registry_asker askers[REGISTRY_SERVICE_ASKER_COUNT_MAX];
    uint32_t asker_count;
    /* Earlier askers, who are notified of changes. */
    struct registry_asker watchers[REGISTRY_SERVICE_ASKER_COUNT_MAX];
    uint32_t watcher_count;
    bool has_facts;
    struct registry_mark mark; /* Of the facts that were last reported. */
    uint64_t read_ms;          /* When the read of the facts started. */
    uint64_t used_ms;          /* When the wallet was last requested. */
};

/* A copy of a result, which the thread passes to the callbacks after it releases the lock. */
struct answer {
    struct wallet wallet;
    struct registry_asker askers[2 * REGISTRY_SERVICE_ASKER_COUNT_MAX];
    uint32_t asker_count;
    bool has_facts;
    struct auth_facts facts;
    struct status why;
};

struct registry_service {
    struct registry *source; /* Registry thread only. */
    struct registry_service_cfg cfg;
    struct question **taken; /* This and the next: the current read. Registry thread only. */
    struct registry_question **asked;
    size_t taken_count;
    struct registry_app_lookup taken_apps[REGISTRY_CHECK_COUNT];
    size_t taken_app_count;
    size_t whole_turn;                     /* The next wallet to be reread in full. */
    struct registry_members *members_next; /* Registry thread only. */
    pthread_t thread;
    bool has_lock;
    bool has_wake;
    bool has_thread;
    pthread_mutex_t lock; /* Guards all fields below. Never held during a read. */
    pthread_cond_t wake;
    bool is_stopping;
    struct auth_table table;
    struct auth_list waiting[REGISTRY_URGENCY_COUNT]; /* In order of arrival. */
    /* The budgets: each read advances this by its cost. */
    uint64_t paid_until_ms[REGISTRY_URGENCY_COUNT];
    struct auth_list held;     /* Lookups that the cache can serve. */
    struct auth_list answered; /* In order of eviction. */
    uint64_t failed_until_ms;
    struct status failure;
    uint64_t round_ms;                /* The time of the next round. */
    struct registry_members *members; /* The latest complete list. */
    struct registry_members *others;  /* Some instances that the list leaves out. */
    size_t others_turn;
    bool has_members;
    struct status members_failure; /* OK if the last read succeeded. */
    struct registry_living living;
    struct registry_living alive; /* Also has the instances that run but get no priority. */
    struct registry_silent silent;
    struct registry_checks checks;     /* For KMSRegistry's owner. */
    struct registry_checks app_checks; /* For the signatures of apps' owners. */
    struct registry_checks app_lookups;
    bool is_lookups_turn;
    uint64_t apps_paid_until_ms; /* The time budget of these two. */
    struct registry_service_stats stats;
};

/* Returns true if the chain sources' budget allows a read, or if there is no such budget. */
bool registry_service_has_credit(const struct registry_service *service,
                                 enum budget_account account);
/* With chain sources, the pending lookups of apps join each read of wallets, where they cost no call. The
 * registry thread calls these before and after the read, with the lock held. */
void registry_service_take_apps(struct registry_service *service);
void registry_service_finish_apps(struct registry_service *service);
/* Makes one pending check. The registry thread calls it with the lock held, which it releases meanwhile.
 * Returns false if no check is pending, or the budget allows none. */
bool registry_service_check_next(struct registry_service *service);
