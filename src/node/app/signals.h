/* SPDX-License-Identifier: Apache-2.0 */
/* What each signal means to a node. What only this node holds is lost when it ends without handing that
 * over, so no signal ends it by accident: those that announce or order an end begin an orderly one, and
 * those that mean nothing here are logged. Faults (SIGSEGV and its like) end it at once, and SIGSTOP and
 * SIGTSTP stop it until SIGCONT, as any program. Controlling thread only. */
#pragma once

#include <stdbool.h>

#include <uv.h>

#include "base/err.h"

#define SIGNALS_COUNT_MAX 65 /* Linux has 64, and no signal 0. */

/* Embedded; its handles are closed with the loop's others. */
struct signals {
    uv_signal_t handles[SIGNALS_COUNT_MAX];
    bool is_ordered;
    /* The node is to end. is_again: somebody has ordered it twice, and will not wait. */
    void (*end_cb)(void *ctx, int signum, bool is_again);
    void *ctx;
};

/* Before there are other threads, which inherit the mask. IO. */
RC signals_watch(struct signals *signals, uv_loop_t *loop,
                 void (*end_cb)(void *ctx, int signum, bool is_again), void *ctx);
/* After the loop: the process ends, and what does not order that cannot change its exit code. */
void signals_leave(void);
/* SIGTERM is "TERM"; "?" for those without a name. */
const char *signals_name(int signum);
