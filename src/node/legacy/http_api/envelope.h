/* SPDX-License-Identifier: Apache-2.0 */
/* The outer form of bodies and answers: {"encrypted_data":HEX,"nonce":HEX,"sender_tee_pubkey":HEX},
 * sealed between the P-384 keys of an application's instance and of this node. Any thread. */
#pragma once

#include "base/arena.h"
#include "base/secret_json.h"
#include "crypto/envelope.h"
#include "odyn/pool.h"
#include "platform/fault.h"

/* What the body's JSON has in it. */
struct http_api_body {
    bool is_object;
    struct secret_json_member data;
    struct secret_json_member nonce;
    struct secret_json_member sender;
};
/* Reads a body, lent from text. What follows its JSON value is ignored, as are other members.
 * MALFORMED, TRUNCATED, TOO_BIG: *at says where it stopped. */
RC http_api_body_read(struct span text, struct http_api_body *out, size_t *at);

/* Checks it against the key that the registry has for the caller. FINE: gives *out, lent from the
 * body. */
enum platform_fault http_api_envelope_open(const struct http_api_body *body,
                                           struct span registered_der, struct odyn_ciphertext *out);

/* Gives the answer's text in the arena. NOMEM. */
RC http_api_envelope_write(const struct odyn_ciphertext *ciphertext,
                           const struct envelope_public *own, struct arena *arena,
                           struct span *out);
