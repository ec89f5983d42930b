/* SPDX-License-Identifier: Apache-2.0 */
/* The options that novakmsctl and novakms-agent share: where the nodes are, which nodes to trust,
 * and the client's identity. One thread. */
#pragma once

#include "libnovakms/connection/screen.h"
#include "libnovakms/novakms.h"
#include "options/option.h"

/* The first member of a program's options (cli_line.out). */
struct cli_where {
    const char *server;
    const char *server_wallet;
    const char *registry; /* A file, or with rpc_url an address. */
    const char *rpc_url;
    uint64_t kms_app_id; /* 0: not given. */
    const char *identity;
    const char *dev_dir;
    uint64_t chain_id;            /* 0: not given. */
    uint32_t timeout_ms;          /* --dev-dir does not supply this field and the following ones. */
    const char *measurements;     /* A valid list for novakms_require_measurements, or NULL. */
    const char *attestation_root; /* NULL: AWS's. */
};

#define CLI_WHERE(name) offsetof(struct cli_where, name)

/* Rows for a program's option table. `nodes` is the cli_option.commands mask of commands that call
 * a node; `chain` also includes those that only read the chain. */
/* clang-format off */
#define CLI_WHERE_OPTIONS(nodes, chain) \
    { "server", "URL|HOST:PORT", "NOVAKMS_SERVER", (nodes), cli_parse_text, CLI_WHERE(server), \
      "a URL or HOST:PORT", \
      "The node, or a comma-separated list. Default: the nodes in --registry." }, \
    { "server-wallet", "0x...", "NOVAKMS_SERVER_WALLET", (nodes), cli_parse_text, CLI_WHERE(server_wallet), \
      "0x and 40 hex digits", "Trust nodes with these comma-separated wallets, besides any in a registry." }, \
    { "rpc-url", "URL", "NOVAKMS_RPC_URL", (nodes), cli_parse_text, CLI_WHERE(rpc_url), "a URL", \
      "Read the registry on chain, through this JSON-RPC server, or a comma-separated list." }, \
    { "registry", "0x...|FILE", "NOVAKMS_REGISTRY", (chain), cli_parse_text, CLI_WHERE(registry), \
      "an address or a file", \
      "Trust the nodes in this registry: NovaAppRegistry's address, or a file." }, \
    { "kms-app-id", "N", "NOVAKMS_KMS_APP_ID", (chain), cli_parse_u64, CLI_WHERE(kms_app_id), \
      "a number from 1 to 18446744073709551615", \
      "The app whose instances on chain are the nodes." }, \
    { "dev-dir", "DIR", "NOVAKMS_DEV_DIR", (nodes), cli_parse_text, CLI_WHERE(dev_dir), "a directory", \
      "Use the node, registry, identity and chain of the `nova-kms --dev` in DIR." }, \
    { "chain-id", "N", "NOVAKMS_CHAIN_ID", (chain), cli_parse_u64, CLI_WHERE(chain_id), \
      "a number from 1 to 18446744073709551615", \
      "The chain of the registry. Default 84532 (Base Sepolia)." }, \
    { "timeout", "TIME", "NOVAKMS_TIMEOUT", (chain), cli_parse_timeout, CLI_WHERE(timeout_ms), \
      "a time such as 500ms, 10s or 2m, at most 5m", "Timeout for a call. Default 10s." }
/* root_variable is NULL in a program whose environment an enclave's host may control. */
#define CLI_ATTESTATION_OPTIONS(commands, root_variable) \
    { "measurement", "0x...", "NOVAKMS_MEASUREMENT", (commands), cli_parse_measurements, \
      CLI_WHERE(measurements), "given once, with " CLIENT_MEASUREMENTS_RULE, \
      "Accept only nodes that prove this code measurement (or one of a comma-separated list)." }, \
    { "attestation-root", "HEX", (root_variable), (commands), cli_parse_root, \
      CLI_WHERE(attestation_root), CLIENT_ROOT_RULE, \
      "For tests: trust the root certificate with this SHA-256 instead of AWS's." }
#define CLI_IDENTITY_OPTION(commands, help) \
    { "identity", "FILE", "NOVAKMS_IDENTITY", (commands), cli_parse_text, CLI_WHERE(identity), \
      "a file", (help) }
/* clang-format on */

/* Parsers for cli_option.parse. Each validates the text, and stores it in a const char *. */
bool cli_parse_measurements(const char *text, void *field);
bool cli_parse_root(const char *text, void *field);

/* After parsing the command line: reads the environment variables that it does not override.
 * Ignores that of --identity unless takes_identity. Errors: INVALID. */
RC cli_read_environment(const struct cli_line *line, bool takes_identity, struct status *why);
/* Checks that the options suffice to find and verify a node. Errors: INVALID, with a message that
 * names the missing option. */
RC cli_where_check(const struct cli_where *o, struct status *why);
/* Returns the client configuration for o. It borrows o's strings. Call cli_where_apply after opening. */
struct novakms_cfg cli_where_cfg(const struct cli_where *o);
/* Applies --measurement, if it was given, to a client that was just opened. */
void cli_where_apply(const struct cli_where *o, struct novakms *client);
