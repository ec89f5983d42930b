/* SPDX-License-Identifier: Apache-2.0 */
/* Envelopes (envelope.h) with a label of the caller's choice. The label is HKDF's info, so an
 * envelope opens only under the label that it was made with. Any thread. */
#pragma once

#include "crypto/envelope.h"

/* The label of Odyn since runtime 1.8.0, which envelope_seal and envelope_open use. */
#define ENVELOPE_ODYN_LABEL "capsule-ecdh-aes256gcm-v1"

/* Like envelope_seal and envelope_open, with the same errors. */
RC envelope_seal_labeled(const struct envelope *envelope, const char *label, struct span plain,
                         uint8_t *out);
RC envelope_open_labeled(const struct envelope *envelope, const char *label, struct span ciphertext,
                         uint8_t *out);
