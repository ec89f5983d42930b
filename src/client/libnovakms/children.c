/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes nodes that have no child keys. See children.h. */
#include "libnovakms/children.h"

#include <string.h>

#include "novakms/v1/keys.pb-c.h"
#include "wire/released.h"

static const ProtobufCMessageDescriptor *const requests[] = {
    &novakms__v1__describe_key_request__descriptor,
    &novakms__v1__encrypt_request__descriptor,
    &novakms__v1__decrypt_request__descriptor,
    &novakms__v1__rewrap_request__descriptor,
    &novakms__v1__generate_data_key_request__descriptor,
    &novakms__v1__batch_cipher_request__descriptor,
    &novakms__v1__sign_request__descriptor,
    &novakms__v1__get_public_key_request__descriptor,
    &novakms__v1__get_published_key_request__descriptor,
};

bool client_child_is_unsupported(const ProtobufCMessage *request, const struct status *why) {
    if (!released_refuses_key_name(why)) {
        return false;
    }
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        if (request->descriptor == requests[i]) {
            const ProtobufCFieldDescriptor *field =
                protobuf_c_message_descriptor_get_field_by_name(requests[i], "name");
            const char *name = NULL;
            memcpy(&name, (const uint8_t *)request + field->offset, sizeof(name));
            return name != NULL && strchr(name, '#') != NULL;
        }
    }
    return false;
}
