/* SPDX-License-Identifier: Apache-2.0 */
/* The commands public-key and verify-statement. Every form of a key is computed from its signed bytes. */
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

enum ctl_exit ctl_public_key(const struct ctl_options *o, struct novakms *client) {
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
