/* SPDX-License-Identifier: Apache-2.0 */
/* Hex and base64 (RFC 4648). The data may be secret, so no branch or table lookup depends on it.
 * Any thread. */
#pragma once

#include "base/bytes.h"

/* The buffer size for n bytes in hex, including the NUL. */
#define HEX_TEXT_BYTES(n) (2 * (n) + 1)
/* The buffer size for n bytes in padded base64, including the NUL. */
#define BASE64_TEXT_BYTES(n) (4 * (((n) + 2) / 3) + 1)

/* Writes lowercase hex and a NUL. text must hold HEX_TEXT_BYTES(in.len). */
void hex_encode(struct span in, char *text);
/* Decodes exactly out_len bytes from hex in either case, with or without 0x. MALFORMED
 * otherwise. */
RC hex_decode(struct span text, uint8_t *out, size_t out_len);
/* Returns true if text is an even number of hex digits in either case, without 0x. */
bool hex_check(struct span text);
/* Like hex_check, but first removes an optional 0x from *text. */
bool hex_check_prefixed(struct span *text);
/* Writes padded base64 and a NUL. text must hold BASE64_TEXT_BYTES(in.len). */
void base64_encode(struct span in, char *text);
/* The most bytes that text_len characters of padded base64 decode to. */
#define BASE64_BYTES_MAX(text_len) ((text_len) / 4 * 3)
/* Decodes canonical padded base64, exactly as base64_encode writes it, without whitespace. out
 * must hold BASE64_BYTES_MAX(text.len) and may be text.ptr. MALFORMED otherwise. */
RC base64_decode(struct span text, uint8_t *out, size_t *out_len);
