/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/secret_json.h"
#include "odyn/conn.h"
#include "odyn/request.h"
#include "odyn/worker.h"

/* More than everything in a request or an answer but its longest text. */
#define REST_BYTES 4096
#define SIGNATURES_PER_CHECK 64u

struct remote {
    struct odyn_desk desk;
    struct odyn_desk_cfg cfg;
    const struct odyn_url *url;
    struct odyn_known *known;
    struct odyn_conn *conn;
    struct odyn_ask ask; /* Its spans may be gone by the time of the answer: only lengths count. */
    uint8_t signed_text[ODYN_TEXT_BYTES_MAX]; /* A copy, for the check. */
    void (*closed_cb)(void *);
    void *closed_ctx;
};

static RC write_request(const struct odyn_ask *ask, struct writer *w) {
    switch (ask->kind) {
    case ODYN_ASK_ADDRESS:
    case ODYN_ASK_KEY:
        return OK;
    case ODYN_ASK_DECRYPT:
        return odyn_request_decrypt(w, ask->sealed.nonce, ask->sealed.hex, ask->der);
    case ODYN_ASK_ENCRYPT:
        return odyn_request_encrypt(w, ask->text, ask->der);
    case ODYN_ASK_SIGN:
        return odyn_request_sign(w, ask->text);
    }
    return ERR(INVALID);
}

static size_t answer_bytes_max(const struct odyn_ask *ask) {
    switch (ask->kind) {
    case ODYN_ASK_ADDRESS:
    case ODYN_ASK_KEY:
    case ODYN_ASK_SIGN:
        break;
    case ODYN_ASK_DECRYPT: /* Each byte may be escaped. */
        return ask->sealed.hex.len / 2 * SECRET_JSON_ESCAPE_BYTES_MAX + REST_BYTES;
    case ODYN_ASK_ENCRYPT:
        return 2 * ask->text.len + REST_BYTES;
    }
    return REST_BYTES;
}

static RC ask_remote(struct odyn_desk *desk, const struct odyn_ask *ask) {
    struct remote *remote = (struct remote *)desk;
    remote->ask = *ask;
    if (ask->kind == ODYN_ASK_SIGN) {
        TRY(span_copy(ask->text, remote->signed_text, sizeof(remote->signed_text)));
    }
    struct writer w;
    TRY(odyn_conn_write(
        remote->conn, secret_json_string_bytes(ask->text) + ask->sealed.hex.len + REST_BYTES, &w));
    TRY(write_request(ask, &w));
    const struct odyn_conn_call call = {
        .path = odyn_ask_path(ask->kind),
        .body_len = w.len,
        .answer_bytes_max = answer_bytes_max(ask),
        .is_repeatable = ask->kind != ODYN_ASK_DECRYPT,
    };
    return odyn_conn_call(remote->conn, &call);
}

static void forget_remote(struct odyn_desk *desk) {
    const struct remote *remote = (const struct remote *)desk;
    odyn_conn_forget(remote->conn);
}

static RC refuse_length(const struct odyn_answer *answer, const char *field, size_t len,
                        struct status *why) {
    status_set(
        why, STATUS_INTERNAL,
        "In Odyn's answer to %s the field %s has %zu bytes, which is not what was asked for.",
        answer->path, field, len);
    return ERR(MALFORMED);
}

static RC take_plain(const struct remote *remote, const struct odyn_answer *answer,
                     struct odyn_done *done, struct status *why) {
    struct span text = SPAN_EMPTY;
    TRY(odyn_answer_secret(answer, "plaintext", &text, why));
    if (text.len + ENVELOPE_TAG_BYTES != remote->ask.sealed.hex.len / 2) {
        return refuse_length(answer, "plaintext", text.len, why);
    }
    done->plain = (struct odyn_plain){ (uint8_t *)(uintptr_t)text.ptr, text.len };
    return OK;
}

static RC take_sealed(const struct remote *remote, const struct odyn_answer *answer,
                      struct odyn_done *done, struct status *why) {
    struct odyn_answer_sealed sealed;
    TRY(odyn_answer_sealed(answer, &sealed, why));
    TRY(odyn_known_key(remote->known, &sealed.sender, why));
    if (sealed.hex.len / 2 != remote->ask.text.len + ENVELOPE_TAG_BYTES) {
        return refuse_length(answer, "encrypted_data", sealed.hex.len / 2, why);
    }
    memcpy(done->ciphertext.nonce, sealed.nonce, sizeof(done->ciphertext.nonce));
    done->ciphertext.hex = sealed.hex;
    return OK;
}

/* Whoever gets these signatures checks each, which costs a tenth of a call: the first here, and then a
 * sample, show when Odyn signs wrongly. */
static RC check_signature(struct odyn_known *known, struct span text,
                          const struct odyn_signature *made, struct status *why) {
    bool is_sampled = known->signature_count % SIGNATURES_PER_CHECK == 0;
    known->signature_count++;
    return is_sampled ? odyn_known_signature(known, text, made, why)
                      : odyn_known_wallet(known, &made->wallet, why);
}

static RC take_signature(const struct remote *remote, const struct odyn_answer *answer,
                         struct odyn_done *done, struct status *why) {
    struct odyn_signature made;
    const struct span text = { remote->signed_text, remote->ask.text.len };
    TRY(odyn_answer_sign(answer, &made, why));
    TRY(check_signature(remote->known, text, &made, why));
    done->signature = made.signature;
    return OK;
}

static RC take_answer(const struct remote *remote, const struct odyn_answer *answer,
                      struct odyn_done *done, struct status *why) {
    switch (remote->ask.kind) {
    case ODYN_ASK_ADDRESS:
        TRY(odyn_answer_address(answer, &done->wallet, why));
        return odyn_known_wallet(remote->known, &done->wallet, why);
    case ODYN_ASK_KEY:
        TRY(odyn_answer_encryption_key(answer, &done->key, why));
        return odyn_known_key(remote->known, &done->key, why);
    case ODYN_ASK_DECRYPT:
        return take_plain(remote, answer, done, why);
    case ODYN_ASK_ENCRYPT:
        return take_sealed(remote, answer, done, why);
    case ODYN_ASK_SIGN:
        return take_signature(remote, answer, done, why);
    }
    return ERR(INVALID);
}

static void answered_cb(void *ctx, const struct odyn_conn_answer *got) {
    const struct remote *remote = ctx;
    struct status why = { .code = STATUS_OK };
    struct odyn_done done = { .rc = got->rc, .why = &why };
    const struct odyn_answer answer = {
        .path = odyn_ask_path(remote->ask.kind),
        .text = { got->body, got->body_len },
        .known_key = remote->known->has_key ? &remote->known->key : NULL,
    };
    if (got->rc.err != E_OK) {
        odyn_ask_explain(remote->ask.kind, got->rc.err, &why);
    } else if (got->status != 200) {
        done.rc = odyn_answer_refusal(&answer, got->status, remote->url->host, &why);
    } else {
        done.rc = take_answer(remote, &answer, &done, &why);
    }
    remote->cfg.answered_cb(remote->cfg.ctx, &done);
}

/* ---- Life ---- */

static void conn_closed_cb(void *ctx) {
    struct remote *remote = ctx;
    void (*closed_cb)(void *) = remote->closed_cb;
    void *closed_ctx = remote->closed_ctx;
    free(remote);
    closed_cb(closed_ctx);
}

static void close_remote(struct odyn_desk *desk, void *closed_ctx, void (*closed_cb)(void *)) {
    struct remote *remote = (struct remote *)desk;
    remote->closed_cb = closed_cb;
    remote->closed_ctx = closed_ctx;
    odyn_conn_close(&remote->conn, remote, conn_closed_cb);
}

static const struct odyn_desk_ops remote_ops = { ask_remote, forget_remote, close_remote };

RC odyn_remote_init(struct odyn_desk **out, const struct odyn_desk_cfg *cfg,
                    const struct odyn_url *url, struct odyn_known *known) {
    *out = NULL;
    struct remote *remote = calloc(1, sizeof(*remote));
    ENSURE(remote != NULL, NOMEM);
    remote->desk.ops = &remote_ops;
    remote->cfg = *cfg;
    remote->url = url;
    remote->known = known;
    const struct odyn_conn_cfg conn_cfg = { .loop = cfg->loop,
                                            .address = url->address,
                                            .host = url->host,
                                            .answered_cb = answered_cb,
                                            .ctx = remote };
    struct rc rc = odyn_conn_init(&remote->conn, &conn_cfg);
    if (rc.err != E_OK) {
        free(remote);
        return rc;
    }
    *out = &remote->desk;
    return OK;
}
