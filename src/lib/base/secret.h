/* SPDX-License-Identifier: Apache-2.0 */
/* Memory for secrets: locked into RAM, excluded from core dumps, and wiped when freed. Any
 * thread, but each secret has one owner. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct secret {
    uint8_t *ptr; /* NULL when closed. */
    size_t len;
};

/* Allocates len zeroed bytes on dedicated pages. malloc would let secrets share a page, and
 * memory locks do not nest. NOMEM if the pages cannot be locked: a key never lives in unlocked
 * memory. */
RC secret_init(struct secret *s, size_t len);
/* Wipes, unlocks and frees. Accepts a zeroed or closed secret. */
void secret_close(struct secret *s);
/* Zeroes memory in a way that the compiler cannot optimize away. Use it for copies on the stack. */
void secret_wipe(void *ptr, size_t len);
/* Compares in constant time for a given len. */
bool secret_equal(const uint8_t *a, const uint8_t *b, size_t len);

/* Disables core dumps and tracing by the same user, and locks all of the process's memory. Call
 * it once at startup, before any key is read.
 *
 * Locking only the pages of struct secret is not enough: copies of keys pass through the heaps
 * and stacks of libraries, in TLS records, mbedTLS's computations and queued responses. Pages
 * are locked when first touched, so this costs no extra memory. However, the kernel counts all
 * mapped memory against RLIMIT_MEMLOCK (8 MiB for each thread's stack), and a finite limit would
 * make a later malloc fail. The limit must therefore be unlimited, or the process must have
 * CAP_IPC_LOCK.
 *
 * NOMEM if memory cannot be locked; the caller decides whether that is fatal. IO. */
RC secret_harden_process(void);
