/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a whole file or standard input into memory. One thread. */
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Embed it in its owner. */
struct ctl_input {
    const char *name; /* For error messages. */
    uint8_t *bytes;
    size_t len;
    char path[PATH_MAX];
};

/* Reads file (borrowed), or standard input if it is NULL or "-". purpose completes the message "too large
 * for ...". Returns false after printing an error. Call ctl_input_close in either case. */
bool ctl_input_init(struct ctl_input *in, const char *file, const char *purpose, size_t bytes_max);
/* Like ctl_input_init. If is_encoded, the input is hex or base64 of up to bytes_max bytes, and may be longer. */
bool ctl_input_init_encoded(struct ctl_input *in, const char *file, const char *purpose,
                            size_t bytes_max, bool is_encoded);
/* Wipes and frees the bytes. Accepts a zeroed or closed input. */
void ctl_input_close(struct ctl_input *in);

/* Asks a question on the terminal of standard input, and returns true if the user types yes. Otherwise it
 * prints an error that begins with `refusal`, such as "nothing was restored". */
bool ctl_input_confirm(const char *question, const char *refusal);
