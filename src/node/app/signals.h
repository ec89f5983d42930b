/* SPDX-License-Identifier: Apache-2.0 */
/* The node's signal handling. Writes that only this node holds are lost if it exits without
 * handing them over, so no signal terminates it by accident. Signals that request or announce a
 * stop begin a graceful shutdown. Signals without a meaning here are logged and ignored. As in
 * any program, faults such as SIGSEGV terminate the node at once, and SIGSTOP and SIGTSTP pause
 * it until SIGCONT. Controlling thread only. */
#pragma once

#include <stdbool.h>

#include <uv.h>

#include "base/err.h"

#define SIGNALS_COUNT_MAX 65 /* Linux has 64, and no signal 0. */

/* Embedded; its handles are closed with the loop's others. */
struct signals {
    uv_signal_t handles[SIGNALS_COUNT_MAX];
    bool is_stop_requested;
    /* Called when the node should stop. is_again: this is the second request, so stop at once. */
    void (*end_cb)(void *ctx, int signum, bool is_again);
    void *ctx;
};

/* Installs the handlers. Call it before other threads start, because they inherit the signal
 * mask. IO. */
RC signals_watch(struct signals *signals, uv_loop_t *loop,
                 void (*end_cb)(void *ctx, int signum, bool is_again), void *ctx);
/* Call it after the loop has ended. From then on only a request to stop can change the exit
 * code. */
void signals_leave(void);
/* Returns "TERM" for SIGTERM, and "?" for a signal without a name. */
const char *signals_name(int signum);
