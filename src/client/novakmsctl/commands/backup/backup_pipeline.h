/* SPDX-License-Identifier: Apache-2.0 */
/* Pipelines many small calls of one BackupService method. Throughput then does not depend on the
 * round-trip time, and no call delays the node's other callers for long. Calls are paced evenly: at
 * most 16 MB/s, and at intervals of at least three times the node's time per call. One thread. */
#pragma once

#include "base/arena.h"
#include "novakmsctl/commands/backup/backup_call.h"

/* Pacing information from the last response. */
struct ctl_pace {
    size_t bytes;     /* Transferred by one call. */
    uint64_t work_us; /* The node's time for one call. */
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

/* Runs the pipeline until it has ended and no call is in flight. */
void ctl_pipeline_run(const struct ctl_pipeline *pipeline, struct ctl_pace first);
