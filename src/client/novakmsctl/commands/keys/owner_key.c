/* SPDX-License-Identifier: Apache-2.0 */
/* The `key` commands as the application's owner or a delegate: create, show, list, disable and enable. */
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/common/owner.h"

#define PAGE_COUNT 1000u

static void message_free(ProtobufCMessage **message) {
    if (*message != NULL) {
        protobuf_c_message_free_unpacked(*message, NULL);
    }
}

/* Returns the response, or NULL after an error message, with the exit code in *code. */
static ProtobufCMessage *call(const struct ctl_owner *owner, const char *method,
                              const ProtobufCMessage *request, enum ctl_exit *code) {
    const struct owner_operation *operation = owner->claim.operation;
    const struct ctl_owner_call what = {
        .method = method,
        .request = request,
    };
    AUTO(novakms_free) struct novakms_result *result = NULL;
    ProtobufCMessage *response = ctl_owner_call(owner, &what, &result);
    *code = CTL_DONE;
    if (response == NULL) {
        const bool is_write = operation != &owner_op_show_key && operation != &owner_op_list_keys;
        *code = is_write ? ctl_report_conditional(result) : ctl_report(result);
    }
    return response;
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

static enum ctl_exit print_key(const struct ctl_options *o, const Novakms__V1__KeyInfo *key,
                               const bool *created) {
    if (key == NULL) {
        ctl_complain("the node's response is invalid: it describes no key.");
        return CTL_OTHER;
    }
    const struct novakms_key_info info = info_of(key);
    return ctl_print_key(o, &info, created);
}

static enum ctl_exit create(struct ctl_owner *owner) {
    Novakms__V1__OwnerCreateKeyRequest request = NOVAKMS__V1__OWNER_CREATE_KEY_REQUEST__INIT;
    Novakms__V1__CreateKeyRequest key = NOVAKMS__V1__CREATE_KEY_REQUEST__INIT;
    enum ctl_exit code = CTL_DONE;
    request.authorization = &owner->authorization;
    request.request = &key;
    key.name = ctl_request_text(owner->o->operands[0]);
    key.type = (Novakms__V1__KeyType)owner->claim.type;
    key.is_public = owner->claim.is_public;
    key.expected_public_key = ctl_backup_bytes(owner->claim.expected_public_key);
    if (owner->claim.has_generation) {
        key.optional_generation_case =
            NOVAKMS__V1__CREATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
        key.generation = owner->claim.generation;
    }
    AUTO(message_free) ProtobufCMessage *response = call(owner, "CreateKey", &request.base, &code);
    const Novakms__V1__CreateKeyResponse *out = (const Novakms__V1__CreateKeyResponse *)response;
    if (out == NULL) {
        return code;
    }
    const bool created = out->created != 0;
    return print_key(owner->o, out->key, &created);
}

static enum ctl_exit show(struct ctl_owner *owner) {
    Novakms__V1__OwnerDescribeKeyRequest request = NOVAKMS__V1__OWNER_DESCRIBE_KEY_REQUEST__INIT;
    Novakms__V1__DescribeKeyRequest key = NOVAKMS__V1__DESCRIBE_KEY_REQUEST__INIT;
    enum ctl_exit code = CTL_DONE;
    request.authorization = &owner->authorization;
    request.request = &key;
    key.name = ctl_request_text(owner->o->operands[0]);
    AUTO(message_free)
    ProtobufCMessage *response = call(owner, "DescribeKey", &request.base, &code);
    const Novakms__V1__DescribeKeyResponse *out =
        (const Novakms__V1__DescribeKeyResponse *)response;
    return out == NULL ? code : print_key(owner->o, out->key, NULL);
}

static enum ctl_exit disable(struct ctl_owner *owner) {
    Novakms__V1__OwnerDisableKeyRequest request = NOVAKMS__V1__OWNER_DISABLE_KEY_REQUEST__INIT;
    Novakms__V1__DisableKeyRequest key = NOVAKMS__V1__DISABLE_KEY_REQUEST__INIT;
    enum ctl_exit code = CTL_DONE;
    request.authorization = &owner->authorization;
    request.request = &key;
    key.name = ctl_request_text(owner->o->operands[0]);
    key.version = owner->claim.version;
    AUTO(message_free) ProtobufCMessage *response = call(owner, "DisableKey", &request.base, &code);
    const Novakms__V1__DisableKeyResponse *out = (const Novakms__V1__DisableKeyResponse *)response;
    return out == NULL ? code : print_key(owner->o, out->key, NULL);
}

static enum ctl_exit enable(struct ctl_owner *owner) {
    Novakms__V1__OwnerEnableKeyRequest request = NOVAKMS__V1__OWNER_ENABLE_KEY_REQUEST__INIT;
    enum ctl_exit code = CTL_DONE;
    request.authorization = &owner->authorization;
    request.name = ctl_request_text(owner->o->operands[0]);
    request.version = owner->claim.version;
    AUTO(message_free) ProtobufCMessage *response = call(owner, "EnableKey", &request.base, &code);
    const Novakms__V1__OwnerEnableKeyResponse *out =
        (const Novakms__V1__OwnerEnableKeyResponse *)response;
    return out == NULL ? code : print_key(owner->o, out->key, NULL);
}

/* Moves `after` to the page's last name. */
static enum ctl_exit print_page(const struct ctl_options *o,
                                const Novakms__V1__ListKeysResponse *page,
                                char after[static NOVAKMS_NAME_BYTES]) {
    enum ctl_exit code = ctl_print_keys(o, NULL, 0);
    for (size_t i = 0; i < page->n_keys && code == CTL_DONE; i++) {
        const struct novakms_key_info info = info_of(page->keys[i]);
        code = ctl_print_keys(o, &info, 1);
    }
    const char *last = page->n_keys == 0 ? "" : page->keys[page->n_keys - 1]->name;
    if (page->has_more != 0 && (strcmp(last, after) <= 0 || strlen(last) >= NOVAKMS_NAME_BYTES)) {
        ctl_complain("the node's list of keys does not advance.");
        return CTL_OTHER;
    }
    text_copy(last, after, NOVAKMS_NAME_BYTES);
    return code;
}

static enum ctl_exit list(struct ctl_owner *owner) {
    Novakms__V1__OwnerListKeysRequest request = NOVAKMS__V1__OWNER_LIST_KEYS_REQUEST__INIT;
    Novakms__V1__ListKeysRequest range = NOVAKMS__V1__LIST_KEYS_REQUEST__INIT;
    char after[NOVAKMS_NAME_BYTES] = "";
    enum ctl_exit code = CTL_DONE;
    request.authorization = &owner->authorization;
    request.request = &range;
    range.after = after;
    range.limit = PAGE_COUNT;
    for (bool has_more = true; has_more && code == CTL_DONE;) {
        AUTO(message_free)
        ProtobufCMessage *response = call(owner, "ListKeys", &request.base, &code);
        const Novakms__V1__ListKeysResponse *page = (const Novakms__V1__ListKeysResponse *)response;
        has_more = page != NULL && page->has_more != 0;
        code = page == NULL ? code : print_page(owner->o, page, after);
    }
    return code;
}

enum ctl_exit ctl_owner_key(const struct ctl_options *o, struct novakms *client) {
    static const struct {
        const struct owner_operation *operation;
        enum ctl_exit (*run)(struct ctl_owner *owner);
    } commands[CTL_KEY_COMMAND_COUNT] = {
        [CTL_KEY_CREATE] = { &owner_op_create_key, create },
        [CTL_KEY_DISABLE] = { &owner_op_disable_key, disable },
        [CTL_KEY_ENABLE] = { &owner_op_enable_key, enable },
        [CTL_KEY_SHOW] = { &owner_op_show_key, show },
        [CTL_KEY_LIST] = { &owner_op_list_keys, list },
    };
    struct ctl_owner owner = { .o = o, .client = client };
    enum ctl_exit code = CTL_DONE;
    ASSERT(commands[o->command->id].run != NULL);
    owner.claim = (struct owner_claim){
        .operation = commands[o->command->id].operation,
        .names = o->operand_count == 0 ? SPAN_EMPTY : span_str(o->operands[0]),
        .type = (uint32_t)o->keys.key_type,
        .is_public = o->keys.is_public,
        .expected_public_key = { o->keys.expected_public_key.bytes,
                                 o->keys.expected_public_key.len },
        .has_generation = o->generation.is_given,
        .generation = o->generation.number,
        .version = o->keys.key_version,
    };
    return ctl_owner_sign(&owner, &code) ? commands[o->command->id].run(&owner) : code;
}
