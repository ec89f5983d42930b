/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for backups and permissions: their options, help and examples. */
#include "base/text.h"
#include "formats/permission.h"
#include "novakmsctl/commands/backup/backup.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/shared_options.h"
#include "novakmsctl/signing/authorize.h"

static bool parse_scope(const char *text, void *field) {
    return permission_scope_read(text_setting(text), field).err == E_OK;
}

static const struct cli_option options[] = {
    { "check", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(backup.check), "",
      "Take no backup; have a node verify FILE." },
    { "hash", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(backup.hash), "",
      "Take no backup; print the hash of FILE. Needs no key and no node." },
    { "unproven", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(backup.unproven), "",
      "For a last or stranded node: write FILE.unproven, which may lack acknowledged writes." },
    { "scope", "SCOPE,...", NULL, 0, parse_scope, CTL_FIELD(backup.scope),
      "some of secrets, keys and audit, or some of audit and rotation",
      "What the wallet may do: secrets, keys or audit for --app-id; audit or rotation for the "
      "cluster. Without it, the wallet may take backups." },
    { "salvage", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(backup.salvage), "",
      "Restore the intact chunks of a damaged backup." },
    { "nonce", "N", NULL, 0, cli_parse_u64, CTL_FIELD(backup.nonce),
      "a number from 1 to 18446744073709551615", "Make a new text to sign for the same restore." },
};

static const struct ctl_option_use backup_options[] = {
    { .name = "permission" },
    { .name = "check" },
    { .name = "hash" },
    { .name = "salvage",
      .help = "With --hash: the hash that restore --salvage has for a damaged FILE." },
    { .name = "unproven" },
    CTL_SIGNING_USES,
    { .name = "until" },
    CTL_LINE_USE,
    { 0 },
};

static const struct ctl_option_use restore_options[] = {
    { .name = "app-id",
      .help = "Restore only this application's keys, in a cluster that serves data." },
    { .name = "app",
      .help = "Likewise, for this file's application, on a node that proves its signer." },
    { .name = "prefix" },
    { .name = "key-format", .help = "How KEY and --prefix are read. Default raw." },
    { .name = "salvage" },
    { .name = "yes" },
    { .name = "nonce" },
    CTL_SIGNING_USES,
    { .name = "until" },
    CTL_LINE_USE,
    { 0 },
};

static const struct ctl_option_use permit_options[] = {
    { .name = "scope", .choices = "secrets keys secrets,keys audit rotation" },
    { .name = "app-id",
      .help = "Sign as this application's owner, and make WALLET a delegate for it." },
    { .name = "app", .help = "Likewise, for this file's application." },
    CTL_PIN_USE,
    { .name = "ttl",
      .help = "The permission expires after TIME. Default 90d, which is the maximum." },
    { .name = "out" },
    CTL_SIGNING_USES,
    { .name = "until" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "backup",
        .operands = "FILE",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OPERATOR,
        .help = "Write an encrypted backup of the cluster's data to FILE (- is standard output).",
        .example = "backup kms.backup --identity backup.key --permission backup.permission",
        .options = backup_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_until,
        .warns_of_fork = true,
        .run = ctl_backup_run,
        .call = ctl_backup,
        .identity = CTL_IDENTITY_SIGNS,
        .halt_s_max = CTL_HALT_S_SERVICE,
    },
    {
        .name = "restore",
        .operands = "FILE [KEY]...",
        .operand_min = 1,
        .operand_max = CTL_OPERAND_COUNT_MAX,
        .roles = CTL_ROLE_OWNER | CTL_ROLE_OPERATOR,
        .help =
            "Restore one or more FILEs after a recovery, or some or all KEYs of one application.",
        .example = "restore kms.backup --app-id 7 --prefix config/ --identity owner.key",
        .options = restore_options,
        .refuses_fork = true,
        .changes_app = true,
        .option_sets = CTL_CALLER_OPTIONS,
        .call = ctl_restore,
        .run = ctl_run_for_app_or_cluster,
        .needs_anchors = ctl_always,
    },
    {
        .name = "permit",
        .operands = "WALLET",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OWNER | CTL_ROLE_OPERATOR,
        .help = "Let a wallet take backups, or act for an owner, for 90 days at most.",
        .example = "permit \"$WALLET\" --ttl 30d --identity owner.key --out backup.permission",
        .options = permit_options,
        .changes_app = true,
        .option_sets = CTL_CALLER_OPTIONS,
        .call = ctl_permit,
        .run = ctl_run_for_app_or_cluster,
    },
};

const struct ctl_group ctl_backup_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
};
