/* SPDX-License-Identifier: Apache-2.0 */
/* Random bytes from the kernel, through getrandom(2). The pure modules must not use this file: they
 * receive random bytes as arguments. Any thread. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

/* Fills out. Blocks only early in the system's boot, until the kernel's pool is seeded. IO if the
 * system call fails. */
RC random_bytes(uint8_t *out, size_t len);

#define RANDOM_NONCES_BYTES 3072

/* A buffer of prefetched random bytes, because the system call costs more than encrypting a value.
 * The bytes are not wiped, so use them only for public values. Start with a zeroed struct and use
 * it from one thread. Never copy it, and never use it on both sides of a fork. */
struct random_nonces {
    size_t len;
    uint8_t bytes[RANDOM_NONCES_BYTES];
};
/* Like random_bytes, for at most RANDOM_NONCES_BYTES. */
RC random_nonce(struct random_nonces *nonces, uint8_t *out, size_t len);
