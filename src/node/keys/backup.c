/* SPDX-License-Identifier: Apache-2.0 */
/* Derives the encryption key of a backup file from the master secret (backup.h). */
#include "keys/backup.h"

#include "crypto/hkdf.h"

#define SALT "nova-kms:backup:1"

RC keys_backup(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES], struct span id,
               struct xaes_key *out) {
    uint8_t secret[KDF_MASTER_BYTES];
    uint8_t key[XAES_KEY_BYTES];
    ENSURE(keys_ring_copy(ring, hash, secret), NOT_FOUND);
    const struct hkdf in = { SPAN_LIT(SALT), { secret, sizeof(secret) }, id };
    struct rc rc = hkdf(&in, key, sizeof(key));
    if (rc.err == E_OK) {
        xaes_key_init(out, key);
    }
    secret_wipe(secret, sizeof(secret));
    secret_wipe(key, sizeof(key));
    return rc;
}
