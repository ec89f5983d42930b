/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for derived keys and stored values: their options, help and examples. */
#include "novakmsctl/commands/groups.h"
#include "novakmsctl/commands/kv/batch.h"
#include "novakmsctl/commands/kv/kv.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/run.h"
#include "novakmsctl/common/shared_options.h"

static bool parse_length(const char *text, void *field) {
    uint64_t value = 0;
    bool ok = cli_parse_count(text, CTL_LENGTH_MAX, &value);
    *(uint32_t *)field = (uint32_t)value;
    return ok;
}

static bool parse_kdf(const char *text, void *field) {
    static const char *const names[] = { "nova-v1", "nova-v2" };
    size_t i = ctl_name_index(text, names, 2);
    struct ctl_kv_options *kv = field;
    kv->has_kdf = true;
    kv->kdf = i == 1 ? NOVAKMS_KDF_NOVA_V2 : NOVAKMS_KDF_NOVA_V1;
    return i < 2;
}

static bool parse_durability(const char *text, void *field) {
    static const char *const names[] = { "local", "one-peer", "quorum" };
    static const enum novakms_durability values[] = { NOVAKMS_DURABILITY_LOCAL,
                                                      NOVAKMS_DURABILITY_ONE_PEER,
                                                      NOVAKMS_DURABILITY_QUORUM };
    size_t i = ctl_name_index(text, names, 3);
    *(enum novakms_durability *)field = i < 3 ? values[i] : NOVAKMS_DURABILITY_LOCAL;
    return i < 3;
}

static const struct cli_option options[] = {
    { "context", "TEXT", NULL, 0, ctl_parse_any_text, CTL_FIELD(kv.context), "a text",
      "Additional input to the derivation." },
    { "length", "N", NULL, 0, parse_length, CTL_FIELD(kv.length), "a number from 1 to 1024",
      "Key length in bytes. Default 32." },
    { "kdf", "nova-v1|nova-v2", "NOVAKMS_KDF", 0, parse_kdf, CTL_FIELD(kv), "nova-v1 or nova-v2",
      "The key derivation function. Default nova-v1; use nova-v2 for new keys." },
    { "durability", "local|one-peer|quorum", "NOVAKMS_DURABILITY", 0, parse_durability,
      CTL_FIELD(kv.durability), "local, one-peer or quorum",
      "Which nodes must have the write before it succeeds. Default local; quorum survives a node's "
      "loss." },
    { "only-new", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(kv.only_new), "",
      "Fail if the key already has a value." },
    { "proven-absence", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(kv.proven_absence), "",
      "Report a missing key only if no quorum write can have been missed." },
    { "if-version", "VERSION|absent|any", NULL, 0, ctl_condition_parse, CTL_FIELD(kv.if_version),
      "a version as get --consistent shows it, absent or any",
      "Write only if the key has VERSION, or no value (absent). Atomic across the cluster." },
    { "or-same", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(kv.or_same), "",
      "With a condition: also succeed if the key holds this value. For retries." },
    { "consistent", NULL, NULL, 0, ctl_parse_flag, CTL_FIELD(kv.consistent), "",
      "Read the latest value from a majority of the cluster, and show its version." },
    { "limit", "N", NULL, 0, cli_parse_u64, CTL_FIELD(kv.limit), "a number, 1 or more",
      "At most N keys. Default all." },
};

static const char *check_raw_json(const struct ctl_options *o) {
    if (o->json && o->format == CTL_FORMAT_RAW && o->out == NULL) {
        return "--json writes hex or base64, not --format raw.";
    }
    return NULL;
}

static const char *check_put(const struct ctl_options *o) {
    if ((o->operand_count == 2) == (o->file != NULL)) {
        return "put needs exactly one of VALUE, --file FILE and - (standard input).";
    }
    if (o->kv.only_new && o->kv.if_version.kind != NOVAKMS_CONDITION_UNSPECIFIED) {
        return "--only-new and --if-version exclude each other; use --if-version absent.";
    }
    if (o->kv.or_same && o->kv.if_version.kind == NOVAKMS_CONDITION_UNSPECIFIED) {
        return "--or-same needs --if-version.";
    }
    return NULL;
}

static const char *check_delete(const struct ctl_options *o) {
    if (o->kv.if_version.kind == NOVAKMS_CONDITION_ABSENT) {
        return "--if-version of delete must be a version or any.";
    }
    return NULL;
}

static bool is_batch_put(const struct ctl_options *o) {
    return strcmp(o->operands[0], "put") == 0;
}

static enum ctl_exit call_with_defaults(const struct ctl_options *o, struct novakms *client) {
    const struct app_file *file = ctl_running_app();
    struct ctl_options filled = *o;
    if (file != NULL && !o->kv.has_kdf && file->derive_kdf == NOVAKMS__V1__KDF__KDF_NOVA_V2) {
        filled.kv.kdf = NOVAKMS_KDF_NOVA_V2;
    }
    if (file != NULL && !o->generation.is_given) {
        filled.generation.number = file->derive_generation;
    }
    return o->command->call(&filled, client);
}

static enum ctl_exit run_derive(const struct ctl_options *o) {
    AUTO(app_file_close) struct app_file file = { 0 };
    const char *path = o->app.path == NULL ? ctl_nearby_read(&file) : NULL;
    const bool has_other_kdf = !o->kv.has_kdf && file.derive_kdf == NOVAKMS__V1__KDF__KDF_NOVA_V2;
    if (path != NULL &&
        (has_other_kdf || (!o->generation.is_given && file.derive_generation != 0))) {
        ctl_warn("warning: the application file has other defaults, which yield another key. To "
                 "use them, add --app %s",
                 path);
    }
    return ctl_run_as_app(o, call_with_defaults, CTL_IDENTITY_CALLS);
}

static enum ctl_exit run_batch(const struct ctl_options *o) {
    if (strcmp(o->operands[0], "derive") == 0) {
        return run_derive(o);
    }
    if (o->app.path != NULL) {
        ctl_complain("--app is only for batch derive.");
        return CTL_USAGE;
    }
    return ctl_run_call(o, ctl_batch, CTL_IDENTITY_CALLS);
}

static const struct ctl_option_use derive_options[] = {
    { .name = "app", .help = "Take the cluster and the defaults from this application file." },
    { .name = "context" },
    { .name = "length", .help = "The key's length, from 1 to 1024 bytes. Default 32." },
    { .name = "kdf" },
    { .name = "generation", .help = "The generation of the master secret. Default 0." },
    { .name = "format", .help = "How the key is written. Default hex." },
    { 0 },
};

static const struct ctl_option_use put_options[] = {
    { .name = "file", .help = "Take the value from FILE (- is standard input)." },
    { .name = "format", .help = "How the value is read. Default raw." },
    { .name = "key-format" },
    { .name = "ttl", .help = "The value expires after TIME. Default never." },
    { .name = "durability" },
    { .name = "only-new" },
    { .name = "if-version" },
    { .name = "or-same" },
    { 0 },
};

static const struct ctl_option_use get_options[] = {
    { .name = "out" },
    { .name = "format", .help = "How the value is written. Default raw, or base64 inside JSON." },
    { .name = "key-format" },
    { .name = "proven-absence" },
    { .name = "consistent" },
    { 0 },
};

static const struct ctl_option_use delete_options[] = {
    { .name = "key-format" },
    { .name = "durability" },
    { .name = "if-version",
      .help = "Delete only if the key has VERSION. Atomic across the cluster.",
      .operand = "VERSION|any" },
    { 0 },
};

static const struct ctl_option_use list_options[] = {
    { .name = "prefix" },
    { .name = "limit" },
    { .name = "key-format", .help = "How --prefix is read and keys are written. Default raw." },
    { 0 },
};

static const struct ctl_option_use batch_options[] = {
    { .name = "app", .help = "Derive with the cluster and the defaults of this application file." },
    { .name = "format",
      .help = "How values and derived keys are encoded. By default, put reads text, get writes "
              "base64 and derive writes hex." },
    { .name = "key-format", .help = "How each item's key is read. Default raw." },
    { .name = "kdf",
      .help = "The key derivation function for items that name none. Default nova-v1; use nova-v2 "
              "for new keys." },
    { .name = "generation",
      .help = "The generation of the master secret for items that name none. Default 0." },
    { .name = "durability" },
    { .name = "or-same" },
    { .name = "consistent" },
    { 0 },
};

static const struct ctl_command commands[] = {
    {
        .name = "derive",
        .operands = "PATH",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Derive a key of the application.",
        .example = "derive db/master --kdf nova-v2",
        .options = derive_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = check_raw_json,
        .call = ctl_derive,
        .run = run_derive,
    },
    {
        .name = "put",
        .operands = "KEY (VALUE | --file FILE | -)",
        .operand_min = 1,
        .operand_max = 2,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Store a value: VALUE itself, a file's bytes, or standard input (-).",
        .example = "put config/tls --file key.pem --ttl 30d --durability quorum",
        .options = put_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = check_put,
        .has_secret_operand = true,
        .call = ctl_put,
        .identity = CTL_IDENTITY_CALLS,
        .needs_anchors = ctl_always,
    },
    {
        .name = "get",
        .operands = "KEY",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Read a value.",
        .example = "get config/tls --out key.pem",
        .options = get_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = check_raw_json,
        .call = ctl_get,
        .identity = CTL_IDENTITY_CALLS,
    },
    {
        .name = "delete",
        .operands = "KEY",
        .operand_min = 1,
        .operand_max = 1,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Delete a value; a missing key is not an error.",
        .example = "delete config/tls --durability quorum",
        .options = delete_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .check = check_delete,
        .call = ctl_delete,
        .identity = CTL_IDENTITY_CALLS,
    },
    {
        .name = "list",
        .operands = "",
        .roles = CTL_ROLE_APPLICATION,
        .help = "List keys in byte order, one per line.",
        .example = "list --prefix config/",
        .options = list_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .call = ctl_list,
        .identity = CTL_IDENTITY_CALLS,
    },
    {
        .name = "batch",
        .operands = "(derive|get|put) (FILE | -)",
        .operand_min = 2,
        .operand_max = 2,
        .roles = CTL_ROLE_APPLICATION,
        .help = "Run up to 256 operations from a JSON array in one call. Writes JSON.",
        .example = "batch put items.json --durability quorum",
        .options = batch_options,
        .option_sets = CTL_CALLER_OPTIONS,
        .call = ctl_batch,
        .run = run_batch,
        .needs_anchors = is_batch_put,
    },
};

const struct ctl_group ctl_kv_group = {
    .commands = commands,
    .command_count = sizeof(commands) / sizeof(commands[0]),
    .options = options,
    .option_count = sizeof(options) / sizeof(options[0]),
};
