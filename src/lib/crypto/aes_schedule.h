/* SPDX-License-Identifier: Apache-2.0 */
/* AES key expansion (FIPS 197, section 5.2) for nettle's ciphers. nettle encrypts with the CPU's AES
 * instructions, but its own expansion always indexes a table with key bytes. These functions use the
 * instructions on x86-64, and nettle's expansion on any other CPU. The round keys are the same. Any
 * thread. */
#pragma once

#include <stdint.h>

#include <nettle/aes.h>

/* Each writes the round keys for encryption, which the caller wipes. Borrows key for the call. */
void aes_schedule_128(struct aes128_ctx *out, const uint8_t key[static AES128_KEY_SIZE]);
void aes_schedule_256(struct aes256_ctx *out, const uint8_t key[static AES256_KEY_SIZE]);
