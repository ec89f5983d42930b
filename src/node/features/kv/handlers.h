/* SPDX-License-Identifier: Apache-2.0 */
/* The handlers of KmsService, which kms.proto describes. They run on the call's worker. */
#pragma once

#include "dispatch/call.h"

SERVICE_HANDLER(derive, DeriveRequest, DeriveResponse);
SERVICE_HANDLER(put, PutRequest, PutResponse);
SERVICE_HANDLER(get, GetRequest, GetResponse);
SERVICE_HANDLER(delete, DeleteRequest, DeleteResponse);
SERVICE_HANDLER(list, ListRequest, ListResponse);
SERVICE_HANDLER(batch_derive, BatchDeriveRequest, BatchDeriveResponse);
SERVICE_HANDLER(batch_get, BatchGetRequest, BatchGetResponse);
SERVICE_HANDLER(batch_put, BatchPutRequest, BatchPutResponse);
SERVICE_HANDLER(put_if, PutIfRequest, PutIfResponse);
SERVICE_HANDLER(delete_if, DeleteIfRequest, DeleteIfResponse);
SERVICE_HANDLER(get_latest, GetLatestRequest, GetLatestResponse);
SERVICE_HANDLER(get_usage, GetUsageRequest, GetUsageResponse);
SERVICE_HANDLER(who_am_i, WhoAmIRequest, WhoAmIResponse);
