/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>

struct ctl_rotate_options {
    bool status_only;
    bool abandon;
    const char *skip;
};
