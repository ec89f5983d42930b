/* SPDX-License-Identifier: Apache-2.0 */
#include "options.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "output.h"

#define BIT_OF(command) (1u << (command))
#define BIT(command) BIT_OF(CTL_##command)
#define KEYED (BIT(PUT) | BIT(GET) | BIT(DELETE) | BIT(LIST))
#define BACKUPS (BIT(BACKUP) | BIT(RESTORE) | BIT(PERMIT))
#define REMOTE \
    (BIT(DERIVE) | KEYED | BIT(WHOAMI) | BIT(STATUS) | BIT(NODES) | BIT(CERTIFICATE) | BACKUPS)
/* Giving a share away has rules of its own about who is asked, and who says who that is. */
#define ASKING (REMOTE | BIT(RECOVERY_STATUS) | BIT(RECOVERY_FETCH) | BIT(RECOVERY_RESUME))
#define GIVING (ASKING | BIT(RECOVERY_GIVE))
#define EVERY (GIVING | BIT(IDENTITY))
/* Custodians' own. */
#define OWNED (BIT(RECOVERY_FETCH) | BIT(RECOVERY_GIVE))

/* The first word of several commands. */
#define RECOVERY "recovery"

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
    [CTL_DELETE] = { "delete", "KEY", 1, 1, "Delete a value; one that is not there is no error." },
    [CTL_LIST] = { "list", "", 0, 0, "List keys in byte order, one a line." },
    [CTL_WHOAMI] = { "whoami", "", 0, 0, "Show whom the node takes the caller for." },
    [CTL_STATUS] = { "status", "", 0, 0, "Show the node's state. Needs no identity." },
    [CTL_NODES] = { "nodes", "", 0, 0, "List the cluster's members. Needs no identity." },
    [CTL_IDENTITY] = { "identity", "(new | show) FILE", 2, 2,
                       "Make a new key file (never over an old one), or show a key file's "
                       "wallet." },
    [CTL_CERTIFICATE] = { "certificate", "--out DIR", 0, 0,
                          "Write client.key, client.crt and server.crt for stock gRPC tools." },
    [CTL_BACKUP] = { "backup", "FILE", 1, 1,
                     "Write what the cluster holds to FILE, sealed; an interrupted one goes on." },
    [CTL_RESTORE] = { "restore", "FILE [KEY]...", 1, CTL_OPERAND_COUNT_MAX,
                      "After a recovery, bring a backup back; or an application's KEYs, or all of "
                      "them." },
    [CTL_PERMIT] = { "permit", "WALLET", 1, 1,
                     "As KMSRegistry's owner, let a wallet take backups, for 90 days at most." },
    [CTL_RECOVERY_STATUS] = { RECOVERY " status", "", 0, 0,
                              "Show who can bring a lost master secret back, and what is "
                              "awaited." },
    [CTL_RECOVERY_FETCH] = { RECOVERY " fetch", "", 0, 0,
                             "Fetch a custodian's share of the master secret, sealed to his key." },
    [CTL_RECOVERY_GIVE] = { RECOVERY " give", "SHARE", 1, 1,
                            "Give a share back to a cluster that has lost the master secret." },
    [CTL_RECOVERY_RESUME] = { RECOVERY " resume", "", 0, 0,
                              "After a recovery without a backup: serve data again, from "
                              "nothing." },
};

/* An option's value goes to *field; false when it is not allowed. */
typedef bool (*parse_fn)(const char *text, void *field);

struct option {
    const char *name;
    const char *operand; /* NULL: takes none. */
    const char *env;     /* Read before the command line. */
    unsigned commands;
    parse_fn parse;
    size_t field;
    const char *allowed; /* Completes "must be ...". */
    const char *help;
};

/* Paths, URLs and addresses. Texts are argv's or the environment's, which are ours to cut. */
static bool parse_text(const char *text, void *field) {
    size_t len = text_path(text).len;
    if (len < strlen(text)) {
        ((char *)(uintptr_t)text)[len] = '\0';
    }
    memcpy(field, &text, sizeof(text));
    return text[0] != '\0';
}

/* The next of the servers that the chain is read through. */
static bool parse_chain_rpc(const char *text, void *field) {
    const char **servers = field;
    size_t i = 0;
    while (i < CTL_CHAIN_RPC_COUNT && servers[i] != NULL) {
        i++;
    }
    return i < CTL_CHAIN_RPC_COUNT && parse_text(text, &servers[i]);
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

static bool parse_count(const char *text, uint64_t max, uint64_t *out) {
    return bytes_parse_decimal(text_setting(text), max, out).err == E_OK && *out > 0;
}

static bool parse_u64(const char *text, void *field) {
    return parse_count(text, UINT64_MAX, field);
}

static bool parse_length(const char *text, void *field) {
    uint64_t value = 0;
    bool ok = parse_count(text, CTL_LENGTH_MAX, &value);
    *(uint32_t *)field = (uint32_t)value;
    return ok;
}

/* Reads "10m": a decimal number and one of ms, s, m, h, d; at most max_ms. False when it is not. */
static bool parse_duration(const char *text, uint64_t max_ms, uint64_t *out_ms) {
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = { { "ms", 1 }, { "s", 1000 }, { "m", 60000 }, { "h", 3600000 }, { "d", 86400000 } };
    const struct span value = text_setting(text);
    struct span digits = { value.ptr, 0 };
    while (digits.len < value.len && value.ptr[digits.len] >= '0' && value.ptr[digits.len] <= '9') {
        digits.len++;
    }
    const struct span unit = { value.ptr + digits.len, value.len - digits.len };
    uint64_t number = 0;
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
        if (!span_equal(unit, span_str(units[i].name))) {
            continue;
        }
        if (bytes_parse_decimal(digits, max_ms / units[i].ms, &number).err != E_OK) {
            return false;
        }
        *out_ms = number * units[i].ms;
        return true;
    }
    return false;
}

static bool parse_timeout(const char *text, void *field) {
    uint64_t value = 0;
    bool ok = parse_duration(text, CTL_TIMEOUT_MS_MAX, &value) && value > 0;
    *(uint32_t *)field = (uint32_t)value;
    return ok;
}

static bool parse_ttl(const char *text, void *field) {
    uint64_t *ttl_ms = field;
    return parse_duration(text, CTL_TTL_MS_MAX, ttl_ms) && *ttl_ms > 0;
}

static bool parse_lifetime(const char *text, void *field) {
    uint64_t *lifetime_ms = field;
    return parse_duration(text, CTL_LIFETIME_MS_MAX, lifetime_ms) && *lifetime_ms >= 1000;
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

/* "-" is what there is without the option. */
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

#define FIELD(name) offsetof(struct ctl_options, name)

static const struct option options[] = {
    { "server", "URL|HOST:PORT", "NOVAKMS_SERVER", ASKING, parse_text, FIELD(server),
      "a URL or HOST:PORT",
      "The node, or several by commas. Without it, --registry's nodes are tried." },
    { "server-wallet", "0x...", "NOVAKMS_SERVER_WALLET", ASKING, parse_text, FIELD(server_wallet),
      "0x and 40 hex digits", "The only wallet (or wallets, by commas) to accept as the node's." },
    { "rpc-url", "URL", "NOVAKMS_RPC_URL", ASKING, parse_text, FIELD(rpc_url), "a URL",
      "Read the registry on chain, through this JSON-RPC server." },
    { "registry", "0x...|FILE", "NOVAKMS_REGISTRY", GIVING, parse_text, FIELD(registry),
      "an address or a file",
      "Who is a node: NovaAppRegistry's address on chain, or a registry file." },
    { "kms-app-id", "N", "NOVAKMS_KMS_APP_ID", GIVING, parse_u64, FIELD(kms_app_id),
      "a number from 1 to 18446744073709551615",
      "The app whose instances on chain are the nodes." },
    { "identity", "FILE", "NOVAKMS_IDENTITY", REMOTE | OWNED, parse_text, FIELD(identity), "a file",
      "The caller's key file; of a custodian his age identity." },
    { "dev-dir", "DIR", "NOVAKMS_DEV_DIR", ASKING, parse_text, FIELD(dev_dir), "a directory",
      "Node, registry, identity and chain of the `nova-kms --dev` in DIR." },
    { "chain-id", "N", "NOVAKMS_CHAIN_ID", GIVING, parse_u64, FIELD(chain_id),
      "a number from 1 to 18446744073709551615",
      "The chain of the registry. Default 84532 (Base Sepolia)." },
    { "timeout", "TIME", "NOVAKMS_TIMEOUT", GIVING, parse_timeout, FIELD(timeout_ms),
      "a time such as 500ms, 10s or 2m, at most 5m", "Limit for a call. Default 10s." },
    { "format", "hex|base64|raw", NULL, BIT(DERIVE) | BIT(PUT) | BIT(GET), parse_format,
      FIELD(format), "hex, base64 or raw",
      "How keys and values are written, and VALUE is read. Default hex for derive, else raw." },
    { "key-format", "hex|base64|raw", NULL, KEYED | BIT(RESTORE), parse_format, FIELD(key_format),
      "hex, base64 or raw", "How KEY and --prefix are read, and list writes keys. Default raw." },
    { "json", NULL, NULL, EVERY, parse_flag, FIELD(json), "", "Write one JSON object." },
    { "context", "TEXT", NULL, BIT(DERIVE), parse_any_text, FIELD(context), "a text",
      "Further input of the derivation." },
    { "length", "N", NULL, BIT(DERIVE), parse_length, FIELD(length), "a number from 1 to 1024",
      "Bytes of key. Default 32." },
    { "kdf", "nova-v1|nova-v2", NULL, BIT(DERIVE), parse_kdf, FIELD(kdf), "nova-v1 or nova-v2",
      "How the key is made. Default nova-v1." },
    { "file", "FILE", NULL, BIT(PUT), parse_text, FIELD(file), "a file",
      "Take the value from FILE." },
    { "ttl", "TIME", NULL, BIT(PUT) | BIT(PERMIT), parse_ttl, FIELD(ttl_ms),
      "a time with a unit of ms, s, m, h or d, at most 3650d",
      "When the value, or the permission, expires." },
    { "durability", "local|one-peer|quorum", NULL, BIT(PUT) | BIT(DELETE), parse_durability,
      FIELD(durability), "local, one-peer or quorum",
      "Who must hold the write before it is answered. Default local." },
    { "out", "FILE|DIR", NULL, BIT(GET) | BIT(CERTIFICATE) | BIT(PERMIT) | BIT(RECOVERY_FETCH),
      parse_out, FIELD(out), "a file",
      "Write the value to FILE (mode 0600 when new; - is standard output), or a share or "
      "certificates into DIR." },
    { "lifetime", "TIME", NULL, BIT(CERTIFICATE), parse_lifetime, FIELD(lifetime_ms),
      "a time from 1s to 23h", "How long client.key stands for the wallet. Default 1h." },
    { "prefix", "TEXT", NULL, BIT(LIST) | BIT(RESTORE), parse_any_text, FIELD(prefix), "a text",
      "Only keys that start with TEXT." },
    { "limit", "N", NULL, BIT(LIST), parse_u64, FIELD(limit), "a number, 1 or more",
      "At most N keys. Default all." },
    { "permission", "FILE", NULL, BIT(BACKUP), parse_text, FIELD(permission), "a file",
      "What permit has written for --identity's wallet." },
    { "app-id", "N", NULL, BIT(RESTORE), parse_u64, FIELD(app_id),
      "a number from 1 to 18446744073709551615", "Whose keys are restored while data is served." },
    { "recipient", "age1...", NULL, OWNED, parse_text, FIELD(recipient), "an age recipient",
      "Which custodian it is, where the file of --identity does not say so." },
    { "chain-rpc", "URL", NULL, BIT(RECOVERY_GIVE), parse_chain_rpc, FIELD(chain_rpc),
      "a URL, and be given twice",
      "A JSON-RPC server of the chain. Two that do not know each other, because both must agree." },
    { "yes", NULL, NULL, BIT(RESTORE) | BIT(RECOVERY_GIVE), parse_flag, FIELD(yes), "",
      "Do it without asking." },
    { "signature", "0x...", NULL, BIT(RESTORE) | BIT(RECOVERY_RESUME), parse_text, FIELD(signature),
      "0x and 130 hex digits", "Of KMSRegistry's owner. Without it, the text to sign is shown." },
};
#define OPTION_COUNT (sizeof(options) / sizeof(options[0]))

static void print_option(const struct option *o) {
    char left[48];
    (void)snprintf(left, sizeof(left), "--%s%s%s", o->name, o->operand == NULL ? "" : " ",
                   o->operand == NULL ? "" : o->operand);
    printf("  %-36s %s", left, o->help);
    if (o->env != NULL) {
        printf(" [%s]", o->env);
    }
    printf("\n");
}

static void print_options(unsigned mask, bool shared) {
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        bool is_shared = (options[i].commands & REMOTE) == REMOTE;
        if ((options[i].commands & mask) != 0 && is_shared == shared) {
            print_option(&options[i]);
        }
    }
}

/* Those whose name begins so. */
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

static void print_recovery_help(void) {
    printf("usage: novakmsctl " RECOVERY " COMMAND [OPTION]... [OPERAND]\n\n"
           "What custodians do, who together can bring a lost master secret back.\n\n");
    print_commands(RECOVERY " ");
}

static void print_help(void) {
    printf("novakmsctl: keys and data of an application, kept by a Nova KMS cluster.\n\n"
           "usage: novakmsctl [OPTION]... COMMAND [OPERAND]...\n\n");
    print_commands("");
    printf("\noptions of every command [environment]:\n");
    print_options(EVERY, true);
    printf("  %-36s %s\n  %-36s %s\n", "--help", "This text; after a command, the command's.",
           "--version", "The version.");
    printf("\nexit status: 0 done, 2 usage, 3 not found, 4 permission, 5 unavailable, 1 other.\n"
           "Times have a unit: ms, s, m, h, d. \"--\" ends the options.\n");
}

static void print_command_help(enum ctl_command command) {
    const struct command *c = &commands[command];
    printf("usage: novakmsctl %s [OPTION]...%s%s\n\n%s\n\noptions:\n", c->name,
           c->operands[0] == '\0' ? "" : " ", c->operands, c->help);
    print_options(BIT_OF(command), false);
    if (command != CTL_IDENTITY) {
        printf("\noptions of every command [environment]:\n");
        print_options(BIT_OF(command), true);
    }
}

const char *ctl_command_name(enum ctl_command command) {
    return commands[command].name;
}

static const struct option *option_find(const char *name, size_t len) {
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (strlen(options[i].name) == len && strncmp(options[i].name, name, len) == 0) {
            return &options[i];
        }
    }
    return NULL;
}

/* Sets the option's field; says what is wrong and returns false when the value is not allowed. */
static bool option_apply(struct ctl_options *out, const struct option *o, const char *value,
                         const char *called) {
    if (o->parse(value, (char *)out + o->field)) {
        return true;
    }
    ctl_complain("%s must be %s.", called, o->allowed);
    return false;
}

/* Whether the command line has decided what this variable is about: --dev-dir everything that its directory
 * holds, --server-wallet who the server is, and a registry who may be one. Otherwise a test with --dev-dir
 * would write to the node that the environment names. */
static bool is_decided(const struct ctl_options *line, size_t field) {
    if (line->dev_dir != NULL) {
        return field != FIELD(timeout_ms);
    }
    if (field == FIELD(identity) && (BIT_OF(line->command) & OWNED) != 0) {
        return true; /* The environment's is an application's. */
    }
    if (field == FIELD(registry) || field == FIELD(rpc_url)) {
        bool has_server = line->server != NULL || text_variable("NOVAKMS_SERVER") != NULL;
        return line->server_wallet != NULL && has_server;
    }
    return field == FIELD(server_wallet) && (line->registry != NULL || line->rpc_url != NULL);
}

/* For what the command line does not say. */
static bool read_environment(struct ctl_options *out, const unsigned used[static OPTION_COUNT]) {
    const struct ctl_options line = *out;
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const char *value = options[i].env == NULL ? NULL : text_variable(options[i].env);
        if (value != NULL && used[i] == 0 && !is_decided(&line, options[i].field) &&
            !option_apply(out, &options[i], value, options[i].env)) {
            return false;
        }
    }
    return true;
}

/* The state of one walk over argv. */
struct walk {
    int argc;
    char *const *argv;
    int at;
    bool options_ended;
    bool help;
    bool has_command;
    bool is_recovery;            /* The first word of its command was there. */
    unsigned used[OPTION_COUNT]; /* Which options the command line had. */
};

/* Says that an argument is no option. Behind put it may be the value, and is not repeated. */
static void refuse_option(const struct walk *w, const struct ctl_options *out) {
    const char *text = w->argv[w->at];
    size_t len = text[1] == '-' ? strcspn(text, "=") : 2;
    if (w->has_command && out->command == CTL_PUT) {
        ctl_complain(
            "argument %d begins with - and is not an option; write -- before a value that does.",
            w->at);
        return;
    }
    ctl_complain(
        "%.*s is not an option; --help lists them. Write -- before an operand that starts with -.",
        len > SHOWN_MAX ? SHOWN_MAX : (int)len, text);
}

/* Reads the option at w->at, and its value from the next argument or after "=". */
static bool read_option(struct walk *w, struct ctl_options *out) {
    const char *name = w->argv[w->at] + 2;
    size_t len = strcspn(name, "=");
    const struct option *o = option_find(name, len);
    if (o == NULL) {
        refuse_option(w, out);
        return false;
    }
    char called[32];
    (void)snprintf(called, sizeof(called), "--%s", o->name);
    w->used[o - options] = 1;
    const char *value = name[len] == '=' ? name + len + 1 : NULL;
    if (o->operand == NULL) {
        if (value != NULL) {
            ctl_complain("%s takes no value.", called);
            return false;
        }
        return option_apply(out, o, "", called);
    }
    if (value == NULL && w->at + 1 < w->argc) {
        w->at++;
        value = w->argv[w->at];
    }
    if (value == NULL) {
        ctl_complain("%s needs a value: %s.", called, o->operand);
        return false;
    }
    return option_apply(out, o, value, called);
}

/* Reads a command, or the second word of one. */
static bool read_command(struct walk *w, struct ctl_options *out) {
    const char *text = w->argv[w->at];
    char name[SHOWN_MAX];
    (void)snprintf(name, sizeof(name), "%s%s", w->is_recovery ? RECOVERY " " : "", text);
    for (int i = 0; i < CTL_COMMAND_COUNT; i++) {
        if (strcmp(name, commands[i].name) == 0) {
            out->command = (enum ctl_command)i;
            w->has_command = true;
            return true;
        }
    }
    if (!w->is_recovery && strcmp(text, RECOVERY) == 0) {
        w->is_recovery = true;
        return true;
    }
    ctl_complain("\"%s\" is not a command; --help lists them.", name);
    return false;
}

static bool read_operand(struct walk *w, struct ctl_options *out) {
    const char *text = w->argv[w->at];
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

/* False when something was wrong, or --version printed all there is to print. */
static bool walk_arguments(struct walk *w, struct ctl_options *out, enum ctl_exit *exit_code) {
    for (; w->at < w->argc; w->at++) {
        const char *text = w->argv[w->at];
        bool is_option = !w->options_ended && text[0] == '-' && text[1] != '\0';
        if (is_option && strcmp(text, "--") == 0) {
            w->options_ended = true;
        } else if (is_option && (strcmp(text, "--help") == 0 || strcmp(text, "-h") == 0)) {
            w->help = true;
        } else if (is_option && strcmp(text, "--version") == 0) {
            printf("novakmsctl %s\n", novakms_version());
            *exit_code = CTL_DONE;
            return false;
        } else if (is_option && text[1] != '-') {
            refuse_option(w, out);
            return false;
        } else if (!(is_option ? read_option(w, out) : read_operand(w, out))) {
            return false;
        }
    }
    return true;
}

/* What the tables alone cannot say. */
static bool check(const struct walk *w, const struct ctl_options *out) {
    const struct command *c = &commands[out->command];
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (w->used[i] != 0 && (options[i].commands & BIT_OF(out->command)) == 0) {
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
    if (out->command == CTL_IDENTITY && strcmp(out->operands[0], "new") != 0 &&
        strcmp(out->operands[0], "show") != 0) {
        ctl_complain("identity needs new or show, and a FILE.");
        return false;
    }
    return true;
}

/* Whether --json is among the arguments, also behind one that is wrong. */
static bool wants_json(int argc, char *const argv[]) {
    int at = 1;
    while (at < argc && strcmp(argv[at], "--json") != 0 && strcmp(argv[at], "--") != 0) {
        at++;
    }
    return at < argc && strcmp(argv[at], "--json") == 0;
}

bool ctl_options_parse(struct ctl_options *out, int argc, char *const argv[],
                       enum ctl_exit *exit_code) {
    if (wants_json(argc, argv)) {
        ctl_json_expect();
    }
    *out = (struct ctl_options){ 0 };
    *exit_code = CTL_USAGE;
    struct walk w = { .argc = argc, .argv = argv, .at = 1 };
    if (!walk_arguments(&w, out, exit_code)) {
        return false;
    }
    if (w.help) {
        *exit_code = CTL_DONE;
        if (w.has_command) {
            print_command_help(out->command);
        } else if (w.is_recovery) {
            print_recovery_help();
        } else {
            print_help();
        }
        return false;
    }
    if (!w.has_command) {
        ctl_complain(w.is_recovery ? RECOVERY " needs status, fetch, give or resume."
                                   : "a command is missing; --help lists them.");
        return false;
    }
    return read_environment(out, w.used) && check(&w, out);
}
