/* SPDX-License-Identifier: Apache-2.0 */
/* Makes and reads the ids of CreateKey. See created.h. */
#include "aws_kms/created.h"

#include <stdio.h>

#include "base/hex.h"
#include "crypto/sha256.h"

#define PARENT_PREFIX "aws/"
#define PARENT_BYTES 32
/* No user id has this context: its encoding puts capital hex digits or another % after a %. */
#define CONTEXT_PREFIX "#%id-"
#define CHECK_LABEL "nova-kms:aws-key-id"
#define UUID_FORM "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
#define UUID_LEN (sizeof(UUID_FORM) - 1)

/* Positions in the UUID's bytes. The type is the low half of its byte. */
#define TYPE_IDX 11
#define VERSION_IDX 12
#define CHECK_IDX 13
#define CHECK_BYTES 3

static RC read_uuid(struct span text, uint8_t uuid[static AWS_CREATED_BYTES]) {
    uint8_t digits[UUID_LEN];
    size_t len = 0;
    ENSURE(text.len == UUID_LEN, MALFORMED);
    for (size_t i = 0; i < UUID_LEN; i++) {
        ENSURE((text.ptr[i] == '-') == (UUID_FORM[i] == '-'), MALFORMED);
        if (text.ptr[i] != '-') {
            digits[len++] = text.ptr[i];
        }
    }
    return hex_decode((struct span){ digits, len }, uuid, AWS_CREATED_BYTES);
}

bool aws_created_is_uuid(struct span text) {
    uint8_t uuid[AWS_CREATED_BYTES];
    return read_uuid(text, uuid).err == E_OK;
}

struct span aws_created_id_of(struct span name) {
    const size_t parent_len = child_name_parent(name).len;
    const struct span context = { name.ptr + parent_len, name.len - parent_len };
    const struct span prefix = SPAN_LIT(CONTEXT_PREFIX);
    if (!span_has_prefix(name, SPAN_LIT(PARENT_PREFIX)) || !span_has_prefix(context, prefix)) {
        return SPAN_EMPTY;
    }
    const struct span id = { context.ptr + prefix.len, context.len - prefix.len };
    return aws_created_is_uuid(id) ? id : SPAN_EMPTY;
}

static struct span parent_of(enum named_key_type type, char text[static PARENT_BYTES]) {
    (void)snprintf(text, PARENT_BYTES, PARENT_PREFIX "%s", named_key_type_name(type));
    return span_str(text);
}

static bool find_parent(const struct aws_file *file, enum named_key_type type, uint32_t version,
                        struct aws_declared *out) {
    char parent[PARENT_BYTES];
    return file->find(file->ctx, parent_of(type, parent), version, out) && out->type == type;
}

/* Writes the last bytes of a UUID from the others. A cipher's id has version 0 and no generation: as on AWS it outlives
 * rotations, and each blob names its own version. */
static RC write_check(uint64_t app_id, uint32_t generation,
                      uint8_t uuid[static AWS_CREATED_BYTES]) {
    uint8_t input[sizeof(CHECK_LABEL) + sizeof(app_id) + sizeof(generation) + CHECK_IDX];
    uint8_t hash[SHA256_BYTES];
    struct writer w = { input, 0, sizeof(input) };
    TRY(write_span(&w, SPAN_LIT(CHECK_LABEL)));
    TRY(write_u64(&w, app_id));
    TRY(write_u32(&w, uuid[VERSION_IDX] == 0 ? 0 : generation));
    TRY(write_span(&w, (struct span){ uuid, CHECK_IDX }));
    TRY(sha256(writer_span(&w), hash));
    memcpy(uuid + CHECK_IDX, hash, CHECK_BYTES);
    return OK;
}

static enum named_key_type type_of(const uint8_t uuid[static AWS_CREATED_BYTES]) {
    return (enum named_key_type)(uuid[TYPE_IDX] & 0x0f);
}

static RC set_key(struct aws_request *request, const uint8_t uuid[static AWS_CREATED_BYTES]) {
    char parent[PARENT_BYTES];
    char hex[HEX_TEXT_BYTES(AWS_CREATED_BYTES)];
    struct writer w = { arena_take(request->arena, CHILD_NAME_BYTES_MAX), 0, CHILD_NAME_BYTES_MAX };
    ENSURE(w.ptr != NULL, NOMEM);
    TRY(write_span(&w, parent_of(type_of(uuid), parent)));
    TRY(write_span(&w, SPAN_LIT(CONTEXT_PREFIX)));
    hex_encode((struct span){ uuid, AWS_CREATED_BYTES }, hex);
    const char *digit = hex;
    for (size_t i = 0; i < UUID_LEN; i++) {
        TRY(write_u8(&w, (uint8_t)(UUID_FORM[i] == '-' ? '-' : *digit++)));
    }
    request->id.name = writer_span(&w);
    request->id.version = uuid[VERSION_IDX];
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
            "app key add " PARENT_PREFIX "%s --type %s --per-user, and start the agent with --app",
            type, type);
    }
    if (!find_parent(request->file, request->type, 0, parent) || !parent->is_per_user) {
        return AWS_FAIL(error, "UnsupportedOperation",
                        "CreateKey needs a per-user key for this KeySpec in the application file: "
                        "novakmsctl app key add " PARENT_PREFIX "%s --type %s --per-user",
                        type, type);
    }
    if (parent->current_version == 0) {
        return AWS_FAIL(error, "Disabled",
                        "all versions of " PARENT_PREFIX
                        "%s are retired; add one with novakmsctl app "
                        "key rotate, and activate it",
                        type);
    }
    return OK;
}

RC aws_created_make(struct aws_request *request, const uint8_t random[static AWS_CREATED_BYTES],
                    struct aws_error *error) {
    struct aws_declared parent = { 0 };
    TRY(check_parent(request, &parent, error));
    const uint32_t version = request->type == NAMED_KEY_XAES_256_GCM ? 0 : parent.current_version;
    if (version > UINT8_MAX) {
        return AWS_FAIL(error, "LimitExceeded",
                        "an id of CreateKey holds a version up to 255, and the key's current "
                        "version is higher");
    }
    uint8_t uuid[AWS_CREATED_BYTES];
    memcpy(uuid, random, sizeof(uuid));
    /* The version and variant of a random UUID (RFC 9562), which validators look for. */
    uuid[6] = (uint8_t)(0x40 | (uuid[6] & 0x0f));
    uuid[8] = (uint8_t)(0x80 | (uuid[8] & 0x3f));
    uuid[TYPE_IDX] = (uint8_t)((uuid[TYPE_IDX] & 0xf0U) | (unsigned)request->type);
    uuid[VERSION_IDX] = (uint8_t)version;
    TRY(write_check(request->id.account, parent.generation, uuid));
    TRY(set_key(request, uuid));
    request->id.spelling = aws_created_id_of(request->id.name);
    return OK;
}

RC aws_created_resolve(struct aws_request *request, struct aws_error *error) {
    const struct aws_file *file = request->file;
    const struct aws_key_id *id = &request->id;
    if (file == NULL) {
        return OK;
    }
    /* The name would skip the check, and follow the current version. */
    if (aws_created_id_of(id->name).len > 0) {
        return AWS_FAIL(error, "NotFound",
                        "pass the UUID that CreateKey has returned, not the key's name");
    }
    uint8_t uuid[AWS_CREATED_BYTES] = { 0 };
    struct aws_declared key = { 0 };
    if (id->is_alias || read_uuid(id->spelling, uuid).err != E_OK ||
        aws_spec_of(type_of(uuid)) == NULL ||
        (type_of(uuid) == NAMED_KEY_XAES_256_GCM) != (uuid[VERSION_IDX] == 0) ||
        !find_parent(file, type_of(uuid), uuid[VERSION_IDX], &key)) {
        return OK;
    }
    uint8_t checked[AWS_CREATED_BYTES];
    memcpy(checked, uuid, sizeof(checked));
    TRY(write_check(id->account, key.generation, checked));
    if (!span_equal((struct span){ checked, sizeof(checked) },
                    (struct span){ uuid, sizeof(uuid) })) {
        return OK;
    }
    if (file->find(file->ctx, id->name, 0, &key)) {
        return AWS_FAIL(
            error, "KMSInvalidState",
            "the id is from CreateKey, but is also the name of a key in the application "
            "file. Remove that key from the file, or pass alias/NAME to use it");
    }
    return set_key(request, uuid);
}
