/* SPDX-License-Identifier: Apache-2.0 */
/* The agent's part of --list-keys: it writes the application's keys to agent_memory.listing, which the parent prints
 * once it is complete. It retries every failure. Use it only on the upstream's loop. */
#pragma once

#include "agent/upstream.h"

/* Embed it in its owner, which sets the first two fields (they must outlive it) and zeroes the rest. */
struct agent_listing {
    struct agent_upstream *upstream;
    void (*complete_cb)(void); /* Runs after agent_memory.listing_len is set. */

    uv_timer_t timer;        /* Until the next call. */
    struct agent_call *call; /* NULL: none is in flight. */
    struct writer text;      /* Empty before the first page. */
    size_t key_count;
    char after[NAMED_KEY_NAME_BYTES_MAX + 1];
    Novakms__V1__ListKeysRequest request;
    struct status failure; /* The last one. */
};

/* Starts listing, unless that is not wanted or an earlier agent process has finished. */
void agent_listing_start(struct agent_listing *listing, uv_loop_t *loop);
/* Call it before closing the upstream. *listing must stay valid for one more loop iteration. */
void agent_listing_close(struct agent_listing *listing);
