/* SPDX-License-Identifier: Apache-2.0 */
/* An authenticated call from admission to response: consumes its nonce, has Odyn decrypt the
 * request, runs it, and has Odyn encrypt and sign the response. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/secret.h"
#include "http_api/internal.h"

#define JSON_TYPE "application/json"
#define PROOF_FIELD "x-kms-response-signature: "
#define PROOF_FIELD_BYTES (sizeof(PROOF_FIELD) + HTTP_API_PROOF_SIGNATURE_BYTES + 2)

/* ---- Ending a call ---- */

static void end_call(struct http_api_call *call) {
    http_api_callers_leave(call);
    arena_close(&call->arena);
    secret_wipe(call, sizeof(*call));
    free(call);
}

void http_api_call_drop(struct http_api_call *call) {
    http_api_steps_leave(call);
    odyn_job_cancel(&call->decrypting);
    odyn_job_cancel(&call->encrypting);
    odyn_job_cancel(&call->signing);
    if (call->x != NULL) {
        http_exchange_on_end(call->x, NULL, NULL);
        call->x = NULL;
    }
    if (!call->is_working) {
        http_api_list_leave(call);
        end_call(call);
    }
}

void http_api_call_fail(struct http_api_call *call, enum platform_fault fault, const char *detail) {
    struct http_exchange *x = call->x;
    http_api_call_drop(call);
    if (x != NULL) {
        platform_fault_answer(x, fault, detail);
    }
}

uint32_t http_api_call_left_ms(const struct http_api_call *call) {
    uint64_t now_ms = uv_now(call->api->cfg.loop);
    return call->until_ms > now_ms ? (uint32_t)(call->until_ms - now_ms) : 1;
}

/* ---- Odyn ---- */

static struct odyn_job_cfg job_of(struct http_api_call *call,
                                  void (*done_cb)(void *ctx, const struct odyn_done *done)) {
    return (struct odyn_job_cfg){ .app_id = call->who.app_id,
                                  .timeout_ms = http_api_call_left_ms(call),
                                  .done_cb = done_cb,
                                  .ctx = call };
}

/* Fails the call after an Odyn error. refused is the fault to report if Odyn rejected the input. */
static void fail_at_odyn(struct http_api_call *call, struct rc rc, const struct status *why,
                         enum platform_fault refused) {
    enum platform_fault fault = rc.err == E_INVALID ? refused
                                : rc.err == E_QUOTA ? PLATFORM_FAULT_BUSY
                                : rc.err == E_NOMEM ? PLATFORM_FAULT_NO_MEMORY
                                                    : PLATFORM_FAULT_ENCLAVE;
    /* Event nova.odyn: A call to Odyn for the HTTP API failed. */
    LOG_LIMITED(INFO, "nova.odyn", "app=%" PRIu64 " err=%s reason=\"%s\"", call->who.app_id,
                err_name(rc.err), why == NULL ? "" : why->text);
    http_api_call_fail(call, fault, NULL);
}

/* ---- The response ---- */

static void answer_if_done(struct http_api_call *call) {
    if (call->encrypting != NULL || call->signing != NULL) {
        return;
    }
    char field[PROOF_FIELD_BYTES];
    (void)snprintf(field, sizeof(field), PROOF_FIELD "%s\r\n", call->proof);
    const struct http_answer answer = {
        .code = 200,
        .content_type = JSON_TYPE,
        .body = call->envelope,
        .fields = field,
    };
    http_exchange_answer(call->x, &answer);
    call->x = NULL;
    http_api_call_drop(call);
}

static void encrypted_cb(void *ctx, const struct odyn_done *done) {
    struct http_api_call *call = ctx;
    call->encrypting = NULL;
    struct rc rc = done->rc;
    if (rc.err == E_OK) {
        rc = http_api_callers_reserve(call, done->ciphertext.hex.len)
                 ? http_api_envelope_write(&done->ciphertext, &call->api->key, &call->arena,
                                           &call->envelope)
                 : ERR(NOMEM);
    }
    if (rc.err != E_OK) {
        fail_at_odyn(call, rc, done->why, PLATFORM_FAULT_FAILED);
        return;
    }
    answer_if_done(call);
}

/* The client rejects a response without a signature. */
static void signed_cb(void *ctx, const struct odyn_done *done) {
    struct http_api_call *call = ctx;
    call->signing = NULL;
    if (done->rc.err != E_OK) {
        fail_at_odyn(call, done->rc, done->why, PLATFORM_FAULT_FAILED);
        return;
    }
    (void)http_api_proof_signature_text(&done->signature, call->proof);
    answer_if_done(call);
}

static void encrypt_and_sign(struct http_api_call *call) {
    struct odyn_pool *pool = call->api->cfg.pool;
    struct odyn_job_cfg encrypting = job_of(call, encrypted_cb);
    struct odyn_job_cfg signing = job_of(call, signed_cb);
    struct span receiver = { call->who.tee_pubkey, call->who.tee_pubkey_len };
    struct span said = http_api_proof_answer_text(call->signature, &call->api->wallet, call->said);
    struct rc rc = odyn_pool_encrypt(pool, &encrypting, call->plain, receiver, &call->encrypting);
    if (rc.err == E_OK) {
        rc = odyn_pool_sign(pool, &signing, said, &call->signing);
    }
    if (rc.err != E_OK) {
        fail_at_odyn(call, rc, NULL, PLATFORM_FAULT_FAILED);
    }
}

void http_api_call_answer(struct http_api_call *call, struct span plain) {
    if (plain.len > ODYN_POOL_TEXT_BYTES_MAX) {
        http_api_call_fail(call, PLATFORM_FAULT_TOO_LARGE, NULL);
        return;
    }
    call->plain = plain;
    http_api_steps_run(call, plain.len, encrypt_and_sign);
}

/* ---- The request ---- */

static enum platform_fault take_fields(struct http_api_call *call) {
    enum platform_fault fault =
        platform_fields_read(call->kind, call->plain, &call->arena, &call->fields);
    if (fault != PLATFORM_FINE || call->kind == PLATFORM_DERIVE) {
        return fault;
    }
    return http_api_callers_use_envelope(call);
}

static void work(struct http_api_call *call) {
    enum platform_fault fault = take_fields(call);
    if (fault != PLATFORM_FINE) {
        http_api_call_fail(call, fault, NULL);
        return;
    }
    http_api_work(call);
}

/* Copies the plaintext, which is valid only during the job's callback. */
static enum platform_fault keep_plain(struct http_api_call *call, const struct odyn_plain *plain) {
    if (!http_api_callers_reserve(call, 2 * plain->len)) { /* The fields are copies too. */
        return PLATFORM_FAULT_BUSY;
    }
    uint8_t *copy = arena_take(&call->arena, plain->len);
    if (copy == NULL ||
        span_copy((struct span){ plain->ptr, plain->len }, copy, plain->len).err != E_OK) {
        return PLATFORM_FAULT_NO_MEMORY;
    }
    call->plain = (struct span){ copy, plain->len };
    return PLATFORM_FINE;
}

static void decrypted_cb(void *ctx, const struct odyn_done *done) {
    struct http_api_call *call = ctx;
    call->decrypting = NULL;
    if (done->rc.err != E_OK) {
        fail_at_odyn(call, done->rc, done->why, PLATFORM_FAULT_DECRYPT);
        return;
    }
    enum platform_fault fault = keep_plain(call, &done->plain);
    if (fault != PLATFORM_FINE) {
        http_api_call_fail(call, fault, NULL);
        return;
    }
    http_api_steps_run(call, call->plain.len, work);
}

static uint64_t envelope_id(const struct http_api_call *call) {
    uint8_t text[AUTH_TEE_PUBKEY_BYTES_MAX + ENVELOPE_NONCE_BYTES];
    size_t len = call->who.tee_pubkey_len;
    memcpy(text, call->who.tee_pubkey, len);
    memcpy(text + len, call->ciphertext.nonce, ENVELOPE_NONCE_BYTES);
    return siphash(&call->api->hash_key, (struct span){ text, len + ENVELOPE_NONCE_BYTES });
}

static bool has_body(const struct http_api_call *call) {
    return call->kind == PLATFORM_DERIVE || call->kind == PLATFORM_PUT ||
           call->kind == PLATFORM_DELETE;
}

static enum platform_fault check_envelope(struct http_api_call *call) {
    const struct span registered = { call->who.tee_pubkey, call->who.tee_pubkey_len };
    if (!has_body(call)) { /* The response is still encrypted to the registered key. */
        return registered.len == 0 ? PLATFORM_FAULT_SENDER : PLATFORM_FINE;
    }
    enum platform_fault fault = http_api_envelope_open(&call->body, registered, &call->ciphertext);
    if (fault != PLATFORM_FINE) {
        return fault;
    }
    call->envelope_id = envelope_id(call);
    return http_api_callers_know_envelope(call) ? PLATFORM_FAULT_DECRYPT : PLATFORM_FINE;
}

static void open_envelope(struct http_api_call *call) {
    const struct odyn_job_cfg job = job_of(call, decrypted_cb);
    const struct span sender = { call->who.tee_pubkey, call->who.tee_pubkey_len };
    struct rc rc =
        odyn_pool_decrypt(call->api->cfg.pool, &job, &call->ciphertext, sender, &call->decrypting);
    if (rc.err != E_OK) {
        fail_at_odyn(call, rc, NULL, PLATFORM_FAULT_DECRYPT);
    }
}

void http_api_call_admit(struct http_api_call *call) {
    http_api_auth_budget_refund(&call->api->auth_budget, call->auth_budget_slot,
                                call->auth_charged_us, uv_now(call->api->cfg.loop));
    call->who = *(const struct dispatch_caller *)rpc_caller_context(call->caller->net);
    enum platform_fault fault = http_api_callers_use_nonce(call);
    if (fault == PLATFORM_FINE) {
        fault = check_envelope(call);
    }
    if (fault != PLATFORM_FINE) {
        http_api_call_fail(call, fault, NULL);
        return;
    }
    if (!has_body(call)) {
        http_api_work(call);
        return;
    }
    http_api_steps_run(call, call->ciphertext.hex.len, open_envelope);
}
