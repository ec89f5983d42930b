/* SPDX-License-Identifier: Apache-2.0 */
/* How an application's instance proves its wallet: it signs a nonce of this node. And how the node
 * proves its own in an answer. Any thread. */
#pragma once

#include "base/wallet.h"
#include "crypto/eth.h"
#include "http_api/nonce.h"
#include "platform/fault.h"

/* Off the node's clock, either way. */
#define HTTP_API_PROOF_SKEW_S 120u

/* The header fields as they came; ptr is NULL where one is missing. */
struct http_api_proof {
    struct span signature;
    struct span nonce;
    struct span timestamp;
    struct span wallet;
};

struct http_api_proof_cfg {
    struct http_api_nonce_cfg nonce;
    const struct wallet *node; /* Who is asked. */
    uint64_t now_unix_s;
};

/* FINE: *wallet has signed, and the nonce is this node's and fresh; *nonce_id is to be remembered as
 * used, once the registry knows the wallet. Otherwise the first check that fails, in their order. */
enum platform_fault http_api_proof_check(const struct http_api_proof_cfg *cfg,
                                         const struct http_api_proof *proof, struct wallet *wallet,
                                         uint64_t *nonce_id);

/* Room for the text that the node signs about an answer. */
#define HTTP_API_PROOF_ANSWER_BYTES (17 + 2 + 2 * ETH_SIGNATURE_BYTES + 1 + WALLET_TEXT_BYTES)
/* Writes that text. signature is the request's, as it came and was checked. Gives its span. */
struct span http_api_proof_answer_text(struct span signature, const struct wallet *node,
                                       char text[static HTTP_API_PROOF_ANSWER_BYTES]);
/* Room for a signature as today's applications read it: 0x, lower case, v 0 or 1. */
#define HTTP_API_PROOF_SIGNATURE_BYTES (2 + 2 * ETH_SIGNATURE_BYTES + 1)
/* Writes it. Gives text. */
const char *http_api_proof_signature_text(const struct eth_signature *signature,
                                          char text[static HTTP_API_PROOF_SIGNATURE_BYTES]);
