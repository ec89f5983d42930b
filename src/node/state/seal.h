/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the encryption of replicated records (formats/stored_value.h). Any thread. */
#pragma once

#include "formats/stored_value.h"
#include "store/store.h"

#define STATE_SEAL_BYTES STORED_VALUE_OVERHEAD_BYTES

/* Returns true if the record's value decrypts. The plaintext goes to scratch, which has
 * record->ciphertext.len bytes and which the caller wipes. */
bool state_seal_is_good(const struct xaes_key *key, const struct store_remote *record,
                        uint8_t *scratch);
