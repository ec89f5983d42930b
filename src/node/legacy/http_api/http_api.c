/* SPDX-License-Identifier: Apache-2.0 */
/* The paths, and what is checked before it is known who calls. */
#include "http_api/nova.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/clock.h"
#include "base/log.h"
#include "crypto/random.h"
#include "http_api/form.h"
#include "http_api/internal.h"

#define JSON_TYPE "application/json"
#define TEXT_TYPE "text/plain; charset=utf-8"
#define DATA_PATH "/kms/data/"
#define TICK_MS 1000u
#define ASK_TIMEOUT_MS 5000u
/* Clients wait for 10 s, and must hear from us before that what to do. */
#define CALL_TIMEOUT_MS 8000u
/* A call's memory, its envelope and its answer's. */
#define ARENA_BYTES_MAX ((size_t)32 * 1024 * 1024)

/* ---- Answers ---- */

void nova_answer_fault(struct http_exchange *x, enum nova_fault fault, const char *detail) {
    char body[NOVA_FAULT_BODY_BYTES];
    const struct http_answer answer = {
        .code = nova_fault_text(fault)->status,
        .content_type = JSON_TYPE,
        .body = nova_fault_body(fault, detail, body),
    };
    http_exchange_answer(x, &answer);
}

/* What is wrong before anybody looks at who asks is said in plain text. */
static void answer_text(struct http_exchange *x, unsigned code, const char *text) {
    const struct http_answer answer = {
        .code = code,
        .content_type = text[0] == '\0' ? NULL : TEXT_TYPE,
        .body = span_str(text),
    };
    http_exchange_answer(x, &answer);
}

/* ---- GET /nonce ---- */

static void handle_nonce(void *ctx, struct http_exchange *x) {
    struct nova *nova = ctx;
    uint8_t random[NOVA_NONCE_RANDOM_BYTES];
    char nonce[NOVA_NONCE_TEXT_BYTES];
    char body[NOVA_NONCE_TEXT_BYTES + 16];
    const struct nova_nonce_cfg cfg = { &nova->nonce_key, uv_now(nova->cfg.loop) };
    if (nova->cfg.is_off) {
        nova_answer_fault(x, NOVA_FAULT_TURNED_OFF, NULL);
        return;
    }
    if (random_bytes(random, sizeof(random)).err != E_OK ||
        nova_nonce_make(&cfg, random, nonce).err != E_OK) {
        nova_answer_fault(x, NOVA_FAULT_FAILED, NULL);
        return;
    }
    (void)snprintf(body, sizeof(body), "{\"nonce\":\"%s\"}", nonce);
    const struct http_answer answer = {
        .code = 200,
        .content_type = JSON_TYPE,
        .body = span_str(body),
    };
    http_exchange_answer(x, &answer);
}

/* ---- Signed calls ---- */

/* application/json, or a type that ends in +json, with or without parameters. */
static bool is_json_type(const struct http_exchange *x) {
    static const char prefix[] = "application/";
    struct span type = SPAN_EMPTY;
    if (http_exchange_field(x, "content-type", &type).err != E_OK) {
        return false;
    }
    const uint8_t *end = memchr(type.ptr, ';', type.len);
    size_t len = end == NULL ? type.len : (size_t)(end - type.ptr);
    while (len > 0 && (type.ptr[len - 1] == ' ' || type.ptr[len - 1] == '\t')) {
        len--;
    }
    const char *text = (const char *)type.ptr;
    size_t prefix_len = strlen(prefix);
    if (len < prefix_len + 4 || strncasecmp(text, prefix, prefix_len) != 0 ||
        strncasecmp(text + len - 4, "json", 4) != 0) {
        return false;
    }
    return len == prefix_len + 4 || text[len - 5] == '+';
}

/* False: it was answered. */
static bool take_body(struct nova_call *call) {
    size_t at = 0;
    char text[128];
    if (!is_json_type(call->x)) {
        answer_text(call->x, 415, "Expected request with `Content-Type: application/json`");
        return false;
    }
    if (nova_body_read(http_exchange_request(call->x)->body, &call->body, &at).err != E_OK) {
        (void)snprintf(text, sizeof(text),
                       "Failed to parse the request body as JSON: not JSON at byte %zu", at);
        answer_text(call->x, 400, text);
        return false;
    }
    return true;
}

/* The key of /kms/data/KEY or /kms/data?key=KEY. False: it was answered. */
static bool take_key(struct nova_call *call) {
    const struct http_request *request = http_exchange_request(call->x);
    struct span raw = { request->path.ptr + strlen(DATA_PATH),
                        request->path.len - strlen(DATA_PATH) };
    bool is_in_path = span_has_prefix(request->path, SPAN_LIT(DATA_PATH));
    if (is_in_path && raw.len == 0) {
        answer_text(call->x, 404, "");
        return false;
    }
    if (!is_in_path && !nova_form_field(request->query, "key", &raw)) {
        call->kind = NOVA_LIST;
        return true;
    }
    uint8_t *key = arena_take(&call->arena, raw.len);
    uint8_t *repaired = arena_take(&call->arena, NOVA_FORM_REPAIRED_BYTES(raw.len));
    if (key == NULL || repaired == NULL) {
        nova_answer_fault(call->x, NOVA_FAULT_NO_MEMORY, NULL);
        return false;
    }
    struct span plain = { key, nova_form_decode(raw, key) };
    if (is_in_path && !span_is_utf8(plain)) {
        answer_text(call->x, 400, "Invalid URL: Invalid UTF-8 in `key`");
        return false;
    }
    call->fields.key = (struct span){ repaired, nova_form_repair(plain, repaired) };
    return true;
}

/* False: it was answered. */
static bool is_ready(const struct nova *nova, struct http_exchange *x) {
    if (!nova->is_stopped && service_readiness_admits(nova->cfg.readiness) && nova->has_key) {
        return true;
    }
    struct status why;
    if (service_readiness_reason(nova->cfg.readiness, &why)) {
        status_set(&why, STATUS_UNAVAILABLE, "it waits for its enclave's keys");
    }
    status_lead(&why, "%s: ", nova_fault_text(NOVA_FAULT_NOT_READY)->text);
    nova_answer_fault(x, NOVA_FAULT_NOT_READY, why.text);
    return false;
}

static struct span field_of(const struct http_exchange *x, const char *name) {
    struct span value = SPAN_EMPTY;
    return http_exchange_field(x, name, &value).err == E_OK ? value : SPAN_EMPTY;
}

/* FINE: wallet has signed it. */
static enum nova_fault check_proof(struct nova_call *call, struct wallet *wallet) {
    const struct nova *nova = call->nova;
    uint64_t now_ms = uv_now(nova->cfg.loop);
    const struct nova_proof proof = {
        .signature = field_of(call->x, "x-app-signature"),
        .nonce = field_of(call->x, "x-app-nonce"),
        .timestamp = field_of(call->x, "x-app-timestamp"),
        .wallet = field_of(call->x, "x-app-wallet"),
    };
    const struct nova_proof_cfg cfg = {
        .nonce = { &nova->nonce_key, now_ms },
        .node = &nova->wallet,
        .now_unix_s = service_clock_unix_ms(nova->cfg.shared->clock, now_ms) / 1000,
    };
    call->signature = proof.signature;
    return nova_proof_check(&cfg, &proof, wallet, &call->nonce_id);
}

static void gone_cb(void *ctx) {
    struct nova_call *call = ctx;
    call->x = NULL;
    nova_call_drop(call);
}

/* Until it is known who calls. */
static void doubt(struct nova_call *call) {
    struct nova *nova = call->nova;
    call->doubt_us = (uint32_t)(clock_mono_us() - call->began_us);
    nova_doubts_add(&nova->doubts, call->doubt_slot, call->doubt_us, uv_now(nova->cfg.loop));
}

/* In the order of the nodes before. */
static void begin_call(struct nova_call *call) {
    struct wallet wallet = { 0 };
    struct http_exchange *x = call->x;
    call->began_us = clock_mono_us();
    bool is_taken = call->kind == NOVA_GET ? take_key(call) : take_body(call);
    if (!is_taken) {
        doubt(call);
    }
    if (!is_taken || !is_ready(call->nova, x)) {
        call->x = NULL;
        nova_call_drop(call);
        return;
    }
    enum nova_fault fault = check_proof(call, &wallet);
    doubt(call);
    if (fault != NOVA_FINE) {
        nova_call_fail(call, fault, NULL);
        return;
    }
    nova_callers_join(call->nova, &wallet, call);
}

static void handle_call(struct nova *nova, struct http_exchange *x, enum nova_call_kind kind) {
    if (nova->cfg.is_off) {
        nova_answer_fault(x, NOVA_FAULT_TURNED_OFF, NULL);
        return;
    }
    struct nova_call *call = calloc(1, sizeof(*call));
    if (call == NULL) {
        nova_answer_fault(x, NOVA_FAULT_NO_MEMORY, NULL);
        return;
    }
    call->nova = nova;
    call->x = x;
    call->kind = kind;
    call->until_ms = uv_now(nova->cfg.loop) + CALL_TIMEOUT_MS;
    call->doubt_slot = nova_doubts_slot(&nova->hash_key, http_exchange_request(x)->address);
    arena_init(&call->arena, ARENA_BYTES_MAX);
    http_exchange_on_end(x, gone_cb, call);
    nova_steps_run(call, http_exchange_request(x)->body.len, begin_call);
}

static void handle_derive(void *ctx, struct http_exchange *x) {
    handle_call(ctx, x, NOVA_DERIVE);
}

static void handle_data(void *ctx, struct http_exchange *x) {
    enum http_verb verb = http_exchange_request(x)->verb;
    handle_call(ctx, x,
                verb == HTTP_VERB_PUT      ? NOVA_PUT
                : verb == HTTP_VERB_DELETE ? NOVA_DELETE
                                           : NOVA_GET);
}

static void handle_nodes(void *ctx, struct http_exchange *x) {
    struct nova *nova = ctx;
    if (nova->cfg.is_off) {
        nova_answer_fault(x, NOVA_FAULT_TURNED_OFF, NULL);
    } else {
        nova_nodes(nova, x);
    }
}

/* Nonces are for all, and cost nothing worth waiting for. */
static bool is_doubted(void *ctx, const struct http_request *request) {
    struct nova *nova = ctx;
    uint32_t slot = nova_doubts_slot(&nova->hash_key, request->address);
    return span_has_prefix(request->path, SPAN_LIT("/kms/")) &&
           nova_doubts_has(&nova->doubts, slot, uv_now(nova->cfg.loop));
}

void nova_routes(struct nova *nova, struct http_site *site) {
    const unsigned get = HTTP_VERB_BIT(GET);
    const unsigned write = HTTP_VERB_BIT(PUT) | HTTP_VERB_BIT(DELETE);
    const struct http_route routes[] = {
        { "/nonce", get, 0, true, true, handle_nonce, nova },
        { "/nodes", get, 0, true, false, handle_nodes, nova },
        { "/kms/derive", HTTP_VERB_BIT(POST), NOVA_BODY_BYTES_MAX, true, true, handle_derive,
          nova },
        { "/kms/data", write, NOVA_BODY_BYTES_MAX, true, true, handle_data, nova },
        { "/kms/data", get, 0, true, true, handle_data, nova },
        { DATA_PATH, get, 0, true, true, handle_data, nova },
    };
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        http_site_add(site, &routes[i]);
    }
    site->is_doubted = is_doubted;
    site->doubt_ctx = nova;
}

/* ---- What Odyn names ---- */

static void named_cb(void *ctx, const struct odyn_done *done) {
    struct nova *nova = ctx;
    nova->asking = NULL;
    if (done->rc.err != E_OK) {
        LOG_LIMITED(WARN, "nova.odyn", "err=%s reason=\"%s\"", err_name(done->rc.err),
                    done->why->text);
        return; /* The next tick asks again. */
    }
    if (!nova->has_wallet) {
        nova->wallet = done->wallet;
        nova->has_wallet = true;
    } else {
        uint8_t der[ENVELOPE_DER_BYTES];
        nova->key = done->key;
        nova->has_key = true;
        envelope_public_write(&nova->key, der);
        service_status_set_tee_pubkey(nova->cfg.status, (struct span){ der, sizeof(der) });
    }
}

static void ask_names(struct nova *nova) {
    if (nova->asking != NULL || nova->has_key) {
        return;
    }
    const struct odyn_job_cfg job = {
        .timeout_ms = ASK_TIMEOUT_MS,
        .done_cb = named_cb,
        .ctx = nova,
    };
    struct rc rc = nova->has_wallet ? odyn_pool_key(nova->cfg.line, &job, &nova->asking)
                                    : odyn_pool_address(nova->cfg.line, &job, &nova->asking);
    if (rc.err != E_OK) {
        LOG_LIMITED(WARN, "nova.odyn", "err=%s", err_name(rc.err));
    }
}

/* ---- Life ---- */

static void tick_cb(uv_timer_t *timer) {
    struct nova *nova = timer->data;
    ask_names(nova);
    nova_callers_tick(nova);
}

static void init_timer(struct nova *nova, uv_timer_t *timer) {
    ASSERT(uv_timer_init(nova->cfg.loop, timer) == 0);
    timer->data = nova;
}

RC nova_init(struct nova **out, const struct nova_cfg *cfg) {
    *out = NULL;
    AUTO(nova_close) struct nova *nova = calloc(1, sizeof(*nova));
    ENSURE(nova != NULL, NOMEM);
    nova->cfg = *cfg;
    TRY(secret_init(&nova->nonce_key, NOVA_NONCE_KEY_BYTES));
    TRY(random_bytes(nova->nonce_key.ptr, nova->nonce_key.len));
    TRY(nova_callers_init(nova));
    init_timer(nova, &nova->timer);
    init_timer(nova, &nova->lists);
    nova_steps_init(nova);
    ASSERT(uv_timer_start(&nova->timer, tick_cb, 0, TICK_MS) == 0);
    *out = nova;
    nova = NULL;
    return OK;
}

static void close_handle(uv_handle_t *handle) {
    if (uv_is_closing(handle) == 0) {
        uv_close(handle, NULL);
    }
}

void nova_set_line(struct nova *nova, struct odyn_pool *line) {
    odyn_job_cancel(&nova->asking);
    nova_callers_refuse(nova);
    nova->cfg.line = line;
    nova->has_wallet = false;
    nova->has_key = false;
    ask_names(nova);
}

void nova_stop(struct nova *nova) {
    nova->is_stopped = true;
    odyn_job_cancel(&nova->asking);
    nova_callers_stop(nova);
    while (nova->steps != NULL) { /* Those whose caller is not known yet. */
        nova_call_drop(nova->steps);
    }
    close_handle((uv_handle_t *)&nova->timer);
    close_handle((uv_handle_t *)&nova->lists);
    close_handle((uv_handle_t *)&nova->idle);
}

void nova_close(struct nova **nova) {
    if (*nova == NULL) {
        return;
    }
    nova_callers_close(*nova);
    secret_close(&(*nova)->nonce_key);
    free(*nova);
    *nova = NULL;
}
