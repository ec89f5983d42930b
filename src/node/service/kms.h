/* SPDX-License-Identifier: Apache-2.0 */
/* KmsService on one worker: the methods behind the generated service, and the calls that wait until
 * this node knows of the write their caller has seen. Made by the controlling thread before the
 * worker runs; then everything is on the worker's loop, but for the store's signal. */
#pragma once

#include "service/kms_methods.h"
#include "service/waits.h"

/* Calls of one worker that wait at once; further ones are answered at once, as if their wait were
 * over. */
#define SERVICE_WAIT_COUNT_MAX 4096u
/* The memory that they hold together. A request has up to a frame, and what is made of it as much
 * again: without this, 4096 of them would hold more than any machine has. */
#define SERVICE_WAIT_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* A wait ends so long before its call's deadline, so that the answer arrives: a tenth of what is
 * left, between these. */
#define SERVICE_ANSWER_MARGIN_MIN_MS 20u
#define SERVICE_ANSWER_MARGIN_MAX_MS 500u
#define SERVICE_KEYS_PER_WORKER 256u

struct service_kms; /* Opaque. */

struct service_kms_cfg {
    const struct service_shared *shared; /* Lent until close. */
    struct service_worker_cfg worker;
    /* Keys are derived from all paths that the nodes before took: "data_key", which is reserved
     * otherwise, and longer ones. For applications that have done so. */
    bool takes_old_paths;
    uint32_t key_count; /* Apps whose keys are kept; 0: SERVICE_KEYS_PER_WORKER. */
    /* A call waits for what the members are to be asked: replica_next or consensus_step has work. NULL:
     * there are none. */
    void (*ask_members)(void *ctx);
    void *ctx;
};

/* Gives *out, NULL on error. The connection's context (rpc_call_context) of every call must be a
 * struct service_caller. NOMEM, QUOTA. */
RC service_kms_init(struct service_kms **out, const struct service_kms_cfg *cfg);
/* Lends the service to register with the server. */
ProtobufCService *service_kms_service(struct service_kms *kms);
/* Returns the worker's waiting calls, which other services on that worker share. Borrowed until stop. */
struct service_waits *service_kms_waits(struct service_kms *kms);
/* On the loop: calls use keys of the master secret with this hash from now on. Keys derived before
 * are wiped. */
void service_kms_use_secret(struct service_kms *kms, const uint8_t hash[static KEYS_HASH_BYTES]);
/* On the loop: returns true if the record's value decrypts under its app's key and name. Decrypts it into
 * the arena. */
bool service_kms_is_genuine(struct service_kms *kms, const struct store_remote *record,
                            struct arena *arena);
/* On the loop, or when it does not run any more: closes the timer. */
void service_kms_stop(struct service_kms *kms);
/* Takes *kms once the loop has closed its handles: wipes the keys, frees, sets NULL. Accepts a
 * closed one. */
void service_kms_close(struct service_kms **kms);
