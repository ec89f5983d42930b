/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct ctl_approve_options {
    bool withdraw;
    bool syncs;
    const char *backup;           /* The hash to accept, as typed. */
    const char *final_generation; /* Likewise. */
    uint64_t void_through;        /* 0: not given. */
};
