/* SPDX-License-Identifier: Apache-2.0 */
/* Signal masks for new threads, and condition variables on the monotonic clock. */
#include "base/threads.h"

#include <stddef.h>

#include "base/err.h"

void threads_begin(sigset_t *before) {
    sigset_t all;
    (void)sigfillset(&all);
    int error = pthread_sigmask(SIG_SETMASK, &all, before);
    ASSERT(error == 0); /* Only an invalid first argument makes it fail. */
}

void threads_end(const sigset_t *before) {
    int error = pthread_sigmask(SIG_SETMASK, before, NULL);
    ASSERT(error == 0);
}

RC threads_cond_init(pthread_cond_t *cond) {
    pthread_condattr_t attr;
    ENSURE(pthread_condattr_init(&attr) == 0, NOMEM);
    int error = pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    error = error != 0 ? error : pthread_cond_init(cond, &attr);
    (void)pthread_condattr_destroy(&attr);
    ENSURE(error == 0, NOMEM);
    return OK;
}

void threads_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t at_ms) {
    const struct timespec at = { .tv_sec = (time_t)(at_ms / 1000),
                                 .tv_nsec = (long)(at_ms % 1000) * 1000000 };
    (void)pthread_cond_timedwait(cond, mutex, &at);
}
