/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for an application's secrets: their options, help and examples. */
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/commands/secrets/secret.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/shared_options.h"
#include "novakmsctl/trust/connect.h"

static bool parse_env_file(const char *text, void *field) {
    return ctl_append_text(text, field, CTL_ENV_FILE_COUNT_MAX);
}

static const struct cli_option options[] = {
    { "env-file", "FILE", NULL, 0, parse_env_file, CTL_FIELD(secrets.env_files),
      "a file, and be given at most 16 times",
      "Store every entry of a .env file (- is standard input), with one signature. Repeatable: a "
      "later file overrides an earlier one." },
    { "salt", "HEX", NULL, 0, cli_parse_text, CTL_FIELD(secrets.salt), "32 hex digits",
      "With --signature: the salt that --show-text printed." },
};

static enum ctl_exit run_secret(const struct ctl_options *o) {
    return ctl_run_as_owner(o, o->command->call, true);
}

static enum ctl_exit set_on_verified_node(const struct ctl_options *o, struct novakms *client) {
    return ctl_run_checked(o, client, ctl_secret_set);
}

static const struct ctl_option_use secret_set_options[] = {
    { .name = "file", .help = "Take the value from FILE (- is standard input)." },
    { .name = "env-file", .combines = true },
    { .name = "format", .help = "How a single value is read. Default raw." },
    { .name = "skip-attestation" },
    CTL_OWNER_FILE_USE,
    CTL_OWNER_USES,
    { .name = "salt" },
    CTL_LINE_USE,
    { 0 },
};

static const struct ctl_option_use secret_list_options[] = {
    CTL_OWNER_FILE_USE,
    CTL_OWNER_USES,
    CTL_LINE_USE,
    { 0 },
};

static const struct ctl_option_use secret_delete_options[] = {
    CTL_OWNER_FILE_USE,
    CTL_OWNER_USES,
    CTL_LINE_USE,
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "secret set",
        .operands = "[NAME [VALUE | -]]",
        .operand_max = 2,
        .roles = CTL_ROLE_OWNER,
        .help = "As the owner, store VALUE, standard input (-), --file or --env-file.",
        .example = "secret set --env-file .env --app-id 7 --identity owner.key",
        .options = secret_set_options,
        .refuses_fork = true,
        .changes_app = true,
        .option_sets = CTL_CALLER_OPTIONS,
        .has_secret_operand = true,
        .run = run_secret,
        .call = set_on_verified_node,
        .needs_anchors = ctl_always,
    },
    {
        .name = "secret list",
        .operands = "",
        .roles = CTL_ROLE_OWNER,
        .help = "List the secrets, without their values.",
        .example = "secret list --app-id 7 --identity owner.key",
        .options = secret_list_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .warns_of_fork = true,
        .run = run_secret,
        .call = ctl_secret_list,
        .halt_s_max = CTL_HALT_S_SERVICE,
    },
    {
        .name = "secret delete",
        .operands = "NAME...",
        .operand_min = 1,
        .operand_max = CTL_OPERAND_COUNT_MAX,
        .roles = CTL_ROLE_OWNER,
        .help = "Delete secrets; a missing secret is not an error.",
        .example = "secret delete DATABASE_URL --app-id 7 --identity owner.key",
        .options = secret_delete_options,
        .changes_app = true,
        .option_sets = CTL_CALLER_OPTIONS,
        .warns_of_fork = true,
        .run = run_secret,
        .call = ctl_secret_delete,
    },
};

const struct ctl_group ctl_secrets_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
    .start = "secret ",
    .help = "Commands for an application's owner, who can store secrets but not read them.",
};
