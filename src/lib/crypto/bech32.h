/* SPDX-License-Identifier: Apache-2.0 */
/* Bech32 (BIP 173) for 32-byte values, the text form of age keys ("age1..."). Constant time,
 * because some of the keys are secret. Any thread. */
#pragma once

#include "base/bytes.h"

#define BECH32_BYTES 32
/* After the prefix and its "1" come 52 data digits and 6 checksum digits. */
#define BECH32_DIGIT_COUNT 58
/* Holds a text and its NUL. */
#define BECH32_TEXT_BYTES(prefix_len) ((prefix_len) + 1 + BECH32_DIGIT_COUNT + 1)

/* Writes the text in lower case, and a NUL. prefix must be in lower case. */
void bech32_write(const char *prefix, const uint8_t bytes[static BECH32_BYTES], char *text);
/* Like bech32_write, for the address of a Taproot output key (Bech32m, BIP 350), which is one digit longer. */
void bech32_write_taproot(const char *prefix, const uint8_t bytes[static BECH32_BYTES], char *text);
/* Parses a text that is all lower case or all upper case. prefix must be in lower case. MALFORMED;
 * out is wiped on error. */
RC bech32_read(struct span text, const char *prefix, uint8_t out[static BECH32_BYTES]);
