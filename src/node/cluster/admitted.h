/* SPDX-License-Identifier: Apache-2.0 */
/* Applies the approval of new code (features/approval/admission.h) to the messages between members. Any thread, without
 * the store's lock. If `admission` is NULL, approval is off: everybody is admitted, and nothing is written. */
#pragma once

#include <novakms/v1/peer.pb-c.h>

#include "features/approval/admission.h"

#define PEER_NOT_ADMITTED "it is not admitted: its code is neither this node's nor approved"

/* Returns true if the member is admitted under the master secret that its message names. The replica checks under
 * its lock that this is the secret in use, so a change of the secret cannot come between the two checks. */
bool peer_is_admitted(struct admission *admission, const struct wallet *wallet,
                      const Novakms__V1__PeerState *state);
/* Adds the admitted members to a response with the secret that has this hash. They live in the arena. NOMEM. */
RC peer_admitted_out(struct admission *admission, const uint8_t hash[static KEYS_HASH_BYTES],
                     struct arena *arena, Novakms__V1__FetchMasterSecretResponse *out);
/* Fills the state and the wallets of a gift: the giver, and the members that it admits or, if it does not require
 * approval, its voters. gift->root must be set. */
void peer_admitted_in(const Novakms__V1__FetchMasterSecretResponse *in, const struct wallet *giver,
                      struct approval_gift *gift);
