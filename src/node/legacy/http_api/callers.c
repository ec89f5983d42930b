/* SPDX-License-Identifier: Apache-2.0 */
/* Who calls, as the authority judges him; and what he has used: nonces and envelopes count once. */
#include <utlist.h>

#include "crypto/random.h"
#include "http_api/internal.h"

/* Wallets, and apps that write, that are known at once. */
#define CALLER_COUNT_MAX 8192u
#define APP_COUNT_MAX 4096u
#define CALLS_PER_CALLER_MAX 256u
/* What all calls together hold, and one caller's. */
#define HELD_BYTES_MAX ((size_t)256 * 1024 * 1024)
#define HELD_PER_CALLER_BYTES_MAX (HELD_BYTES_MAX / 4)
/* Used nonces of one caller that always have room; and the room that larger tables share. */
#define NONCE_SMALL_BYTES ((size_t)32 * 1024)
#define NONCE_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* Envelopes of an app's writes that are remembered, at least; and the room of all apps. Where it is
 * short, the app that wrote longest ago is forgotten. */
#define ENVELOPE_COUNT 65536u
#define ENVELOPE_BYTES_MAX ((size_t)128 * 1024 * 1024)

static uint64_t now_ms(const struct nova *nova) {
    return uv_now(nova->cfg.loop);
}

/* ---- Callers ---- */

static struct nova_caller *caller_of(struct auth_node *node) {
    return (struct nova_caller *)(void *)node;
}

/* It has no calls. */
static void forget(struct nova_caller *caller) {
    struct nova *nova = caller->nova;
    rpc_caller_close(&caller->net);
    nova->nonce_bytes -= nova_seen_bytes(&caller->nonces);
    nova_seen_close(&caller->nonces);
    auth_table_remove(&nova->callers, &caller->node);
}

/* All its nonces are too old to be used again. */
static bool is_idle(const struct nova_caller *caller) {
    return caller->calls == NULL && now_ms(caller->nova) - caller->used_at_ms > NOVA_NONCE_LIFE_MS;
}

void nova_callers_tick(struct nova *nova) {
    while (nova->caller_list.head != NULL && is_idle(caller_of(nova->caller_list.head))) {
        forget(caller_of(nova->caller_list.head));
    }
}

static struct nova_caller *find_caller(struct nova *nova, const struct wallet *wallet) {
    struct auth_node *node = auth_table_find(&nova->callers, wallet);
    if (node == NULL) {
        nova_callers_tick(nova);
        node = auth_table_add(&nova->callers, wallet);
        if (node == NULL) {
            return NULL;
        }
        caller_of(node)->nova = nova;
        caller_of(node)->turned_at_ms = now_ms(nova);
    }
    auth_list_append(&nova->caller_list, node);
    caller_of(node)->used_at_ms = now_ms(nova);
    return caller_of(node);
}

static enum nova_fault fault_of_judgement(const struct status *why) {
    if (why->code == STATUS_RESOURCE_EXHAUSTED) {
        return NOVA_FAULT_BUSY;
    }
    return why->code == STATUS_PERMISSION_DENIED ? nova_fault_of(why, false) : NOVA_FAULT_REGISTRY;
}

/* Its calls end with the reason, and the next one has it judged anew. */
static void refuse(struct nova_caller *caller, const struct status *why) {
    enum nova_fault fault = fault_of_judgement(why);
    caller->is_admitted = false;
    rpc_caller_close(&caller->net);
    for (struct nova_call *call = caller->calls, *next = NULL; call != NULL; call = next) {
        next = call->next;
        call->is_working = false; /* Nobody has its request any more. */
        nova_call_fail(call, fault, NULL);
    }
    if (caller->calls == NULL && caller->net == NULL && nova_seen_bytes(&caller->nonces) == 0) {
        forget(caller); /* A stranger. */
    }
}

static void judged_cb(void *ctx, const struct status *why) {
    struct nova_caller *caller = ctx;
    if (why->code != STATUS_OK) {
        refuse(caller, why);
        return;
    }
    caller->is_admitted = true;
    for (struct nova_call *call = caller->calls, *next = NULL; call != NULL; call = next) {
        next = call->next;
        nova_call_admit(call);
    }
}

static void link_call(struct nova_caller *caller, struct nova_call *call) {
    call->caller = caller;
    DL_PREPEND(caller->calls, call);
    caller->call_count++;
}

void nova_callers_join(struct nova *nova, const struct wallet *wallet, struct nova_call *call) {
    static const struct rpc_caller_ops ops = { .judged = judged_cb };
    struct nova_caller *caller = find_caller(nova, wallet);
    if (caller == NULL || caller->call_count >= CALLS_PER_CALLER_MAX) {
        nova_call_fail(call, NOVA_FAULT_BUSY, NULL);
        return;
    }
    link_call(caller, call);
    if (caller->is_admitted) {
        nova_call_admit(call);
        return;
    }
    if (caller->net == NULL &&
        rpc_caller_open(&caller->net, nova->cfg.server, wallet, &ops, caller).err != E_OK) {
        nova_call_fail(call, NOVA_FAULT_NOT_READY, NULL);
    }
}

void nova_callers_leave(struct nova_call *call) {
    struct nova_caller *caller = call->caller;
    if (caller == NULL) {
        return;
    }
    DL_DELETE(caller->calls, call);
    caller->call_count--;
    caller->held_bytes -= call->held_bytes;
    call->nova->held_bytes -= call->held_bytes;
    caller->used_at_ms = now_ms(call->nova);
    call->caller = NULL;
}

bool nova_callers_reserve(struct nova_call *call, size_t bytes) {
    struct nova *nova = call->nova;
    if (bytes > HELD_BYTES_MAX - nova->held_bytes ||
        bytes > HELD_PER_CALLER_BYTES_MAX - call->caller->held_bytes) {
        return false;
    }
    call->held_bytes += bytes;
    call->caller->held_bytes += bytes;
    nova->held_bytes += bytes;
    return true;
}

void nova_callers_refuse(struct nova *nova) {
    struct status why = { 0 };
    status_set(&why, STATUS_UNAVAILABLE, "%s", "the node has another identity");
    for (struct auth_node *node = nova->caller_list.head, *next = NULL; node != NULL; node = next) {
        next = node->next;
        refuse(caller_of(node), &why);
    }
}

void nova_callers_stop(struct nova *nova) {
    while (nova->caller_list.head != NULL) {
        struct nova_caller *caller = caller_of(nova->caller_list.head);
        rpc_caller_close(&caller->net);
        while (caller->calls != NULL) {
            caller->calls->is_working = false;
            nova_call_drop(caller->calls);
        }
        forget(caller);
    }
}

/* ---- Nonces ---- */

/* A nonce that was used stays noted until it is too old: for one turn at least. */
static void turn_nonces(struct nova_caller *caller) {
    struct nova *nova = caller->nova;
    uint64_t age_ms = now_ms(nova) - caller->turned_at_ms;
    if (age_ms <= NOVA_NONCE_LIFE_MS) {
        return;
    }
    nova->nonce_bytes -= nova_seen_bytes(&caller->nonces);
    nova_seen_turn(&caller->nonces);
    if (age_ms > 2 * (uint64_t)NOVA_NONCE_LIFE_MS) {
        nova_seen_turn(&caller->nonces);
    }
    nova->nonce_bytes += nova_seen_bytes(&caller->nonces);
    caller->turned_at_ms = now_ms(nova);
}

enum nova_fault nova_callers_use_nonce(struct nova_call *call) {
    struct nova *nova = call->nova;
    struct nova_caller *caller = call->caller;
    turn_nonces(caller);
    if (nova_seen_has(&caller->nonces, call->nonce_id)) {
        return NOVA_FAULT_BAD_NONCE;
    }
    size_t growth = nova_seen_growth(&caller->nonces);
    size_t bytes = nova_seen_bytes(&caller->nonces);
    if (growth > 0 && bytes + growth > NONCE_SMALL_BYTES &&
        nova->nonce_bytes + growth > NONCE_BYTES_MAX) {
        return NOVA_FAULT_RATE;
    }
    if (nova_seen_add(&caller->nonces, call->nonce_id).err != E_OK) {
        return NOVA_FAULT_NO_MEMORY;
    }
    nova->nonce_bytes += nova_seen_bytes(&caller->nonces) - bytes;
    return NOVA_FINE;
}

/* ---- Envelopes of writes ---- */

static struct nova_app *app_of(struct auth_node *node) {
    return (struct nova_app *)(void *)node;
}

/* The table's keys are wallets; an app's id stands in the first bytes of one. */
static struct wallet app_name(uint64_t app_id) {
    struct wallet name = { 0 };
    memcpy(name.bytes, &app_id, sizeof(app_id));
    return name;
}

static void forget_app(struct nova *nova, struct nova_app *app) {
    nova->envelope_bytes -= nova_seen_bytes(&app->envelopes);
    nova_seen_close(&app->envelopes);
    auth_table_remove(&nova->apps, &app->node);
}

bool nova_callers_know_envelope(const struct nova_call *call) {
    const struct wallet name = app_name(call->who.app_id);
    struct auth_node *node = auth_table_find(&call->nova->apps, &name);
    return node != NULL && nova_seen_has(&app_of(node)->envelopes, call->envelope_id);
}

static struct nova_app *find_app(struct nova *nova, uint64_t app_id) {
    const struct wallet name = app_name(app_id);
    struct auth_node *node = auth_table_find(&nova->apps, &name);
    if (node == NULL) {
        node = auth_table_add(&nova->apps, &name);
    }
    if (node == NULL) {
        forget_app(nova, app_of(nova->app_list.head));
        node = auth_table_add(&nova->apps, &name);
    }
    auth_list_append(&nova->app_list, node);
    return app_of(node);
}

enum nova_fault nova_callers_use_envelope(const struct nova_call *call) {
    struct nova *nova = call->nova;
    struct nova_app *app = find_app(nova, call->who.app_id);
    if (nova_seen_has(&app->envelopes, call->envelope_id)) {
        return NOVA_FAULT_SEALED;
    }
    nova->envelope_bytes -= nova_seen_bytes(&app->envelopes);
    if (app->envelopes.now.count >= ENVELOPE_COUNT) {
        nova_seen_turn(&app->envelopes);
    }
    struct rc rc = nova_seen_add(&app->envelopes, call->envelope_id);
    nova->envelope_bytes += nova_seen_bytes(&app->envelopes);
    while (nova->envelope_bytes > ENVELOPE_BYTES_MAX && nova->app_list.head != &app->node) {
        forget_app(nova, app_of(nova->app_list.head));
    }
    return rc.err == E_OK ? NOVA_FINE : NOVA_FAULT_NO_MEMORY;
}

/* ---- Life ---- */

RC nova_callers_init(struct nova *nova) {
    uint8_t key[SIPHASH_KEY_BYTES];
    TRY(random_bytes(key, sizeof(key)));
    nova->hash_key = siphash_key_from(key);
    TRY(auth_table_init(&nova->callers, CALLER_COUNT_MAX, sizeof(struct nova_caller), key));
    return auth_table_init(&nova->apps, APP_COUNT_MAX, sizeof(struct nova_app), key);
}

void nova_callers_close(struct nova *nova) {
    while (nova->app_list.head != NULL) {
        forget_app(nova, app_of(nova->app_list.head));
    }
    auth_table_close(&nova->callers);
    auth_table_close(&nova->apps);
}
