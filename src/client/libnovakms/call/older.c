/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes nodes that have no child keys, generations, MAC keys or prefixes. See older.h. */
#include "libnovakms/call/older.h"

#include <string.h>

#include "crypto/named_key_id.h"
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

/* Returns the value of a string or message field, or NULL. */
static const void *field_of(const ProtobufCMessage *message, const char *name, ProtobufCType type) {
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    const void *value = NULL;
    if (field != NULL && field->type == type && field->quantifier_offset == 0) {
        memcpy(&value, (const uint8_t *)message + field->offset, sizeof(value));
    }
    return value;
}

static bool refuses_prefix(const ProtobufCMessage *request, const struct status *why) {
    if (!released_refuses_key_prefix(why) ||
        request->descriptor == &novakms__v1__get_secret_request__descriptor) {
        return false;
    }
    /* An owner's request contains the application's. */
    const ProtobufCMessage *inner = field_of(request, "request", PROTOBUF_C_TYPE_MESSAGE);
    const char *name = field_of(inner != NULL ? inner : request, "name", PROTOBUF_C_TYPE_STRING);
    return name != NULL && named_key_has_prefix(span_str(name));
}

static bool refuses_child(const ProtobufCMessage *request, const struct status *why) {
    if (!released_refuses_key_name(why)) {
        return false;
    }
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        if (request->descriptor == requests[i]) {
            const char *name = field_of(request, "name", PROTOBUF_C_TYPE_STRING);
            return name != NULL && strchr(name, '#') != NULL;
        }
    }
    return false;
}

static bool batch_matches(const Novakms__V1__BatchDeriveRequest *in,
                          const Novakms__V1__BatchDeriveResponse *out) {
    for (size_t i = 0; i < in->n_items && i < out->n_items; i++) {
        const Novakms__V1__BatchDeriveItem *item = out->items[i];
        const bool has_failed =
            item->status != NULL && item->status->code != 0 && item->key.len == 0;
        if (!has_failed && item->generation != in->items[i]->generation) {
            return false;
        }
    }
    return true;
}

static bool generations_match(const ProtobufCMessage *request, const ProtobufCMessage *response) {
    if (response->descriptor == &novakms__v1__derive_response__descriptor) {
        return ((const Novakms__V1__DeriveResponse *)response)->generation ==
               ((const Novakms__V1__DeriveRequest *)request)->generation;
    }
    return response->descriptor != &novakms__v1__batch_derive_response__descriptor ||
           batch_matches((const Novakms__V1__BatchDeriveRequest *)request,
                         (const Novakms__V1__BatchDeriveResponse *)response);
}

const char *client_older_lack(const ProtobufCMessage *request, const ProtobufCMessage *response,
                              const struct status *why) {
    if (response != NULL) {
        return generations_match(request, response) ? NULL
                                                    : "it did not use the requested generation";
    }
    if (released_refuses_key_type(why)) {
        return "the key's type is of a later release than the node";
    }
    if (refuses_prefix(request, why)) {
        return "it has no keys under .export/ or .import/";
    }
    return refuses_child(request, why) ? "it has no child keys" : NULL;
}
