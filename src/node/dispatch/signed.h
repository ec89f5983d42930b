/* SPDX-License-Identifier: Apache-2.0 */
/* The path of all signed requests (docs/reference/permissions.md). A row's `check` builds the signed text from
 * the request, and passes it to a method_claim function. Dispatch then verifies the expiry, the signer and the
 * permission. The functions run on the call's worker, and explain errors in m->why. */
#pragma once

#include "dispatch/method.h"
#include "formats/owner_claim.h"

/* The rules for a row's signatures. Zero is the strictest: only the owner signs, and the text expires. */
struct method_signing {
    unsigned scope; /* A delegate may sign whose permission has this PERMISSION_ bit. */
    /* A delegate may sign who has the permission for backups, and the chain need not be readable. */
    bool takes_backups;
    bool never_expires; /* The text names something that happens once. Needs `mismatch`. */
    bool is_waived_in_development; /* A development node asks for no signature. */
    bool lifts_limits; /* A valid signature gives the connection the limits of an application. */

    /* Optional messages. */
    const char *refusal;      /* The reason in the audit log. */
    const char *missing;      /* For a request without a signature. */
    const char *undelegable;  /* For a delegate, if there is no scope. */
    const char *mismatch;     /* For every signer but the owner. Permissions are then ignored. */
    const char *app_mismatch; /* Replaces it where an app's owner must sign. */
};

/* The fields of a request for KMSRegistry's owner. Each may be NULL. */
struct method_signatures {
    const Novakms__V1__SignedUntil *pass;
    const Novakms__V1__SignedUntil *permission;
    const char *scope;
};

/* Returns the expiry that the signed text must contain. Accepts NULL. */
static inline uint64_t method_until(const Novakms__V1__SignedUntil *pass) {
    return pass == NULL ? 0 : pass->until;
}
/* Claims that the text was signed. Copies the text, and borrows the signatures' bytes. NOMEM. */
RC method_claim(struct method_call *m, const char *text, struct method_signatures given);
/* Likewise for a request with an OwnerAuthorization, which may be NULL. `claim` needs only the operation and
 * its arguments. DENIED, INVALID, NOMEM. */
RC method_claim_app(struct method_call *m, const Novakms__V1__OwnerAuthorization *given,
                    struct owner_claim claim);

/* Finds an app's owner. INVALID, NOT_FOUND, UNAVAILABLE; DENIED if the app is revoked. */
RC method_find_owner(struct method_call *m, uint64_t app_id, struct registry_signer *out);
/* For method_guard: verifies the claim, and completes m->caller. DENIED, and the errors of method_find_owner.
 * UNAVAILABLE is no refusal: the chain is being asked. */
RC method_verify(struct method_call *m);
