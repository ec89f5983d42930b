/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when an old node is no longer needed. Applications keep writing to it for up to a minute after its
 * instance was stopped on chain. The node is done when it has then returned the same data for another minute.
 * Only authenticated snapshots lead there; unauthenticated input can only delay it. Pure. Times are
 * monotonic. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define TAKEOVER_PHASE_MAP(X)                                                          \
    X(ACTIVE, "active")   /* The registry lists it: applications use it. */            \
    X(STOPPED, "stopped") /* It does not any more; what it has may not all be here. */ \
    X(DONE, "done")       /* It is: the enclave may end. */                            \
    X(LOST, "lost")       /* It is stopped and silent. The owner must accept that. */
#define TAKEOVER_PHASE_ENUM(name, text) TAKEOVER_##name,
enum takeover_phase { TAKEOVER_PHASE_MAP(TAKEOVER_PHASE_ENUM) TAKEOVER_PHASE_COUNT };
#undef TAKEOVER_PHASE_ENUM
/* "stopped" */
const char *takeover_phase_name(enum takeover_phase phase);

/* One that does not answer, or goes on serving, is waited for so many times as long as two answers are apart. */
#define TAKEOVER_PATIENCE 5u

/* Embedded; zero is one that was just found. */
struct takeover_progress {
    enum takeover_phase phase;
    uint64_t stopped_ms; /* When this was seen; */
    uint64_t heard_ms;   /* when it answered last; */
    uint64_t
        same_since_ms; /* when the first of its latest answers was asked for, which are all the same. 0:
                             * there is none. */
};

/* The registry lists it, or not. */
void takeover_progress_list(struct takeover_progress *progress, bool is_listed, uint64_t now_ms);

struct takeover_answer {
    uint64_t asked_ms;
    uint64_t settle_ms; /* How far apart two answers must be. */
    bool is_heard;      /* It answers at all, */
    bool is_whole;      /* with all that it has, */
    bool is_same;       /* in which nothing is new since the last time, */
    bool is_safe;       /* and which more than this node has now. */
    bool serves;        /* It takes applications' writes. */
};
/* It was asked for all that it has. */
void takeover_progress_answer(struct takeover_progress *progress,
                              const struct takeover_answer *answer, uint64_t now_ms);
static inline bool takeover_phase_is_over(enum takeover_phase phase) {
    return phase == TAKEOVER_DONE || phase == TAKEOVER_LOST;
}
