/* SPDX-License-Identifier: Apache-2.0 */
/* Parses Odyn's responses and verifies everything in them that can be verified: a signature must
 * recover to Odyn's wallet, a signed transaction must be the one that was requested, and the wallet
 * and the encryption key must never change. No I/O. */
#pragma once

#include "odyn/request.h"

/* Odyn's identity, pinned by the first response that names each part. Starts zeroed; has one owner
 * thread. */
struct odyn_identity {
    struct wallet wallet;
    struct envelope_public key;
    bool has_wallet;
    bool has_key;
    /* After each verified signature, this many pass with only their wallet compared. */
    uint32_t unverified_count_max;
    uint64_t signature_count;
};

struct odyn_response {
    /* Only the lengths of its spans are read, except for the text of a SIGN. */
    const struct odyn_request *request;
    struct odyn_identity *identity;
    const char *host; /* For error messages. */
    unsigned status;  /* The HTTP status. */
    struct odyn_plain body;
};

/* Returns an upper bound for the body of a valid response to request. */
size_t odyn_response_bytes_max(const struct odyn_request *request);

/* Fills the fields of *out for the request's kind. Decodes the body in place, and *out points into it.
 * Errors, each with *why: INVALID (status 400), TOO_BIG (413), UNAVAILABLE (5xx), MALFORMED (any other
 * status but 200, or an unexpected body), BAD_AUTH (verification failed). */
RC odyn_response_read(const struct odyn_response *response, struct odyn_done *out,
                      struct status *why);
