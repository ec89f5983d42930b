/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the encryption of replicated records (seal.h). */
#include "state/seal.h"

bool state_seal_is_good(const struct xaes_key *key, const struct store_remote *record,
                        uint8_t *scratch) {
    const struct stored_value seal = { key, record->app_id, record->key };
    return stored_value_decrypt(&seal, record->ciphertext, scratch).err == E_OK;
}
