/* SPDX-License-Identifier: Apache-2.0 */
/* Threads that a library starts. They take none of the program's signals: the kernel gives one to any thread
 * that does not block it, so that a program that waits for it (sigwait, signalfd) would be ended by it. */
#pragma once

#include <signal.h>

/* Threads that this thread starts between the two block all signals; libuv's pool is started with its first
 * work. before gets what is then restored. */
void threads_begin(sigset_t *before);
void threads_end(const sigset_t *before);
