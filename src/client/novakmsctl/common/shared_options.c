/* SPDX-License-Identifier: Apache-2.0 */
/* The options that several groups of commands use, and the parsers of their values. */
#include "novakmsctl/common/shared_options.h"

#include <string.h>

#include "base/text.h"

bool ctl_append_text(const char *text, const char **values, size_t count) {
    size_t i = 0;
    while (i < count && values[i] != NULL) {
        i++;
    }
    return i < count && cli_parse_text(text, &values[i]);
}

bool ctl_parse_any_text(const char *text, void *field) {
    memcpy(field, &text, sizeof(text));
    return true;
}

bool ctl_parse_flag(const char *text, void *field) {
    (void)text;
    *(bool *)field = true;
    return true;
}

size_t ctl_name_index(const char *text, const char *const names[], size_t count) {
    size_t i = 0;
    while (i < count && !text_is(text_setting(text), names[i])) {
        i++;
    }
    return i;
}

bool ctl_parse_format(const char *text, void *field) {
    static const char *const names[] = { "hex", "base64", "raw" };
    static const enum ctl_format values[] = { CTL_FORMAT_HEX, CTL_FORMAT_BASE64, CTL_FORMAT_RAW };
    size_t i = ctl_name_index(text, names, 3);
    *(enum ctl_format *)field = i < 3 ? values[i] : CTL_FORMAT_DEFAULT;
    return i < 3;
}

/* Also accepts the forms of a public key. */
static bool parse_output_format(const char *text, void *field) {
    static const char *const names[] = { "pem", "jwk", "address" };
    static const enum ctl_format values[] = { CTL_FORMAT_PEM, CTL_FORMAT_JWK, CTL_FORMAT_ADDRESS };
    size_t i = ctl_name_index(text, names, 3);
    if (i == 3) {
        return ctl_parse_format(text, field);
    }
    *(enum ctl_format *)field = values[i];
    return true;
}

static bool parse_generation(const char *text, void *field) {
    uint64_t number = 0;
    bool ok = bytes_parse_decimal(text_setting(text), NOVAKMS_GENERATION_MAX, &number).err == E_OK;
    *(struct ctl_generation *)field = (struct ctl_generation){ true, (uint32_t)number };
    return ok;
}

static bool parse_ttl(const char *text, void *field) {
    uint64_t *ttl_ms = field;
    return cli_parse_duration(text, CTL_TTL_MS_MAX, ttl_ms) && *ttl_ms > 0;
}

/* "-" means standard output, the default. */
static bool parse_out(const char *text, void *field) {
    *(const char **)field = strcmp(text, "-") == 0 ? NULL : text;
    return text[0] != '\0';
}

static bool parse_signer(const char *text, void *field) {
    return ctl_append_text(text, field, CTL_SIGNER_COUNT_MAX);
}

static bool parse_administrator(const char *text, void *field) {
    static const char *const names[] = { "allow", "refuse" };
    const size_t i = ctl_name_index(text, names, 2);
    *(enum ctl_administrator *)field = i == 0 ? CTL_ADMINISTRATOR_ALLOW : CTL_ADMINISTRATOR_REFUSE;
    return i < 2;
}

const char *ctl_check_origin_options(const struct ctl_options *o) {
    return o->origin_measurements != NULL && o->origin == NULL
               ? "--origin-measurement needs --origin FILE."
               : NULL;
}

const struct cli_option ctl_shared_options[] = {
    { "cluster", "FILE", "NOVAKMS_CLUSTER", CTL_CLUSTER_OPTIONS, cli_parse_text,
      CTL_FIELD(cluster.path), "a file",
      "The file from `cluster init`, which names the chain, the contracts and an RPC server." },
    CLI_WHERE_OPTIONS(CTL_NODE_OPTIONS, CTL_CLUSTER_OPTIONS),
    CLI_ATTESTATION_OPTIONS(CTL_ATTESTATION_OPTIONS, "NOVAKMS_ATTESTATION_ROOT"),
    CLI_IDENTITY_OPTION(CTL_IDENTITY_OPTIONS, "The caller's key file."),
    { "anchor-dir", "DIR", "NOVAKMS_ANCHOR_DIR", CTL_CLUSTER_OPTIONS, cli_parse_text,
      CTL_FIELD(anchor_dir), "a directory", "Where your anchors are. Default ~/.novakms/anchors." },
    { "strict-rule", "RULE", NULL, 0, ctl_parse_strict, CTL_FIELD(strict),
      "given once, as off or as PIN,REVIEWED[,DETACHED]... from your verification of the build",
      "The build's rule for generations, as your own verification has printed it; or off, to "
      "accept a build without \"strict on\"." },
    { "origin", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(origin), "a file",
      "Verify the master secret's origin in this file, which doctor --new-cluster has saved." },
    { "origin-measurement", "0x...", NULL, 0, cli_parse_measurements,
      CTL_FIELD(origin_measurements), "given once, with " CLIENT_MEASUREMENTS_RULE,
      "The code that generated the master secret, if the cluster has been upgraded since. "
      "Default: --measurement, or your anchor." },
    { "administrator", "allow|refuse", NULL, 0, parse_administrator, CTL_FIELD(administrator),
      "allow or refuse",
      "Whether to accept a registry with an administrator, such as the platform's. Default: "
      "refuse with --origin or the addresses of an AppRegistry, otherwise allow." },
    { "nodes", "N", NULL, 0, cli_parse_text, CTL_FIELD(nodes), "a number, or a list of ports",
      "How many nodes the cluster should have. Default 3." },
    { "format", "hex|base64|raw", NULL, 0, parse_output_format, CTL_FIELD(format),
      "hex, base64 or raw; for a public key also pem, jwk or address", NULL },
    { "key-format", "hex|base64|raw", NULL, 0, ctl_parse_format, CTL_FIELD(key_format),
      "hex, base64 or raw", "How KEY is read. Default raw." },
    { "json", NULL, NULL, CTL_OUTPUT_OPTIONS, ctl_parse_flag, CTL_FIELD(json), "",
      "Write one JSON object." },
    { "generation", "N", NULL, 0, parse_generation, CTL_FIELD(generation), "a number from 0 to 128",
      NULL },
    { "file", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(file), "a file",
      "Take the input from FILE instead of standard input (-)." },
    { "ttl", "TIME", NULL, 0, parse_ttl, CTL_FIELD(ttl_ms),
      "a time with a unit of ms, s, m, h or d, at most 3650d", NULL },
    { "out", "FILE", NULL, 0, parse_out, CTL_FIELD(out), "a file",
      "Write the result to FILE (mode 0600 when new; - is standard output)." },
    { "signer", "0x...", NULL, 0, cli_parse_text, CTL_FIELD(signer), "0x and 40 hex digits",
      "The cluster's statement signer, from a source that you trust. For several generations: "
      "0=0x...,1=0x..." },
    { "prefix", "TEXT", NULL, 0, ctl_parse_any_text, CTL_FIELD(prefix), "a text",
      "Only keys that start with TEXT." },
    { "permission", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(permission), "a file",
      "The file that permit wrote for --identity's wallet." },
    { "app-id", "N", NULL, 0, cli_parse_u64, CTL_FIELD(app_id),
      "a number from 1 to 18446744073709551615", NULL },
    { "sign-with", "PROGRAM", NULL, 0, parse_signer, CTL_FIELD(sign_with),
      "a program, and be given at most 16 times",
      "Sign with a program, such as 'cast wallet sign --ledger'. Repeatable, for a Safe's "
      "owners." },
    { "request", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(request), "a file",
      "Only write a request to FILE, to be signed elsewhere with request sign." },
    { "submit", "FILE", NULL, 0, parse_signer, CTL_FIELD(submit),
      "a file, and be given at most 16 times",
      "Use the signatures in this request. Repeatable, for copies that were signed separately." },
    { "show-text", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(show_text), "",
      "Only show the text to sign with another program." },
    { "issued", "N", NULL, 0, cli_parse_u64, CTL_FIELD(issued_unix_ms),
      "a time in Unix milliseconds", "With --signature: the time that --show-text printed." },
    { "recipient", "age1...", NULL, 0, cli_parse_text, CTL_FIELD(recipient), "an age recipient",
      "The custodian's public key, if the --identity file does not name it." },
    { "skip-attestation", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(skips_attestation), "",
      "Accept a node whose attestation document is missing or fails." },
    { "text", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(text), "a file", NULL },
    { "yes", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(yes), "", "Do not ask for confirmation." },
    { "safe-file", "FILE", NULL, 0, cli_parse_text, CTL_FIELD(safe_file), "a file",
      "Also write the transactions to FILE, for a Safe's Transaction Builder." },
    { "until", "N", NULL, 0, cli_parse_u64, CTL_FIELD(until_unix_s), "a time in Unix seconds",
      "The expiry in the text that --signature signs." },
    { "signature", "0x...", NULL, 0, cli_parse_text, CTL_FIELD(signature), "0x and hex digits",
      "The owner's signature of the text that the command has shown. Separate those of a Safe's "
      "owners by commas." },
};
const size_t ctl_shared_option_count = sizeof(ctl_shared_options) / sizeof(ctl_shared_options[0]);
