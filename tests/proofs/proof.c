/* SPDX-License-Identifier: Apache-2.0 */
/* Arbitrary input, and the stubs that every proof has: error messages are not formatted. */
#include "proof.h"

#include <stdlib.h>

#include "base/status.h"

void panic(const char *file, int line, const char *expr) {
    CLAIM("no ASSERT fails", false);
    abort();
}

void status_set(struct status *status, enum status_code code, const char *format, ...) {
    status->code = code;
}

enum status_code status_of_err(enum err err) {
    return STATUS_UNKNOWN;
}

struct span proof_input(size_t len_max) {
    const size_t len = nondet_u64();
    ASSUME(len <= len_max);
    return (struct span){ malloc(len), len };
}

struct span proof_short_input(size_t len_max) {
    const size_t len = nondet_u64();
    ASSUME(len <= len_max);
    const uint8_t *object = malloc(len_max);
    return (struct span){ object + (len_max - len), len };
}

bool proof_is_within(struct span part, struct span all) {
    return part.len == 0 ||
           (IS_SAME_OBJECT(part.ptr, all.ptr) && part.ptr >= all.ptr && part.len <= all.len &&
            (size_t)(part.ptr - all.ptr) <= all.len - part.len);
}

bool proof_has_advanced(struct reader r, struct span all) {
    return r.len < all.len && r.ptr == all.ptr + (all.len - r.len);
}

bool proof_is_unread(struct reader r, struct span all) {
    return r.ptr == all.ptr && r.len == all.len;
}
