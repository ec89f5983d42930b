/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the fields by their names, so that every method that has them is covered (imported.h). */
#include "libnovakms/app/imported.h"

static const ProtobufCFieldDescriptor *
find_field(const struct app_key *key, const ProtobufCMessage *message, const char *name) {
    return key == NULL || !named_key_is_imported(span_str(key->name))
               ? NULL
               : protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
}

void imported_attach(const struct app_file *file, const struct app_key *key,
                     ProtobufCMessage *request) {
    const ProtobufCFieldDescriptor *field = find_field(key, request, "wrapped_key");
    if (field != NULL) {
        const struct span wrapped = file->is_bound
                                        ? (struct span){ key->wrapped.bytes, key->wrapped.len }
                                        : SPAN_LIT(WRAPPED_KEY_STAND_IN);
        /* A request is only read. */
        const ProtobufCBinaryData data = { wrapped.len, (uint8_t *)(uintptr_t)wrapped.ptr };
        memcpy((uint8_t *)request + field->offset, &data, sizeof(data));
    }
}

bool imported_matches(const struct app_file *file, const struct app_key *key,
                      const ProtobufCMessage *response) {
    const ProtobufCFieldDescriptor *field = find_field(key, response, "public_key");
    ProtobufCBinaryData data = { 0 };
    if (field == NULL || !file->is_bound) {
        return true;
    }
    memcpy(&data, (const uint8_t *)response + field->offset, sizeof(data));
    return span_equal((struct span){ data.data, data.len }, app_key_public(key));
}
