/* SPDX-License-Identifier: Apache-2.0 */
/* Functions shared by the files of the bootstrap module. See bootstrap.h for the terms. */
#pragma once

#include "bootstrap/bootstrap.h"

/* Records the result of a successful task. */
void facts_take(struct bootstrap *b, const struct bootstrap_event *event,
                struct bootstrap_actions *out);
/* Returns true if a fact exists (has) and is recent enough for serving. */
bool facts_are_fresh(const struct bootstrap *b, bool has, uint64_t as_of_ms);
/* Returns true if core/adoption lets the node serve with the secret that has this hash. */
bool facts_allow_use(const struct bootstrap *b, const struct bootstrap_hash *hash);

/* Replaces the held secret. action is ADOPT or RESTORE. */
void former_secrets_replace_held(struct bootstrap *b, struct bootstrap_action action,
                                 struct bootstrap_actions *out);
/* Returns true if the held secret can be replaced: either it may be wiped, or there is space to
 * keep it. */
bool former_secrets_has_space(const struct bootstrap *b);
/* Returns true if the secret with this hash should be fetched before the hash is on chain. */
bool former_secrets_wants(const struct bootstrap *b, const struct bootstrap_hash *hash);
/* Keeps the pending secret as next. former_secrets_wants must be true for it. */
void former_secrets_take_next(struct bootstrap *b, const struct bootstrap_hash *hash,
                              struct bootstrap_actions *out);
/* Follows the confirmed hash: restores a kept secret that matches it, and forgets next if
 * another secret won. */
void former_secrets_follow(struct bootstrap *b, struct bootstrap_actions *out);
/* Returns the hash that this node would submit, which is zero if it has no secret. */
const struct bootstrap_hash *former_secrets_proposal(const struct bootstrap *b);

/* Finds the first unmet requirement, sets the state and the reason, and starts the tasks that
 * are due. */
void goal_pursue(struct bootstrap *b, struct bootstrap_actions *out);

/* Makes a task due now, unless it is backing off after a failure. */
void task_hasten(struct bootstrap *b, enum bootstrap_task task);
/* Ignores the result of the task in flight, and makes the task due again. */
void task_forget(struct bootstrap *b, enum bootstrap_task task);
