/* SPDX-License-Identifier: Apache-2.0 */
/* KmsService, KeyService and PublicKeyService on one worker: connects the methods to the generated services, and parks calls that
 * must wait, for example until this node has a write that the caller has seen. The main thread
 * creates it before the worker starts. After that everything runs on the worker's loop, except for
 * the store's change notification. */
#pragma once

#include "dispatch/call.h"
#include "dispatch/waits.h"

/* The most calls that wait on one worker. Further calls proceed as if their wait had timed out. */
#define SERVICE_WAIT_COUNT_MAX 4096u
/* The memory limit for all of them. Each can hold a full frame plus its decoded form, so without
 * this limit 4096 calls could exhaust any machine. */
#define SERVICE_WAIT_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* A wait ends before the call's deadline, so that the response arrives in time. The margin is a
 * tenth of the remaining time, within these bounds. */
#define SERVICE_ANSWER_MARGIN_MIN_MS 20u
#define SERVICE_ANSWER_MARGIN_MAX_MS 500u
#define SERVICE_KEYS_PER_WORKER 256u
/* Calls of unauthenticated clients wait only while fewer calls than this do. */
#define SERVICE_WAIT_UNAUTHENTICATED_COUNT_MAX (SERVICE_WAIT_COUNT_MAX / 4)

struct service_kms; /* Opaque. */

struct service_kms_cfg {
    const struct service_shared *shared; /* Borrowed until close. */
    struct service_worker_cfg worker;
    /* Accept every derivation path that the Python and Rust nodes accepted: the otherwise reserved
     * "data_key", and longer paths. For applications that depend on such keys. */
    bool takes_old_paths;
    uint32_t key_count; /* Cached apps, and cached named keys; 0: SERVICE_KEYS_PER_WORKER. */
    /* Signals that a call waits for other members, so that replica_next or consensus_step has work.
     * NULL if there are no members. */
    void (*ask_members)(void *ctx);
    void *ctx;
};

/* Creates a service that the caller owns; *out is NULL on error. The connection context
 * (rpc_call_context) of every call must be a struct service_caller. NOMEM, QUOTA. */
RC service_kms_init(struct service_kms **out, const struct service_kms_cfg *cfg);
/* Returns the service to register with the server. Borrowed. */
ProtobufCService *service_kms_service(struct service_kms *kms);
/* Likewise for KeyService, and for PublicKeyService, which needs no connection context. */
ProtobufCService *service_kms_key_service(struct service_kms *kms);
ProtobufCService *service_kms_public_service(struct service_kms *kms);

/* A call of a public service that acts for an application. */
struct service_request {
    struct rpc_call *call;
    const struct service_method *method; /* Static. */
    const void *in;                      /* Borrowed until the call ends. */
    ProtobufCClosure closure;
    uint64_t app_id; /* Becomes the caller's, like wallet. The rest of the caller is zero. */
    struct wallet wallet;
    void *state;             /* Becomes the service_call's. */
    bool is_unauthenticated; /* Nobody has authorized the call, so it gets fewer resources. */
};
/* On the loop: runs the method as those of KmsService run, and ends the call now or later. The caller has
 * authorized the call. Fails it with UNAVAILABLE while the node is not ready. Copies *request. */
void service_kms_run(struct service_kms *kms, const struct service_request *request);
/* Likewise for a service that the authority guards: the caller is the connection's. */
void service_kms_run_for_caller(struct service_kms *kms, const struct service_request *request);
/* On the loop: queues the worker's new audit events, or with ends_period all of its counts. */
void service_kms_collect_audit(struct service_kms *kms, bool ends_period);

/* Returns the worker's waiting calls, which other services on that worker share. Borrowed until stop. */
struct service_waits *service_kms_waits(struct service_kms *kms);
/* On the loop: calls use keys of the master secret with this hash from now on. Keys derived before
 * are wiped. */
void service_kms_use_secret(struct service_kms *kms, const uint8_t hash[static KEYS_HASH_BYTES]);
/* On the loop: returns true if the record's value decrypts under its app's key and name. Decrypts it into
 * the arena. */
bool service_kms_is_genuine(struct service_kms *kms, const struct store_remote *record,
                            struct arena *arena);
/* Closes the handles. Call it on the loop, or after the loop has stopped. */
void service_kms_stop(struct service_kms *kms);
/* Queues the last audit events, wipes the keys, frees *kms and sets it to NULL. Call it after the loop has closed its handles.
 * Accepts NULL in *kms. */
void service_kms_close(struct service_kms **kms);
