/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the KmsService request for a call of the platform. */
#include "platform/request.h"

#include "base/record.h"

ProtobufCBinaryData platform_request_data(struct span s) {
    return (ProtobufCBinaryData){ s.len, (uint8_t *)(uintptr_t)s.ptr }; /* It is only read. */
}

const char *platform_request_make(enum platform_call_kind kind,
                                  const struct platform_fields *fields,
                                  union platform_request *out) {
    switch (kind) {
    case PLATFORM_DERIVE:
        novakms__v1__derive_request__init(&out->derive);
        out->derive.path = platform_request_data(fields->path);
        out->derive.context = platform_request_data(fields->context);
        out->derive.length = fields->length;
        out->derive.kdf = NOVAKMS__V1__KDF__KDF_NOVA_V1;
        return "Derive";
    case PLATFORM_PUT:
        novakms__v1__put_request__init(&out->put);
        out->put.key = platform_request_data(fields->key);
        out->put.value = platform_request_data(fields->value);
        out->put.ttl_ms = fields->ttl_ms;
        out->put.durability = NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM;
        /* The node enforces this too, but the agent may send the request to an older release. */
        out->put.only_new = span_has_prefix(fields->key, SPAN_LIT(RECORD_WALLET_PREFIX));
        out->put.or_same = out->put.only_new; /* Clients resend the write after a lost response. */
        return "Put";
    case PLATFORM_GET:
        novakms__v1__get_request__init(&out->get);
        out->get.key = platform_request_data(fields->key);
        out->get.proven_absence = true;
        return "Get";
    case PLATFORM_DELETE:
        novakms__v1__delete_request__init(&out->delete);
        out->delete.key = platform_request_data(fields->key);
        out->delete.durability = NOVAKMS__V1__DURABILITY__DURABILITY_QUORUM;
        out->delete.proven_absence = true;
        return "Delete";
    case PLATFORM_LIST:
        break;
    }
    panic(__FILE_NAME__, __LINE__, "a list is several requests");
}
