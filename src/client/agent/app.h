/* SPDX-License-Identifier: Apache-2.0 */
/* The agent's part of --app: it has the file's keys checked before the application starts and then every minute, logs
 * what happens to their records, and serves AgentService. libnovakms enforces the file. Use it only on the
 * upstream's loop. */
#pragma once

#include "agent/upstream.h"
#include "novakms/v1/agent.pb-c.h"

/* Embed it in its owner, which sets `upstream` and `decided_cb` (they must outlive it) and zeroes the rest. */
struct agent_app {
    Novakms__V1__AgentService_Service service; /* First. */
    struct agent_upstream *upstream;
    void (*decided_cb)(void); /* Runs after agent_memory.has_keys or has_conflict is set. */

    uv_timer_t timer;
    struct status failure;             /* The last one. */
    bool is_warned[APP_KEY_COUNT_MAX]; /* The key's record is known to contradict the file. */
};

/* Returns AgentService, borrowed from *app. It also responds without --app. */
ProtobufCService *agent_app_service(struct agent_app *app);
void agent_app_init(struct agent_app *app, uv_loop_t *loop);
/* Call it whenever the upstream starts serving. */
void agent_app_resume(struct agent_app *app);
/* The upstream's key_note_cb, for the struct agent_app in ctx. */
void agent_app_note(void *ctx, const struct keeper_note *note);
/* *app must stay valid for one more loop iteration. */
void agent_app_close(struct agent_app *app);
