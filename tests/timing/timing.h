/* SPDX-License-Identifier: Apache-2.0 */
/* The cases of tests/timing/check. They mark secrets as undefined memory, so valgrind's memcheck follows
 * them through every instruction, and reports each branch and address that depends on one. One thread. */
#pragma once

#include "base/bytes.h"

struct timing_case {
    const char *name;
    void (*run)(void);
};

/* Ends with a row of NULLs. */
extern const struct timing_case timing_cases[];

/* Writes secret bytes, which are the same in every run. */
void timing_secret(void *out, size_t len);
/* Declares a result public. Aborts if no secret has reached it, because the case would check nothing. */
void timing_reveal(const void *result, size_t len);
/* Aborts on an error. Whether a call succeeds is public. */
void timing_ok(struct rc rc);
