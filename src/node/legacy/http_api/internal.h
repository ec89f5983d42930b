/* SPDX-License-Identifier: Apache-2.0 */
/* What the files of the room share; not for other rooms. */
#pragma once

#include <novakms/v1/kms.pb-c.h>

#include "base/auth_table.h"
#include "http_api/doubts.h"
#include "http_api/envelope.h"
#include "http_api/fields.h"
#include "http_api/nova.h"
#include "http_api/proof.h"
#include "http_api/request.h"
#include "http_api/seen.h"
#include "service/kms_methods.h"

/* ---- Who calls, and what must not come twice (callers.c) ---- */

/* A wallet that has signed a request lately. */
struct nova_caller {
    struct auth_node node; /* First. In nova's list; the one used last is at its end. */
    struct nova *nova;
    struct rpc_caller *net; /* NULL: to be judged anew. */
    bool is_admitted;
    struct nova_call *calls;
    uint32_t call_count;
    size_t held_bytes; /* By its calls. */
    struct nova_seen nonces;
    uint64_t turned_at_ms;
    uint64_t used_at_ms;
};

/* An app, by its id, that has written lately. */
struct nova_app {
    struct auth_node node; /* First. In nova's list; the one that wrote last is at its end. */
    struct nova_seen envelopes;
};

RC nova_callers_init(struct nova *nova);
void nova_callers_close(struct nova *nova);
/* Adds call to its wallet's. nova_call_admit goes on with it, now or later; or it ends with a
 * fault. */
void nova_callers_join(struct nova *nova, const struct wallet *wallet, struct nova_call *call);
/* The call is over. */
void nova_callers_leave(struct nova_call *call);
/* Whether there is memory for so much more, which the call holds from then on. */
bool nova_callers_reserve(struct nova_call *call, size_t bytes);
/* Notes the call's nonce as used. FINE; BAD_NONCE when it was before; RATE, NO_MEMORY. */
enum nova_fault nova_callers_use_nonce(struct nova_call *call);
/* Whether the call's envelope has asked its app for a write before. */
bool nova_callers_know_envelope(const struct nova_call *call);
/* Notes it. FINE; SEALED when it was noted before; NO_MEMORY. */
enum nova_fault nova_callers_use_envelope(const struct nova_call *call);
/* Forgets what is over. */
void nova_callers_tick(struct nova *nova);
/* Ends all calls with an error that passes. */
void nova_callers_refuse(struct nova *nova);
/* Ends everything, without answers. */
void nova_callers_stop(struct nova *nova);

/* ---- Steps of large calls (steps.c) ---- */

void nova_steps_init(struct nova *nova);
/* Goes on with step: at once, or for so many bytes when it is the call's turn. */
void nova_steps_run(struct nova_call *call, size_t bytes, void (*step)(struct nova_call *call));
/* It does not wait for its turn any more. */
void nova_steps_leave(struct nova_call *call);

/* ---- A signed call, from its request to its answer (call.c) ---- */

/* Takes what KmsService gave; answer is NULL when a list was asked for a key that is not there. */
typedef void (*nova_take_fn)(struct nova_call *call, const ProtobufCMessage *answer);

struct nova_call {
    struct nova_call *prev; /* Of its caller's. */
    struct nova_call *next;
    struct nova *nova;
    struct nova_caller *caller;
    struct http_exchange *x; /* NULL: the client is gone. */
    enum nova_call_kind kind;
    uint64_t until_ms; /* Monotonic: it is answered by then. */
    uint64_t began_us;
    uint32_t doubt_slot; /* Of the address that it came from. */
    uint32_t doubt_us;   /* What was spent on it before its caller was known. */
    uint64_t nonce_id;
    uint64_t envelope_id;
    struct span signature;         /* The request's, as it came. Lent from the exchange, */
    struct nova_body body;         /* as this is. */
    struct odyn_ciphertext sealed; /* And this. */
    struct service_caller who;     /* As the registry had it when the call began. */
    size_t held_bytes;
    struct arena arena;
    struct nova_fields fields;
    struct nova_call *step_prev; /* Of those that wait for their turn; NULL: it does not. */
    struct nova_call *step_next;
    void (*step)(struct nova_call *call);
    struct span plain; /* What was opened, or is to be sealed; in the arena. */
    struct odyn_job *opening;
    struct odyn_job *sealing;
    struct odyn_job *signing;
    struct span envelope;                   /* Of the answer, in the arena. */
    char said[NOVA_PROOF_ANSWER_BYTES];     /* What the node signs about it, */
    char proof[NOVA_PROOF_SIGNATURE_BYTES]; /* and the signature. */

    /* Of work.c and list.c. */
    bool is_working; /* KmsService has its request, and the memory must stay. */
    nova_take_fn take;
    union nova_request request;
    struct nova_list *list;
};

/* The registry permits its caller. */
void nova_call_admit(struct nova_call *call);
/* Ends it with an error. detail: see nova_fault_body. */
void nova_call_fail(struct nova_call *call, enum nova_fault fault, const char *detail);
/* Ends it without an answer: everything stops. */
void nova_call_drop(struct nova_call *call);
/* What KmsService gave is sealed, signed and sent. plain is in the call's arena. */
void nova_call_answer(struct nova_call *call, struct span plain);
/* How long it may still take; at least 1. */
uint32_t nova_call_left_ms(const struct nova_call *call);

/* ---- The call of KmsService (work.c, list.c) ---- */

/* Asks for what call->fields say. It ends in nova_call_answer or nova_call_fail, maybe at once. */
void nova_work(struct nova_call *call);
/* Makes one call of that method; request is in the nova_call. take gets what it gives, unless that is
 * an error. */
void nova_work_ask(struct nova_call *call, const char *method, const ProtobufCMessage *request,
                   nova_take_fn take);
void nova_work_answer(struct nova_call *call, const struct nova_result *result);
void nova_list(struct nova_call *call);
/* It does not wait for a page any more. */
void nova_list_leave(struct nova_call *call);

/* ---- The room ---- */

struct nova {
    struct nova_cfg cfg;
    struct secret nonce_key;
    bool is_stopped;
    uv_timer_t timer;
    uv_timer_t lists;          /* Runs at once while calls wait for a page of their list: */
    struct nova_call *listing; /* these. */

    uv_idle_t idle;          /* Runs while calls wait for their turn: */
    struct nova_call *steps; /* these. */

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
    struct nova_doubts doubts;
    size_t held_bytes;  /* By calls. */
    size_t nonce_bytes; /* By large tables of used nonces. */
    size_t envelope_bytes;
};

/* Answers what is no call, or none any more. */
void nova_answer_fault(struct http_exchange *x, enum nova_fault fault, const char *detail);
/* GET /nodes */
void nova_nodes(struct nova *nova, struct http_exchange *x);
