/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a request to Odyn and writes its JSON body. Any thread. */
#pragma once

#include "odyn/call.h"

/* The longest request body that Odyn accepts. */
#define ODYN_BODY_BYTES_MAX (10 * 1024 * 1024)
/* An upper bound for everything in a request or response except its longest string. */
#define ODYN_OVERHEAD_BYTES 4096

enum odyn_kind {
    ODYN_ADDRESS,
    ODYN_KEY,
    ODYN_RANDOM,
    ODYN_DECRYPT,
    ODYN_ENCRYPT,
    ODYN_SIGN,
    ODYN_SIGN_TX,
    ODYN_ATTEST,
};

/* The caller has validated the arguments. All pointers are borrowed. */
struct odyn_request {
    enum odyn_kind kind;
    struct odyn_ciphertext ciphertext; /* DECRYPT. Without 0x. */
    struct span text;                  /* ENCRYPT, SIGN. UTF-8. */
    struct span der;                   /* DECRYPT, ENCRYPT: the other party's public key. */
    const struct eip1559_tx *tx;       /* SIGN_TX. */
    struct span nonce;                 /* ATTEST. May be empty. */
};

/* Returns the URL path for a kind of request, as a static string. */
const char *odyn_request_path(enum odyn_kind kind);
/* Returns false if Odyn must not receive the request twice: it decrypts each nonce only once. */
bool odyn_request_is_repeatable(const struct odyn_request *request);
/* Returns an upper bound for the length of the body. */
size_t odyn_request_bytes_max(const struct odyn_request *request);
/* Appends the body, which is empty for a GET. TOO_BIG if it does not fit; w then holds a part. */
RC odyn_request_write(const struct odyn_request *request, struct writer *w);
/* Sets *why for a request that failed with err and has no more specific message. */
void odyn_request_explain(enum odyn_kind kind, enum err err, struct status *why);
