/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the command line and the environment of nova-kms, and starts the node. */
#include <getopt.h>
#include <libraries.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "app/legacy.h"
#include "app/node.h"
#include "app/start.h"
#include "base/fds.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/process.h"
#include "base/text.h"

extern char **environ; /* POSIX leaves the declaration to its users. */

enum flag {
    FLAG_HELP = 1,
    FLAG_VERSION,
    FLAG_CHECK,
    FLAG_ROOTS,
    FLAG_DEV,
    FLAG_DIR,
    FLAG_RPC,
    FLAG_HTTP
};

static const struct option options[] = {
    { "help", no_argument, NULL, FLAG_HELP },
    { "version", no_argument, NULL, FLAG_VERSION },
    { "check-config", no_argument, NULL, FLAG_CHECK },
    { "trust-roots", no_argument, NULL, FLAG_ROOTS },
    { "dev", no_argument, NULL, FLAG_DEV },
    { "dir", required_argument, NULL, FLAG_DIR },
    { "rpc", required_argument, NULL, FLAG_RPC },
    { "http", required_argument, NULL, FLAG_HTTP },
    { NULL, 0, NULL, 0 },
};

struct command {
    struct node_args args;
    const char *rpc;
    const char *http;
    bool help;
    bool print_version;
    bool check_config;
    bool print_roots;
};

static void print_help(void) {
    (void)printf(
        "Usage: nova-kms [--rpc HOST:PORT] [--http HOST:PORT] [--check-config]%s\n"
        "       nova-kms --help | --version | --trust-roots\n"
        "\n"
        "Runs a Nova KMS node (%s build).\n"
        "\n"
        "%s"
        "  --rpc HOST:PORT   listen address of the TLS port; port 0 picks a free port\n"
        "  --http HOST:PORT  listen address of the plain HTTP port (/health, /status, /metrics)\n"
        "  --check-config    validate the settings, print them, and exit\n"
        "  --trust-roots     print the chain, contracts, pin, custodians, chain sources and CAs\n"
        "  --help            print this help\n"
        "  --version         print the version, and the libraries with their versions\n"
        "\n"
        "Exit codes: 0 stopped by SIGTERM, SIGINT or SIGQUIT, 1 failed, 2 invalid usage or "
        "configuration.\n"
        "\n"
        "Environment:\n",
        node_start_allows_dev() ? " [--dev [--dir DIR]]" : "", config_build_name(),
        node_start_help());
    config_print_help(stdout);
}

static void print_build(const struct node_config *config) {
    config_print(config, config_build_rows(), stdout);
    config_print(config, config_build_fixed(), stdout);
}

static void print_strict(const struct custodians *list) {
    (void)printf("strict=%s\n", list->is_strict ? "on" : "off");
    if (list->is_strict) {
        (void)printf("reviewed=%u\n", list->review.last_entry);
    }
    for (uint32_t i = 0; i < list->review.detached_count; i++) {
        char hash[HEX_TEXT_BYTES(GENERATION_HASH_BYTES)];
        hex_encode((struct span){ list->review.detached[i], GENERATION_HASH_BYTES }, hash);
        (void)printf("detached=0x%s\n", hash);
    }
}

/* tools/release/trust_roots.py reads this. An image contains it, so it must not depend on the machine. */
static void print_roots(const struct node_config *config) {
    const struct custodians *list = &config->custodians;
    print_build(config);
    (void)printf("approval=%s\nthreshold=%u\n", list->requires_approval ? "on" : "off",
                 list->needed);
    for (uint32_t i = 0; i < list->count; i++) {
        char key[AGE_RECIPIENT_TEXT_BYTES];
        age_recipient_write(&list->at[i].recipient, key);
        (void)printf("custodian=%s %s\n", key, list->at[i].name);
    }
    print_strict(list);
    for (size_t i = 0; i < config->sources.count; i++) {
        (void)printf("source=%s\n", config->sources.at[i].url);
    }
    if (config->source_cas.len > 0) {
        (void)putchar('\n');
        (void)fwrite(config->source_cas.ptr, 1, config->source_cas.len, stdout);
    }
}

static bool allow_dev(const char *flag) {
    if (!node_start_allows_dev()) {
        (void)fprintf(stderr, "nova-kms: %s is not allowed in a production build\n", flag);
        return false;
    }
    return true;
}

static void take_value(const char *flag, const char **value) {
    if (*value != NULL) {
        (void)fprintf(stderr, "nova-kms: warning: %s is repeated; only its last value counts\n",
                      flag);
    }
    *value = optarg;
}

static bool take_flag(struct command *command, int flag) {
    switch (flag) {
    case FLAG_HELP:
        command->help = true;
        return true;
    case FLAG_VERSION:
        command->print_version = true;
        return true;
    case FLAG_CHECK:
        command->check_config = true;
        return true;
    case FLAG_ROOTS:
        command->print_roots = true;
        return true;
    case FLAG_DEV:
        command->args.is_dev = true;
        return allow_dev("--dev");
    case FLAG_DIR:
        optarg[text_path(optarg).len] = '\0';
        take_value("--dir", &command->args.dir);
        return allow_dev("--dir");
    case FLAG_RPC:
        take_value("--rpc", &command->rpc);
        return true;
    case FLAG_HTTP:
        take_value("--http", &command->http);
        return true;
    default:
        return false;
    }
}

/* Reports a flag that getopt refused. A value attached to it is not printed, because it may be a
 * secret. */
static void refuse_flag(const char *text, int flag) {
    (void)fprintf(stderr, "nova-kms: %.*s %s\n", text[1] == '-' ? (int)strcspn(text, "=") : 2, text,
                  flag == ':' ? "needs a value" : "is not a known flag, or takes no value");
}

static bool parse_args(struct command *command, int argc, char **argv) {
    int flag = 0;
    int at = optind;
    while ((flag = getopt_long(argc, argv, "+:", options, NULL)) != -1) {
        if (flag == ':' || flag == '?') {
            refuse_flag(argv[at], flag);
        }
        if (!take_flag(command, flag)) {
            (void)fprintf(stderr, "nova-kms: see nova-kms --help\n");
            return false;
        }
        at = optind;
    }
    if (optind < argc) {
        (void)fprintf(stderr, "nova-kms: argument %d is not a flag; see nova-kms --help\n", optind);
        return false;
    }
    if (command->args.dir != NULL && !command->args.is_dev) {
        (void)fprintf(stderr, "nova-kms: --dir is allowed only with --dev\n");
        return false;
    }
    return true;
}

/* Looks up a setting: flags first, then the environment, then the defaults of --dev. */
static const char *get_variable(void *ctx, const char *name) {
    const struct command *command = ctx;
    if (command->rpc != NULL && strcmp(name, "NODE_RPC_LISTEN") == 0) {
        return command->rpc;
    }
    if (command->http != NULL && strcmp(name, "NODE_HTTP_LISTEN") == 0) {
        return command->http;
    }
    bool is_proxy = strcasecmp(name, "https_proxy") == 0 || strcasecmp(name, "no_proxy") == 0;
    if (command->args.is_dev && is_proxy) {
        return NULL; /* It has no peers, and must start whatever proxy the shell sets. */
    }
    const char *value = text_variable(name);
    if (value != NULL) {
        return value;
    }
    /* A development node listens on loopback by default. */
    if (command->args.is_dev && strcmp(name, "NODE_RPC_LISTEN") == 0) {
        return "127.0.0.1:8443";
    }
    if (command->args.is_dev && strcmp(name, "NODE_HTTP_LISTEN") == 0) {
        return "127.0.0.1:8000";
    }
    return NULL;
}

/* Reports and clears an invalid address flag, so that the environment is still checked. */
static bool check_address(const char *flag, const char **text) {
    struct config_address address;
    if (*text == NULL || config_parse_address(*text, &address).err == E_OK) {
        return true;
    }
    (void)fprintf(stderr,
                  "nova-kms: %s: not allowed; it must be ADDRESS:PORT with a numeric address (or "
                  "localhost) and a port from 0 to 65535\n",
                  flag);
    *text = NULL;
    return false;
}

/* Warns only about likely typos: any other unknown variable may belong to another program. */
static void warn_of_typos(void) {
    for (char **variable = environ; *variable != NULL; variable++) {
        const struct span name = { (const uint8_t *)*variable, strcspn(*variable, "=") };
        const char *meant = config_meant(name);
        if (meant != NULL) {
            (void)fprintf(stderr, "nova-kms: %.*s is ignored; did you mean %s?\n", (int)name.len,
                          *variable, meant);
        }
    }
}

/* Reports all errors in the flags and the environment. */
__attribute__((noinline)) static bool load_config(struct command *command,
                                                  struct node_config *config) {
    char errors[CONFIG_ERRORS_BYTES];
    warn_of_typos();
    bool good = check_address("--rpc", &command->rpc);
    good = check_address("--http", &command->http) && good;
    const unsigned omitted_parts = (legacy_is_built() ? 0U : CONFIG_PART_HTTP_API) |
                                   (legacy_takeover_is_built() ? 0U : CONFIG_PART_TAKEOVER);
    if (config_load(config, omitted_parts, get_variable, command, errors).err != E_OK) {
        (void)fprintf(stderr, "nova-kms: the configuration has invalid values:\n%s", errors);
        good = false;
    }
    struct status why = { 0 };
    if (good && (config_read_custodians(config, &why).err != E_OK ||
                 config_read_source_cas(config, &why).err != E_OK ||
                 config_check_protections(config, omitted_parts, &why).err != E_OK)) {
        (void)fprintf(stderr, "nova-kms: %s\n", why.text);
        good = false;
    }
    return good;
}

int node_main(int argc, char **argv, const char *version) {
    fds_fill_standard();
    struct command command = { .args.version = version };
    if (!parse_args(&command, argc, argv)) {
        return NODE_EXIT_USAGE;
    }
    if (command.help || command.print_version) {
        if (command.help) {
            print_help();
        } else {
            (void)printf("nova-kms %s (%s)\n%s", version, config_build_name(), NOVA_LIBRARIES);
        }
        return fflush(stdout) == 0 ? NODE_EXIT_OK : NODE_EXIT_FAILED;
    }
    AUTO(config_close) struct node_config config = { 0 };
    if (!load_config(&command, &config)) {
        return NODE_EXIT_USAGE;
    }
    if (command.print_roots) {
        print_roots(&config);
        return fflush(stdout) == 0 && !ferror(stdout) ? NODE_EXIT_OK : NODE_EXIT_FAILED;
    }
    config_fit_memory(&config, process_memory_bytes_max(""));
    const char *lowered = config.store_lowered.text;
    if (command.check_config) {
        if (lowered[0] != '\0' && config.is_store_bytes_set) {
            (void)fprintf(stderr, "nova-kms: %s\n", lowered);
        }
        config_print(&config, config_rows(), stdout);
        print_build(&config);
        return fflush(stdout) == 0 ? NODE_EXIT_OK : NODE_EXIT_FAILED;
    }
    log_set_level((enum log_level)config.log_level);
    /* The node must survive when the reader of its log exits. */
    if (signal(SIGPIPE, SIG_IGN) == SIG_ERR) {
        return NODE_EXIT_FAILED;
    }
    if (lowered[0] != '\0') {
        /* Event node.store_limit: `MAX_STORE_BYTES` was lowered to fit the memory. See
         * docs/reference/settings.md#memory. */
        log_line(config.is_store_bytes_set ? LOG_WARN : LOG_INFO, "node.store_limit",
                 "reason=\"%s\"", lowered);
    }
    return node_start(&command.args, &config);
}
