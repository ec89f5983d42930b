/* SPDX-License-Identifier: Apache-2.0 */
/* Fixed memory for one operation of nettle's curve code, which allocates through GMP.
 *
 * GMP's own allocator aborts the process when malloc fails, and does not wipe what it frees. While a
 * thread has a scratch open, GMP allocates from that scratch instead. Other users of GMP in the
 * process, such as the GnuTLS that a shared libcurl loads, keep their allocator. */
#pragma once

#include <stdalign.h>
#include <stddef.h>
#include <stdint.h>

/* The largest operation, a verification on P-384, needs about 3.7 KiB. No input can raise that. */
#define SCRATCH_BYTES 5120

struct scratch {
    size_t len;
    alignas(max_align_t) uint8_t bytes[SCRATCH_BYTES];
};

/* Directs the calling thread's GMP allocations to s, which must be a local variable of the function
 * that calls nettle. A thread has at most one scratch open. Cannot fail. */
void scratch_init(struct scratch *s);
/* Wipes s, and the stack below the caller, where nettle and GMP keep temporary values. All numbers
 * and points that were allocated from s become invalid, and need no other release. */
void scratch_close(struct scratch *s);
