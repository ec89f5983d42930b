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
    struct status failure; /* The last one. */
    /* For each key: its record is known to contradict the file, and that was logged. */
    bool is_bypassed[APP_KEY_COUNT_MAX];
    bool has_conflict[APP_KEY_COUNT_MAX]; /* Until a check passes. */
};

/* Returns AgentService, borrowed from *app. It also responds without --app. */
ProtobufCService *agent_app_service(struct agent_app *app);
void agent_app_init(struct agent_app *app, uv_loop_t *loop);
/* Call it whenever the upstream starts serving. */
void agent_app_resume(struct agent_app *app);
/* The upstream's key_note_cb, for the struct agent_app in ctx. */
void agent_app_note(void *ctx, const struct keeper_note *note);
/* Returns true if the last check of a key of the file has found another key, which makes its calls fail. */
bool agent_app_has_conflict(const struct agent_app *app, const struct app_key *key);
/* Returns the newest version of a key of the file that is retired or was seen disabled, or 0. */
uint32_t agent_app_ended_version(const struct agent_app *app, const struct app_key *key);
/* *app must stay valid for one more loop iteration. */
void agent_app_close(struct agent_app *app);
