/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a node's background threads on the calling thread, so that no result depends on the scheduler. Each of these
 * threads is a loop that keeps nothing on its stack while it waits. So it is abandoned at each wait, and started again. */
#pragma once

#include <stdbool.h>

/* While this is on, pthread_create only records a thread. libFuzzer starts its own thread at another time. */
void inline_threads_enable(bool is_on);
/* Runs each recorded thread until it waits. */
void inline_threads_run(void);
