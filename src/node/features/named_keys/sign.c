/* SPDX-License-Identifier: Apache-2.0 */
/* The methods that sign with named keys, and that return public keys with the cluster's statement. */
#include "base/text.h"
#include "crypto/random.h"
#include "dispatch/checks.h"
#include "features/named_keys/key_use.h"
#include "formats/public_key.h"

#define MESSAGE_BYTES_MAX ((size_t)64 * 1024)

/* Hashing a digest that is only encoded would sign the wrong digest. */
static const char *digest_advice(struct span input) {
    uint8_t digest[NAMED_KEY_DIGEST_BYTES];
    struct writer hex = { digest, 0, sizeof(digest) };
    struct writer base64 = hex;
    const char *why = "";
    input.len = input.len < 4 * sizeof(digest) ? input.len : 4 * sizeof(digest);
    struct span words = input; /* sha256sum prints a file's name after the digest. */
    struct span word = SPAN_EMPTY;
    if (text_next(&words, &word) && text_read_hex(word, &hex, &why).err == E_OK &&
        hex.len == sizeof(digest)) {
        return "and looks like one in hex: decode it (novakmsctl: --input-format hex)";
    }
    if (text_read_base64(input, &base64, &why).err == E_OK && base64.len == sizeof(digest)) {
        return "and looks like one in base64: decode it (novakmsctl: --input-format base64)";
    }
    return "so hash the message first";
}

static bool check_digest(const char *field, struct span digest, struct status *why) {
    if (digest.len == NAMED_KEY_DIGEST_BYTES) {
        return true;
    }
    status_set(why, STATUS_INVALID_ARGUMENT,
               "%s: has %zu bytes; it must be a digest of %u bytes, %s", field, digest.len,
               NAMED_KEY_DIGEST_BYTES, digest_advice(digest));
    return false;
}

static enum dispatch_outcome check_sign(const struct key_use *use,
                                        const Novakms__V1__SignRequest *in) {
    enum named_key_type type = use->record.type;
    struct status *why = &use->call->why;
    bool is_digest = in->is_digest || type == NAMED_KEY_SECP256K1;
    if (!named_key_can_sign(type)) {
        return key_use_fail_type(use, "sign");
    }
    if (is_digest && type == NAMED_KEY_ED25519) {
        status_set(why, STATUS_INVALID_ARGUMENT,
                   "is_digest: a key of type ed25519 signs the message itself");
        return DISPATCH_FAILED;
    }
    if (is_digest && !check_digest("input", dispatch_span(in->input), why)) {
        return DISPATCH_FAILED;
    }
    return key_use_check_length("input", in->input.len, MESSAGE_BYTES_MAX, why) ? DISPATCH_ANSWERED
                                                                                : DISPATCH_FAILED;
}

enum dispatch_outcome named_keys_sign(struct dispatch_worker *worker, struct dispatch_call *call,
                                      const Novakms__V1__SignRequest *in,
                                      Novakms__V1__SignResponse *out) {
    struct key_use use = { .worker = worker,
                           .call = call,
                           .name = span_str(in->name),
                           .wrapped = dispatch_span(in->wrapped_key) };
    struct named_key_id id = { 0 };
    struct keys_named_key *key = NULL;
    DISPATCH_TRY(key_use_take_selector(&use));
    if (use.has_selector) {
        DISPATCH_TRY(key_use_read(&use, false));
        DISPATCH_TRY(check_sign(&use, in));
        DISPATCH_TRY(key_use_resolve(&use, in->version));
    }
    /* The turn comes first: under load most calls are queued, and would read the record twice. */
    DISPATCH_TRY(dispatch_take_turn(worker, call));
    DISPATCH_TRY(key_use_read(&use, false));
    DISPATCH_TRY(check_sign(&use, in));
    DISPATCH_TRY(key_use_select(&use, in->version, &id));
    DISPATCH_TRY(key_use_derive(&use, &id, &key));
    const struct span public_key = named_key_public(&key->key);
    uint8_t *bytes = arena_take(call->arena, NAMED_KEY_SIGNATURE_BYTES_MAX + public_key.len);
    struct rc rc = bytes == NULL ? ERR(NOMEM)
                                 : named_key_sign(&key->key, dispatch_span(in->input),
                                                  in->is_digest != 0, bytes, &out->signature.len);
    if (bytes == NULL || rc.err != E_OK) {
        return dispatch_fail_internal(call, rc);
    }
    out->signature.data = bytes;
    out->public_key =
        (ProtobufCBinaryData){ public_key.len, bytes + NAMED_KEY_SIGNATURE_BYTES_MAX };
    memcpy(out->public_key.data, public_key.ptr, public_key.len);
    out->version = id.version;
    out->type = (Novakms__V1__KeyType)id.type;
    return DISPATCH_ANSWERED;
}

/* ---- BIP 340 ---- */

static bool check_tweak(const struct schnorr_tweak *tweak, struct status *why) {
    const size_t len = tweak->script_root.len;
    if (len > 0 && !tweak->is_taproot) {
        status_set(why, STATUS_INVALID_ARGUMENT, "script_root: needs is_taproot");
        return false;
    }
    if (len > 0 && len != SCHNORR_BYTES) {
        status_set(
            why, STATUS_INVALID_ARGUMENT,
            "script_root: has %zu bytes; it must have 32, or none for an output without scripts",
            len);
        return false;
    }
    return true;
}

static enum dispatch_outcome read_schnorr_key(struct key_use *use) {
    DISPATCH_TRY(key_use_read(use, false));
    return use->record.type == NAMED_KEY_SECP256K1
               ? DISPATCH_ANSWERED
               : key_use_fail_type(use, "be used for BIP 340, which needs secp256k1");
}

/* Takes a turn and finds the key, in the same order as named_keys_sign. */
static enum dispatch_outcome use_schnorr_key(struct key_use *use, uint32_t version,
                                             struct named_key_id *id, struct keys_named_key **key) {
    DISPATCH_TRY(key_use_take_selector(use));
    if (use->has_selector) {
        DISPATCH_TRY(read_schnorr_key(use));
        DISPATCH_TRY(key_use_resolve(use, version));
    }
    DISPATCH_TRY(dispatch_take_turn(use->worker, use->call));
    DISPATCH_TRY(read_schnorr_key(use));
    DISPATCH_TRY(key_use_select(use, version, id));
    return key_use_derive(use, id, key);
}

/* What the responses of both methods borrow. */
struct schnorr_result {
    uint8_t point[ETH_POINT_BYTES];
    struct schnorr_public x_only;
    uint8_t signature[SCHNORR_SIGNATURE_BYTES];
    char address[SCHNORR_ADDRESS_BYTES];
};

static RC sign_schnorr(struct named_key *key, const struct schnorr_tweak *tweak, struct span digest,
                       struct schnorr_result *out) {
    const struct schnorr_key *signer = NULL;
    uint8_t aux[SCHNORR_BYTES];
    TRY(named_key_schnorr(key, tweak, &signer));
    TRY(random_bytes(aux, sizeof(aux)));
    const struct rc rc = schnorr_sign(signer, digest, aux, out->signature, &out->x_only);
    secret_wipe(aux, sizeof(aux));
    return rc;
}

enum dispatch_outcome named_keys_sign_schnorr(struct dispatch_worker *worker,
                                              struct dispatch_call *call,
                                              const Novakms__V1__SignSchnorrRequest *in,
                                              Novakms__V1__SignSchnorrResponse *out) {
    struct key_use use = { .worker = worker,
                           .call = call,
                           .name = span_str(in->name),
                           .wrapped = dispatch_span(in->wrapped_key) };
    const struct schnorr_tweak tweak = { in->is_taproot != 0, dispatch_span(in->script_root) };
    const struct span digest = dispatch_span(in->digest);
    struct named_key_id id = { 0 };
    struct keys_named_key *key = NULL;
    if (!check_digest("digest", digest, &call->why) || !check_tweak(&tweak, &call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(use_schnorr_key(&use, in->version, &id, &key));
    struct schnorr_result *made = arena_take(call->arena, sizeof(*made));
    const struct rc rc = made == NULL ? ERR(NOMEM) : sign_schnorr(&key->key, &tweak, digest, made);
    if (made == NULL || rc.err != E_OK) {
        return dispatch_fail_internal(call, rc);
    }
    memcpy(made->point, key->key.public_key, sizeof(made->point));
    out->signature = (ProtobufCBinaryData){ sizeof(made->signature), made->signature };
    out->version = id.version;
    out->public_key = (ProtobufCBinaryData){ sizeof(made->point), made->point };
    out->x_only_key = (ProtobufCBinaryData){ sizeof(made->x_only.x), made->x_only.x };
    return DISPATCH_ANSWERED;
}

enum dispatch_outcome named_keys_get_schnorr_key(struct dispatch_worker *worker,
                                                 struct dispatch_call *call,
                                                 const Novakms__V1__GetSchnorrKeyRequest *in,
                                                 Novakms__V1__GetSchnorrKeyResponse *out) {
    struct key_use use = { .worker = worker,
                           .call = call,
                           .name = span_str(in->name),
                           .wrapped = dispatch_span(in->wrapped_key) };
    const struct schnorr_tweak tweak = { in->is_taproot != 0, dispatch_span(in->script_root) };
    struct named_key_id id = { 0 };
    struct keys_named_key *key = NULL;
    if (!check_tweak(&tweak, &call->why)) {
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(use_schnorr_key(&use, in->version, &id, &key));
    struct schnorr_result *made = arena_take(call->arena, sizeof(*made));
    const struct rc rc =
        made == NULL ? ERR(NOMEM)
                     : schnorr_public_of_point(named_key_public(&key->key), &tweak, &made->x_only);
    if (made == NULL || rc.err != E_OK) {
        return dispatch_fail_internal(call, rc);
    }
    if (schnorr_address(in->network, made->x_only.x, made->address).err != E_OK) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT,
                   "network: is %d; it must be mainnet, testnet, signet or regtest",
                   (int)in->network);
        return DISPATCH_FAILED;
    }
    memcpy(made->point, key->key.public_key, sizeof(made->point));
    out->version = id.version;
    out->public_key = (ProtobufCBinaryData){ sizeof(made->point), made->point };
    out->x_only_key = (ProtobufCBinaryData){ sizeof(made->x_only.x), made->x_only.x };
    out->has_odd_y = made->x_only.has_odd_y;
    if (tweak.is_taproot) { /* BIP 341 advises against outputs of an untweaked key. */
        out->address = made->address;
    }
    return DISPATCH_ANSWERED;
}

/* ---- Public keys ---- */

/* What a GetPublicKeyResponse borrows. */
struct published {
    struct public_key_statement statement;
    struct public_key_texts texts;
};

/* A statement is deterministic, so its signature is cached with the key. The cluster does not vouch for an imported
 * key, which somebody else has known. */
static RC make_statement(const struct dispatch_worker *worker, const struct named_key_id *id,
                         struct keys_named_key *key, struct published *out) {
    struct public_key_statement *statement = &out->statement;
    *statement = (struct public_key_statement){ .chain_id = worker->shared->chain_id,
                                                .kms_registry = worker->shared->kms_registry };
    TRY(public_key_statement_set(statement, id, named_key_public(&key->key)));
    if (!key->has_statement && !named_key_is_imported(id->name)) {
        const struct named_key *signer = NULL;
        TRY(keys_named_signer(worker->named, id->generation, &signer));
        TRY(public_key_sign(statement, signer));
        key->statement = statement->signature;
        key->has_statement = true;
    }
    statement->signature = key->statement;
    return public_key_format(id->type, public_key_of(statement), &out->texts);
}

static enum dispatch_outcome publish_id(const struct key_use *use, struct named_key_id id,
                                        Novakms__V1__GetPublicKeyResponse *out) {
    struct keys_named_key *key = NULL;
    DISPATCH_TRY(dispatch_take_turn(use->worker, use->call));
    DISPATCH_TRY(key_use_derive(use, &id, &key));
    struct published *made = arena_take(use->call->arena, sizeof(*made));
    struct rc rc = made == NULL ? ERR(NOMEM) : make_statement(use->worker, &id, key, made);
    if (made == NULL || rc.err != E_OK) {
        return dispatch_fail_internal(use->call, rc);
    }
    struct public_key_statement *statement = &made->statement;
    out->chain_id = statement->chain_id;
    out->kms_registry = dispatch_bytes(wallet_span(&statement->kms_registry));
    out->generation = id.generation;
    out->app_id = id.app_id;
    out->name = statement->name;
    out->type = (Novakms__V1__KeyType)id.type;
    out->version = id.version;
    out->public_key = dispatch_bytes(public_key_of(statement));
    out->signature = (ProtobufCBinaryData){ key->has_statement ? ETH_SIGNATURE_BYTES : 0,
                                            statement->signature.bytes };
    out->pem = made->texts.pem;
    out->jwk = made->texts.jwk;
    out->address = made->texts.address;
    return DISPATCH_ANSWERED;
}

static enum dispatch_outcome publish(struct key_use *use, uint32_t version,
                                     Novakms__V1__GetPublicKeyResponse *out) {
    struct named_key_id id = { 0 };
    if (named_key_public_len(use->record.type) == 0) {
        return key_use_fail_type(use, "have a public key");
    }
    DISPATCH_TRY(key_use_resolve(use, version));
    DISPATCH_TRY(key_use_select(use, version, &id));
    return publish_id(use, id, out);
}

enum dispatch_outcome named_keys_get_public_key(struct dispatch_worker *worker,
                                                struct dispatch_call *call,
                                                const Novakms__V1__GetPublicKeyRequest *in,
                                                Novakms__V1__GetPublicKeyResponse *out) {
    struct key_use use = { .worker = worker,
                           .call = call,
                           .name = span_str(in->name),
                           .wrapped = dispatch_span(in->wrapped_key) };
    DISPATCH_TRY(key_use_take_selector(&use));
    DISPATCH_TRY(key_use_read(&use, false));
    return publish(&use, in->version, out);
}

enum dispatch_outcome named_keys_get_published_key(struct dispatch_worker *worker,
                                                   struct dispatch_call *call,
                                                   const Novakms__V1__GetPublishedKeyRequest *in,
                                                   Novakms__V1__GetPublicKeyResponse *out) {
    struct key_use use = { .worker = worker, .call = call, .name = span_str(in->name) };
    if (in->app_id == 0 || !record_has_internal(in->app_id)) {
        status_set(&call->why, STATUS_INVALID_ARGUMENT, "app_id: must be 1 to 2^61 - 1");
        return DISPATCH_FAILED;
    }
    DISPATCH_TRY(key_use_find(&use, false));
    if (use.is_found && use.record.is_public) {
        return publish(&use, in->version, out);
    }
    /* A private key waits for the same confirmation as a missing one, and has the same errors. */
    DISPATCH_TRY(key_use_find(&use, true));
    if (use.is_found && use.record.is_public) {
        return publish(&use, in->version, out);
    }
    status_set(&call->why, STATUS_NOT_FOUND, "name: the app has no public key of that name");
    return DISPATCH_FAILED;
}

/* A version above the record's newest is enabled once it is added, even if all others are disabled. */
static enum dispatch_outcome publish_declared(const struct key_use *use,
                                              const Novakms__V1__OwnerGetPublicKeyRequest *in,
                                              Novakms__V1__GetPublicKeyResponse *out) {
    struct status *why = &use->call->why;
    if (!named_key_is_type(in->type) || named_key_public_len((enum named_key_type)in->type) == 0) {
        status_set(why, STATUS_INVALID_ARGUMENT, "type: a key of this type has no public key");
        return DISPATCH_FAILED;
    }
    const char *problem = named_key_prefix_problem(use->name, (enum named_key_type)in->type, false);
    if (problem != NULL) {
        status_set(why, STATUS_INVALID_ARGUMENT, "name: %s", problem);
        return DISPATCH_FAILED;
    }
    if (in->version == 0 || in->version > KEY_RECORD_VERSION_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "version: must be 1 to %u with a type",
                   KEY_RECORD_VERSION_MAX);
        return DISPATCH_FAILED;
    }
    const bool exists = use->is_found && in->version <= use->record.newest_version;
    if (!dispatch_check_generation(in->generation, why) ||
        (exists && !key_use_check_enabled(&use->record, in->version, why))) {
        return DISPATCH_FAILED;
    }
    const struct named_key_id id = { .app_id = use->call->caller->app_id,
                                     .name = use->name,
                                     .type = (enum named_key_type)in->type,
                                     .generation = in->generation,
                                     .version = in->version };
    return publish_id(use, id, out);
}

enum dispatch_outcome named_keys_get_owned_key(struct dispatch_worker *worker,
                                               struct dispatch_call *call,
                                               const Novakms__V1__OwnerGetPublicKeyRequest *in,
                                               Novakms__V1__OwnerGetPublicKeyResponse *out) {
    struct key_use use = { .worker = worker, .call = call, .name = span_str(in->name) };
    const bool is_declared = in->type != NOVAKMS__V1__KEY_TYPE__KEY_TYPE_UNSPECIFIED;
    DISPATCH_TRY(is_declared ? key_use_find(&use, true) : key_use_read(&use, true));
    const struct span parent = child_name_parent(use.name);
    char *name = arena_take(call->arena, parent.len + 1);
    out->statement = arena_take(call->arena, sizeof(*out->statement));
    if (name == NULL || out->statement == NULL) {
        return dispatch_fail_internal(call, ERR(NOMEM));
    }
    memcpy(name, in->name, parent.len);
    name[parent.len] = '\0';
    novakms__v1__get_public_key_response__init(out->statement);
    DISPATCH_TRY(is_declared ? publish_declared(&use, in, out->statement)
                             : publish(&use, in->version, out->statement));
    return use.is_found ? key_use_describe(call, name, &use.record, &out->key) : DISPATCH_ANSWERED;
}
