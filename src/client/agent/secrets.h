/* SPDX-License-Identifier: Apache-2.0 */
/* Implements --secrets-env. The agent process reads the listed secrets from the cluster, and passes them to
 * the application's process in memory that both inherit from the parent. */
#pragma once

#include "agent/upstream.h"
#include "novakms/v1/keys.pb-c.h"

/* The limit for all entries together. Linux allows 2 MiB for arguments and environment by default. */
#define AGENT_SECRETS_BYTES_MAX ((size_t)1024 * 1024)

/* Shared between processes. The agent writes it until it sets is_complete, and never afterwards. */
struct agent_secrets {
    atomic_bool is_complete;
    size_t len;
    char entries[AGENT_SECRETS_BYTES_MAX]; /* "NAME=value" and a NUL, for each name. */
};

/* Maps a zeroed struct that child processes share, and that core dumps leave out. It is never unmapped.
 * NOMEM. */
RC agent_secrets_map(struct agent_secrets **out);

/* Reads the secrets, in rounds, until one round has found all of them. Embed it in its owner, which sets the
 * first three fields (they must outlive it) and zeroes the rest. Use it only on the upstream's loop. */
struct agent_fetch {
    struct agent_upstream *upstream;
    struct agent_secrets *secrets; /* NULL without --secrets-env. */
    void (*complete_cb)(void);

    uv_timer_t timer;        /* Until the next call. */
    struct agent_call *call; /* NULL: none is in flight. */
    struct span names;       /* The names that this round has not reached. */
    char name[AGENT_SECRET_NAME_BYTES];
    Novakms__V1__GetSecretRequest request;
    struct status lacking; /* What this round could not use. */
    struct status logged;
};

/* Starts reading, unless there is nothing to read or an earlier agent process has finished. */
void agent_fetch_start(struct agent_fetch *fetch, uv_loop_t *loop);
/* Call it when the upstream begins to serve. Ends any pause before the next call. */
void agent_fetch_resume(struct agent_fetch *fetch);
/* Call it before closing the upstream. *fetch must stay valid for one more loop iteration. */
void agent_fetch_close(struct agent_fetch *fetch);
