/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the approval of new code: their options, help and examples. */
#include "novakmsctl/commands/approve/approve_sync.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/common/shared_options.h"
#include "novakmsctl/trust/trust.h"

static const struct cli_option options[] = {
    { "withdraw", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(approve.withdraw), "",
      "Withdraw your approval of MEASUREMENT." },
    { "backup", "HASH", NULL, 0, cli_parse_text, CTL_FIELD(approve.backup), "0x and 64 hex digits",
      "Instead of approving code, let the backup with this hash be restored. Take HASH from a "
      "record made before the rotation, or from a custodian who took the backup, not from the "
      "requester." },
    { "final-generation", "HASH", NULL, 0, cli_parse_text, CTL_FIELD(approve.final_generation),
      "0x and 64 hex digits",
      "Instead of approving code, void the entries that follow this generation, on a strict "
      "cluster or in a full KMSGenerations. Take HASH from your record of the last real "
      "rotation." },
    { "void-through", "N", NULL, 0, cli_parse_u64, CTL_FIELD(approve.void_through),
      "a number from 1 to 128",
      "With --final-generation on a strict cluster: the last entry that is void." },
    { "sync", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(approve.syncs), "",
      "Use the key and the share that custodian sync remembers, and go on with custodian sync "
      "--wait." },
};

static const struct ctl_option_use approve_options[] = {
    CTL_CUSTODIAN_USES,
    { .name = "ttl", .help = "The approval expires after TIME. Default 1d, at most 30d." },
    { .name = "text", .help = "Accept only the cluster that this text of a share names." },
    { .name = "strict-rule" },
    { .name = "sync" },
    { .name = "withdraw" },
    { .name = "backup", .instead_of_repeating = "run it once for each backup" },
    { .name = "final-generation" },
    { .name = "void-through" },
    { .name = "yes" },
    { 0 },
};

static const char *check_approve(const struct ctl_options *o) {
    const struct ctl_approve_options *given = &o->approve;
    if (given->syncs && (o->operand_count == 0 || given->withdraw || given->backup != NULL ||
                         given->final_generation != NULL)) {
        return "--sync follows only the approval of a MEASUREMENT.";
    }
    if (o->strict.is_given && (o->operand_count == 0 || given->withdraw)) {
        return "--strict-rule goes only with the approval of a MEASUREMENT.";
    }
    if (given->void_through > (given->final_generation != NULL ? GENERATION_MAX : 0)) {
        return "--void-through needs --final-generation, and a number from 1 to 128.";
    }
    if (given->syncs && (ctl_trust_replaces_anchor(o) || o->where.server != NULL || o->json)) {
        return "--sync trusts only your anchor, and asks all nodes: leave out --measurement, "
               "--server, their "
               "variables, and --json.";
    }
    return NULL;
}

static const struct ctl_command commands[] = {
    {
        .name = "approve",
        .operands = "[MEASUREMENT]",
        .operand_max = 1,
        .roles = CTL_ROLE_CUSTODIAN,
        .help = "As a custodian, let new code have the master secret; or list the approvals.",
        .example = "approve \"$MEASUREMENT\" --identity age.key --text share-1.txt",
        .options = approve_options,
        .option_sets = CTL_CONNECTION_OPTIONS,
        .is_custodian = true,
        .check = check_approve,
        .ask = ctl_approve_and_sync,
    },
};

const struct ctl_group ctl_approve_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
};
