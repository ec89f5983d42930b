/* SPDX-License-Identifier: Apache-2.0 */
/* The client side of the Python and Rust nodes' protocol: probing with GET /status, and signed,
 * encrypted requests to POST /sync. */
#include "takeover/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/url.h"
#include "http_api/envelope.h"
#include "takeover/enclave.h"
#include "takeover/message.h"
#include "takeover/web.h"

#define PROBE_TIMEOUT_MS 3000u
/* Long enough for an old node to encrypt and send all its data. */
#define SYNC_TIMEOUT_MS 60000u
#define PAGE_BYTES_MAX 65536u
#define ENVELOPE_BYTES 1024u /* The size of an envelope without its ciphertext. */
/* Holds a snapshot in hex, its plaintext, and the copies made on the way. */
#define ARENA_BYTES_MAX ((size_t)64 * 1024 * 1024)
#define FIELD_BYTES 192
/* The pause after a 429. A refused request costs nothing of the old node's allowance, and each unit of that goes
 * to whoever asks first, so with a longer pause a busy application would get all of it. */
#define LIMITED_PAUSE_MS 100u
#define PROBE_COUNT_MAX (TAKEOVER_WEB_COUNT_MAX / 2)

/* A recent probe that found an old node with a secret. */
struct probed {
    struct wallet wallet;
    struct takeover_about about;
    uint64_t until_ms;
};

struct takeover_client {
    struct takeover_client_cfg cfg;
    struct takeover_web *web;
    struct arena arena; /* Reset for each call. */
    struct takeover_request probes[TAKEOVER_WEB_COUNT_MAX];
    struct probed recent[PROBE_COUNT_MAX]; /* A ring. */
    size_t recent_idx;
};

/* ---- Identifying old nodes ---- */

static bool is_true(const struct secret_json_member *member) {
    return span_equal(member->text, SPAN_LIT("true"));
}

/* Reads the named members. Returns false if text is not a JSON object. */
static bool read_object(struct span text, struct secret_json_member *members, size_t count) {
    struct secret_json_object object = { .members = members, .member_count = count };
    struct reader r = { text.ptr, text.len };
    return span_is_utf8(text) && secret_json_read(&r, &object).err == E_OK && object.is_object;
}

/* Reads a member's /status, unless it names another wallet than the registered one. Only new
 * nodes have "writers" there. */
static void take_status(struct span text, const struct wallet *wallet, struct takeover_about *out) {
    struct secret_json_member top[] = { { .name = "node" }, { .name = "data_store" } };
    struct secret_json_member node[] = { { .name = "tee_wallet" },
                                         { .name = "service_available" },
                                         { .name = "writers" },
                                         { .name = "master_secret_initialized" } };
    struct wallet said = { 0 };
    if (!read_object(text, top, 2) || top[1].kind == SECRET_JSON_ABSENT ||
        !read_object(top[0].text, node, 4) || wallet_parse(node[0].text, &said).err != E_OK ||
        !wallet_equal(&said, wallet)) {
        return;
    }
    out->kind = node[2].kind == SECRET_JSON_ABSENT ? TAKEOVER_OLD : TAKEOVER_NEW;
    out->serves = is_true(&node[1]);
    out->has_secret = is_true(&node[3]);
}

/* Of all nodes, only a Python node has a rate limit for /status that responds in this form. */
static bool is_python_limit(const struct takeover_request *r) {
    struct secret_json_member detail = { .name = "detail" };
    return r->code == 429 && read_object((struct span){ r->answer, r->answer_len }, &detail, 1) &&
           detail.kind == SECRET_JSON_STRING;
}

/* Classifies a member by its responses to an upgrade request and to /status. A new node whose
 * TLS port is published directly also answers the upgrade with 404. */
static void judge(const struct auth_instance *member, const struct takeover_request answers[2],
                  struct takeover_about *out) {
    const struct span page = { answers[1].answer, answers[1].answer_len };
    *out = (struct takeover_about){ .kind = TAKEOVER_SILENT };
    if (answers[0].rc.err == E_OK && answers[0].code == 101) {
        out->kind = TAKEOVER_NEW;
    } else if (is_python_limit(&answers[1])) { /* Assume what makes this node wait. */
        *out = (struct takeover_about){ .kind = TAKEOVER_OLD, .serves = true, .has_secret = true };
    } else if (answers[0].rc.err == E_OK && (answers[0].code == 404 || answers[0].code == 429) &&
               answers[1].rc.err == E_OK && answers[1].code == 200) {
        take_status(page, &member->wallet, out);
    }
}

static void probe_some(struct takeover_client *client, const struct auth_instance *const *members,
                       size_t count, struct takeover_about *const *about) {
    static const char *const upgrade[] = { "Connection: Upgrade", "Upgrade: novakms", NULL };
    char bases[PROBE_COUNT_MAX][URL_TARGET_BYTES];
    struct takeover_request *requests = client->probes;
    for (size_t i = 0; i < count; i++) {
        struct rc rc = url_target(members[i]->url, bases[i]);
        (void)rc.err; /* An empty URL makes the request fail. */
        const struct takeover_request ask = { .base = bases[i],
                                              .timeout_ms = PROBE_TIMEOUT_MS,
                                              .answer_bytes_max = PAGE_BYTES_MAX };
        requests[2 * i] = ask;
        requests[2 * i].path = "/novakms";
        requests[2 * i].fields = upgrade;
        requests[2 * i + 1] = ask;
        requests[2 * i + 1].path = "/status";
    }
    takeover_web_do(client->web, requests, 2 * count);
    for (size_t i = 0; i < count; i++) {
        judge(members[i], &requests[2 * i], about[i]);
        if (about[i]->kind == TAKEOVER_OLD && about[i]->has_secret) {
            client->recent[client->recent_idx] =
                (struct probed){ members[i]->wallet, *about[i],
                                 clock_mono_ms() + client->cfg.round_ms };
            client->recent_idx = (client->recent_idx + 1) % PROBE_COUNT_MAX;
        }
        takeover_request_close(&requests[2 * i]);
        takeover_request_close(&requests[2 * i + 1]);
    }
}

static bool recall(const struct takeover_client *client, const struct wallet *wallet,
                   struct takeover_about *out) {
    const uint64_t now_ms = clock_mono_ms();
    for (size_t i = 0; i < PROBE_COUNT_MAX; i++) {
        if (now_ms < client->recent[i].until_ms &&
            wallet_equal(&client->recent[i].wallet, wallet)) {
            *out = client->recent[i].about;
            return true;
        }
    }
    return false;
}

void takeover_client_probe(struct takeover_client *client,
                           const struct auth_instance *const *members, size_t count,
                           struct takeover_about *about) {
    const struct auth_instance *due[PROBE_COUNT_MAX];
    struct takeover_about *results[PROBE_COUNT_MAX];
    size_t due_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!recall(client, &members[i]->wallet, &about[i])) {
            due[due_count] = members[i];
            results[due_count++] = &about[i];
        }
        if (due_count == PROBE_COUNT_MAX || (due_count > 0 && i + 1 == count)) {
            probe_some(client, due, due_count, results);
            due_count = 0;
        }
    }
}

/* ---- POST /sync ---- */

/* One exchange with a member. */
struct talk {
    struct takeover_client *client;
    const struct auth_instance *member;
    struct takeover_enclave *enclave;
    struct status *why;
    char base[URL_TARGET_BYTES];
    char proof[HTTP_API_PROOF_SIGNATURE_BYTES];
};

static void talk_close(struct talk *talk) {
    takeover_enclave_close(&talk->enclave);
}

/* Sets *why to the HTTP status and the old node's own error message. */
static RC refuse(struct status *why, const struct takeover_request *r) {
    struct secret_json_member message = { .name = "message" };
    char text[LOG_PEER_TEXT_BYTES] = "";
    if (r->code == 429) {
        return FAIL(why, UNAVAILABLE,
                    "its rate limit is used up (429 to %s): have applications call less often",
                    r->path);
    }
    if (read_object((struct span){ r->answer, r->answer_len }, &message, 1) &&
        message.kind == SECRET_JSON_STRING) {
        (void)log_peer_text(message.text, text);
    }
    status_set(why, STATUS_UNAVAILABLE, "it responded %u%s%s to %s", r->code,
               text[0] == '\0' ? "" : " ", text, r->path);
    return r->code == 500 ? ERR(IO) : ERR(DENIED);
}

/* Sends the request, and copies the response body into the arena. */
static RC exchange(const struct talk *talk, struct takeover_request *r, struct span *answer) {
    struct takeover_client *client = talk->client;
    r->base = talk->base;
    takeover_web_do(client->web, r, 1);
    const uint64_t until_ms = clock_mono_ms() + 2 * (uint64_t)client->cfg.round_ms;
    while (r->code == 429 && clock_mono_ms() < until_ms &&
           client->cfg.pause_cb(client->cfg.ctx, LIMITED_PAUSE_MS)) {
        takeover_request_close(r);
        takeover_web_do(client->web, r, 1);
    }
    struct rc rc = r->rc;
    if (rc.err != E_OK) {
        *talk->why = r->why;
    } else if (r->code != 200) {
        rc = refuse(talk->why, r);
    } else {
        uint8_t *copy = arena_take(&client->arena, r->answer_len);
        rc = copy == NULL
                 ? ERR(NOMEM)
                 : span_copy((struct span){ r->answer, r->answer_len }, copy, r->answer_len);
        *answer = (struct span){ copy, r->answer_len };
    }
    takeover_request_close(r);
    return rc;
}

/* Fetches a nonce from the member, and writes the headers that authenticate this node. */
static RC prove(struct talk *talk, char fields[4][FIELD_BYTES]) {
    struct takeover_request ask = { .path = "/nonce",
                                    .timeout_ms = PROBE_TIMEOUT_MS,
                                    .answer_bytes_max = PAGE_BYTES_MAX };
    struct span body = SPAN_EMPTY;
    char nonce[TAKEOVER_NONCE_BYTES];
    char text[TAKEOVER_PROOF_BYTES];
    char wallet[WALLET_TEXT_BYTES];
    struct eth_signature signature;
    TRY(exchange(talk, &ask, &body));
    TRY(takeover_nonce_read(body, nonce));
    uint64_t now_s = state_clock_unix_ms(talk->client->cfg.clock, clock_mono_ms()) / 1000;
    TRY(takeover_enclave_sign(
        talk->enclave, span_str(takeover_proof_text(nonce, &talk->member->wallet, now_s, text)),
        &signature, talk->why));
    (void)snprintf(fields[0], FIELD_BYTES, "x-kms-signature: %s",
                   http_api_proof_signature_text(&signature, talk->proof));
    (void)snprintf(fields[1], FIELD_BYTES, "x-kms-nonce: %s", nonce);
    (void)snprintf(fields[2], FIELD_BYTES, "x-kms-timestamp: %" PRIu64, now_s);
    (void)snprintf(fields[3], FIELD_BYTES, "x-kms-wallet: %s",
                   wallet_format(takeover_enclave_wallet(talk->enclave), wallet));
    return OK;
}

/* Verifies that the member has signed its response to this request. */
static RC check_proof(const struct talk *talk, const char *said) {
    struct eth_signature signature;
    struct wallet signer = { 0 };
    char text[HTTP_API_PROOF_ANSWER_BYTES];
    const struct span signed_text =
        http_api_proof_answer_text(span_str(talk->proof), &talk->member->wallet, text);
    if (hex_decode(span_str(said), signature.bytes, sizeof(signature.bytes)).err != E_OK ||
        eth_recover_message(signed_text, &signature, &signer).err != E_OK ||
        !wallet_equal(&signer, &talk->member->wallet)) {
        return FAIL(talk->why, BAD_AUTH, "its response is not signed by the registered wallet");
    }
    return OK;
}

static RC open_answer(const struct talk *talk, struct span answer, struct span *plain) {
    const struct span registered = { talk->member->tee_pubkey, talk->member->tee_pubkey_len };
    struct http_api_body body;
    struct odyn_ciphertext ciphertext;
    size_t at = 0;
    if (http_api_body_read(answer, &body, &at).err != E_OK ||
        http_api_envelope_open(&body, registered, &ciphertext) != PLATFORM_FINE) {
        return FAIL(talk->why, BAD_AUTH, "its response is not encrypted with the registered key");
    }
    return takeover_enclave_decrypt(talk->enclave, &ciphertext, registered, plain, talk->why);
}

/* hash identifies the master secret that both nodes hold. It is NULL in the request for that
 * secret. */
static RC post(struct talk *talk, const char *plain, const uint8_t *hash, struct span *answer) {
    struct takeover_client *client = talk->client;
    const struct span receiver = { talk->member->tee_pubkey, talk->member->tee_pubkey_len };
    char fields[5][FIELD_BYTES];
    char hmac[TAKEOVER_HMAC_TEXT_BYTES];
    struct odyn_ciphertext ciphertext;
    struct takeover_request r = {
        .path = "/sync",
        .fields = (const char *const[]){ fields[0], fields[1], fields[2], fields[3],
                                         hash == NULL ? NULL : fields[4], NULL },
        .timeout_ms = SYNC_TIMEOUT_MS,
        .answer_bytes_max = 2 * TAKEOVER_SNAPSHOT_BYTES_MAX + ENVELOPE_BYTES,
    };
    struct span body = SPAN_EMPTY;
    TRY(takeover_enclave_encrypt(talk->enclave, span_str(plain), receiver, &ciphertext, talk->why));
    TRY(http_api_envelope_write(&ciphertext, takeover_enclave_key(talk->enclave), &client->arena,
                                &r.body));
    TRY(prove(talk, fields));
    if (hash != NULL) {
        TRY(takeover_sign_body(client->cfg.keys, hash, r.body, hmac));
        (void)snprintf(fields[4], FIELD_BYTES, "x-sync-signature: %s", hmac);
    }
    TRY(exchange(talk, &r, &body));
    TRY(check_proof(talk, r.proof));
    return open_answer(talk, body, answer);
}

static RC begin(struct takeover_client *client, const struct auth_instance *member,
                struct status *why, struct talk *talk) {
    *talk = (struct talk){ .client = client, .member = member, .why = why };
    *why = (struct status){ 0 };
    arena_reset(&client->arena);
    if (url_target(member->url, talk->base).err != E_OK) {
        return FAIL(why, MALFORMED,
                    "its URL in the registry is not https://HOST or https://HOST:PORT");
    }
    const struct takeover_enclave_cfg cfg = { .odyn_url = client->cfg.odyn_url,
                                              .stop = client->cfg.stop,
                                              .arena = &client->arena,
                                              .plain_bytes_max = TAKEOVER_SNAPSHOT_BYTES_MAX };
    return takeover_enclave_open(&talk->enclave, &cfg, why);
}

/* ---- Requests ---- */

static RC open_secret(struct span answer, const struct envelope_key *key, const uint8_t *hash,
                      struct secret *out, struct status *why) {
    uint8_t found[KEYS_HASH_BYTES];
    TRY(secret_init(out, KDF_MASTER_BYTES));
    TRY(takeover_open_secret(answer, key, out->ptr));
    keccak256((struct span){ out->ptr, out->len }, found);
    if (!span_equal((struct span){ found, sizeof(found) }, (struct span){ hash, sizeof(found) })) {
        return FAIL(why, BAD_AUTH, "its master secret does not match the hash on chain");
    }
    return OK;
}

RC takeover_client_fetch(struct takeover_client *client, const struct auth_instance *member,
                         const uint8_t hash[static KEYS_HASH_BYTES], struct secret *out,
                         struct status *why) {
    AUTO(talk_close) struct talk talk;
    AUTO(envelope_key_close) struct envelope_key key = { 0 };
    char plain[TAKEOVER_REQUEST_BYTES];
    struct span answer = SPAN_EMPTY;
    struct rc rc = begin(client, member, why, &talk);
    rc = rc.err == E_OK ? envelope_key_init(&key) : rc;
    if (rc.err == E_OK) {
        (void)takeover_ask_secret(takeover_enclave_wallet(talk.enclave), &key.public_key, plain);
        rc = post(&talk, plain, NULL, &answer);
    }
    rc = rc.err == E_OK ? open_secret(answer, &key, hash, out, why) : rc;
    if (rc.err != E_OK) {
        status_complete(why, rc);
    }
    return rc;
}

RC takeover_client_mark(struct takeover_client *client, const struct auth_instance *member,
                        const uint8_t hash[static KEYS_HASH_BYTES],
                        const struct takeover_marker *marker, struct status *why) {
    AUTO(talk_close) struct talk talk;
    char plain[TAKEOVER_REQUEST_BYTES];
    struct span answer = SPAN_EMPTY;
    TRY(begin(client, member, why, &talk));
    uint64_t now_unix_ms = state_clock_unix_ms(client->cfg.clock, clock_mono_ms());
    return post(&talk, takeover_ask_marker(marker, now_unix_ms, plain), hash, &answer);
}

RC takeover_client_snapshot(struct takeover_client *client, const struct auth_instance *member,
                            const uint8_t hash[static KEYS_HASH_BYTES], struct span *text,
                            struct status *why) {
    AUTO(talk_close) struct talk talk;
    char plain[TAKEOVER_REQUEST_BYTES];
    struct rc rc = begin(client, member, why, &talk);
    if (rc.err == E_OK) {
        (void)takeover_ask_snapshot(takeover_enclave_wallet(talk.enclave), plain);
        rc = post(&talk, plain, hash, text);
    }
    if (rc.err == E_TOO_BIG) {
        rc = FAIL(why, TOO_BIG, "its snapshot is too large: have applications delete data");
    } else if (rc.err ==
               E_IO) { /* Also the old node's response when it cannot encrypt that much. */
        status_complete(why, rc);
        status_lead(why, "its snapshot may be too large: ");
    } else if (rc.err != E_OK) {
        status_complete(why, rc);
    }
    return rc;
}

/* ---- Lifecycle ---- */

RC takeover_client_init(struct takeover_client **out, const struct takeover_client_cfg *cfg) {
    *out = NULL;
    AUTO(takeover_client_close) struct takeover_client *client = calloc(1, sizeof(*client));
    ENSURE(client != NULL, NOMEM);
    client->cfg = *cfg;
    arena_init(&client->arena, ARENA_BYTES_MAX);
    const struct takeover_web_cfg web = { .proxy = cfg->proxy, .stop = cfg->stop };
    TRY(takeover_web_init(&client->web, &web));
    *out = client;
    client = NULL;
    return OK;
}

void takeover_client_close(struct takeover_client **client) {
    if (*client == NULL) {
        return;
    }
    takeover_web_close(&(*client)->web);
    arena_close(&(*client)->arena);
    free(*client);
    *client = NULL;
}
