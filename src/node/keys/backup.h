/* SPDX-License-Identifier: Apache-2.0 */
/* The key of one backup's file (formats/backup.h): HKDF-SHA256 of the master secret, with the salt
 * "nova-kms:backup:1" and the file's random id as info. Any thread. */
#pragma once

#include "crypto/xaes.h"
#include "keys/ring.h"

/* Gives *out (xaes_key_close), for a stack that its owner wipes or for locked memory. NOT_FOUND: no
 * secret of the ring has that hash; CRYPTO. */
RC keys_backup(struct keys_ring *ring, const uint8_t hash[static KEYS_HASH_BYTES], struct span id,
               struct xaes_key *out);
