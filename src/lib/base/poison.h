/* SPDX-License-Identifier: Apache-2.0 */
/* Tells AddressSanitizer which parts of a heap block are not in use. Without this, it cannot see an overflow that
 * stays inside an arena or a reused buffer. In other builds these macros compile to nothing.
 *
 * ASan reports any access to `len` bytes at `ptr` between POISON and UNPOISON. It may miss the last 7 bytes of a range
 * that is followed by bytes in use. Only the block's owner thread may call them. A poisoned block can be freed. */
#pragma once

#if defined(__SANITIZE_ADDRESS__) /* gcc */
#define POISON_IS_ON 1
#elif defined(__has_feature) /* clang */
#if __has_feature(address_sanitizer)
#define POISON_IS_ON 1
#endif
#endif

#ifdef POISON_IS_ON
#include <sanitizer/asan_interface.h>
#define POISON(ptr, len) __asan_poison_memory_region(ptr, len)
#define UNPOISON(ptr, len) __asan_unpoison_memory_region(ptr, len)
#else
#define POISON(ptr, len) ((void)0)
#define UNPOISON(ptr, len) ((void)0)
#endif
