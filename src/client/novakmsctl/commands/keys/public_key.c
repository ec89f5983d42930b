/* SPDX-License-Identifier: Apache-2.0 */
/* The commands public-key and verify-statement. Every form of a statement's key is computed from its signed bytes. */
#include <unistd.h>

#include "libnovakms/novakms_children.h"
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"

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

static enum ctl_exit print_statement(const struct ctl_options *o, const char *name,
                                     const struct novakms_statement *statement) {
    if (o->format == CTL_FORMAT_HEX || o->format == CTL_FORMAT_BASE64 ||
        o->format == CTL_FORMAT_RAW) {
        const struct novakms_span key = { statement->public_key, statement->public_key_len };
        return ctl_write_bytes(STDOUT_FILENO, key, o->format);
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
    const struct novakms_schnorr_key *key = result->schnorr_key;
    const struct novakms_span x_only = { key->x_only_key, sizeof(key->x_only_key) };
    if (o->json) {
        return ctl_json_print(json_pack(
            "{s:I,s:o,s:o,s:b,s:o*}", "version", (json_int_t)result->key_version, "public_key",
            ctl_json_bytes(result->public_key, CTL_FORMAT_HEX), "x_only_key",
            ctl_json_bytes(x_only, CTL_FORMAT_HEX), "has_odd_y", (int)key->has_odd_y, "address",
            args.is_taproot ? ctl_json_text(key->address) : NULL));
    }
    if (o->format != CTL_FORMAT_ADDRESS) {
        return ctl_write_bytes(STDOUT_FILENO, x_only, ctl_format_or(o->format, CTL_FORMAT_HEX));
    }
    ctl_print_text(stdout, key->address);
    printf("\n");
    return CTL_DONE;
}

enum ctl_exit ctl_public_key(const struct ctl_options *o, struct novakms *client) {
    if (o->keys.is_schnorr || o->keys.is_taproot) {
        return show_schnorr_key(o, client);
    }
    const struct novakms_key_version_args own = { .name = o->operands[0],
                                                  .version = o->keys.key_version };
    const struct novakms_published_key_args published = { .app_id = o->app_id,
                                                          .name = own.name,
                                                          .version = own.version };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    const enum novakms_code called = o->app_id == 0
                                         ? novakms_get_public_key(client, &own, &result)
                                         : novakms_get_published_key(client, &published, &result);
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
    result.code = novakms_statement_read((struct novakms_span){ input.bytes, input.len }, &args,
                                         &statement, result.text);
    return result.code == NOVAKMS_OK ? print_statement(o, args.name, &statement)
                                     : ctl_report(&result);
}
