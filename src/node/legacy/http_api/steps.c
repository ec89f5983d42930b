/* SPDX-License-Identifier: Apache-2.0 */
/* What a large value costs is done in steps, one in each turn of the loop: everybody else on the port is
 * served between two of them, however many large calls there are. */
#include <utlist.h>

#include "http_api/internal.h"

#define STEP_BYTES_MIN ((size_t)64 * 1024)

static void idle_cb(uv_idle_t *idle) {
    struct nova *nova = idle->data;
    struct nova_call *call = nova->steps;
    nova_steps_leave(call);
    call->step(call); /* It may be over after this. */
}

void nova_steps_init(struct nova *nova) {
    ASSERT(uv_idle_init(nova->cfg.loop, &nova->idle) == 0);
    nova->idle.data = nova;
}

void nova_steps_run(struct nova_call *call, size_t bytes, void (*step)(struct nova_call *call)) {
    struct nova *nova = call->nova;
    if (bytes < STEP_BYTES_MIN || nova->is_stopped) {
        step(call);
        return;
    }
    call->step = step;
    DL_APPEND2(nova->steps, call, step_prev, step_next);
    (void)uv_idle_start(&nova->idle, idle_cb); /* Fails only without a callback. */
}

void nova_steps_leave(struct nova_call *call) {
    struct nova *nova = call->nova;
    if (call->step_prev == NULL) { /* The first one's is the last one. */
        return;
    }
    DL_DELETE2(nova->steps, call, step_prev, step_next);
    call->step_prev = NULL;
    call->step_next = NULL;
    if (nova->steps == NULL) {
        (void)uv_idle_stop(&nova->idle);
    }
}
