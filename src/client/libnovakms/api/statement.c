/* SPDX-License-Identifier: Apache-2.0 */
/* The offline functions of novakms_keys.h: they read, verify and format a statement about a public key.
 * formats/public_key.h does the work. */
#include <string.h>

#include "base/text.h"
#include "crypto/generation.h"
#include "libnovakms/api/address.h"
#include "libnovakms/novakms_children.h"
#include "libnovakms/novakms_generations.h"

_Static_assert(NOVAKMS_NAME_BYTES == NAMED_KEY_NAME_BYTES_MAX + 1, "the same names");
_Static_assert(NOVAKMS_CHILD_NAME_BYTES == CHILD_NAME_BYTES_MAX + 1, "the same children");
_Static_assert(NOVAKMS_PUBLIC_KEY_BYTES_MAX == NAMED_KEY_PUBLIC_BYTES_MAX, "the same keys");
_Static_assert(NOVAKMS_GENERATION_MAX == GENERATION_MAX, "the same generations");

static enum novakms_code finish(struct rc rc, const struct status *why, char *error) {
    if (error != NULL) {
        text_copy(rc.err == E_OK ? "" : why->text, error, NOVAKMS_TEXT_BYTES);
    }
    return rc.err == E_OK ? NOVAKMS_OK : (enum novakms_code)why->code;
}

static RC refuse(struct status *why, enum status_code code, const char *text) {
    status_set(why, code, "%s", text);
    return ERR(INVALID);
}

static bool omits_name(const struct novakms_statement *statement) {
    return strncmp(statement->name, NOVAKMS_NAME_OMITTED, sizeof(statement->name)) == 0;
}

/* A program may have filled in the statement itself, so every length is checked. long_name replaces an omitted
 * name. */
static RC import(const struct novakms_statement *in, struct span long_name,
                 struct public_key_statement *out, struct status *why) {
    const struct span name = { (const uint8_t *)in->name, strnlen(in->name, sizeof(in->name)) };
    const struct named_key_id id = {
        .app_id = in->app_id,
        .name = omits_name(in) ? long_name : name,
        .type = (enum named_key_type)in->type,
        .generation = in->generation,
        .version = in->version,
    };
    const struct span key = { in->public_key, in->public_key_len };
    if (key.len > sizeof(in->public_key) || public_key_statement_set(out, &id, key).err != E_OK) {
        return refuse(why, STATUS_INVALID_ARGUMENT,
                      "The statement has an invalid name, type, version or public key.");
    }
    out->chain_id = in->chain_id;
    memcpy(out->kms_registry.bytes, in->kms_registry, sizeof(in->kms_registry));
    memcpy(out->signature.bytes, in->signature, sizeof(in->signature));
    return OK;
}

static RC verify(const struct public_key_statement *statement,
                 const struct novakms_verify_args *args, struct status *why) {
    struct public_key_expected expected = { .app_id = args->app_id };
    TRY(public_key_select_signer(text_setting(args->signer == NULL ? "" : args->signer),
                                 statement->generation, &expected.signer, why));
    if (args->app_id == 0 || args->name == NULL) {
        return refuse(why, STATUS_INVALID_ARGUMENT, "The expected app id and name are required.");
    }
    expected.name = span_str(args->name);
    return public_key_verify(statement, &expected, why);
}

enum novakms_code novakms_statement_verify(const struct novakms_statement *statement,
                                           const struct novakms_verify_args *args,
                                           char error[NOVAKMS_TEXT_BYTES]) {
    struct public_key_statement imported = { 0 };
    struct status why = { 0 };
    struct rc rc =
        import(statement, span_str(args->name == NULL ? "" : args->name), &imported, &why);
    if (rc.err == E_OK) {
        rc = verify(&imported, args, &why);
    }
    return finish(rc, &why, error);
}

enum novakms_code novakms_statement_read(struct novakms_span json,
                                         const struct novakms_verify_args *args,
                                         struct novakms_statement *out,
                                         char error[NOVAKMS_TEXT_BYTES]) {
    struct public_key_statement in = { 0 };
    struct status why = { 0 };
    *out = (struct novakms_statement){ 0 };
    struct rc rc = public_key_from_json((struct span){ json.ptr, json.len }, &in, &why);
    if (rc.err == E_OK) {
        rc = verify(&in, args, &why);
    }
    if (rc.err == E_OK) {
        *out = (struct novakms_statement){ .chain_id = in.chain_id,
                                           .generation = in.generation,
                                           .app_id = in.app_id,
                                           .type = (enum novakms_key_type)in.type,
                                           .version = in.version,
                                           .public_key_len = public_key_of(&in).len };
        memcpy(out->kms_registry, in.kms_registry.bytes, sizeof(out->kms_registry));
        text_copy(strlen(in.name) < sizeof(out->name) ? in.name : NOVAKMS_NAME_OMITTED, out->name,
                  sizeof(out->name));
        memcpy(out->public_key, in.key, sizeof(out->public_key));
        memcpy(out->signature, in.signature.bytes, sizeof(out->signature));
    }
    return finish(rc, &why, error);
}

static RC format_json(const struct public_key_statement *statement, char *text,
                      struct status *why) {
    if (named_key_is_imported(span_str(statement->name))) {
        return refuse(why, STATUS_FAILED_PRECONDITION,
                      "An imported key has no statement; ask for its address, PEM or JWK.");
    }
    json_auto_t *object = public_key_to_json(statement);
    const size_t len =
        object == NULL ? 0 : json_dumpb(object, text, NOVAKMS_STATEMENT_TEXT_BYTES, JSON_COMPACT);
    ASSERT(len < NOVAKMS_STATEMENT_TEXT_BYTES); /* Every member has a bounded length. */
    text[len] = '\0';
    return len > 0 ? OK
                   : refuse(why, STATUS_RESOURCE_EXHAUSTED,
                            "Out of memory, or the statement has an id above 2^63 - 1.");
}

static RC format(const struct novakms_statement *in, enum novakms_key_form form, char *text,
                 struct status *why) {
    struct public_key_statement statement = { 0 };
    struct public_key_texts texts = { 0 };
    if (form == NOVAKMS_KEY_FORM_STATEMENT && omits_name(in)) {
        return refuse(why, STATUS_INVALID_ARGUMENT,
                      "The statement's name has more than 128 bytes; use novakms_statement_write.");
    }
    TRY(import(in, SPAN_LIT("unused"), &statement, why)); /* The other forms have no name. */
    const struct rc rc = client_key_format(statement.type, public_key_of(&statement), &texts);
    ASSERT(rc.err == E_OK); /* import has checked the key. */
    switch (form) {
    case NOVAKMS_KEY_FORM_PEM:
        text_copy(texts.pem, text, NOVAKMS_STATEMENT_TEXT_BYTES);
        return OK;
    case NOVAKMS_KEY_FORM_JWK:
        text_copy(texts.jwk, text, NOVAKMS_STATEMENT_TEXT_BYTES);
        return OK;
    case NOVAKMS_KEY_FORM_ADDRESS:
        text_copy(texts.address, text, NOVAKMS_STATEMENT_TEXT_BYTES);
        return text[0] != '\0' ? OK
                               : refuse(why, STATUS_FAILED_PRECONDITION,
                                        "Only secp256k1, ed25519 and age keys have an address.");
    case NOVAKMS_KEY_FORM_STATEMENT:
        return format_json(&statement, text, why);
    }
    return refuse(why, STATUS_INVALID_ARGUMENT, "The form is not an enum novakms_key_form.");
}

enum novakms_code novakms_statement_format(const struct novakms_statement *statement,
                                           enum novakms_key_form form,
                                           char text[NOVAKMS_STATEMENT_TEXT_BYTES],
                                           char error[NOVAKMS_TEXT_BYTES]) {
    struct status why = { 0 };
    text[0] = '\0';
    const struct rc rc = format(statement, form, text, &why);
    return finish(rc, &why, error);
}

static RC write_json(const struct novakms_statement *in, const char *name, char *text,
                     struct status *why) {
    struct public_key_statement statement = { 0 };
    uint8_t bytes[CHILD_NAME_BYTES_MAX] = { 0 };
    struct writer plain = { bytes, 0, sizeof(bytes) };
    if (name == NULL || child_name_drop_selector(span_str(name), &plain).err != E_OK) {
        return refuse(why, STATUS_INVALID_ARGUMENT, "The name is missing or too long.");
    }
    TRY(import(in, writer_span(&plain), &statement, why));
    return format_json(&statement, text, why);
}

enum novakms_code novakms_statement_write(const struct novakms_statement *statement,
                                          const char *name, char text[NOVAKMS_STATEMENT_TEXT_BYTES],
                                          char error[NOVAKMS_TEXT_BYTES]) {
    struct status why = { 0 };
    text[0] = '\0';
    const struct rc rc = write_json(statement, name, text, &why);
    return finish(rc, &why, error);
}
