/* SPDX-License-Identifier: Apache-2.0 */
/* State and functions that the HTTP API's files share. Private to this module. Everything runs
 * on the plain worker's loop. */
#pragma once

#include <novakms/v1/kms.pb-c.h>

#include "auth_base/table.h"
#include "dispatch/call.h"
#include "http_api/auth_budget.h"
#include "http_api/envelope.h"
#include "http_api/http_api.h"
#include "http_api/proof.h"
#include "http_api/result.h"
#include "http_api/seen.h"
#include "platform/request.h"

/* ---- Callers and replay protection (callers.c) ---- */

/* A wallet that has recently signed a request. */
struct http_api_caller {
    struct auth_node node; /* Must be first. In caller_list, most recently used last. */
    struct http_api *api;
    struct rpc_caller *net; /* NULL: the next call is authorized again. */
    bool is_admitted;
    struct http_api_call *calls;
    uint32_t call_count;
    size_t held_bytes; /* Memory that its calls have reserved. */
    struct http_api_seen nonces;
    uint64_t turned_at_ms;
    uint64_t used_at_ms;
};

/* An app that has recently written. */
struct http_api_app {
    struct auth_node node; /* Must be first. In app_list, most recent writer last. */
    struct http_api_seen envelopes;
};

RC http_api_callers_init(struct http_api *api);
void http_api_callers_close(struct http_api *api);
/* Attaches the call to its wallet's caller. It continues in http_api_call_admit, now or later,
 * or it fails. */
void http_api_callers_join(struct http_api *api, const struct wallet *wallet,
                           struct http_api_call *call);
/* Detaches a finished call, and releases its reservation. */
void http_api_callers_leave(struct http_api_call *call);
/* Reserves more memory until the call ends. Returns false if a limit would be exceeded. */
bool http_api_callers_reserve(struct http_api_call *call, size_t bytes);
/* Records the call's nonce as used. Returns FINE, BAD_NONCE for a replay, RATE or NO_MEMORY. */
enum platform_fault http_api_callers_use_nonce(struct http_api_call *call);
/* Returns true if the call's envelope has been used for a write of its app before. */
bool http_api_callers_know_envelope(const struct http_api_call *call);
/* Records the envelope as used. Returns FINE, DECRYPT for a replay, or NO_MEMORY. */
enum platform_fault http_api_callers_use_envelope(const struct http_api_call *call);
/* Forgets idle callers. */
void http_api_callers_tick(struct http_api *api);
/* Fails all calls with a transient error. */
void http_api_callers_refuse(struct http_api *api);
/* Drops all calls without a response, and forgets all callers. */
void http_api_callers_stop(struct http_api *api);

/* ---- Steps of large calls (steps.c) ---- */

void http_api_steps_init(struct http_api *api);
/* Runs step at once if bytes is small. Otherwise queues it for a later loop iteration. */
void http_api_steps_run(struct http_api_call *call, size_t bytes,
                        void (*step)(struct http_api_call *call));
/* Removes the call from that queue, if it is there. */
void http_api_steps_leave(struct http_api_call *call);

/* ---- An authenticated call, from request to response (call.c) ---- */

/* Receives KmsService's response. answer is NULL if a list's preliminary Get found no value. */
typedef void (*http_api_take_fn)(struct http_api_call *call, const ProtobufCMessage *answer);

struct http_api_call {
    struct http_api_call *prev; /* In its caller's list. */
    struct http_api_call *next;
    struct http_api *api;
    struct http_api_caller *caller;
    struct http_exchange *x; /* NULL: the client has disconnected. */
    enum platform_call_kind kind;
    uint64_t until_ms; /* The monotonic deadline. */
    uint64_t began_us;
    uint32_t auth_budget_slot; /* Of the client's address. */
    uint32_t auth_charged_us;  /* Time charged before the caller was authenticated. */
    uint64_t nonce_id;
    uint64_t envelope_id;
    struct span signature;             /* The request's signature, borrowed from the exchange. */
    struct http_api_body body;         /* Borrowed from the exchange. */
    struct odyn_ciphertext ciphertext; /* Borrowed from the exchange. */
    struct dispatch_caller who;        /* As the registry had it when the call began. */
    size_t held_bytes;
    struct arena arena;
    struct platform_fields fields;
    struct http_api_call *step_prev; /* In the queue of steps; NULL: not queued. */
    struct http_api_call *step_next;
    void (*step)(struct http_api_call *call);
    struct span plain; /* The plaintext of the request, later of the response. In the arena. */
    struct odyn_job *decrypting;
    struct odyn_job *encrypting;
    struct odyn_job *signing;
    struct span envelope;                       /* Of the response, in the arena. */
    char said[HTTP_API_PROOF_ANSWER_BYTES];     /* The text that the node signs. */
    char proof[HTTP_API_PROOF_SIGNATURE_BYTES]; /* Its signature. */

    /* Used by work.c and list.c. */
    bool is_working; /* KmsService refers to the request, so the call must not be freed. */
    http_api_take_fn take;
    union platform_request request;
    struct http_api_list *list;
};

/* Continues a call whose caller the registry permits. */
void http_api_call_admit(struct http_api_call *call);
/* Responds with an error, and ends the call. For detail see platform_fault_body. */
void http_api_call_fail(struct http_api_call *call, enum platform_fault fault, const char *detail);
/* Cancels the call's jobs, and ends it without a response. */
void http_api_call_drop(struct http_api_call *call);
/* Encrypts, signs and sends the response. plain must be in the call's arena. */
void http_api_call_answer(struct http_api_call *call, struct span plain);
/* Returns the time until the deadline; at least 1. */
uint32_t http_api_call_left_ms(const struct http_api_call *call);

/* ---- Calling KmsService (work.c, list.c) ---- */

/* Executes call->fields. It finishes with http_api_call_answer or http_api_call_fail, possibly
 * before it returns. */
void http_api_work(struct http_api_call *call);
/* Calls one method of KmsService. request must live in the call. take receives the response; an
 * error fails the call. */
void http_api_work_ask(struct http_api_call *call, const char *method,
                       const ProtobufCMessage *request, http_api_take_fn take);
void http_api_work_answer(struct http_api_call *call, const struct http_api_result *result);
void http_api_list(struct http_api_call *call);
/* Removes the call from the queue for list pages, if it is there. */
void http_api_list_leave(struct http_api_call *call);

/* ---- The module's state ---- */

struct http_api {
    struct http_api_cfg cfg;
    struct secret nonce_key;
    bool is_stopped;
    uv_timer_t timer;
    uv_timer_t lists;              /* Fires at once while `listing` is not empty. */
    struct http_api_call *listing; /* Calls that wait for the next page of their list. */

    uv_idle_t idle;              /* Active while `steps` is not empty. */
    struct http_api_call *steps; /* Calls that wait for their next step. */

    /* The node's wallet and key. Odyn is asked until both are known. */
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
    struct http_api_auth_budget auth_budget;
    size_t held_bytes;  /* Reserved by all calls. */
    size_t nonce_bytes; /* In the tables of used nonces. */
    size_t envelope_bytes;
};

/* Responds to GET /nodes. */
void http_api_nodes(struct http_api *api, struct http_exchange *x);
