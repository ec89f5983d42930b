/* SPDX-License-Identifier: Apache-2.0 */
/* The accept loop. See listener.h. */
#define _GNU_SOURCE /* accept4 */
#include "relay/listener.h"

#include <errno.h>

#include "base/log.h"

#define BATCH_COUNT_MAX 16 /* Established connections get a turn after this many. */
#define RETRY_MS 100

static void readable_cb(uv_poll_t *poll, int status, int events);

static void retry_cb(uv_timer_t *timer) {
    struct listener *listener = timer->data;
    (void)uv_poll_start(&listener->poll, UV_READABLE, readable_cb);
}

static void pause_for(struct listener *listener, int uv_error) {
    LOG_LIMITED(WARN, "runtime.accept", "port=%s reason=\"%s\"", listener->name,
                uv_strerror(uv_error));
    (void)uv_poll_stop(&listener->poll);
    (void)uv_timer_start(&listener->retry, retry_cb, RETRY_MS, 0);
}

static void readable_cb(uv_poll_t *poll, int status, int events) {
    struct listener *listener = poll->data;
    (void)events;
    if (status < 0) { /* libuv has stopped watching. */
        pause_for(listener, status);
        return;
    }
    for (int i = 0; i < BATCH_COUNT_MAX; i++) {
        const int fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            listener->accepted_cb(listener->ctx, fd);
        } else if (errno == EAGAIN) {
            return;
        } else if (errno != ECONNABORTED) {
            pause_for(listener, uv_translate_sys_error(errno));
            return;
        }
    }
}

RC listener_start(struct listener *listener, uv_loop_t *loop, struct status *why) {
    const int error = uv_poll_init(loop, &listener->poll, listener->fd);
    if (error != 0) {
        return FAIL(why, IO, "cannot watch the %s port: %s", listener->name, uv_strerror(error));
    }
    (void)uv_timer_init(loop, &listener->retry);
    listener->poll.data = listener;
    listener->retry.data = listener;
    retry_cb(&listener->retry);
    return OK;
}
