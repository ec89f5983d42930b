/* SPDX-License-Identifier: Apache-2.0 */
/* A thread that runs a loop, and takes functions for it from other threads. */
#pragma once

#include <stdint.h>

#include <uv.h>

#include "net/mailbox.h"

enum thread_kind {
    THREAD_PROMPT,     /* Runs soon after it is woken. */
    THREAD_BACKGROUND, /* Gives way to the others. */
};
/* Names the calling thread and tells the scheduler its kind, as far as that is permitted. */
void thread_begin(const char *name, uint32_t idx, enum thread_kind kind);
/* After a costly step a background thread whose slice is over lets those run that wait for its CPU, and
 * not only at the scheduler's next tick, milliseconds away. Does nothing on other threads. */
void thread_give_way(void);

/* Embedded. One thread makes, starts, stops and closes it; the loop's handles are for its own. */
struct net_thread {
    uv_loop_t loop;
    struct mailbox mailbox;
    uv_thread_t thread;
    void (*run)(void *arg);
    void *arg;
    struct mail stop;
    bool is_running;
};
/* The loop and its mailbox; no thread yet. NOMEM: there is nothing to close. */
RC net_thread_init(struct net_thread *t);
/* Runs run(arg) on a thread of its own, which runs the loop: the mailbox keeps that going. NOMEM. */
RC net_thread_start(struct net_thread *t, void (*run)(void *arg), void *arg);
/* Ends its thread, if there is one. */
void net_thread_stop(struct net_thread *t);
/* Closes the loop, whose handles are being closed. False when some are still open. */
bool net_thread_close(struct net_thread *t);
