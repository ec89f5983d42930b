/* SPDX-License-Identifier: Apache-2.0 */
/* Binds the calls of KeyService to an application file, by one table of methods (guard.h). */
#include "libnovakms/app/guard.h"

#include <inttypes.h>

#include "crypto/schnorr.h"
#include "libnovakms/app/imported.h"
#include "libnovakms/novakms.h"

/* As the node does for an age file that names no version. */
#define AGE_TRY_COUNT_MAX 8u

#define REFUSE(why, code, ...) (status_set((why), STATUS_##code, __VA_ARGS__), ERR(DENIED))

struct guard_method {
    const char *name;
    /* NULL: the request is sent as it is. */
    RC (*bind)(const struct guard *guard, struct guard_call *call, struct status *why);
    /* Returns false for a response about another key. NULL: any response is accepted. */
    bool (*check)(const struct guard *guard, struct guard_call *call, void *response);
};

static struct span span_of(ProtobufCBinaryData data) {
    return (struct span){ data.data, data.len };
}

void guard_see(struct guard_seen *seen, const Novakms__V1__KeyInfo *record) {
    const uint32_t disabled = record->lowest_enabled_version - 1;
    if (record->enabled_unix_ms > seen->known_unix_ms) {
        *seen = (struct guard_seen){ disabled, record->enabled_unix_ms };
    }
    if (disabled > 0) {
        /* Nodes of 0.3.0 do not date a disable, but it cannot precede its record. */
        const uint64_t unix_ms = record->disabled_unix_ms == 0 && record->created_unix_ms > 0
                                     ? record->created_unix_ms - 1
                                     : record->disabled_unix_ms;
        seen->known_unix_ms = unix_ms > seen->known_unix_ms ? unix_ms : seen->known_unix_ms;
        seen->disabled_version =
            disabled > seen->disabled_version ? disabled : seen->disabled_version;
    }
}

uint32_t guard_ended_version(const struct guard *guard, const struct app_key *key) {
    const uint32_t disabled = guard->seen[key - guard->file->keys].disabled_version;
    return disabled > key->retired_version ? disabled : key->retired_version;
}

/* ---- Names ---- */

static char **name_field(ProtobufCMessage *request) {
    return (char **)(void *)((char *)request + request->descriptor->fields[0].offset);
}

const char *guard_name_of(const ProtobufCMessage *request) {
    const ProtobufCMessageDescriptor *type = request->descriptor;
    const bool has_name = type->n_fields > 0 && strcmp(type->fields[0].name, "name") == 0 &&
                          type != &novakms__v1__get_secret_request__descriptor;
    return has_name ? *name_field((ProtobufCMessage *)(uintptr_t)request) : NULL;
}

RC guard_refuse_selector(const char *name, struct status *why) {
    if (name[strcspn(name, "@#")] == '@') {
        return FAIL(why, INVALID,
                    "name: has an @, which would select another key. Put a user's id after a #, "
                    "or pass it to wallet()");
    }
    return OK;
}

char *guard_select(const struct app_key *key, uint32_t version, struct span context,
                   char out[static GUARD_NAME_BYTES]) {
    const uint32_t generation = app_key_generation(key, version);
    const uint8_t digits[] = {
        (uint8_t)('0' + generation / 100), /* snprintf would double the cost. */
        (uint8_t)('0' + generation / 10 % 10), (uint8_t)('0' + generation % 10)
    };
    const size_t digit_count = generation >= 100 ? 3 : (generation >= 10 ? 2 : 1);
    const struct span parts[] = { span_str(key->name),
                                  SPAN_LIT("@"),
                                  { digits + sizeof(digits) - digit_count, digit_count },
                                  SPAN_LIT("/"),
                                  span_str(named_key_type_name(key->type)),
                                  context };
    struct writer w = { (uint8_t *)out, 0, GUARD_NAME_BYTES - 1 };
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        ASSERT(write_span(&w, parts[i]).err == E_OK);
    }
    out[w.len] = '\0';
    return out;
}

struct created_id_scope guard_scope_of(const struct app_file *file, const struct app_key *key,
                                       uint32_t version) {
    return (struct created_id_scope){ file->chain_id, file->kms_registry, file->app_id,
                                      app_key_generation(key, version) };
}

/* A key of the AWS port's CreateKey has one name and one version. Any other spelling of its id would be another
 * wallet, so a per-user key aws/TYPE has no other children. */
static RC read_created_id(const struct guard *guard, struct guard_call *call, const char *name,
                          struct status *why) {
    const struct app_key *key = call->key;
    const struct span context = span_str(name + strlen(key->name));
    const struct span prefix = SPAN_LIT(CREATED_ID_CONTEXT_PREFIX);
    if (context.len == 0 || !created_id_is_parent(span_str(key->name), key->type)) {
        return OK;
    }
    if (!span_has_prefix(context, prefix)) {
        if (key->is_per_user) {
            return FAIL(why, NOT_FOUND,
                        "name: %s has only the keys of CreateKey, and no users. Pass the name "
                        "%s%sUUID, as to signer(); on the AWS port, pass the UUID",
                        key->name, key->name, CREATED_ID_CONTEXT_PREFIX);
        }
        return OK;
    }
    struct created_id id = { 0 };
    uint8_t bytes[CHILD_NAME_BYTES_MAX];
    struct writer canonical = { bytes, 0, sizeof(bytes) };
    const struct span text = { context.ptr + prefix.len, context.len - prefix.len };
    const bool is_uuid = created_id_parse(text, &id).err == E_OK;
    call->id_version = created_id_version(&id);
    const struct created_id_scope scope = guard_scope_of(guard->file, key, call->id_version);
    if (!is_uuid || created_id_type(&id) != key->type || !created_id_is_valid(&id, &scope) ||
        created_id_write_name(&id, &canonical).err != E_OK ||
        !span_equal(writer_span(&canonical), span_str(name))) {
        return FAIL(why, NOT_FOUND,
                    "name: is no key of CreateKey. The id is mistyped, is not in lower case, or "
                    "belongs to another key, app or cluster");
    }
    return OK;
}

static RC find_key(const struct guard *guard, struct guard_call *call, const char *name,
                   struct status *why) {
    const struct span parent = child_name_parent(span_str(name));
    TRY(guard_refuse_selector(name, why));
    if (!named_key_is_name(parent)) {
        return FAIL(why, INVALID, "name: must have " NAMED_KEY_NAME_RULE);
    }
    if (name[parent.len] != '\0' && named_key_is_imported(parent)) {
        return FAIL(why, INVALID, "name: an imported key is a single key; pass no user");
    }
    if (name[parent.len] != '\0' && !child_name_is_key(span_str(name))) {
        return FAIL(why, INVALID, "name: a child key is " CHILD_NAME_RULE);
    }
    call->key = app_file_find(guard->file, parent);
    if (call->key == NULL) {
        return FAIL(
            why, NOT_FOUND,
            "name: the application file has no key %.*s; add it with novakmsctl app key add",
            (int)parent.len, (const char *)parent.ptr);
    }
    return read_created_id(guard, call, name, why);
}

/* ---- Versions ---- */

static RC check_version(const struct guard *guard, struct guard_call *call, uint32_t version,
                        struct status *why) {
    const struct app_key *key = call->key;
    if (version > key->newest_version) {
        return FAIL(why, NOT_FOUND,
                    "version: is %" PRIu32
                    "; the application file declares the key up to version %" PRIu32,
                    version, key->newest_version);
    }
    if (version <= key->retired_version) {
        return REFUSE(why, FAILED_PRECONDITION,
                      "version %" PRIu32 " of the key is retired in the application file",
                      version == 0 ? key->newest_version : version);
    }
    if (version <= guard_ended_version(guard, key)) {
        call->has_met_disable = true;
        return REFUSE(why, FAILED_PRECONDITION,
                      "version %" PRIu32
                      " of the key is disabled; only the app's owner can enable it",
                      version);
    }
    return OK;
}

/* Makes the request's name select the key of that version. */
static RC use_version(const struct guard *guard, struct guard_call *call, uint32_t version,
                      struct status *why) {
    const char *context = guard_name_of(call->given) + strlen(call->key->name);
    if (call->key->is_per_user && context[0] == '\0') {
        return FAIL(why, INVALID,
                    "name: %s is a per-user key, and the call names no user. Pass the user's id",
                    call->key->name);
    }
    if (call->id_version != 0 && version != call->id_version) {
        return FAIL(why, INVALID, "version: this key of CreateKey has only version %" PRIu32,
                    call->id_version);
    }
    TRY(check_version(guard, call, version, why));
    call->version = version;
    *name_field(&call->bound.base) =
        guard_select(call->key, version, span_str(context), call->name);
    return OK;
}

/* For a field in which 0 means the id's version, or else the current one. */
static RC use_named(const struct guard *guard, struct guard_call *call, uint32_t *version,
                    struct status *why) {
    if (*version == 0) {
        *version = call->id_version != 0 ? call->id_version : call->key->current_version;
    }
    return use_version(guard, call, *version, why);
}

static RC check_type(const struct guard_call *call, enum named_key_type type, struct status *why) {
    if (call->key->type != type) {
        return REFUSE(why, FAILED_PRECONDITION, "name: %s is a key of type %s, which has no %s",
                      call->key->name, named_key_type_name(call->key->type), call->method);
    }
    return OK;
}

static RC use_current(const struct guard *guard, struct guard_call *call, uint32_t *version,
                      struct status *why) {
    TRY(check_type(call, NAMED_KEY_XAES_256_GCM, why));
    if (*version != 0 && *version != call->key->current_version) {
        return FAIL(why, INVALID, "version: only the application file's current version encrypts");
    }
    return use_named(guard, call, version, why);
}

/* Sets *version to that of a ciphertext which the file accepts. */
static RC read_ciphertext(const struct guard *guard, struct guard_call *call,
                          ProtobufCBinaryData ciphertext, uint32_t *version, struct status *why) {
    struct named_key_id header = { 0 };
    if (named_key_read_header(span_of(ciphertext), &header).err != E_OK) {
        return FAIL(
            why, INVALID,
            "ciphertext: is not a ciphertext of a named key; pass its bytes, not hex or base64");
    }
    if (header.version > call->key->newest_version ||
        header.generation != app_key_generation(call->key, header.version)) {
        return FAIL(
            why, INVALID,
            "ciphertext: names version %" PRIu32 " of generation %" PRIu32
            ", which the application file does not declare. It is forged, belongs to another "
            "key, or is from an image with a later file",
            header.version, header.generation);
    }
    *version = header.version;
    return check_version(guard, call, header.version, why);
}

/* Tells the node the generations of the ciphertexts, which its record may contradict. */
static RC list_runs(const struct guard_call *call, Novakms__V1__VersionRun ***out, size_t *count) {
    const struct app_key *key = call->key;
    Novakms__V1__VersionRun *runs = arena_take(call->arena, key->run_count * sizeof(*runs));
    *out = arena_take(call->arena, key->run_count * sizeof(Novakms__V1__VersionRun *));
    ENSURE(runs != NULL && *out != NULL, NOMEM);
    for (size_t i = 0; i < key->run_count; i++) {
        novakms__v1__version_run__init(&runs[i]);
        runs[i].first_version = key->runs[i].first_version;
        runs[i].generation = key->runs[i].generation;
        (*out)[i] = &runs[i];
    }
    *count = key->run_count;
    return OK;
}

/* ---- Requests ---- */

static RC bind_create(const struct guard *guard, struct guard_call *call, struct status *why) {
    Novakms__V1__CreateKeyRequest *request = &call->bound.create;
    const struct app_key *key = call->key;
    const uint32_t generation = app_key_generation(key, 1);
    const bool names_other = key->has_generations && request->generation != generation &&
                             request->optional_generation_case != 0;
    if ((enum named_key_type)request->type != key->type ||
        (request->is_public != 0) != key->is_public || names_other) {
        return REFUSE(
            why, ALREADY_EXISTS,
            "name: the application file declares the key with another type, visibility or "
            "generation. The file's keys need no CreateKey");
    }
    request->optional_generation_case =
        NOVAKMS__V1__CREATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
    request->generation = generation;
    return check_version(guard, call, key->newest_version, why);
}

static RC bind_rotate(const struct guard *guard, struct guard_call *call, struct status *why) {
    (void)guard;
    if (named_key_is_imported(span_str(call->key->name))) {
        return FAIL(why, INVALID,
                    "an imported key has only one version; move its funds to a new key");
    }
    return FAIL(why, INVALID,
                "the application file decides the key's versions: run novakmsctl app key rotate %s",
                call->key->name);
}

static RC bind_disable(const struct guard *guard, struct guard_call *call, struct status *why) {
    const uint32_t version = call->bound.disable.version;
    return version > call->key->newest_version ? check_version(guard, call, version, why) : OK;
}

static RC bind_encrypt(const struct guard *guard, struct guard_call *call, struct status *why) {
    return use_current(guard, call, &call->bound.encrypt.version, why);
}

static RC bind_data_key(const struct guard *guard, struct guard_call *call, struct status *why) {
    return use_current(guard, call, &call->bound.data_key.version, why);
}

static RC bind_sign(const struct guard *guard, struct guard_call *call, struct status *why) {
    return use_named(guard, call, &call->bound.sign.version, why);
}

static RC bind_public_key(const struct guard *guard, struct guard_call *call, struct status *why) {
    return use_named(guard, call, &call->bound.public_key.version, why);
}

static RC bind_sign_schnorr(const struct guard *guard, struct guard_call *call,
                            struct status *why) {
    TRY(check_type(call, NAMED_KEY_SECP256K1, why));
    return use_named(guard, call, &call->bound.sign_schnorr.version, why);
}

static RC bind_schnorr_key(const struct guard *guard, struct guard_call *call, struct status *why) {
    TRY(check_type(call, NAMED_KEY_SECP256K1, why));
    return use_named(guard, call, &call->bound.schnorr_key.version, why);
}

static RC bind_export(const struct guard *guard, struct guard_call *call, struct status *why) {
    return use_named(guard, call, &call->bound.export_key.version, why);
}

/* Names with a prefix sort first. An application that declares one can parse them. */
static RC bind_list(const struct guard *guard, struct guard_call *call, struct status *why) {
    (void)why;
    if (guard->file->key_count > 0 && named_key_has_prefix(span_str(guard->file->keys[0].name))) {
        call->bound.list.include_all = true;
    }
    return OK;
}

static RC bind_compute_mac(const struct guard *guard, struct guard_call *call, struct status *why) {
    TRY(check_type(call, NAMED_KEY_HMAC_SHA256, why));
    return use_named(guard, call, &call->bound.compute_mac.version, why);
}

/* Sets request->version to the MAC's. */
static RC read_mac(Novakms__V1__VerifyMacRequest *request, struct status *why) {
    uint32_t version = request->version;
    if (request->mac.len == NAMED_KEY_TAG_BYTES) {
        return version != 0 ? OK : FAIL(why, INVALID, "version: is required for a bare MAC");
    }
    if (named_key_read_mac(span_of(request->mac), &version).err != E_OK) {
        return FAIL(why, INVALID,
                    "mac: is not a MAC of a named key; pass its bytes, not hex or base64");
    }
    if (request->version != 0 && request->version != version) {
        return FAIL(why, INVALID, "mac: is of version %" PRIu32 ", not of the requested one",
                    version);
    }
    request->version = version;
    return OK;
}

/* Like a ciphertext, a MAC may have any declared version that has not ended, and only the file gives the generation. */
static RC bind_verify_mac(const struct guard *guard, struct guard_call *call, struct status *why) {
    Novakms__V1__VerifyMacRequest *request = &call->bound.verify_mac;
    TRY(check_type(call, NAMED_KEY_HMAC_SHA256, why));
    request->version = request->version == 0 ? call->id_version : request->version;
    const bool is_from_header = request->version == 0;
    TRY(read_mac(request, why));
    if (is_from_header && request->version > call->key->newest_version) {
        return FAIL(why, INVALID,
                    "mac: is of version %" PRIu32
                    ", which the application file does not declare. It is forged, belongs to "
                    "another key, or is from an image with a later file",
                    request->version);
    }
    return use_version(guard, call, request->version, why);
}

static RC bind_decrypt(const struct guard *guard, struct guard_call *call, struct status *why) {
    Novakms__V1__DecryptRequest *request = &call->bound.decrypt;
    uint32_t version = request->version;
    if (call->key->type == NAMED_KEY_AGE) { /* An age file does not name its version. */
        request->version = version != 0 ? version : call->key->newest_version - call->try_count;
        return use_version(guard, call, request->version, why);
    }
    TRY(check_type(call, NAMED_KEY_XAES_256_GCM, why));
    TRY(read_ciphertext(guard, call, request->ciphertext, &version, why));
    return use_version(guard, call, version, why);
}

static RC bind_rewrap(const struct guard *guard, struct guard_call *call, struct status *why) {
    Novakms__V1__RewrapRequest *request = &call->bound.rewrap;
    uint32_t version = 0;
    TRY(use_current(guard, call, &request->version, why));
    TRY(read_ciphertext(guard, call, request->ciphertext, &version, why));
    return list_runs(call, &request->runs, &request->n_runs);
}

static RC refuse_entry(struct guard_call *call, size_t idx, const struct status *refusal) {
    static const Novakms__V1__BatchCipherEntry empty = NOVAKMS__V1__BATCH_CIPHER_ENTRY__INIT;
    const size_t text_bytes = strlen(refusal->text) + 1;
    Novakms__V1__ItemStatus *status = arena_take(call->arena, sizeof(*status) + text_bytes);
    ENSURE(status != NULL, NOMEM);
    novakms__v1__item_status__init(status);
    status->code = refusal->code;
    status->message = memcpy(status + 1, refusal->text, text_bytes);
    call->refusals[idx] = status;
    call->bound.batch.entries[idx] = (Novakms__V1__BatchCipherEntry *)(uintptr_t)&empty;
    return OK;
}

/* Each entry fails on its own, so one that the file refuses is sent empty. */
static RC bind_entries(const struct guard *guard, struct guard_call *call) {
    Novakms__V1__BatchCipherRequest *request = &call->bound.batch;
    Novakms__V1__BatchCipherEntry *const *given = request->entries;
    const size_t list_bytes = (request->n_entries + 1) * sizeof(void *);
    request->entries = arena_take(call->arena, list_bytes);
    call->refusals = arena_take(call->arena, list_bytes);
    ENSURE(request->entries != NULL && call->refusals != NULL, NOMEM);
    struct status refusal;
    for (size_t i = 0; i < request->n_entries; i++) {
        uint32_t version = 0;
        request->entries[i] = given[i];
        call->refusals[i] = NULL;
        if (read_ciphertext(guard, call, given[i]->input, &version, &refusal).err != E_OK) {
            TRY(refuse_entry(call, i, &refusal));
        }
    }
    return list_runs(call, &request->runs, &request->n_runs);
}

static RC check_batch(const struct guard_call *call, struct status *why) {
    if (call->bound.batch.n_entries > NOVAKMS_BATCH_COUNT_MAX) {
        return FAIL(why, INVALID, "entries: a batch must have 1 to 256 items");
    }
    return check_type(call, NAMED_KEY_XAES_256_GCM, why);
}

static RC bind_batch_encrypt(const struct guard *guard, struct guard_call *call,
                             struct status *why) {
    return use_current(guard, call, &call->bound.batch.version, why);
}

static RC bind_batch_decrypt(const struct guard *guard, struct guard_call *call,
                             struct status *why) {
    TRY(check_batch(call, why));
    TRY(use_version(guard, call, call->key->newest_version, why));
    call->version = 0;
    return bind_entries(guard, call);
}

static RC bind_batch_rewrap(const struct guard *guard, struct guard_call *call,
                            struct status *why) {
    TRY(check_batch(call, why));
    TRY(use_current(guard, call, &call->bound.batch.version, why));
    return bind_entries(guard, call);
}

/* ---- Responses ---- */

static bool is_encrypted_as_bound(const struct guard_call *call, ProtobufCBinaryData ciphertext) {
    struct named_key_id header = { 0 };
    return named_key_read_header(span_of(ciphertext), &header).err == E_OK &&
           header.version == call->version &&
           header.generation == app_key_generation(call->key, call->version);
}

/* Notes the record's disables, and rewrites it to what calls can use. */
static bool show_as_declared(const struct guard *guard, struct guard_call *call,
                             Novakms__V1__KeyInfo *record) {
    const struct app_key *key = call->key;
    if (record == NULL || record->lowest_enabled_version == 0) {
        return false;
    }
    guard_see(&guard->seen[key - guard->file->keys], record);
    const uint32_t ended = guard_ended_version(guard, key);
    record->type = (Novakms__V1__KeyType)key->type;
    record->newest_version = key->newest_version;
    record->lowest_enabled_version =
        (ended < key->newest_version ? ended : key->newest_version) + 1;
    record->generation = app_key_generation(key, key->newest_version);
    return list_runs(call, &record->runs, &record->n_runs).err == E_OK;
}

static bool check_create(const struct guard *guard, struct guard_call *call, void *response) {
    return show_as_declared(guard, call, ((Novakms__V1__CreateKeyResponse *)response)->key);
}

static bool check_describe(const struct guard *guard, struct guard_call *call, void *response) {
    return show_as_declared(guard, call, ((Novakms__V1__DescribeKeyResponse *)response)->key);
}

static bool check_disable(const struct guard *guard, struct guard_call *call, void *response) {
    return show_as_declared(guard, call, ((Novakms__V1__DisableKeyResponse *)response)->key);
}

static bool check_list(const struct guard *guard, struct guard_call *call, void *response) {
    const Novakms__V1__ListKeysResponse *list = response;
    bool ok = true;
    for (size_t i = 0; i < list->n_keys && ok; i++) {
        call->key = app_file_find(guard->file, span_str(list->keys[i]->name));
        ok = call->key == NULL || show_as_declared(guard, call, list->keys[i]);
    }
    call->key = NULL;
    return ok;
}

static bool check_encrypt(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    return is_encrypted_as_bound(call,
                                 ((const Novakms__V1__EncryptResponse *)response)->ciphertext);
}

static bool check_rewrap(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    return is_encrypted_as_bound(call, ((const Novakms__V1__RewrapResponse *)response)->ciphertext);
}

static bool check_data_key(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    const Novakms__V1__GenerateDataKeyResponse *data_key = response;
    return is_encrypted_as_bound(call, data_key->ciphertext);
}

static bool check_decrypt(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    return ((const Novakms__V1__DecryptResponse *)response)->version == call->version;
}

static bool check_sign(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    const Novakms__V1__SignResponse *signature = response;
    return signature->version == call->version &&
           (enum named_key_type)signature->type == call->key->type;
}

static bool check_export(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    const Novakms__V1__ExportKeyResponse *key = response;
    return key->version == call->version && (enum named_key_type)key->type == call->key->type;
}

static bool check_public_key(const struct guard *guard, struct guard_call *call, void *response) {
    const Novakms__V1__GetPublicKeyResponse *statement = response;
    return statement->version == call->version &&
           (enum named_key_type)statement->type == call->key->type &&
           statement->generation == app_key_generation(call->key, call->version) &&
           (!guard->file->is_bound || statement->app_id == guard->file->app_id);
}

/* Returns true, and sets *out, if x_only_key follows from the point and the tweak. */
static bool is_tweaked(ProtobufCBinaryData point, const struct schnorr_tweak *tweak,
                       ProtobufCBinaryData x_only_key, struct schnorr_public *out) {
    return point.len == ETH_POINT_BYTES &&
           schnorr_public_of_point(span_of(point), tweak, out).err == E_OK &&
           span_equal(span_of(x_only_key), (struct span){ out->x, sizeof(out->x) });
}

static bool check_sign_schnorr(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    const Novakms__V1__SignSchnorrRequest *request = &call->bound.sign_schnorr;
    const Novakms__V1__SignSchnorrResponse *signature = response;
    const struct schnorr_tweak tweak = { request->is_taproot != 0, span_of(request->script_root) };
    struct schnorr_public expected = { 0 };
    return signature->version == call->version &&
           is_tweaked(signature->public_key, &tweak, signature->x_only_key, &expected);
}

static bool check_schnorr_key(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    const Novakms__V1__GetSchnorrKeyRequest *request = &call->bound.schnorr_key;
    const Novakms__V1__GetSchnorrKeyResponse *key = response;
    const struct schnorr_tweak tweak = { request->is_taproot != 0, span_of(request->script_root) };
    struct schnorr_public expected = { 0 };
    char address[SCHNORR_ADDRESS_BYTES] = "";
    return key->version == call->version &&
           is_tweaked(key->public_key, &tweak, key->x_only_key, &expected) &&
           (key->has_odd_y != 0) == expected.has_odd_y &&
           (!tweak.is_taproot ||
            schnorr_address(request->network, expected.x, address).err == E_OK) &&
           strcmp(key->address, address) == 0;
}

static bool check_compute_mac(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    const Novakms__V1__ComputeMacResponse *computed = response;
    uint32_t version = 0;
    return named_key_read_mac(span_of(computed->mac), &version).err == E_OK &&
           version == call->version && computed->version == version;
}

static bool check_verify_mac(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    return ((const Novakms__V1__VerifyMacResponse *)response)->version == call->version;
}

static bool check_items(const struct guard *guard, struct guard_call *call, void *response) {
    (void)guard;
    const Novakms__V1__BatchCipherResponse *batch = response;
    bool ok = batch->n_items == call->bound.batch.n_entries;
    for (size_t i = 0; i < batch->n_items && ok; i++) {
        Novakms__V1__BatchCipherItem *item = batch->items[i];
        const uint32_t code = item->status == NULL ? STATUS_OK : item->status->code;
        if (call->refusals != NULL && call->refusals[i] != NULL) {
            item->status = call->refusals[i];
            ok = code != STATUS_OK;
        } else if (code == STATUS_OK) {
            ok = call->version == 0 || is_encrypted_as_bound(call, item->output);
        } else if (code == STATUS_FAILED_PRECONDITION) {
            call->has_met_disable = true;
        }
    }
    return ok;
}

/* ---- The table ---- */

static const struct guard_method methods[] = {
    { "Sign", bind_sign, check_sign },
    { "Encrypt", bind_encrypt, check_encrypt },
    { "Decrypt", bind_decrypt, check_decrypt },
    { "GetPublicKey", bind_public_key, check_public_key },
    { "SignSchnorr", bind_sign_schnorr, check_sign_schnorr },
    { "GetSchnorrKey", bind_schnorr_key, check_schnorr_key },
    { "ComputeMac", bind_compute_mac, check_compute_mac },
    { "VerifyMac", bind_verify_mac, check_verify_mac },
    { "GenerateDataKey", bind_data_key, check_data_key },
    { "Rewrap", bind_rewrap, check_rewrap },
    { "BatchEncrypt", bind_batch_encrypt, check_items },
    { "BatchDecrypt", bind_batch_decrypt, check_items },
    { "BatchRewrap", bind_batch_rewrap, check_items },
    { "ExportKey", bind_export, check_export },
    { "CreateKey", bind_create, check_create },
    { "DescribeKey", NULL, check_describe },
    { "ListKeys", bind_list, check_list },
    { "RotateKey", bind_rotate, NULL },
    { "DisableKey", bind_disable, check_disable },
    { "GetSecret", NULL, NULL },
    { "ListSecrets", NULL, NULL },
};

RC guard_bind(const struct guard *guard, struct guard_call *call, struct status *why) {
    for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]) && call->row == NULL; i++) {
        call->row = strcmp(methods[i].name, call->method) == 0 ? &methods[i] : NULL;
    }
    if (call->row == NULL) {
        return REFUSE(why, UNIMPLEMENTED, "%s is not available with an application file",
                      call->method);
    }
    ASSERT(call->given->descriptor->sizeof_message <= sizeof(call->bound));
    memcpy(&call->bound, call->given, call->given->descriptor->sizeof_message);
    call->has_met_disable = false;
    const char *name = guard_name_of(call->given);
    TRY(name == NULL ? OK : find_key(guard, call, name, why));
    imported_attach(guard->file, call->key, &call->bound.base);
    return call->row->bind == NULL ? OK : call->row->bind(guard, call, why);
}

RC guard_check(const struct guard *guard, struct guard_call *call, ProtobufCMessage *response,
               struct status *why) {
    call->has_met_disable = false;
    if (!imported_matches(guard->file, call->key, response) ||
        (call->row->check != NULL && !call->row->check(guard, call, response))) {
        return REFUSE(why, INTERNAL,
                      "the node has responded with another key than the application file names");
    }
    return OK;
}

bool guard_tries_next(const struct guard *guard, struct guard_call *call,
                      const struct status *error) {
    const bool tries = error->code == STATUS_INVALID_ARGUMENT && call->row->bind == bind_decrypt &&
                       call->key->type == NAMED_KEY_AGE &&
                       ((const Novakms__V1__DecryptRequest *)call->given)->version == 0 &&
                       call->version - 1 > guard_ended_version(guard, call->key) &&
                       call->try_count + 1 < AGE_TRY_COUNT_MAX;
    call->try_count += tries ? 1 : 0;
    return tries;
}
