/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of KmsService (dispatch/method.h). */
#include "dispatch/method.h"
#include "features/kv/handlers.h"

METHOD(KmsService_Derive, APPLICATION, SERVING, FAILURES, RESUMABLE, kv_derive, "derive");
METHOD(KmsService_Put, APPLICATION, SERVING, STORE_CALL, RESUMABLE, kv_put, "put");
METHOD(KmsService_Get, APPLICATION, SERVING, STORE_CALL, RESUMABLE, kv_get, "get");
METHOD(KmsService_Delete, APPLICATION, SERVING, STORE_CALL, RESUMABLE, kv_delete, "delete");
METHOD(KmsService_List, APPLICATION, SERVING, STORE_CALL, RESUMABLE, kv_list, "list");
METHOD(KmsService_BatchDerive, APPLICATION, SERVING, FAILURES, RESUMABLE, kv_batch_derive,
       "batch_derive");
METHOD(KmsService_BatchGet, APPLICATION, SERVING, STORE_CALL, RESUMABLE, kv_batch_get, "batch_get");
METHOD(KmsService_BatchPut, APPLICATION, SERVING, STORE_CALL, RESUMABLE, kv_batch_put, "batch_put");
METHOD(KmsService_PutIf, APPLICATION, SERVING, STORE_CALL, RESUMABLE, kv_put_if, "put_if");
METHOD(KmsService_DeleteIf, APPLICATION, SERVING, STORE_CALL, RESUMABLE, kv_delete_if, "delete_if");
METHOD(KmsService_GetLatest, APPLICATION, SERVING, STORE_CALL, RESUMABLE, kv_get_latest,
       "get_latest");
METHOD(KmsService_GetUsage, APPLICATION, SERVING, FAILURES, RESUMABLE, kv_get_usage, "get_usage");
METHOD(KmsService_WhoAmI, APPLICATION, SERVING, FAILURES, RESUMABLE, kv_who_am_i, "who_am_i");
