/* SPDX-License-Identifier: Apache-2.0 */
/* The `key` commands as the application's owner or a delegate: create, show, list, disable and enable; and
 * their call for public-key. */
#include "crypto/child_name.h"
#include "libnovakms/app/app_statement.h"
#include "novakmsctl/commands/keys/named_key.h"
#include "novakmsctl/common/as_app.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/owner.h"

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
        const bool is_write = operation != &owner_op_show_key;
        *code = is_write ? ctl_report_conditional(result) : ctl_report(result);
    }
    return response;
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
    return ctl_print_record(owner->o, out->key, &created);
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
    return out == NULL ? code : ctl_print_record(owner->o, out->key, NULL);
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
    return out == NULL ? code : ctl_print_record(owner->o, out->key, NULL);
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
    if (out != NULL && out->key != NULL && out->key->lowest_enabled_version < request.version) {
        ctl_warn(
            "warning: older versions are enabled too, also for agents that had seen them disabled "
            "before a loss of data. `novakmsctl key disable` disables them again.");
    }
    return out == NULL ? code : ctl_print_record(owner->o, out->key, NULL);
}

static enum ctl_exit list(struct ctl_owner *owner) {
    return ctl_list_records(owner->o, owner->client, owner);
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

/* ---- Public keys ---- */

/* An agent refuses a file that contradicts the record, and the correction would change the address. */
static enum ctl_exit compare_record(struct span name, const Novakms__V1__KeyInfo *info) {
    const struct app_file *file = ctl_running_app();
    const struct app_key *key = file == NULL ? NULL : app_file_find(file, name);
    struct app_key record;
    struct status why = { 0 };
    if (key == NULL || info == NULL) {
        return CTL_DONE;
    }
    if (app_key_of_record(info, &record, &why).err != E_OK) {
        ctl_complain("%s.", why.text);
        return CTL_OTHER;
    }
    const uint32_t ended = key->retired_version > record.retired_version ? key->retired_version
                                                                         : record.retired_version;
    if (app_key_find_conflict(key, &record, ended) == 0 && !app_key_replaces(key, &record, info)) {
        return CTL_DONE;
    }
    if (key->note.is_kept) {
        ctl_warn("warning: the file keeps %s, although the cluster's record has another key. The "
                 "application "
                 "can use it only if the cluster has recorded a loss of data.",
                 key->name);
        return CTL_DONE;
    }
    ctl_complain("the cluster has another key %s than the file declares, so the application may "
                 "never use this one. "
                 "Run `novakmsctl app check` with the same file and identity.",
                 key->name);
    return CTL_OTHER;
}

enum ctl_exit ctl_owner_statement(const struct ctl_options *o, struct novakms *client,
                                  const struct named_key_id *wanted,
                                  struct novakms_statement *out) {
    Novakms__V1__OwnerGetPublicKeyRequest request = NOVAKMS__V1__OWNER_GET_PUBLIC_KEY_REQUEST__INIT;
    const struct ctl_owner_call what = { .method = "GetPublicKey", .request = &request.base };
    struct ctl_owner owner = { .o = o, .client = client };
    enum ctl_exit code = CTL_DONE;
    owner.claim = (struct owner_claim){ .operation = &owner_op_get_public_key,
                                        .names = child_name_parent(span_str(o->operands[0])),
                                        .version = wanted->version };
    if (!ctl_owner_sign(&owner, &code)) {
        return code;
    }
    request.authorization = &owner.authorization;
    request.name = ctl_request_text(o->operands[0]);
    request.version = wanted->version;
    request.type = (Novakms__V1__KeyType)wanted->type;
    request.generation = wanted->generation;
    AUTO(novakms_free) struct novakms_result *result = NULL;
    AUTO(message_free) ProtobufCMessage *response = ctl_owner_call(&owner, &what, &result);
    const Novakms__V1__OwnerGetPublicKeyResponse *got =
        (const Novakms__V1__OwnerGetPublicKeyResponse *)response;
    if (got == NULL && result->code == NOVAKMS_UNIMPLEMENTED) {
        ctl_complain("nodes up to release 0.5.0 show an owner only the public keys that the "
                     "application has published. Ask the operator to upgrade.");
        return CTL_NOT_FOUND;
    }
    if (got == NULL && result->code == NOVAKMS_PERMISSION_DENIED && !ctl_has_signing_option(o)) {
        ctl_complain("the app has no public key of that name for anybody but its owner: %s.",
                     result->text);
        return CTL_NOT_FOUND; /* As without an identity. */
    }
    if (got == NULL) {
        return ctl_report(result);
    }
    if (got->statement == NULL || !app_statement_of_response(got->statement, out) ||
        out->version == 0) {
        ctl_complain("the node's response has a malformed statement.");
        return CTL_OTHER;
    }
    return compare_record(owner.claim.names, got->key);
}
