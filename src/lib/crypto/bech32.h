/* SPDX-License-Identifier: Apache-2.0 */
/* Bech32 (BIP 173) of 32 bytes, as age writes its keys: "age1...". In constant time: some are secret. Any
 * thread. */
#pragma once

#include "base/bytes.h"

#define BECH32_BYTES 32
/* Behind the prefix and its "1": 52 digits and a checksum of 6. */
#define BECH32_DIGIT_COUNT 58
/* Room for a text with its NUL. */
#define BECH32_TEXT_BYTES(prefix_len) ((prefix_len) + 1 + BECH32_DIGIT_COUNT + 1)

/* Writes text in lower case, as prefix is, and a NUL. */
void bech32_write(const char *prefix, const uint8_t bytes[static BECH32_BYTES], char *text);
/* Reads such a text, or the same in upper case; prefix is in lower case. MALFORMED: on error out is
 * wiped. */
RC bech32_read(struct span text, const char *prefix, uint8_t out[static BECH32_BYTES]);
