/* SPDX-License-Identifier: Apache-2.0 */
/* KMSRegistry's owner, as last read from the chain. The node reads the owner ahead of need, so that an
 * unauthenticated client cannot cause a read. Any thread. */
#pragma once

#include "registry/service.h"
#include "state/shared.h"

/* Creates an object that the caller owns, with no owner yet; *out is NULL on error. NOMEM. */
RC state_owner_init(struct state_owner **out);
/* Frees *self and sets it to NULL. Accepts NULL in *self. */
void state_owner_close(struct state_owner **self);

/* Returns true if the owner was never read, or some minutes ago. */
bool state_owner_is_due(struct state_owner *self);
/* A read of the owner is trusted for this long. */
#define STATE_OWNER_TRUST_MS 900000u
struct state_owner_read {
    struct registry_signer signer;
    struct registry_service *registry; /* Calls a contract. Borrowed while calls run. */
    uint64_t until_ms;                 /* Monotonic: when the read is no longer trusted. */
};
/* Copies *owner. */
void state_owner_set(struct state_owner *self, const struct state_owner_read *owner);

/* Checks a signature by KMSRegistry's owner, as registry_service_verify. Also UNAVAILABLE, with *why, if the
 * owner has not been read lately. */
RC state_owner_check(struct state_owner *self, struct span text, struct span signature,
                     struct status *why);
/* Like state_owner_check, for the right to take backups. A node that cannot read the chain uses the last
 * known owner, and the signatures that this owner's contract last accepted. The caller checks the expiry. */
RC state_owner_check_taker(const struct state_shared *shared, struct span text,
                           struct span signature, struct status *why);
