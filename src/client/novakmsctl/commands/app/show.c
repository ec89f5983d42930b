/* SPDX-License-Identifier: Apache-2.0 */
/* The app show command, and the output that the other app commands share (show.h). */
#include "novakmsctl/commands/app/show.h"

#include <inttypes.h>
#include <stdarg.h>

#include "libnovakms/api/address.h"
#include "novakmsctl/commands/app/app.h"
#include "novakmsctl/common/key_records.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/quote.h"

const char *ctl_range_text(uint32_t first, uint32_t last, char text[static CTL_RANGE_TEXT_BYTES]) {
    if (first == last) {
        (void)snprintf(text, CTL_RANGE_TEXT_BYTES, "version %" PRIu32, first);
    } else {
        (void)snprintf(text, CTL_RANGE_TEXT_BYTES, "versions %" PRIu32 " to %" PRIu32, first, last);
    }
    return text;
}

const char *ctl_imported_text(const struct app_key *key,
                              char text[static CTL_IMPORTED_TEXT_BYTES]) {
    struct public_key_texts texts = { 0 };
    if (client_key_format(key->type, app_key_public(key), &texts).err != E_OK ||
        texts.address[0] == '\0') {
        return ctl_hex_text(app_key_public(key), text);
    }
    text_copy(texts.address, text, CTL_IMPORTED_TEXT_BYTES);
    return text;
}

void ctl_app_put_option(FILE *out, const char *name, const char *value) {
    if (value == NULL) {
        return;
    }
    (void)fprintf(out, " --%s ", name);
    ctl_print_word(out, value);
}

void ctl_app_put_command(FILE *out, const struct ctl_document *doc, const char *format, ...) {
    va_list args;
    va_start(args, format);
    (void)fputs("novakmsctl app ", out);
    (void)vfprintf(out, format, args);
    va_end(args);
    if (doc->file.is_bound || strcmp(doc->path, CTL_APP_DEFAULT_PATH) != 0) {
        ctl_app_put_option(out, "app", doc->path);
    }
}

static const char *kdf_name(const struct app_file *file) {
    return file->derive_kdf == NOVAKMS__V1__KDF__KDF_NOVA_V2 ? "nova-v2" : "nova-v1";
}

/* ---- JSON ---- */

static json_t *key_json(const struct app_key *key) {
    char texts[2][CTL_IMPORTED_TEXT_BYTES];
    const bool is_imported = key->wrapped.len > 0;
    return json_pack(
        "{s:s,s:s,s:b,s:b,s:I,s:o,s:I,s:o,s:s*,s:s*}", "name", key->name, "type",
        named_key_type_name(key->type), "is_per_user", (int)key->is_per_user, "is_public",
        (int)key->is_public, "newest_version", (json_int_t)key->newest_version, "current_version",
        key->current_version == 0 ? json_null() : json_integer(key->current_version),
        "retired_version", (json_int_t)key->retired_version, "versions", ctl_json_versions(key),
        "public_key", is_imported ? ctl_hex_text(app_key_public(key), texts[0]) : NULL, "address",
        is_imported && key->type != NAMED_KEY_P256 ? ctl_imported_text(key, texts[1]) : NULL);
}

static json_t *cluster_json(const struct app_file *file) {
    return json_pack(
        "{s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:I,s:I}", "app_id", ctl_json_u64(file->app_id), "chain_id",
        ctl_json_u64(file->chain_id), "app_registry", ctl_json_wallet(file->app_registry.bytes),
        "kms_app_id", ctl_json_u64(file->kms_app_id), "kms_registry",
        ctl_json_wallet(file->kms_registry.bytes), "kms_generations",
        wallet_is_zero(&file->kms_generations) ? json_null()
                                               : ctl_json_wallet(file->kms_generations.bytes),
        "signer", ctl_json_wallet(file->signer.bytes), "signer_generation",
        (json_int_t)file->signer_generation, "derive_generation",
        (json_int_t)file->derive_generation);
}

/* Returns the members that only a file with nodes and hosts has. */
static json_t *attestation_json(const struct app_file *file) {
    json_auto_t *nodes = json_array();
    json_auto_t *roles = json_array();
    int failed = 0;
    for (size_t i = 0; i < file->nodes.count; i++) {
        failed |= json_array_append_new(nodes, json_sprintf("vsock:%u", file->nodes.ports[i]));
    }
    for (size_t i = 0; i < file->hosts.count; i++) {
        failed |= json_array_append_new(roles, json_string(file->hosts.roles[i]));
    }
    return failed != 0 ? NULL
                       : json_pack("{s:O,s:O,s:b}", "nodes", nodes, "roles", roles, "is_any_host",
                                   (int)file->hosts.is_any);
}

json_t *ctl_app_json(const struct ctl_document *doc) {
    const struct app_file *file = &doc->file;
    json_auto_t *keys = json_array();
    json_auto_t *cluster = file->is_bound ? cluster_json(file) : json_object();
    json_auto_t *all = json_pack("{s:o,s:b,s:b,s:s}", "file", ctl_json_text(doc->path), "changed",
                                 (int)doc->is_changed, "is_bound", (int)file->is_bound,
                                 "derive_kdf", kdf_name(file));
    bool ok = json_object_update(all, cluster) == 0 && json_object_set(all, "keys", keys) == 0;
    if (file->format == APP_FILE_FORMAT_ATTESTED) {
        ok = ok && json_object_update_new(all, attestation_json(file)) == 0;
    }
    for (size_t i = 0; ok && i < file->key_count; i++) {
        ok = json_array_append_new(keys, key_json(&file->keys[i])) == 0;
    }
    return ok ? json_incref(all) : NULL;
}

enum ctl_exit ctl_app_print_json(const struct ctl_document *doc) {
    return ctl_json_print(ctl_app_json(doc));
}

/* ---- Text ---- */

static const char *state_of(const struct app_key *key, uint32_t version) {
    if (version <= key->retired_version) {
        return "retired";
    }
    if (version == key->current_version) {
        return "current";
    }
    return version < key->current_version ? "former, still usable" : "not current yet";
}

/* Prints one line for each range of versions with the same state and generation. */
static void print_key(const struct app_file *file, const struct app_key *key) {
    char range[CTL_RANGE_TEXT_BYTES];
    printf("key          %s: %s%s%s\n", key->name, named_key_type_name(key->type),
           key->is_per_user ? ", per user" : "", key->is_public ? ", public" : "");
    if (key->wrapped.len > 0) {
        char text[CTL_IMPORTED_TEXT_BYTES];
        printf("               %s\n", ctl_imported_text(key, text));
    }
    for (uint32_t first = 1, last = 1; last <= key->newest_version; last++) {
        const uint32_t generation = app_key_generation(key, first);
        if (last < key->newest_version && app_key_generation(key, last + 1) == generation &&
            strcmp(state_of(key, last + 1), state_of(key, first)) == 0) {
            continue;
        }
        printf("               %s: %s", ctl_range_text(first, last, range), state_of(key, first));
        if (generation < file->signer_generation) {
            printf(" (older generation %" PRIu32 ")", generation);
        }
        printf("\n");
        first = last + 1;
    }
}

static void print_attestation(const struct app_file *file) {
    printf("nodes       ");
    for (size_t i = 0; i < file->nodes.count; i++) {
        printf(" vsock:%u", file->nodes.ports[i]);
    }
    printf("\n%s", file->hosts.is_any ? "hosts        any\n" : "");
    for (size_t i = 0; i < file->hosts.count; i++) {
        printf("%-12s %s\n", i == 0 ? "hosts" : "", file->hosts.roles[i]);
    }
}

enum ctl_exit ctl_app_show(const struct ctl_options *o) {
    AUTO(ctl_document_close) struct ctl_document doc = { 0 };
    CTL_TRY(ctl_document_read(o, &doc));
    if (o->json) {
        return ctl_app_print_json(&doc);
    }
    const struct app_file *file = &doc.file;
    char address[WALLET_TEXT_BYTES];
    if (file->is_bound) {
        printf("application  %" PRIu64 "\ncluster      chain %" PRIu64 ", app %" PRIu64
               " of %s %s\n",
               file->app_id, file->chain_id, file->kms_app_id,
               file->format == APP_FILE_FORMAT_ATTESTED ? "AppRegistry" : "NovaAppRegistry",
               wallet_format(&file->app_registry, address));
        printf("             KMSRegistry %s\n", wallet_format(&file->kms_registry, address));
        printf("signer       %s (generation %" PRIu32 ")\nderive       %s, generation %" PRIu32
               "\n",
               wallet_format(&file->signer, address), file->signer_generation, kdf_name(file),
               file->derive_generation);
    } else {
        printf("cluster      none: for development only, until `novakmsctl app pin`\n"
               "derive       %s\n",
               kdf_name(file));
    }
    if (file->format == APP_FILE_FORMAT_ATTESTED) {
        print_attestation(file);
    }
    for (size_t i = 0; i < file->key_count; i++) {
        print_key(file, &file->keys[i]);
    }
    return CTL_DONE;
}
