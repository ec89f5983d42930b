/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers for named keys, which keys.proto describes, and how an application's owner disables and
 * enables versions. They run on the call's worker. */
#pragma once

#include "dispatch/call.h"
#include "novakms/v1/owner.pb-c.h"

DISPATCH_HANDLER(named_keys_create_key, CreateKeyRequest, CreateKeyResponse);
DISPATCH_HANDLER(named_keys_describe_key, DescribeKeyRequest, DescribeKeyResponse);
DISPATCH_HANDLER(named_keys_list_keys, ListKeysRequest, ListKeysResponse);
DISPATCH_HANDLER(named_keys_rotate_key, RotateKeyRequest, RotateKeyResponse);
DISPATCH_HANDLER(named_keys_disable_key, DisableKeyRequest, DisableKeyResponse);
DISPATCH_HANDLER(named_keys_encrypt, EncryptRequest, EncryptResponse);
DISPATCH_HANDLER(named_keys_decrypt, DecryptRequest, DecryptResponse);
DISPATCH_HANDLER(named_keys_rewrap, RewrapRequest, RewrapResponse);
DISPATCH_HANDLER(named_keys_generate_data_key, GenerateDataKeyRequest, GenerateDataKeyResponse);
DISPATCH_HANDLER(named_keys_batch_encrypt, BatchCipherRequest, BatchCipherResponse);
DISPATCH_HANDLER(named_keys_batch_decrypt, BatchCipherRequest, BatchCipherResponse);
DISPATCH_HANDLER(named_keys_batch_rewrap, BatchCipherRequest, BatchCipherResponse);
DISPATCH_HANDLER(named_keys_sign, SignRequest, SignResponse);
DISPATCH_HANDLER(named_keys_get_public_key, GetPublicKeyRequest, GetPublicKeyResponse);
DISPATCH_HANDLER(named_keys_sign_schnorr, SignSchnorrRequest, SignSchnorrResponse);
DISPATCH_HANDLER(named_keys_get_schnorr_key, GetSchnorrKeyRequest, GetSchnorrKeyResponse);
DISPATCH_HANDLER(named_keys_compute_mac, ComputeMacRequest, ComputeMacResponse);
DISPATCH_HANDLER(named_keys_verify_mac, VerifyMacRequest, VerifyMacResponse);
DISPATCH_HANDLER(named_keys_export_key, ExportKeyRequest, ExportKeyResponse);
DISPATCH_HANDLER(named_keys_get_import_recipient, GetImportRecipientRequest,
                 GetImportRecipientResponse);
DISPATCH_HANDLER(named_keys_get_published_key, GetPublishedKeyRequest, GetPublicKeyResponse);
DISPATCH_HANDLER(named_keys_get_owned_key, OwnerGetPublicKeyRequest, OwnerGetPublicKeyResponse);

struct named_keys_key_switch {
    const char *name;
    uint32_t version; /* Enable this and all newer versions, or disable this and all older ones. */
    bool is_enable;
    uint64_t issued_unix_ms; /* From the signed text. */
};

/* Changes a key of call->caller->app_id. *out lives in the arena. FAILED_PRECONDITION if that would undo a
 * change that was issued later, so a request may be repeated safely. Otherwise as named_keys_disable_key. */
enum dispatch_outcome named_keys_switch_key(struct dispatch_worker *worker,
                                            struct dispatch_call *call,
                                            const struct named_keys_key_switch *in,
                                            Novakms__V1__KeyInfo **out);
