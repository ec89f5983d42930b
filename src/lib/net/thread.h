/* SPDX-License-Identifier: Apache-2.0 */
/* A thread that runs a libuv loop with a mailbox, and scheduling hints for such threads. */
#pragma once

#include <stdint.h>

#include <uv.h>

#include "net/mailbox.h"

enum thread_kind {
    THREAD_PROMPT,     /* Runs soon after it is woken. */
    THREAD_BACKGROUND, /* Yields to other threads. */
};
/* Names the calling thread and sets its scheduling parameters, as far as permitted. */
void thread_begin(const char *name, uint32_t idx, enum thread_kind kind);
/* Call it after an expensive step. If a background thread's time slice has expired, waiting threads
 * run now instead of at the next scheduler tick, milliseconds later. Does nothing on other
 * threads. */
void thread_give_way(void);

/* Embed it in its owner. One controlling thread initializes, starts, stops and closes it. Only the
 * loop's own thread may use the loop's handles. */
struct net_thread {
    uv_loop_t loop;
    struct mailbox mailbox;
    uv_thread_t thread;
    void (*run)(void *arg);
    void *arg;
    struct mail stop;
    bool is_running;
};
/* Initializes the loop and the mailbox, but starts no thread. Errors: NOMEM; there is then nothing
 * to close. */
RC net_thread_init(struct net_thread *t);
/* Calls run(arg) on a new thread. run must run the loop, which the mailbox keeps alive. Errors:
 * NOMEM. */
RC net_thread_start(struct net_thread *t, void (*run)(void *arg), void *arg);
/* Stops and joins the thread, if it is running. */
void net_thread_stop(struct net_thread *t);
/* Closes the loop after its handles were closed. Returns false if some are still open. */
bool net_thread_close(struct net_thread *t);
