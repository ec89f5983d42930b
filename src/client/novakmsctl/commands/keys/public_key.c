/* SPDX-License-Identifier: Apache-2.0 */
/* The commands public-key and verify-statement. Every form of a statement's key is computed from its signed bytes. */
#define NOVAKMS_USE_DEFAULTS
#include <inttypes.h>
#include <unistd.h>

#include "base/hex.h"
#include "crypto/schnorr.h"
#include "libnovakms/api/address.h"
#include "libnovakms/app/app_statement.h"
#include "libnovakms/novakms_app.h"
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/authorize.h"

/* More than the library accepts, so that its message names the limit. */
#define STATEMENT_BYTES_MAX ((size_t)64 * 1024)

static enum novakms_key_form form_of(const struct ctl_options *o) {
    if (o->json) {
        return NOVAKMS_KEY_FORM_STATEMENT;
    }
    if (o->format == CTL_FORMAT_JWK) {
        return NOVAKMS_KEY_FORM_JWK;
    }
    return o->format == CTL_FORMAT_ADDRESS ? NOVAKMS_KEY_FORM_ADDRESS : NOVAKMS_KEY_FORM_PEM;
}

/* An imported key has no statement, so the result must not look like one. */
static enum ctl_exit print_imported_json(const char *name, const struct novakms_statement *key) {
    const enum named_key_type type = (enum named_key_type)key->type;
    const struct span bytes = { key->public_key, key->public_key_len };
    struct public_key_texts texts = { 0 };
    char hex[2 + HEX_TEXT_BYTES(NAMED_KEY_PUBLIC_BYTES_MAX)];
    if (client_key_format(type, bytes, &texts).err != E_OK) {
        ctl_complain("the public key is malformed.");
        return CTL_OTHER;
    }
    return ctl_json_print(json_pack("{s:s,s:s,s:s,s:s,s:s*}", "name", name, "type",
                                    named_key_type_name(type), "public_key",
                                    ctl_hex_text(bytes, hex), "pem", texts.pem, "address",
                                    texts.address[0] == '\0' ? NULL : texts.address));
}

static enum ctl_exit print_statement(const struct ctl_options *o, const char *name,
                                     const struct novakms_statement *statement) {
    if (o->format == CTL_FORMAT_HEX || o->format == CTL_FORMAT_BASE64 ||
        o->format == CTL_FORMAT_RAW) {
        const struct novakms_span key = { statement->public_key, statement->public_key_len };
        return ctl_write_bytes(STDOUT_FILENO, key, o->format);
    }
    if (o->json && named_key_is_imported(span_str(name))) {
        return print_imported_json(name, statement);
    }
    const enum novakms_key_form form = form_of(o);
    char text[NOVAKMS_STATEMENT_TEXT_BYTES];
    struct novakms_result result = { 0 };
    result.code = o->json ? novakms_statement_write(statement, name, text, result.text)
                          : novakms_statement_format(statement, form, text, result.text);
    if (result.code != NOVAKMS_OK) {
        return ctl_report(&result);
    }
    printf("%s%s", text, form == NOVAKMS_KEY_FORM_PEM ? "" : "\n");
    return CTL_DONE;
}

static enum ctl_exit print_schnorr_key(const struct ctl_options *o,
                                       const struct novakms_result *result) {
    const struct novakms_schnorr_key *key = result->schnorr_key;
    const struct novakms_span x_only = { key->x_only_key, sizeof(key->x_only_key) };
    if (o->json) {
        return ctl_json_print(json_pack(
            "{s:I,s:o,s:o,s:b,s:o*}", "version", (json_int_t)result->key_version, "public_key",
            ctl_json_bytes(result->public_key, CTL_FORMAT_HEX), "x_only_key",
            ctl_json_bytes(x_only, CTL_FORMAT_HEX), "has_odd_y", (int)key->has_odd_y, "address",
            o->keys.is_taproot ? ctl_json_text(key->address) : NULL));
    }
    if (o->format != CTL_FORMAT_ADDRESS) {
        return ctl_write_bytes(STDOUT_FILENO, x_only, ctl_format_or(o->format, CTL_FORMAT_HEX));
    }
    ctl_print_text(stdout, key->address);
    printf("\n");
    return CTL_DONE;
}

static enum ctl_exit show_schnorr_key(const struct ctl_options *o, struct novakms *client) {
    const struct novakms_schnorr_key_args args = {
        .name = o->operands[0],
        .version = o->keys.key_version,
        .is_taproot = o->keys.is_taproot,
        .script_root = { o->keys.script_root.bytes, o->keys.script_root.len },
        .network = o->keys.network.id,
    };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_get_schnorr_key(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    return print_schnorr_key(o, result);
}

static enum ctl_exit report(const struct status *why) {
    struct novakms_result failed = { .code = (enum novakms_code)why->code };
    text_copy(why->text, failed.text, sizeof(failed.text));
    return ctl_report(&failed);
}

/* ---- For anybody but the application ---- */

static enum ctl_exit print_as_schnorr(const struct ctl_options *o,
                                      const struct novakms_statement *statement) {
    const struct schnorr_tweak tweak = { o->keys.is_taproot,
                                         { o->keys.script_root.bytes, o->keys.script_root.len } };
    const struct span point = { statement->public_key, statement->public_key_len };
    struct schnorr_public x_only;
    char address[SCHNORR_ADDRESS_BYTES];
    if ((enum named_key_type)statement->type != NAMED_KEY_SECP256K1 ||
        schnorr_public_of_point(point, &tweak, &x_only).err != E_OK ||
        schnorr_address(o->keys.network.id, x_only.x, address).err != E_OK) {
        ctl_complain("--schnorr and --taproot need a key of type secp256k1.");
        return CTL_USAGE;
    }
    struct novakms_schnorr_key key = { .has_odd_y = x_only.has_odd_y };
    memcpy(key.x_only_key, x_only.x, sizeof(key.x_only_key));
    text_copy(address, key.address, sizeof(key.address));
    return print_schnorr_key(o, &(struct novakms_result){ .schnorr_key = &key,
                                                          .key_version = statement->version,
                                                          .public_key = { point.ptr, point.len } });
}

/* An anonymous call passes no guard, so its result is compared with the file. */
static enum ctl_exit print_verified(const struct ctl_options *o,
                                    const struct named_key_id *expected,
                                    const struct novakms_statement *statement) {
    const struct app_file *file = ctl_running_app();
    const char *name = o->operands[0];
    struct status why = { 0 };
    char signer[WALLET_TEXT_BYTES];
    if (file != NULL && app_statement_match(expected, statement, &why).err != E_OK) {
        return report(&why);
    }
    if (file != NULL && expected->generation < file->signer_generation) {
        ctl_warn("warning: this version is of a retired generation, so the file's signer cannot "
                 "vouch for it.");
    } else if (file != NULL && file->is_bound) {
        const struct novakms_verify_args pinned = { wallet_format(&file->signer, signer), o->app_id,
                                                    name };
        why.code = (enum status_code)novakms_statement_verify(statement, &pinned, why.text);
    }
    if (why.code != STATUS_OK) {
        return report(&why);
    }
    return o->keys.is_schnorr || o->keys.is_taproot ? print_as_schnorr(o, statement)
                                                    : print_statement(o, name, statement);
}

/* The file, if there is one, has passed app_statement_expect. */
static enum ctl_exit print_from_file(const struct ctl_options *o, const struct app_file *file) {
    const struct app_key *key = file == NULL ? NULL : app_file_find(file, span_str(o->operands[0]));
    if (key == NULL || key->wrapped.len == 0) {
        ctl_complain("only the application file has an imported key. Pass the key's plain name and "
                     "--app FILE, without --dev-dir.");
        return CTL_USAGE;
    }
    const struct span bytes = app_key_public(key);
    struct novakms_statement bare = { .type = (enum novakms_key_type)key->type,
                                      .version = 1,
                                      .public_key_len = bytes.len };
    text_copy(key->name, bare.name, sizeof(bare.name));
    memcpy(bare.public_key, bytes.ptr, bytes.len);
    return o->keys.is_schnorr || o->keys.is_taproot ? print_as_schnorr(o, &bare)
                                                    : print_statement(o, key->name, &bare);
}

/* Returns true if --identity may be the owner's key. On the platform, the environment's identity is an application's. */
static bool may_be_owner(const struct ctl_options *o) {
    const struct app_file *file = ctl_running_app();
    return o->names_identity ||
           (o->where.identity != NULL && file != NULL && ctl_pin_is_required(file));
}

/* A published key needs no signature, so that is tried first. */
static enum ctl_exit show_from_outside(const struct ctl_options *o, struct novakms *client) {
    const struct app_file *file = ctl_running_app();
    struct named_key_id expected = { .version = o->keys.key_version };
    struct novakms_statement statement = { 0 };
    struct status why = { 0 };
    if (file != NULL &&
        app_statement_expect(file, o->operands[0], expected.version, &expected, &why).err != E_OK) {
        return report(&why);
    }
    if (named_key_is_imported(span_str(o->operands[0]))) {
        return print_from_file(o, file);
    }
    if (!ctl_has_signing_option(o)) {
        const struct novakms_published_key_args args = { .app_id = o->app_id,
                                                         .name = o->operands[0],
                                                         .version = expected.version };
        AUTO(novakms_free) struct novakms_result *result = NULL;
        if (novakms_get_published_key(client, &args, &result) == NOVAKMS_OK) {
            return print_verified(o, &expected, result->statement);
        }
        if (result->code == NOVAKMS_NOT_FOUND && !may_be_owner(o) && file != NULL) {
            ctl_warn("The application's owner can read any of its public keys, with --identity "
                     "FILE and --app-id N.");
        }
        if (result->code != NOVAKMS_NOT_FOUND || !may_be_owner(o)) {
            return ctl_report(result);
        }
    }
    CTL_TRY(ctl_owner_statement(o, client, &expected, &statement));
    return statement.version == 0 ? CTL_DONE : print_verified(o, &expected, &statement);
}

/* ---- The commands ---- */

enum ctl_exit ctl_public_key(const struct ctl_options *o, struct novakms *client) {
    if (o->app_id != 0 || ctl_has_signing_option(o)) {
        return show_from_outside(o, client);
    }
    if (o->keys.is_schnorr || o->keys.is_taproot) {
        return show_schnorr_key(o, client);
    }
    const struct novakms_key_version_args own = { .name = o->operands[0],
                                                  .version = o->keys.key_version };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    const enum novakms_code called = novakms_get_public_key(client, &own, &result);
    return called == NOVAKMS_OK ? print_statement(o, own.name, result->statement)
                                : ctl_report(result);
}

enum ctl_exit ctl_verify_statement(const struct ctl_options *o) {
    const char *file = strcmp(o->operands[0], "-") == 0 ? NULL : o->operands[0];
    AUTO(ctl_input_close) struct ctl_input input = { 0 };
    if (!ctl_input_init(&input, file, "a statement", STATEMENT_BYTES_MAX)) {
        return CTL_OTHER;
    }
    const struct novakms_verify_args args = { .signer = o->signer,
                                              .app_id = o->app_id,
                                              .name = o->keys.name };
    struct novakms_statement statement = { 0 };
    struct novakms_result result = { 0 };
    const struct novakms_span json = { input.bytes, input.len };
    const struct novakms_verify_app_args by_file = { .path = o->app.path,
                                                     .name = args.name,
                                                     .version = o->keys.key_version,
                                                     .signer = args.signer,
                                                     .app_id = args.app_id };
    result.code = by_file.path != NULL
                      ? novakms_statement_read_app(json, &by_file, &statement, result.text)
                      : novakms_statement_read(json, &args, &statement, result.text);
    if (result.code == NOVAKMS_OK && by_file.version != 0 && statement.version != by_file.version) {
        ctl_complain("the statement is about version %" PRIu32 ", unlike --version.",
                     statement.version);
        return CTL_USAGE;
    }
    return result.code == NOVAKMS_OK ? print_statement(o, args.name, &statement)
                                     : ctl_report(&result);
}
