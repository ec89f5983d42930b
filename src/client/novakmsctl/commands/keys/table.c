/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for named keys: their options, help and examples. */
#include "crypto/named_key_id.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/commands/keys/named_key_options.h"
#include "novakmsctl/common/run.h"
#include "novakmsctl/common/shared_options.h"
#include "novakmsctl/signing/authorize.h"

static const struct cli_option options[] = {
    { "input-format", "hex|base64|raw", NULL, 0, ctl_parse_format, CTL_FIELD(keys.input_format),
      "hex, base64 or raw", "How the input is read. Default raw." },
    { "type", "TYPE", NULL, 0, ctl_parse_key_type, CTL_FIELD(keys.key_type), NAMED_KEY_TYPE_NAMES,
      "The key's type: " NAMED_KEY_TYPE_NAMES "." },
    { "public", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(keys.is_public), "",
      "Let anybody read the key's public keys. This cannot be changed later." },
    { "expected-public-key", "HEX", NULL, 0, ctl_parse_public_key,
      CTL_FIELD(keys.expected_public_key), "a public key as public-key --format hex shows it",
      "Fail unless version 1 has this public key. For creating a key again after data loss." },
    { "version", "N", NULL, 0, ctl_parse_key_version, CTL_FIELD(keys.key_version),
      "a key's version, 1 or more", "The key's version. Default: the newest." },
    { "from-version", "N", NULL, 0, ctl_parse_key_version, CTL_FIELD(keys.from_version),
      "a key's version, 1 or more", "Rotate only if N is the newest version. Makes retries safe." },
    { "confirm-reuse", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(keys.confirm_reuse), "",
      "Rotate although the version may have been another key before a loss of data." },
    { "associated-data", "TEXT", NULL, 0, ctl_parse_any_text, CTL_FIELD(keys.associated_data),
      "a text", "Bind the ciphertext to TEXT. Decryption needs the same bytes." },
    { "associated-data-file", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(keys.associated_data_file),
      "a file", "Take the associated data from FILE." },
    { "digest", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(keys.is_digest), "",
      "For p256: the input is a SHA-256 digest, not the message." },
    { "der", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(keys.der), "",
      "For p256 and secp256k1: encode the signature in DER, as OpenSSL and X.509 expect." },
    { "schnorr", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(keys.is_schnorr), "",
      "For secp256k1: use BIP 340 with the untweaked key, as Nostr does." },
    { "taproot", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(keys.is_taproot), "",
      "For secp256k1: use BIP 340 with the key of a Taproot output." },
    { "script-root", "HEX", NULL, 0, ctl_parse_script_root, CTL_FIELD(keys.script_root),
      "32 bytes in hex", "The Merkle root of the Taproot output's scripts. Default: it has none." },
    { "network", "NETWORK", NULL, 0, ctl_parse_network, CTL_FIELD(keys.network),
      "mainnet, testnet, signet or regtest",
      "The Taproot address's network: mainnet (the default), testnet, signet or regtest." },
    { "bare", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(keys.is_bare), "",
      "Write only the 32 bytes of the HMAC. Needs --version." },
    { "listing", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(keys.is_listing), "",
      "Write a listing for app init --from." },
    { "name", "NAME", NULL, 0, cli_parse_text, CTL_FIELD(keys.name), "a key's name",
      "The key that the statement must be about." },
};

#define PUBLIC_KEY_FORMATS "hex|base64|raw|pem|jwk|address"
#define AFTER_LOSS                                                                                 \
    "After a loss of data, NAME@GENERATION selects the key that a version had in that generation " \
    "of the master secret. NAME#CONTEXT is a child key of NAME, such as one user's key."

static enum ctl_exit run_as_app_or_owner(const struct ctl_options *o) {
    const bool is_owner = o->app_id != 0 || ctl_has_signing_option(o);
    return is_owner ? ctl_run_call(o, ctl_owner_key, CTL_IDENTITY_SIGNS)
                    : ctl_run_call(o, o->command->call, CTL_IDENTITY_CALLS);
}

/* A published key is read anonymously, because a node refuses the connection of an unregistered wallet. */
static enum ctl_exit run_public_key(const struct ctl_options *o) {
    return ctl_run_call(o, ctl_public_key,
                        o->app_id != 0 ? CTL_IDENTITY_SIGNS : CTL_IDENTITY_CALLS);
}

static const struct ctl_option_use key_create_options[] = {
    { .name = "type", .choices = "xaes-256-gcm secp256k1 ed25519 p256 age hmac-sha256" },
    { .name = "public" },
    { .name = "expected-public-key" },
    { .name = "generation", .help = "The generation of the master secret. Default: the newest." },
    CTL_OWNER_USES,
    { 0 },
};

static const struct ctl_option_use key_rotate_options[] = {
    { .name = "from-version" },
    { .name = "generation", .help = "The generation of the master secret. Default: the newest." },
    { .name = "confirm-reuse" },
    { 0 },
};

static const struct ctl_option_use key_disable_options[] = {
    { .name = "version", .help = "The newest version to disable." },
    CTL_OWNER_USES,
    { 0 },
};

static const struct ctl_option_use key_enable_options[] = {
    { .name = "version", .help = "The oldest version to enable." },
    CTL_OWNER_USES,
    { 0 },
};

static const struct ctl_option_use key_show_options[] = {
    CTL_OWNER_USES,
    { 0 },
};

static const struct ctl_option_use key_list_options[] = {
    { .name = "listing" },
    CTL_OWNER_USES,
    { 0 },
};

#define PAIR_VERSION_HELP "The key's version. Default: the newest. Required for a child key."

static const struct ctl_option_use public_key_options[] = {
    { .name = "version", .help = PAIR_VERSION_HELP },
    { .name = "format",
      .help = "How the public key is written. Default pem, or hex for an x-only key.",
      .operand = PUBLIC_KEY_FORMATS },
    { .name = "schnorr", .help = "For secp256k1: show the untweaked x-only key, as Nostr uses." },
    { .name = "taproot",
      .help = "For secp256k1: show the x-only key or address of a Taproot output." },
    { .name = "script-root" },
    { .name = "network", .choices = "mainnet testnet signet regtest" },
    { .name = "app-id",
      .help = "Read a key that this application has published. Needs no identity." },
    { 0 },
};

static const struct ctl_option_use verify_statement_options[] = {
    { .name = "signer" },
    { .name = "app-id", .help = "The application that the statement must be about." },
    { .name = "name" },
    { .name = "format",
      .help = "How the public key is written. Default pem.",
      .operand = PUBLIC_KEY_FORMATS },
    { 0 },
};

static const struct ctl_option_use sign_options[] = {
    { .name = "file" },
    { .name = "input-format" },
    { .name = "out" },
    { .name = "format", .help = "How the signature is written. Default hex." },
    { .name = "version", .help = PAIR_VERSION_HELP },
    { .name = "digest" },
    { .name = "der" },
    { .name = "schnorr" },
    { .name = "taproot" },
    { .name = "script-root" },
    { 0 },
};

static const struct ctl_option_use mac_options[] = {
    { .name = "file" },
    { .name = "input-format" },
    { .name = "out" },
    { .name = "format", .help = "How the MAC is written. Default hex." },
    { .name = "version" },
    { .name = "bare" },
    { 0 },
};

static const struct ctl_option_use verify_mac_options[] = {
    { .name = "file" },
    { .name = "input-format" },
    { .name = "version", .help = "Accept only this version. Required for a bare MAC." },
    { 0 },
};

static const struct ctl_option_use encrypt_options[] = {
    { .name = "file" },
    { .name = "input-format" },
    { .name = "out" },
    { .name = "format", .help = "How the ciphertext is written. Default base64." },
    { .name = "associated-data" },
    { .name = "associated-data-file" },
    { 0 },
};

static const struct ctl_option_use decrypt_options[] = {
    { .name = "file" },
    { .name = "input-format",
      .help = "How the ciphertext is read. By default its format is detected." },
    { .name = "out" },
    { .name = "format", .help = "How the plaintext is written. Default raw." },
    { .name = "version",
      .help = "For an age key: try only this version, instead of the 8 newest enabled ones." },
    { .name = "associated-data", .help = "The associated data that encrypt was given." },
    { .name = "associated-data-file" },
    { 0 },
};

static const struct ctl_option_use rewrap_options[] = {
    { .name = "file" },
    { .name = "input-format",
      .help = "How the ciphertext is read. By default its format is detected." },
    { .name = "out" },
    { .name = "format", .help = "How the new ciphertext is written. Default: the input's format." },
    { .name = "associated-data", .help = "The associated data that encrypt was given." },
    { .name = "associated-data-file" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "key create",
        .id = CTL_KEY_CREATE,
        .operands = "NAME --type TYPE",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Create a named key, which never leaves the node. Succeeds if it exists.",
        .example = "key create cards --type xaes-256-gcm",
        .options = key_create_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .call = ctl_key_create,
        .run = run_as_app_or_owner,
    },
    {
        .name = "key rotate",
        .id = CTL_KEY_ROTATE,
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Add a version to a named key.",
        .example = "key rotate cards --from-version 1",
        .options = key_rotate_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .call = ctl_key_rotate,
        .identity = CTL_IDENTITY_CALLS,
    },
    {
        .name = "key disable",
        .id = CTL_KEY_DISABLE,
        .operands = "NAME --version N",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Disable version N and all older ones. Only the owner can undo this.",
        .details = CTL_DISABLE_NOTE,
        .example = "key disable cards --version 1",
        .options = key_disable_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .call = ctl_key_disable,
        .run = run_as_app_or_owner,
        .halt_s_max = CTL_HALT_S_SERVICE,
    },
    {
        .name = "key enable",
        .id = CTL_KEY_ENABLE,
        .operands = "NAME --version N",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OWNER,
        .help = "As the owner, enable version N and all newer ones again.",
        .example = "key enable cards --version 1 --app-id 7 --identity owner.key",
        .options = key_enable_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .call = ctl_owner_key,
        .identity = CTL_IDENTITY_SIGNS,
    },
    {
        .name = "key show",
        .id = CTL_KEY_SHOW,
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Show a named key's type and versions.",
        .example = "key show cards",
        .options = key_show_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .call = ctl_key_show,
        .run = run_as_app_or_owner,
        .halt_s_max = CTL_HALT_S_SERVICE,
    },
    {
        .name = "key list",
        .id = CTL_KEY_LIST,
        .operands = "",
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "List the named keys, one per line.",
        .example = "key list --json",
        .options = key_list_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .call = ctl_key_list,
        .run = run_as_app_or_owner,
        .halt_s_max = CTL_HALT_S_SERVICE,
    },
    {
        .name = "public-key",
        .id = CTL_PUBLIC_KEY,
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Show a public key; with --json, the cluster's signed statement.",
        .example = "public-key wallet --format address",
        .options = public_key_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .shows_public_key = true,
        .details = AFTER_LOSS,
        .run = run_public_key,
    },
    {
        .name = "verify-statement",
        .id = CTL_VERIFY_STATEMENT,
        .operands = "(FILE | -)",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Verify a statement offline, and show its public key.",
        .example = "verify-statement statement.json --signer \"$SIGNER\" --app-id 7 --name wallet",
        .options = verify_statement_options,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .shows_public_key = true,
        .run = ctl_verify_statement,
    },
    {
        .name = "sign",
        .id = CTL_SIGN,
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Sign standard input; for secp256k1 it is a digest of 32 bytes.",
        .example = "sign tokens --file message.txt",
        .options = sign_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .details = AFTER_LOSS,
        .call = ctl_sign,
        .identity = CTL_IDENTITY_CALLS,
    },
    {
        .name = "encrypt",
        .id = CTL_ENCRYPT,
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Encrypt standard input with a named key.",
        .example = "encrypt cards --associated-data users/ada --file card.txt --out card.enc",
        .options = encrypt_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .converts_input = true,
        .call = ctl_encrypt,
        .identity = CTL_IDENTITY_CALLS,
    },
    {
        .name = "decrypt",
        .id = CTL_DECRYPT,
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Decrypt a ciphertext or an age file from standard input.",
        .example = "decrypt cards --associated-data users/ada --file card.enc",
        .options = decrypt_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .converts_input = true,
        .details = AFTER_LOSS,
        .call = ctl_decrypt,
        .identity = CTL_IDENTITY_CALLS,
    },
    {
        .name = "rewrap",
        .id = CTL_REWRAP,
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Re-encrypt a ciphertext from standard input with the newest version.",
        .example = "rewrap cards --associated-data users/ada --file card.enc --out card.enc",
        .options = rewrap_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .details = AFTER_LOSS,
        .call = ctl_rewrap,
        .identity = CTL_IDENTITY_CALLS,
    },
    {
        .name = "mac",
        .id = CTL_MAC,
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Compute the MAC of standard input with an hmac-sha256 key.",
        .example = "mac webhooks --file body.json",
        .options = mac_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .details = AFTER_LOSS,
        .call = ctl_mac,
        .identity = CTL_IDENTITY_CALLS,
    },
    {
        .name = "verify-mac",
        .id = CTL_VERIFY_MAC,
        .operands = "NAME MAC",
        .operand_min = 2,
        .operand_max = 2,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Verify a MAC of standard input. Fails unless it is valid.",
        .example = "verify-mac webhooks \"$MAC\" --file body.json",
        .options = verify_mac_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = ctl_check_key_options,
        .is_about_named_key = true,
        .details = AFTER_LOSS,
        .call = ctl_verify_mac,
        .identity = CTL_IDENTITY_CALLS,
    },
};

const struct ctl_group ctl_keys_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
    .start = "key ",
    .help = "Commands for named keys, which are used inside the node and never leave it.",
};
