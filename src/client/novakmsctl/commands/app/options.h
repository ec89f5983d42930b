/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>

#define CTL_APP_CURRENT_COUNT_MAX 32

struct ctl_app_options {
    const char *path; /* NULL: the default. */
    bool is_new;
    const char *from;
    const char *like;
    const char
        *current[CTL_APP_CURRENT_COUNT_MAX]; /* Lists of NAME=VERSION. Unused ones are NULL. */
    bool is_per_user;
    bool is_strict;
};
