/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdint.h>

struct ctl_verify_options {
    const char *document;
    uint64_t at_unix_ms; /* 0: not given. */
    const char *save;
    const char *image;
};
