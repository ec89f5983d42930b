/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps signals away from threads that a library starts. The kernel delivers a signal to any
 * thread that does not block it, which would kill a program that expects to receive it through
 * sigwait or signalfd. */
#pragma once

#include <signal.h>

/* Threads that the calling thread starts between these two calls block all signals. Note that
 * libuv starts its thread pool with the first work request. before saves the mask that
 * threads_end restores. */
void threads_begin(sigset_t *before);
void threads_end(const sigset_t *before);
