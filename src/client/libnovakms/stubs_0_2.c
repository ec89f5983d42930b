/* SPDX-License-Identifier: Apache-2.0 */
/* As stubs_0_1.c, for the RotateKeyRequest of release 0.2.0, which lacks `confirm_reuse`. The current stubs would
 * read its choice of a generation as a confirmation. Newly linked programs get NOVAKMS_2. */
#include "libnovakms/stubs_former.h"

struct rotate_key_request_0 {
    ProtobufCMessage base;
    const char *name;
    uint32_t from_version;
    uint32_t optional_generation_case;
    uint32_t generation;
};

STUBS_FORMER(rotate_key_request, .name = protobuf_c_empty_string)

static const ProtobufCFieldDescriptor fields[] = {
    { STUBS_FIELD(rotate_key_request, name, 1, STRING), .default_value = protobuf_c_empty_string },
    { STUBS_FIELD(rotate_key_request, from_version, 2, UINT32) },
    { STUBS_FIELD(rotate_key_request, generation, 3, UINT32), .flags = PROTOBUF_C_FIELD_FLAG_ONEOF,
      .quantifier_offset = offsetof(struct rotate_key_request_0, optional_generation_case) },
};
static const unsigned fields_by_name[] = { 1, 2, 0 };
static const ProtobufCIntRange field_ranges[] = { { 1, 0 }, { 0, 3 } };

const ProtobufCMessageDescriptor rotate_key_request_0_descriptor = {
    .magic = PROTOBUF_C__MESSAGE_DESCRIPTOR_MAGIC,
    .name = "novakms.v1.RotateKeyRequest",
    .short_name = "RotateKeyRequest",
    .c_name = "Novakms__V1__RotateKeyRequest",
    .package_name = "novakms.v1",
    .sizeof_message = sizeof(struct rotate_key_request_0),
    .n_fields = sizeof(fields) / sizeof(fields[0]),
    .fields = fields,
    .fields_sorted_by_name = fields_by_name,
    .n_field_ranges = 1,
    .field_ranges = field_ranges,
    .message_init = rotate_key_request_0_init,
};
