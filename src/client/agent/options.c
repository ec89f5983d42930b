/* SPDX-License-Identifier: Apache-2.0 */
/* novakms-agent's table of options, and its --help. */
#include "agent/options.h"

#include <libraries.h>
#include <stdio.h>

#include "agent/development.h"
#include "aws_kms/key.h"
#include "base/text.h"
#include "libnovakms/app/connect.h"
#include "libnovakms/connection/members.h"

#define WAIT_MS_MAX (24ull * 3600 * 1000)
/* With a pinned signer, the chain only finds nodes. They serve for as long through a halt. */
#define PINNED_TTL_MS (2ull * 3600 * 1000)
#define PORT_ALLOWED "a port from 1 to 65535, or 0 for any free one"
#define FIELD(name) offsetof(struct agent_options, name)

static bool parse_wait(const char *text, void *field) {
    return cli_parse_duration(text, WAIT_MS_MAX, field);
}

static bool parse_ttl(const char *text, void *field) {
    return cli_parse_duration(text, CLIENT_LIST_TTL_MAX_MS, field) && *(uint64_t *)field > 0;
}

static bool parse_port(const char *text, void *field) {
    uint64_t number = 0;
    bool ok = bytes_parse_decimal(text_setting(text), UINT16_MAX, &number).err == E_OK;
    *(struct agent_port *)field = (struct agent_port){ ok, (uint16_t)number };
    return ok;
}

static bool parse_vsock_port(const char *text, void *field) {
    struct agent_port port;
    const bool ok = parse_port(text, &port) && port.number != 0;
    *(uint16_t *)field = ok ? port.number : 0;
    return ok;
}

static bool parse_exposed(const char *text, void *field) {
    struct agent_exposed *exposed = field;
    uint16_t port = 0;
    bool ok = exposed->count < AGENT_EXPOSED_COUNT_MAX && parse_vsock_port(text, &port);
    for (size_t i = 0; i < exposed->count; i++) {
        ok = ok && exposed->at[i] != port;
    }
    if (ok) {
        exposed->at[exposed->count++] = port;
    }
    return ok;
}

static bool is_variable_name(struct span name) {
    for (size_t i = 0; i < name.len; i++) {
        const uint8_t c = name.ptr[i];
        const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
        if (!is_letter && (i == 0 || c < '0' || c > '9')) {
            return false;
        }
    }
    return name.len < AGENT_SECRET_NAME_BYTES;
}

static bool has_name(struct span list, struct span name) {
    struct span item = SPAN_EMPTY;
    while (text_next(&list, &item)) {
        if (span_equal(item, name)) {
            return true;
        }
    }
    return false;
}

/* A second --secrets-env is refused, because it would silently replace the first. */
static bool parse_secret_names(const char *text, void *field) {
    const char **names = field;
    struct span list = text_setting(text);
    struct span name = SPAN_EMPTY;
    size_t count = 0;
    while (text_next(&list, &name)) {
        if (++count > AGENT_SECRET_COUNT_MAX || !is_variable_name(name) || has_name(list, name) ||
            span_equal(name, SPAN_LIT(AGENT_SOCKET_VARIABLE))) {
            return false;
        }
    }
    const bool is_first = *names == NULL;
    *names = text;
    return is_first && count > 0;
}

static bool parse_flag(const char *text, void *field) {
    (void)text;
    *(bool *)field = true;
    return true;
}

static const struct cli_option options[] = {
    /* It has no variable: the file must be part of the image. */
    { "app", "FILE", NULL, 0, cli_parse_text, FIELD(app_path), "a file",
      "The application file. An enclave needs no other option, also on plain Nitro." },
    CLI_WHERE_OPTIONS(0, 0),
    CLI_ATTESTATION_OPTIONS(0, NULL),
    CLI_IDENTITY_OPTION(0, "The application's key file."),
    { "odyn", "URL", NULL, 0, cli_parse_text, FIELD(odyn_url), "a URL",
      "Use the enclave's identity, through Odyn at this loopback URL." },
    { "socket", "PATH", AGENT_SOCKET_VARIABLE, 0, cli_parse_text, FIELD(socket), "a path",
      "Where gRPC is served, in a directory of mode 0700." },
    { "wait", "TIME", NULL, 0, parse_wait, FIELD(wait_ms), "a time such as 30s or 5m, at most 1d",
      "Delay COMMAND until keys are available, for at most TIME." },
    /* It has no variable: the host must not be able to hide a node's revocation for longer. */
    { "registry-ttl", "TIME", NULL, 0, parse_ttl, FIELD(registry_ttl_ms),
      "a time such as 3m or 2h, at most 1d",
      "How long the last list of nodes is used. Default 2h with --app, otherwise 3m." },
    /* It has no variable: the image decides which names may be set, and may not control the environment. */
    { "secrets-env", "NAME,...", NULL, 0, parse_secret_names, FIELD(secret_names),
      "given once, with 1 to 256 different names of environment variables other "
      "than " AGENT_SOCKET_VARIABLE,
      "Start COMMAND only with these secrets of the owner in its environment." },
    { "app-id", "N", NULL, 0, cli_parse_u64, FIELD(app_id), "a positive number",
      "Refuse to work if the instance is registered under another app." },
    { "key", "NAME=TYPE", NULL, 0, agent_key_list_parse, FIELD(keys),
      "NAME=TYPE[,generation=N], for a key pair also [,public][,public-key=HEX], with up to 64 "
      "different names. TYPE is " NAMED_KEY_TYPE_NAMES,
      "Create this named key before COMMAND starts. May be repeated." },
    { "list-keys", NULL, NULL, 0, parse_flag, FIELD(lists_keys), NULL,
      "Print the app's keys for novakmsctl app init --from; then run COMMAND, or exit." },
    { "no-selectors", NULL, NULL, 0, parse_flag, FIELD(refuses_selectors), NULL,
      "Refuse key names with an @, for programs that put user input into them." },
    { "grpc-port", "PORT", NULL, 0, parse_port, FIELD(grpc_port), PORT_ALLOWED,
      "Serve gRPC on 127.0.0.1 too. Any local user can get the keys." },
    { "platform-port", "PORT", NULL, 0, parse_port, FIELD(platform_port), PORT_ALLOWED,
      "Serve /v1/kms/ and /v1/app-wallet/ on 127.0.0.1. Any local user can get the keys." },
    { "aws-kms-port", "PORT", NULL, 0, parse_port, FIELD(aws_port), PORT_ALLOWED,
      "Serve the AWS KMS API on 127.0.0.1. Any local user can use the keys of --app or --key." },
    { "aws-kms-any-recipient", NULL, NULL, 0, parse_flag, FIELD(accepts_any_recipient), NULL,
      "Accept Recipient on the AWS KMS port, without verifying its attestation document." },
    /* These have no variables: the image decides what the host may read and reach. */
    { "log-vsock", "PORT", NULL, 0, parse_vsock_port, FIELD(log_port), "a port from 1 to 65535",
      "Also send the agent's own log to this vsock port of the enclave's parent." },
    { "log-output", NULL, NULL, 0, parse_flag, FIELD(logs_output), NULL,
      "Send COMMAND's output there too. The host reads all that COMMAND prints." },
    { "expose", "PORT", NULL, 0, parse_exposed, FIELD(exposed),
      "a port from 1 to 65535, for up to 8 different ports",
      "Relay this vsock port to COMMAND's port on 127.0.0.1. May be repeated." },
    { "egress", "PORT", NULL, 0, parse_vsock_port, FIELD(egress_port), "a port from 1 to 65535",
      "Give COMMAND an https_proxy that leads to this vsock port of the parent." },
    { "chdir", "DIR", NULL, 0, cli_parse_text, FIELD(directory), "a directory",
      "Start COMMAND in DIR. A plain enclave ignores the image's WORKDIR." },
    { "debug-without-keys", NULL, NULL, 0, parse_flag, FIELD(allows_debug), NULL,
      "In an enclave in debug mode, start COMMAND anyway. It gets no key or secret." },
};
#define OPTION_COUNT (sizeof(options) / sizeof(options[0]))

static void print_help(void) {
    printf("novakms-agent: Nova KMS as plain gRPC on a Unix socket, beside an application.\n\n"
           "usage: novakms-agent [OPTION]... [-- COMMAND [ARGUMENT]...]\n\n"
           "options [environment]:\n");
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        cli_print_option(&options[i]);
    }
    cli_print_option(&(struct cli_option){ .name = "help", .help = "This text." });
    cli_print_option(&(struct cli_option){ .name = "version", .help = "The version." });
    agent_development_print_help();
    printf("\nCOMMAND gets the socket's path in " AGENT_SOCKET_VARIABLE
           ". The agent exits with COMMAND's status.\n");
}

static RC read_argument(struct cli_line *line, struct agent_options *out, struct status *why) {
    const char *text = line->argv[line->at];
    if (strcmp(text, "--") == 0) {
        out->command = &line->argv[line->at + 1];
        return out->command[0] != NULL ? OK : FAIL(why, INVALID, "-- needs a COMMAND after it.");
    }
    if (strcmp(text, "--help") == 0 || strcmp(text, "-h") == 0) {
        print_help();
        out->is_answered = true;
        return OK;
    }
    if (strcmp(text, "--version") == 0) {
        printf("novakms-agent %s\n%s", novakms_version(), NOVA_LIBRARIES);
        out->is_answered = true;
        return OK;
    }
    struct rc rc = cli_read_option(line, why);
    rc = rc.err == E_NOT_FOUND ? agent_development_read(line, why) : rc;
    if (rc.err == E_NOT_FOUND) { /* Without its value, which may be a URL with a key in it. */
        return FAIL(why, INVALID,
                    "%.*s is not an option; --help lists them. Write -- before a COMMAND.",
                    (int)strcspn(text, "=\n"), text);
    }
    return rc;
}

static RC check_identity(const struct agent_options *o, struct status *why) {
    if (o->odyn_url != NULL && o->where.identity != NULL) {
        return FAIL(why, INVALID, "one identity may be given: --odyn or --identity.");
    }
    if (o->odyn_url == NULL && o->where.identity == NULL && o->where.dev_dir == NULL) {
        return FAIL(why, INVALID,
                    "no identity given: --odyn URL in an enclave, or --identity FILE.");
    }
    return OK;
}

static RC check_aws_port(const struct agent_options *o, struct status *why) {
    if (!o->aws_port.is_wanted) {
        return o->accepts_any_recipient
                   ? FAIL(why, INVALID, "--aws-kms-any-recipient needs --aws-kms-port.")
                   : OK;
    }
    if (o->keys.count == 0 && o->app_path == NULL) {
        return FAIL(why, INVALID,
                    "--aws-kms-port serves only the keys that --key NAME=TYPE lists, or those of "
                    "--app FILE.");
    }
    for (size_t i = 0; i < o->keys.count; i++) {
        if (span_has_prefix(o->keys.at[i].name, SPAN_LIT(AWS_ALIAS_PREFIX))) {
            return FAIL(why, INVALID,
                        "write --key without alias/: the key id alias/NAME means the key NAME.");
        }
    }
    if (agent_is_secret(o, AGENT_AWS_VARIABLE) || agent_is_secret(o, "no_proxy") ||
        agent_is_secret(o, "NO_PROXY")) {
        return FAIL(why, INVALID,
                    "--aws-kms-port sets " AGENT_AWS_VARIABLE
                    ", no_proxy and NO_PROXY; remove them from --secrets-env.");
    }
    return OK;
}

/* An enclave's host may control the environment, so with --app it names no node and no identity. */
static RC read_app_environment(const struct cli_line *line, struct status *why) {
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const char *variable = options[i].env;
        if (options[i].field >= CLI_WHERE(timeout_ms)) {
            TRY(cli_read_variable(line, i, why));
        } else if (variable != NULL && !line->is_given[i] && text_variable(variable) != NULL) {
            (void)fprintf(stderr, "novakms-agent: warning: --app ignores %s; use --%s instead.\n",
                          variable, options[i].name);
        }
    }
    return OK;
}

static RC read_app(struct agent_options *o, struct status *why) {
    static struct app_file file;
    struct wallet address;
    if (o->keys.count > 0) {
        return FAIL(why, INVALID,
                    "--app and --key exclude each other. Take the keys over with novakmsctl app "
                    "init --from.");
    }
    if (o->odyn_url != NULL && o->where.identity != NULL) {
        return check_identity(o, why);
    }
    if (o->where.rpc_url == NULL && o->where.registry != NULL &&
        text_read_wallet(text_setting(o->where.registry), &address).err == E_OK) {
        o->where.rpc_url = CLIENT_RPC_URL_DEFAULT;
    }
    const struct novakms_cfg cfg = cli_where_cfg(&o->where);
    TRY(client_app_read(o->app_path, &cfg, &file, why));
    /* An enclave that attests itself has no other way to the cluster. */
    if (o->lists_keys && file.nodes.count == 0) {
        return FAIL(why, INVALID,
                    "--app and --list-keys exclude each other. novakmsctl app show prints the "
                    "file's keys.");
    }
    TRY(client_app_check_attested(
        &file, &(struct client_app_cfg){ .cfg = &cfg, .odyn_url = o->odyn_url }, why));
    if (file.is_bound && o->app_id != 0 && o->app_id != file.app_id) {
        return FAIL(why, INVALID,
                    "--app-id differs from the application file's; remove the option.");
    }
    for (size_t i = 0; i < file.key_count && o->aws_port.is_wanted; i++) {
        if (span_has_prefix(span_str(file.keys[i].name), SPAN_LIT(AWS_ALIAS_PREFIX))) {
            return FAIL(why, INVALID,
                        "line %zu of the application file: with --aws-kms-port, no key's name may "
                        "begin with alias/, because the key id alias/NAME means the key NAME.",
                        file.keys[i].line);
        }
    }
    if (file.is_bound && file.nodes.count == 0 && o->registry_ttl_ms == 0) {
        o->registry_ttl_ms = PINNED_TTL_MS;
    }
    o->app = &file;
    return OK;
}

static RC check_command(const struct agent_options *o, struct status *why) {
    if (o->command == NULL && o->secret_names != NULL) {
        return FAIL(why, INVALID, "--secrets-env needs a COMMAND, after --.");
    }
    if (o->command == NULL && (o->exposed.count > 0 || o->egress_port != 0 ||
                               o->directory != NULL || o->logs_output || o->allows_debug)) {
        return FAIL(why, INVALID,
                    "--expose, --egress, --chdir, --log-output and --debug-without-keys need a "
                    "COMMAND, after --.");
    }
    if (o->logs_output && o->log_port == 0) {
        return FAIL(why, INVALID, "--log-output needs --log-vsock PORT.");
    }
    return OK;
}

/* Outside a plain enclave, COMMAND has a network already, and vsock may lead anywhere. */
static RC settle_network(struct agent_options *o, struct status *why) {
    if (!agent_attests(o) && (o->exposed.count > 0 || o->egress_port != 0)) {
        (void)fprintf(stderr, "novakms-agent: warning: --expose and --egress are ignored outside a "
                              "plain Nitro enclave.\n");
        o->exposed.count = 0;
        o->egress_port = 0;
    }
    if (o->egress_port == 0) {
        return OK;
    }
    bool is_taken = o->egress_port == o->log_port;
    for (size_t i = 0; i < o->app->nodes.count; i++) {
        is_taken = is_taken || o->egress_port == o->app->nodes.ports[i];
    }
    if (is_taken) {
        return FAIL(why, INVALID,
                    "--egress must differ from the vsock ports of the nodes and of the log.");
    }
    if (agent_is_secret(o, "https_proxy") || agent_is_secret(o, "HTTPS_PROXY") ||
        agent_is_secret(o, "no_proxy") || agent_is_secret(o, "NO_PROXY")) {
        return FAIL(why, INVALID,
                    "--egress sets https_proxy and no_proxy, in both cases; remove them from "
                    "--secrets-env.");
    }
    return OK;
}

RC agent_options_parse(struct agent_options *out, int argc, char *const argv[],
                       struct status *why) {
    *out = (struct agent_options){ 0 };
    struct cli_line line = {
        .options = options, .option_count = OPTION_COUNT, .out = out, .argc = argc, .argv = argv
    };
    for (line.at = 1; line.at < argc && out->command == NULL; line.at++) {
        TRY(read_argument(&line, out, why));
        if (out->is_answered) {
            return OK;
        }
    }
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (options[i].parse != agent_key_list_parse && options[i].parse != parse_exposed) {
            cli_warn_if_repeated(&line, i, "novakms-agent");
        }
    }
    TRY(check_command(out, why));
    TRY(check_aws_port(out, why));
    if (out->app_path != NULL) {
        TRY(read_app_environment(&line, why));
    } else {
        TRY(cli_read_environment(&line, out->odyn_url == NULL, why));
        TRY(cli_where_check(&out->where, why));
    }
    cli_warn_if_blank("NOVAKMS_MEASUREMENT", out->where.measurements, "novakms-agent");
    if (out->where.attestation_root != NULL && out->where.measurements == NULL) {
        return FAIL(why, INVALID, "--attestation-root needs --measurement.");
    }
    TRY(out->app_path != NULL ? read_app(out, why) : check_identity(out, why));
    return settle_network(out, why);
}

bool agent_is_secret(const struct agent_options *o, const char *entry) {
    const struct span name = { (const uint8_t *)entry, strcspn(entry, "=") };
    return o->secret_names != NULL && has_name(text_setting(o->secret_names), name);
}

bool agent_is_setting(const char *entry) {
    /* text_variable also finds a name behind a byte-order mark. */
    const struct span name =
        text_trim((struct span){ (const uint8_t *)entry, strcspn(entry, "=") });
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (options[i].env != NULL && span_equal(name, span_str(options[i].env))) {
            return true;
        }
    }
    return false;
}
