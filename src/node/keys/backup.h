/* SPDX-License-Identifier: Apache-2.0 */
/* The key of one backup's file (formats/backup.h): HKDF-SHA256 of the master secret, with the salt
 * "nova-kms:backup:1" and the file's random id as info. Any thread. */
#pragma once

#include "crypto/xaes.h"
#include "keys/ring.h"

/* Derives the key into *out, which must be in locked memory or on a stack that is wiped. The caller
 * calls xaes_key_close. NOT_FOUND: the ring has no secret with that hash. CRYPTO. */
RC keys_backup(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES], struct span id,
               struct xaes_key *out);
