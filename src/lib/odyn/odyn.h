/* SPDX-License-Identifier: Apache-2.0 */
/* The blocking client for Odyn, the service inside every enclave of the Nova platform. Odyn holds the
 * enclave's wallet key and its P-384 encryption key, and signs, encrypts and decrypts with them over
 * HTTP on loopback. odyn_pool/pool.h offers the same calls without blocking; both use conn.h.
 *
 * The client verifies what it can: a signature must recover to Odyn's wallet, and a signed
 * transaction must be the one that was requested. It also pins the first wallet and the first
 * encryption key that Odyn names. They change only if Odyn, and with it the enclave, has restarted.
 * Nothing that was proven for the old keys holds then, so calls that return others fail.
 *
 * A call blocks for up to attempt_count_max attempts and the pauses between them, so never make one on
 * a thread that serves requests. Use a client from one thread at a time, except for odyn_cancel.
 *
 * On error *why says what failed, in which call, and what Odyn replied. Every call can return:
 *   UNAVAILABLE  Odyn is unreachable, or returned 5xx
 *   TIMEOUT      an attempt timed out
 *   IO           the connection closed before the response was complete
 *   CLOSED       the client was cancelled
 *   INVALID      Odyn returned 400
 *   TOO_BIG      Odyn returned 413, or the response exceeds its limit
 *   MALFORMED    any other status, or an unexpected response
 *   BAD_AUTH     verification failed, or the wallet or key has changed
 *   NOMEM */
#pragma once

#include "base/secret.h"
#include "identity/signer.h"
#include "odyn/call.h"

#define ODYN_PLAIN_BYTES_MAX 4096
#define ODYN_CIPHERTEXT_BYTES_MAX (ODYN_PLAIN_BYTES_MAX + ENVELOPE_TAG_BYTES)
#define ODYN_ATTEMPT_COUNT_MAX 10

struct odyn; /* Opaque. */

/* 0 and NULL select the default. */
struct odyn_cfg {
    const char *base_url;        /* http, a loopback host, no path. Default: ODYN_DEFAULT_URL. */
    uint32_t connect_timeout_ms; /* Default: 1000. */
    uint32_t attempt_timeout_ms; /* For one whole attempt. Default: 5000. */
    uint32_t attempt_count_max;  /* 1 to ODYN_ATTEMPT_COUNT_MAX; 1 never retries. Default: 3. */
    /* The pause before the second attempt. It doubles up to 2 s, and half of it is jitter.
     * Default: 100. */
    uint32_t backoff_ms;
};

/* Creates a client that the caller owns; *out is NULL on error. Copies cfg and does not contact Odyn.
 * BAD_CONFIG for an invalid base_url or attempt_count_max; NOMEM. */
RC odyn_init(struct odyn **out, const struct odyn_cfg *cfg, struct status *why);
/* Wipes and frees *odyn, and sets it to NULL. Accepts NULL. */
void odyn_close(struct odyn **odyn);
/* Makes the call in progress and every later call fail with CLOSED. Any thread, until odyn_close. */
void odyn_cancel(struct odyn *odyn);

/* Returns Odyn's wallet. */
RC odyn_address(struct odyn *odyn, struct wallet *out, struct status *why);
/* Signs text (EIP-191); v is 27 or 28. INVALID unless text is 1 to ODYN_TEXT_BYTES_MAX bytes of UTF-8.
 * This function signs any such text, so pass untrusted text to identity_sign instead. */
RC odyn_sign(struct odyn *odyn, struct span text, struct eth_signature *out, struct status *why);

struct odyn_raw_tx {
    uint8_t bytes[ODYN_RAW_BYTES_MAX];
    size_t len;
    uint8_t hash[KECCAK256_BYTES]; /* Verified against bytes. */
};
/* Signs tx. INVALID if its data is longer than ODYN_DATA_BYTES_MAX. BAD_AUTH unless the response is
 * exactly that transaction, signed by the wallet. */
RC odyn_sign_tx(struct odyn *odyn, const struct eip1559_tx *tx, struct odyn_raw_tx *out,
                struct status *why);

/* Returns ODYN_RANDOM_BYTES bytes from the hardware's random generator. The caller owns *out
 * (secret_close). MALFORMED if all bytes are zero. */
RC odyn_random(struct odyn *odyn, struct secret *out, struct status *why);

/* Returns Odyn's P-384 public key, which the registry calls teePubkey. */
RC odyn_encryption_key(struct odyn *odyn, struct envelope_public *out, struct status *why);

/* Appends an attestation document that names Odyn's wallet and P-384 key, without verifying it. nonce may be
 * empty. INVALID if it is longer than ODYN_NONCE_BYTES_MAX; MALFORMED if the document is empty or does not
 * fit. */
RC odyn_attest(struct odyn *odyn, struct span nonce, struct writer *out, struct status *why);

struct odyn_encrypted {
    uint8_t nonce[ENVELOPE_NONCE_BYTES];
    uint8_t bytes[ODYN_CIPHERTEXT_BYTES_MAX];
    size_t len;
};
/* Encrypts plain from Odyn's key to receiver, and wipes the request afterwards. INVALID unless plain is
 * 1 to ODYN_PLAIN_BYTES_MAX bytes of UTF-8. */
RC odyn_encrypt(struct odyn *odyn, struct span plain, const struct envelope_public *receiver,
                struct odyn_encrypted *out, struct status *why);
/* Decrypts what sender encrypted to Odyn's key: 1 to ODYN_PLAIN_BYTES_MAX bytes of UTF-8. The caller
 * owns *out (secret_close). Odyn decrypts each nonce of a sender only once, so the call is not retried
 * if Odyn may have received it. INVALID for a reused nonce or a modified ciphertext. */
RC odyn_decrypt(struct odyn *odyn, const struct odyn_encrypted *encrypted,
                const struct envelope_public *sender, struct secret *out, struct status *why);

/* Returns a signer that borrows odyn. Asks Odyn for the wallet if it is not known yet. */
RC odyn_signer(struct odyn *odyn, struct identity_signer *out, struct status *why);
/* Returns the error message of the signer's last signature; empty after a success. Borrowed. */
const struct status *odyn_signer_why(const struct odyn *odyn);
