/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>

struct ctl_custodian_options {
    bool waits;
};
