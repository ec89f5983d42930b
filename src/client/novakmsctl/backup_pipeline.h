/* SPDX-License-Identifier: Apache-2.0 */
/* Many small calls of one BackupService method, in flight at once. The speed then does not depend on the
 * round-trip time, and no call keeps the node from its other callers for long. Calls are spaced evenly: at
 * most 16 MB/s, and at least three times the node's time for a call apart. One thread. */
#pragma once

#include "base/arena.h"
#include "novakmsctl/backup_call.h"

/* What a response says about the next calls. */
struct ctl_pace {
    size_t bytes;     /* That one call moves. */
    uint64_t work_us; /* That the node spent on it. */
};

struct ctl_pipeline {
    const struct ctl_options *o;
    struct novakms *client;
    const char *method;
    /* Returns the next request, in the arena or borrowed until the pipeline returns. NULL: no more. */
    const ProtobufCMessage *(*next)(void *ctx, struct arena *arena);
    /* Borrows a response, in the order of arrival; NULL if the call failed. `number` counts the requests
     * from 0. Returns false to stop: no more requests are sent, and later responses are dropped. */
    bool (*receive)(void *ctx, size_t number, const ProtobufCMessage *response,
                    struct ctl_pace *pace);
    void *ctx;
};

/* Returns when no call is in flight any more. */
void ctl_pipeline_run(const struct ctl_pipeline *pipeline, struct ctl_pace first);
