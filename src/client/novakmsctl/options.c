/* SPDX-License-Identifier: Apache-2.0 */
/* novakmsctl's tables of commands and options, its --help and its usage errors. */
#include "novakmsctl/options.h"

#include <inttypes.h>
#include <libraries.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "crypto/named_key_id.h"
#include "formats/permission.h"
#include "novakmsctl/named_key_options.h"
#include "novakmsctl/output.h"

#define BIT_OF(command) (UINT64_C(1) << (command))
#define BIT(command) BIT_OF(CTL_##command)
#define KEYED (BIT(PUT) | BIT(GET) | BIT(DELETE) | BIT(LIST) | BIT(BATCH))
#define BACKUPS (BIT(BACKUP) | BIT(RESTORE) | BIT(PERMIT))
#define KEY_ADMIN \
    (BIT(KEY_CREATE) | BIT(KEY_ROTATE) | BIT(KEY_DISABLE) | BIT(KEY_SHOW) | BIT(KEY_LIST))
#define CIPHERS (BIT(ENCRYPT) | BIT(DECRYPT) | BIT(REWRAP))
#define KEY_USE (BIT(SIGN) | CIPHERS)
#define SECRETS (BIT(SECRET_SET) | BIT(SECRET_LIST) | BIT(SECRET_DELETE))
/* The commands that an application's owner can sign. */
#define AS_OWNER ((KEY_ADMIN & ~BIT(KEY_ROTATE)) | BIT(KEY_ENABLE) | SECRETS)
#define NAMED (KEY_ADMIN | BIT(KEY_ENABLE) | KEY_USE | BIT(PUBLIC_KEY))
#define VERSIONED (BIT(KEY_DISABLE) | BIT(KEY_ENABLE) | BIT(PUBLIC_KEY) | BIT(SIGN) | BIT(DECRYPT))
#define REMOTE                                                                                 \
    (BIT(DERIVE) | KEYED | NAMED | BIT(WHOAMI) | BIT(STATUS) | BIT(NODES) | BIT(CERTIFICATE) | \
     BACKUPS | SECRETS)
/* recovery give has its own rules for finding and verifying nodes. */
#define ASKING (REMOTE | BIT(RECOVERY_STATUS) | BIT(RECOVERY_FETCH) | BIT(RECOVERY_RESUME))
#define GIVING (ASKING | BIT(RECOVERY_GIVE))
#define OFFLINE (BIT(IDENTITY) | BIT(VERIFY_STATEMENT))
#define EVERY (GIVING | OFFLINE)
/* The commands whose --identity is a custodian's key. */
#define OWNED (BIT(RECOVERY_FETCH) | BIT(RECOVERY_GIVE))

_Static_assert(CTL_COMMAND_COUNT <= 64, "a mask has one bit per command");

/* The first word of several commands. */
struct group {
    const char *start; /* The word and a space. */
    const char *verbs;
    const char *help;
};

static const struct group groups[] = {
    { "key ", "create, rotate, disable, enable, show or list",
      "Commands for named keys, which are used inside the node and never leave it." },
    { "secret ", "set, list or delete",
      "Commands for an application's owner, who can store secrets but not read them." },
    { "recovery ", "status, fetch, give or resume",
      "Commands for custodians, whose shares together recover a lost master secret." },
};

/* Texts of more than this are cut in usage errors. */
#define SHOWN_MAX 60

struct command {
    const char *name;
    const char *operands;
    unsigned operand_min;
    unsigned operand_max;
    const char *help;
};

static const struct command commands[CTL_COMMAND_COUNT] = {
    [CTL_DERIVE] = { "derive", "PATH", 1, 1, "Derive a key of the application." },
    [CTL_PUT] = { "put", "KEY (VALUE | --file FILE | -)", 1, 2,
                  "Store a value: VALUE itself, a file's bytes, or standard input (-)." },
    [CTL_GET] = { "get", "KEY", 1, 1, "Read a value." },
    [CTL_DELETE] = { "delete", "KEY", 1, 1, "Delete a value; a missing key is not an error." },
    [CTL_LIST] = { "list", "", 0, 0, "List keys in byte order, one per line." },
    [CTL_BATCH] = { "batch", "(derive|get|put) (FILE | -)", 2, 2,
                    "Run up to 256 operations from a JSON array in one call. Writes JSON." },
    [CTL_KEY_CREATE] = { "key create", "NAME --type TYPE", 1, 1,
                         "Create a named key, which never leaves the node. Succeeds if it "
                         "exists." },
    [CTL_KEY_ROTATE] = { "key rotate", "NAME", 1, 1, "Add a version to a named key." },
    [CTL_KEY_DISABLE] = { "key disable", "NAME --version N", 1, 1,
                          "Disable version N and all older ones. Only the owner can undo this." },
    [CTL_KEY_ENABLE] = { "key enable", "NAME --version N", 1, 1,
                         "As the owner, enable version N and all newer ones again." },
    [CTL_KEY_SHOW] = { "key show", "NAME", 1, 1, "Show a named key's type and versions." },
    [CTL_KEY_LIST] = { "key list", "", 0, 0, "List the named keys, one per line." },
    [CTL_PUBLIC_KEY] = { "public-key", "NAME", 1, 1,
                         "Show a public key; with --json, the cluster's signed statement." },
    [CTL_VERIFY_STATEMENT] = { "verify-statement", "(FILE | -)", 1, 1,
                               "Verify a statement offline, and show its public key." },
    [CTL_SIGN] = { "sign", "NAME", 1, 1,
                   "Sign standard input; for secp256k1 it is a digest of 32 bytes." },
    [CTL_ENCRYPT] = { "encrypt", "NAME", 1, 1, "Encrypt standard input with a named key." },
    [CTL_DECRYPT] = { "decrypt", "NAME", 1, 1,
                      "Decrypt a ciphertext or an age file from standard input." },
    [CTL_REWRAP] = { "rewrap", "NAME", 1, 1,
                     "Re-encrypt a ciphertext from standard input with the newest version." },
    [CTL_SECRET_SET] = { "secret set", "[NAME [VALUE | -]]", 0, 2,
                         "As the owner, store VALUE, standard input (-), --file or --env-file." },
    [CTL_SECRET_LIST] = { "secret list", "", 0, 0, "List the secrets, without their values." },
    [CTL_SECRET_DELETE] = { "secret delete", "NAME...", 1, CTL_OPERAND_COUNT_MAX,
                            "Delete secrets; a missing secret is not an error." },
    [CTL_WHOAMI] = { "whoami", "", 0, 0, "Show the caller's identity as the node sees it." },
    [CTL_STATUS] = { "status", "", 0, 0, "Show the node's state. Needs no identity." },
    [CTL_NODES] = { "nodes", "", 0, 0, "List the cluster's members. Needs no identity." },
    [CTL_IDENTITY] = { "identity", "(new | show) FILE", 2, 2,
                       "Create a key file (never overwriting one), or show a key file's "
                       "wallet." },
    [CTL_CERTIFICATE] = { "certificate", "--out DIR", 0, 0,
                          "Write client.key, client.crt and server.crt for standard gRPC tools." },
    [CTL_BACKUP] = { "backup", "FILE", 1, 1,
                     "Write an encrypted backup of the cluster's data to FILE (- is standard "
                     "output)." },
    [CTL_RESTORE] = { "restore", "FILE [KEY]...", 1, CTL_OPERAND_COUNT_MAX,
                      "Restore a whole backup after a recovery, or some or all KEYs of one "
                      "application." },
    [CTL_PERMIT] = { "permit", "WALLET", 1, 1,
                     "Let a wallet take backups, or act for an application's owner, for 90 days at "
                     "most." },
    [CTL_RECOVERY_STATUS] = { "recovery status", "", 0, 0,
                              "Show the custodians and the progress of a recovery." },
    [CTL_RECOVERY_FETCH] = { "recovery fetch", "", 0, 0,
                             "Fetch a custodian's share of the master secret, encrypted to their "
                             "key." },
    [CTL_RECOVERY_GIVE] = { "recovery give", "SHARE", 1, 1,
                            "Submit a share to a cluster that has lost the master secret." },
    [CTL_RECOVERY_RESUME] = { "recovery resume", "", 0, 0,
                              "After a recovery without a backup: serve data again, accepting the "
                              "loss." },
};

/* Stores the next --chain-rpc value. */
static bool parse_chain_rpc(const char *text, void *field) {
    const char **servers = field;
    size_t i = 0;
    while (i < CTL_CHAIN_RPC_COUNT && servers[i] != NULL) {
        i++;
    }
    return i < CTL_CHAIN_RPC_COUNT && cli_parse_text(text, &servers[i]);
}

/* A prefix or a context may be empty. */
static bool parse_any_text(const char *text, void *field) {
    memcpy(field, &text, sizeof(text));
    return true;
}

static bool parse_flag(const char *text, void *field) {
    (void)text;
    *(bool *)field = true;
    return true;
}

static bool parse_length(const char *text, void *field) {
    uint64_t value = 0;
    bool ok = cli_parse_count(text, CTL_LENGTH_MAX, &value);
    *(uint32_t *)field = (uint32_t)value;
    return ok;
}

static bool parse_ttl(const char *text, void *field) {
    uint64_t *ttl_ms = field;
    return cli_parse_duration(text, CTL_TTL_MS_MAX, ttl_ms) && *ttl_ms > 0;
}

static bool parse_lifetime(const char *text, void *field) {
    uint64_t *lifetime_ms = field;
    return cli_parse_duration(text, CTL_LIFETIME_MS_MAX, lifetime_ms) && *lifetime_ms >= 1000;
}

/* The index of text among count names; count when it is none of them. */
static size_t name_index(const char *text, const char *const names[], size_t count) {
    size_t i = 0;
    while (i < count && !text_is(text_setting(text), names[i])) {
        i++;
    }
    return i;
}

static bool parse_format(const char *text, void *field) {
    static const char *const names[] = { "hex", "base64", "raw" };
    static const enum ctl_format values[] = { CTL_FORMAT_HEX, CTL_FORMAT_BASE64, CTL_FORMAT_RAW };
    size_t i = name_index(text, names, 3);
    *(enum ctl_format *)field = i < 3 ? values[i] : CTL_FORMAT_DEFAULT;
    return i < 3;
}

/* Also accepts the forms of a public key. */
static bool parse_output_format(const char *text, void *field) {
    static const char *const names[] = { "pem", "jwk", "address" };
    static const enum ctl_format values[] = { CTL_FORMAT_PEM, CTL_FORMAT_JWK, CTL_FORMAT_ADDRESS };
    size_t i = name_index(text, names, 3);
    if (i == 3) {
        return parse_format(text, field);
    }
    *(enum ctl_format *)field = values[i];
    return true;
}

/* "-" means standard output, the default. */
static bool parse_out(const char *text, void *field) {
    *(const char **)field = strcmp(text, "-") == 0 ? NULL : text;
    return text[0] != '\0';
}

static bool parse_kdf(const char *text, void *field) {
    static const char *const names[] = { "nova-v1", "nova-v2" };
    size_t i = name_index(text, names, 2);
    *(enum novakms_kdf *)field = i == 1 ? NOVAKMS_KDF_NOVA_V2 : NOVAKMS_KDF_NOVA_V1;
    return i < 2;
}

static bool parse_durability(const char *text, void *field) {
    static const char *const names[] = { "local", "one-peer", "quorum" };
    static const enum novakms_durability values[] = { NOVAKMS_DURABILITY_LOCAL,
                                                      NOVAKMS_DURABILITY_ONE_PEER,
                                                      NOVAKMS_DURABILITY_QUORUM };
    size_t i = name_index(text, names, 3);
    *(enum novakms_durability *)field = i < 3 ? values[i] : NOVAKMS_DURABILITY_LOCAL;
    return i < 3;
}

static bool parse_scope(const char *text, void *field) {
    return permission_scope_read(text_setting(text), field).err == E_OK;
}

#define FIELD(name) offsetof(struct ctl_options, name)

static const struct cli_option options[] = {
    CLI_WHERE_OPTIONS(ASKING, GIVING),
    CLI_IDENTITY_OPTION(REMOTE | OWNED,
                        "The caller's key file; for a custodian, the age identity."),
    { "format", "hex|base64|raw", NULL,
      BIT(DERIVE) | BIT(PUT) | BIT(GET) | BIT(BATCH) | KEY_USE | BIT(PUBLIC_KEY) | BIT(SECRET_SET) |
          BIT(VERIFY_STATEMENT),
      parse_output_format, FIELD(format),
      "hex, base64 or raw; for a public key also pem, jwk or address",
      "How results are written, and VALUE is read. Default hex for derive and sign, base64 for "
      "encrypt, the input's for rewrap, else raw. "
      "A public key: pem (the default), jwk, address, or its bytes." },
    { "input-format", "hex|base64|raw", NULL, KEY_USE, parse_format, FIELD(input_format),
      "hex, base64 or raw",
      "How the input is read. Default raw; the format of a ciphertext is detected." },
    { "key-format", "hex|base64|raw", NULL, KEYED | BIT(RESTORE), parse_format, FIELD(key_format),
      "hex, base64 or raw", "How KEY and --prefix are read, and list writes keys. Default raw." },
    { "json", NULL, NULL, EVERY, parse_flag, FIELD(json), "", "Write one JSON object." },
    { "context", "TEXT", NULL, BIT(DERIVE), parse_any_text, FIELD(context), "a text",
      "Additional input to the derivation." },
    { "length", "N", NULL, BIT(DERIVE), parse_length, FIELD(length), "a number from 1 to 1024",
      "Key length in bytes. Default 32." },
    { "kdf", "nova-v1|nova-v2", "NOVAKMS_KDF", BIT(DERIVE) | BIT(BATCH), parse_kdf, FIELD(kdf),
      "nova-v1 or nova-v2",
      "The key derivation function. Default nova-v1; use nova-v2 for new keys." },
    { "file", "FILE", NULL, BIT(PUT) | KEY_USE | BIT(SECRET_SET), cli_parse_text, FIELD(file),
      "a file", "Take the value, or the input, from FILE." },
    { "env-file", "FILE", NULL, BIT(SECRET_SET), cli_parse_text, FIELD(env_file), "a file",
      "Store every entry of a .env file (- is standard input), with one signature." },
    { "ttl", "TIME", NULL, BIT(PUT) | BIT(PERMIT), parse_ttl, FIELD(ttl_ms),
      "a time with a unit of ms, s, m, h or d, at most 3650d",
      "When the value, or the permission, expires." },
    { "durability", "local|one-peer|quorum", "NOVAKMS_DURABILITY",
      BIT(PUT) | BIT(DELETE) | BIT(BATCH), parse_durability, FIELD(durability),
      "local, one-peer or quorum",
      "Which nodes must have the write before it succeeds. Default local; quorum survives a node's "
      "loss." },
    { "only-new", NULL, NULL, BIT(PUT), parse_flag, FIELD(only_new), "",
      "Fail if the key already has a value." },
    { "proven-absence", NULL, NULL, BIT(GET), parse_flag, FIELD(proven_absence), "",
      "Report a missing key only if no quorum write can have been missed." },
    { "if-version", "VERSION|absent|any", NULL, BIT(PUT) | BIT(DELETE), ctl_condition_parse,
      FIELD(if_version), "a version as get --consistent shows it, absent or any",
      "Write only if the key has VERSION, or no value (absent). Atomic across the cluster." },
    { "or-same", NULL, NULL, BIT(PUT) | BIT(BATCH), parse_flag, FIELD(or_same), "",
      "With a condition: also succeed if the key holds this value. For retries." },
    { "consistent", NULL, NULL, BIT(GET) | BIT(BATCH), parse_flag, FIELD(consistent), "",
      "Read the latest value from a majority of the cluster, and show its version." },
    { "out", "FILE|DIR", NULL,
      BIT(GET) | KEY_USE | BIT(CERTIFICATE) | BIT(PERMIT) | BIT(RECOVERY_FETCH), parse_out,
      FIELD(out), "a file",
      "Write the result to FILE (mode 0600 when new; - is standard output), or a share or "
      "certificates into DIR." },
    { "type", "TYPE", NULL, BIT(KEY_CREATE), ctl_parse_key_type, FIELD(key_type),
      NAMED_KEY_TYPE_NAMES, "The key's type: " NAMED_KEY_TYPE_NAMES "." },
    { "public", NULL, NULL, BIT(KEY_CREATE), parse_flag, FIELD(is_public), "",
      "Let anybody read the key's public keys. This cannot be changed later." },
    { "expected-public-key", "HEX", NULL, BIT(KEY_CREATE), ctl_parse_public_key,
      FIELD(expected_public_key), "a public key as public-key --format hex shows it",
      "Fail unless version 1 has this public key. For creating a key again after data loss." },
    { "version", "N", NULL, VERSIONED, ctl_parse_key_version, FIELD(key_version),
      "a key's version, 1 or more",
      "The key's version. sign and public-key default to the newest." },
    { "from-version", "N", NULL, BIT(KEY_ROTATE), ctl_parse_key_version, FIELD(from_version),
      "a key's version, 1 or more", "Rotate only if N is the newest version. Makes retries safe." },
    { "associated-data", "TEXT", NULL, CIPHERS, parse_any_text, FIELD(associated_data), "a text",
      "Bind the ciphertext to TEXT. Decryption needs the same bytes." },
    { "associated-data-file", "FILE", NULL, CIPHERS, cli_parse_text, FIELD(associated_data_file),
      "a file", "Take the associated data from FILE." },
    { "digest", NULL, NULL, BIT(SIGN), parse_flag, FIELD(is_digest), "",
      "For p256: the input is a SHA-256 digest, not the message." },
    { "der", NULL, NULL, BIT(SIGN), parse_flag, FIELD(der), "",
      "For p256 and secp256k1: encode the signature in DER, as OpenSSL and X.509 expect." },
    { "signer", "0x...", NULL, BIT(VERIFY_STATEMENT), cli_parse_text, FIELD(signer),
      "0x and 40 hex digits", "The cluster's statement signer, from a source that you trust." },
    { "name", "NAME", NULL, BIT(VERIFY_STATEMENT), cli_parse_text, FIELD(name), "a key's name",
      "The key that the statement must be about." },
    { "lifetime", "TIME", NULL, BIT(CERTIFICATE), parse_lifetime, FIELD(lifetime_ms),
      "a time from 1s to 23h", "How long client.key and client.crt are valid. Default 1h." },
    { "prefix", "TEXT", NULL, BIT(LIST) | BIT(RESTORE), parse_any_text, FIELD(prefix), "a text",
      "Only keys that start with TEXT." },
    { "limit", "N", NULL, BIT(LIST), cli_parse_u64, FIELD(limit), "a number, 1 or more",
      "At most N keys. Default all." },
    { "permission", "FILE", NULL, BIT(BACKUP) | AS_OWNER, cli_parse_text, FIELD(permission),
      "a file", "The file that permit wrote for --identity's wallet." },
    { "check", NULL, NULL, BIT(BACKUP), parse_flag, FIELD(check), "",
      "Take no backup; have a node verify FILE." },
    { "unproven", NULL, NULL, BIT(BACKUP), parse_flag, FIELD(unproven), "",
      "For a last survivor: write FILE.unproven, which may lack acknowledged writes." },
    { "app-id", "N", NULL,
      BIT(RESTORE) | BIT(PUBLIC_KEY) | BIT(VERIFY_STATEMENT) | BIT(PERMIT) | AS_OWNER,
      cli_parse_u64, FIELD(app_id), "a number from 1 to 18446744073709551615",
      "The application. restore: only its keys, in a cluster that serves data. public-key: its "
      "published key, without an identity. key, secret, permit: act as its owner or a delegate." },
    { "scope", "secrets,keys", NULL, BIT(PERMIT), parse_scope, FIELD(scope),
      "secrets, keys or secrets,keys",
      "What the wallet may manage for --app-id. Without it, the wallet may take backups." },
    { "show-text", NULL, NULL, AS_OWNER, parse_flag, FIELD(show_text), "",
      "Only show the text to sign with another program." },
    { "issued", "N", NULL, AS_OWNER, cli_parse_u64, FIELD(issued_unix_ms),
      "a time in Unix milliseconds", "With --signature: the time that --show-text printed." },
    { "salt", "HEX", NULL, BIT(SECRET_SET), cli_parse_text, FIELD(salt), "32 hex digits",
      "With --signature: the salt that --show-text printed." },
    { "recipient", "age1...", NULL, OWNED, cli_parse_text, FIELD(recipient), "an age recipient",
      "The custodian's public key, if the --identity file does not name it." },
    { "chain-rpc", "URL", NULL, BIT(RECOVERY_GIVE), parse_chain_rpc, FIELD(chain_rpc),
      "a URL, and be given twice",
      "A JSON-RPC server of the chain. Give two independent hosts; both must agree." },
    { "text", "FILE", NULL, BIT(RECOVERY_GIVE), cli_parse_text, FIELD(text), "a file",
      "The share's text, which names its cluster. Default: share-N.txt beside SHARE." },
    { "without-text", NULL, NULL, BIT(RECOVERY_GIVE), parse_flag, FIELD(without_text), "",
      "The text is lost: trust --registry and --kms-app-id, which cannot be checked then." },
    { "yes", NULL, NULL, BIT(RESTORE) | BIT(RECOVERY_GIVE), parse_flag, FIELD(yes), "",
      "Do not ask for confirmation." },
    { "salvage", NULL, NULL, BIT(RESTORE), parse_flag, FIELD(salvage), "",
      "Restore the intact chunks of a damaged backup." },
    { "nonce", "N", NULL, BIT(RESTORE), cli_parse_u64, FIELD(nonce),
      "a number from 1 to 18446744073709551615", "Make a new text to sign for the same restore." },
    { "until", "N", NULL, BIT(PERMIT), cli_parse_u64, FIELD(until_unix_s), "a time in Unix seconds",
      "The expiry in the text that --signature signs." },
    { "signature", "0x...", NULL, BIT(RESTORE) | BIT(PERMIT) | BIT(RECOVERY_RESUME) | AS_OWNER,
      cli_parse_text, FIELD(signature), "0x and hex digits",
      "The owner's signature of the text that the command has shown." },
};
#define OPTION_COUNT (sizeof(options) / sizeof(options[0]))

static void print_options(uint64_t mask, bool shared) {
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        bool is_shared = (options[i].commands & REMOTE) == REMOTE;
        if ((options[i].commands & mask) != 0 && is_shared == shared) {
            cli_print_option(&options[i]);
        }
    }
}

/* Prints the commands whose names begin with start. */
static void print_commands(const char *start) {
    printf("commands:\n");
    for (size_t i = 0; i < CTL_COMMAND_COUNT; i++) {
        char left[48];
        (void)snprintf(left, sizeof(left), "%s %s", commands[i].name, commands[i].operands);
        if (strncmp(left, start, strlen(start)) == 0) {
            printf("  %-36s %s\n", left, commands[i].help);
        }
    }
}

static void print_group_help(const struct group *group) {
    printf("usage: novakmsctl %sCOMMAND [OPTION]... [OPERAND]\n\n%s\n\n", group->start,
           group->help);
    print_commands(group->start);
}

static void print_help(void) {
    printf("novakmsctl: keys and data of an application, kept by a Nova KMS cluster.\n\n"
           "usage: novakmsctl [OPTION]... COMMAND [OPERAND]...\n\n");
    print_commands("");
    printf("\noptions of every command [environment]:\n");
    print_options(EVERY, true);
    printf("  %-36s %s\n  %-36s %s\n", "--help", "Show this help, or a command's help.",
           "--version", "The version.");
    printf("\nexit status: 0 done, 2 usage, 3 not found, 4 permission, 5 unavailable, 1 other;\n"
           "with --if-version, and when a named key or a secret is changed, also 6 condition "
           "failed, 7 outcome "
           "unknown.\n"
           "Times have a unit: ms, s, m, h, d. \"--\" ends the options.\n");
}

static void print_command_help(enum ctl_command command) {
    const struct command *c = &commands[command];
    printf("usage: novakmsctl %s [OPTION]...%s%s\n\n%s\n\noptions:\n", c->name,
           c->operands[0] == '\0' ? "" : " ", c->operands, c->help);
    print_options(BIT_OF(command), false);
    if ((BIT_OF(command) & OFFLINE) == 0) {
        printf("\noptions of every command [environment]:\n");
        print_options(BIT_OF(command), true);
    }
}

static json_t *command_json(size_t idx) {
    json_t *list = json_array();
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct cli_option *o = &options[i];
        if ((o->commands & BIT_OF(idx)) != 0 &&
            json_array_append_new(list, json_pack("{s:s,s:s?,s:s?,s:s}", "name", o->name, "operand",
                                                  o->operand, "environment", o->env, "help",
                                                  o->help)) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return json_pack("{s:s,s:s,s:s,s:o}", "name", commands[idx].name, "operands",
                     commands[idx].operands, "help", commands[idx].help, "options", list);
}

/* --help --json: the commands whose names begin with start. */
static enum ctl_exit print_json_help(const char *start) {
    json_auto_t *list = json_array();
    for (size_t i = 0; i < CTL_COMMAND_COUNT; i++) {
        if (strncmp(commands[i].name, start, strlen(start)) == 0 &&
            json_array_append_new(list, command_json(i)) != 0) {
            ctl_complain("out of memory.");
            return CTL_OTHER;
        }
    }
    return ctl_json_print(json_pack("{s:O}", "commands", list));
}

const char *ctl_options_set(struct ctl_options *out, const char *name, const char *text) {
    size_t i = 0;
    while (strcmp(options[i].name, name) != 0) {
        i++;
        ASSERT(i < OPTION_COUNT);
    }
    return options[i].parse(text, (char *)out + options[i].field) ? NULL : options[i].allowed;
}

const char *ctl_command_name(enum ctl_command command) {
    return commands[command].name;
}

/* The state of one walk over argv. */
struct walk {
    struct cli_line line;
    bool options_ended;
    bool help;
    bool wants_json; /* Anywhere on the line. */
    bool has_command;
    const struct group *group; /* The first of a command's two words, or NULL. */
};

/* Reports an unknown option. After put or secret set it may be a secret value, so it is not echoed. */
static void refuse_option(const struct walk *w, const struct ctl_options *out) {
    const char *text = w->line.argv[w->line.at];
    size_t len = text[1] == '-' ? strcspn(text, "=") : 2;
    if (w->has_command && (out->command == CTL_PUT || out->command == CTL_SECRET_SET)) {
        ctl_complain(
            "argument %d begins with - and is not an option; write -- before a value that does.",
            w->line.at);
        return;
    }
    ctl_complain(
        "%.*s is not an option; --help lists them. Write -- before an operand that starts with -.",
        len > SHOWN_MAX ? SHOWN_MAX : (int)len, text);
}

static bool read_option(struct walk *w, const struct ctl_options *out) {
    struct status why;
    struct rc rc = cli_read_option(&w->line, &why);
    if (rc.err == E_NOT_FOUND) {
        refuse_option(w, out);
    } else if (rc.err != E_OK) {
        ctl_complain("%s", why.text);
    }
    return rc.err == E_OK;
}

/* Reads a command, or the second word of one. */
static bool read_command(struct walk *w, struct ctl_options *out) {
    const char *text = w->line.argv[w->line.at];
    char name[SHOWN_MAX];
    (void)snprintf(name, sizeof(name), "%s%s", w->group == NULL ? "" : w->group->start, text);
    for (int i = 0; i < CTL_COMMAND_COUNT; i++) {
        if (strcmp(name, commands[i].name) == 0) {
            out->command = (enum ctl_command)i;
            w->has_command = true;
            return true;
        }
    }
    const size_t len = strlen(text);
    for (size_t i = 0; w->group == NULL && i < sizeof(groups) / sizeof(groups[0]); i++) {
        if (strlen(groups[i].start) == len + 1 && strncmp(text, groups[i].start, len) == 0) {
            w->group = &groups[i];
            return true;
        }
    }
    ctl_complain("\"%s\" is not a command; --help lists them.", name);
    return false;
}

static bool read_operand(struct walk *w, struct ctl_options *out) {
    const char *text = w->line.argv[w->line.at];
    if (!w->has_command) {
        return read_command(w, out);
    }
    if (out->operand_count == commands[out->command].operand_max) {
        ctl_complain("%s takes %s and no more.", commands[out->command].name,
                     commands[out->command].operand_max == 0 ? "no operand"
                                                             : commands[out->command].operands);
        return false;
    }
    out->operands[out->operand_count++] = text;
    return true;
}

static enum ctl_exit print_version(const struct walk *w) {
    if (w->wants_json) {
        return ctl_json_print(json_pack("{s:s}", "version", novakms_version()));
    }
    printf("novakmsctl %s\n%s", novakms_version(), NOVA_LIBRARIES);
    return CTL_DONE;
}

/* Returns true if the --version at line.at names a key's version. Showing the program's version instead
 * would make `key disable` succeed without disabling anything. */
static bool is_key_version(const struct walk *w, const struct ctl_options *out) {
    if (w->has_command) {
        return (BIT_OF(out->command) & (NAMED | BIT(VERIFY_STATEMENT))) != 0;
    }
    uint64_t number = 0;
    return w->line.at + 2 < w->line.argc && cli_parse_u64(w->line.argv[w->line.at + 1], &number);
}

/* Returns false after an error or --version. */
static bool walk_arguments(struct walk *w, struct ctl_options *out, enum ctl_exit *exit_code) {
    for (; w->line.at < w->line.argc; w->line.at++) {
        const char *text = w->line.argv[w->line.at];
        bool is_option = !w->options_ended && text[0] == '-' && text[1] != '\0';
        if (is_option && strcmp(text, "--") == 0) {
            w->options_ended = true;
        } else if (is_option && (strcmp(text, "--help") == 0 || strcmp(text, "-h") == 0)) {
            w->help = true;
        } else if (is_option && strcmp(text, "--version") == 0 && !is_key_version(w, out)) {
            *exit_code = print_version(w);
            return false;
        } else if (!(is_option ? read_option(w, out) : read_operand(w, out))) {
            return false;
        }
    }
    return true;
}

static bool check_condition(const struct ctl_options *out) {
    const bool has_condition = out->if_version.kind != NOVAKMS_CONDITION_UNSPECIFIED;
    if (has_condition && out->only_new) {
        ctl_complain("--only-new and --if-version exclude each other; use --if-version absent.");
        return false;
    }
    if (out->command == CTL_PUT && out->or_same && !has_condition) {
        ctl_complain("--or-same needs --if-version.");
        return false;
    }
    if (out->command == CTL_DELETE && out->if_version.kind == NOVAKMS_CONDITION_ABSENT) {
        ctl_complain("--if-version of delete must be a version or any.");
        return false;
    }
    return true;
}

/* Checks the rules that the tables cannot express. */
static bool check(const struct walk *w, const struct ctl_options *out) {
    const struct command *c = &commands[out->command];
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (w->line.is_given[i] && (options[i].commands & BIT_OF(out->command)) == 0) {
            ctl_complain("--%s is not an option of %s.", options[i].name, c->name);
            return false;
        }
    }
    if (out->operand_count < c->operand_min ||
        (out->command == CTL_CERTIFICATE && out->out == NULL)) {
        ctl_complain("%s needs %s.", c->name, c->operands);
        return false;
    }
    if (out->command == CTL_PUT && (out->operand_count == 2) == (out->file != NULL)) {
        ctl_complain("put needs exactly one of VALUE, --file FILE and - (standard input).");
        return false;
    }
    if (out->json && out->command == CTL_DERIVE && out->format == CTL_FORMAT_RAW) {
        ctl_complain("--json writes hex or base64, not --format raw.");
        return false;
    }
    if (out->json && out->command == CTL_GET && out->format == CTL_FORMAT_RAW && out->out == NULL) {
        ctl_complain("--json writes hex or base64, not --format raw.");
        return false;
    }
    /* --out /dev/null with the same redirection is harmless, and a script may rely on it. */
    if (out->json && out->out != NULL && ctl_is_standard_output(out->out) &&
        !ctl_is_standard_output("/dev/null")) {
        ctl_complain("--json and --out cannot both go to standard output.");
        return false;
    }
    if (out->command == CTL_IDENTITY && strcmp(out->operands[0], "new") != 0 &&
        strcmp(out->operands[0], "show") != 0) {
        ctl_complain("identity needs new or show, and a FILE.");
        return false;
    }
    return check_condition(out) && ctl_check_key_options(out);
}

/* Returns true if --json is among the arguments, even after an invalid one or with a value. */
static bool wants_json(int argc, char *const argv[]) {
    for (int at = 1; at < argc && strcmp(argv[at], "--") != 0; at++) {
        if (strcmp(argv[at], "--json") == 0 || strncmp(argv[at], "--json=", 7) == 0) {
            return true;
        }
    }
    return false;
}

static enum ctl_exit answer_help(const struct walk *w, const struct ctl_options *out) {
    if (out->json) {
        const char *group = w->group == NULL ? "" : w->group->start;
        return print_json_help(w->has_command ? commands[out->command].name : group);
    }
    if (w->has_command) {
        print_command_help(out->command);
    } else if (w->group != NULL) {
        print_group_help(w->group);
    } else {
        print_help();
    }
    return CTL_DONE;
}

bool ctl_options_parse(struct ctl_options *out, int argc, char *const argv[],
                       enum ctl_exit *exit_code) {
    *out = (struct ctl_options){ 0 };
    *exit_code = CTL_USAGE;
    struct walk w = { .line = { .options = options,
                                .option_count = OPTION_COUNT,
                                .out = out,
                                .argc = argc,
                                .argv = argv,
                                .at = 1 },
                      .wants_json = wants_json(argc, argv) };
    if (w.wants_json) {
        ctl_json_expect();
    }
    if (!walk_arguments(&w, out, exit_code)) {
        return false;
    }
    if (w.help) {
        *exit_code = answer_help(&w, out);
        return false;
    }
    if (!w.has_command && w.group != NULL) {
        ctl_complain("%sneeds %s.", w.group->start, w.group->verbs);
        return false;
    }
    if (!w.has_command) {
        ctl_complain("a command is missing; --help lists them.");
        return false;
    }
    /* The environment's identity is an application's, never a custodian's. */
    struct status why;
    if (cli_read_environment(&w.line, (BIT_OF(out->command) & OWNED) == 0, &why).err != E_OK) {
        ctl_complain("%s", why.text);
        return false;
    }
    return check(&w, out);
}
