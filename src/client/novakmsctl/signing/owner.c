/* SPDX-License-Identifier: Apache-2.0 */
/* Signs the requests of an application's owner, and calls OwnerService (owner.h). */
#include "novakmsctl/signing/owner.h"

#include "base/hex.h"
#include "novakms/v1/recovery.pb-c.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"

#define ATTEMPT_COUNT_MAX 3u

/* ---- Calls ---- */

static ProtobufCMessage *call_once(struct novakms *client, const char *method,
                                   const ProtobufCMessage *request,
                                   struct novakms_result **result) {
    const struct client_raw raw = { .service = &novakms__v1__owner_service__descriptor,
                                    .method = method,
                                    .request = request };
    novakms_free(result);
    return ctl_signed_call(client, &raw, result);
}

ProtobufCMessage *ctl_owner_call(const struct ctl_owner *owner, const struct ctl_owner_call *call,
                                 struct novakms_result **result) {
    bool may_be_executed = false;
    bool goes_on = true;
    *result = NULL;
    for (unsigned i = 0; i < ATTEMPT_COUNT_MAX && goes_on; i++) {
        if (call->greeting != NULL) {
            ProtobufCMessage *empty =
                call_once(owner->client, call->method, call->greeting, result);
            if (empty == NULL) {
                break;
            }
            protobuf_c_message_free_unpacked(empty, NULL);
        }
        ProtobufCMessage *response = call_once(owner->client, call->method, call->request, result);
        if (response != NULL) {
            return response;
        }
        const enum novakms_code code = (*result)->code;
        may_be_executed = may_be_executed || (*result)->maybe_executed;
        /* After a failover, the next node has not been greeted. */
        goes_on = code == NOVAKMS_UNKNOWN || code == NOVAKMS_ABORTED ||
                  (call->greeting != NULL && code != NOVAKMS_FAILED_PRECONDITION);
    }
    if (*result != NULL) {
        (*result)->maybe_executed = may_be_executed;
    }
    return NULL;
}

/* ---- The application ---- */

static enum ctl_exit find_app_id(const struct ctl_options *o, struct novakms *client,
                                 uint64_t *out) {
    *out = o->app_id;
    if (o->app_id != 0) {
        return CTL_DONE;
    }
    if (o->where.dev_dir == NULL) {
        ctl_complain("%s needs the application: --app-id N.", o->command->name);
        return CTL_USAGE;
    }
    struct novakms_result *result = NULL;
    enum ctl_exit code =
        novakms_whoami(client, NULL, &result) == NOVAKMS_OK ? CTL_DONE : ctl_report(result);
    *out = result->caller.app_id;
    novakms_free(&result);
    return code;
}

enum ctl_exit ctl_app_find(const struct ctl_options *o, struct novakms *client,
                           struct ctl_app *out) {
    Novakms__V1__GetOwnerRequest request = NOVAKMS__V1__GET_OWNER_REQUEST__INIT;
    struct novakms_result *result = NULL;
    *out = (struct ctl_app){ 0 };
    enum ctl_exit code = find_app_id(o, client, &out->id);
    if (code != CTL_DONE) {
        return code;
    }
    request.app_id = out->id;
    ProtobufCMessage *answer = call_once(client, "GetOwner", &request.base, &result);
    const Novakms__V1__GetOwnerResponse *found = (const Novakms__V1__GetOwnerResponse *)answer;
    if (found == NULL) {
        code = ctl_report(result);
    } else if (found->owner.len != WALLET_BYTES || found->kms_registry.len != WALLET_BYTES) {
        ctl_complain("the node's response is invalid: an address does not have 20 bytes.");
        code = CTL_OTHER;
    } else {
        memcpy(out->owner.bytes, found->owner.data, WALLET_BYTES);
        memcpy(out->kms_registry.bytes, found->kms_registry.data, WALLET_BYTES);
    }
    if (answer != NULL) {
        protobuf_c_message_free_unpacked(answer, NULL);
    }
    novakms_free(&result);
    return code;
}

enum ctl_exit ctl_cluster_find(struct novakms *client, struct ctl_app *out) {
    *out = (struct ctl_app){ 0 };
    const Novakms__V1__GetRecoveryRequest request = NOVAKMS__V1__GET_RECOVERY_REQUEST__INIT;
    const struct client_raw raw = { .service = &novakms__v1__recovery_service__descriptor,
                                    .method = "GetRecovery",
                                    .request = &request.base };
    struct novakms_result *result = NULL;
    ProtobufCMessage *answer = ctl_signed_call(client, &raw, &result);
    if (answer == NULL) {
        enum ctl_exit code = ctl_report(result);
        novakms_free(&result);
        return code;
    }
    const ProtobufCBinaryData registry =
        ((const Novakms__V1__GetRecoveryResponse *)answer)->kms_registry;
    if (registry.len == sizeof(out->kms_registry.bytes)) {
        memcpy(out->kms_registry.bytes, registry.data, registry.len);
    }
    protobuf_c_message_free_unpacked(answer, NULL);
    novakms_free(&result);
    return CTL_DONE;
}

/* ---- Signing ---- */

static bool sign_claim(struct ctl_owner *owner, const struct ctl_app *app, enum ctl_exit *code) {
    struct ctl_authorization a =
        ctl_authorization_begin(owner->o, app, client_chain_id(owner->client));
    struct owner_claim *claim = &owner->claim;
    char text[OWNER_CLAIM_BYTES];
    char salt[HEX_TEXT_BYTES(OWNER_SALT_BYTES)];
    struct status why = { 0 };
    claim->chain_id = a.chain_id;
    claim->kms_registry = app->kms_registry;
    claim->app_id = app->id;
    claim->issued_unix_ms = a.issued_unix_ms;
    claim->until_unix_s = a.until_unix_s;
    if (owner_claim_text(claim, text, &why).err != E_OK) {
        ctl_complain("%s.", why.text);
        *code = CTL_USAGE;
        return false;
    }
    if (owner->salt != NULL) {
        hex_encode((struct span){ owner->salt, OWNER_SALT_BYTES }, salt);
        a.salt = salt;
    }
    const struct ctl_text item = { .text = text, .out = &owner->pass };
    return ctl_authorize(&a, &item, 1, code);
}

bool ctl_owner_sign(struct ctl_owner *owner, enum ctl_exit *code) {
    const struct ctl_options *o = owner->o;
    Novakms__V1__OwnerAuthorization *out = &owner->authorization;
    struct ctl_app app;
    *code = CTL_USAGE;
    if (!ctl_require_signer(o) ||
        (o->permission != NULL && !ctl_read_permission(o->permission, true, &owner->permission))) {
        return false;
    }
    *code = owner->is_cluster ? ctl_cluster_find(owner->client, &app)
                              : ctl_app_find(o, owner->client, &app);
    if (*code != CTL_DONE || !sign_claim(owner, &app, code)) {
        return false;
    }
    novakms__v1__owner_authorization__init(out);
    out->app_id = app.id;
    out->issued_unix_ms = owner->claim.issued_unix_ms;
    out->pass = &owner->pass.message;
    if (o->permission != NULL) {
        out->permission = &owner->permission.message;
        out->scope = ctl_request_text(permission_scope_name(owner->permission.scope));
    }
    return true;
}
