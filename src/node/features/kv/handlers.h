/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers of KmsService, which kms.proto describes. They run on the call's worker. */
#pragma once

#include "dispatch/call.h"

DISPATCH_HANDLER(kv_derive, DeriveRequest, DeriveResponse);
DISPATCH_HANDLER(kv_put, PutRequest, PutResponse);
DISPATCH_HANDLER(kv_get, GetRequest, GetResponse);
DISPATCH_HANDLER(kv_delete, DeleteRequest, DeleteResponse);
DISPATCH_HANDLER(kv_list, ListRequest, ListResponse);
DISPATCH_HANDLER(kv_batch_derive, BatchDeriveRequest, BatchDeriveResponse);
DISPATCH_HANDLER(kv_batch_get, BatchGetRequest, BatchGetResponse);
DISPATCH_HANDLER(kv_batch_put, BatchPutRequest, BatchPutResponse);
DISPATCH_HANDLER(kv_put_if, PutIfRequest, PutIfResponse);
DISPATCH_HANDLER(kv_delete_if, DeleteIfRequest, DeleteIfResponse);
DISPATCH_HANDLER(kv_get_latest, GetLatestRequest, GetLatestResponse);
DISPATCH_HANDLER(kv_get_usage, GetUsageRequest, GetUsageResponse);
DISPATCH_HANDLER(kv_who_am_i, WhoAmIRequest, WhoAmIResponse);
