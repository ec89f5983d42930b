/* SPDX-License-Identifier: Apache-2.0 */
/* The address of a public key, as clients show it. Pure, any thread. */
#pragma once

#include "formats/public_key.h"

/* Like public_key_format, but an Ed25519 key also has an address, that of Solana. Nodes do not compute it. */
RC client_key_format(enum named_key_type type, struct span key, struct public_key_texts *out);

/* Holds the text of 64 bytes, and a NUL. */
#define CLIENT_BASE58_TEXT_BYTES 89
/* Writes at most 64 bytes in base58, and a NUL. 32 bytes need at most 44 digits. Not constant-time. */
void client_write_base58(struct span key, char *out);
