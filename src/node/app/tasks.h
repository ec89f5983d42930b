/* SPDX-License-Identifier: Apache-2.0 */
/* Does what bootstrap asks for: the calls of Odyn, the chain and other members. Each task blocks,
 * within the bounds of those. One owner thread. */
#pragma once

#include "app/config.h"
#include "base/status.h"
#include "bootstrap/bootstrap.h"
#include "cluster/questions.h"
#include "keys/ring.h"
#include "recovery/recovery.h"
#include "registry/service.h"

struct tasks; /* Opaque. */

struct tasks_cfg {
    const struct node_config *config; /* Lent until close, as peers. */
    const struct cluster_questions *peers;
    struct registry_service *registry; /* Has the other members; lent likewise. */
    struct keys_ring *keys;            /* Gets the secrets that are made here; lent likewise. */
    struct recovery *recovery;         /* As struct driver_cfg's. */
    uint64_t tx_stuck_ms;
};

/* Gives *out, NULL on error with a sentence in *why. Connects to nobody. BAD_CONFIG, NOMEM. */
RC tasks_init(struct tasks **out, const struct tasks_cfg *cfg, struct status *why);
/* Takes *tasks: wipes, frees, sets NULL. Accepts a closed one. */
void tasks_close(struct tasks **tasks);
/* The task under way and later ones end soon, as far as they wait for Odyn or the chain. Any
 * thread, until tasks_close. */
void tasks_cancel(struct tasks *tasks);

/* Does a START action, and fills the event of its end but for time and random number. What the
 * event lends is valid until the next call. The secret that GENERATE or FETCH names is in the
 * ring. */
void tasks_do(struct tasks *tasks, const struct bootstrap_action *action,
              struct bootstrap_event *event);
