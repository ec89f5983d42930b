/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct ctl_backup_options {
    bool check;
    bool hash;
    bool unproven;
    unsigned scope; /* As in struct permission; 0: not given. */
    bool salvage;
    uint64_t nonce;
};
