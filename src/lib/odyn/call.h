/* SPDX-License-Identifier: Apache-2.0 */
/* The limits and data types that the blocking client (odyn.h) and the pool (odyn_pool/pool.h) share. */
#pragma once

#include "base/status.h"
#include "base/wallet.h"
#include "crypto/envelope.h"
#include "crypto/eth.h"
#include "ethereum/eip1559.h"

#define ODYN_DEFAULT_URL "http://127.0.0.1:18000"
#define ODYN_TEXT_BYTES_MAX 4096 /* A text to sign. */
#define ODYN_DATA_BYTES_MAX 4096 /* A transaction's data. */
#define ODYN_RAW_BYTES_MAX (ODYN_DATA_BYTES_MAX + EIP1559_OVERHEAD_BYTES)
#define ODYN_RANDOM_BYTES 32
#define ODYN_NONCE_BYTES_MAX 512 /* For an attestation document. */

/* An encrypted text in the form that it has in JSON. */
struct odyn_ciphertext {
    uint8_t nonce[ENVELOPE_NONCE_BYTES];
    /* Ciphertext and tag in hex of either case, with or without 0x. Odyn writes lower case without
     * 0x. */
    struct span hex;
};

/* Borrowed bytes that the borrower may modify, for example to unescape JSON in place. */
struct odyn_plain {
    uint8_t *ptr;
    size_t len;
};

/* The result of a call: rc, why and, on success, the fields for that kind of call. */
struct odyn_done {
    struct rc rc;               /* The errors of odyn.h, or QUOTA if the pool's queue was full. */
    const struct status *why;   /* The error message, for the log and not for applications. */
    struct wallet wallet;       /* Address. */
    struct envelope_public key; /* Key. */
    /* Decrypt: UTF-8, possibly empty. Random: the bytes. Sign a transaction: the raw transaction.
     * Attest: the document. */
    struct odyn_plain plain;
    struct odyn_ciphertext ciphertext; /* Encrypt. */
    struct eth_signature signature;    /* Sign: low s, v is 27 or 28. */
    uint8_t tx_hash[KECCAK256_BYTES];  /* Sign a transaction. */
};
