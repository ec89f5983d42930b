/* SPDX-License-Identifier: Apache-2.0 */
/* Accepts connections on a loop. No failure stops it: without descriptors or memory it pauses, and the
 * connections wait in the kernel's queue. The loop's thread. */
#pragma once

#include <uv.h>

#include "base/status.h"

/* Embedded in its owner, and used until the process exits. The owner sets the first four fields. */
struct listener {
    const char *name; /* For the log. */
    int fd;           /* Listening and non-blocking. */
    /* Takes ownership of a non-blocking socket. */
    void (*accepted_cb)(void *ctx, int fd);
    void *ctx;
    uv_poll_t poll;
    uv_timer_t retry;
};

/* IO if the loop cannot watch the socket. */
RC listener_start(struct listener *listener, uv_loop_t *loop, struct status *why);
