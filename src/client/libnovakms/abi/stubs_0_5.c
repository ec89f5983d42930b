/* SPDX-License-Identifier: Apache-2.0 */
/* As stubs_0_1.c, for the requests of releases up to 0.5.0 that lack `wrapped_key` or `include_all`. Newly linked
 * programs get NOVAKMS_5. */
#include "libnovakms/abi/stubs_former.h"
#include "novakms/v1/keys.pb-c.h"

struct list_keys_request_0 {
    ProtobufCMessage base;
    const char *after;
    uint32_t limit;
};

STUBS_FORMER(list_keys_request, .after = protobuf_c_empty_string)
static const ProtobufCFieldDescriptor list_keys_request_fields[] = {
    { STUBS_FIELD(list_keys_request, after, 1, STRING), .default_value = protobuf_c_empty_string },
    { STUBS_FIELD(list_keys_request, limit, 2, UINT32) },
};
STUBS_DESCRIPTOR(list_keys_request, "ListKeysRequest", 0, 1);

struct sign_request_0 {
    ProtobufCMessage base;
    const char *name;
    uint32_t version;
    ProtobufCBinaryData input;
    protobuf_c_boolean is_digest;
};

STUBS_FORMER(sign_request, .name = protobuf_c_empty_string)
static const ProtobufCFieldDescriptor sign_request_fields[] = {
    { STUBS_FIELD(sign_request, name, 1, STRING), .default_value = protobuf_c_empty_string },
    { STUBS_FIELD(sign_request, version, 2, UINT32) },
    { STUBS_FIELD(sign_request, input, 3, BYTES) },
    { STUBS_FIELD(sign_request, is_digest, 4, BOOL) },
};
STUBS_DESCRIPTOR(sign_request, "SignRequest", 2, 3, 0, 1);

struct get_public_key_request_0 {
    ProtobufCMessage base;
    const char *name;
    uint32_t version;
};

STUBS_FORMER(get_public_key_request, .name = protobuf_c_empty_string)
static const ProtobufCFieldDescriptor get_public_key_request_fields[] = {
    { STUBS_FIELD(get_public_key_request, name, 1, STRING),
      .default_value = protobuf_c_empty_string },
    { STUBS_FIELD(get_public_key_request, version, 2, UINT32) },
};
STUBS_DESCRIPTOR(get_public_key_request, "GetPublicKeyRequest", 0, 1);

struct sign_schnorr_request_0 {
    ProtobufCMessage base;
    const char *name;
    uint32_t version;
    ProtobufCBinaryData digest;
    protobuf_c_boolean is_taproot;
    ProtobufCBinaryData script_root;
};

STUBS_FORMER(sign_schnorr_request, .name = protobuf_c_empty_string)
static const ProtobufCFieldDescriptor sign_schnorr_request_fields[] = {
    { STUBS_FIELD(sign_schnorr_request, name, 1, STRING),
      .default_value = protobuf_c_empty_string },
    { STUBS_FIELD(sign_schnorr_request, version, 2, UINT32) },
    { STUBS_FIELD(sign_schnorr_request, digest, 3, BYTES) },
    { STUBS_FIELD(sign_schnorr_request, is_taproot, 4, BOOL) },
    { STUBS_FIELD(sign_schnorr_request, script_root, 5, BYTES) },
};
STUBS_DESCRIPTOR(sign_schnorr_request, "SignSchnorrRequest", 2, 3, 0, 4, 1);

struct get_schnorr_key_request_0 {
    ProtobufCMessage base;
    const char *name;
    uint32_t version;
    protobuf_c_boolean is_taproot;
    ProtobufCBinaryData script_root;
    Novakms__V1__BitcoinNetwork network;
};

STUBS_FORMER(get_schnorr_key_request, .name = protobuf_c_empty_string)
static const ProtobufCFieldDescriptor get_schnorr_key_request_fields[] = {
    { STUBS_FIELD(get_schnorr_key_request, name, 1, STRING),
      .default_value = protobuf_c_empty_string },
    { STUBS_FIELD(get_schnorr_key_request, version, 2, UINT32) },
    { STUBS_FIELD(get_schnorr_key_request, is_taproot, 3, BOOL) },
    { STUBS_FIELD(get_schnorr_key_request, script_root, 4, BYTES) },
    { STUBS_FIELD(get_schnorr_key_request, network, 5, ENUM),
      .descriptor = &novakms__v1__bitcoin_network__descriptor },
};
STUBS_DESCRIPTOR(get_schnorr_key_request, "GetSchnorrKeyRequest", 2, 0, 4, 3, 1);
