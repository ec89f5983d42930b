/* SPDX-License-Identifier: Apache-2.0 */
/* The calls of novakms_keys.h: converts their arguments to generated requests, and generated responses
 * to public results, as ops.c does for novakms.h. */
#include "crypto/child_name.h"
#include "libnovakms/api/ops.h"
#include "libnovakms/app/app_statement.h"
#include "libnovakms/novakms_children.h"
#include "novakms/v1/keys.pb-c.h"

/* ---- Requests ---- */

/* Leaves *out empty for NULL. The node checks names. */
static bool copy_text(struct arena *arena, char **out, const char *text) {
    ProtobufCBinaryData copied = { 0 };
    if (text == NULL) {
        return true;
    }
    if (!copy(arena, &copied, (struct novakms_span){ text, strlen(text) + 1 })) {
        return false;
    }
    *out = (char *)copied.data;
    return true;
}

static ProtobufCMessage *build_create_key(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_create_key_args *args = in;
    Novakms__V1__CreateKeyRequest *m = make(arena, &novakms__v1__create_key_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->expected_public_key, args->expected_public_key)) {
        return NULL;
    }
    m->type = (Novakms__V1__KeyType)args->type;
    m->is_public = args->is_public;
    if (args->has_generation || args->generation != 0) {
        m->optional_generation_case =
            NOVAKMS__V1__CREATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
        m->generation = args->generation;
    }
    return &m->base;
}

static ProtobufCMessage *build_rotate_key(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_rotate_key_args *args = in;
    Novakms__V1__RotateKeyRequest *m = make(arena, &novakms__v1__rotate_key_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name)) {
        return NULL;
    }
    m->from_version = args->from_version;
    if (args->has_generation || args->generation != 0) {
        m->optional_generation_case =
            NOVAKMS__V1__ROTATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
        m->generation = args->generation;
    }
    return &m->base;
}

static ProtobufCMessage *build_confirm_reuse(struct arena *arena, const void *in,
                                             const char **why) {
    ProtobufCMessage *m = build_rotate_key(arena, in, why);
    if (m != NULL) {
        ((Novakms__V1__RotateKeyRequest *)m)->confirm_reuse = true;
    }
    return m;
}

static ProtobufCMessage *build_disable_key(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_key_version_args *args = in;
    Novakms__V1__DisableKeyRequest *m = make(arena, &novakms__v1__disable_key_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name)) {
        return NULL;
    }
    m->version = args->version;
    return &m->base;
}

static ProtobufCMessage *build_describe_key(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_name_args *args = in;
    Novakms__V1__DescribeKeyRequest *m =
        make(arena, &novakms__v1__describe_key_request__descriptor);
    return m != NULL && copy_text(arena, &m->name, args->name) ? &m->base : NULL;
}

static ProtobufCMessage *build_list_keys(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_page_args *args = in;
    Novakms__V1__ListKeysRequest *m = make(arena, &novakms__v1__list_keys_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->after, args->after)) {
        return NULL;
    }
    m->limit = args->limit;
    return &m->base;
}

static ProtobufCMessage *build_encrypt(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_encrypt_args *args = in;
    Novakms__V1__EncryptRequest *m = make(arena, &novakms__v1__encrypt_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->plaintext, args->plaintext) ||
        !copy(arena, &m->associated_data, args->associated_data)) {
        return NULL;
    }
    return &m->base;
}

static ProtobufCMessage *build_decrypt(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_decrypt_args *args = in;
    Novakms__V1__DecryptRequest *m = make(arena, &novakms__v1__decrypt_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->ciphertext, args->ciphertext) ||
        !copy(arena, &m->associated_data, args->associated_data)) {
        return NULL;
    }
    m->version = args->version;
    return &m->base;
}

static ProtobufCMessage *build_rewrap(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_rewrap_args *args = in;
    Novakms__V1__RewrapRequest *m = make(arena, &novakms__v1__rewrap_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->ciphertext, args->ciphertext) ||
        !copy(arena, &m->associated_data, args->associated_data)) {
        return NULL;
    }
    return &m->base;
}

static ProtobufCMessage *build_data_key(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_data_key_args *args = in;
    Novakms__V1__GenerateDataKeyRequest *m =
        make(arena, &novakms__v1__generate_data_key_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->associated_data, args->associated_data)) {
        return NULL;
    }
    m->length = args->length;
    return &m->base;
}

static ProtobufCMessage *build_sign(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_sign_args *args = in;
    Novakms__V1__SignRequest *m = make(arena, &novakms__v1__sign_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->input, args->input)) {
        return NULL;
    }
    m->version = args->version;
    m->is_digest = args->is_digest;
    return &m->base;
}

static ProtobufCMessage *build_sign_schnorr(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_sign_schnorr_args *args = in;
    Novakms__V1__SignSchnorrRequest *m =
        make(arena, &novakms__v1__sign_schnorr_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->digest, args->digest) ||
        !copy(arena, &m->script_root, args->script_root)) {
        return NULL;
    }
    m->version = args->version;
    m->is_taproot = args->is_taproot;
    return &m->base;
}

static ProtobufCMessage *build_schnorr_key(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_schnorr_key_args *args = in;
    Novakms__V1__GetSchnorrKeyRequest *m =
        make(arena, &novakms__v1__get_schnorr_key_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->script_root, args->script_root)) {
        return NULL;
    }
    m->version = args->version;
    m->is_taproot = args->is_taproot;
    m->network = (Novakms__V1__BitcoinNetwork)args->network;
    return &m->base;
}

static ProtobufCMessage *build_compute_mac(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_compute_mac_args *args = in;
    Novakms__V1__ComputeMacRequest *m = make(arena, &novakms__v1__compute_mac_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->message, args->message)) {
        return NULL;
    }
    m->version = args->version;
    return &m->base;
}

static ProtobufCMessage *build_verify_mac(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_verify_mac_args *args = in;
    Novakms__V1__VerifyMacRequest *m = make(arena, &novakms__v1__verify_mac_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy(arena, &m->message, args->message) || !copy(arena, &m->mac, args->mac)) {
        return NULL;
    }
    m->version = args->version;
    return &m->base;
}

static ProtobufCMessage *build_export_key(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_export_key_args *args = in;
    Novakms__V1__ExportKeyRequest *m = make(arena, &novakms__v1__export_key_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name) ||
        !copy_text(arena, &m->recipient, args->recipient)) {
        return NULL;
    }
    m->version = args->version;
    return &m->base;
}

static ProtobufCMessage *build_public_key(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_key_version_args *args = in;
    Novakms__V1__GetPublicKeyRequest *m =
        make(arena, &novakms__v1__get_public_key_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name)) {
        return NULL;
    }
    m->version = args->version;
    return &m->base;
}

static ProtobufCMessage *build_published_key(struct arena *arena, const void *in,
                                             const char **why) {
    (void)why;
    const struct novakms_published_key_args *args = in;
    Novakms__V1__GetPublishedKeyRequest *m =
        make(arena, &novakms__v1__get_published_key_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name)) {
        return NULL;
    }
    m->app_id = args->app_id;
    m->version = args->version;
    return &m->base;
}

static ProtobufCMessage *build_get_secret(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_name_args *args = in;
    Novakms__V1__GetSecretRequest *m = make(arena, &novakms__v1__get_secret_request__descriptor);
    return m != NULL && copy_text(arena, &m->name, args->name) ? &m->base : NULL;
}

static ProtobufCMessage *build_list_secrets(struct arena *arena, const void *in, const char **why) {
    (void)why;
    const struct novakms_page_args *args = in;
    Novakms__V1__ListSecretsRequest *m =
        make(arena, &novakms__v1__list_secrets_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->after, args->after)) {
        return NULL;
    }
    m->limit = args->limit;
    return &m->base;
}

static ProtobufCMessage *build_batch(struct arena *arena, const void *in, const char **why) {
    const struct novakms_batch_cipher_args *args = in;
    Novakms__V1__BatchCipherRequest *m =
        make(arena, &novakms__v1__batch_cipher_request__descriptor);
    if (m == NULL || !copy_text(arena, &m->name, args->name)) {
        return NULL;
    }
    m->entries = make_array(arena, args->entry_count, sizeof(*m->entries), why);
    if (m->entries == NULL) {
        return NULL;
    }
    for (; m->n_entries < args->entry_count; m->n_entries++) {
        const struct novakms_cipher_entry *from = &args->entries[m->n_entries];
        Novakms__V1__BatchCipherEntry *entry =
            make(arena, &novakms__v1__batch_cipher_entry__descriptor);
        if (entry == NULL || !copy(arena, &entry->input, from->input) ||
            !copy(arena, &entry->associated_data, from->associated_data)) {
            return NULL;
        }
        m->entries[m->n_entries] = entry;
    }
    return &m->base;
}

/* ---- Responses ---- */

/* Fails the call, so that a program never gets OK without the fields that the header promises. Returns
 * true, because memory is not exhausted. */
static bool reject(struct client_result *r, const char *text) {
    r->public.code = NOVAKMS_INTERNAL;
    text_copy(text, r->public.text, sizeof(r->public.text));
    return true;
}

static bool take_keys(struct client_result *r, Novakms__V1__KeyInfo *const in[], size_t count) {
    if (count == 0) {
        return true;
    }
    struct novakms_key_info *keys = client_result_array(r, count, sizeof(*keys));
    if (keys == NULL) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        keys[i] = (struct novakms_key_info){
            .type = (enum novakms_key_type)in[i]->type,
            .is_public = in[i]->is_public != 0,
            .newest_version = in[i]->newest_version,
            .lowest_enabled_version = in[i]->lowest_enabled_version,
            .generation = in[i]->generation,
            .created_unix_ms = in[i]->created_unix_ms,
            .changed_unix_ms = in[i]->changed_unix_ms,
        };
        if (!client_result_text(r, &keys[i].name, in[i]->name)) {
            return false;
        }
    }
    r->public.keys = keys;
    r->public.key_count = count;
    return true;
}

static bool take_key(struct client_result *r, Novakms__V1__KeyInfo *in) {
    return in == NULL ? reject(r, "the node's response lacks the key's record")
                      : take_keys(r, &in, 1);
}

static bool take_secrets(struct client_result *r, Novakms__V1__SecretInfo *const in[],
                         size_t count) {
    if (count == 0) {
        return true;
    }
    struct novakms_secret_info *secrets = client_result_array(r, count, sizeof(*secrets));
    if (secrets == NULL) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        secrets[i].value_bytes = in[i]->value_bytes;
        secrets[i].set_unix_ms = in[i]->set_unix_ms;
        take_wallet(secrets[i].set_by, in[i]->set_by);
        take_wallet(secrets[i].owner, in[i]->owner);
        if (!client_result_text(r, &secrets[i].name, in[i]->name)) {
            return false;
        }
    }
    r->public.secrets = secrets;
    r->public.secret_count = count;
    return true;
}

static bool read_create_key(struct client_result *r, const ProtobufCMessage *in,
                            struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__CreateKeyResponse *m = (const Novakms__V1__CreateKeyResponse *)in;
    r->public.created = m->created != 0;
    return take_key(r, m->key);
}

static bool read_rotate_key(struct client_result *r, const ProtobufCMessage *in,
                            struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__RotateKeyResponse *m = (const Novakms__V1__RotateKeyResponse *)in;
    return take_key(r, m->key);
}

static bool read_disable_key(struct client_result *r, const ProtobufCMessage *in,
                             struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__DisableKeyResponse *m = (const Novakms__V1__DisableKeyResponse *)in;
    return take_key(r, m->key);
}

static bool read_describe_key(struct client_result *r, const ProtobufCMessage *in,
                              struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__DescribeKeyResponse *m = (const Novakms__V1__DescribeKeyResponse *)in;
    return take_key(r, m->key);
}

static bool read_list_keys(struct client_result *r, const ProtobufCMessage *in,
                           struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__ListKeysResponse *m = (const Novakms__V1__ListKeysResponse *)in;
    r->public.has_more = m->has_more != 0;
    return take_keys(r, m->keys, m->n_keys);
}

static bool read_encrypt(struct client_result *r, const ProtobufCMessage *in,
                         struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__EncryptResponse *m = (const Novakms__V1__EncryptResponse *)in;
    r->public.key_version = m->version;
    return take(r, &r->public.bytes, m->ciphertext);
}

static bool read_decrypt(struct client_result *r, const ProtobufCMessage *in,
                         struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__DecryptResponse *m = (const Novakms__V1__DecryptResponse *)in;
    r->public.key_version = m->version;
    return take(r, &r->public.bytes, m->plaintext);
}

static bool read_rewrap(struct client_result *r, const ProtobufCMessage *in,
                        struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__RewrapResponse *m = (const Novakms__V1__RewrapResponse *)in;
    r->public.key_version = m->version;
    return take(r, &r->public.bytes, m->ciphertext);
}

static bool read_data_key(struct client_result *r, const ProtobufCMessage *in,
                          struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__GenerateDataKeyResponse *m =
        (const Novakms__V1__GenerateDataKeyResponse *)in;
    r->public.key_version = m->version;
    return take(r, &r->public.bytes, m->plaintext) && take(r, &r->public.ciphertext, m->ciphertext);
}

static bool read_batch(struct client_result *r, const ProtobufCMessage *in,
                       struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__BatchCipherResponse *m = (const Novakms__V1__BatchCipherResponse *)in;
    if (m->n_items == 0) {
        return reject(r, "the node's response lacks the batch's items");
    }
    uint32_t *versions = client_result_array(r, m->n_items, sizeof(*versions));
    if (versions == NULL || !make_items(r, m->n_items)) {
        return false;
    }
    r->public.item_key_versions = versions;
    for (size_t i = 0; i < m->n_items; i++) {
        struct novakms_item *item = &r->public.items[i];
        versions[i] = m->items[i]->version;
        if (!take_item_status(r, item, m->items[i]->status) ||
            !take(r, &item->bytes, m->items[i]->output)) {
            return false;
        }
    }
    return true;
}

static bool read_sign(struct client_result *r, const ProtobufCMessage *in,
                      struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__SignResponse *m = (const Novakms__V1__SignResponse *)in;
    r->public.key_version = m->version;
    r->public.key_type = (uint32_t)m->type;
    return take(r, &r->public.bytes, m->signature) && take(r, &r->public.public_key, m->public_key);
}

static bool take_schnorr_key(struct client_result *r,
                             const Novakms__V1__GetSchnorrKeyResponse *in) {
    if (in->public_key.len != NOVAKMS_PUBLIC_KEY_BYTES_MAX ||
        in->x_only_key.len != NOVAKMS_X_ONLY_KEY_BYTES ||
        strlen(in->address) >= NOVAKMS_TAPROOT_ADDRESS_BYTES) {
        return reject(r, "the node's response has a malformed public key");
    }
    struct novakms_schnorr_key *key = client_result_array(r, 1, sizeof(*key));
    if (key == NULL) {
        return false;
    }
    *key = (struct novakms_schnorr_key){ .has_odd_y = in->has_odd_y != 0 };
    memcpy(key->x_only_key, in->x_only_key.data, sizeof(key->x_only_key));
    text_copy(in->address, key->address, sizeof(key->address));
    r->public.schnorr_key = key;
    r->public.key_type = NOVAKMS_KEY_TYPE_SECP256K1;
    r->public.key_version = in->version;
    return take(r, &r->public.public_key, in->public_key);
}

static bool read_sign_schnorr(struct client_result *r, const ProtobufCMessage *in,
                              struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__SignSchnorrResponse *m = (const Novakms__V1__SignSchnorrResponse *)in;
    Novakms__V1__GetSchnorrKeyResponse key = NOVAKMS__V1__GET_SCHNORR_KEY_RESPONSE__INIT;
    if (m->signature.len != NOVAKMS_SCHNORR_SIGNATURE_BYTES) {
        return reject(r, "the node's response has a malformed signature");
    }
    key.version = m->version;
    key.public_key = m->public_key;
    key.x_only_key = m->x_only_key;
    return take_schnorr_key(r, &key) && take(r, &r->public.bytes, m->signature);
}

static bool read_schnorr_key(struct client_result *r, const ProtobufCMessage *in,
                             struct novakms_stamp *highest) {
    (void)highest;
    return take_schnorr_key(r, (const Novakms__V1__GetSchnorrKeyResponse *)in);
}

static bool read_compute_mac(struct client_result *r, const ProtobufCMessage *in,
                             struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__ComputeMacResponse *m = (const Novakms__V1__ComputeMacResponse *)in;
    if (m->mac.len != NOVAKMS_MAC_BYTES) {
        return reject(r, "the node's response has a malformed MAC");
    }
    r->public.key_version = m->version;
    return take(r, &r->public.bytes, m->mac);
}

/* An empty message parses as any response, and must not count as a verification. */
static bool read_verify_mac(struct client_result *r, const ProtobufCMessage *in,
                            struct novakms_stamp *highest) {
    (void)highest;
    r->public.key_version = ((const Novakms__V1__VerifyMacResponse *)in)->version;
    return r->public.key_version != 0 || reject(r, "the node's response lacks the MAC's version");
}

static bool read_export_key(struct client_result *r, const ProtobufCMessage *in,
                            struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__ExportKeyResponse *m = (const Novakms__V1__ExportKeyResponse *)in;
    if (m->age_file.len == 0) {
        return reject(r, "the node's response lacks the exported key");
    }
    r->public.key_version = m->version;
    r->public.key_type = (uint32_t)m->type;
    return take(r, &r->public.bytes, m->age_file) && take(r, &r->public.public_key, m->public_key);
}

/* Ignores pem, jwk and address, which are not signed. */
static bool read_public_key(struct client_result *r, const ProtobufCMessage *in,
                            struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__GetPublicKeyResponse *m = (const Novakms__V1__GetPublicKeyResponse *)in;
    struct novakms_statement *s = client_result_array(r, 1, sizeof(*s));
    if (s == NULL) {
        return false;
    }
    if (!app_statement_of_response(m, s)) {
        return reject(r, "the node's response has a malformed statement");
    }
    r->public.statement = s;
    r->public.public_key = (struct novakms_span){ s->public_key, s->public_key_len };
    r->public.key_type = (uint32_t)m->type;
    r->public.key_version = m->version;
    return true;
}

static bool read_get_secret(struct client_result *r, const ProtobufCMessage *in,
                            struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__GetSecretResponse *m = (const Novakms__V1__GetSecretResponse *)in;
    if (m->secret == NULL) {
        return reject(r, "the node's response lacks the secret's origin");
    }
    return take_secrets(r, &m->secret, 1) && take(r, &r->public.bytes, m->value);
}

static bool read_list_secrets(struct client_result *r, const ProtobufCMessage *in,
                              struct novakms_stamp *highest) {
    (void)highest;
    const Novakms__V1__ListSecretsResponse *m = (const Novakms__V1__ListSecretsResponse *)in;
    r->public.has_more = m->has_more != 0;
    return take_secrets(r, m->secrets, m->n_secrets);
}

/* ---- The table ---- */

/* The fields `service` and `needs_identity` of a struct client_op. */
#define ACCESS_APP &novakms__v1__key_service__descriptor, true
#define ACCESS_ANONYMOUS &novakms__v1__public_key_service__descriptor, false

/* The function's name, the method, its access, the kind of its arguments, and its two conversions. */
/* clang-format off */
#define KEY_OP_MAP(X) \
    X(create_key, "CreateKey", APP, create_key, build_create_key, read_create_key) \
    X(rotate_key, "RotateKey", APP, rotate_key, build_rotate_key, read_rotate_key) \
    X(rotate_key_confirm_reuse, "RotateKey", APP, rotate_key, build_confirm_reuse, read_rotate_key) \
    X(disable_key, "DisableKey", APP, key_version, build_disable_key, read_disable_key) \
    X(describe_key, "DescribeKey", APP, name, build_describe_key, read_describe_key) \
    X(list_keys, "ListKeys", APP, page, build_list_keys, read_list_keys) \
    X(encrypt, "Encrypt", APP, encrypt, build_encrypt, read_encrypt) \
    X(decrypt, "Decrypt", APP, decrypt, build_decrypt, read_decrypt) \
    X(rewrap, "Rewrap", APP, rewrap, build_rewrap, read_rewrap) \
    X(generate_data_key, "GenerateDataKey", APP, data_key, build_data_key, read_data_key) \
    X(batch_encrypt, "BatchEncrypt", APP, batch_cipher, build_batch, read_batch) \
    X(batch_decrypt, "BatchDecrypt", APP, batch_cipher, build_batch, read_batch) \
    X(batch_rewrap, "BatchRewrap", APP, batch_cipher, build_batch, read_batch) \
    X(sign_with_key, "Sign", APP, sign, build_sign, read_sign) \
    X(sign_schnorr, "SignSchnorr", APP, sign_schnorr, build_sign_schnorr, read_sign_schnorr) \
    X(get_schnorr_key, "GetSchnorrKey", APP, schnorr_key, build_schnorr_key, read_schnorr_key) \
    X(compute_mac, "ComputeMac", APP, compute_mac, build_compute_mac, read_compute_mac) \
    X(verify_mac, "VerifyMac", APP, verify_mac, build_verify_mac, read_verify_mac) \
    X(export_key, "ExportKey", APP, export_key, build_export_key, read_export_key) \
    X(get_public_key, "GetPublicKey", APP, key_version, build_public_key, read_public_key) \
    X(get_published_key, "GetPublishedKey", ANONYMOUS, published_key, build_published_key, read_public_key) \
    X(get_secret, "GetSecret", APP, name, build_get_secret, read_get_secret) \
    X(list_secrets, "ListSecrets", APP, page, build_list_secrets, read_list_secrets)
/* clang-format on */

#define DEFINE_OP(name, method, access, kind, build, read)                \
    static const struct client_op client_op_##name = {                    \
        method, ACCESS_##access, TIMEOUT_OF(kind), NO_STAMPS, build, read \
    };                                                                    \
    CLIENT_DEFINE_CALL(name, kind)
KEY_OP_MAP(DEFINE_OP)

#define OP_ADDRESS(name, method, access, kind, build, read) &client_op_##name,

const struct client_op *client_key_op_find(const ProtobufCServiceDescriptor *service,
                                           const char *method) {
    static const struct client_op *const ops[] = { KEY_OP_MAP(OP_ADDRESS) };
    for (size_t i = 0; i < sizeof(ops) / sizeof(ops[0]); i++) {
        if (ops[i]->service == service && strcmp(ops[i]->method, method) == 0) {
            return ops[i];
        }
    }
    return NULL;
}
