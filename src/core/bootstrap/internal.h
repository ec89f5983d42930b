/* SPDX-License-Identifier: Apache-2.0 */
/* What bootstrap's files share. */
#pragma once

#include "bootstrap/bootstrap.h"

/* Takes a task's answer into what is known. */
void facts_take(struct bootstrap *b, const struct bootstrap_event *event,
                struct bootstrap_actions *out);
/* Whether an answer is recent enough to serve on. */
bool facts_are_fresh(const struct bootstrap *b, bool has, uint64_t as_of_ms);

/* Another secret takes the held one's place, by action: ADOPT or RESTORE. */
void kept_replace_held(struct bootstrap *b, struct bootstrap_action action,
                       struct bootstrap_actions *out);
/* Whether the held secret may be replaced: it is wiped then, or there is room to keep it. */
bool kept_has_room(const struct bootstrap *b);
/* Whether a secret with this hash is to be had before the hash is on chain. */
bool kept_wants(const struct bootstrap *b, const struct bootstrap_hash *hash);
/* Keeps the pending secret, which is wanted. */
void kept_take_next(struct bootstrap *b, const struct bootstrap_hash *hash,
                    struct bootstrap_actions *out);
/* Does what the confirmed hash asks for: a kept secret comes back, one that lost is forgotten. */
void kept_follow(struct bootstrap *b, struct bootstrap_actions *out);
/* The secret whose hash this node would set. Zero: it has none. */
const struct bootstrap_hash *kept_proposal(const struct bootstrap *b);

/* Finds what is missing first: sets state and reason, and starts what is due. */
void goal_pursue(struct bootstrap *b, struct bootstrap_actions *out);

/* Makes a task due now, unless it waits after a failure. */
void task_hasten(struct bootstrap *b, enum bootstrap_task task);
/* Answers to what was asked so far will be ignored. */
void task_forget(struct bootstrap *b, enum bootstrap_task task);
