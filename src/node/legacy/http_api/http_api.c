/* SPDX-License-Identifier: Apache-2.0 */
/* The routes of the HTTP API, the checks that precede authorization, and the module's lifecycle. */
#include "http_api/http_api.h"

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
/* Clients time out after 10 s, and must get an error that they can act on before that. */
#define CALL_TIMEOUT_MS 8000u
/* A call's memory, including both envelopes. */
#define ARENA_BYTES_MAX ((size_t)32 * 1024 * 1024)

/* ---- Responses ---- */

/* Errors that are found before authentication are sent as plain text. */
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
    struct http_api *api = ctx;
    uint8_t random[HTTP_API_NONCE_RANDOM_BYTES];
    char nonce[HTTP_API_NONCE_TEXT_BYTES];
    char body[HTTP_API_NONCE_TEXT_BYTES + 16];
    const struct http_api_nonce_cfg cfg = { &api->nonce_key, uv_now(api->cfg.loop) };
    if (api->cfg.is_off) {
        platform_fault_answer(x, PLATFORM_FAULT_TURNED_OFF, NULL);
        return;
    }
    if (random_bytes(random, sizeof(random)).err != E_OK ||
        http_api_nonce_make(&cfg, random, nonce).err != E_OK) {
        platform_fault_answer(x, PLATFORM_FAULT_FAILED, NULL);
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

/* Returns false if it has responded with an error. */
static bool take_body(struct http_api_call *call) {
    size_t at = 0;
    char text[128];
    if (!is_json_type(call->x)) {
        answer_text(call->x, 415, "Expected request with `Content-Type: application/json`");
        return false;
    }
    if (http_api_body_read(http_exchange_request(call->x)->body, &call->body, &at).err != E_OK) {
        (void)snprintf(text, sizeof(text),
                       "Failed to parse the request body as JSON: not JSON at byte %zu", at);
        answer_text(call->x, 400, text);
        return false;
    }
    return true;
}

/* Reads the key of /kms/data/KEY or /kms/data?key=KEY. Returns false if it has responded with an
 * error. */
static bool take_key(struct http_api_call *call) {
    const struct http_request *request = http_exchange_request(call->x);
    struct span raw = { request->path.ptr + strlen(DATA_PATH),
                        request->path.len - strlen(DATA_PATH) };
    bool is_in_path = span_has_prefix(request->path, SPAN_LIT(DATA_PATH));
    if (is_in_path && raw.len == 0) {
        answer_text(call->x, 404, "");
        return false;
    }
    if (!is_in_path && !http_api_form_field(request->query, "key", &raw)) {
        call->kind = PLATFORM_LIST;
        return true;
    }
    uint8_t *key = arena_take(&call->arena, raw.len);
    uint8_t *repaired = arena_take(&call->arena, HTTP_API_FORM_REPAIRED_BYTES(raw.len));
    if (key == NULL || repaired == NULL) {
        platform_fault_answer(call->x, PLATFORM_FAULT_NO_MEMORY, NULL);
        return false;
    }
    struct span plain = { key, http_api_form_decode(raw, key) };
    if (is_in_path && !span_is_utf8(plain)) {
        answer_text(call->x, 400, "Invalid URL: Invalid UTF-8 in `key`");
        return false;
    }
    call->fields.key = (struct span){ repaired, http_api_form_repair(plain, repaired) };
    return true;
}

/* Returns false if it has responded with an error. */
static bool is_ready(const struct http_api *api, struct http_exchange *x) {
    if (!api->is_stopped && state_readiness_admits(api->cfg.readiness) && api->has_key) {
        return true;
    }
    struct status why;
    if (state_readiness_reason(api->cfg.readiness, &why)) {
        status_set(&why, STATUS_UNAVAILABLE, "it is waiting for its enclave's keys");
    }
    status_lead(&why, "%s: ", platform_fault_text(PLATFORM_FAULT_NOT_READY)->text);
    platform_fault_answer(x, PLATFORM_FAULT_NOT_READY, why.text);
    return false;
}

static struct span field_of(const struct http_exchange *x, const char *name) {
    struct span value = SPAN_EMPTY;
    return http_exchange_field(x, name, &value).err == E_OK ? value : SPAN_EMPTY;
}

/* On PLATFORM_FINE, *wallet has signed the request. */
static enum platform_fault check_proof(struct http_api_call *call, struct wallet *wallet) {
    const struct http_api *api = call->api;
    uint64_t now_ms = uv_now(api->cfg.loop);
    const struct http_api_proof proof = {
        .signature = field_of(call->x, "x-app-signature"),
        .nonce = field_of(call->x, "x-app-nonce"),
        .timestamp = field_of(call->x, "x-app-timestamp"),
        .wallet = field_of(call->x, "x-app-wallet"),
    };
    const struct http_api_proof_cfg cfg = {
        .nonce = { &api->nonce_key, now_ms },
        .node = &api->wallet,
        .now_unix_s = state_clock_unix_ms(api->cfg.shared->clock, now_ms) / 1000,
    };
    call->signature = proof.signature;
    return http_api_proof_check(&cfg, &proof, wallet, &call->nonce_id);
}

static void gone_cb(void *ctx) {
    struct http_api_call *call = ctx;
    call->x = NULL;
    http_api_call_drop(call);
}

/* Charges the time spent so far to the client's address. Admission refunds it. */
static void charge_auth_budget(struct http_api_call *call) {
    struct http_api *api = call->api;
    call->auth_charged_us = (uint32_t)(clock_mono_us() - call->began_us);
    http_api_auth_budget_charge(&api->auth_budget, call->auth_budget_slot, call->auth_charged_us,
                                uv_now(api->cfg.loop));
}

/* The checks run in the same order as on the Python and Rust nodes. */
static void begin_call(struct http_api_call *call) {
    struct wallet wallet = { 0 };
    struct http_exchange *x = call->x;
    call->began_us = clock_mono_us();
    bool is_taken = call->kind == PLATFORM_GET ? take_key(call) : take_body(call);
    if (!is_taken) {
        charge_auth_budget(call);
    }
    if (!is_taken || !is_ready(call->api, x)) {
        call->x = NULL;
        http_api_call_drop(call);
        return;
    }
    enum platform_fault fault = check_proof(call, &wallet);
    charge_auth_budget(call);
    if (fault != PLATFORM_FINE) {
        http_api_call_fail(call, fault, NULL);
        return;
    }
    http_api_callers_join(call->api, &wallet, call);
}

static void handle_call(struct http_api *api, struct http_exchange *x,
                        enum platform_call_kind kind) {
    if (api->cfg.is_off) {
        platform_fault_answer(x, PLATFORM_FAULT_TURNED_OFF, NULL);
        return;
    }
    struct http_api_call *call = calloc(1, sizeof(*call));
    if (call == NULL) {
        platform_fault_answer(x, PLATFORM_FAULT_NO_MEMORY, NULL);
        return;
    }
    call->api = api;
    call->x = x;
    call->kind = kind;
    call->until_ms = uv_now(api->cfg.loop) + CALL_TIMEOUT_MS;
    call->auth_budget_slot =
        http_api_auth_budget_slot(&api->hash_key, http_exchange_request(x)->address);
    arena_init(&call->arena, ARENA_BYTES_MAX);
    http_exchange_on_end(x, gone_cb, call);
    http_api_steps_run(call, http_exchange_request(x)->body.len, begin_call);
}

static void handle_derive(void *ctx, struct http_exchange *x) {
    handle_call(ctx, x, PLATFORM_DERIVE);
}

static void handle_data(void *ctx, struct http_exchange *x) {
    enum http_verb verb = http_exchange_request(x)->verb;
    handle_call(ctx, x,
                verb == HTTP_VERB_PUT      ? PLATFORM_PUT
                : verb == HTTP_VERB_DELETE ? PLATFORM_DELETE
                                           : PLATFORM_GET);
}

static void handle_nodes(void *ctx, struct http_exchange *x) {
    struct http_api *api = ctx;
    if (api->cfg.is_off) {
        platform_fault_answer(x, PLATFORM_FAULT_TURNED_OFF, NULL);
    } else {
        http_api_nodes(api, x);
    }
}

/* Only /kms/ is limited. Nonces are cheap, and every client needs them. */
static bool is_over_auth_budget(void *ctx, const struct http_request *request) {
    struct http_api *api = ctx;
    uint32_t slot = http_api_auth_budget_slot(&api->hash_key, request->address);
    return span_has_prefix(request->path, SPAN_LIT("/kms/")) &&
           http_api_auth_budget_is_spent(&api->auth_budget, slot, uv_now(api->cfg.loop));
}

void http_api_routes(struct http_api *api, struct http_site *site) {
    const unsigned get = HTTP_VERB_BIT(GET);
    const unsigned write = HTTP_VERB_BIT(PUT) | HTTP_VERB_BIT(DELETE);
    const struct http_route routes[] = {
        { "/nonce", get, 0, true, true, handle_nonce, api },
        { "/nodes", get, 0, true, false, handle_nodes, api },
        { "/kms/derive", HTTP_VERB_BIT(POST), PLATFORM_BODY_BYTES_MAX, true, true, handle_derive,
          api },
        { "/kms/data", write, PLATFORM_BODY_BYTES_MAX, true, true, handle_data, api },
        { "/kms/data", get, 0, true, true, handle_data, api },
        { DATA_PATH, get, 0, true, true, handle_data, api },
    };
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        http_site_add(site, &routes[i]);
    }
    site->is_over_auth_budget = is_over_auth_budget;
    site->auth_budget_ctx = api;
}

/* ---- The node's wallet and key, from Odyn ---- */

static void named_cb(void *ctx, const struct odyn_done *done) {
    struct http_api *api = ctx;
    api->asking = NULL;
    if (done->rc.err != E_OK) {
        LOG_LIMITED(WARN, "nova.odyn", "err=%s reason=\"%s\"", err_name(done->rc.err),
                    done->why->text);
        return; /* The next tick asks again. */
    }
    if (!api->has_wallet) {
        api->wallet = done->wallet;
        api->has_wallet = true;
    } else {
        uint8_t der[ENVELOPE_DER_BYTES];
        api->key = done->key;
        api->has_key = true;
        envelope_public_write(&api->key, der);
        state_status_set_tee_pubkey(api->cfg.status, (struct span){ der, sizeof(der) });
    }
}

static void ask_names(struct http_api *api) {
    if (api->asking != NULL || api->has_key) {
        return;
    }
    const struct odyn_job_cfg job = {
        .timeout_ms = ASK_TIMEOUT_MS,
        .done_cb = named_cb,
        .ctx = api,
    };
    struct rc rc = api->has_wallet ? odyn_pool_key(api->cfg.pool, &job, &api->asking)
                                   : odyn_pool_address(api->cfg.pool, &job, &api->asking);
    if (rc.err != E_OK) {
        LOG_LIMITED(WARN, "nova.odyn", "err=%s", err_name(rc.err));
    }
}

/* ---- Lifecycle ---- */

static void tick_cb(uv_timer_t *timer) {
    struct http_api *api = timer->data;
    ask_names(api);
    http_api_callers_tick(api);
}

static void init_timer(struct http_api *api, uv_timer_t *timer) {
    ASSERT(uv_timer_init(api->cfg.loop, timer) == 0);
    timer->data = api;
}

RC http_api_init(struct http_api **out, const struct http_api_cfg *cfg) {
    *out = NULL;
    AUTO(http_api_close) struct http_api *api = calloc(1, sizeof(*api));
    ENSURE(api != NULL, NOMEM);
    api->cfg = *cfg;
    TRY(secret_init(&api->nonce_key, HTTP_API_NONCE_KEY_BYTES));
    TRY(random_bytes(api->nonce_key.ptr, api->nonce_key.len));
    TRY(http_api_callers_init(api));
    init_timer(api, &api->timer);
    init_timer(api, &api->lists);
    http_api_steps_init(api);
    ASSERT(uv_timer_start(&api->timer, tick_cb, 0, TICK_MS) == 0);
    *out = api;
    api = NULL;
    return OK;
}

static void close_handle(uv_handle_t *handle) {
    if (uv_is_closing(handle) == 0) {
        uv_close(handle, NULL);
    }
}

void http_api_set_pool(struct http_api *api, struct odyn_pool *pool) {
    odyn_job_cancel(&api->asking);
    http_api_callers_refuse(api);
    api->cfg.pool = pool;
    api->has_wallet = false;
    api->has_key = false;
    ask_names(api);
}

void http_api_stop(struct http_api *api) {
    api->is_stopped = true;
    odyn_job_cancel(&api->asking);
    http_api_callers_stop(api);
    while (api->steps != NULL) { /* Calls that have no caller yet. */
        http_api_call_drop(api->steps);
    }
    close_handle((uv_handle_t *)&api->timer);
    close_handle((uv_handle_t *)&api->lists);
    close_handle((uv_handle_t *)&api->idle);
}

void http_api_close(struct http_api **api) {
    if (*api == NULL) {
        return;
    }
    http_api_callers_close(*api);
    secret_close(&(*api)->nonce_key);
    free(*api);
    *api = NULL;
}
