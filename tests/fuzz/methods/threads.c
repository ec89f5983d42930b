/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces the functions that start, suspend and join threads (threads.h). */
#include "methods/threads.h"

#include <setjmp.h>

#include "base/threads.h"
#include "fuzz.h"
#include "net/thread.h"

#define THREAD_COUNT_MAX 8

static struct {
    void *(*run)(void *arg);
    void *arg;
} threads[THREAD_COUNT_MAX];
static size_t thread_count;
static bool is_enabled;
static jmp_buf waiting;

void inline_threads_enable(bool is_on) {
    is_enabled = is_on;
    thread_count = 0;
}

/* Returns true if the thread has exited, and false if it waits. */
__attribute__((noinline)) static bool resume(size_t idx) {
    if (setjmp(waiting) != 0) {
        return false;
    }
    (void)threads[idx].run(threads[idx].arg);
    return true;
}

void inline_threads_run(void) {
    for (size_t i = 0; i < thread_count; i++) {
        ASSERT(!resume(i));
    }
}

FUZZ_WRAP(pthread_create);
int wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*run)(void *arg),
                        void *arg) {
    if (!is_enabled) {
        return real_pthread_create(thread, attr, run, arg);
    }
    ASSERT(thread_count < THREAD_COUNT_MAX);
    threads[thread_count].run = run;
    threads[thread_count].arg = arg;
    *thread = thread_count++;
    return 0;
}

FUZZ_WRAP(pthread_join);
int wrap_pthread_join(pthread_t thread, void **result) {
    if (!is_enabled) {
        return real_pthread_join(thread, result);
    }
    ASSERT(resume(thread));
    return 0;
}

FUZZ_WRAP(pthread_cond_wait);
int wrap_pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex) {
    if (!is_enabled) {
        return real_pthread_cond_wait(cond, mutex);
    }
    (void)pthread_mutex_unlock(mutex);
    longjmp(waiting, 1);
}

FUZZ_WRAP(threads_wait_until);
void wrap_threads_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t at_ms) {
    (void)at_ms;
    (void)wrap_pthread_cond_wait(cond, mutex);
}

/* The original would lower the priority of the only thread. */
FUZZ_WRAP(thread_begin);
void wrap_thread_begin(const char *name, uint32_t idx, enum thread_kind kind) {
    (void)name, (void)idx, (void)kind;
}
