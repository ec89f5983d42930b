/* SPDX-License-Identifier: Apache-2.0 */
/* AES key expansion without table lookups. See aes_schedule.h. */
#include "crypto/aes_schedule.h"

#include <stdbool.h>

#ifdef __x86_64__
#include <wmmintrin.h>

_Static_assert(sizeof(struct aes128_ctx) == 11 * sizeof(__m128i), "only the round keys");
_Static_assert(sizeof(struct aes256_ctx) == 15 * sizeof(__m128i), "only the round keys");

/* The key's blocks are the first round keys. Each step computes the four words of one more. */
__attribute__((target("aes"))) static void expand(__m128i_u *rounds, size_t round_count,
                                                  const __m128i_u *key, size_t block_count) {
    static const uint8_t constants[] = { 1, 2, 4, 8, 0x10, 0x20, 0x40, 0x80, 0x1b, 0x36 };
    const uint8_t *constant = constants;
    for (size_t i = 0; i < block_count; i++) {
        rounds[i] = key[i];
    }
    for (size_t i = block_count; i < round_count; i++) {
        /* Word 2 is SubWord of the preceding word, and word 3 is RotWord of that. */
        const __m128i substituted = _mm_aeskeygenassist_si128(rounds[i - 1], 0);
        const bool is_rotated = block_count == 1 || i % 2 == 0;
        __m128i words = rounds[i - block_count];
        words ^= _mm_slli_si128(words, 4); /* Each word takes in all words before it. */
        words ^= _mm_slli_si128(words, 8);
        if (is_rotated) {
            rounds[i] = words ^ _mm_shuffle_epi32(substituted, 0xff) ^ _mm_set1_epi32(*constant++);
        } else {
            rounds[i] = words ^ _mm_shuffle_epi32(substituted, 0xaa);
        }
    }
}
#endif

void aes_schedule_128(struct aes128_ctx *out, const uint8_t key[static AES128_KEY_SIZE]) {
#ifdef __x86_64__
    if (__builtin_cpu_supports("aes")) {
        expand((__m128i_u *)out, sizeof(*out) / AES_BLOCK_SIZE, (const __m128i_u *)key, 1);
        return;
    }
#endif
    aes128_set_encrypt_key(out, key);
}

void aes_schedule_256(struct aes256_ctx *out, const uint8_t key[static AES256_KEY_SIZE]) {
#ifdef __x86_64__
    if (__builtin_cpu_supports("aes")) {
        expand((__m128i_u *)out, sizeof(*out) / AES_BLOCK_SIZE, (const __m128i_u *)key, 2);
        return;
    }
#endif
    aes256_set_encrypt_key(out, key);
}
