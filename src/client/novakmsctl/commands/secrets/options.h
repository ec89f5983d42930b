/* SPDX-License-Identifier: Apache-2.0 */
/* The values of the options that this folder's table.c defines. */
#pragma once

#define CTL_ENV_FILE_COUNT_MAX 16

struct ctl_secrets_options {
    const char *env_files[CTL_ENV_FILE_COUNT_MAX]; /* Unused ones are NULL. */
    const char *salt;
};
