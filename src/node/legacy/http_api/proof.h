/* SPDX-License-Identifier: Apache-2.0 */
/* Proof of possession in the HTTP API. An application's instance proves its wallet by signing a
 * nonce of this node. The node proves its own wallet by signing each response. Any thread. */
#pragma once

#include "base/wallet.h"
#include "crypto/eth.h"
#include "http_api/nonce.h"
#include "platform/fault.h"

/* How far a request's timestamp may differ from the node's clock. */
#define HTTP_API_PROOF_SKEW_S 120u

/* The request's headers, as received. ptr is NULL for a missing header. */
struct http_api_proof {
    struct span signature;
    struct span nonce;
    struct span timestamp;
    struct span wallet;
};

struct http_api_proof_cfg {
    struct http_api_nonce_cfg nonce;
    const struct wallet *node; /* This node's wallet. */
    uint64_t now_unix_s;
};

/* Returns PLATFORM_FINE if *wallet has signed the request with a fresh nonce of this node.
 * Record *nonce_id as used once the registry has authorized the wallet. Otherwise returns the
 * fault of the first check that fails. */
enum platform_fault http_api_proof_check(const struct http_api_proof_cfg *cfg,
                                         const struct http_api_proof *proof, struct wallet *wallet,
                                         uint64_t *nonce_id);

/* The size of the text that the node signs for a response. */
#define HTTP_API_PROOF_ANSWER_BYTES (17 + 2 + 2 * ETH_SIGNATURE_BYTES + 1 + WALLET_TEXT_BYTES)
/* Writes and returns that text. signature is the request's verified signature, as received. */
struct span http_api_proof_answer_text(struct span signature, const struct wallet *node,
                                       char text[static HTTP_API_PROOF_ANSWER_BYTES]);
/* The size of a signature as the platform's runtime reads it: 0x, lower-case hex, v 0 or 1. */
#define HTTP_API_PROOF_SIGNATURE_BYTES (2 + 2 * ETH_SIGNATURE_BYTES + 1)
/* Formats the signature in that way. Returns text. */
const char *http_api_proof_signature_text(const struct eth_signature *signature,
                                          char text[static HTTP_API_PROOF_SIGNATURE_BYTES]);
