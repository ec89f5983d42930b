/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies statements by an application file (app_statement.h, novakms_app.h). */
#define NOVAKMS_USE_DEFAULTS
#include "libnovakms/app/app_statement.h"

#include <inttypes.h>
#include <stdlib.h>

#include "libnovakms/app/guard.h"
#include "libnovakms/novakms_app.h"

RC app_statement_expect(const struct app_file *file, const char *name, uint32_t version,
                        struct named_key_id *out, struct status *why) {
    Novakms__V1__GetPublicKeyRequest request = NOVAKMS__V1__GET_PUBLIC_KEY_REQUEST__INIT;
    request.name = (char *)(uintptr_t)name; /* A request is only read. */
    request.version = version;
    struct guard_call call = { .method = "GetPublicKey", .given = &request.base };
    struct guard_seen *seen = calloc(file->key_count + 1, sizeof(*seen));
    if (seen == NULL) {
        return FAIL(why, NOMEM, "out of memory");
    }
    const struct rc rc = guard_bind(&(struct guard){ file, seen }, &call, why);
    free(seen);
    TRY(rc);
    *out = (struct named_key_id){ .app_id = file->app_id,
                                  .name = span_str(name),
                                  .type = call.key->type,
                                  .generation = app_key_generation(call.key, call.version),
                                  .version = call.version };
    return OK;
}

bool app_statement_of_response(const Novakms__V1__GetPublicKeyResponse *m,
                               struct novakms_statement *s) {
    const bool is_long = strlen(m->name) >= NOVAKMS_NAME_BYTES;
    if (m->kms_registry.len != NOVAKMS_WALLET_BYTES ||
        (is_long && !child_name_is_key(span_str(m->name))) || m->public_key.len == 0 ||
        m->public_key.len > NOVAKMS_PUBLIC_KEY_BYTES_MAX ||
        m->signature.len !=
            (named_key_is_imported(span_str(m->name)) ? 0 : NOVAKMS_SIGNATURE_BYTES)) {
        return false;
    }
    *s = (struct novakms_statement){ .chain_id = m->chain_id,
                                     .generation = m->generation,
                                     .app_id = m->app_id,
                                     .type = (enum novakms_key_type)m->type,
                                     .version = m->version,
                                     .public_key_len = m->public_key.len };
    memcpy(s->kms_registry, m->kms_registry.data, sizeof(s->kms_registry));
    text_copy(is_long ? NOVAKMS_NAME_OMITTED : m->name, s->name, sizeof(s->name));
    memcpy(s->public_key, m->public_key.data, m->public_key.len);
    if (m->signature.len > 0) {
        memcpy(s->signature, m->signature.data, sizeof(s->signature));
    }
    return true;
}

RC app_statement_match(const struct named_key_id *expected,
                       const struct novakms_statement *statement, struct status *why) {
    const enum named_key_type type = (enum named_key_type)statement->type;
    if (type == expected->type && statement->version == expected->version &&
        statement->generation == expected->generation) {
        return OK;
    }
    status_set(why, STATUS_INVALID_ARGUMENT,
               "The statement is about version %" PRIu32 " (%s, generation %" PRIu32
               "), but the application file selects version %" PRIu32 " (%s, generation %" PRIu32
               ").",
               statement->version, named_key_type_name(type), statement->generation,
               expected->version, named_key_type_name(expected->type), expected->generation);
    return ERR(BAD_AUTH);
}

static RC check_trust(const struct app_file *file, const struct novakms_verify_app_args *args,
                      uint32_t generation, struct status *why) {
    if (!file->is_bound && (args->signer == NULL || args->app_id == 0)) {
        return FAIL(why, INVALID,
                    "The application file names no cluster, so give the signer and the app id.");
    }
    if (file->is_bound && args->app_id != 0 && args->app_id != file->app_id) {
        return FAIL(why, INVALID, "The application file has another app id, %" PRIu64 ".",
                    file->app_id);
    }
    if (args->signer == NULL && generation != file->signer_generation) {
        return FAIL(why, INVALID,
                    "That version is of generation %" PRIu32
                    ", which the application file no longer pins. Unless that generation has "
                    "leaked, give its signer from the file's history (--signer %" PRIu32
                    "=0x...). Otherwise its statements can be forged: rotate the key, and activate "
                    "the new version.",
                    generation, generation);
    }
    return OK;
}

static RC read_statement(struct novakms_span json, const struct novakms_verify_app_args *args,
                         struct novakms_statement *out, struct status *why) {
    AUTO(app_file_close) struct app_file file = { 0 };
    struct novakms_verify_args plain = { .name = args->name };
    struct named_key_id expected = { 0 };
    char name[NOVAKMS_CHILD_NAME_BYTES];
    char signer[WALLET_TEXT_BYTES];
    if (args->path == NULL || args->name == NULL) {
        return FAIL(why, INVALID, "The application file's path and the key's name are required.");
    }
    if (args->user_id.ptr != NULL) {
        ENSURE(novakms_user_key(args->name, args->user_id, name, why->text) == NOVAKMS_OK, INVALID);
        plain.name = name;
    }
    TRY(app_file_read(args->path, &file, why));
    TRY(app_statement_expect(&file, plain.name, args->version, &expected, why));
    TRY(check_trust(&file, args, expected.generation, why));
    plain.signer = args->signer != NULL ? args->signer : wallet_format(&file.signer, signer);
    plain.app_id = file.is_bound ? file.app_id : args->app_id;
    ENSURE(novakms_statement_read(json, &plain, out, why->text) == NOVAKMS_OK, INVALID);
    /* The file's own signer proves the cluster. The caller's may be that of staging. */
    const struct span registry = { out->kms_registry, sizeof(out->kms_registry) };
    if (file.is_bound && args->signer != NULL &&
        (out->chain_id != file.chain_id ||
         !span_equal(registry, wallet_span(&file.kms_registry)))) {
        return FAIL(why, INVALID,
                    "The statement is from another cluster than the application file names.");
    }
    return app_statement_match(&expected, out, why);
}

enum novakms_code novakms_statement_read_app(struct novakms_span json,
                                             const struct novakms_verify_app_args *args,
                                             struct novakms_statement *out,
                                             char error[NOVAKMS_TEXT_BYTES]) {
    struct status why = { 0 };
    const struct rc rc = read_statement(json, args, out, &why);
    if (error != NULL) {
        text_copy(why.text, error, NOVAKMS_TEXT_BYTES);
    }
    if (rc.err == E_OK) {
        return NOVAKMS_OK;
    }
    *out = (struct novakms_statement){ 0 };
    return rc.err == E_NOMEM ? NOVAKMS_RESOURCE_EXHAUSTED : NOVAKMS_INVALID_ARGUMENT;
}
