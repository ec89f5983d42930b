/* SPDX-License-Identifier: Apache-2.0 */
/* NodeService.GetAttestation. A request with a nonce waits for the issuer's thread (features/attestation/issuer.h). */
#include "features/attestation/service.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "features/attestation/feature.h"
#include "rpc/server.h"

#define RETRY_MS 250u

static const struct status out_of_memory = {
    .code = STATUS_UNAVAILABLE, .text = "the node is out of memory for this call; try again"
};

/* Shared by a call and its order. Whichever ends last frees it. */
struct waiting {
    atomic_uint owner_count;
    struct dispatch_worker_cfg worker;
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

static void order_document(const struct method_call *m, ProtobufCBinaryData nonce,
                           Novakms__V1__GetAttestationResponse_Closure closure,
                           struct rpc_call *call) {
    const struct dispatch_caller *caller = rpc_call_context(call); /* NULL without a certificate. */
    struct waiting *waiting = calloc(1, sizeof(*waiting));
    if (waiting == NULL) {
        rpc_call_fail(call, &out_of_memory, NULL);
        return;
    }
    atomic_init(&waiting->owner_count, 2);
    waiting->worker = dispatch_runner_waits(m->env->workers[m->worker_idx].kms)->cfg.worker;
    waiting->call = call;
    waiting->closure = closure;
    struct attest_order order = { .nonce_len = nonce.len, .done_cb = done_cb, .ctx = waiting };
    memcpy(order.nonce, nonce.data, nonce.len);
    if (caller != NULL && caller->is_kms_member) {
        order.is_member = true;
        order.member = caller->wallet;
        attest_members_hear(attest_members_of(m->env), &caller->wallet);
    }
    struct rpc_error_details details = { 0 };
    struct status why = { 0 };
    if (attest_issuer_order(attest_issuer_of(m->env), &order, &details.retry_after_ms, &why).err !=
        E_OK) {
        free(waiting);
        rpc_call_fail(call, &why, &details);
        return;
    }
    rpc_call_on_end(call, ended_cb, waiting);
}

static void respond_from_cache(const struct method_call *m,
                               Novakms__V1__GetAttestationResponse_Closure closure,
                               struct rpc_call *call) {
    struct writer document = { arena_take(rpc_call_arena(call), ATTESTATION_DOCUMENT_BYTES_MAX), 0,
                               ATTESTATION_DOCUMENT_BYTES_MAX };
    struct status why = out_of_memory;
    if (document.ptr == NULL ||
        attest_issuer_cached(attest_issuer_of(m->env), &document, &why).err != E_OK) {
        rpc_call_fail(call, &why, &(struct rpc_error_details){ .retry_after_ms = RETRY_MS });
        return;
    }
    Novakms__V1__GetAttestationResponse out = NOVAKMS__V1__GET_ATTESTATION_RESPONSE__INIT;
    out.document = (ProtobufCBinaryData){ document.len, document.ptr };
    closure(&out, call);
}

void attest_get(const struct method_call *m, const Novakms__V1__GetAttestationRequest *in,
                Novakms__V1__GetAttestationResponse_Closure closure) {
    struct rpc_call *call = m->rpc;
    struct status why = { 0 };
    if (in->nonce.len > ATTESTATION_NONCE_BYTES_MAX) {
        status_set(&why, STATUS_INVALID_ARGUMENT, "nonce: has %zu bytes; it must have at most %d",
                   in->nonce.len, ATTESTATION_NONCE_BYTES_MAX);
        rpc_call_fail(call, &why, NULL);
    } else if (attest_issuer_of(m->env) == NULL) {
        status_set(&why, STATUS_FAILED_PRECONDITION,
                   "a development node runs in no enclave, so it has no attestation document");
        rpc_call_fail(call, &why, NULL);
    } else if (in->nonce.len == 0) {
        respond_from_cache(m, closure, call);
    } else {
        order_document(m, in->nonce, closure, call);
    }
}
