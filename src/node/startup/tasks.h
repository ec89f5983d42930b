/* SPDX-License-Identifier: Apache-2.0 */
/* Executes the tasks that bootstrap requests: calls to Odyn, the chain and other members. Each
 * task blocks, within the timeouts of those clients. One owner thread. */
#pragma once

#include "base/status.h"
#include "bootstrap/bootstrap.h"
#include "cluster/questions.h"
#include "config/config.h"
#include "features/recovery/recovery.h"
#include "features/rotation/rotator.h"
#include "keys/ring.h"
#include "registry/service.h"
#include "state/status.h"

struct tasks; /* Opaque. */

struct tasks_cfg {
    const struct node_config *config; /* All pointers here are borrowed until tasks_close. */
    struct registry_chain_cfg chain;
    const struct cluster_questions *peers;
    struct registry_service *registry; /* Supplies the other members. */
    struct keys_ring *keys;            /* Receives the secrets that this node generates. */
    struct state_owner *owner;         /* Receives KMSRegistry's owner, if there is a recovery. */
    struct recovery *recovery;         /* This and the next are as in struct driver_cfg. */
    struct rotator *rotator;
    struct state_status *status; /* Receives the result of checking Odyn's scheme. */
    uint64_t tx_stuck_ms;
};

/* Creates the state, which the caller owns. Opens no connection. On error *out is NULL and *why
 * has a message. BAD_CONFIG, NOMEM. */
RC tasks_init(struct tasks **out, const struct tasks_cfg *cfg, struct status *why);
/* Frees *tasks and sets it to NULL. Accepts NULL. */
void tasks_close(struct tasks **tasks);
/* Makes the current and all later tasks stop waiting for Odyn and the chain. Any thread, until
 * tasks_close. */
void tasks_cancel(struct tasks *tasks);

/* Executes a START action, and fills its completion event except for the time and the random
 * number. The event's pointers are valid until the next call. After GENERATE or FETCH, the
 * secret is in the ring. */
void tasks_do(struct tasks *tasks, const struct bootstrap_action *action,
              struct bootstrap_event *event);
