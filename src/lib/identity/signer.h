/* SPDX-License-Identifier: Apache-2.0 */
/* The interface for signing with this process's wallet. It is implemented by a local key
 * (identity/keyfile.h) and by the enclave's signing service (odyn/odyn.h). */
#pragma once

#include "base/bytes.h"
#include "base/err.h"
#include "base/wallet.h"
#include "crypto/eth.h"

/* Texts with this prefix are statements about the wallet itself, such as the binding of a TLS key.
 * Never sign one on behalf of somebody else. */
#define IDENTITY_TEXT_PREFIX "NovaKMS:"

/* Valid until the owner of ctx closes it. */
struct identity_signer {
    struct wallet wallet;
    /* Signs any text as an EIP-191 personal message with the wallet's key. May block, also on the
     * network, so it never runs on a thread that serves requests. Is not called by two threads at
     * once. UNAVAILABLE if the signer cannot be reached; CRYPTO. */
    RC (*sign_text)(void *ctx, struct span text, struct eth_signature *out);
    void *ctx;
};

/* Signs a text that somebody else chose. DENIED if it starts with IDENTITY_TEXT_PREFIX, because
 * that signature would let the requester impersonate the wallet. Blocks like sign_text. */
RC identity_sign(const struct identity_signer *signer, struct span text, struct eth_signature *out);
