/* SPDX-License-Identifier: Apache-2.0 */
/* NodeService.GetAttestation. A request with a nonce waits for the issuer's thread (features/attestation/issuer.h). */
#include <stdatomic.h>
#include <stdlib.h>

#include "dispatch/call.h"
#include "dispatch/node_service.h"
#include "rpc/server.h"

#define RETRY_MS 250u

static const struct status out_of_memory = {
    .code = STATUS_UNAVAILABLE, .text = "the node is out of memory for this call; try again"
};

/* Shared by a call and its order. Whichever ends last frees it. */
struct waiting {
    atomic_uint owner_count;
    struct service_worker_cfg worker;
    struct rpc_call *call; /* NULL once the call has ended. Only the worker uses it. */
    Novakms__V1__GetAttestationResponse_Closure closure;
    struct status error;
    size_t document_len;
    uint8_t document[ATTESTATION_DOCUMENT_BYTES_MAX];
};

static void release(struct waiting *waiting, unsigned count) {
    if (atomic_fetch_sub(&waiting->owner_count, count) == count) {
        free(waiting);
    }
}

static void ended_cb(void *ctx) {
    struct waiting *waiting = ctx;
    waiting->call = NULL;
    release(waiting, 1);
}

static void respond_cb(void *arg) {
    struct waiting *waiting = arg;
    struct rpc_call *call = waiting->call;
    if (call == NULL) {
        release(waiting, 1);
        return;
    }
    Novakms__V1__GetAttestationResponse out = NOVAKMS__V1__GET_ATTESTATION_RESPONSE__INIT;
    out.document = (ProtobufCBinaryData){ waiting->document_len, waiting->document };
    rpc_call_on_end(call, NULL, NULL);
    if (waiting->error.code == STATUS_OK) {
        waiting->closure(&out, call);
    } else {
        rpc_call_fail(call, &waiting->error, NULL);
    }
    release(waiting, 2);
}

/* On the issuer's thread. If the result cannot be posted to the worker, the call times out. */
static void done_cb(void *ctx, const struct attest_order *order, struct span document,
                    const struct status *error) {
    (void)order;
    struct waiting *waiting = ctx;
    if (error != NULL) {
        waiting->error = *error;
    } else {
        ASSERT(document.len <= sizeof(waiting->document));
        memcpy(waiting->document, document.ptr, document.len);
        waiting->document_len = document.len;
    }
    if (!waiting->worker.post(waiting->worker.post_ctx, waiting->worker.idx, respond_cb, waiting)) {
        release(waiting, 1);
    }
}

static void order_document(const struct service_node *node, ProtobufCBinaryData nonce,
                           Novakms__V1__GetAttestationResponse_Closure closure,
                           struct rpc_call *call) {
    const struct service_caller *caller = rpc_call_context(call); /* NULL without a certificate. */
    struct waiting *waiting = calloc(1, sizeof(*waiting));
    if (waiting == NULL) {
        rpc_call_fail(call, &out_of_memory, NULL);
        return;
    }
    atomic_init(&waiting->owner_count, 2);
    waiting->worker = node->cfg.worker;
    waiting->call = call;
    waiting->closure = closure;
    struct attest_order order = { .nonce_len = nonce.len, .done_cb = done_cb, .ctx = waiting };
    memcpy(order.nonce, nonce.data, nonce.len);
    if (caller != NULL && caller->is_kms_member) {
        order.is_member = true;
        order.member = caller->wallet;
        attest_members_hear(node->cfg.members, &caller->wallet);
    }
    struct rpc_error_details details = { 0 };
    struct status why = { 0 };
    if (attest_issuer_order(node->cfg.issuer, &order, &details.retry_after_ms, &why).err != E_OK) {
        free(waiting);
        rpc_call_fail(call, &why, &details);
        return;
    }
    rpc_call_on_end(call, ended_cb, waiting);
}

static void respond_from_cache(const struct service_node *node,
                               Novakms__V1__GetAttestationResponse_Closure closure,
                               struct rpc_call *call) {
    struct writer document = { arena_take(rpc_call_arena(call), ATTESTATION_DOCUMENT_BYTES_MAX), 0,
                               ATTESTATION_DOCUMENT_BYTES_MAX };
    struct status why = out_of_memory;
    if (document.ptr == NULL ||
        attest_issuer_cached(node->cfg.issuer, &document, &why).err != E_OK) {
        rpc_call_fail(call, &why, &(struct rpc_error_details){ .retry_after_ms = RETRY_MS });
        return;
    }
    Novakms__V1__GetAttestationResponse out = NOVAKMS__V1__GET_ATTESTATION_RESPONSE__INIT;
    out.document = (ProtobufCBinaryData){ document.len, document.ptr };
    closure(&out, call);
}

void service_node_get_attestation(Novakms__V1__NodeService_Service *service,
                                  const Novakms__V1__GetAttestationRequest *in,
                                  Novakms__V1__GetAttestationResponse_Closure closure,
                                  void *closure_data) {
    const struct service_node *node = (const struct service_node *)service;
    struct rpc_call *call = rpc_call_from(closure_data);
    struct status why = { 0 };
    if (in->nonce.len > ATTESTATION_NONCE_BYTES_MAX) {
        status_set(&why, STATUS_INVALID_ARGUMENT, "nonce: has %zu bytes; it must have at most %d",
                   in->nonce.len, ATTESTATION_NONCE_BYTES_MAX);
        rpc_call_fail(call, &why, NULL);
    } else if (node->cfg.issuer == NULL) {
        status_set(&why, STATUS_FAILED_PRECONDITION,
                   "a development node runs in no enclave, so it has no attestation document");
        rpc_call_fail(call, &why, NULL);
    } else if (in->nonce.len == 0) {
        respond_from_cache(node, closure, call);
    } else {
        order_document(node, in->nonce, closure, call);
    }
}
