/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks whether the node is ready to serve, and if not, why. The log, /health, /status, GetStatus
 * and refused calls all use the same message. Readiness consists of several checks; the first
 * failing one in the order below supplies the reason. Any thread. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"

/* The readiness checks. The names are the labels of a metric. STOPPING lets calls in flight
 * continue; any other failing check stops all calls. BOOTSTRAP: a node on chain is a member and has
 * the master secret. REPLICA: the node has the other members' data, and is not far behind.
 * GENERATIONS: it has every generation of the master secret. */
#define READINESS_CHECK_MAP(X)    \
    X(STOPPING, "stopping")       \
    X(STARTING, "starting")       \
    X(CLOCK, "clock")             \
    X(BOOTSTRAP, "bootstrap")     \
    X(REPLICA, "replica")         \
    X(GENERATIONS, "generations") \
    X(IDENTITY, "identity")       \
    X(REGISTRY, "registry")       \
    X(MEMORY, "memory")
#define READINESS_CHECK_ENUM(name, text) READINESS_CHECK_##name,
enum readiness_check { READINESS_CHECK_MAP(READINESS_CHECK_ENUM) READINESS_CHECK_COUNT };
#undef READINESS_CHECK_ENUM

#define READINESS_SENT_AWAY "this node's view of the chain is about to expire; use another node"

/* Embedded. The lock is taken only to change a check and log the change, or to read the reason. */
struct state_readiness {
    pthread_mutex_t mutex;
    atomic_uint closed; /* Bit n is set if check n fails. */
    atomic_bool is_handing_over;
    /* New calls of applications are refused, because the node's view of the chain is about to expire and another
     * member's is fresh. Calls in flight, replication and backups continue. */
    atomic_bool sends_callers_away;
    atomic_uint standing; /* The STANDING_ bits of state/stranded.h. */
    char reasons[READINESS_CHECK_COUNT][STATUS_TEXT_BYTES];
};

/* Initially the STARTING check fails. */
void state_readiness_init(struct state_readiness *readiness);
/* Call it when no other thread uses the object. */
void state_readiness_close(struct state_readiness *readiness);

/* Marks a check as failing with a reason (copied), or as passing with NULL. Returns true if that
 * changed the result of state_readiness_reason. */
bool state_readiness_set(struct state_readiness *readiness, enum readiness_check check,
                         const char *reason);
/* Like state_readiness_set, and logs a changed result under the lock, so that the lines are in the order of the
 * changes. uptime_ms is for the log. */
void state_readiness_set_and_log(struct state_readiness *readiness, enum readiness_check check,
                                 const char *reason, uint64_t uptime_ms);
/* Returns true if all checks pass. Sets *why to OK, or to UNAVAILABLE with the reason. */
bool state_readiness_reason(struct state_readiness *readiness, struct status *why);
/* Returns true if that check fails. */
bool state_readiness_is_closed(const struct state_readiness *readiness, enum readiness_check check);
/* Returns the check's label, for example "clock". */
const char *readiness_check_name(enum readiness_check check);
/* Refuses new client calls but keeps the connections, so that the other members can pull what only
 * this node has. */
void state_readiness_hand_over(struct state_readiness *readiness);
/* Returns true if new calls may start. */
bool state_readiness_admits(const struct state_readiness *readiness);
/* Returns true if calls may run: all checks except STOPPING pass. One atomic read. */
bool state_readiness_allows(const struct state_readiness *readiness);
