/* SPDX-License-Identifier: Apache-2.0 */
/* The node's readiness checks, and the reason why it is not serving (readiness.h). */
#include "state/readiness.h"

#include <inttypes.h>
#include <string.h>

#include "base/bytes.h"
#include "base/log.h"

void state_readiness_init(struct state_readiness *readiness) {
    memset(readiness->reasons, 0, sizeof(readiness->reasons));
    ASSERT(pthread_mutex_init(&readiness->mutex, NULL) == 0);
    atomic_init(&readiness->closed, 1U << READINESS_CHECK_STARTING);
    atomic_init(&readiness->standing, 0);
    atomic_init(&readiness->is_handing_over, false);
    atomic_init(&readiness->sends_callers_away, false);
    text_copy("the node is starting", readiness->reasons[READINESS_CHECK_STARTING],
              STATUS_TEXT_BYTES);
}

void state_readiness_close(struct state_readiness *readiness) {
    (void)pthread_mutex_destroy(&readiness->mutex);
}

/* Returns the reason of the first failing check, or "". The caller holds the lock. */
static const char *first_reason(const struct state_readiness *readiness) {
    unsigned closed = atomic_load_explicit(&readiness->closed, memory_order_relaxed);
    for (unsigned check = 0; check < READINESS_CHECK_COUNT; check++) {
        if ((closed & (1U << check)) != 0) {
            return readiness->reasons[check];
        }
    }
    return "";
}

/* The caller holds the lock. */
static bool set_check(struct state_readiness *readiness, enum readiness_check check,
                      const char *reason) {
    char before[STATUS_TEXT_BYTES];
    text_copy(first_reason(readiness), before, sizeof(before));
    if (reason == NULL) {
        atomic_fetch_and(&readiness->closed, ~(1U << check));
    } else {
        text_copy(reason, readiness->reasons[check], STATUS_TEXT_BYTES);
        atomic_fetch_or(&readiness->closed, 1U << check);
    }
    return strcmp(before, first_reason(readiness)) != 0;
}

bool state_readiness_set(struct state_readiness *readiness, enum readiness_check check,
                         const char *reason) {
    (void)pthread_mutex_lock(&readiness->mutex);
    const bool changed = set_check(readiness, check, reason);
    (void)pthread_mutex_unlock(&readiness->mutex);
    return changed;
}

void state_readiness_set_and_log(struct state_readiness *readiness, enum readiness_check check,
                                 const char *reason, uint64_t uptime_ms) {
    (void)pthread_mutex_lock(&readiness->mutex);
    const bool changed = set_check(readiness, check, reason);
    const char *first = first_reason(readiness);
    if (changed && first[0] == '\0') {
        /* Event node.serving: The node enters service. */
        LOG(INFO, "node.serving", "uptime_ms=%" PRIu64, uptime_ms);
    } else if (changed) {
        /* Event node.unavailable: The node leaves service, for this `reason`. */
        LOG(WARN, "node.unavailable", "reason=\"%s\"", first);
    }
    (void)pthread_mutex_unlock(&readiness->mutex);
}

bool state_readiness_reason(struct state_readiness *readiness, struct status *why) {
    (void)pthread_mutex_lock(&readiness->mutex);
    text_copy(first_reason(readiness), why->text, sizeof(why->text));
    (void)pthread_mutex_unlock(&readiness->mutex);
    bool is_open = why->text[0] == '\0';
    why->code = is_open ? STATUS_OK : STATUS_UNAVAILABLE;
    why->reason = is_open ? REASON_UNSPECIFIED : REASON_NOT_READY;
    return is_open;
}

bool state_readiness_is_closed(const struct state_readiness *readiness,
                               enum readiness_check check) {
    return (atomic_load_explicit(&readiness->closed, memory_order_relaxed) & (1U << check)) != 0;
}

const char *readiness_check_name(enum readiness_check check) {
    static const char *const names[] = {
#define CHECK_NAME(name, text) text,
        READINESS_CHECK_MAP(CHECK_NAME)
#undef CHECK_NAME
    };
    ASSERT(check < READINESS_CHECK_COUNT);
    return names[check];
}

bool state_readiness_admits(const struct state_readiness *readiness) {
    return state_readiness_allows(readiness) &&
           !atomic_load_explicit(&readiness->is_handing_over, memory_order_acquire);
}

void state_readiness_hand_over(struct state_readiness *readiness) {
    atomic_store(&readiness->is_handing_over, true);
}

bool state_readiness_allows(const struct state_readiness *readiness) {
    unsigned closed = atomic_load_explicit(&readiness->closed, memory_order_acquire);
    return (closed & ~(1U << READINESS_CHECK_STOPPING)) == 0;
}
