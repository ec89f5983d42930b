/* SPDX-License-Identifier: Apache-2.0 */
/* The items of `exit open` that need no named key: derive, secret, value and data (open.h). */
#include <inttypes.h>

#include "novakmsctl/commands/exit/open.h"

#define DERIVED_BYTES_DEFAULT 32u
#define NO_BACKUP "the kit was made without a backup, so it has no secrets, values or app wallet."

static void decoded_close(struct span *bytes) {
    ctl_free((void *)(uintptr_t)bytes->ptr);
}

/* Applies --key-format. The caller closes *out. */
static enum ctl_exit decode(const struct ctl_options *o, const char *what, const char *text,
                            struct span *out) {
    struct novakms_span bytes = { 0 };
    const bool ok =
        text == NULL || ctl_read_text(what, novakms_text(text),
                                      ctl_format_or(o->key_format, CTL_FORMAT_RAW), &bytes);
    *out = (struct span){ bytes.ptr, bytes.len };
    return ok ? CTL_DONE : CTL_USAGE;
}

enum ctl_exit exit_item_derive(struct exit_opened *x) {
    const struct ctl_options *o = x->o;
    AUTO(decoded_close) struct span path = SPAN_EMPTY;
    AUTO(decoded_close) struct span context = SPAN_EMPTY;
    AUTO(kdf_app_close) struct kdf_app app = { 0 };
    if (!x->app.is_bound && !(o->kv.has_kdf && o->generation.is_given)) {
        return EXIT_FAIL(USAGE, "without --app, derive needs the --kdf and the --generation that "
                                "the application used.");
    }
    const bool file_has_v2 = x->app.derive_kdf == NOVAKMS__V1__KDF__KDF_NOVA_V2;
    const bool is_v2 = o->kv.has_kdf ? o->kv.kdf == NOVAKMS_KDF_NOVA_V2 : file_has_v2;
    const char *kdf = is_v2 ? "nova-v2" : "nova-v1";
    if (x->app.is_bound && is_v2 != file_has_v2) {
        ctl_warn("warning: --kdf or NOVAKMS_KDF selects %s, unlike the application file.", kdf);
    }
    const uint32_t generation =
        o->generation.is_given ? o->generation.number : x->app.derive_generation;
    const size_t len = o->kv.length == 0 ? DERIVED_BYTES_DEFAULT : o->kv.length;
    CTL_TRY(decode(o, "PATH", x->name, &path));
    CTL_TRY(decode(o, "--context", o->kv.context, &context));
    if (path.len == 0) {
        return EXIT_FAIL(USAGE, "PATH is empty.");
    }
    CTL_TRY(exit_kdf(x, generation, &app));
    uint8_t *key = arena_take(&x->kit.arena, len);
    const struct kdf_input input = { path, context };
    CTL_TRY(exit_must(key == NULL
                          ? ERR(NOMEM)
                          : kdf_derive(&app, is_v2 ? KDF_NOVA_V2 : KDF_NOVA_V1, &input, key, len)));
    if (!o->json) {
        (void)fprintf(stderr, "derived with %s in generation %" PRIu32 "\n", kdf, generation);
    }
    CTL_TRY(exit_report(x, json_pack("{s:s,s:i}", "kdf", kdf, "generation", (int)generation)));
    return exit_put(x, (struct span){ key, len }, ctl_format_or(o->format, CTL_FORMAT_HEX));
}

static const char *kind_name(uint8_t kind) {
    return kind == KIT_SECRET ? "secret" : "value";
}

enum ctl_exit exit_find(const struct exit_opened *x, enum kit_kind kind, struct span name,
                        struct span *out) {
    const struct kit_record *record = kit_find(&x->kit, kind, name);
    if (x->kit.backup_unix_ms == 0) {
        return EXIT_FAIL(OTHER, NO_BACKUP);
    }
    if (record == NULL) {
        return EXIT_FAIL(NOT_FOUND, "the kit's backup has no such %s.", kind_name((uint8_t)kind));
    }
    *out = record->value;
    return CTL_DONE;
}

static enum ctl_exit put_record(struct exit_opened *x, enum kit_kind kind) {
    AUTO(decoded_close) struct span name = SPAN_EMPTY;
    struct span value = SPAN_EMPTY;
    CTL_TRY(decode(x->o, "KEY", x->name, &name));
    CTL_TRY(exit_find(x, kind, name, &value));
    return exit_put(x, value, ctl_format_or(x->o->format, CTL_FORMAT_RAW));
}

enum ctl_exit exit_item_secret(struct exit_opened *x) {
    return put_record(x, KIT_SECRET);
}

enum ctl_exit exit_item_value(struct exit_opened *x) {
    return put_record(x, KIT_VALUE);
}

static json_t *record_json(const struct kit_record *record) {
    const struct novakms_span name = { record->name.ptr, record->name.len };
    const struct novakms_span value = { record->value.ptr, record->value.len };
    return json_pack("{s:s,s:o*,s:o,s:o,s:o}", "kind", kind_name(record->kind), "name",
                     ctl_json_bytes(name, CTL_FORMAT_RAW), "name_base64",
                     ctl_json_bytes(name, CTL_FORMAT_BASE64), "value_base64",
                     ctl_json_bytes(value, CTL_FORMAT_BASE64), "expires_unix_ms",
                     ctl_json_u64(record->expires_unix_ms));
}

enum ctl_exit exit_item_data(struct exit_opened *x) {
    const size_t first_idx = kit_count(&x->kit, KIT_KEY);
    if (x->kit.backup_unix_ms == 0) {
        return EXIT_FAIL(OTHER, NO_BACKUP);
    }
    for (size_t i = first_idx; i < x->kit.record_count; i++) {
        CTL_TRY(exit_put_json(x, record_json(&x->kit.records[i])));
    }
    return exit_report(x,
                       json_pack("{s:o}", "count", ctl_json_u64(x->kit.record_count - first_idx)));
}
