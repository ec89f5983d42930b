/* SPDX-License-Identifier: Apache-2.0 */
/* The state machine that follows an old node from ACTIVE to DONE or LOST. */
#include "takeover/progress.h"

#include "base/err.h"

const char *takeover_phase_name(enum takeover_phase phase) {
    static const char *const names[] = {
#define PHASE_NAME(name, text) text,
        TAKEOVER_PHASE_MAP(PHASE_NAME)
#undef PHASE_NAME
    };
    ASSERT(phase < TAKEOVER_PHASE_COUNT);
    return names[phase];
}

void takeover_progress_list(struct takeover_progress *progress, bool is_listed, uint64_t now_ms) {
    if (is_listed) {
        progress->phase = TAKEOVER_ACTIVE;
    } else if (progress->phase == TAKEOVER_ACTIVE) {
        progress->phase = TAKEOVER_STOPPED;
        progress->stopped_ms = now_ms;
        progress->same_since_ms = 0;
    }
}

static bool has_settled(const struct takeover_progress *progress,
                        const struct takeover_answer *answer, uint64_t now_ms) {
    return answer->is_whole && answer->is_safe &&
           answer->asked_ms - progress->stopped_ms >= 2 * answer->settle_ms &&
           answer->asked_ms - progress->same_since_ms >= answer->settle_ms &&
           (!answer->serves ||
            now_ms - progress->stopped_ms >= TAKEOVER_PATIENCE * answer->settle_ms);
}

void takeover_progress_answer(struct takeover_progress *progress,
                              const struct takeover_answer *answer, uint64_t now_ms) {
    if (answer->is_whole) {
        progress->whole_ms = now_ms;
    }
    if (!answer->is_whole) {
        progress->same_since_ms = 0;
    } else if (!answer->is_same || progress->same_since_ms == 0) {
        progress->same_since_ms = answer->asked_ms;
    }
    if (progress->phase == TAKEOVER_LOST && answer->is_whole) {
        progress->phase = TAKEOVER_STOPPED; /* It was only unreachable. */
    }
    if (progress->phase != TAKEOVER_STOPPED) {
        return;
    }
    uint64_t since_ms =
        progress->whole_ms > progress->stopped_ms ? progress->whole_ms : progress->stopped_ms;
    if (has_settled(progress, answer, now_ms)) {
        progress->phase = TAKEOVER_DONE;
    } else if (now_ms - since_ms >= TAKEOVER_PATIENCE * answer->settle_ms) {
        progress->phase = TAKEOVER_LOST;
    }
}
