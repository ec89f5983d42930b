/* SPDX-License-Identifier: Apache-2.0 */
/* Every method in proto/ has one row, in the methods.c of its folder. The row says who may call the method, in
 * which states of the node, and how its calls are audited. app/methods.c refers to all rows, so a node with a
 * missing or duplicate row does not link.
 *
 * A call passes these steps on its worker, and the first failure ends it:
 * 1. if the row needs or checks a certificate, the registry's rules and the rate limit (authority.h);
 * 2. the row's `admit`, its states, its `check`, and the signature that `check` has claimed (method_guard);
 * 3. the handler. */
#pragma once

#include <novakms/v1/methods.h>

#include "dispatch/feature.h"
#include "formats/permission.h"

/* The wait that accompanies REASON_RATE_LIMITED from a row's `admit`. */
#define METHOD_RETRY_AFTER_MS 100u

/* Zero is not a value of any column. */
enum method_caller {
    METHOD_BY_ANYBODY = 1,
    METHOD_BY_APPLICATION_IF_CLAIMED, /* Anybody, but a certificate must be an APPLICATION's. */
    METHOD_BY_APPLICATION, /* An instance that the registry permits. It acts for its own app. */
    METHOD_BY_MEMBER, /* A node of the cluster. `check` adds the rules of the transport and of approval. */
    METHOD_BY_CUSTODIAN,            /* `check` verifies the response to a challenge. */
    METHOD_BY_CUSTODIAN_IF_CLAIMED, /* Anybody, but `check` verifies a claim to be a custodian. */
    /* The rest sign the request, or a delegate does if the row's `signing` allows that (signed.h). */
    METHOD_BY_APP_OWNER,
    METHOD_BY_APP_OR_REGISTRY_OWNER, /* KMSRegistry's owner signs for app 0. */
    METHOD_BY_REGISTRY_OWNER,
    METHOD_BY_REGISTRY_OWNER_IF_CLAIMED, /* Anybody, but a signature must be valid. */
};

enum method_states {
    /* The readiness checks pass. A node that is handing over starts no call, but completes waiting reads. */
    METHOD_WHILE_SERVING = 1,
    METHOD_WHILE_SERVING_NOT_STRANDED, /* A stranded node explains how to save its data instead. */
    METHOD_WHILE_SERVING_OR_STRANDED,  /* If it has the newest generation (state/stranded.h). */
    METHOD_WHILE_DEVELOPMENT,          /* Any state of a development node. */
    METHOD_WHILE_ALWAYS,
};

/* What is logged about an authorized call. A refused caller is always counted as caller.refused. */
enum method_audit {
    METHOD_LOGS_NOTHING = 1,
    METHOD_LOGS_EFFECTS,    /* The handler logs what it has changed or handed out. */
    METHOD_LOGS_FAILURES,   /* Likewise, and dispatch counts each failure as call.failed. */
    METHOD_LOGS_STORE_CALL, /* Dispatch counts each call as store.called. */
};

/* What a request says was signed. The functions of signed.h fill it. */
struct method_claim {
    struct span text; /* Empty: nothing is claimed. */
    struct pass pass;
    struct span scope;
    bool was_verified; /* `check` knows that dispatch accepted the same signatures a moment ago. */
};

/* One call. It lasts until the handler returns, even if the response comes later. */
struct method_call {
    const struct feature_env *env;
    const struct method_row *row;
    struct rpc_call *rpc;
    struct arena *arena; /* The call's. */
    uint32_t worker_idx;
    uint64_t now_ms;  /* Monotonic. */
    bool is_stranded; /* When the row's states were checked. */
    void *state;      /* Passed from `admit` and `check` to the handler. */
    struct method_claim claim;
    /* For whom a call without a certificate acts. The wallet is the signer's, or zero for KMSRegistry's owner. */
    struct dispatch_caller caller;
    struct status why;
};

struct method_signing; /* dispatch/signed.h */

struct method_row {
    const char *name; /* For the log and the audit log. */
    enum method_caller caller;
    enum method_states states;
    enum method_audit audit;
    const struct method_signing *signing; /* Required if the caller signs. */
    const struct status *wrong_state;     /* The error in other states. NULL: the usual one. */
    /* While the chain has halted, a node refuses an owner's or a custodian's call without this. */
    bool works_in_halt;
    /* Fails if the feature is off or overloaded. May be NULL. This and `check` set m->why. */
    RC (*admit)(struct method_call *m);
    /* Reads the request's credentials. It changes nothing, because the caller is not authorized yet. */
    RC (*check)(struct method_call *m, const void *in);
    /* A row has one handler. A RESUMABLE one fills *out, and runs again after each wait (run.h). It may wait
     * only while the node serves. */
    enum dispatch_outcome (*run)(struct dispatch_worker *worker, struct dispatch_call *call,
                                 const void *in, void *out);
    /* A DIRECT one ends m->rpc itself, now or later. */
    void (*serve)(const struct method_call *m, const void *in, ProtobufCClosure closure);
};

/* Defines the row of Service_Method. The compiler checks the handler against the method's types. The last
 * arguments are the name, and any optional fields. */
#define METHOD(id, by, when, logs, kind, handler, ...)                                     \
    _Static_assert(METHOD_BY_##by < METHOD_BY_MEMBER, "this caller needs METHOD_CHECKED"); \
    METHOD_##kind(id, by, when, logs, handler, .name = __VA_ARGS__)
/* Likewise, with a `check`. */
#define METHOD_CHECKED(id, by, when, logs, checker, kind, handler, ...) \
    static RC check_##id(struct method_call *m, const void *in) {       \
        return checker(m, (const id##_In *)in);                         \
    }                                                                   \
    METHOD_##kind(id, by, when, logs, handler, .check = check_##id, .name = __VA_ARGS__)
/* Defines the row of a method that lib/rpc answers itself, for anybody and in every state. */
#define METHOD_OF_TRANSPORT(id, text) METHOD_ROW(id, ANYBODY, ALWAYS, NOTHING, .name = (text))

#define METHOD_ROW(id, by, when, logs, ...)                                \
    const struct method_row method_##id = { .caller = METHOD_BY_##by,      \
                                            .states = METHOD_WHILE_##when, \
                                            .audit = METHOD_LOGS_##logs,   \
                                            __VA_ARGS__ }
#define METHOD_RESUMABLE(id, by, when, logs, handler, ...)                                         \
    static enum dispatch_outcome run_##id(struct dispatch_worker *worker,                          \
                                          struct dispatch_call *call, const void *in, void *out) { \
        return handler(worker, call, (const id##_In *)in, (id##_Out *)out);                        \
    }                                                                                              \
    _Static_assert(METHOD_WHILE_##when == METHOD_WHILE_SERVING ||                                  \
                       METHOD_WHILE_##when == METHOD_WHILE_ALWAYS,                                 \
                   "calls are resumed only while SERVING");                                        \
    _Static_assert(sizeof(id##_Out) <= DISPATCH_RESPONSE_BYTES_MAX, "the response is too large");  \
    METHOD_ROW(id, by, when, logs, .run = run_##id, __VA_ARGS__)
#define METHOD_DIRECT(id, by, when, logs, handler, ...)                               \
    static void serve_##id(const struct method_call *m, const void *in,               \
                           ProtobufCClosure closure) {                                \
        handler(m, (const id##_In *)in, (void (*)(const id##_Out *, void *))closure); \
    }                                                                                 \
    _Static_assert(METHOD_LOGS_##logs < METHOD_LOGS_FAILURES,                         \
                   "dispatch does not see how a DIRECT call ends");                   \
    METHOD_ROW(id, by, when, logs, .serve = serve_##id, __VA_ARGS__)

static inline bool method_needs_certificate(const struct method_row *row) {
    return row->caller == METHOD_BY_APPLICATION || row->caller == METHOD_BY_MEMBER;
}

static inline bool method_is_signed(const struct method_row *row) {
    return row->caller >= METHOD_BY_APP_OWNER;
}

/* Performs step 2, and audits a refusal. Returns false with m->why if the handler must not run. */
bool method_guard(struct method_call *m, const void *in);
/* DENIED with m->why if the node does not serve m->caller.app_id. method_guard asks this after `check`, and the
 * authority asks the same about a call with a certificate. */
RC method_check_served(struct method_call *m);
/* The error of a stranded node for a call that only a serving node accepts. */
extern const struct status method_stranded;
