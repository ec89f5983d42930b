/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* How a private key is written. */
enum exit_form {
    EXIT_FORM_DEFAULT,
    EXIT_FORM_HEX,
    EXIT_FORM_KEYSTORE,
    EXIT_FORM_WIF,
    EXIT_FORM_SOLANA,
    EXIT_FORM_BASE58,
    EXIT_FORM_PEM,
    EXIT_FORM_AGE,
};

struct ctl_exit_options {
    const char *backup_file;
    uint8_t backup_hash[32]; /* Zero: not given. */
    bool allows_missing;
    enum exit_form form;
    const char *password_file;
    const char *users;
    bool is_aws;
    const char *encryption_context;
};
