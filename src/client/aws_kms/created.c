/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the keys of CreateKey. See created.h. */
#include "aws_kms/created.h"

#include <stdio.h>

#define PARENT_BYTES 32

bool aws_created_is_uuid(struct span text) {
    struct created_id id;
    return created_id_parse(text, &id).err == E_OK;
}

/* Returns true, and sets *parent, if the name is that of a child of the file's key aws/TYPE. */
static bool is_reserved_child(const struct aws_file *file, struct span name,
                              struct aws_declared *parent) {
    return child_name_has_context(name) &&
           file->find(file->ctx, child_name_parent(name), 0, parent) &&
           created_id_is_parent(child_name_parent(name), parent->type);
}

struct span aws_created_id_of(const struct aws_file *file, struct span name) {
    struct aws_declared parent = { 0 };
    const size_t parent_len = child_name_parent(name).len;
    const struct span context = { name.ptr + parent_len, name.len - parent_len };
    const struct span prefix = SPAN_LIT(CREATED_ID_CONTEXT_PREFIX);
    if (!span_has_prefix(context, prefix) || !is_reserved_child(file, name, &parent)) {
        return SPAN_EMPTY;
    }
    return (struct span){ context.ptr + prefix.len, context.len - prefix.len };
}

static struct span parent_of(enum named_key_type type, char text[static PARENT_BYTES]) {
    (void)snprintf(text, PARENT_BYTES, CREATED_ID_PARENT_PREFIX "%s", named_key_type_name(type));
    return span_str(text);
}

static bool find_parent(const struct aws_file *file, enum named_key_type type, uint32_t version,
                        struct aws_declared *out) {
    char parent[PARENT_BYTES];
    return file->find(file->ctx, parent_of(type, parent), version, out) && out->type == type;
}

static RC set_key(struct aws_request *request, const struct created_id *id) {
    struct writer w = { arena_take(request->arena, CHILD_NAME_BYTES_MAX), 0, CHILD_NAME_BYTES_MAX };
    ENSURE(w.ptr != NULL, NOMEM);
    TRY(created_id_write_name(id, &w));
    request->id.name = writer_span(&w);
    request->id.version = created_id_version(id);
    return OK;
}

/* Finds the version and generation for a new key. */
static RC check_parent(const struct aws_request *request, struct aws_declared *parent,
                       struct aws_error *error) {
    const char *type = named_key_type_name(request->type);
    if (request->file == NULL) {
        return AWS_FAIL(
            error, "UnsupportedOperation",
            "CreateKey needs an application file. Run novakmsctl app init, then novakmsctl "
            "app key add " CREATED_ID_PARENT_PREFIX
            "%s --type %s --per-user, and start the agent with --app",
            type, type);
    }
    if (!find_parent(request->file, request->type, 0, parent)) {
        return AWS_FAIL(error, "UnsupportedOperation",
                        "CreateKey needs a per-user key for this KeySpec in the application file: "
                        "novakmsctl app key add " CREATED_ID_PARENT_PREFIX
                        "%s --type %s --per-user",
                        type, type);
    }
    if (parent->is_public) { /* GetPublishedKey does not pass the guard. */
        return AWS_FAIL(error, "UnsupportedOperation",
                        "CreateKey cannot use " CREATED_ID_PARENT_PREFIX
                        "%s, because it is public: nodes would publish an address for a mistyped "
                        "id. If no agent has created the key yet, remove the word public from its "
                        "line in the application file",
                        type);
    }
    if (!parent->is_per_user) {
        return AWS_FAIL(
            error, "UnsupportedOperation",
            "CreateKey needs the word per-user after the type of " CREATED_ID_PARENT_PREFIX
            "%s in the application file. Add it unless the application uses that key "
            "or its children, which would then be refused",
            type);
    }
    if (parent->current_version == 0) {
        return AWS_FAIL(error, "Disabled",
                        "all versions of " CREATED_ID_PARENT_PREFIX
                        "%s are retired; add one with novakmsctl app "
                        "key rotate, and activate it",
                        type);
    }
    return OK;
}

RC aws_created_make(struct aws_request *request, const uint8_t random[static CREATED_ID_BYTES],
                    struct aws_error *error) {
    struct aws_declared parent = { 0 };
    TRY(check_parent(request, &parent, error));
    const uint32_t version = request->type == NAMED_KEY_XAES_256_GCM ? 0 : parent.current_version;
    if (version > UINT8_MAX) {
        return AWS_FAIL(error, "LimitExceeded",
                        "an id of CreateKey holds a version up to 255, and the key's current "
                        "version is higher");
    }
    struct created_id id;
    memcpy(id.bytes, random, sizeof(id.bytes));
    TRY(created_id_make(&id, request->type, (uint8_t)version, &parent.scope));
    TRY(set_key(request, &id));
    request->id.spelling = aws_created_id_of(request->file, request->id.name);
    return OK;
}

RC aws_created_resolve(struct aws_request *request, struct aws_error *error) {
    const struct aws_file *file = request->file;
    const struct aws_key_id *id = &request->id;
    if (file == NULL) {
        return OK;
    }
    /* DescribeKey shows the guard only the parent. For a created key's name, the port would ask for the current
     * version, which the guard refuses after a rotation. */
    struct aws_declared key = { 0 };
    if (is_reserved_child(file, id->name, &key) &&
        (key.is_per_user || aws_created_id_of(file, id->name).len > 0)) {
        return AWS_FAIL(
            error, "NotFound",
            "pass the UUID that CreateKey has returned, not a child of " CREATED_ID_PARENT_PREFIX
            "%s",
            named_key_type_name(key.type));
    }
    struct created_id uuid = { 0 };
    if (id->is_alias || created_id_parse(id->spelling, &uuid).err != E_OK ||
        aws_spec_of(created_id_type(&uuid)) == NULL ||
        !find_parent(file, created_id_type(&uuid), created_id_version(&uuid), &key) ||
        !created_id_is_valid(&uuid, &key.scope)) {
        return OK;
    }
    if (file->find(file->ctx, id->name, 0, &key)) {
        return AWS_FAIL(
            error, "KMSInvalidState",
            "the id is from CreateKey, but is also the name of a key in the application "
            "file. Remove that key from the file, or pass alias/NAME to use it");
    }
    return set_key(request, &uuid);
}
