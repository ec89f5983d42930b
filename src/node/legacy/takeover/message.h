/* SPDX-License-Identifier: Apache-2.0 */
/* The messages of an old node's POST /sync: the text that the caller signs, the HMAC over the
 * envelope, the requests, and the encrypted master secret in the response. Any thread. */
#pragma once

#include "base/secret.h"
#include "base/wallet.h"
#include "crypto/envelope.h"
#include "keys/ring.h"
#include "takeover/record.h"

/* A nonce is 16 bytes in base64. Text that does not fit here with its NUL is refused. */
#define TAKEOVER_NONCE_BYTES 65

/* The size of the text that the caller signs. */
#define TAKEOVER_PROOF_BYTES (14 + TAKEOVER_NONCE_BYTES + WALLET_TEXT_BYTES + 22)
/* Writes the text that authenticates a request to callee. Returns text. */
const char *takeover_proof_text(const char *nonce, const struct wallet *callee, uint64_t unix_s,
                                char text[static TAKEOVER_PROOF_BYTES]);

/* Reads {"nonce":"..."}. MALFORMED. */
RC takeover_nonce_read(struct span body, char nonce[static TAKEOVER_NONCE_BYTES]);

/* Computes the HMAC, in hex, of a body from http_api_envelope_write. Its key is derived from the
 * master secret with that hash. NOT_FOUND: the ring lacks that secret. CRYPTO. */
#define TAKEOVER_HMAC_TEXT_BYTES 65
RC takeover_sign_body(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                      struct span body, char text[static TAKEOVER_HMAC_TEXT_BYTES]);

/* The size of a request's plaintext. */
#define TAKEOVER_REQUEST_BYTES 512
/* Writes a request for all data. Returns text. */
const char *takeover_ask_snapshot(const struct wallet *self,
                                  char text[static TAKEOVER_REQUEST_BYTES]);
/* Writes a delta that contains only the marker. The Python nodes refuse a timestamp that is not current.
 * Returns text. */
const char *takeover_ask_marker(const struct takeover_marker *marker, uint64_t now_unix_ms,
                                char text[static TAKEOVER_REQUEST_BYTES]);
/* Writes a request for the master secret, to be encrypted to key, which is used only once.
 * Returns text. */
const char *takeover_ask_secret(const struct wallet *self, const struct envelope_public *key,
                                char text[static TAKEOVER_REQUEST_BYTES]);
/* Decrypts the master secret in the response; the caller wipes secret. MALFORMED. BAD_AUTH: it
 * was encrypted to another key. CRYPTO, NOMEM. */
RC takeover_open_secret(struct span answer, const struct envelope_key *key,
                        uint8_t secret[static KDF_MASTER_BYTES]);
