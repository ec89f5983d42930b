/* SPDX-License-Identifier: Apache-2.0 */
/* The commands for keys, values and status, and the dispatch of all commands. */
#include "novakmsctl/commands/kv/commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hex.h"
#include "base/text.h"
#include "libnovakms/novakms_usage.h"
#include "novakmsctl/commands/approve/approve.h"
#include "novakmsctl/commands/audit/audit.h"
#include "novakmsctl/commands/backup/backup.h"
#include "novakmsctl/commands/identity/certificate.h"
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/commands/kv/batch.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/commands/rotate/rotate.h"
#include "novakmsctl/commands/verify/verify.h"
#include "novakmsctl/common/connect.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/owner.h"
#include "novakmsctl/common/tables.h"

/* Exceeds any node's frame size, so that the node's own error message names its limit. */
#define VALUE_BYTES_MAX ((size_t)5 * 1024 * 1024)
#define LIST_PAGE_MAX 1000u
#define KEY_SHOWN_BYTES 84

static void result_free(struct novakms_result **result) {
    novakms_free(result);
}

static void client_close(struct novakms **client) {
    novakms_close(client);
}

static void span_free(struct novakms_span *span) {
    ctl_free((void *)(uintptr_t)span->ptr);
}

#define RESULT __attribute__((cleanup(result_free))) struct novakms_result *
#define OWNED_SPAN __attribute__((cleanup(span_free))) struct novakms_span

static bool read_key(const struct ctl_options *o, struct novakms_span *out) {
    return ctl_read_text("KEY", novakms_text(o->operands[0]), o->key_format, out);
}

static enum ctl_exit run_derive(const struct ctl_options *o, struct novakms *client) {
    struct novakms_derive_at_args args = {
        .path = novakms_text(o->operands[0]),
        .length = o->length,
        .kdf = o->kdf,
        .generation = o->generation.number,
    };
    if (o->context != NULL) {
        args.context = novakms_text(o->context);
    }
    RESULT result = NULL;
    if (novakms_derive_at(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    enum ctl_format format = ctl_format_or(o->format, CTL_FORMAT_HEX);
    if (!o->json) {
        return ctl_write_bytes(STDOUT_FILENO, result->bytes, format);
    }
    /* A cluster that has never rotated gives the released output, unless the option is used. */
    const bool has_generations = o->generation.is_given || result->newest_generation > 0;
    return ctl_json_print(
        json_pack("{s:o,s:s,s:o*,s:o*}", "key", ctl_json_bytes(result->bytes, format), "format",
                  ctl_format_name(format), "generation",
                  has_generations ? json_integer(args.generation) : NULL, "newest_generation",
                  has_generations ? json_integer(result->newest_generation) : NULL));
}

/* Reads the value from the operand, a file or standard input, and decodes it by --format. */
static bool read_value(const struct ctl_options *o, struct novakms_span *out) {
    if (o->file == NULL && strcmp(o->operands[1], "-") != 0) {
        return ctl_read_text("VALUE", novakms_text(o->operands[1]), o->format, out);
    }
    AUTO(ctl_input_close) struct ctl_input input = { 0 };
    return ctl_input_init(&input, o->file,
                          "a value (novakmsctl usage shows the node's lower limit)",
                          VALUE_BYTES_MAX) &&
           ctl_read_text(input.name, (struct novakms_span){ input.bytes, input.len }, o->format,
                         out);
}

static enum ctl_exit put_if(const struct ctl_options *o, struct novakms *client,
                            struct novakms_span key, struct novakms_span value) {
    const struct novakms_put_if_args args = { .key = key,
                                              .value = value,
                                              .ttl_ms = o->ttl_ms,
                                              .condition = o->if_version.kind,
                                              .version = o->if_version.version,
                                              .or_same = o->or_same };
    RESULT result = NULL;
    if (novakms_put_if(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report_conditional(result);
    }
    if (o->json) {
        return ctl_json_print(ctl_json_put_if(result));
    }
    char version[CTL_VERSION_TEXT_BYTES];
    printf("%s\n", ctl_version_text(&result->version, version));
    return CTL_DONE;
}

static enum ctl_exit run_put(const struct ctl_options *o, struct novakms *client) {
    OWNED_SPAN key = { 0 };
    OWNED_SPAN value = { 0 };
    if (!read_key(o, &key)) {
        return CTL_USAGE;
    }
    if (!read_value(o, &value)) {
        return o->file == NULL ? CTL_USAGE : CTL_OTHER;
    }
    if (o->if_version.kind != NOVAKMS_CONDITION_UNSPECIFIED) {
        return put_if(o, client, key, value);
    }
    const struct novakms_put_args args = {
        .key = key, .value = value, .ttl_ms = o->ttl_ms, .durability = o->durability
    };
    RESULT result = NULL;
    enum novakms_code called =
        o->only_new ? novakms_put_new(client, &args, &result) : novakms_put(client, &args, &result);
    if (called != NOVAKMS_OK) {
        return ctl_report(result);
    }
    if (!o->json) {
        return CTL_DONE;
    }
    return ctl_json_print(json_pack("{s:o}", "stamp", ctl_json_stamp(&result->stamp)));
}

/* A value as JSON, or where it went. */
static json_t *value_json(const struct ctl_options *o, const struct novakms_result *result) {
    enum ctl_format format = ctl_format_or(o->format, CTL_FORMAT_BASE64);
    json_t *value =
        o->out == NULL
            ? json_pack("{s:o,s:s}", "value", ctl_json_bytes(result->bytes, format), "format",
                        ctl_format_name(format))
            : json_pack("{s:o,s:s}", "file", ctl_json_text(o->out), "format",
                        o->format == CTL_FORMAT_DEFAULT ? "raw" : ctl_format_name(o->format));
    json_t *rest = json_pack(
        "{s:o*,s:o,s:o,s:b}", "version", o->consistent ? ctl_json_version(&result->version) : NULL,
        "stamp", ctl_json_stamp(&result->stamp), "expires_unix_ms",
        ctl_json_u64(result->expires_unix_ms), "may_miss", (int)result->may_miss);
    if (value != NULL && json_object_update(value, rest) != 0) {
        json_decref(value);
        value = NULL;
    }
    json_decref(rest);
    return value;
}

/* A node's key works like an application's, but no application's data is there. */
static bool is_nodes_key(struct novakms *client) {
    RESULT result = NULL;
    return novakms_whoami(client, NULL, &result) == NOVAKMS_OK && result->caller.is_kms_member;
}

static enum novakms_code call_get(const struct ctl_options *o, struct novakms *client,
                                  struct novakms_span key, struct novakms_result **out) {
    const struct novakms_get_args args = { .key = key };
    if (o->consistent) {
        return novakms_get_latest(client, &args, out);
    }
    return o->proven_absence ? novakms_get_proven(client, &args, out)
                             : novakms_get(client, &args, out);
}

/* Writes the version to standard output, unless the value went there. */
static void print_version(const struct ctl_options *o, const struct novakms_stamp *version) {
    char text[CTL_VERSION_TEXT_BYTES];
    if (o->out == NULL || ctl_is_standard_output(o->out)) {
        (void)fprintf(stderr, "version: %s\n", ctl_version_text(version, text));
    } else {
        printf("%s\n", ctl_version_text(version, text));
    }
}

static enum ctl_exit run_get(const struct ctl_options *o, struct novakms *client) {
    OWNED_SPAN key = { 0 };
    if (!read_key(o, &key)) {
        return CTL_USAGE;
    }
    RESULT result = NULL;
    enum novakms_code called = call_get(o, client, key, &result);
    if (called == NOVAKMS_NOT_FOUND) {
        char shown[KEY_SHOWN_BYTES];
        text_copy(o->operands[0], shown, sizeof(shown));
        (void)snprintf(
            result->text, sizeof(result->text), "the key \"%s\" holds no value%s", shown,
            is_nodes_key(client) ? "; --identity is a KMS node's key, not an application's" : "");
    }
    if (called != NOVAKMS_OK) {
        return ctl_report(result);
    }
    enum ctl_format format = ctl_format_or(o->format, CTL_FORMAT_RAW);
    enum ctl_exit code = CTL_DONE;
    if (o->out != NULL) {
        code = ctl_write_file(o, o->out, result->bytes, format);
    } else if (!o->json) {
        code = ctl_write_bytes(STDOUT_FILENO, result->bytes, format);
    }
    if (o->consistent && !o->json && code == CTL_DONE) {
        print_version(o, &result->version);
    }
    return o->json && code == CTL_DONE ? ctl_json_print(value_json(o, result)) : code;
}

static enum ctl_exit run_delete(const struct ctl_options *o, struct novakms *client) {
    OWNED_SPAN key = { 0 };
    if (!read_key(o, &key)) {
        return CTL_USAGE;
    }
    RESULT result = NULL;
    if (o->if_version.kind != NOVAKMS_CONDITION_UNSPECIFIED) {
        const struct novakms_delete_if_args args = { .key = key,
                                                     .condition = o->if_version.kind,
                                                     .version = o->if_version.version };
        if (novakms_delete_if(client, &args, &result) != NOVAKMS_OK) {
            return ctl_report_conditional(result);
        }
    } else {
        const struct novakms_delete_args args = { .key = key, .durability = o->durability };
        if (novakms_delete(client, &args, &result) != NOVAKMS_OK) {
            return ctl_report(result);
        }
    }
    if (!o->json) {
        return CTL_DONE;
    }
    return ctl_json_print(json_pack("{s:o,s:b}", "stamp", ctl_json_stamp(&result->stamp), "existed",
                                    (int)result->existed));
}

/* One key of a list as JSON. Keys are any bytes: as text where they are text, else in base64. */
static json_t *entry_json(const struct novakms_item *item, enum ctl_format format) {
    bool raw = format == CTL_FORMAT_DEFAULT || format == CTL_FORMAT_RAW;
    json_t *key = raw ? ctl_json_bytes(item->key, CTL_FORMAT_RAW) : NULL;
    const char *name = "raw";
    if (key == NULL) {
        enum ctl_format text = raw ? CTL_FORMAT_BASE64 : format;
        key = ctl_json_bytes(item->key, text);
        name = ctl_format_name(text);
    }
    return json_pack("{s:o,s:s,s:o,s:o,s:o}", "key", key, "format", name, "value_bytes",
                     ctl_json_u64(item->value_bytes), "stamp", ctl_json_stamp(&item->stamp),
                     "expires_unix_ms", ctl_json_u64(item->expires_unix_ms));
}

static enum ctl_exit print_page(const struct ctl_options *o, const struct novakms_result *page) {
    enum ctl_exit code = CTL_DONE;
    if (!o->json) {
        for (size_t i = 0; code == CTL_DONE && i < page->item_count; i++) {
            code = ctl_write_key(page->items[i].key, o->key_format);
        }
        return code;
    }
    json_auto_t *entries = json_array();
    for (size_t i = 0; i < page->item_count; i++) {
        if (json_array_append_new(entries, entry_json(&page->items[i], o->key_format)) != 0) {
            ctl_complain("out of memory.");
            return CTL_OTHER;
        }
    }
    return ctl_json_stream("entries", entries);
}

static enum ctl_exit list_pages(const struct ctl_options *o, struct novakms *client,
                                struct novakms_span prefix, bool *is_empty) {
    RESULT page = NULL;
    *is_empty = true;
    uint64_t left = o->limit == 0 ? UINT64_MAX : o->limit;
    do {
        struct novakms_list_args args = {
            .prefix = prefix,
            .limit = left < LIST_PAGE_MAX ? (uint32_t)left : LIST_PAGE_MAX,
        };
        if (page != NULL) {
            args.page_token = page->page_token;
        }
        struct novakms_result *next = NULL;
        enum novakms_code called = novakms_list(client, &args, &next);
        novakms_free(&page);
        page = next;
        if (called != NOVAKMS_OK) {
            return ctl_report(page);
        }
        enum ctl_exit code = print_page(o, page);
        if (code != CTL_DONE) {
            return code;
        }
        *is_empty = *is_empty && page->item_count == 0;
        left -= page->item_count < left ? page->item_count : left;
    } while (left > 0 && page->page_token.len > 0);
    return CTL_DONE;
}

static enum ctl_exit run_list(const struct ctl_options *o, struct novakms *client) {
    OWNED_SPAN prefix = { 0 };
    if (o->prefix != NULL &&
        !ctl_read_text("--prefix", novakms_text(o->prefix), o->key_format, &prefix)) {
        return CTL_USAGE;
    }
    bool is_empty = false;
    enum ctl_exit code = list_pages(o, client, prefix, &is_empty);
    if (code == CTL_DONE && is_empty && is_nodes_key(client)) {
        ctl_complain("the list is empty because --identity is a KMS node's key, not an "
                     "application's.");
    }
    return code;
}

static enum ctl_exit run_usage(const struct ctl_options *o, struct novakms *client) {
    RESULT result = NULL;
    if (novakms_usage(client, NULL, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    const struct novakms_app_usage *u = result->usage;
    if (o->json) {
        return ctl_json_print(json_pack(
            "{s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o}", "used_bytes", ctl_json_u64(u->used_bytes),
            "quota_bytes", ctl_json_u64(u->quota_bytes), "keys_and_secrets_bytes",
            ctl_json_u64(u->keys_and_secrets_bytes), "value_count", ctl_json_u64(u->value_count),
            "tombstone_count", ctl_json_u64(u->tombstone_count), "max_tombstones",
            ctl_json_u64(u->max_tombstones), "tombstone_retention_ms",
            ctl_json_u64(u->tombstone_retention_ms), "max_value_bytes",
            ctl_json_u64(u->max_value_bytes), "rate_limit_per_minute",
            ctl_json_u64(u->rate_limit_per_minute)));
    }
    printf("storage           %" PRIu64 " of %" PRIu64 " bytes\n", u->used_bytes, u->quota_bytes);
    printf("keys and secrets  %" PRIu64 " bytes\n", u->keys_and_secrets_bytes);
    printf("values            %" PRIu64 ", each of at most %" PRIu64 " bytes\n", u->value_count,
           u->max_value_bytes);
    printf("tombstones        %" PRIu64 " of %" PRIu64 ", each kept for at least %" PRIu64 " s\n",
           u->tombstone_count, u->max_tombstones, u->tombstone_retention_ms / 1000);
    if (u->rate_limit_per_minute == 0) {
        printf("rate limit        none\n");
    } else {
        printf("rate limit        %" PRIu64 " calls a minute\n", u->rate_limit_per_minute);
    }
    return CTL_DONE;
}

static enum ctl_exit run_whoami(const struct ctl_options *o, struct novakms *client) {
    RESULT result = NULL;
    if (novakms_whoami(client, NULL, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    const struct novakms_caller *c = &result->caller;
    if (o->json) {
        return ctl_json_print(json_pack(
            "{s:o,s:o,s:o,s:o,s:b}", "wallet", ctl_json_wallet(c->wallet), "app_id",
            ctl_json_u64(c->app_id), "version_id", ctl_json_u64(c->version_id), "instance_id",
            ctl_json_u64(c->instance_id), "is_kms_member", (int)c->is_kms_member));
    }
    char wallet[NOVAKMS_WALLET_TEXT_BYTES];
    printf("wallet      %s\napp         %" PRIu64 "\nversion     %" PRIu64 "\ninstance    %" PRIu64
           "\nkms member  %s\n",
           ctl_wallet_text(c->wallet, wallet), c->app_id, c->version_id, c->instance_id,
           c->is_kms_member ? "yes" : "no");
    return CTL_DONE;
}

static json_t *signers_json(const struct novakms_result *result) {
    json_t *object = json_object();
    for (size_t i = 0; i < result->signer_count; i++) {
        char name[sizeof("4294967295")];
        (void)snprintf(name, sizeof(name), "%" PRIu32, result->signers[i].generation);
        if (json_object_set_new(object, name, ctl_json_wallet(result->signers[i].address)) != 0) {
            json_decref(object);
            return NULL;
        }
    }
    return object;
}

static json_t *status_json(const struct novakms_result *result) {
    const struct novakms_node_status *n = &result->node;
    const uint8_t *signer = result->statement_signer.ptr;
    json_t *degraded = json_array();
    for (size_t i = 0; i < result->degraded_count; i++) {
        degraded = ctl_json_add_degradation(degraded, &result->degraded[i]);
    }
    return json_pack("{s:b,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:{s:o,s:o,s:o,s:o}}",
                     "serving", (int)n->serving, "reason", ctl_json_text(n->reason), "degraded",
                     degraded, "version", ctl_json_text(n->version), "uptime_ms",
                     ctl_json_u64(n->uptime_ms), "wallet", ctl_json_wallet(n->wallet), "chain_id",
                     ctl_json_u64(n->chain_id), "kms_app_id", ctl_json_u64(n->kms_app_id),
                     "master_secret_hash", ctl_json_bytes(n->master_secret_hash, CTL_FORMAT_HEX),
                     "statement_signer", signer == NULL ? json_null() : ctl_json_wallet(signer),
                     "statement_signers", signers_json(result), "total_instances",
                     ctl_json_u64(n->instance_count), "data_store", "namespaces",
                     ctl_json_u64(n->namespace_count), "total_keys", ctl_json_u64(n->key_count),
                     "total_bytes", ctl_json_u64(n->stored_bytes), "tombstones",
                     ctl_json_u64(n->tombstone_count));
}

static enum ctl_exit run_status(const struct ctl_options *o, struct novakms *client) {
    RESULT result = NULL;
    if (novakms_status(client, NULL, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    const struct novakms_node_status *n = &result->node;
    if (o->json) {
        return ctl_json_print(status_json(result));
    }
    char wallet[NOVAKMS_WALLET_TEXT_BYTES];
    char hash[HEX_TEXT_BYTES(NOVAKMS_HASH_BYTES)] = "none";
    if (n->master_secret_hash.len == NOVAKMS_HASH_BYTES) {
        hex_encode((struct span){ n->master_secret_hash.ptr, NOVAKMS_HASH_BYTES }, hash);
    }
    printf("serving      %s", n->serving ? "yes" : "no: ");
    ctl_print_text(stdout, n->serving ? "" : n->reason);
    printf("\n");
    for (size_t i = 0; i < result->degraded_count; i++) {
        ctl_print_degradation("degraded     ", &result->degraded[i]);
    }
    printf("version      ");
    ctl_print_text(stdout, n->version);
    printf("\nuptime       %" PRIu64 " s\nwallet       %s\n", n->uptime_ms / 1000,
           ctl_wallet_text(n->wallet, wallet));
    printf("chain        %" PRIu64 "\nkms app      %" PRIu64
           "\nsecret hash  %s\ninstances    %" PRIu64 "\n",
           n->chain_id, n->kms_app_id, hash, n->instance_count);
    printf("namespaces   %" PRIu64 "\nkeys         %" PRIu64 "\nstored       %" PRIu64
           " bytes\ntombstones   %" PRIu64 "\n",
           n->namespace_count, n->key_count, n->stored_bytes, n->tombstone_count);
    const uint8_t *signer = result->statement_signer.ptr;
    printf("signer       %s\n", signer == NULL ? "none" : ctl_wallet_text(signer, wallet));
    for (size_t i = 0; i < result->signer_count; i++) { /* In the syntax of --signer. */
        printf("%s%" PRIu32 "=%s%s", i == 0 ? "signers      " : ",", result->signers[i].generation,
               ctl_wallet_text(result->signers[i].address, wallet),
               i + 1 == result->signer_count ? "\n" : "");
    }
    return CTL_DONE;
}

static json_t *node_json(const struct novakms_node *n) {
    return json_pack("{s:o,s:o,s:o,s:o,s:b}", "wallet", ctl_json_wallet(n->wallet), "instance_id",
                     ctl_json_u64(n->instance_id), "version_id", ctl_json_u64(n->version_id), "url",
                     ctl_json_text(n->url), "is_self", (int)n->is_self);
}

static void print_node(const struct novakms_node *n) {
    char wallet[NOVAKMS_WALLET_TEXT_BYTES];
    printf("%s  instance %" PRIu64 "  version %" PRIu64 "%s", ctl_wallet_text(n->wallet, wallet),
           n->instance_id, n->version_id, n->url[0] == '\0' ? "" : "  ");
    ctl_print_text(stdout, n->url);
    printf("%s\n", n->is_self ? "  (answered)" : "");
}

static enum ctl_exit run_nodes(const struct ctl_options *o, struct novakms *client) {
    RESULT result = NULL;
    if (novakms_nodes(client, NULL, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    json_t *nodes = o->json ? json_array() : NULL;
    for (size_t i = 0; i < result->node_count; i++) {
        if (!o->json) {
            print_node(&result->nodes[i]);
        } else if (json_array_append_new(nodes, node_json(&result->nodes[i])) != 0) {
            json_decref(nodes);
            ctl_complain("out of memory.");
            return CTL_OTHER;
        }
    }
    return o->json ? ctl_json_print(json_pack("{s:o}", "nodes", nodes)) : CTL_DONE;
}

/* Prints the warning that a successful call may leave, about a group-readable key file. */
static void tell_warning(const char *text) {
    if (text[0] != '\0') {
        ctl_complain("warning: %s", text);
    }
}

static enum ctl_exit run_identity(const struct ctl_options *o) {
    char wallet[NOVAKMS_WALLET_TEXT_BYTES] = "";
    char error[NOVAKMS_TEXT_BYTES] = "";
    bool is_new = strcmp(o->operands[0], "new") == 0;
    enum novakms_code code = is_new ? novakms_identity_new(o->operands[1], wallet, error)
                                    : novakms_identity_show(o->operands[1], wallet, error);
    if (code != NOVAKMS_OK) {
        struct novakms_result failed = { .code = code };
        memcpy(failed.text, error, sizeof(failed.text));
        return ctl_report(&failed);
    }
    tell_warning(error);
    if (o->json) {
        return ctl_json_print(
            json_pack("{s:s,s:o}", "wallet", wallet, "file", ctl_json_text(o->operands[1])));
    }
    printf("%s\n", wallet);
    return CTL_DONE;
}

typedef enum ctl_exit (*run_fn)(const struct ctl_options *o, struct novakms *client);

struct remote {
    run_fn run;
    enum {
        IDENTITY_MAY_CALL,
        IDENTITY_CALLS, /* And must be given. */
        IDENTITY_SIGNS, /* Only signs texts; calls are anonymous. */
    } identity;
};

static const struct remote remotes[CTL_COMMAND_COUNT] = {
    [CTL_DERIVE] = { run_derive, IDENTITY_CALLS },
    [CTL_PUT] = { run_put, IDENTITY_CALLS },
    [CTL_GET] = { run_get, IDENTITY_CALLS },
    [CTL_DELETE] = { run_delete, IDENTITY_CALLS },
    [CTL_LIST] = { run_list, IDENTITY_CALLS },
    [CTL_BATCH] = { ctl_batch, IDENTITY_CALLS },
    [CTL_KEY_CREATE] = { ctl_key_create, IDENTITY_CALLS },
    [CTL_KEY_ROTATE] = { ctl_key_rotate, IDENTITY_CALLS },
    [CTL_KEY_DISABLE] = { ctl_key_disable, IDENTITY_CALLS },
    [CTL_KEY_ENABLE] = { ctl_owner_key, IDENTITY_SIGNS },
    [CTL_KEY_SHOW] = { ctl_key_show, IDENTITY_CALLS },
    [CTL_KEY_LIST] = { ctl_key_list, IDENTITY_CALLS },
    [CTL_PUBLIC_KEY] = { ctl_public_key, IDENTITY_CALLS },
    [CTL_SIGN] = { ctl_sign, IDENTITY_CALLS },
    [CTL_ENCRYPT] = { ctl_encrypt, IDENTITY_CALLS },
    [CTL_DECRYPT] = { ctl_decrypt, IDENTITY_CALLS },
    [CTL_REWRAP] = { ctl_rewrap, IDENTITY_CALLS },
    [CTL_SECRET_SET] = { ctl_secret_set, IDENTITY_SIGNS },
    [CTL_SECRET_LIST] = { ctl_secret_list, IDENTITY_SIGNS },
    [CTL_SECRET_DELETE] = { ctl_secret_delete, IDENTITY_SIGNS },
    [CTL_APP_USAGE] = { run_usage, IDENTITY_CALLS },
    [CTL_WHOAMI] = { run_whoami, IDENTITY_CALLS },
    [CTL_STATUS] = { run_status, IDENTITY_MAY_CALL },
    [CTL_NODES] = { run_nodes, IDENTITY_MAY_CALL },
    [CTL_CERTIFICATE] = { ctl_certificate, IDENTITY_CALLS },
    [CTL_BACKUP] = { ctl_backup, IDENTITY_SIGNS },
    [CTL_RESTORE] = { ctl_restore, IDENTITY_SIGNS },
    [CTL_PERMIT] = { ctl_permit, IDENTITY_SIGNS },
    [CTL_AUDIT] = { ctl_audit, IDENTITY_SIGNS },
};

/* With --app-id, some commands do not run as the application. */
static const struct remote *remote_of(const struct ctl_options *o) {
    /* Anonymous, because a node refuses the connection of an unregistered wallet. */
    static const struct remote published = { ctl_public_key, IDENTITY_SIGNS };
    const bool manages_keys = o->command == CTL_KEY_CREATE || o->command == CTL_KEY_DISABLE ||
                              o->command == CTL_KEY_SHOW || o->command == CTL_KEY_LIST;
    if (manages_keys && (o->app_id != 0 || o->show_text || o->signature != NULL ||
                         o->issued_unix_ms != 0 || o->permission != NULL)) {
        return &remotes[CTL_KEY_ENABLE];
    }
    return o->command == CTL_PUBLIC_KEY && o->app_id != 0 ? &published : &remotes[o->command];
}

/* Checks that the options name a node and, if needed, an identity. */
static bool check_where(const struct ctl_options *o, bool needs_identity) {
    struct status why;
    if (cli_where_check(&o->where, &why).err != E_OK) {
        ctl_complain("%s", why.text);
        return false;
    }
    if (o->where.dev_dir == NULL && needs_identity && o->where.identity == NULL) {
        ctl_complain("%s needs the caller's key: --identity FILE.", ctl_command_name(o->command));
        return false;
    }
    return true;
}

static enum ctl_exit run_remote(const struct ctl_options *o, const struct remote *remote) {
    if (!check_where(o, remote->identity == IDENTITY_CALLS)) {
        return CTL_USAGE;
    }
    struct ctl_connection connection = { .cfg = cli_where_cfg(&o->where) };
    if (remote->identity == IDENTITY_SIGNS) {
        connection.cfg.identity_path = NULL;
    }
    char error[NOVAKMS_TEXT_BYTES] = "";
    __attribute__((cleanup(client_close))) struct novakms *client = NULL;
    enum novakms_code code = ctl_connect(o->trust, &connection, &client, error);
    if (code != NOVAKMS_OK) {
        struct novakms_result failed = { .code = code };
        memcpy(failed.text, error, sizeof(failed.text));
        return ctl_report(&failed);
    }
    tell_warning(error);
    enum ctl_exit exit = o->command == CTL_SECRET_SET ? ctl_run_checked(o, client, remote->run)
                                                      : remote->run(o, client);
    if (exit == CTL_UNAVAILABLE || exit == CTL_OUTCOME_UNKNOWN) {
        /* Closing waits for a name lookup, which may take longer than --timeout. */
        _exit((int)ctl_finish(exit));
    }
    return exit;
}

typedef enum ctl_exit (*recovery_fn)(const struct ctl_options *o, struct ctl_nodes *nodes);

static const recovery_fn recoveries[CTL_COMMAND_COUNT] = {
    [CTL_ROTATE] = ctl_rotate,
    [CTL_APPROVE] = ctl_approve,
    [CTL_VERIFY] = ctl_verify,
    [CTL_RECOVERY_STATUS] = ctl_recovery_status,
    [CTL_RECOVERY_FETCH] = ctl_recovery_fetch,
    [CTL_RECOVERY_GIVE] = ctl_recovery_give,
    [CTL_RECOVERY_RESUME] = ctl_recovery_resume,
};

static enum ctl_exit run_recovery(const struct ctl_options *o, recovery_fn run) {
    if (o->command != CTL_RECOVERY_GIVE && o->command != CTL_VERIFY && !check_where(o, false)) {
        return CTL_USAGE;
    }
    AUTO(ctl_nodes_close) struct ctl_nodes nodes = { 0 };
    enum ctl_exit exit = run(o, &nodes);
    if (ctl_nodes_are_late(&nodes)) {
        _exit((int)ctl_finish(exit)); /* As above. */
    }
    return exit;
}

static enum ctl_exit run_with_trust(const struct ctl_options *o) {
    /* A custodian's policy also depends on their shares, so those commands decide it themselves. */
    const enum ctl_exit code = (BIT_OF(o->command) & OWNED) != 0 ? CTL_DONE : ctl_trust_decide(o);
    if (code != CTL_DONE) {
        return code;
    }
    if (recoveries[o->command] != NULL) {
        return run_recovery(o, recoveries[o->command]);
    }
    if (ctl_trust_is_chosen(o->trust) && o->where.attestation_root != NULL) {
        ctl_warn("warning: --attestation-root or its variable is set: this is only for tests.");
    }
    return run_remote(o, remote_of(o));
}

enum ctl_exit ctl_run(const struct ctl_options *o) {
    if (o->command == CTL_AUDIT && o->file != NULL) {
        return ctl_audit_file(o);
    }
    if (o->command == CTL_VERIFY_STATEMENT) {
        return ctl_verify_statement(o);
    }
    if (o->command == CTL_IDENTITY) {
        return run_identity(o);
    }
    if (o->command == CTL_ANCHOR) {
        return ctl_anchor_command(o);
    }
    struct ctl_trust trust = { 0 };
    struct ctl_options with_trust = *o;
    with_trust.trust = &trust;
    return run_with_trust(&with_trust);
}
