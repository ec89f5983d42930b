/* SPDX-License-Identifier: Apache-2.0 */
/* What a member says to an earlier node's POST /sync, and what comes back: texts to sign, the HMAC over
 * the envelope, and the master secret in its seal. Any thread. */
#pragma once

#include "base/secret.h"
#include "base/wallet.h"
#include "crypto/envelope.h"
#include "keys/ring.h"
#include "takeover/record.h"

/* Base64 of 16 bytes and its NUL; what is longer is no nonce. */
#define TAKEOVER_NONCE_BYTES 65

/* What the caller signs. */
#define TAKEOVER_PROOF_BYTES (14 + TAKEOVER_NONCE_BYTES + WALLET_TEXT_BYTES + 22)
/* Gives text. */
const char *takeover_proof_text(const char *nonce, const struct wallet *callee, uint64_t unix_s,
                                char text[static TAKEOVER_PROOF_BYTES]);

/* Reads {"nonce":"..."}. MALFORMED. */
RC takeover_nonce_read(struct span body, char nonce[static TAKEOVER_NONCE_BYTES]);

/* The HMAC of a body that http_api_envelope_write has made, in hex, with the key of all who hold the master
 * secret with that hash. NOT_FOUND: the ring has none; CRYPTO. */
#define TAKEOVER_HMAC_TEXT_BYTES 65
RC takeover_sign_body(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES],
                      struct span body, char text[static TAKEOVER_HMAC_TEXT_BYTES]);

/* What is inside the envelopes. */
#define TAKEOVER_REQUEST_BYTES 512
/* Asks for all data. Gives text. */
const char *takeover_ask_snapshot(const struct wallet *self,
                                  char text[static TAKEOVER_REQUEST_BYTES]);
/* Writes a delta that contains only the marker. The Python nodes refuse a timestamp that is not current.
 * Returns text. */
const char *takeover_ask_marker(const struct takeover_marker *marker, uint64_t now_unix_ms,
                                char text[static TAKEOVER_REQUEST_BYTES]);
/* Asks for the secret, to be sealed to that key, which serves once. Gives text. */
const char *takeover_ask_secret(const struct wallet *self, const struct envelope_public *key,
                                char text[static TAKEOVER_REQUEST_BYTES]);
/* Opens the answer; the caller wipes secret. MALFORMED; BAD_AUTH: it was sealed to another key; CRYPTO,
 * NOMEM. */
RC takeover_open_secret(struct span answer, const struct envelope_key *key,
                        uint8_t secret[static KDF_MASTER_BYTES]);
