/* SPDX-License-Identifier: Apache-2.0 */
/* What a RESUMABLE handler (method.h) works with, independent of the transport. It takes a request and its
 * caller, and produces a response or an error, or asks to wait. It runs on one worker's thread; struct
 * state_shared holds what all workers share. */
#pragma once

#include <novakms/v1/keys.pb-c.h>
#include <novakms/v1/kms.pb-c.h>

#include "auth_base/facts.h"
#include "base/arena.h"
#include "base/record.h"
#include "base/status.h"
#include "crypto/random.h"
#include "dispatch/lease.h"
#include "dispatch/turns.h"
#include "keys/named.h"
#include "state/shared.h"

#define DISPATCH_PATH_BYTES_MAX 1024u
#define DISPATCH_CONTEXT_BYTES_MAX 1024u
/* The limit of both path and context with takes_old_paths. The longest derivation takes about a
 * millisecond. */
#define DISPATCH_OLD_PATH_BYTES_MAX 4096u
#define DISPATCH_KEY_LENGTH_DEFAULT 32u
#define DISPATCH_LIST_LIMIT_DEFAULT 100u
#define DISPATCH_LIST_LIMIT_MAX 1000u
#define DISPATCH_BATCH_COUNT_MAX 256u
/* The total length of a batch's keys. That much occupies a worker for a few milliseconds. */
#define DISPATCH_BATCH_KEY_BYTES_MAX 32768u

struct audit_counter; /* audit/counter.h */
struct feature_env;   /* dispatch/feature.h */

/* One worker's view. */
struct dispatch_worker {
    const struct state_shared *shared;
    const struct feature_env *env; /* For feature_state. NULL if the worker serves no client. */
    struct keys_apps *keys;
    bool takes_old_paths; /* See struct dispatch_runner_cfg. */
    bool is_for_node;     /* It serves no client, and may use the cluster's namespace. */
    struct random_nonces nonces;
    struct keys_named *named;     /* NULL if the worker does not serve KeyService. */
    struct dispatch_turns *turns; /* NULL: slow work runs at once. */
    struct dispatch_lease lease;
    /* A QUORUM write that had to wait, and since when (monotonic; 0: none). It is replaced once it has its quorum. */
    struct store_stamp awaited_write;
    uint64_t awaited_at_ms;
    struct audit_counter *counter;  /* NULL: calls are not audited. */
    void (*ask_members)(void *ctx); /* See struct dispatch_runner_cfg. */
    void *ctx;
};

/* The caller, according to the current registry state. */
struct dispatch_caller {
    struct wallet wallet;
    uint64_t app_id;
    uint64_t version_id;
    uint64_t instance_id;
    bool is_kms_member;
    uint8_t tee_pubkey[AUTH_TEE_PUBKEY_BYTES_MAX]; /* The encryption key of the caller's enclave. */
    size_t tee_pubkey_len;                         /* 0 if there is none. */
    /* Only for a request that an app's owner or a delegate has signed. */
    struct wallet owner;
    uint64_t issued_unix_ms;
};

enum dispatch_outcome {
    DISPATCH_ANSWERED, /* The response is filled; its parts are in the arena. */
    DISPATCH_FAILED,   /* why is set. */
    DISPATCH_WAITS,    /* Call the method again when the wait for `awaited` has ended. */
};

/* What a call waits for. */
enum dispatch_awaited {
    DISPATCH_AWAITS_SHOWN,   /* This node has the writes in `shown`. A timeout sets may_miss. */
    DISPATCH_AWAITS_ABSENCE, /* replica_prove_absence succeeds. A timeout sets is_unproven. */
    DISPATCH_AWAITS_ACKS,    /* state_is_durable holds. A timeout sets is_over. */
    DISPATCH_AWAITS_PAUSE,   /* pause_until_ms comes, or the responding members have pause_stamp. */
    DISPATCH_AWAITS_TURN,    /* It is the app's turn. */
    /* The open operation in `agreements` is decided. Handlers do not set this value: dispatch does, if
     * dispatch_agreement_is_open. */
    DISPATCH_AWAITS_AGREEMENT,
};

struct dispatch_agreement;   /* dispatch/agreement.h */
struct dispatch_record_call; /* dispatch/records.c */

struct dispatch_call {
    const struct dispatch_caller *caller; /* Borrowed. */
    struct arena *arena;                  /* Borrowed; lives until the response is sent. */
    const char *method;                   /* Static; for the audit log. May be NULL. */
    uint64_t now_unix_ms;
    uint64_t deadline_at_ms; /* Monotonic. */
    size_t answer_bytes_max; /* Of the packed response. */
    bool may_miss;           /* The wait for `shown` timed out: proceed, and tell the caller. */
    bool is_over;            /* The wait for acknowledgements timed out. */
    bool is_unproven;        /* The wait for the proof of absence timed out. */
    bool is_unauthenticated; /* Anybody may have sent the call. */
    /* Out. */
    struct status why;
    struct store_stamp stamp;       /* Of the delete that NOT_FOUND read, or none. */
    struct store_stamp version;     /* Of the value that made a condition fail, or none. */
    struct state_shown shown;       /* The caller's timestamps, which DISPATCH_WAITS waits for. */
    bool is_write;                  /* The call writes after the wait. */
    enum dispatch_awaited awaited;  /* With DISPATCH_WAITS. */
    uint64_t pause_until_ms;        /* Monotonic. */
    struct store_stamp pause_stamp; /* None: the pause does not end early. */
    /* In and out: the moment since which members must have been pulled. 0: none was asked. */
    uint64_t absence_moment;
    /* In and out: what the call has written. A resumed call does not write it again. */
    struct state_written written;
    /* In and out: the call's conditional writes and linearizable reads, newest first; or NULL. */
    struct dispatch_agreement *agreements;
    struct dispatch_record_call *records; /* In and out: the progress of records.h; or NULL. */
    void *state;                          /* In and out: the method's own, in the arena; or NULL. */
};

/* Declares a handler, which fills the initialized *out. */
#define DISPATCH_HANDLER(name, request, response)                                          \
    enum dispatch_outcome name(struct dispatch_worker *worker, struct dispatch_call *call, \
                               const Novakms__V1__##request *in, Novakms__V1__##response *out)
