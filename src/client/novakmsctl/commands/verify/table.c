/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for attestation: their options, help and examples. */
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/commands/verify/verify.h"
#include "novakmsctl/common/shared_options.h"
#include "novakmsctl/trust/verify_input.h"

static const struct cli_option options[] = {
    { "document", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(verify.document), "a file",
      "Check this stored document offline: CBOR, hex or base64; - is standard input." },
    { "at", "TIME", NULL, 0, ctl_time_parse, CTL_FIELD(verify.at_unix_ms),
      "a time of RFC 3339, such as 2026-01-15T10:30:00Z or 2026-01-15T11:30:00+01:00",
      "With --document: the time at which its certificates must be valid. Default now." },
    { "save", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(verify.save), "a file",
      "Write the node's attestation document to FILE, even if it is not verified." },
    { "image", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(verify.image), "a file",
      "Show how to check an enclave image file with tools/release/verify-image, and exit with 2." },
};

static const struct ctl_option_use verify_options[] = {
    { .name = "document" }, { .name = "at" }, { .name = "save" }, { .name = "image" }, { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "verify",
        .operands = "[URL]",
        .operand_max = 1,
        .roles = CTL_ROLE_OWNER | CTL_ROLE_OPERATOR | CTL_ROLE_CUSTODIAN,
        .help = "Verify the enclave and the code of one node, of all, or of a stored document.",
        .example = "verify https://384.example.cloud/ --measurement \"$MEASUREMENT\"",
        .options = verify_options,
        .option_sets = CTL_CONNECTION_OPTIONS,
        .finds_nodes = true,
        .details = "To verify a signature made by sign, give the output of public-key to a tool "
                   "such as OpenSSL.",
        .ask = ctl_verify,
    },
};

const struct ctl_group ctl_verify_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
};
