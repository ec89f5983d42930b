/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers for starting threads. */
#include "base/threads.h"

#include <stddef.h>

#include "base/err.h"

void threads_begin(sigset_t *before) {
    sigset_t all;
    (void)sigfillset(&all);
    int error = pthread_sigmask(SIG_SETMASK, &all, before);
    ASSERT(error == 0); /* Only an invalid first argument makes it fail. */
}

void threads_end(const sigset_t *before) {
    int error = pthread_sigmask(SIG_SETMASK, before, NULL);
    ASSERT(error == 0);
}
