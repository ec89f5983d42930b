/* SPDX-License-Identifier: Apache-2.0 */
/* Lets an owner's change of a key go before those of the application's instances, on all nodes. A conditional
 * write loses to any write that comes between its read and its commit, so busy instances could starve it. The
 * owner's node therefore writes a claim: a plain replicated record, which needs no agreement. Nodes start no
 * other change of that application's keys while they see the claim.
 *
 * Only progress depends on a claim, never correctness. Any thread; the caller must not hold the store's lock. */
#pragma once

#include "dispatch/call.h"

/* A claim expires after this time, in case its call is abandoned. */
#define DISPATCH_PRIORITY_MS 5000u

/* Makes, renews or releases the claim for the call's application. Does nothing if the store refuses it. */
void dispatch_priority_set(const struct state_shared *shared, const struct dispatch_call *call,
                           bool is_claimed);
/* Returns true if this node has a live claim for the call's application. */
bool dispatch_priority_is_claimed(const struct state_shared *shared,
                                  const struct dispatch_call *call);
