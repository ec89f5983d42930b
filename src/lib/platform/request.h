/* SPDX-License-Identifier: Apache-2.0 */
/* Translates the platform's KMS calls into KmsService requests. Any thread. */
#pragma once

#include "novakms/v1/kms.pb-c.h"
#include "platform/fields.h"

union platform_request {
    ProtobufCMessage base;
    Novakms__V1__DeriveRequest derive;
    Novakms__V1__PutRequest put;
    Novakms__V1__GetRequest get;
    Novakms__V1__DeleteRequest delete;
    Novakms__V1__ListRequest list;
};

/* Returns a bytes field that borrows s. */
ProtobufCBinaryData platform_request_data(struct span s);
/* Fills *out, which borrows from fields, and returns the method's name. Not for PLATFORM_LIST. */
const char *platform_request_make(enum platform_call_kind kind,
                                  const struct platform_fields *fields,
                                  union platform_request *out);
