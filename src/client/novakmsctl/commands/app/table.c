/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for an application file and for AppRegistry: their options, help and examples. */
#include "base/clock.h"
#include "base/text.h"
#include "crypto/named_key_id.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/commands/app/document.h"
#include "novakmsctl/commands/app/key_file.h"
#include "novakmsctl/commands/audit/audit.h"
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/common/shared_options.h"
#include "registry/deployment.h"

static bool parse_current(const char *text, void *field) {
    return ctl_append_text(text, field, CTL_APP_CURRENT_COUNT_MAX);
}

static bool parse_list(const char *text, void *field) {
    return ctl_append_text(text, field, CTL_APP_LIST_COUNT_MAX);
}

static bool parse_account(const char *text, void *field) {
    return text_read_wallet(text_setting(text), field).err == E_OK && !wallet_is_zero(field);
}

static bool parse_accounts(const char *text, void *field) {
    struct ctl_app_accounts *list = field;
    return list->count < CTL_APP_LIST_COUNT_MAX && parse_account(text, &list->at[list->count++]);
}

static bool parse_delay(const char *text, void *field) {
    struct ctl_app_delay *delay = field;
    delay->is_given = true;
    return ctl_parse_delay(text, &delay->span_s);
}

/* An age, which has no dash, or a future time would accept losses that nobody has seen. */
static bool parse_past_time(const char *text, void *field) {
    const uint64_t skew_ms = 60000; /* The nodes' clocks date a loss. */
    return strchr(text, '-') != NULL && ctl_parse_audit_time(text, field) &&
           *(const uint64_t *)field <= clock_unix_ms() + skew_ms;
}

static const struct cli_option options[] = {
    { "app", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(app.path), "a file",
      "The application file. Default " CTL_APP_DEFAULT_PATH "." },
    { "new", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(app.is_new), "",
      "The application has never used the cluster, not even to derive a key." },
    { "like", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(app.like), "a file",
      "Declare the keys of another deployment's application file, such as that of staging." },
    { "from", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(app.from), "a file",
      "Keep the existing keys in this listing, from key list --listing or novakms-agent "
      "--list-keys." },
    { "current", "NAME=VERSION", NULL, 0, parse_current, CTL_FIELD(app.current),
      "NAME=VERSION or a comma-separated list, and be given at most 32 times",
      "With --from: the version of a key that the application uses. Repeatable." },
    { "per-user", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(app.is_per_user), "",
      "Give each user their own key, and refuse calls that name no user." },
    { "address", "ADDRESS", NULL, 0, cli_parse_text, CTL_FIELD(app.address), "an address",
      "The key's Ethereum or Solana address, from your own records." },
    { "public-key", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(app.public_key), "a file",
      "In place of --address: a file with the public key, in PEM or hex." },
    { "strict", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(app.is_strict), "",
      "Also fail while a key has a version of a retired generation, except for a wallet's former "
      "versions. Use it after a leak. On AppRegistry, also fail for a loss of data." },
    { "reviewed", "GRANT", NULL, 0, cli_parse_u64, CTL_FIELD(app.reviewed_number),
      "a grant's number", "Accept the removed grants up to this number, as after a rollback." },
    { "losses-before", "TIME", NULL, 0, parse_past_time, CTL_FIELD(app.losses_before_unix_ms),
      "a past date or RFC 3339 time",
      "Accept the cluster's losses of data before TIME, and fail for later ones." },
    { "owner", "0x...", NULL, 0, parse_account, CTL_FIELD(app.owner),
      "0x and 40 hex digits, not all zero", "Your account or Safe, which owns the application." },
    { "trust-owner", "0x...", NULL, 0, parse_accounts, CTL_FIELD(app.trusted),
      "0x and 40 hex digits, and be given at most 16 times",
      "Accept that the code of this former owner's grants has the keys for ever. Repeatable." },
    { "delay", "TIME", NULL, 0, parse_delay, CTL_FIELD(app.delay), CTL_DELAY_RULE,
      "How long each grant waits, also the first, so that others can review it. Default 0." },
    { "role", "ARN", NULL, 0, parse_list, CTL_FIELD(app.roles),
      "an IAM role's ARN, and be given at most 16 times",
      "Attest on plain Nitro, on parent instances with this IAM role. Repeatable." },
    { "any-host", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(app.is_any_host), "",
      "In place of --role: accept every host, so whoever has the image can run it." },
    { "pcr", "N=HEX", NULL, 0, parse_list, CTL_FIELD(app.pcrs),
      "N=HEX, and be given at most 16 times",
      "A PCR from 16 to 31 that the enclave locks. Repeatable; name all of them." },
    { "send-with", "PROGRAM", NULL, 0, cli_parse_text, CTL_FIELD(app.send_with), "a program",
      "Send the transaction with a program that takes the address and the data, such as 'cast send "
      "--ledger --rpc-url URL', and wait for it." },
};

/* On AppRegistry an application's owner does not trust the operator, who writes the cluster file. Its RPC server could
 * hide a grant, a former owner or a rotation, feign a delay or a removal, or report another application's id as the
 * owner's. So every command that reads the chain has this check, except for the operator's own. A file that disguises
 * the addresses passes here, but is then not recognized as AppRegistry (trust/recognize.h). */
static const char *check_server(const struct ctl_options *o) {
    const struct ctl_cluster_file *file = o->cluster.file;
    return o->cluster.names_rpc_url &&
                   deployment_is_paired(&file->app_registry, &file->kms_registry)
               ? "the cluster file's RPC server is the operator's choice, and could lie about "
                 "your application. Name a provider that you trust, with --rpc-url URL or "
                 "NOVAKMS_RPC_URL."
               : NULL;
}

static const char *check_hosts(const struct ctl_options *o) {
    return o->app.is_any_host && o->app.roles[0] != NULL
               ? "--role and --any-host exclude each other."
               : check_server(o);
}

static const char *check_sender(const struct ctl_options *o) {
    return o->app.send_with != NULL && o->safe_file != NULL
               ? "--send-with and --safe-file exclude each other."
               : NULL;
}

static const char *check_sending(const struct ctl_options *o) {
    return check_sender(o) != NULL ? check_sender(o) : check_hosts(o);
}

static const char *check_create(const struct ctl_options *o) {
    return wallet_is_zero(&o->app.owner)
               ? "app create needs --owner 0x..., the account or Safe that sends the transaction."
               : check_sending(o);
}

static const char *check_binding(const struct ctl_options *o) {
    return check_hosts(o) != NULL ? check_hosts(o) : ctl_check_origin_options(o);
}

static const char *check_init(const struct ctl_options *o) {
    if (check_binding(o) != NULL) {
        return check_binding(o);
    }
    const bool is_new = o->app.is_new || o->app.like != NULL;
    if (is_new == (o->app.from != NULL)) {
        return "app init needs either --new or --like FILE, for an application without keys, or "
               "--from FILE with the output of `novakmsctl key list --listing`.";
    }
    if (is_new) {
        const bool is_adopting = o->generation.is_given || o->app.current[0] != NULL ||
                                 (o->kv.has_kdf && o->kv.kdf == NOVAKMS_KDF_NOVA_V1);
        return is_adopting
                   ? "--generation, --current, and nova-v1 in --kdf or NOVAKMS_KDF describe "
                     "an existing application, which needs --from."
                   : NULL;
    }
    if (o->cluster.file == NULL || o->app_id == 0) {
        return "--from needs --cluster FILE and --app-id N.";
    }
    if (!o->kv.has_kdf || !o->generation.is_given) {
        return "--from needs --kdf and --generation: what the existing program's derive calls use, "
               "so that its derived keys stay the same. Calls that name neither use --kdf nova-v1 "
               "--generation 0, unless their client or agent sets a default.";
    }
    return NULL;
}

static const char *check_name(const struct ctl_options *o) {
    return named_key_is_name(span_str(o->operands[0]))
               ? NULL
               : "a key's name must have " NAMED_KEY_NAME_RULE ".";
}

static bool is_input(const char *path) {
    return path != NULL && span_equal(text_path(path), SPAN_LIT("-"));
}

static const char *check_import(const struct ctl_options *o) {
    if (!named_key_is_imported(span_str(o->operands[0]))) {
        return "an imported key's name starts with .import/, as in .import/treasury.";
    }
    if (o->file == NULL) {
        return "app key import needs --file FILE with the private key (- is standard input).";
    }
    if (ctl_is_private_key(text_setting(o->file))) {
        return "--file takes a path, not the key itself. Remove the key from the shell's history.";
    }
    if ((o->app.address == NULL) == (o->app.public_key == NULL)) {
        return "app key import needs either --address ADDRESS or --public-key FILE, to check that "
               "it has read the right key.";
    }
    if (is_input(o->file) + is_input(o->exit.password_file) + is_input(o->app.public_key) > 1) {
        return "only one of --file, --password-file and --public-key can be standard input.";
    }
    return check_name(o) != NULL ? check_name(o) : check_server(o);
}

static const char *check_add(const struct ctl_options *o) {
    if (o->keys.key_type == NOVAKMS_KEY_TYPE_UNSPECIFIED) {
        return "app key add needs --type " NAMED_KEY_TYPE_NAMES ".";
    }
    if (o->keys.is_public && named_key_public_len((enum named_key_type)o->keys.key_type) == 0) {
        return "a key of this type has no public key; leave out --public.";
    }
    return check_name(o);
}

static const char *check_retire(const struct ctl_options *o) {
    return o->keys.key_version == 0
               ? "app key retire needs --version N, the newest version to retire."
               : check_name(o);
}

static const char *check_sync(const struct ctl_options *o) {
    return o->app.like == NULL ? "app key sync needs --like FILE, the other deployment's file."
                               : NULL;
}

/* clang-format off */
#define BINDING_USES \
    { .name = "app" }, { .name = "app-id", .help = "The application's id in the registry." }, \
    { .name = "signer", .help = "The cluster's newest signer, from a source that you trust. As " \
                                "GENERATION=0x... it needs no node." }, \
    { .name = "origin" }, { .name = "origin-measurement" }, { .name = "administrator" }, \
    { .name = "role", .combines = true }, { .name = "any-host" }, \
    { .name = "nodes", .operand = "vsock:PORT,...", \
      .help = "With --role: the parent's ports, one for each node. Default 8001 to 8003." }, \
    { .name = "owner" }, { .name = "trust-owner", .combines = true }
#define TARGET_USES \
    { .name = "app" }, \
    { .name = "app-id", .help = "The application's id, in place of an application file." }
#define CHAIN_USE \
    { .name = "rpc-url", .help = "An RPC server that you trust, or a list of them. Only app " \
                                 "serve and app suspend default to the cluster file's." }
#define SENDING_USES { .name = "send-with" }, { .name = "safe-file" }, CHAIN_USE
/* clang-format on */

static const struct ctl_option_use init_options[] = {
    { .name = "new" },
    BINDING_USES,
    { .name = "like" },
    { .name = "from" },
    { .name = "kdf", .help = "With --from: the function that the program's derive calls use." },
    { .name = "generation", .help = "With --from: the generation that its derive calls use." },
    { .name = "current", .combines = true },
    { 0 },
};

static const struct ctl_option_use pin_options[] = { BINDING_USES, { 0 } };
static const struct ctl_option_use sync_options[] = { { .name = "like" },
                                                      { .name = "app" },
                                                      { 0 } };
static const struct ctl_option_use file_options[] = { { .name = "app" }, { 0 } };

static const struct ctl_option_use check_options[] = {
    { .name = "app" },
    { .name = "strict" },
    { .name = "reviewed" },
    { .name = "losses-before" },
    { .name = "delay",
      .help =
          "Fail if the delay of new grants is, or will be, shorter. Default: the present delay." },
    { .name = "owner",
      .help = "On AppRegistry: the expected owner. Default: the one that app pin has noted." },
    { .name = "trust-owner", .combines = true },
    { .name = "role",
      .combines = true,
      .help = "Accept grants for this role, besides the file's hosts. Repeatable." },
    { .name = "like", .help = "Also fail if the file lacks a key or version of this file." },
    { .name = "permission" },
    CTL_SIGNING_USES,
    { .name = "issued" },
    { 0 },
};

static const struct ctl_option_use create_options[] = {
    { .name = "owner" },
    { .name = "delay" },
    SENDING_USES,
    { 0 },
};

static const struct ctl_option_use allow_options[] = {
    { .name = "role",
      .combines = true,
      .help = "Allow it only on hosts with this IAM role. Repeatable. Default: the file's hosts." },
    { .name = "any-host" },
    { .name = "pcr", .combines = true },
    { .name = "trust-owner", .combines = true },
    TARGET_USES,
    SENDING_USES,
    { 0 },
};

static const struct ctl_option_use grants_options[] = {
    TARGET_USES,
    CHAIN_USE,
    { .name = "role",
      .combines = true,
      .help = "Show this role in place of its hash. Repeatable. Default: the file's hosts." },
    { 0 },
};

static const struct ctl_option_use revoke_options[] = {
    TARGET_USES,
    SENDING_USES,
    { .name = "yes", .help = "With --send-with: remove the last grant in effect without asking." },
    { 0 },
};

static const struct ctl_option_use transfer_options[] = {
    { .name = "trust-owner", .combines = true },
    TARGET_USES,
    SENDING_USES,
    { 0 },
};

static const struct ctl_option_use delay_options[] = { TARGET_USES, SENDING_USES, { 0 } };
static const struct ctl_option_use serve_options[] = { SENDING_USES, { 0 } };

static const struct ctl_option_use add_options[] = {
    { .name = "type", .choices = "xaes-256-gcm secp256k1 ed25519 p256 age hmac-sha256" },
    { .name = "per-user" },
    { .name = "public" },
    { .name = "app" },
    { 0 },
};

static const struct ctl_option_use import_options[] = {
    { .name = "file",
      .help =
          "The private key: hex, PEM, an Ethereum keystore or a Solana key (- is standard input).",
      .instead_of_repeating = "run it once for each key" },
    { .name = "address", .instead_of_repeating = "run it once for each key" },
    { .name = "public-key" },
    { .name = "password-file", .help = "A keystore's password. Default: ask on the terminal." },
    { .name = "signer",
      .help = "If the command asks for it: the newest real signer, from the custodians." },
    { .name = "app" },
    { 0 },
};

static const struct ctl_option_use activate_options[] = {
    { .name = "version" },
    { .name = "app" },
    { 0 },
};

static const struct ctl_option_use retire_options[] = {
    { .name = "version", .help = "The newest version to retire." },
    { .name = "app" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "app init",
        .operands = "(--new | --like FILE | --from FILE)",
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Create an application file, which names the application's cluster and keys.",
        .details = "Without a cluster, the file is for development until app pin binds it.",
        .example =
            "app init --new --cluster kms.cluster --app-id 1001 --measurement \"$MEASUREMENT\"",
        .options = init_options,
        .option_sets = CTL_CONNECTION_OPTIONS,
        .check = check_init,
        .run = ctl_app_init,
    },
    {
        .name = "app pin",
        .operands = "",
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Bind the file to a cluster, or pin that cluster's newest signer.",
        .example = "app pin --cluster kms.cluster --app-id 1001 --measurement \"$MEASUREMENT\"",
        .options = pin_options,
        .option_sets = CTL_CONNECTION_OPTIONS,
        .check = check_binding,
        .run = ctl_app_pin,
    },
    {
        .name = "app show",
        .operands = "",
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Show the file's cluster and keys.",
        .example = "app show --json",
        .options = file_options,
        .run = ctl_app_show,
    },
    {
        .name = "app check",
        .operands = "[IMAGE...]",
        .operand_max = CTL_OPERAND_COUNT_MAX,
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Compare the file with the cluster, and say what to do. For CI.",
        .details = "With the owner's or a delegate's signature, it also compares the keys' "
                   "records. A development file passes unless a cluster is named. "
                   "With images, as for app allow, it fails if other code has a grant, "
                   "or if the cluster has lost data.",
        .example = "app check --rpc-url \"$RPC_URL\"",
        .options = check_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = check_server,
        .run = ctl_app_check,
    },
    {
        .name = "app create",
        .operands = "--owner 0x...",
        .roles = CTL_ROLE_OWNER,
        .help = "Print the transaction that creates an application on AppRegistry.",
        .example = "app create --cluster kms.cluster --rpc-url \"$RPC_URL\" --owner \"$OWNER\"",
        .options = create_options,
        .option_sets = CTL_CLUSTER_OPTIONS,
        .check = check_create,
        .run = ctl_app_create,
    },
    {
        .name = "app allow",
        .operands = "IMAGE",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OWNER,
        .help = "Print the transaction that gives an enclave image the application's keys.",
        .details = "IMAGE is the image file, or the saved output of nitro-cli build-enclave or "
                   "describe-eif (- is standard input).",
        .example = "app allow app.eif --rpc-url \"$RPC_URL\"",
        .options = allow_options,
        .option_sets = CTL_CLUSTER_OPTIONS,
        .check = check_sending,
        .run = ctl_app_allow,
    },
    {
        .name = "app grants",
        .operands = "",
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER | CTL_ROLE_OPERATOR,
        .help = "Show the owner, and which code has, had or will have access.",
        .details = "It reads only the chain, so anybody can run it.",
        .example = "app grants --cluster kms.cluster --rpc-url \"$RPC_URL\" --app-id 2",
        .options = grants_options,
        .option_sets = CTL_CLUSTER_OPTIONS,
        .check = check_hosts,
        .run = ctl_app_grants,
    },
    {
        .name = "app revoke",
        .operands = "GRANT...",
        .operand_min = 1,
        .operand_max = CTL_OPERAND_COUNT_MAX,
        .roles = CTL_ROLE_OWNER,
        .help = "Print the transaction that removes grants, without a delay.",
        .details = "GRANT is a number that app grants lists, a grant's hash or address, or an "
                   "image's measurement, which stands for all its grants.",
        .example = "app revoke 1 --rpc-url https://rpc.example.com",
        .options = revoke_options,
        .option_sets = CTL_CLUSTER_OPTIONS,
        .check = check_sending,
        .run = ctl_app_revoke,
    },
    {
        .name = "app delay",
        .operands = "TIME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OWNER,
        .help = "Print the transaction that sets how long new grants wait.",
        .details = "A shorter delay applies only after the present one has passed.",
        .example = "app delay 2d --rpc-url \"$RPC_URL\"",
        .options = delay_options,
        .option_sets = CTL_CLUSTER_OPTIONS,
        .check = check_sending,
        .run = ctl_app_delay,
    },
    {
        .name = "app transfer",
        .operands = "(ACCOUNT | none)",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OWNER,
        .help = "Print the next transaction that moves the application to another owner.",
        .details = "The first run prints the owner's offer, and the second the new owner's "
                   "acceptance. none withdraws an offer.",
        .example = "app transfer \"$SAFE\" --rpc-url \"$RPC_URL\"",
        .options = transfer_options,
        .option_sets = CTL_CLUSTER_OPTIONS,
        .check = check_sending,
        .run = ctl_app_transfer,
    },
    {
        .name = "app serve",
        .operands = "ID",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OPERATOR,
        .help = "Print the transaction that makes nodes serve an application.",
        .example = "app serve 2 --cluster kms.cluster",
        .options = serve_options,
        .option_sets = CTL_CLUSTER_OPTIONS,
        .check = check_sender,
        .run = ctl_app_serve,
    },
    {
        .name = "app suspend",
        .operands = "ID",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OPERATOR,
        .help = "Print the transaction that makes nodes refuse an application.",
        .example = "app suspend 2 --cluster kms.cluster",
        .options = serve_options,
        .option_sets = CTL_CLUSTER_OPTIONS,
        .check = check_sender,
        .run = ctl_app_suspend,
    },
    {
        .name = "app registrar",
        .operands = "(ACCOUNT | none)",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_OPERATOR,
        .help = "Print the transaction that lets an account register and stop nodes.",
        .details = "The cluster's owner sends it. It dismisses the present registrar; none "
                   "appoints no other.",
        .example = "app registrar \"$OPERATOR\" --cluster kms.cluster --rpc-url \"$RPC_URL\"",
        .options = serve_options,
        .option_sets = CTL_CLUSTER_OPTIONS,
        .check = check_sending,
        .run = ctl_app_registrar,
    },
};

static const struct ctl_command key_commands[] = {
    {
        .name = "app key add",
        .operands = "NAME --type TYPE",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Add a key to the file. The agent creates it.",
        .details = "The application can export the key only if NAME starts with .export/.",
        .example = "app key add users --type secp256k1 --per-user",
        .options = add_options,
        .check = check_add,
        .is_about_named_key = true,
        .run = ctl_app_key_add,
    },
    {
        .name = "app key import",
        .operands = "NAME --file FILE",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Encrypt an existing private key to the cluster, and add it to the file.",
        .details = "NAME starts with .import/. The command needs --address or --public-key, and "
                   "reads the chain. The application can sign with the key, but cannot read it.",
        .example = "app key import .import/treasury --file key.json --address \"$ADDRESS\"",
        .options = import_options,
        .option_sets = CTL_CONNECTION_OPTIONS,
        .check = check_import,
        .has_secret_operand = true,
        .is_about_named_key = true,
        .run = ctl_app_key_import,
    },
    {
        .name = "app key rotate",
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Add a version of a key to the file. It is not current yet.",
        .example = "app key rotate cards",
        .options = file_options,
        .check = check_name,
        .is_about_named_key = true,
        .run = ctl_app_key_rotate,
    },
    {
        .name = "app key activate",
        .operands = "NAME",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Make a version current, once every running image has it.",
        .example = "app key activate cards",
        .options = activate_options,
        .check = check_name,
        .is_about_named_key = true,
        .run = ctl_app_key_activate,
    },
    {
        .name = "app key retire",
        .operands = "NAME --version N",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Stop the application from using version N and all older ones.",
        .example = "app key retire cards --version 1",
        .options = retire_options,
        .check = check_retire,
        .is_about_named_key = true,
        .run = ctl_app_key_retire,
    },
    {
        .name = "app key sync",
        .operands = "--like FILE",
        .roles = CTL_ROLE_APPLICATION | CTL_ROLE_OWNER,
        .help = "Add the keys and versions of another deployment's file.",
        .example = "app key sync --like staging.app",
        .options = sync_options,
        .check = check_sync,
        .is_about_named_key = true,
        .run = ctl_app_key_sync,
    },
};

const struct ctl_group ctl_app_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
    .start = "app ",
    .help = "Commands for the application file, which you commit and pass to novakms-agent --app, "
            "and for the application's grants on AppRegistry.",
};

const struct ctl_group ctl_app_key_group = {
    .commands = key_commands,
    .command_count = sizeof(key_commands) / sizeof(key_commands[0]),
    .start = "app key ",
    .help = "Commands for the keys in the application file. Only import calls a node.",
};
