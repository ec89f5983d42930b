/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for the recovery of the master secret: their options, help and examples. */
#include "base/text.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/commands/recovery/first_share.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/commands/recovery/share_file.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/shared_options.h"

static bool parse_chain_rpc(const char *text, void *field) {
    return ctl_append_text(text, field, CTL_CHAIN_RPC_COUNT);
}

static bool parse_confirmed(const char *text, void *field) {
    struct writer hash = { field, 0, GENERATION_HASH_BYTES };
    const char *why = NULL;
    return text_read_hex(text_setting(text), &hash, &why).err == E_OK &&
           hash.len == GENERATION_HASH_BYTES;
}

static const struct cli_option options[] = {
    { "chain-rpc", "URL", NULL, 0, parse_chain_rpc, CTL_FIELD(recovery.chain_rpc),
      "a URL, and be given twice",
      "A JSON-RPC server of the chain, or a list. Give it twice, with different hosts; both must "
      "agree." },
    { "without-text", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(recovery.without_text), "",
      "The text is lost: trust --registry and --kms-app-id, which cannot be checked then." },
    { "switch-branch", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(recovery.switches_branch), "",
      "Move a node to the share's generation, although that does not descend from the node's." },
    { "confirm-generation", "HASH", NULL, 0, parse_confirmed, CTL_FIELD(recovery.confirmed_hash),
      "0x and 64 hex digits",
      "Declare the generation with this hash genuine. With approval on, a node that uses it "
      "gets a share of another branch only with this option." },
    { "trust-unproved-secret", "HASH", NULL, 0, parse_confirmed, CTL_FIELD(recovery.unproved_hash),
      "0x and 64 hex digits",
      "Dangerous: if the origin file is lost, save a share of the master secret with this hash, "
      "although the operator may have chosen that secret." },
};

static const struct ctl_option_use recovery_fetch_options[] = {
    CTL_CUSTODIAN_USES,
    { .name = "out", .help = "The directory for the share and its text.", .operand = "DIR" },
    CTL_FIRST_SHARE_USES,
    { .name = "strict-rule" },
    { 0 },
};

static const struct ctl_option_use recovery_check_options[] = {
    CTL_CUSTODIAN_USES,
    { .name = "strict-rule" },
    { 0 },
};

static const char *check_folder_options(const struct ctl_options *o) {
    char path[PATH_MAX];
    if (!ctl_share_is_folder(ctl_path(o->operands[0], path))) {
        return "recovery check needs a directory: name the folder that recovery fetch has written "
               "to.";
    }
    return o->where.rpc_url != NULL ? NULL
                                    : "recovery check reads the chain: give --cluster FILE, or "
                                      "--rpc-url, --registry and --kms-app-id.";
}

static const struct ctl_option_use recovery_give_options[] = {
    CTL_CUSTODIAN_USES,
    { .name = "chain-rpc", .combines = true },
    { .name = "text",
      .help = "The share's text, which names its cluster. Default: share-N.txt beside SHARE." },
    { .name = "without-text" },
    { .name = "strict-rule" },
    { .name = "switch-branch" },
    { .name = "confirm-generation" },
    { .name = "skip-attestation",
      .help = "Accept a node whose attestation document is missing or fails. --yes does not imply "
              "this." },
    { .name = "yes" },
    { 0 },
};

static const struct ctl_option_use recovery_resume_options[] = {
    { .name = "identity", .help = "Sign with this key file. The variable is ignored." },
    CTL_SIGNING_USES,
    { .name = "yes" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "recovery status",
        .operands = "",
        .roles = CTL_ROLE_OPERATOR | CTL_ROLE_CUSTODIAN,
        .help = "Show the custodians and the progress of a recovery.",
        .example = "recovery status --json",
        .option_sets = CTL_CONNECTION_OPTIONS,
        .ask = ctl_recovery_status,
        .halt_s_max = CTL_HALT_S_ANY,
    },
    {
        .name = "recovery fetch",
        .operands = "",
        .roles = CTL_ROLE_CUSTODIAN,
        .help = "Fetch a custodian's share of the master secret, encrypted to their key.",
        .example = "recovery fetch --identity age.key --out shares",
        .options = recovery_fetch_options,
        .check = ctl_first_share_check_options,
        .option_sets = CTL_CONNECTION_OPTIONS,
        .is_custodian = true,
        .ask = ctl_recovery_fetch,
    },
    {
        .name = "recovery check",
        .operands = "DIR",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_CUSTODIAN,
        .help = "Check that a custodian's folder and key can recover today's cluster.",
        .details = "The exit status is 0 only if every check was made and has passed.",
        .example = "recovery check shares --identity age.key --cluster kms.cluster",
        .options = recovery_check_options,
        .option_sets = CTL_CONNECTION_OPTIONS,
        .check = check_folder_options,
        .is_custodian = true,
        .ask = ctl_recovery_check,
    },
    {
        .name = "recovery give",
        .operands = "SHARE",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_CUSTODIAN,
        .help = "Submit a share to a cluster that has lost the master secret.",
        .details =
            "SHARE is your folder, from which the command chooses, or the file of one share.",
        .example = "recovery give shares --identity age.key --chain-rpc \"$RPC1\" --chain-rpc "
                   "\"$RPC2\"",
        .options = recovery_give_options,
        .option_sets = CTL_CLUSTER_OPTIONS | CTL_ATTESTATION_OPTIONS,
        .is_custodian = true,
        .finds_nodes = true,
        .ask = ctl_recovery_give,
    },
    {
        .name = "recovery resume",
        .operands = "",
        .roles = CTL_ROLE_OPERATOR,
        .help = "After a recovery without a backup: serve data again, accepting the loss.",
        .example = "recovery resume --request resume.request",
        .options = recovery_resume_options,
        .option_sets = CTL_CONNECTION_OPTIONS,
        .ask = ctl_recovery_resume,
    },
};

const struct ctl_group ctl_recovery_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
    .start = "recovery ",
    .help = "Commands for custodians, whose shares together recover a lost master secret.",
};
