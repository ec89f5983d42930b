/* SPDX-License-Identifier: Apache-2.0 */
/* A request is a chain of calls to the cluster:
 *
 *   1. Read the address record, then the private key. Every creator writes them in the opposite order, so an
 *      address without a key is a damaged wallet, never one that is being created.
 *   2. If both are missing, store a random key and read the key again. The record is create-only, so of
 *      concurrent creators one wins, and all continue with the winner's key.
 *   3. If the address record was missing, store the key's address.
 *   4. Respond.
 *
 * A request may stop after any step. The next request continues with what is stored. */
#include "agent/app_wallet.h"

#include "agent/platform_http.h"
#include "agent/sign_request.h"
#include "base/hex.h"
#include "base/record.h"
#include "base/text.h"
#include "crypto/random.h"
#include "platform/request.h"

#define KEY_RECORD RECORD_WALLET_PREFIX "main/private_key"
#define ADDRESS_RECORD RECORD_WALLET_PREFIX "main/address"
#define BODY_BYTES_MAX ((size_t)1024 * 1024)
/* Of a response, without its raw transaction. */
#define RESPONSE_BYTES_MAX 512u

enum route { ROUTE_ADDRESS, ROUTE_SIGN, ROUTE_SIGN_TX };

/* One request. It lives in its exchange's arena, which is wiped when the exchange ends. */
struct job {
    struct agent_upstream *upstream;
    struct http_exchange *x;
    enum route route;
    struct span message;  /* Of ROUTE_SIGN. */
    struct eip1559_tx tx; /* Of ROUTE_SIGN_TX. */
    union platform_request request;
    Novakms__V1__WhoAmIRequest who;
    bool has_stored_address;
    bool has_tried_create;
    struct wallet stored_address;
    uint8_t key[ETH_KEY_BYTES];
    char address[WALLET_TEXT_BYTES]; /* Of key. */
};

/* The runtime reports every failure to get the wallet as 503, with this prefix. */
static void fail(const struct job *job, const char *reason) {
    struct status why;
    status_set(&why, STATUS_UNAVAILABLE, "App wallet service unavailable: %s", reason);
    agent_platform_refuse(job->x, 503, why.text);
}

/* ---- Calls ---- */

/* The job may have ended when this returns. */
static void call(struct job *job, const char *method, const ProtobufCMessage *request,
                 void (*ended_cb)(void *ctx, const struct agent_outcome *outcome)) {
    struct http_exchange *x = job->x;
    const struct agent_ask ask = {
        .raw = { .service = &novakms__v1__kms_service__descriptor,
                 .method = method,
                 .request = request },
        .held_bytes = http_exchange_arena(x)->held_bytes,
        .ctx = job,
        .ended_cb = ended_cb,
    };
    struct agent_call *started = agent_call_start(job->upstream, &ask);
    if (started != NULL) {
        http_exchange_on_end(x, agent_call_abandon, started);
    }
}

static void get(struct job *job, const char *record,
                void (*ended_cb)(void *ctx, const struct agent_outcome *outcome)) {
    const struct platform_fields fields = { .key = span_str(record) };
    call(job, platform_request_make(PLATFORM_GET, &fields, &job->request), &job->request.base,
         ended_cb);
}

/* Borrows value until ended_cb. */
static void create(struct job *job, const char *record, struct span value,
                   void (*ended_cb)(void *ctx, const struct agent_outcome *outcome)) {
    const struct platform_fields fields = { .key = span_str(record), .value = value };
    call(job, platform_request_make(PLATFORM_PUT, &fields, &job->request), &job->request.base,
         ended_cb);
}

static struct span value_of(const struct agent_outcome *outcome) {
    const Novakms__V1__GetResponse *response = (const void *)outcome->answer;
    return (struct span){ response->value.data, response->value.len };
}

/* ---- Responses ---- */

/* Appends "name":"0x...", with the comma. */
static RC write_hex(struct writer *w, const char *name, struct span bytes) {
    TRY(write_u8(w, '"'));
    TRY(write_span(w, span_str(name)));
    TRY(write_span(w, SPAN_LIT("\":\"0x")));
    ENSURE(w->bytes - w->len >= HEX_TEXT_BYTES(bytes.len), TOO_BIG);
    hex_encode(bytes, (char *)w->ptr + w->len);
    w->len += 2 * bytes.len;
    return write_span(w, SPAN_LIT("\","));
}

/* The runtime's v is 0 or 1, also for messages. */
static RC write_signature(struct writer *w, struct eth_signature signature) {
    uint8_t *v = &signature.bytes[ETH_SIGNATURE_BYTES - 1];
    *v = (uint8_t)(*v - 27);
    return write_hex(w, "signature", (struct span){ signature.bytes, ETH_SIGNATURE_BYTES });
}

static size_t raw_tx_bytes_max(const struct eip1559_tx *tx) {
    return tx->data.len + tx->access_list.len + EIP1559_OVERHEAD_BYTES;
}

static RC write_signed_tx(const struct job *job, const struct secret *key, struct writer *w) {
    const size_t bytes = raw_tx_bytes_max(&job->tx);
    struct writer raw = { arena_take(http_exchange_arena(job->x), bytes), 0, bytes };
    ENSURE(raw.ptr != NULL, NOMEM);
    struct eth_signature signature;
    uint8_t hash[KECCAK256_BYTES];
    TRY(eip1559_sign(&job->tx, key, &signature));
    TRY(eip1559_encode(&job->tx, &signature, &raw));
    keccak256(writer_span(&raw), hash);
    TRY(write_hex(w, "raw_transaction", writer_span(&raw)));
    TRY(write_hex(w, "transaction_hash", (struct span){ hash, sizeof(hash) }));
    return write_signature(w, signature);
}

static RC write_response(struct job *job, struct span instance_wallet, struct writer *w) {
    const struct secret key = { job->key, sizeof(job->key) };
    struct eth_signature signature;
    ENSURE(w->ptr != NULL, NOMEM);
    TRY(write_u8(w, '{'));
    switch (job->route) {
    case ROUTE_ADDRESS:
        TRY(write_hex(w, "instance_wallet", instance_wallet));
        break;
    case ROUTE_SIGN:
        TRY(eth_sign_message(&key, job->message, &signature));
        TRY(write_signature(w, signature));
        break;
    case ROUTE_SIGN_TX:
        TRY(write_signed_tx(job, &key, w));
        break;
    }
    TRY(write_span(w, SPAN_LIT("\"address\":\"")));
    TRY(write_span(w, span_str(job->address)));
    return write_span(w, SPAN_LIT("\",\"app_id\":0}")); /* The runtime always reports 0. */
}

/* instance_wallet is used by ROUTE_ADDRESS only. */
static void respond(struct job *job, struct span instance_wallet) {
    const size_t bytes = RESPONSE_BYTES_MAX + 2 * raw_tx_bytes_max(&job->tx);
    struct writer w = { arena_take(http_exchange_arena(job->x), bytes), 0, bytes };
    struct rc rc = write_response(job, instance_wallet, &w);
    if (rc.err == E_OK) {
        agent_platform_respond(job->x, 200, writer_span(&w));
    } else {
        fail(job, err_text(rc.err));
    }
}

static void who_cb(void *ctx, const struct agent_outcome *outcome) {
    const Novakms__V1__WhoAmIResponse *who = (const void *)outcome->answer;
    if (who == NULL) {
        fail(ctx, outcome->why.text);
    } else {
        respond(ctx, (struct span){ who->wallet.data, who->wallet.len });
    }
}

/* Both records are stored, and match. */
static void use_wallet(struct job *job) {
    if (job->route == ROUTE_ADDRESS) {
        novakms__v1__who_am_irequest__init(&job->who);
        call(job, "WhoAmI", &job->who.base, who_cb);
    } else {
        respond(job, SPAN_EMPTY);
    }
}

/* ---- Loading and creating the wallet ---- */

static void key_read_cb(void *ctx, const struct agent_outcome *outcome);

static void address_created_cb(void *ctx, const struct agent_outcome *outcome) {
    if (outcome->answer == NULL) {
        fail(ctx, outcome->why.text);
    } else {
        use_wallet(ctx);
    }
}

static void key_created_cb(void *ctx, const struct agent_outcome *outcome) {
    if (outcome->answer == NULL && outcome->why.code != STATUS_ALREADY_EXISTS) {
        fail(ctx, outcome->why.text);
    } else {
        get(ctx, KEY_RECORD, key_read_cb);
    }
}

static void create_key(struct job *job) {
    const struct secret key = { job->key, sizeof(job->key) };
    struct wallet address;
    if (random_bytes(key.ptr, key.len).err != E_OK ||
        eth_wallet_of_key(&key, &address).err != E_OK) {
        fail(job, "no private key could be generated");
        return;
    }
    job->has_tried_create = true;
    create(job, KEY_RECORD, (struct span){ key.ptr, key.len }, key_created_cb);
}

/* The runtime stores 32 raw bytes, and also reads a key in hex. */
static RC load_key(struct job *job, struct span value, struct wallet *address) {
    const struct secret key = { job->key, sizeof(job->key) };
    TRY(value.len == key.len ? span_copy(value, key.ptr, key.len)
                             : hex_decode(value, key.ptr, key.len));
    TRY(eth_wallet_of_key(&key, address));
    (void)wallet_format(address, job->address);
    return OK;
}

static void key_read_cb(void *ctx, const struct agent_outcome *outcome) {
    struct job *job = ctx;
    struct wallet address;
    if (outcome->why.code == STATUS_NOT_FOUND && job->has_stored_address) {
        fail(job, KEY_RECORD " is missing, but " ADDRESS_RECORD
                             " exists; restore the key, or delete the address to get a new wallet");
    } else if (outcome->why.code == STATUS_NOT_FOUND && !job->has_tried_create) {
        create_key(job);
    } else if (outcome->answer == NULL) {
        fail(job, outcome->why.text);
    } else if (load_key(job, value_of(outcome), &address).err != E_OK) {
        fail(job, KEY_RECORD " does not hold a secp256k1 private key");
    } else if (!job->has_stored_address) {
        create(job, ADDRESS_RECORD, span_str(job->address), address_created_cb);
    } else if (!wallet_equal(&address, &job->stored_address)) {
        fail(job, ADDRESS_RECORD " does not match the private key; delete the address");
    } else {
        use_wallet(job);
    }
}

static void address_read_cb(void *ctx, const struct agent_outcome *outcome) {
    struct job *job = ctx;
    job->has_stored_address = outcome->answer != NULL;
    if (!job->has_stored_address && outcome->why.code != STATUS_NOT_FOUND) {
        fail(job, outcome->why.text);
    } else if (job->has_stored_address &&
               hex_decode(text_trim(value_of(outcome)), job->stored_address.bytes, WALLET_BYTES)
                       .err != E_OK) {
        fail(job, ADDRESS_RECORD " does not hold an address; delete it");
    } else {
        get(job, KEY_RECORD, key_read_cb);
    }
}

/* ---- Requests ---- */

static RC read_request(struct job *job, struct status *why) {
    const struct span body = http_exchange_request(job->x)->body;
    struct arena *arena = http_exchange_arena(job->x);
    switch (job->route) {
    case ROUTE_SIGN:
        return agent_sign_request_message(body, arena, &job->message, why);
    case ROUTE_SIGN_TX:
        return agent_sign_request_tx(body, arena, &job->tx, why);
    case ROUTE_ADDRESS:
        break;
    }
    return OK;
}

static void start(struct agent_upstream *upstream, struct http_exchange *x, enum route route) {
    if (!agent_platform_admit(x)) {
        return;
    }
    const struct job first = { .upstream = upstream, .x = x, .route = route };
    struct job *job = arena_take(http_exchange_arena(x), sizeof(*job));
    if (job == NULL) {
        fail(&first, err_text(E_NOMEM));
        return;
    }
    *job = first;
    struct status why = { 0 };
    struct rc rc = read_request(job, &why);
    if (rc.err == E_OK) {
        get(job, ADDRESS_RECORD, address_read_cb);
    } else if (rc.err == E_MALFORMED) {
        agent_platform_refuse(x, 400, why.text);
    } else {
        fail(job, err_text(rc.err));
    }
}

static void address_cb(void *ctx, struct http_exchange *x) {
    start(ctx, x, ROUTE_ADDRESS);
}

static void sign_cb(void *ctx, struct http_exchange *x) {
    start(ctx, x, ROUTE_SIGN);
}

static void sign_tx_cb(void *ctx, struct http_exchange *x) {
    start(ctx, x, ROUTE_SIGN_TX);
}

void agent_app_wallet_add_routes(struct http_site *site, struct agent_upstream *upstream) {
    static const struct http_route routes[] = {
        { .path = "/v1/app-wallet/address", .verbs = HTTP_VERB_BIT(GET), .handle = address_cb },
        { .path = "/v1/app-wallet/sign", .verbs = HTTP_VERB_BIT(POST), .handle = sign_cb },
        { .path = "/v1/app-wallet/sign-tx", .verbs = HTTP_VERB_BIT(POST), .handle = sign_tx_cb },
    };
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
        struct http_route route = routes[i];
        route.body_bytes_max = BODY_BYTES_MAX;
        route.is_cheap = true;
        route.ctx = upstream;
        http_site_add(site, &route);
    }
}
