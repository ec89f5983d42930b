/* SPDX-License-Identifier: Apache-2.0 */
/* The bodies of requests to Odyn. TOO_BIG when one does not fit into w, and then w holds a part of
 * it. Any thread. */
#pragma once

#include "base/bytes.h"
#include "crypto/eip1559.h"

/* text is UTF-8, as plain below. */
RC odyn_request_sign(struct writer *w, struct span text);
RC odyn_request_sign_tx(struct writer *w, const struct eip1559_tx *tx);
RC odyn_request_encrypt(struct writer *w, struct span plain, struct span receiver_der);
/* nonce has ENVELOPE_NONCE_BYTES; sealed_hex is hex, with or without 0x. */
RC odyn_request_decrypt(struct writer *w, const uint8_t *nonce, struct span sealed_hex,
                        struct span sender_der);
