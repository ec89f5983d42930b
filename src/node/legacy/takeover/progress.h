/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when an old node is no longer needed. Applications keep writing to it for up to a minute after its
 * instance was stopped on chain. The node is done when it has then returned the same data for another minute.
 * Only authenticated snapshots lead there; unauthenticated input can only delay it. Pure. Times are
 * monotonic. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define TAKEOVER_PHASE_MAP(X)                                                           \
    X(ACTIVE, "active")   /* The registry lists it: applications use it. */             \
    X(STOPPED, "stopped") /* Stopped on chain; some of its data may be missing here. */ \
    X(DONE, "done")       /* All its data is here: the enclave may be shut down. */     \
    X(LOST, "lost")       /* Stopped, and gives no snapshot. The owner must accept that. */
#define TAKEOVER_PHASE_ENUM(name, text) TAKEOVER_##name,
enum takeover_phase { TAKEOVER_PHASE_MAP(TAKEOVER_PHASE_ENUM) TAKEOVER_PHASE_COUNT };
#undef TAKEOVER_PHASE_ENUM
/* Returns, for example, "stopped". */
const char *takeover_phase_name(enum takeover_phase phase);

/* A stopped node that gives no snapshot, or that keeps serving, is waited for this many times
 * settle_ms. */
#define TAKEOVER_PATIENCE 5u

/* Embedded; zero is a node that was just found. */
struct takeover_progress {
    enum takeover_phase phase;
    uint64_t stopped_ms; /* When this node saw the stop on chain. */
    uint64_t whole_ms;   /* When the old node last returned a complete snapshot. */
    uint64_t
        /* When the first of the current run of identical snapshots was requested. 0: there is no
         * such run. */
        same_since_ms;
};

/* Records whether the registry lists the node as active. */
void takeover_progress_list(struct takeover_progress *progress, bool is_listed, uint64_t now_ms);

struct takeover_answer {
    uint64_t asked_ms;
    uint64_t settle_ms; /* The minimum time between two identical snapshots. */
    bool is_whole;      /* The node returned a complete snapshot. */
    bool is_same;       /* The snapshot has no change since the previous one. */
    bool is_safe;       /* Another new node, if there is one, has the staged data. */
    bool serves;        /* The node accepts applications' writes. */
};
/* Records the outcome of a snapshot request, and advances the phase. */
void takeover_progress_answer(struct takeover_progress *progress,
                              const struct takeover_answer *answer, uint64_t now_ms);
static inline bool takeover_phase_is_over(enum takeover_phase phase) {
    return phase == TAKEOVER_DONE || phase == TAKEOVER_LOST;
}
