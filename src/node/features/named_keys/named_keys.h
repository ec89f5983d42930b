/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers for named keys, which keys.proto describes, and how an application's owner disables and
 * enables versions. They run on the call's worker. */
#pragma once

#include "dispatch/call.h"

SERVICE_HANDLER(create_key, CreateKeyRequest, CreateKeyResponse);
SERVICE_HANDLER(describe_key, DescribeKeyRequest, DescribeKeyResponse);
SERVICE_HANDLER(list_keys, ListKeysRequest, ListKeysResponse);
SERVICE_HANDLER(rotate_key, RotateKeyRequest, RotateKeyResponse);
SERVICE_HANDLER(disable_key, DisableKeyRequest, DisableKeyResponse);
SERVICE_HANDLER(encrypt, EncryptRequest, EncryptResponse);
SERVICE_HANDLER(decrypt, DecryptRequest, DecryptResponse);
SERVICE_HANDLER(rewrap, RewrapRequest, RewrapResponse);
SERVICE_HANDLER(generate_data_key, GenerateDataKeyRequest, GenerateDataKeyResponse);
SERVICE_HANDLER(batch_encrypt, BatchCipherRequest, BatchCipherResponse);
SERVICE_HANDLER(batch_decrypt, BatchCipherRequest, BatchCipherResponse);
SERVICE_HANDLER(batch_rewrap, BatchCipherRequest, BatchCipherResponse);
SERVICE_HANDLER(sign, SignRequest, SignResponse);
SERVICE_HANDLER(get_public_key, GetPublicKeyRequest, GetPublicKeyResponse);
SERVICE_HANDLER(sign_schnorr, SignSchnorrRequest, SignSchnorrResponse);
SERVICE_HANDLER(get_schnorr_key, GetSchnorrKeyRequest, GetSchnorrKeyResponse);
SERVICE_HANDLER(compute_mac, ComputeMacRequest, ComputeMacResponse);
SERVICE_HANDLER(verify_mac, VerifyMacRequest, VerifyMacResponse);
SERVICE_HANDLER(get_published_key, GetPublishedKeyRequest, GetPublicKeyResponse);

struct service_key_switch {
    const char *name;
    uint32_t version; /* Enable this and all newer versions, or disable this and all older ones. */
    bool is_enable;
    uint64_t issued_unix_ms; /* From the signed text. */
};

/* Changes a key of call->caller->app_id. *out lives in the arena. FAILED_PRECONDITION if that would undo a
 * change that was issued later, so a request may be repeated safely. Otherwise as service_disable_key. */
enum service_outcome service_switch_key(struct service_worker *worker, struct service_call *call,
                                        const struct service_key_switch *in,
                                        Novakms__V1__KeyInfo **out);
