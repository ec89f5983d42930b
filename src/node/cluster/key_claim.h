/* SPDX-License-Identifier: Apache-2.0 */
/* The signed texts that authenticate the two ephemeral keys of a hand-over of the master secret
 * (proto/novakms/v1/peer.proto). A text names its signer's role, so a request's signature is never
 * valid in a response. Any thread. */
#pragma once

#include "cluster/secret_text.h"
#include "crypto/envelope.h"
#include "crypto/eth.h"

/* The label of an envelope between two ephemeral keys. It is independent of the runtime's label. */
#define KEY_CLAIM_LABEL "NovaKMS:Secret:v1"

struct odyn;
struct status;

/* All pointers are borrowed. */
struct key_claim {
    const struct secret_text *exchange; /* `from` is the giver, and `to` the requester. */
    const struct envelope_public *requester_key;
    /* NULL in a request, which the requester signs. Set in a response, which the giver signs. */
    const struct envelope_public *giver_key;
};

/* Has Odyn sign the claim. The signer's key must be one that this process has just generated.
 * Blocks. Has the errors of odyn_sign. */
RC key_claim_sign(const struct key_claim *claim, struct odyn *odyn, struct eth_signature *out,
                  struct status *why);
/* Returns true if the wallet with the claim's role has made this signature, which may have any length. */
bool key_claim_is_signed(const struct key_claim *claim, struct span signature);
