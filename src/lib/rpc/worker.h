/* SPDX-License-Identifier: Apache-2.0 */
/* A worker of the RPC server: a thread whose loop serves connections and their calls. */
#pragma once

#include "net/thread.h"
#include "rpc/counters.h"
#include "rpc/link.h"
#include "wire/frame.h"

#define CALL_POOL_MAX 512u      /* Completed calls that a worker keeps for reuse. */
#define CALLS_RESUME_COUNT 192u /* A connection at its call limit resumes at this many. */

struct rpc_worker {
    struct rpc_server *server;
    uint32_t idx;
    struct net_thread thread;
    struct net_io *io;
    struct rpc_worker_cfg cfg;
    struct link *links;
    struct rpc_call *free_calls;
    uint32_t free_call_count;
    uint32_t begun_count; /* Calls being invoked; more than one if they nest. */
    struct flow flow;
    uv_timer_t detect_timer; /* Runs while a link has no protocol yet: detect.c. */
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
/* Stops and joins the thread. */
void worker_stop(struct rpc_worker *w);
/* Call it after all server threads have exited. Does not free w, because the pools may still write
 * to it. Accepts NULL. */
void worker_close(struct rpc_worker *w);
/* Mailbox function: sends goaway on all connections. */
void worker_drain(void *arg);
