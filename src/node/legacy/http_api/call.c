/* SPDX-License-Identifier: Apache-2.0 */
/* A signed call: nonce, envelope, the work, and the sealed and signed answer. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/secret.h"
#include "http_api/internal.h"

#define JSON_TYPE "application/json"
#define PROOF_FIELD "x-kms-response-signature: "
#define PROOF_FIELD_BYTES (sizeof(PROOF_FIELD) + NOVA_PROOF_SIGNATURE_BYTES + 2)

/* ---- The end ---- */

static void end_call(struct nova_call *call) {
    nova_callers_leave(call);
    arena_close(&call->arena);
    secret_wipe(call, sizeof(*call));
    free(call);
}

void nova_call_drop(struct nova_call *call) {
    nova_steps_leave(call);
    odyn_job_cancel(&call->opening);
    odyn_job_cancel(&call->sealing);
    odyn_job_cancel(&call->signing);
    if (call->x != NULL) {
        http_exchange_on_end(call->x, NULL, NULL);
        call->x = NULL;
    }
    if (!call->is_working) {
        nova_list_leave(call);
        end_call(call);
    }
}

void nova_call_fail(struct nova_call *call, enum nova_fault fault, const char *detail) {
    struct http_exchange *x = call->x;
    nova_call_drop(call);
    if (x != NULL) {
        nova_answer_fault(x, fault, detail);
    }
}

uint32_t nova_call_left_ms(const struct nova_call *call) {
    uint64_t now_ms = uv_now(call->nova->cfg.loop);
    return call->until_ms > now_ms ? (uint32_t)(call->until_ms - now_ms) : 1;
}

/* ---- Odyn ---- */

static struct odyn_job_cfg job_of(struct nova_call *call,
                                  void (*done_cb)(void *ctx, const struct odyn_done *done)) {
    return (struct odyn_job_cfg){ .app_id = call->who.app_id,
                                  .timeout_ms = nova_call_left_ms(call),
                                  .done_cb = done_cb,
                                  .ctx = call };
}

/* refused: what it means that Odyn does not take what it was given. */
static void fail_at_odyn(struct nova_call *call, struct rc rc, const struct status *why,
                         enum nova_fault refused) {
    enum nova_fault fault = rc.err == E_INVALID ? refused
                            : rc.err == E_QUOTA ? NOVA_FAULT_BUSY
                            : rc.err == E_NOMEM ? NOVA_FAULT_NO_MEMORY
                                                : NOVA_FAULT_ENCLAVE;
    LOG_LIMITED(INFO, "nova.odyn", "app=%" PRIu64 " err=%s reason=\"%s\"", call->who.app_id,
                err_name(rc.err), why == NULL ? "" : why->text);
    nova_call_fail(call, fault, NULL);
}

/* ---- The answer ---- */

static void answer_if_done(struct nova_call *call) {
    if (call->sealing != NULL || call->signing != NULL) {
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
    nova_call_drop(call);
}

static void sealed_cb(void *ctx, const struct odyn_done *done) {
    struct nova_call *call = ctx;
    call->sealing = NULL;
    struct rc rc = done->rc;
    if (rc.err == E_OK) {
        rc = nova_callers_reserve(call, done->ciphertext.hex.len)
                 ? nova_envelope_write(&done->ciphertext, &call->nova->key, &call->arena,
                                       &call->envelope)
                 : ERR(NOMEM);
    }
    if (rc.err != E_OK) {
        fail_at_odyn(call, rc, done->why, NOVA_FAULT_FAILED);
        return;
    }
    answer_if_done(call);
}

/* Without a proof the client takes the answer for none. */
static void signed_cb(void *ctx, const struct odyn_done *done) {
    struct nova_call *call = ctx;
    call->signing = NULL;
    if (done->rc.err != E_OK) {
        fail_at_odyn(call, done->rc, done->why, NOVA_FAULT_FAILED);
        return;
    }
    (void)nova_proof_signature_text(&done->signature, call->proof);
    answer_if_done(call);
}

static void seal(struct nova_call *call) {
    struct odyn_pool *line = call->nova->cfg.line;
    struct odyn_job_cfg sealing = job_of(call, sealed_cb);
    struct odyn_job_cfg signing = job_of(call, signed_cb);
    struct span receiver = { call->who.tee_pubkey, call->who.tee_pubkey_len };
    struct span said = nova_proof_answer_text(call->signature, &call->nova->wallet, call->said);
    struct rc rc = odyn_pool_encrypt(line, &sealing, call->plain, receiver, &call->sealing);
    if (rc.err == E_OK) {
        rc = odyn_pool_sign(line, &signing, said, &call->signing);
    }
    if (rc.err != E_OK) {
        fail_at_odyn(call, rc, NULL, NOVA_FAULT_FAILED);
    }
}

void nova_call_answer(struct nova_call *call, struct span plain) {
    if (plain.len > ODYN_POOL_TEXT_BYTES_MAX) {
        nova_call_fail(call, NOVA_FAULT_TOO_LARGE, NULL);
        return;
    }
    call->plain = plain;
    nova_steps_run(call, plain.len, seal);
}

/* ---- The begin ---- */

static enum nova_fault take_fields(struct nova_call *call) {
    enum nova_fault fault = nova_fields_read(call->kind, call->plain, &call->arena, &call->fields);
    if (fault != NOVA_FINE || call->kind == NOVA_DERIVE) {
        return fault;
    }
    return nova_callers_use_envelope(call);
}

static void work(struct nova_call *call) {
    enum nova_fault fault = take_fields(call);
    if (fault != NOVA_FINE) {
        nova_call_fail(call, fault, NULL);
        return;
    }
    nova_work(call);
}

/* It is lent only until the job's callback returns. */
static enum nova_fault keep_plain(struct nova_call *call, const struct odyn_plain *plain) {
    if (!nova_callers_reserve(call, 2 * plain->len)) { /* The fields are copies too. */
        return NOVA_FAULT_BUSY;
    }
    uint8_t *copy = arena_take(&call->arena, plain->len);
    if (copy == NULL ||
        span_copy((struct span){ plain->ptr, plain->len }, copy, plain->len).err != E_OK) {
        return NOVA_FAULT_NO_MEMORY;
    }
    call->plain = (struct span){ copy, plain->len };
    return NOVA_FINE;
}

static void opened_cb(void *ctx, const struct odyn_done *done) {
    struct nova_call *call = ctx;
    call->opening = NULL;
    if (done->rc.err != E_OK) {
        fail_at_odyn(call, done->rc, done->why, NOVA_FAULT_SEALED);
        return;
    }
    enum nova_fault fault = keep_plain(call, &done->plain);
    if (fault != NOVA_FINE) {
        nova_call_fail(call, fault, NULL);
        return;
    }
    nova_steps_run(call, call->plain.len, work);
}

static uint64_t envelope_id(const struct nova_call *call) {
    uint8_t text[AUTH_TEE_PUBKEY_BYTES_MAX + ENVELOPE_NONCE_BYTES];
    size_t len = call->who.tee_pubkey_len;
    memcpy(text, call->who.tee_pubkey, len);
    memcpy(text + len, call->sealed.nonce, ENVELOPE_NONCE_BYTES);
    return siphash(&call->nova->hash_key, (struct span){ text, len + ENVELOPE_NONCE_BYTES });
}

static bool has_body(const struct nova_call *call) {
    return call->kind == NOVA_DERIVE || call->kind == NOVA_PUT || call->kind == NOVA_DELETE;
}

static enum nova_fault check_envelope(struct nova_call *call) {
    const struct span registered = { call->who.tee_pubkey, call->who.tee_pubkey_len };
    if (!has_body(call)) { /* But its answer needs the key. */
        return registered.len == 0 ? NOVA_FAULT_SENDER : NOVA_FINE;
    }
    enum nova_fault fault = nova_envelope_open(&call->body, registered, &call->sealed);
    if (fault != NOVA_FINE) {
        return fault;
    }
    call->envelope_id = envelope_id(call);
    return nova_callers_know_envelope(call) ? NOVA_FAULT_SEALED : NOVA_FINE;
}

static void open_envelope(struct nova_call *call) {
    const struct odyn_job_cfg job = job_of(call, opened_cb);
    const struct span sender = { call->who.tee_pubkey, call->who.tee_pubkey_len };
    struct rc rc =
        odyn_pool_decrypt(call->nova->cfg.line, &job, &call->sealed, sender, &call->opening);
    if (rc.err != E_OK) {
        fail_at_odyn(call, rc, NULL, NOVA_FAULT_SEALED);
    }
}

void nova_call_admit(struct nova_call *call) {
    nova_doubts_take_back(&call->nova->doubts, call->doubt_slot, call->doubt_us,
                          uv_now(call->nova->cfg.loop));
    call->who = *(const struct service_caller *)rpc_caller_context(call->caller->net);
    enum nova_fault fault = nova_callers_use_nonce(call);
    if (fault == NOVA_FINE) {
        fault = check_envelope(call);
    }
    if (fault != NOVA_FINE) {
        nova_call_fail(call, fault, NULL);
        return;
    }
    if (!has_body(call)) {
        nova_work(call);
        return;
    }
    nova_steps_run(call, call->sealed.hex.len, open_envelope);
}
