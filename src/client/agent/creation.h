/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the keys of --key, or confirms that they exist as listed. It retries every failure, because the
 * application's owner may fix the cause. Use it only on the upstream's loop. */
#pragma once

#include "agent/upstream.h"
#include "novakms/v1/keys.pb-c.h"

/* Embed it in its owner, which sets the first two fields (they must outlive it) and zeroes the rest. */
struct agent_creation {
    struct agent_upstream *upstream;
    void (*complete_cb)(void); /* Runs after agent_memory.has_keys is set. */

    uv_timer_t timer;        /* Until the next call. */
    struct agent_call *call; /* NULL: none is in flight. */
    size_t key_idx;
    char name[NAMED_KEY_NAME_BYTES_MAX + 1];
    Novakms__V1__CreateKeyRequest request;
    struct status failure; /* The last one. */
};

void agent_creation_init(struct agent_creation *creation, uv_loop_t *loop);
/* Call it whenever the upstream starts serving. Does nothing once any agent process has finished. */
void agent_creation_resume(struct agent_creation *creation);
/* Call it before closing the upstream. *creation must stay valid for one more loop iteration. */
void agent_creation_close(struct agent_creation *creation);
