/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the RESUMABLE handlers (method.h) on one worker, and parks calls that
 * must wait, for example until this node has a write that the caller has seen. The main thread
 * creates it before the worker starts. After that everything runs on the worker's loop, except for
 * the store's change notification. */
#pragma once

#include "dispatch/call.h"
#include "dispatch/waits.h"

/* The most calls that wait on one worker. Further calls proceed as if their wait had timed out. */
#define DISPATCH_WAIT_COUNT_MAX 4096u
/* The memory limit for all of them. Each can hold a full frame plus its decoded form, so without
 * this limit 4096 calls could exhaust any machine. */
#define DISPATCH_WAIT_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* A wait ends before the call's deadline, so that the response arrives in time. The margin is a
 * tenth of the remaining time, within these bounds. */
#define DISPATCH_ANSWER_MARGIN_MIN_MS 20u
#define DISPATCH_ANSWER_MARGIN_MAX_MS 500u
#define DISPATCH_KEYS_PER_WORKER 256u
/* Calls of unauthenticated clients wait only while fewer calls than this do. */
#define DISPATCH_WAIT_UNAUTHENTICATED_COUNT_MAX (DISPATCH_WAIT_COUNT_MAX / 4)

/* The size of the largest response's struct. */
#define DISPATCH_RESPONSE_BYTES_MAX 256u

struct method_row;      /* dispatch/method.h */
struct dispatch_runner; /* Opaque. */

struct dispatch_runner_cfg {
    const struct state_shared *shared; /* Borrowed until close. */
    const struct feature_env *env;     /* Likewise. */
    struct dispatch_worker_cfg worker;
    /* Accept every derivation path that the Python and Rust nodes accepted: the otherwise reserved
     * "data_key", and longer paths. For applications that depend on such keys. */
    bool takes_old_paths;
    uint32_t key_count; /* Cached apps, and cached named keys; 0: DISPATCH_KEYS_PER_WORKER. */
    /* Signals that a call waits for other members, so that replica_next or consensus_step has work.
     * NULL if there are no members. */
    void (*ask_members)(void *ctx);
    void *ctx;
};

/* Creates a service that the caller owns; *out is NULL on error. The connection context
 * (rpc_call_context) of every call must be a struct dispatch_caller. NOMEM, QUOTA. */
RC dispatch_runner_init(struct dispatch_runner **out, const struct dispatch_runner_cfg *cfg);

/* An authorized call. */
struct dispatch_request {
    struct rpc_call *call;
    const struct method_row *row;
    const void *in; /* Borrowed until the call ends. */
    const ProtobufCMessageDescriptor *response;
    ProtobufCClosure closure;
    const struct dispatch_caller *caller; /* Copied. NULL: the connection's. */
    void *state;                          /* Becomes the dispatch_call's. */
};
/* On the loop: runs the row's handler, and ends the call now or later. Copies *request. */
void dispatch_run(struct dispatch_runner *kms, const struct dispatch_request *request);
/* The error for a call without a certificate on a node that is out of service. */
extern const struct status dispatch_not_serving;
/* On the loop: queues the worker's new audit events, or with ends_period all of its counts. */
void dispatch_runner_collect_audit(struct dispatch_runner *kms, bool ends_period);

/* Returns what the handlers work with, borrowed until close. For a DIRECT handler on the loop. */
struct dispatch_worker *dispatch_runner_worker(struct dispatch_runner *kms);
/* Returns the worker's waiting calls, which other services on that worker share. Borrowed until stop. */
struct dispatch_waits *dispatch_runner_waits(struct dispatch_runner *kms);
/* On the loop: calls use keys of the master secret with this hash from now on. Keys derived before
 * are wiped. */
void dispatch_runner_use_secret(struct dispatch_runner *kms,
                                const uint8_t hash[static KEYS_HASH_BYTES]);
/* On the loop: returns true if the record's value decrypts under its app's key and name. Decrypts it into
 * the arena. */
bool dispatch_runner_is_genuine(struct dispatch_runner *kms, const struct store_remote *record,
                                struct arena *arena);
/* Closes the handles. Call it on the loop, or after the loop has stopped. */
void dispatch_runner_stop(struct dispatch_runner *kms);
/* Queues the last audit events, wipes the keys, frees *kms and sets it to NULL. Call it after the loop has closed its handles.
 * Accepts NULL in *kms. */
void dispatch_runner_close(struct dispatch_runner **kms);
