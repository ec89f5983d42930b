/* SPDX-License-Identifier: Apache-2.0 */
/* What a fuzz target defines. libFuzzer, or replay.c, calls it with each input. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
/* Optional. replay.c calls it after the last input, and fails if it returns false. It prints what the corpus lacks. */
__attribute__((weak)) bool fuzz_corpus_is_complete(void);

/* libFuzzer's mutator, which a replay lacks, and a target's optional replacement. Both return the new size. */
__attribute__((weak)) size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t size_max);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed);

/* Declares wrap_NAME, which other files then call in place of NAME, and real_NAME, which is the original. It must
 * start a line, where CMakeLists.txt finds it for the linker. */
#define FUZZ_WRAP(name)                                    \
    __typeof__(name) wrap_##name __asm__("__wrap_" #name); \
    __typeof__(name) real_##name __asm__("__real_" #name)

/* Restarts the fixed sequence that replaces all randomness in a target with fixed_random.c. */
void fuzz_random_reset(uint64_t seed);
