/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the room share; not for other rooms. */
#pragma once

#include <novakms/v1/kms.pb-c.h>

#include "base/auth_table.h"
#include "http_api/doubts.h"
#include "http_api/envelope.h"
#include "http_api/http_api.h"
#include "http_api/proof.h"
#include "http_api/result.h"
#include "http_api/seen.h"
#include "platform/request.h"
#include "service/kms_methods.h"

/* ---- Who calls, and what must not come twice (callers.c) ---- */

/* A wallet that has signed a request lately. */
struct http_api_caller {
    struct auth_node node; /* First. In api's list; the one used last is at its end. */
    struct http_api *api;
    struct rpc_caller *net; /* NULL: to be judged anew. */
    bool is_admitted;
    struct http_api_call *calls;
    uint32_t call_count;
    size_t held_bytes; /* By its calls. */
    struct http_api_seen nonces;
    uint64_t turned_at_ms;
    uint64_t used_at_ms;
};

/* An app, by its id, that has written lately. */
struct http_api_app {
    struct auth_node node; /* First. In api's list; the one that wrote last is at its end. */
    struct http_api_seen envelopes;
};

RC http_api_callers_init(struct http_api *api);
void http_api_callers_close(struct http_api *api);
/* Adds call to its wallet's. http_api_call_admit goes on with it, now or later; or it ends with a
 * fault. */
void http_api_callers_join(struct http_api *api, const struct wallet *wallet,
                           struct http_api_call *call);
/* The call is over. */
void http_api_callers_leave(struct http_api_call *call);
/* Whether there is memory for so much more, which the call holds from then on. */
bool http_api_callers_reserve(struct http_api_call *call, size_t bytes);
/* Notes the call's nonce as used. FINE; BAD_NONCE when it was before; RATE, NO_MEMORY. */
enum platform_fault http_api_callers_use_nonce(struct http_api_call *call);
/* Whether the call's envelope has asked its app for a write before. */
bool http_api_callers_know_envelope(const struct http_api_call *call);
/* Notes it. FINE; SEALED when it was noted before; NO_MEMORY. */
enum platform_fault http_api_callers_use_envelope(const struct http_api_call *call);
/* Forgets what is over. */
void http_api_callers_tick(struct http_api *api);
/* Ends all calls with an error that passes. */
void http_api_callers_refuse(struct http_api *api);
/* Ends everything, without answers. */
void http_api_callers_stop(struct http_api *api);

/* ---- Steps of large calls (steps.c) ---- */

void http_api_steps_init(struct http_api *api);
/* Goes on with step: at once, or for so many bytes when it is the call's turn. */
void http_api_steps_run(struct http_api_call *call, size_t bytes,
                        void (*step)(struct http_api_call *call));
/* It does not wait for its turn any more. */
void http_api_steps_leave(struct http_api_call *call);

/* ---- A signed call, from its request to its answer (call.c) ---- */

/* Takes what KmsService gave; answer is NULL when a list was asked for a key that is not there. */
typedef void (*http_api_take_fn)(struct http_api_call *call, const ProtobufCMessage *answer);

struct http_api_call {
    struct http_api_call *prev; /* Of its caller's. */
    struct http_api_call *next;
    struct http_api *api;
    struct http_api_caller *caller;
    struct http_exchange *x; /* NULL: the client is gone. */
    enum platform_call_kind kind;
    uint64_t until_ms; /* Monotonic: it is answered by then. */
    uint64_t began_us;
    uint32_t doubt_slot; /* Of the address that it came from. */
    uint32_t doubt_us;   /* What was spent on it before its caller was known. */
    uint64_t nonce_id;
    uint64_t envelope_id;
    struct span signature;             /* The request's, as it came. Lent from the exchange, */
    struct http_api_body body;         /* as this is. */
    struct odyn_ciphertext ciphertext; /* And this. */
    struct service_caller who;         /* As the registry had it when the call began. */
    size_t held_bytes;
    struct arena arena;
    struct platform_fields fields;
    struct http_api_call *step_prev; /* Of those that wait for their turn; NULL: it does not. */
    struct http_api_call *step_next;
    void (*step)(struct http_api_call *call);
    struct span plain; /* What was opened, or is to be sealed; in the arena. */
    struct odyn_job *decrypting;
    struct odyn_job *encrypting;
    struct odyn_job *signing;
    struct span envelope;                       /* Of the answer, in the arena. */
    char said[HTTP_API_PROOF_ANSWER_BYTES];     /* What the node signs about it, */
    char proof[HTTP_API_PROOF_SIGNATURE_BYTES]; /* and the signature. */

    /* Of work.c and list.c. */
    bool is_working; /* KmsService has its request, and the memory must stay. */
    http_api_take_fn take;
    union platform_request request;
    struct http_api_list *list;
};

/* The registry permits its caller. */
void http_api_call_admit(struct http_api_call *call);
/* Ends it with an error. detail: see platform_fault_body. */
void http_api_call_fail(struct http_api_call *call, enum platform_fault fault, const char *detail);
/* Ends it without an answer: everything stops. */
void http_api_call_drop(struct http_api_call *call);
/* What KmsService gave is sealed, signed and sent. plain is in the call's arena. */
void http_api_call_answer(struct http_api_call *call, struct span plain);
/* How long it may still take; at least 1. */
uint32_t http_api_call_left_ms(const struct http_api_call *call);

/* ---- The call of KmsService (work.c, list.c) ---- */

/* Asks for what call->fields say. It ends in http_api_call_answer or http_api_call_fail, maybe at once. */
void http_api_work(struct http_api_call *call);
/* Makes one call of that method; request is in the http_api_call. take gets what it gives, unless that is
 * an error. */
void http_api_work_ask(struct http_api_call *call, const char *method,
                       const ProtobufCMessage *request, http_api_take_fn take);
void http_api_work_answer(struct http_api_call *call, const struct http_api_result *result);
void http_api_list(struct http_api_call *call);
/* It does not wait for a page any more. */
void http_api_list_leave(struct http_api_call *call);

/* ---- The room ---- */

struct http_api {
    struct http_api_cfg cfg;
    struct secret nonce_key;
    bool is_stopped;
    uv_timer_t timer;
    uv_timer_t lists;              /* Runs at once while calls wait for a page of their list: */
    struct http_api_call *listing; /* these. */

    uv_idle_t idle;              /* Runs while calls wait for their turn: */
    struct http_api_call *steps; /* these. */

    /* What Odyn names, asked for until it is known. */
    struct odyn_job *asking;
    bool has_wallet;
    bool has_key;
    struct wallet wallet;
    struct envelope_public key;

    struct auth_table callers;
    struct auth_list caller_list;
    struct auth_table apps;
    struct auth_list app_list;
    struct siphash_key hash_key;
    struct http_api_doubts doubts;
    size_t held_bytes;  /* By calls. */
    size_t nonce_bytes; /* By large tables of used nonces. */
    size_t envelope_bytes;
};

/* GET /nodes */
void http_api_nodes(struct http_api *api, struct http_exchange *x);
