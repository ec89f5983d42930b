/* SPDX-License-Identifier: Apache-2.0 */
/* What a call of the HTTP API asks of KmsService. Any thread. */
#pragma once

#include "http_api/fields.h"
#include "novakms/v1/kms.pb-c.h"

union nova_request {
    ProtobufCMessage base;
    Novakms__V1__DeriveRequest derive;
    Novakms__V1__PutRequest put;
    Novakms__V1__GetRequest get;
    Novakms__V1__DeleteRequest delete;
    Novakms__V1__ListRequest list;
};

/* Lends s as a field of a request. */
ProtobufCBinaryData nova_request_data(struct span s);
/* Fills *out, which lends from fields, and gives the name of its method. Not for NOVA_LIST. */
const char *nova_request_make(enum nova_call_kind kind, const struct nova_fields *fields,
                              union nova_request *out);
