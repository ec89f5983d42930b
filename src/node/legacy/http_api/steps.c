/* SPDX-License-Identifier: Apache-2.0 */
/* Spreads the work of large calls over loop iterations, one step per iteration. Other clients of
 * the port are served between two steps, however many large calls there are. */
#include <utlist.h>

#include "http_api/internal.h"

#define STEP_BYTES_MIN ((size_t)64 * 1024)

static void idle_cb(uv_idle_t *idle) {
    struct http_api *api = idle->data;
    struct http_api_call *call = api->steps;
    http_api_steps_leave(call);
    call->step(call); /* This may free the call. */
}

void http_api_steps_init(struct http_api *api) {
    ASSERT(uv_idle_init(api->cfg.loop, &api->idle) == 0);
    api->idle.data = api;
}

void http_api_steps_run(struct http_api_call *call, size_t bytes,
                        void (*step)(struct http_api_call *call)) {
    struct http_api *api = call->api;
    if (bytes < STEP_BYTES_MIN || api->is_stopped) {
        step(call);
        return;
    }
    call->step = step;
    DL_APPEND2(api->steps, call, step_prev, step_next);
    (void)uv_idle_start(&api->idle, idle_cb); /* Fails only without a callback. */
}

void http_api_steps_leave(struct http_api_call *call) {
    struct http_api *api = call->api;
    if (call->step_prev == NULL) { /* In a utlist, even the first element has a prev. */
        return;
    }
    DL_DELETE2(api->steps, call, step_prev, step_next);
    call->step_prev = NULL;
    call->step_next = NULL;
    if (api->steps == NULL) {
        (void)uv_idle_stop(&api->idle);
    }
}
