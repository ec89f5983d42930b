/* SPDX-License-Identifier: Apache-2.0 */
/* novakmsctl's tables of commands and options. An option has a mask of the commands that accept it. Only
 * options.c reads the rows. */
#pragma once

#include "novakmsctl/common/options.h"

#define BIT_OF(command) (UINT64_C(1) << (command))
#define BIT(command) BIT_OF(CTL_##command)
#define KEYED (BIT(PUT) | BIT(GET) | BIT(DELETE) | BIT(LIST) | BIT(BATCH))
#define BACKUPS (BIT(BACKUP) | BIT(RESTORE) | BIT(PERMIT))
#define KEY_ADMIN \
    (BIT(KEY_CREATE) | BIT(KEY_ROTATE) | BIT(KEY_DISABLE) | BIT(KEY_SHOW) | BIT(KEY_LIST))
#define CIPHERS (BIT(ENCRYPT) | BIT(DECRYPT) | BIT(REWRAP))
#define KEY_USE (BIT(SIGN) | CIPHERS)
#define SECRETS (BIT(SECRET_SET) | BIT(SECRET_LIST) | BIT(SECRET_DELETE))
/* The commands that an application's owner can sign. */
#define AS_OWNER ((KEY_ADMIN & ~BIT(KEY_ROTATE)) | BIT(KEY_ENABLE) | SECRETS)
#define NAMED (KEY_ADMIN | BIT(KEY_ENABLE) | KEY_USE | BIT(PUBLIC_KEY))
#define VERSIONED (BIT(KEY_DISABLE) | BIT(KEY_ENABLE) | BIT(PUBLIC_KEY) | BIT(SIGN) | BIT(DECRYPT))
#define REMOTE                                                                               \
    (BIT(DERIVE) | KEYED | NAMED | BIT(WHOAMI) | BIT(APP_USAGE) | BIT(STATUS) | BIT(NODES) | \
     BIT(CERTIFICATE) | BACKUPS | BIT(AUDIT) | SECRETS)
/* recovery give has its own rules for finding and verifying nodes. */
#define ASKING                                                                  \
    (REMOTE | BIT(VERIFY) | BIT(ROTATE) | BIT(APPROVE) | BIT(RECOVERY_STATUS) | \
     BIT(RECOVERY_FETCH) | BIT(RECOVERY_RESUME))
#define GIVING (ASKING | BIT(RECOVERY_GIVE))
#define OFFLINE (BIT(IDENTITY) | BIT(VERIFY_STATEMENT))
#define EVERY (GIVING | OFFLINE | BIT(ANCHOR))
/* The commands whose --identity is a custodian's key. */
#define OWNED (BIT(APPROVE) | BIT(RECOVERY_FETCH) | BIT(RECOVERY_GIVE))

_Static_assert(CTL_COMMAND_COUNT <= 64, "a mask has one bit per command");

/* The first word of several commands. */
struct ctl_group {
    const char *start; /* The word and a space. */
    const char *verbs;
    const char *help;
};

struct ctl_command_row {
    const char *name;
    const char *operands;
    unsigned operand_min;
    unsigned operand_max;
    const char *help;
};

extern const struct ctl_group ctl_groups[];
extern const size_t ctl_group_count;
extern const struct ctl_command_row ctl_commands[CTL_COMMAND_COUNT];
extern const struct cli_option ctl_option_rows[];
extern const size_t ctl_option_count;
