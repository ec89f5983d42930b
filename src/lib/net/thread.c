/* SPDX-License-Identifier: Apache-2.0 */
/* Threads that run a libuv loop, and their priorities in Linux's scheduler. */
#define _GNU_SOURCE /* pthread_setname_np, SCHED_BATCH */
#include "net/thread.h"

#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "net/conn_internal.h"

/* A background thread gets a sixth of a busy CPU. A larger share delays waking workers; a smaller
 * one makes handshakes time out on a loaded machine. */
#define BACKGROUND_NICE 7
#define PROMPT_SLICE_NS 100000u
#define BACKGROUND_SLICE_NS 200000u /* About a step of a handshake. */

static _Thread_local bool is_background;

/* sched(7), sched_setattr(2); glibc declares it from 2.41 on. */
struct scheduling {
    uint32_t size;
    uint32_t policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns;
    uint64_t deadline_ns;
    uint64_t period_ns;
};

/* Since Linux 6.12, a thread that requests short slices runs soon after it wakes, even in the
 * middle of a background thread's slice. Its CPU share is unchanged. Older kernels prefer a waking
 * thread to a niced one anyway. */
static void ask_slices(uint32_t policy, uint64_t slice_ns) {
    struct scheduling s = { .size = sizeof(s),
                            .policy = policy,
                            .nice = getpriority(PRIO_PROCESS, 0),
                            .runtime_ns = slice_ns };
    (void)syscall(SYS_sched_setattr, 0, &s, 0);
}

static void step_back(void) {
    const struct sched_param none = { 0 };
    id_t thread = (id_t)syscall(SYS_gettid); /* Linux's nice value is each thread's own. */
    (void)pthread_setschedparam(pthread_self(), SCHED_BATCH, &none); /* Preempts nobody. */
    (void)setpriority(PRIO_PROCESS, thread, getpriority(PRIO_PROCESS, thread) + BACKGROUND_NICE);
    is_background = true;
}

/* Reading the thread's CPU time makes Linux notice an expired slice. sched_yield would forfeit the
 * rest of the slice on every call, which cut the handshake rate to a quarter on a busy machine. */
void thread_give_way(void) {
    if (is_background) {
        struct timespec used = { 0 };
        (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    }
}

void thread_begin(const char *name, uint32_t idx, enum thread_kind kind) {
    char text[16];
    (void)snprintf(text, sizeof(text), "%.10s-%u", name, idx % 100);
    (void)pthread_setname_np(pthread_self(), text);
    switch (kind) {
    case THREAD_PROMPT:
        ask_slices(SCHED_OTHER, PROMPT_SLICE_NS);
        break;
    case THREAD_BACKGROUND:
        step_back();
        ask_slices(SCHED_BATCH, BACKGROUND_SLICE_NS);
        break;
    }
}

RC net_thread_init(struct net_thread *t) {
    ENSURE(uv_loop_init(&t->loop) == 0, NOMEM);
    struct rc rc = mailbox_init(&t->mailbox, &t->loop);
    if (rc.err != E_OK) {
        (void)uv_loop_close(&t->loop);
    }
    return rc;
}

static void thread_main(void *arg) {
    struct net_thread *t = arg;
    mailbox_claim(&t->mailbox);
    t->run(t->arg);
}

RC net_thread_start(struct net_thread *t, void (*run)(void *arg), void *arg) {
    t->run = run;
    t->arg = arg;
    ENSURE(uv_thread_create(&t->thread, thread_main, t) == 0, NOMEM);
    t->is_running = true;
    return OK;
}

static void stop_loop(void *arg) {
    struct net_thread *t = arg;
    uv_stop(&t->loop);
}

void net_thread_stop(struct net_thread *t) {
    if (t->is_running) {
        t->stop = (struct mail){ .fn = stop_loop, .arg = t };
        (void)mailbox_put(&t->mailbox, &t->stop);
        (void)uv_thread_join(&t->thread);
        t->is_running = false;
    }
}

bool net_thread_close(struct net_thread *t) {
    int ret = UV_EBUSY;
    for (int i = 0; i < CLOSE_TURNS_MAX && ret == UV_EBUSY; i++) {
        (void)uv_run(&t->loop, UV_RUN_NOWAIT);
        ret = uv_loop_close(&t->loop);
    }
    return ret == 0;
}
