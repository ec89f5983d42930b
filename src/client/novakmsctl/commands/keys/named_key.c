/* SPDX-License-Identifier: Apache-2.0 */
/* The `key` commands: create, rotate, disable, show and list named keys. */
#include "novakmsctl/commands/keys/named_key.h"

#include <inttypes.h>
#include <time.h>
#include <unistd.h>

#include "crypto/named_key_id.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/key_records.h"
#include "novakmsctl/common/output.h"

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

/* Borrows the name. */
static struct novakms_key_info info_of(const Novakms__V1__KeyInfo *key) {
    return (struct novakms_key_info){ .name = key->name,
                                      .type = (enum novakms_key_type)key->type,
                                      .is_public = key->is_public != 0,
                                      .newest_version = key->newest_version,
                                      .lowest_enabled_version = key->lowest_enabled_version,
                                      .generation = key->generation,
                                      .created_unix_ms = key->created_unix_ms,
                                      .changed_unix_ms = key->changed_unix_ms };
}

/* Returns out, or NULL if the node is too old to report each version's generation. */
static const struct app_key *versions_of(const Novakms__V1__KeyInfo *record, struct app_key *out) {
    struct status why = { 0 };
    return app_key_of_record(record, out, &why).err == E_OK ? out : NULL;
}

/* versions and created may be NULL. */
static json_t *key_json(const struct novakms_key_info *key, const struct app_key *versions,
                        const bool *created) {
    return json_pack("{s:o,s:s,s:b,s:I,s:I,s:I,s:o,s:o,s:o*,s:o*}", "name",
                     ctl_json_text(key->name), "type", type_name(key), "is_public",
                     (int)key->is_public, "newest_version", (json_int_t)key->newest_version,
                     "lowest_enabled_version", (json_int_t)key->lowest_enabled_version,
                     "generation", (json_int_t)key->generation, "created_unix_ms",
                     ctl_json_u64(key->created_unix_ms), "changed_unix_ms",
                     ctl_json_u64(key->changed_unix_ms), "created",
                     created == NULL ? NULL : json_boolean(*created), "versions",
                     versions == NULL ? NULL : ctl_json_versions(versions));
}

static enum ctl_exit print_key(const struct ctl_options *o, const struct novakms_key_info *key,
                               const struct app_key *versions, const bool *created) {
    if (o->json) {
        return ctl_json_print(key_json(key, versions, created));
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
    for (size_t i = 0; versions != NULL && versions->run_count > 1 && i < versions->run_count;
         i++) {
        printf("from version %-5" PRIu32 "generation %" PRIu32 "\n",
               versions->runs[i].first_version, versions->runs[i].generation);
    }
    /* A script without an application file has no use for the note, and may take any message for a failure. */
    if (o->command->id == CTL_KEY_DISABLE && (isatty(STDERR_FILENO) != 0 || o->app.path != NULL ||
                                              ctl_nearby_declaring(key->name) != NULL)) {
        (void)fflush(stdout);
        ctl_warn(CTL_DISABLE_NOTE);
    }
    return CTL_DONE;
}

enum ctl_exit ctl_print_record(const struct ctl_options *o, const Novakms__V1__KeyInfo *record,
                               const bool *created) {
    if (record == NULL) {
        ctl_complain("the node's response is invalid: it describes no key.");
        return CTL_OTHER;
    }
    const struct novakms_key_info info = info_of(record);
    struct app_key key;
    return print_key(o, &info, o->command->id == CTL_KEY_SHOW ? versions_of(record, &key) : NULL,
                     created);
}

/* ---- Lists ---- */

struct list {
    const struct ctl_options *o;
    size_t count;
};

static enum ctl_exit print_item(void *ctx, const Novakms__V1__KeyInfo *record) {
    struct list *list = ctx;
    const struct novakms_key_info info = info_of(record);
    struct app_key key;
    struct status why = { 0 };
    char text[APP_KEY_LINE_BYTES];
    list->count++;
    if (list->o->json) {
        json_auto_t *items = json_pack("[o]", key_json(&info, versions_of(record, &key), NULL));
        return ctl_json_stream("keys", items);
    }
    if (!list->o->keys.is_listing) {
        ctl_print_text(stdout, info.name);
        printf("  %s  newest %" PRIu32 "  enabled %s%s\n", type_name(&info), info.newest_version,
               format_enabled(&info, text), info.is_public ? "  public" : "");
        return CTL_DONE;
    }
    if (app_key_of_record(record, &key, &why).err != E_OK) {
        ctl_complain("%s cannot be listed: %s.", info.name, why.text);
        return CTL_OTHER;
    }
    printf("%s\n", app_key_format(&key, text));
    return CTL_DONE;
}

enum ctl_exit ctl_list_records(const struct ctl_options *o, struct novakms *client,
                               struct ctl_owner *owner) {
    struct list list = { .o = o };
    if (o->keys.is_listing) {
        AUTO(novakms_free) struct novakms_result *self = NULL;
        if (owner == NULL && novakms_whoami(client, NULL, &self) != NOVAKMS_OK) {
            return ctl_report(self);
        }
        printf("# The keys of a Nova KMS application, for novakmsctl app init --from FILE.\n"
               "app_id=%" PRIu64 "\n",
               owner == NULL ? self->caller.app_id : owner->authorization.app_id);
    }
    const enum ctl_exit code = ctl_records_walk(client, owner, &list, print_item);
    if (code == CTL_DONE && o->keys.is_listing) {
        printf("key_count=%zu\n", list.count);
    }
    if (code == CTL_DONE && o->json && list.count == 0) {
        json_auto_t *none = json_array();
        return ctl_json_stream("keys", none);
    }
    return code;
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
    return print_key(o, &result->keys[0], NULL, &result->created);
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
    return print_key(o, &result->keys[0], NULL, NULL);
}

enum ctl_exit ctl_key_disable(const struct ctl_options *o, struct novakms *client) {
    const struct novakms_key_version_args args = { .name = o->operands[0],
                                                   .version = o->keys.key_version };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    if (novakms_disable_key(client, &args, &result) != NOVAKMS_OK) {
        return ctl_report_conditional(result);
    }
    return print_key(o, &result->keys[0], NULL, NULL);
}

/* novakms_describe_key does not return the versions' generations. */
enum ctl_exit ctl_key_show(const struct ctl_options *o, struct novakms *client) {
    Novakms__V1__DescribeKeyRequest request = NOVAKMS__V1__DESCRIBE_KEY_REQUEST__INIT;
    request.name = ctl_request_text(o->operands[0]);
    const struct client_raw raw = { .service = &novakms__v1__key_service__descriptor,
                                    .method = "DescribeKey",
                                    .request = &request.base };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    ProtobufCMessage *response = ctl_signed_call(client, &raw, &result);
    if (response == NULL) {
        return ctl_report(result);
    }
    const enum ctl_exit code =
        ctl_print_record(o, ((const Novakms__V1__DescribeKeyResponse *)response)->key, NULL);
    protobuf_c_message_free_unpacked(response, NULL);
    return code;
}

enum ctl_exit ctl_key_list(const struct ctl_options *o, struct novakms *client) {
    return ctl_list_records(o, client, NULL);
}
