/* SPDX-License-Identifier: Apache-2.0 */
/* The `key` commands: create, rotate, disable, show and list named keys. */
#include "novakmsctl/commands/keys/named_key.h"

#include <inttypes.h>
#include <time.h>

#include "crypto/named_key_id.h"
#include "novakmsctl/common/output.h"

#define PAGE_COUNT_MAX 1000u
#define TEXT_BYTES 40

/* ---- Printing ---- */

static const char *type_name(const struct novakms_key_info *key) {
    return named_key_type_name((enum named_key_type)key->type);
}

static const char *format_enabled(const struct novakms_key_info *key,
                                  char text[static TEXT_BYTES]) {
    if (key->lowest_enabled_version > key->newest_version) {
        return "none";
    }
    if (key->lowest_enabled_version == key->newest_version) {
        (void)snprintf(text, TEXT_BYTES, "%" PRIu32, key->newest_version);
    } else {
        (void)snprintf(text, TEXT_BYTES, "%" PRIu32 " to %" PRIu32, key->lowest_enabled_version,
                       key->newest_version);
    }
    return text;
}

static const char *format_time(uint64_t unix_ms, char text[static TEXT_BYTES]) {
    const time_t unix_s = (time_t)(unix_ms / 1000);
    struct tm utc = { 0 };
    bool ok = gmtime_r(&unix_s, &utc) != NULL &&
              strftime(text, TEXT_BYTES, "%Y-%m-%d %H:%M:%S UTC", &utc) > 0;
    return ok ? text : "unknown";
}

static json_t *key_json(const struct novakms_key_info *key, const bool *created) {
    return json_pack("{s:o,s:s,s:b,s:I,s:I,s:I,s:o,s:o,s:o*}", "name", ctl_json_text(key->name),
                     "type", type_name(key), "is_public", (int)key->is_public, "newest_version",
                     (json_int_t)key->newest_version, "lowest_enabled_version",
                     (json_int_t)key->lowest_enabled_version, "generation",
                     (json_int_t)key->generation, "created_unix_ms",
                     ctl_json_u64(key->created_unix_ms), "changed_unix_ms",
                     ctl_json_u64(key->changed_unix_ms), "created",
                     created == NULL ? NULL : json_boolean(*created));
}

enum ctl_exit ctl_print_key(const struct ctl_options *o, const struct novakms_key_info *key,
                            const bool *created) {
    if (o->json) {
        return ctl_json_print(key_json(key, created));
    }
    char text[TEXT_BYTES];
    printf("name              ");
    ctl_print_text(stdout, key->name);
    printf("\ntype              %s\npublic            %s\n", type_name(key),
           key->is_public ? "yes" : "no");
    printf("newest version    %" PRIu32 "\nenabled versions  %s\n", key->newest_version,
           format_enabled(key, text));
    printf("generation        %" PRIu32 "\n", key->generation);
    printf("created           %s%s\n", format_time(key->created_unix_ms, text),
           created != NULL && !*created ? " (the key already existed)" : "");
    printf("changed           %s\n", format_time(key->changed_unix_ms, text));
    return CTL_DONE;
}

enum ctl_exit ctl_print_keys(const struct ctl_options *o, const struct novakms_key_info keys[],
                             size_t count) {
    if (!o->json) {
        for (size_t i = 0; i < count; i++) {
            char text[TEXT_BYTES];
            ctl_print_text(stdout, keys[i].name);
            printf("  %s  newest %" PRIu32 "  enabled %s%s\n", type_name(&keys[i]),
                   keys[i].newest_version, format_enabled(&keys[i], text),
                   keys[i].is_public ? "  public" : "");
        }
        return CTL_DONE;
    }
    json_auto_t *list = json_array();
    for (size_t i = 0; i < count; i++) {
        if (json_array_append_new(list, key_json(&keys[i], NULL)) != 0) {
            ctl_complain("out of memory.");
            return CTL_OTHER;
        }
    }
    return ctl_json_stream("keys", list);
}

/* ---- The commands ---- */

enum ctl_exit ctl_key_create(const struct ctl_options *o, struct novakms *client) {
    const struct novakms_create_key_args args = {
        .name = o->operands[0],
        .type = o->keys.key_type,
        .is_public = o->keys.is_public,
        .expected_public_key = { o->keys.expected_public_key.bytes,
                                 o->keys.expected_public_key.len },
        .has_generation = o->generation.is_given,
        .generation = o->generation.number,
    };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_create_key(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report_conditional(result);
    }
    return ctl_print_key(o, &result->keys[0], &result->created);
}

enum ctl_exit ctl_key_rotate(const struct ctl_options *o, struct novakms *client) {
    const struct novakms_rotate_key_args args = { .name = o->operands[0],
                                                  .from_version = o->keys.from_version,
                                                  .has_generation = o->generation.is_given,
                                                  .generation = o->generation.number };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    const enum novakms_code code = o->keys.confirm_reuse
                                       ? novakms_rotate_key_confirm_reuse(client, &args, &result)
                                       : novakms_rotate_key(client, &args, &result);
    if (code != NOVAKMS_OK) {
        return ctl_report_conditional(result);
    }
    return ctl_print_key(o, &result->keys[0], NULL);
}

enum ctl_exit ctl_key_disable(const struct ctl_options *o, struct novakms *client) {
    const struct novakms_key_version_args args = { .name = o->operands[0],
                                                   .version = o->keys.key_version };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_disable_key(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report_conditional(result);
    }
    return ctl_print_key(o, &result->keys[0], NULL);
}

enum ctl_exit ctl_key_show(const struct ctl_options *o, struct novakms *client) {
    const struct novakms_name_args args = { .name = o->operands[0] };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_describe_key(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report(result);
    }
    return ctl_print_key(o, &result->keys[0], NULL);
}

enum ctl_exit ctl_key_list(const struct ctl_options *o, struct novakms *client) {
    char after[NOVAKMS_NAME_BYTES] = "";
    const struct novakms_page_args args = { .after = after, .limit = PAGE_COUNT_MAX };
    for (;;) {
        AUTO(novakms_free) struct novakms_result *page = NULL;
        if (novakms_list_keys(client, &args, &page) != NOVAKMS_OK) {
            return ctl_report(page);
        }
        enum ctl_exit code = ctl_print_keys(o, page->keys, page->key_count);
        if (code != CTL_DONE || !page->has_more) {
            return code;
        }
        const char *last = page->key_count == 0 ? "" : page->keys[page->key_count - 1].name;
        if (strcmp(last, after) <= 0 || strlen(last) >= sizeof(after)) {
            ctl_complain("the node's list of keys does not advance.");
            return CTL_OTHER;
        }
        text_copy(last, after, sizeof(after));
    }
}
