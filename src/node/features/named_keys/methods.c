/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of the methods for named keys (dispatch/method.h). */
#include "crypto/child_name.h"
#include "dispatch/checks.h"
#include "dispatch/signed.h"
#include "features/named_keys/named_keys.h"

/* ---- Applications ---- */

METHOD(KeyService_CreateKey, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_create_key,
       "create_key");
METHOD(KeyService_DescribeKey, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_describe_key,
       "describe_key");
METHOD(KeyService_ListKeys, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_list_keys,
       "list_keys");
METHOD(KeyService_RotateKey, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_rotate_key,
       "rotate_key");
METHOD(KeyService_DisableKey, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_disable_key,
       "disable_key");
METHOD(KeyService_Encrypt, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_encrypt,
       "encrypt");
METHOD(KeyService_Decrypt, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_decrypt,
       "decrypt");
METHOD(KeyService_Rewrap, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_rewrap, "rewrap");
METHOD(KeyService_GenerateDataKey, APPLICATION, SERVING, FAILURES, RESUMABLE,
       named_keys_generate_data_key, "generate_data_key");
METHOD(KeyService_BatchEncrypt, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_batch_encrypt,
       "batch_encrypt");
METHOD(KeyService_BatchDecrypt, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_batch_decrypt,
       "batch_decrypt");
METHOD(KeyService_BatchRewrap, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_batch_rewrap,
       "batch_rewrap");
METHOD(KeyService_Sign, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_sign, "sign");
METHOD(KeyService_GetPublicKey, APPLICATION, SERVING, FAILURES, RESUMABLE,
       named_keys_get_public_key, "get_public_key");
METHOD(KeyService_SignSchnorr, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_sign_schnorr,
       "sign_schnorr");
METHOD(KeyService_GetSchnorrKey, APPLICATION, SERVING, FAILURES, RESUMABLE,
       named_keys_get_schnorr_key, "get_schnorr_key");
METHOD(KeyService_ComputeMac, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_compute_mac,
       "compute_mac");
METHOD(KeyService_VerifyMac, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_verify_mac,
       "verify_mac");
METHOD(KeyService_ExportKey, APPLICATION, SERVING, FAILURES, RESUMABLE, named_keys_export_key,
       "export_key");

/* ---- Anybody ---- */

/* The handler returns only keys that the app has published. */
static RC name_app(struct method_call *m, const Novakms__V1__GetPublishedKeyRequest *in) {
    m->caller.app_id = in->app_id;
    return OK;
}

METHOD_CHECKED(PublicKeyService_GetPublishedKey, ANYBODY, SERVING, NOTHING, name_app, RESUMABLE,
               named_keys_get_published_key, "get_published_key",
               .wrong_state = &dispatch_not_serving);

static RC name_importer(struct method_call *m, const Novakms__V1__GetImportRecipientRequest *in) {
    m->caller.app_id = in->app_id;
    return OK;
}

METHOD_CHECKED(PublicKeyService_GetImportRecipient, ANYBODY, SERVING, NOTHING, name_importer,
               RESUMABLE, named_keys_get_import_recipient, "get_import_recipient",
               .wrong_state = &dispatch_not_serving);

/* ---- Owners ---- */

static RC claim_create_key(struct method_call *m, const Novakms__V1__OwnerCreateKeyRequest *in) {
    struct owner_claim claim = { .operation = &owner_op_create_key };
    if (in->request != NULL) { /* Otherwise the empty name is refused. */
        claim.names = span_str(in->request->name);
        claim.type = (uint32_t)in->request->type;
        claim.is_public = in->request->is_public != 0;
        claim.expected_public_key = dispatch_span(in->request->expected_public_key);
        claim.has_generation = in->request->optional_generation_case ==
                               NOVAKMS__V1__CREATE_KEY_REQUEST__OPTIONAL_GENERATION_GENERATION;
        claim.generation = claim.has_generation ? in->request->generation : 0;
    }
    return method_claim_app(m, in->authorization, claim);
}

static enum dispatch_outcome owner_create_key(struct dispatch_worker *worker,
                                              struct dispatch_call *call,
                                              const Novakms__V1__OwnerCreateKeyRequest *in,
                                              Novakms__V1__CreateKeyResponse *out) {
    return named_keys_create_key(worker, call, in->request, out);
}

static RC claim_describe_key(struct method_call *m,
                             const Novakms__V1__OwnerDescribeKeyRequest *in) {
    const struct owner_claim claim = { .operation = &owner_op_show_key,
                                       .names =
                                           span_str(in->request == NULL ? "" : in->request->name) };
    return method_claim_app(m, in->authorization, claim);
}

static enum dispatch_outcome owner_describe_key(struct dispatch_worker *worker,
                                                struct dispatch_call *call,
                                                const Novakms__V1__OwnerDescribeKeyRequest *in,
                                                Novakms__V1__DescribeKeyResponse *out) {
    return named_keys_describe_key(worker, call, in->request, out);
}

static RC claim_public_key(struct method_call *m, const Novakms__V1__OwnerGetPublicKeyRequest *in) {
    const struct owner_claim claim = { .operation = &owner_op_get_public_key,
                                       .names = child_name_parent(span_str(in->name)),
                                       .version = in->version };
    return method_claim_app(m, in->authorization, claim);
}

static RC claim_list_keys(struct method_call *m, const Novakms__V1__OwnerListKeysRequest *in) {
    const struct owner_claim claim = { .operation = &owner_op_list_keys };
    return method_claim_app(m, in->authorization, claim);
}

static enum dispatch_outcome owner_list_keys(struct dispatch_worker *worker,
                                             struct dispatch_call *call,
                                             const Novakms__V1__OwnerListKeysRequest *in,
                                             Novakms__V1__ListKeysResponse *out) {
    static const Novakms__V1__ListKeysRequest empty = NOVAKMS__V1__LIST_KEYS_REQUEST__INIT;
    return named_keys_list_keys(worker, call, in->request == NULL ? &empty : in->request, out);
}

static RC claim_disable_key(struct method_call *m, const Novakms__V1__OwnerDisableKeyRequest *in) {
    struct owner_claim claim = { .operation = &owner_op_disable_key };
    if (in->request != NULL) {
        claim.names = span_str(in->request->name);
        claim.version = in->request->version;
    }
    return method_claim_app(m, in->authorization, claim);
}

static enum dispatch_outcome owner_disable_key(struct dispatch_worker *worker,
                                               struct dispatch_call *call,
                                               const Novakms__V1__OwnerDisableKeyRequest *in,
                                               Novakms__V1__DisableKeyResponse *out) {
    const struct named_keys_key_switch change = { in->request->name, in->request->version, false,
                                                  call->caller->issued_unix_ms };
    return named_keys_switch_key(worker, call, &change, &out->key);
}

static RC claim_enable_key(struct method_call *m, const Novakms__V1__OwnerEnableKeyRequest *in) {
    const struct owner_claim claim = { .operation = &owner_op_enable_key,
                                       .names = span_str(in->name),
                                       .version = in->version };
    return method_claim_app(m, in->authorization, claim);
}

static enum dispatch_outcome owner_enable_key(struct dispatch_worker *worker,
                                              struct dispatch_call *call,
                                              const Novakms__V1__OwnerEnableKeyRequest *in,
                                              Novakms__V1__OwnerEnableKeyResponse *out) {
    const struct named_keys_key_switch change = { in->name, in->version, true,
                                                  call->caller->issued_unix_ms };
    return named_keys_switch_key(worker, call, &change, &out->key);
}

static const struct method_signing delegable = { .scope = PERMISSION_KEYS, .lifts_limits = true };
static const struct method_signing owner_only = {
    .lifts_limits = true, .undelegable = "only the app's owner can enable a key, never a delegate"
};

METHOD_CHECKED(OwnerService_CreateKey, APP_OWNER, SERVING, FAILURES, claim_create_key, RESUMABLE,
               owner_create_key, "owner_create_key", .signing = &delegable);
METHOD_CHECKED(OwnerService_DescribeKey, APP_OWNER, SERVING, FAILURES, claim_describe_key,
               RESUMABLE, owner_describe_key, "owner_describe_key", .works_in_halt = true,
               .signing = &delegable);
METHOD_CHECKED(OwnerService_GetPublicKey, APP_OWNER, SERVING, FAILURES, claim_public_key, RESUMABLE,
               named_keys_get_owned_key, "owner_get_public_key", .signing = &delegable);
METHOD_CHECKED(OwnerService_ListKeys, APP_OWNER, SERVING, FAILURES, claim_list_keys, RESUMABLE,
               owner_list_keys, "owner_list_keys", .works_in_halt = true, .signing = &delegable);
METHOD_CHECKED(OwnerService_DisableKey, APP_OWNER, SERVING, FAILURES, claim_disable_key, RESUMABLE,
               owner_disable_key, "owner_disable_key", .works_in_halt = true,
               .signing = &delegable);
METHOD_CHECKED(OwnerService_EnableKey, APP_OWNER, SERVING, FAILURES, claim_enable_key, RESUMABLE,
               owner_enable_key, "owner_enable_key", .signing = &owner_only);
