/* SPDX-License-Identifier: Apache-2.0 */
/* The commands of the offline exit: their options, help and examples. */
#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/commands/exit/exit.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/common/shared_options.h"

static bool parse_hash(const char *text, void *field) {
    return hex_decode(text_setting(text), field, BACKUP_HASH_BYTES).err == E_OK &&
           !span_is_zero((struct span){ field, BACKUP_HASH_BYTES });
}

static bool parse_form(const char *text, void *field) {
    static const char *const names[] = {
        "hex", "keystore", "wif", "solana", "base58", "pem", "age"
    };
    const size_t count = sizeof(names) / sizeof(names[0]);
    const size_t i = ctl_name_index(text, names, count);
    *(enum exit_form *)field = i < count ? (enum exit_form)(EXIT_FORM_HEX + i) : EXIT_FORM_DEFAULT;
    return i < count;
}

static const struct cli_option options[] = {
    { "backup-file", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(exit.backup_file), "a file",
      "Add the application's key records, secrets and values from this backup." },
    { "backup-hash", "HEX", NULL, 0, parse_hash, CTL_FIELD(exit.backup_hash),
      "the 64 hex digits that backup has printed", "That backup's hash, from your own records." },
    { "allow-missing", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(exit.allows_missing), "",
      "Make the kit although it lacks a generation." },
    { "form", "FORM", NULL, 0, parse_form, CTL_FIELD(exit.form),
      "hex, keystore, wif, solana, base58, pem or age",
      "How a private key is written: hex (the default), keystore or wif (secp256k1), solana or "
      "base58 (ed25519), pem (both, and p256), or age." },
    { "password-file", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(exit.password_file), "a file",
      "The password for --form keystore (- is standard input)." },
    { "users", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(exit.users), "a file",
      "Write a JSON line for the user id on each line of FILE (- is standard input)." },
    { "aws", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(exit.is_aws), "",
      "NAME, or each line of --users, is a KeyId of the agent's AWS KMS port." },
    { "encryption-context", "JSON", NULL, 0, cli_parse_text, CTL_FIELD(exit.encryption_context),
      "a JSON object", "The EncryptionContext of an AWS blob." },
};

static const char *check_kit(const struct ctl_options *o) {
    if (o->operand_count % 2 != 0) {
        return "exit kit needs two operands for each custodian: their shares, and then their key.";
    }
    if (o->app_id == 0 || o->recipient == NULL) {
        return "exit kit needs --app-id N and --recipient age1..., both from the custodians' own "
               "records.";
    }
    if (!record_has_internal(o->app_id)) {
        return "this --app-id is reserved: its kit would open records of the cluster or of another "
               "app.";
    }
    if ((o->exit.backup_file == NULL) !=
        span_is_zero((struct span){ o->exit.backup_hash, BACKUP_HASH_BYTES })) {
        return "--backup-file and --backup-hash need each other. Take the hash from the "
               "custodians' own records.";
    }
    return o->out == NULL || ctl_is_standard_output(o->out) ? "exit kit needs --out FILE." : NULL;
}

static const char *check_selection(const struct ctl_options *o) {
    if (o->keys.user != NULL &&
        (o->keys.user[0] == '\0' || o->exit.users != NULL || o->exit.is_aws)) {
        return "--user must not be empty, and excludes --users and --aws.";
    }
    if (!o->keys.is_taproot && (o->keys.script_root.len > 0 ||
                                (o->keys.network.name != NULL && o->exit.form != EXIT_FORM_WIF))) {
        return "--script-root needs --taproot, and --network needs --taproot or --form wif.";
    }
    return NULL;
}

static const char *check_open(const struct ctl_options *o) {
    if (!o->names_identity) {
        return "exit open needs the owner's age identity: --identity FILE.";
    }
    if (o->app.path == NULL && (o->signer == NULL || o->app_id == 0)) {
        return "exit open needs --app FILE, or else --app-id N and --signer 0x..., to check that "
               "the kit is genuine.";
    }
    if ((o->exit.form == EXIT_FORM_KEYSTORE) != (o->exit.password_file != NULL)) {
        return "--form keystore and --password-file need each other.";
    }
    if ((o->keys.associated_data != NULL) + (o->keys.associated_data_file != NULL) +
            (o->exit.encryption_context != NULL) >
        1) {
        return "give only one of --associated-data, --associated-data-file and "
               "--encryption-context.";
    }
    if (o->json && o->exit.users != NULL && o->out == NULL) {
        return "--users writes JSON lines, so --json needs --out FILE.";
    }
    return check_selection(o);
}

#define ONCE .instead_of_repeating = "run it once for each"

static const struct ctl_option_use kit_options[] = {
    { .name = "app-id", .help = "The application, from your own records.", ONCE },
    { .name = "recipient", .help = "Its owner's age recipient, from your own records.", ONCE },
    { .name = "out", .help = "The kit: a new file." },
    { .name = "backup-file", ONCE },
    { .name = "backup-hash" },
    { .name = "app", .help = "Check that the shares yield this application file's generations." },
    { .name = "allow-missing" },
    { 0 },
};

static const struct ctl_option_use open_options[] = {
    { .name = "identity", .help = "The file with the owner's age identity." },
    { .name = "app",
      .help = "The deployed application file, whose signer must have signed the kit." },
    { .name = "app-id", .help = "Without --app: the application." },
    { .name = "signer",
      .help = "Without --app: a statement signer, from a source that you trust." },
    { .name = "out",
      .help = "A new file (mode 0600), or /dev/stdout. Required for a secret result." },
    { .name = "form", .choices = "hex keystore wif solana base58 pem age" },
    { .name = "password-file" },
    { .name = "user", .instead_of_repeating = "use --users FILE" },
    { .name = "users", ONCE },
    { .name = "aws" },
    { .name = "version", .help = "The key's version. Default: the file's current one.", ONCE },
    { .name = "type", .choices = "xaes-256-gcm secp256k1 ed25519 p256 age hmac-sha256" },
    { .name = "generation",
      .help = "The generation, if neither the file nor the backup decides it." },
    { .name = "taproot", .help = "For secp256k1: show the address of a Taproot output." },
    { .name = "script-root" },
    { .name = "network", .choices = "mainnet testnet signet regtest" },
    { .name = "context" },
    { .name = "length" },
    { .name = "kdf", .help = "The key derivation function. Default: the file's." },
    { .name = "file" },
    { .name = "input-format",
      .help = "How the input is read. Default raw; a ciphertext's format is detected." },
    { .name = "associated-data", .help = "The associated data that encrypt was given." },
    { .name = "associated-data-file" },
    { .name = "encryption-context" },
    { .name = "bare", .help = "Write only the 32 bytes of the HMAC." },
    { .name = "format", .help = "How bytes are written. Default raw, or hex for derive and mac." },
    { .name = "key-format", .help = "How KEY, PATH and --context are read. Default raw." },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "exit kit",
        .operands = "SHARES KEY...",
        .operand_min = 2,
        .operand_max = CTL_OPERAND_COUNT_MAX,
        .roles = CTL_ROLE_CUSTODIAN,
        .help = "Offline, encrypt one application's keys and data to its owner.",
        .details = "For each custodian, name a folder of shares or one share, and then their age "
                   "identity. This machine sees the master secret, so use the command only when "
                   "the cluster ends, and read docs/operators/exit.md first.",
        .example =
            "exit kit a/shares a/key b/shares b/key --app-id 7 --recipient age1... --out kit",
        .options = kit_options,
        .check = check_kit,
        .run = exit_make,
        .is_custodian = true,
    },
    {
        .name = "exit open",
        .operands = "KIT [ITEM [NAME]]",
        .operand_min = 1,
        .operand_max = 4,
        .roles = CTL_ROLE_OWNER,
        .help = "Offline, list a kit, or take a key or data from it.",
        .details =
            "The items are list (the default), address NAME, key NAME, wallet [KEY], derive PATH, "
            "decrypt [NAME], mac NAME, verify-mac NAME MAC, secret NAME, value KEY and data.",
        .example = "exit open kit key treasury --identity key.txt --app novakms.app --out key.hex",
        .options = open_options,
        .check = check_open,
        .run = exit_open,
        .is_about_named_key = true,
    },
};

const struct ctl_group ctl_exit_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
    .start = "exit ",
    .help = "Commands that give an owner their keys without the operator, the chain or a node.",
};
