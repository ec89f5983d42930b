/* SPDX-License-Identifier: Apache-2.0 */
/* Derives the encryption key of a backup file from the master secret (backup.h). */
#include "keys/backup.h"

#include "formats/backup.h"

RC keys_backup(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES], struct span id,
               struct xaes_key *out) {
    uint8_t secret[KDF_MASTER_BYTES];
    ENSURE(keys_ring_copy(ring, hash, secret), NOT_FOUND);
    struct rc rc = backup_key_derive((struct span){ secret, sizeof(secret) }, id, out);
    secret_wipe(secret, sizeof(secret));
    return rc;
}
