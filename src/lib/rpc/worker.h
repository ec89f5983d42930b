/* SPDX-License-Identifier: Apache-2.0 */
/* A thread that serves connections and their calls. */
#pragma once

#include "net/thread.h"
#include "rpc/counters.h"
#include "rpc/link.h"
#include "wire/frame.h"

#define CALL_POOL_MAX 512u      /* Ended calls that a worker keeps for the next ones. */
#define CALLS_RESUME_COUNT 192u /* In flight, when a connection at the limit is read again. */

struct rpc_worker {
    struct rpc_server *server;
    uint32_t idx;
    struct net_thread thread;
    struct net_io *io;
    struct rpc_worker_cfg cfg;
    struct link *links;
    struct rpc_call *free_calls;
    uint32_t free_call_count;
    uint32_t begun_count; /* Calls that are being run: one in the other's answer, if more. */
    struct deadlines deadlines;
    uv_timer_t deadline_timer; /* At the first deadline. */
    uint64_t deadline_set_ms;  /* What the timer is set to; UINT64_MAX: stopped. */
    uv_timer_t drain_timer;
    bool is_draining;
    bool is_drained;
    uint64_t now_us;    /* End of the last call, or start of this batch. */
    struct frame frame; /* Scratch, because they are big. */
    struct status why;
    novakms_v1_FrameHeader header;
    struct worker_counters counters;
};
RC worker_init(struct rpc_worker **out, struct rpc_server *server, uint32_t idx);
RC worker_start(struct rpc_worker *w);
/* Ends its thread. */
void worker_stop(struct rpc_worker *w);
/* When all threads of the server have ended. Its memory stays, as the pools may still write to it.
 * Accepts NULL. */
void worker_close(struct rpc_worker *w);
/* Mail: goodbye to all. */
void worker_drain(void *arg);
