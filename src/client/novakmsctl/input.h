/* SPDX-License-Identifier: Apache-2.0 */
/* A file or standard input, read whole. One thread. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Embedded. */
struct ctl_input {
    const char *name; /* For sentences. */
    uint8_t *bytes;
    size_t len;
    char path[PATH_MAX];
};

/* Reads file, which it borrows; NULL is standard input. purpose completes "too large for ...". False after a
 * complaint; ctl_input_close follows in any case. */
bool ctl_input_init(struct ctl_input *in, const char *file, const char *purpose, size_t bytes_max);
/* Wipes. Accepts a zeroed or closed one. */
void ctl_input_close(struct ctl_input *in);
