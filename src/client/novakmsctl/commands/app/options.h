/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>

#include "base/wallet.h"

#define CTL_APP_CURRENT_COUNT_MAX 32
#define CTL_APP_LIST_COUNT_MAX 16

struct ctl_app_accounts {
    struct wallet at[CTL_APP_LIST_COUNT_MAX];
    size_t count;
};

struct ctl_app_delay {
    bool is_given;
    uint64_t span_s;
};

struct ctl_app_options {
    const char *path; /* NULL: the default. */
    bool is_new;
    const char *from;
    const char *like;
    const char
        *current[CTL_APP_CURRENT_COUNT_MAX]; /* Lists of NAME=VERSION. Unused ones are NULL. */
    const char *address;
    const char *public_key; /* A file. */
    bool is_per_user;
    bool is_strict;
    uint64_t reviewed_number;
    uint64_t losses_before_unix_ms;

    /* For AppRegistry. Unused places of a list are NULL. */
    struct wallet owner; /* Zero: not given. */
    struct ctl_app_accounts trusted;
    struct ctl_app_delay delay;
    const char *roles[CTL_APP_LIST_COUNT_MAX];
    bool is_any_host;
    const char *pcrs[CTL_APP_LIST_COUNT_MAX];
    const char *send_with;
};
