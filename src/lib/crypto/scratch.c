/* SPDX-License-Identifier: Apache-2.0 */
/* GMP's allocation functions, replaced by a bump allocator. See scratch.h. */
#include "crypto/scratch.h"

#include <string.h>

#include <gmp.h>

#include "base/secret.h"

/* The libraries' frames take less than 2 KiB. The dynamic linker may save all registers below them. */
#define STACK_WIPE_BYTES 8192

static _Thread_local struct scratch *current;

/* The functions that GMP had before. Written once, before main. */
static struct {
    void *(*allocate)(size_t bytes);
    void *(*resize)(void *ptr, size_t old_bytes, size_t bytes);
    void (*release)(void *ptr, size_t bytes);
} previous;

static void *allocate_cb(size_t bytes) {
    if (current == NULL) {
        return previous.allocate(bytes);
    }
    ASSERT(bytes <= sizeof(current->bytes) - current->len);
    void *ptr = current->bytes + current->len;
    current->len += (bytes + sizeof(mp_limb_t) - 1) / sizeof(mp_limb_t) * sizeof(mp_limb_t);
    return ptr;
}

static void *resize_cb(void *ptr, size_t old_bytes, size_t bytes) {
    if (current == NULL) {
        return previous.resize(ptr, old_bytes, bytes);
    }
    return memcpy(allocate_cb(bytes), ptr, old_bytes < bytes ? old_bytes : bytes);
}

static void release_cb(void *ptr, size_t bytes) {
    if (current == NULL) {
        previous.release(ptr, bytes);
    }
}

/* GMP keeps these functions in plain global variables, so they are set before any thread exists. */
__attribute__((constructor)) static void install(void) {
    mp_get_memory_functions(&previous.allocate, &previous.resize, &previous.release);
    mp_set_memory_functions(allocate_cb, resize_cb, release_cb);
}

/* This function's frame occupies the addresses that the libraries' frames had. */
__attribute__((noinline)) static void wipe_stack(void) {
    UNFILLED uint8_t frames[STACK_WIPE_BYTES];
    secret_wipe(frames, sizeof(frames));
}

void scratch_init(struct scratch *s) {
    ASSERT(current == NULL);
    s->len = 0;
    current = s;
}

void scratch_close(struct scratch *s) {
    current = NULL;
    secret_wipe(s->bytes, s->len);
    wipe_stack();
}
