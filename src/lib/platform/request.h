/* SPDX-License-Identifier: Apache-2.0 */
/* What a call of the HTTP API asks of KmsService. Any thread. */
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

/* Lends s as a field of a request. */
ProtobufCBinaryData platform_request_data(struct span s);
/* Fills *out, which lends from fields, and gives the name of its method. Not for PLATFORM_LIST. */
const char *platform_request_make(enum platform_call_kind kind,
                                  const struct platform_fields *fields,
                                  union platform_request *out);
