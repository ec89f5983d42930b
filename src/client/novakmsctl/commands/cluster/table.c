/* SPDX-License-Identifier: Apache-2.0 */
/* The command for the cluster file: its options, help and example. */
#include "base/text.h"
#include "novakmsctl/commands/cluster/init.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/common/shared_options.h"

static bool parse_address(const char *text, void *field) {
    return text_read_wallet(text_setting(text), field).err == E_OK && !wallet_is_zero(field);
}

static const struct cli_option options[] = {
    { "kms-registry", "0x...", NULL, 0, parse_address, CTL_FIELD(contracts.kms_registry),
      "a contract's address: 0x and 40 hex digits",
      "The address of KMSRegistry. Default: the one that KMSGenerations names." },
    { "kms-generations", "0x...", NULL, 0, parse_address, CTL_FIELD(contracts.kms_generations),
      "a contract's address: 0x and 40 hex digits",
      "The address of KMSGenerations. Without it, the master secret cannot be rotated." },
    { "chain-sources", "URL,URL,URL", NULL, 0, cli_parse_text, CTL_FIELD(contracts.chain_sources),
      "a list of URLs",
      "Three to five providers' HTTPS RPC servers, whose majority the nodes trust instead of "
      "Helios. Without a contract's address, FILE must exist, and only the sources change." },
    { "chain-ca", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(contracts.chain_ca), "a file",
      "The sources' root certificates, in PEM. Default: those written earlier, or else the "
      "release's list of seven large public CAs." },
};

static const struct ctl_option_use init_options[] = {
    { .name = "rpc-url",
      .help = "The JSON-RPC server to read and to name in the file, or a comma-separated list." },
    { .name = "kms-generations" },
    { .name = "kms-registry" },
    { .name = "chain-sources" },
    { .name = "chain-ca" },
    { .name = "chain-id", .help = "Fail unless the server has this chain." },
    { .name = "registry",
      .help = "The AppRegistry, from which its other contracts follow. With one of their "
              "addresses: fail unless KMSRegistry names this registry.",
      .operand = "0x..." },
    { .name = "kms-app-id", .help = "Fail unless KMSRegistry names this app." },
    { .name = "administrator" },
    { .name = "timeout" },
    { 0 },
};

static const char *check_init(const struct ctl_options *o) {
    if (o->contracts.chain_ca != NULL && o->contracts.chain_sources == NULL) {
        return "--chain-ca needs --chain-sources.";
    }
    const bool names_chain = o->where.registry != NULL && o->where.rpc_url != NULL;
    if (ctl_names_contract(&o->contracts) ? o->where.rpc_url == NULL
                                          : o->contracts.chain_sources == NULL) {
        if (names_chain) {
            return "for an AppRegistry, cluster init needs --chain-sources A,B,C. On the platform, "
                   "it needs --kms-generations 0x... or --kms-registry 0x...";
        }
        return "cluster init needs --rpc-url URL, and --kms-generations 0x... or --kms-registry "
               "0x... For an AppRegistry, it needs --rpc-url, --registry and --chain-sources.";
    }
    return text_is(text_path(o->operands[0]), "-") ? "cluster init needs a file's name, not -."
                                                   : NULL;
}

static const struct ctl_command commands[] = {
    {
        .name = "cluster init",
        .operands = "FILE",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OPERATOR,
        .help = "Read the chain, write the file for --cluster, and put the trust roots into "
                "a configuration folder, or a fork's ./Dockerfile.",
        .example = "cluster init kms.cluster --rpc-url \"$RPC\" --kms-generations \"$CONTRACT\"",
        .options = init_options,
        .check = check_init,
        .run = ctl_cluster_init,
    },
};

const struct ctl_group ctl_cluster_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
    .start = "cluster ",
    .help = "The cluster file, which replaces the options that name a cluster.",
};
