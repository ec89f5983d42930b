/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdint.h>

/* A certificate may be valid for a day, and is backdated by a few minutes. */
#define CTL_LIFETIME_MS_MAX (23ull * 3600 * 1000)

struct ctl_identity_options {
    uint64_t lifetime_ms; /* 0: not given. */
};
