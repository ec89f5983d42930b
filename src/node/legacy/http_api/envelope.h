/* SPDX-License-Identifier: Apache-2.0 */
/* The envelope of requests and responses:
 * {"encrypted_data":HEX,"nonce":HEX,"sender_tee_pubkey":HEX}. The data is encrypted between the
 * P-384 keys of an application's instance and of this node. Any thread. */
#pragma once

#include "base/arena.h"
#include "base/secret_json.h"
#include "crypto/envelope.h"
#include "odyn_pool/pool.h"
#include "platform/fault.h"

/* The members of an envelope, not yet validated. */
struct http_api_body {
    bool is_object;
    struct secret_json_member data;
    struct secret_json_member nonce;
    struct secret_json_member sender;
};
/* Parses a body. *out borrows from text. Other members, and text after the JSON value, are
 * ignored. On MALFORMED, TRUNCATED or TOO_BIG, *at is the offset where parsing stopped. */
RC http_api_body_read(struct span text, struct http_api_body *out, size_t *at);

/* Validates the envelope, and checks that its sender is the caller's registered key. It does not
 * decrypt. On PLATFORM_FINE, *out borrows from the body. */
enum platform_fault http_api_envelope_open(const struct http_api_body *body,
                                           struct span registered_der, struct odyn_ciphertext *out);

/* Writes an envelope into the arena. own is the sender's key. NOMEM. */
RC http_api_envelope_write(const struct odyn_ciphertext *ciphertext,
                           const struct envelope_public *own, struct arena *arena,
                           struct span *out);
