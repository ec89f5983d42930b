/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps programs working that were linked with the shared library of release 0.1.0 and use its generated stubs.
 * Such a program allocates a DeriveRequest without the field `generation`. The current stubs would read past its
 * end, and could request the key of another generation. This file defines the old layout under the symbol version
 * NOVAKMS_0; newly linked programs get NOVAKMS_1. Responses need no such care, because the library allocates them. */
#include "novakms/v1/kms.pb-c.h"

struct derive_request_0 {
    ProtobufCMessage base;
    ProtobufCBinaryData path;
    ProtobufCBinaryData context;
    uint32_t length;
    Novakms__V1__Kdf kdf;
};

/* Declares a definition of this file, and exports it as novakms__v1__derive_request__SUFFIX@NOVAKMS_0. */
#define EXPORT(suffix, ...)                                    \
    __attribute__((visibility("default"))) extern __VA_ARGS__; \
    __asm__(".symver stubs_0_" #suffix ", novakms__v1__derive_request__" #suffix "@NOVAKMS_0")

EXPORT(descriptor, const ProtobufCMessageDescriptor stubs_0_descriptor);
EXPORT(init, void stubs_0_init(ProtobufCMessage *message));
EXPORT(get_packed_size, size_t stubs_0_get_packed_size(const ProtobufCMessage *message));
EXPORT(pack, size_t stubs_0_pack(const ProtobufCMessage *message, uint8_t *out));
EXPORT(pack_to_buffer,
       size_t stubs_0_pack_to_buffer(const ProtobufCMessage *message, ProtobufCBuffer *buffer));
EXPORT(unpack, ProtobufCMessage *stubs_0_unpack(ProtobufCAllocator *allocator, size_t len,
                                                const uint8_t *data));
EXPORT(free_unpacked,
       void stubs_0_free_unpacked(ProtobufCMessage *message, ProtobufCAllocator *allocator));

#define FIELD(member, number, kind, type_descriptor)                     \
    {                                                                    \
        .name = #member, .id = (number), .label = PROTOBUF_C_LABEL_NONE, \
        .type = PROTOBUF_C_TYPE_##kind, .descriptor = (type_descriptor), \
        .offset = offsetof(struct derive_request_0, member)              \
    }

static const ProtobufCFieldDescriptor fields[] = {
    FIELD(path, 1, BYTES, NULL),
    FIELD(context, 2, BYTES, NULL),
    FIELD(length, 3, UINT32, NULL),
    FIELD(kdf, 4, ENUM, &novakms__v1__kdf__descriptor),
};
static const unsigned fields_by_name[] = { 1, 3, 2, 0 };
static const ProtobufCIntRange field_ranges[] = { { 1, 0 }, { 0, 4 } };

const ProtobufCMessageDescriptor stubs_0_descriptor = {
    .magic = PROTOBUF_C__MESSAGE_DESCRIPTOR_MAGIC,
    .name = "novakms.v1.DeriveRequest",
    .short_name = "DeriveRequest",
    .c_name = "Novakms__V1__DeriveRequest",
    .package_name = "novakms.v1",
    .sizeof_message = sizeof(struct derive_request_0),
    .n_fields = sizeof(fields) / sizeof(fields[0]),
    .fields = fields,
    .fields_sorted_by_name = fields_by_name,
    .n_field_ranges = 1,
    .field_ranges = field_ranges,
    .message_init = stubs_0_init,
};

void stubs_0_init(ProtobufCMessage *message) {
    *(struct derive_request_0 *)message =
        (struct derive_request_0){ .base = PROTOBUF_C_MESSAGE_INIT(&stubs_0_descriptor) };
}

size_t stubs_0_get_packed_size(const ProtobufCMessage *message) {
    return protobuf_c_message_get_packed_size(message);
}

size_t stubs_0_pack(const ProtobufCMessage *message, uint8_t *out) {
    return protobuf_c_message_pack(message, out);
}

size_t stubs_0_pack_to_buffer(const ProtobufCMessage *message, ProtobufCBuffer *buffer) {
    return protobuf_c_message_pack_to_buffer(message, buffer);
}

ProtobufCMessage *stubs_0_unpack(ProtobufCAllocator *allocator, size_t len, const uint8_t *data) {
    return protobuf_c_message_unpack(&stubs_0_descriptor, allocator, len, data);
}

void stubs_0_free_unpacked(ProtobufCMessage *message, ProtobufCAllocator *allocator) {
    protobuf_c_message_free_unpacked(message, allocator);
}
