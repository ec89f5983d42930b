/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers for threads: starting them with signals blocked, and waiting on the monotonic clock. */
#pragma once

#include <pthread.h>
#include <signal.h>
#include <stdint.h>

#include "base/err.h"

/* Threads that the calling thread starts between these two calls block all signals. The kernel
 * delivers a signal to any thread that does not block it, so a library's thread would otherwise kill a
 * program that expects the signal through sigwait or signalfd. Note that libuv starts its thread pool
 * with the first work request. before saves the mask that threads_end restores. */
void threads_begin(sigset_t *before);
void threads_end(const sigset_t *before);

/* Initializes a condition variable for threads_wait_until. The caller destroys it. NOMEM. */
RC threads_cond_init(pthread_cond_t *cond);
/* Waits for a signal on cond, or until at_ms of clock_mono_ms. The caller holds mutex. It may return
 * early, so call it in a loop. */
void threads_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t at_ms);
