/* SPDX-License-Identifier: Apache-2.0 */
/* The secret commands. One signature covers all names of a command, and each name is then one call. */
#include "novakmsctl/commands/secrets/secret.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "crypto/random.h"
#include "formats/env_file.h"
#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/owner.h"
#include "novakmsctl/trust/branches.h"
#include "wire/frame.h"

#define ENV_FILE_BYTES_MAX ((size_t)4 * 1024 * 1024)
#define PAGE_COUNT 1000u

/* A file, and the values that were decoded from it. */
struct source {
    struct ctl_input input;
    uint8_t *values;
    bool is_empty; /* A .env file without entries. */
};

/* The secrets of one command. On the heap. */
struct batch {
    struct ctl_owner owner;
    size_t count;
    struct env_entry entries[OWNER_NAME_COUNT_MAX];     /* They borrow from argv and sources. */
    const struct source *origins[OWNER_NAME_COUNT_MAX]; /* The .env file of each entry. */
    struct source sources[CTL_ENV_FILE_COUNT_MAX];
    char names[OWNER_NAMES_BYTES_MAX + 1];
    size_t names_len;
    uint8_t salt[OWNER_SALT_BYTES];
    uint8_t digests[OWNER_NAME_COUNT_MAX][SHA256_BYTES];
    uint8_t values_hash[SHA256_BYTES];
    uint8_t scratch[OWNER_SALT_BYTES + OWNER_VALUE_BYTES_MAX];
};

static void batch_close(struct batch **batch) {
    if (*batch != NULL) {
        for (size_t i = 0; i < CTL_ENV_FILE_COUNT_MAX; i++) {
            ctl_input_close(&(*batch)->sources[i].input);
            ctl_free((*batch)->sources[i].values);
        }
        ctl_free(*batch);
    }
}

/* Returns NULL after an error message. */
static struct batch *batch_new(const struct ctl_options *o, struct novakms *client,
                               const struct owner_operation *operation) {
    struct batch *batch = calloc(1, sizeof(*batch));
    if (batch == NULL) {
        ctl_complain("out of memory.");
        return NULL;
    }
    batch->owner.o = o;
    batch->owner.client = client;
    batch->owner.claim.operation = operation;
    return batch;
}

/* Returns the index of the entry with this name, or batch->count. */
static size_t find_entry(const struct batch *batch, struct span name) {
    size_t i = 0;
    while (i < batch->count && !span_equal(batch->entries[i].name, name)) {
        i++;
    }
    return i;
}

/* Returns false after an error message. */
static bool add_entry(struct batch *batch, const struct env_entry *entry) {
    const size_t at = batch->count == 0 ? 0 : batch->names_len + 1;
    if (batch->count == OWNER_NAME_COUNT_MAX || at + entry->name.len > OWNER_NAMES_BYTES_MAX) {
        ctl_complain("one command takes at most %u names, with %u bytes in total; split them up.",
                     OWNER_NAME_COUNT_MAX, OWNER_NAMES_BYTES_MAX);
        return false;
    }
    batch->names[batch->names_len] = ',';
    memcpy(batch->names + at, entry->name.ptr, entry->name.len);
    batch->names_len = at + entry->name.len;
    batch->names[batch->names_len] = '\0';
    batch->entries[batch->count++] = *entry;
    batch->owner.claim.names = (struct span){ (const uint8_t *)batch->names, batch->names_len };
    return true;
}

/* The message does not repeat the operand, which may be a value in the wrong place. */
static bool read_name(const char *operand, struct span *out) {
    *out = text_path(operand);
    if (!named_key_is_plain_name(*out)) {
        ctl_complain("NAME must have " NAMED_KEY_NAME_RULE ".");
        return false;
    }
    return true;
}

/* ---- Reading the values ---- */

/* An entry replaces one of the same name from an earlier file. */
static bool add_env_entry(struct batch *batch, const struct source *source,
                          const struct env_entry *entry) {
    const char *file = source->input.name;
    const size_t idx = find_entry(batch, entry->name);
    if (idx < batch->count && batch->origins[idx] == source) {
        ctl_complain("%s: line %zu sets the same name as line %zu; remove one of them.", file,
                     entry->line, batch->entries[idx].line);
        return false;
    }
    if (entry->value.len > OWNER_VALUE_BYTES_MAX) {
        ctl_complain("%s: line %zu has a value of more than %u bytes.", file, entry->line,
                     OWNER_VALUE_BYTES_MAX);
        return false;
    }
    if (idx == batch->count && !add_entry(batch, entry)) {
        return false;
    }
    if (entry->warning != NULL) {
        ctl_warn("warning: %s: line %zu %s.", file, entry->line, entry->warning);
    }
    batch->entries[idx] = *entry;
    batch->origins[idx] = source;
    return true;
}

static bool read_env_file(struct batch *batch, struct source *source, const char *path) {
    struct ctl_input *input = &source->input;
    struct env_file file = { .line = 1 };
    struct env_entry entry = { 0 };
    const char *why = "";
    if (!ctl_input_init(input, path, "a .env file", ENV_FILE_BYTES_MAX)) {
        return false;
    }
    if (text_read_document((struct span){ input->bytes, input->len }, &file.rest, &why).err !=
        E_OK) {
        ctl_complain("%s %s.", input->name, why);
        return false;
    }
    source->values = malloc(input->len + 1);
    if (source->values == NULL) {
        ctl_complain("out of memory.");
        return false;
    }
    file.values = (struct writer){ source->values, 0, input->len };
    struct rc rc = env_file_next(&file, &entry, &why);
    source->is_empty = rc.err == E_NOT_FOUND;
    for (; rc.err == E_OK; rc = env_file_next(&file, &entry, &why)) {
        if (!add_env_entry(batch, source, &entry)) {
            return false;
        }
    }
    if (rc.err != E_NOT_FOUND) {
        ctl_complain("%s: line %zu %s.", input->name, entry.line, why);
    }
    return rc.err == E_NOT_FOUND;
}

static bool read_env_files(struct batch *batch, const char *const *paths) {
    for (size_t i = 0; i < CTL_ENV_FILE_COUNT_MAX && paths[i] != NULL; i++) {
        if (!read_env_file(batch, &batch->sources[i], paths[i])) {
            return false;
        }
    }
    if (batch->count == 0) {
        ctl_complain("%s has no line NAME=VALUE.", batch->sources[0].input.name);
        return false;
    }
    for (size_t i = 0; i < CTL_ENV_FILE_COUNT_MAX; i++) {
        if (batch->sources[i].is_empty) {
            ctl_warn("warning: %s has no line NAME=VALUE.", batch->sources[i].input.name);
        }
    }
    return true;
}

static void warn_of_raw_value(const char *source, struct span value) {
    const char *warning = env_value_warning(value);
    if (warning != NULL) {
        ctl_warn("warning: %s %s.", source, warning);
    }
    if (value.len > 0 && memchr(value.ptr, '\n', value.len) == value.ptr + value.len - 1) {
        ctl_warn("warning: %s ends with a newline, which becomes part of the secret.", source);
    }
}

static bool read_one_value(struct batch *batch, const struct ctl_options *o) {
    struct env_entry entry = { 0 };
    struct novakms_span text = novakms_text(o->file == NULL ? o->operands[1] : "");
    struct novakms_span value = { 0 };
    struct ctl_input *input = &batch->sources[0].input;
    const bool is_raw = ctl_format_or(o->format, CTL_FORMAT_RAW) == CTL_FORMAT_RAW;
    const bool is_input = o->file != NULL || strcmp(o->operands[1], "-") == 0;
    if (!read_name(o->operands[0], &entry.name) ||
        (is_input &&
         !ctl_input_init_encoded(input, o->file, "a secret", OWNER_VALUE_BYTES_MAX, !is_raw))) {
        return false;
    }
    const char *source = is_input ? input->name : "VALUE";
    text = is_input ? (struct novakms_span){ input->bytes, input->len } : text;
    if (!ctl_read_text(source, text, o->format, &value)) {
        return false;
    }
    batch->sources[0].values = (uint8_t *)(uintptr_t)value.ptr;
    entry.value = (struct span){ value.ptr, value.len };
    if (is_input && value.len == 0) { /* Usually the command before the pipe has failed. */
        ctl_complain("%s is empty. To store an empty secret, pass \"\" as VALUE.", source);
        return false;
    }
    if (value.len > OWNER_VALUE_BYTES_MAX) {
        ctl_complain("%s is too large for a secret; at most %u bytes.", source,
                     OWNER_VALUE_BYTES_MAX);
        return false;
    }
    if (is_raw) {
        warn_of_raw_value(source, entry.value);
    }
    return add_entry(batch, &entry);
}

static bool read_values(struct batch *batch, const struct ctl_options *o) {
    const bool has_one_value = o->operand_count == (o->file == NULL ? 2 : 1);
    if (o->secrets.env_files[0] == NULL && has_one_value) {
        return read_one_value(batch, o);
    }
    if (o->secrets.env_files[0] != NULL && o->operand_count == 0 && o->file == NULL &&
        o->format == CTL_FORMAT_DEFAULT) {
        return read_env_files(batch, o->secrets.env_files);
    }
    ctl_complain("secret set needs NAME with exactly one of VALUE, --file FILE and - (standard "
                 "input), or only --env-file FILE.");
    return false;
}

/* ---- Binding the values to the text ---- */

static RC hash_values(struct batch *batch) {
    for (size_t i = 0; i < batch->count; i++) {
        TRY(owner_claim_digest(batch->salt, batch->entries[i].value, batch->scratch,
                               batch->digests[i]));
    }
    batch->owner.salt = batch->salt;
    batch->owner.claim.values_hash = (struct span){ batch->values_hash, SHA256_BYTES };
    return sha256((struct span){ batch->digests[0], batch->count * SHA256_BYTES },
                  batch->values_hash);
}

static enum ctl_exit salt_values(struct batch *batch, const struct ctl_options *o) {
    const char *given = o->secrets.salt;
    const bool is_submitted = ctl_sign_mode(o) == CTL_SIGN_SUBMIT;
    if ((given != NULL) != (ctl_sign_mode(o) == CTL_SIGN_GIVEN) ||
        (given != NULL &&
         hex_decode(text_setting(given), batch->salt, OWNER_SALT_BYTES).err != E_OK)) {
        ctl_complain("--signature and --salt go together, as --show-text has printed them.");
        return CTL_USAGE;
    }
    if (is_submitted && !ctl_read_salt(o, batch->salt, OWNER_SALT_BYTES)) {
        return CTL_USAGE;
    }
    struct rc rc =
        given == NULL && !is_submitted ? random_bytes(batch->salt, OWNER_SALT_BYTES) : OK;
    rc = rc.err == E_OK ? hash_values(batch) : rc;
    if (rc.err != E_OK) {
        ctl_complain("the text to sign could not be made: %s.", err_text(rc.err));
        return CTL_OTHER;
    }
    return CTL_DONE;
}

/* ---- The signer ---- */

/* On the platform the file stays optional, because nodes up to 0.4.0 prove no signer to an owner. */
static void warn_if_unpinned(const struct ctl_options *o) {
    AUTO(app_file_close) struct app_file file = { 0 };
    if (ctl_running_app() != NULL || o->signer != NULL || ctl_is_development(&o->where)) {
        return;
    }
    const char *path = ctl_nearby_read(&file);
    if (path != NULL && file.is_bound && file.app_id == o->app_id) {
        ctl_warn("warning: the node's signer is not checked. With nodes of release 0.5.0 or later, "
                 "add --app %s",
                 path);
    }
}

/* ---- Sending ---- */

/* Each returns the word that reports a success, or NULL with the error in *result. */
typedef const char *(*send_fn)(struct batch *batch, size_t idx, struct novakms_result **result);

static const char *send_set(struct batch *batch, size_t idx, struct novakms_result **result) {
    Novakms__V1__OwnerSetSecretRequest greeting = NOVAKMS__V1__OWNER_SET_SECRET_REQUEST__INIT;
    greeting.authorization = &batch->owner.authorization;
    greeting.names = batch->names;
    greeting.values_hash = (ProtobufCBinaryData){ SHA256_BYTES, batch->values_hash };
    Novakms__V1__OwnerSetSecretRequest request = greeting;
    request.digests = (ProtobufCBinaryData){ batch->count * SHA256_BYTES, batch->digests[0] };
    request.salt = (ProtobufCBinaryData){ OWNER_SALT_BYTES, batch->salt };
    request.index = (uint32_t)idx;
    request.value = ctl_backup_bytes(batch->entries[idx].value);
    const bool is_large = protobuf_c_message_get_packed_size(&request.base) + FRAME_OVERHEAD_MAX >
                          FRAME_BYTES_MAX_UNAUTHENTICATED;
    const struct ctl_owner_call call = { "SetSecret", &request.base,
                                         is_large ? &greeting.base : NULL };
    ProtobufCMessage *response = ctl_owner_call(&batch->owner, &call, result);
    if (response == NULL) {
        return NULL;
    }
    protobuf_c_message_free_unpacked(response, NULL);
    return "stored";
}

static const char *send_delete(struct batch *batch, size_t idx, struct novakms_result **result) {
    Novakms__V1__OwnerDeleteSecretRequest request = NOVAKMS__V1__OWNER_DELETE_SECRET_REQUEST__INIT;
    request.authorization = &batch->owner.authorization;
    request.names = batch->names;
    request.index = (uint32_t)idx;
    const struct ctl_owner_call call = { "DeleteSecret", &request.base, NULL };
    ProtobufCMessage *response = ctl_owner_call(&batch->owner, &call, result);
    if (response == NULL) {
        return NULL;
    }
    const bool existed = ((const Novakms__V1__OwnerDeleteSecretResponse *)response)->existed != 0;
    protobuf_c_message_free_unpacked(response, NULL);
    return existed ? "deleted" : "absent";
}

static enum ctl_exit print_outcome(const struct ctl_options *o, struct span name,
                                   const char *word) {
    if (!o->json) {
        printf("%-9s %.*s\n", word, (int)name.len, (const char *)name.ptr);
        return CTL_DONE;
    }
    json_auto_t *item = json_pack("[{s:s%,s:s}]", "name", name.ptr, name.len, "result", word);
    return ctl_json_stream("secrets", item);
}

/* Reports every name. A secret that a later request has changed does not stop the others. */
static enum ctl_exit send_all(struct batch *batch, send_fn send) {
    enum ctl_exit code = CTL_DONE;
    for (size_t i = 0; i < batch->count; i++) {
        const char *word = "unchanged";
        struct novakms_result *result = NULL;
        if (code == CTL_DONE || code == CTL_CONDITION_FAILED) {
            word = send(batch, i, &result);
            if (word == NULL) {
                code = ctl_report_conditional(result);
                word = code == CTL_OUTCOME_UNKNOWN ? "unknown" : "unchanged";
            }
            novakms_free(&result);
        }
        if (print_outcome(batch->owner.o, batch->entries[i].name, word) != CTL_DONE) {
            return CTL_OTHER;
        }
    }
    return code;
}

enum ctl_exit ctl_secret_set(const struct ctl_options *o, struct novakms *client) {
    AUTO(batch_close) struct batch *batch = batch_new(o, client, &owner_op_set_secrets);
    if (batch == NULL) {
        return CTL_OTHER;
    }
    CTL_TRY(read_values(batch, o) ? salt_values(batch, o) : CTL_USAGE);
    CTL_TRY(ctl_pin_check_build(o, client));
    warn_if_unpinned(o);
    enum ctl_exit code = CTL_DONE;
    if (!ctl_owner_sign(&batch->owner, &code)) {
        return code;
    }
    CTL_TRY(ctl_require_one_branch(o, client)); /* One branch may be an attacker's. */
    return send_all(batch, send_set);
}

enum ctl_exit ctl_secret_delete(const struct ctl_options *o, struct novakms *client) {
    AUTO(batch_close) struct batch *batch = batch_new(o, client, &owner_op_delete_secrets);
    if (batch == NULL) {
        return CTL_OTHER;
    }
    for (unsigned i = 0; i < o->operand_count; i++) {
        struct env_entry entry = { 0 };
        if (!read_name(o->operands[i], &entry.name) ||
            (find_entry(batch, entry.name) == batch->count && !add_entry(batch, &entry))) {
            return CTL_USAGE;
        }
    }
    enum ctl_exit code = CTL_DONE;
    return ctl_owner_sign(&batch->owner, &code) ? send_all(batch, send_delete) : code;
}

/* ---- Listing ---- */

static enum ctl_exit print_secret(const struct ctl_options *o,
                                  const Novakms__V1__SecretInfo *info) {
    char set_by[NOVAKMS_WALLET_TEXT_BYTES];
    char date[CLOCK_TEXT_BYTES];
    if (!o->json) {
        printf("%-32s %6" PRIu64 " bytes  %s  by %s\n", info->name, info->value_bytes,
               clock_text(info->set_unix_ms / 1000, date),
               ctl_wallet_text(info->set_by.data, set_by));
        return CTL_DONE;
    }
    json_auto_t *item = json_pack(
        "[{s:s,s:o,s:o,s:o,s:o}]", "name", info->name, "value_bytes",
        ctl_json_u64(info->value_bytes), "set_by", ctl_json_wallet(info->set_by.data), "owner",
        ctl_json_wallet(info->owner.data), "set_unix_ms", ctl_json_u64(info->set_unix_ms));
    return ctl_json_stream("secrets", item);
}

/* Moves `after` to the page's last name. */
static enum ctl_exit print_page(const struct ctl_options *o,
                                const Novakms__V1__ListSecretsResponse *page,
                                char after[static NAMED_KEY_NAME_BYTES_MAX + 1]) {
    json_auto_t *none = json_array();
    enum ctl_exit code = o->json ? ctl_json_stream("secrets", none) : CTL_DONE;
    bool is_valid = page->n_secrets > 0 || page->has_more == 0;
    for (size_t i = 0; i < page->n_secrets && is_valid && code == CTL_DONE; i++) {
        const Novakms__V1__SecretInfo *info = page->secrets[i];
        is_valid = named_key_is_plain_name(span_str(info->name)) && strcmp(info->name, after) > 0 &&
                   info->set_by.len == WALLET_BYTES && info->owner.len == WALLET_BYTES;
        code = is_valid ? print_secret(o, info) : code;
        text_copy(info->name, after, NAMED_KEY_NAME_BYTES_MAX + 1);
    }
    if (!is_valid) {
        ctl_complain("the node's list is invalid.");
    }
    return is_valid ? code : CTL_OTHER;
}

enum ctl_exit ctl_secret_list(const struct ctl_options *o, struct novakms *client) {
    struct ctl_owner owner = { .o = o,
                               .client = client,
                               .claim.operation = &owner_op_list_secrets };
    Novakms__V1__OwnerListSecretsRequest request = NOVAKMS__V1__OWNER_LIST_SECRETS_REQUEST__INIT;
    Novakms__V1__ListSecretsRequest range = NOVAKMS__V1__LIST_SECRETS_REQUEST__INIT;
    const struct ctl_owner_call call = { .method = "ListSecrets", .request = &request.base };
    char after[NAMED_KEY_NAME_BYTES_MAX + 1] = "";
    enum ctl_exit code = CTL_DONE;
    request.authorization = &owner.authorization;
    request.request = &range;
    range.after = after;
    range.limit = PAGE_COUNT;
    for (bool has_more = ctl_owner_sign(&owner, &code); has_more && code == CTL_DONE;) {
        struct novakms_result *result = NULL;
        ProtobufCMessage *response = ctl_owner_call(&owner, &call, &result);
        const Novakms__V1__ListSecretsResponse *page =
            (const Novakms__V1__ListSecretsResponse *)response;
        code = page == NULL ? ctl_report(result) : print_page(o, page, after);
        if (page != NULL) {
            has_more = page->has_more != 0;
            protobuf_c_message_free_unpacked(response, NULL);
        }
        novakms_free(&result);
    }
    return code;
}
