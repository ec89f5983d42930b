/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks the callers of the HTTP API: their authorization, their memory use, and the nonces and
 * envelopes that they have used, which must not be accepted twice. */
#include <utlist.h>

#include "crypto/random.h"
#include "http_api/internal.h"

/* How many wallets, and how many writing apps, are tracked at once. */
#define CALLER_COUNT_MAX 8192u
#define APP_COUNT_MAX 4096u
#define CALLS_PER_CALLER_MAX 256u
/* The memory of all calls together, and of one caller's calls. */
#define HELD_BYTES_MAX ((size_t)256 * 1024 * 1024)
#define HELD_PER_CALLER_BYTES_MAX (HELD_BYTES_MAX / 4)
/* Each caller may always use the small size for its used nonces. Larger tables share the second
 * limit. */
#define NONCE_SMALL_BYTES ((size_t)32 * 1024)
#define NONCE_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* The minimum number of write envelopes remembered per app, and the memory for all apps. Above
 * that limit, the app that wrote least recently is forgotten. */
#define ENVELOPE_COUNT 65536u
#define ENVELOPE_BYTES_MAX ((size_t)128 * 1024 * 1024)

static uint64_t now_ms(const struct http_api *api) {
    return uv_now(api->cfg.loop);
}

/* ---- Callers ---- */

static struct http_api_caller *caller_of(struct auth_node *node) {
    return (struct http_api_caller *)(void *)node;
}

/* The caller must have no calls. */
static void forget(struct http_api_caller *caller) {
    struct http_api *api = caller->api;
    rpc_caller_close(&caller->net);
    api->nonce_bytes -= http_api_seen_bytes(&caller->nonces);
    http_api_seen_close(&caller->nonces);
    auth_table_remove(&api->callers, &caller->node);
}

/* Returns true if the caller has no calls and all its nonces have expired. */
static bool is_idle(const struct http_api_caller *caller) {
    return caller->calls == NULL &&
           now_ms(caller->api) - caller->used_at_ms > HTTP_API_NONCE_LIFE_MS;
}

void http_api_callers_tick(struct http_api *api) {
    while (api->caller_list.head != NULL && is_idle(caller_of(api->caller_list.head))) {
        forget(caller_of(api->caller_list.head));
    }
}

static struct http_api_caller *find_caller(struct http_api *api, const struct wallet *wallet) {
    struct auth_node *node = auth_table_find(&api->callers, wallet);
    if (node == NULL) {
        http_api_callers_tick(api);
        node = auth_table_add(&api->callers, wallet);
        if (node == NULL) {
            return NULL;
        }
        caller_of(node)->api = api;
        caller_of(node)->turned_at_ms = now_ms(api);
    }
    auth_list_append(&api->caller_list, node);
    caller_of(node)->used_at_ms = now_ms(api);
    return caller_of(node);
}

static enum platform_fault fault_of_judgement(const struct status *why) {
    if (why->code == STATUS_RESOURCE_EXHAUSTED) {
        return PLATFORM_FAULT_BUSY;
    }
    return why->code == STATUS_PERMISSION_DENIED ? platform_fault_of(why, false)
                                                 : PLATFORM_FAULT_REGISTRY;
}

/* Fails the caller's calls. Its next call is authorized again. */
static void refuse(struct http_api_caller *caller, const struct status *why) {
    enum platform_fault fault = fault_of_judgement(why);
    caller->is_admitted = false;
    rpc_caller_close(&caller->net);
    for (struct http_api_call *call = caller->calls, *next = NULL; call != NULL; call = next) {
        next = call->next;
        call->is_working = false; /* KmsService no longer refers to the request. */
        http_api_call_fail(call, fault, NULL);
    }
    if (caller->calls == NULL && caller->net == NULL && http_api_seen_bytes(&caller->nonces) == 0) {
        forget(caller); /* It was never admitted. */
    }
}

static void judged_cb(void *ctx, const struct status *why) {
    struct http_api_caller *caller = ctx;
    if (why->code != STATUS_OK) {
        refuse(caller, why);
        return;
    }
    caller->is_admitted = true;
    for (struct http_api_call *call = caller->calls, *next = NULL; call != NULL; call = next) {
        next = call->next;
        http_api_call_admit(call);
    }
}

static void link_call(struct http_api_caller *caller, struct http_api_call *call) {
    call->caller = caller;
    DL_PREPEND(caller->calls, call);
    caller->call_count++;
}

void http_api_callers_join(struct http_api *api, const struct wallet *wallet,
                           struct http_api_call *call) {
    static const struct rpc_caller_ops ops = { .judged = judged_cb };
    struct http_api_caller *caller = find_caller(api, wallet);
    if (caller == NULL || caller->call_count >= CALLS_PER_CALLER_MAX) {
        http_api_call_fail(call, PLATFORM_FAULT_BUSY, NULL);
        return;
    }
    link_call(caller, call);
    if (caller->is_admitted) {
        http_api_call_admit(call);
        return;
    }
    if (caller->net == NULL &&
        rpc_caller_open(&caller->net, api->cfg.server, wallet, &ops, caller).err != E_OK) {
        http_api_call_fail(call, PLATFORM_FAULT_NOT_READY, NULL);
    }
}

void http_api_callers_leave(struct http_api_call *call) {
    struct http_api_caller *caller = call->caller;
    if (caller == NULL) {
        return;
    }
    DL_DELETE(caller->calls, call);
    caller->call_count--;
    caller->held_bytes -= call->held_bytes;
    call->api->held_bytes -= call->held_bytes;
    caller->used_at_ms = now_ms(call->api);
    call->caller = NULL;
}

bool http_api_callers_reserve(struct http_api_call *call, size_t bytes) {
    struct http_api *api = call->api;
    if (bytes > HELD_BYTES_MAX - api->held_bytes ||
        bytes > HELD_PER_CALLER_BYTES_MAX - call->caller->held_bytes) {
        return false;
    }
    call->held_bytes += bytes;
    call->caller->held_bytes += bytes;
    api->held_bytes += bytes;
    return true;
}

void http_api_callers_refuse(struct http_api *api) {
    struct status why = { 0 };
    status_set(&why, STATUS_UNAVAILABLE, "%s", "the node's wallet has changed");
    for (struct auth_node *node = api->caller_list.head, *next = NULL; node != NULL; node = next) {
        next = node->next;
        refuse(caller_of(node), &why);
    }
}

void http_api_callers_stop(struct http_api *api) {
    while (api->caller_list.head != NULL) {
        struct http_api_caller *caller = caller_of(api->caller_list.head);
        rpc_caller_close(&caller->net);
        while (caller->calls != NULL) {
            caller->calls->is_working = false;
            http_api_call_drop(caller->calls);
        }
        forget(caller);
    }
}

/* ---- Nonces ---- */

/* Rotates the tables. A used nonce is remembered for at least one rotation, which outlasts its
 * validity. */
static void turn_nonces(struct http_api_caller *caller) {
    struct http_api *api = caller->api;
    uint64_t age_ms = now_ms(api) - caller->turned_at_ms;
    if (age_ms <= HTTP_API_NONCE_LIFE_MS) {
        return;
    }
    api->nonce_bytes -= http_api_seen_bytes(&caller->nonces);
    http_api_seen_turn(&caller->nonces);
    if (age_ms > 2 * (uint64_t)HTTP_API_NONCE_LIFE_MS) {
        http_api_seen_turn(&caller->nonces);
    }
    api->nonce_bytes += http_api_seen_bytes(&caller->nonces);
    caller->turned_at_ms = now_ms(api);
}

enum platform_fault http_api_callers_use_nonce(struct http_api_call *call) {
    struct http_api *api = call->api;
    struct http_api_caller *caller = call->caller;
    turn_nonces(caller);
    if (http_api_seen_has(&caller->nonces, call->nonce_id)) {
        return PLATFORM_FAULT_BAD_NONCE;
    }
    size_t growth = http_api_seen_growth(&caller->nonces);
    size_t bytes = http_api_seen_bytes(&caller->nonces);
    if (growth > 0 && bytes + growth > NONCE_SMALL_BYTES &&
        api->nonce_bytes + growth > NONCE_BYTES_MAX) {
        return PLATFORM_FAULT_RATE;
    }
    if (http_api_seen_add(&caller->nonces, call->nonce_id).err != E_OK) {
        return PLATFORM_FAULT_NO_MEMORY;
    }
    api->nonce_bytes += http_api_seen_bytes(&caller->nonces) - bytes;
    return PLATFORM_FINE;
}

/* ---- Envelopes of writes ---- */

static struct http_api_app *app_of(struct auth_node *node) {
    return (struct http_api_app *)(void *)node;
}

/* The table is keyed by wallet, so an app id is stored in a wallet's first bytes. */
static struct wallet app_name(uint64_t app_id) {
    struct wallet name = { 0 };
    memcpy(name.bytes, &app_id, sizeof(app_id));
    return name;
}

static void forget_app(struct http_api *api, struct http_api_app *app) {
    api->envelope_bytes -= http_api_seen_bytes(&app->envelopes);
    http_api_seen_close(&app->envelopes);
    auth_table_remove(&api->apps, &app->node);
}

bool http_api_callers_know_envelope(const struct http_api_call *call) {
    const struct wallet name = app_name(call->who.app_id);
    struct auth_node *node = auth_table_find(&call->api->apps, &name);
    return node != NULL && http_api_seen_has(&app_of(node)->envelopes, call->envelope_id);
}

static struct http_api_app *find_app(struct http_api *api, uint64_t app_id) {
    const struct wallet name = app_name(app_id);
    struct auth_node *node = auth_table_find(&api->apps, &name);
    if (node == NULL) {
        node = auth_table_add(&api->apps, &name);
    }
    if (node == NULL) {
        forget_app(api, app_of(api->app_list.head));
        node = auth_table_add(&api->apps, &name);
    }
    auth_list_append(&api->app_list, node);
    return app_of(node);
}

enum platform_fault http_api_callers_use_envelope(const struct http_api_call *call) {
    struct http_api *api = call->api;
    struct http_api_app *app = find_app(api, call->who.app_id);
    if (http_api_seen_has(&app->envelopes, call->envelope_id)) {
        return PLATFORM_FAULT_DECRYPT;
    }
    api->envelope_bytes -= http_api_seen_bytes(&app->envelopes);
    if (app->envelopes.now.count >= ENVELOPE_COUNT) {
        http_api_seen_turn(&app->envelopes);
    }
    struct rc rc = http_api_seen_add(&app->envelopes, call->envelope_id);
    api->envelope_bytes += http_api_seen_bytes(&app->envelopes);
    while (api->envelope_bytes > ENVELOPE_BYTES_MAX && api->app_list.head != &app->node) {
        forget_app(api, app_of(api->app_list.head));
    }
    return rc.err == E_OK ? PLATFORM_FINE : PLATFORM_FAULT_NO_MEMORY;
}

/* ---- Lifecycle ---- */

RC http_api_callers_init(struct http_api *api) {
    uint8_t key[SIPHASH_KEY_BYTES];
    TRY(random_bytes(key, sizeof(key)));
    api->hash_key = siphash_key_from(key);
    TRY(auth_table_init(&api->callers, CALLER_COUNT_MAX, sizeof(struct http_api_caller), key));
    return auth_table_init(&api->apps, APP_COUNT_MAX, sizeof(struct http_api_app), key);
}

void http_api_callers_close(struct http_api *api) {
    while (api->app_list.head != NULL) {
        forget_app(api, app_of(api->app_list.head));
    }
    auth_table_close(&api->callers);
    auth_table_close(&api->apps);
}
