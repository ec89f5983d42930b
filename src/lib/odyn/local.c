/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/hex.h"
#include "crypto/random.h"
#include "odyn/worker.h"

/* One job on libuv's pool, with copies of all it needs: whoever asked may be gone before it ends. */
struct work {
    uv_work_t request;
    struct local *owner;
    enum odyn_ask_kind kind;
    uint8_t nonce[ENVELOPE_NONCE_BYTES];
    uint8_t der[ENVELOPE_DER_BYTES];
    struct secret in;
    size_t in_len;
    struct secret out;
    struct status why;
    struct odyn_done done;
};

struct local {
    struct odyn_desk desk;
    struct odyn_desk_cfg cfg;
    struct odyn_local *shared;
    struct work *work; /* Whose answer is wanted. NULL: none. */
    unsigned work_count;
    bool is_closed;
    void (*closed_cb)(void *);
    void *closed_ctx;
};

static void free_work(struct work *work) {
    secret_close(&work->in);
    secret_close(&work->out);
    secret_wipe(work, sizeof(*work));
    free(work);
}

static void free_if_done(struct local *local) {
    if (local->is_closed && local->work_count == 0) {
        void (*closed_cb)(void *) = local->closed_cb;
        void *closed_ctx = local->closed_ctx;
        free(local);
        closed_cb(closed_ctx);
    }
}

/* ---- On the pool ---- */

static RC refuse(struct work *work, const char *what) {
    status_set(&work->why, STATUS_INVALID_ARGUMENT, "The local key refuses %s: %s.",
               odyn_ask_path(work->kind), what);
    return ERR(INVALID);
}

static RC read_peer(struct work *work, struct envelope_public *out) {
    struct rc rc = envelope_public_parse((struct span){ work->der, sizeof(work->der) }, out);
    return rc.err == E_MALFORMED ? refuse(work, "the other's key is no P-384 key") : rc;
}

static RC use_nonce(struct odyn_local *shared, const struct work *work,
                    const struct envelope_public *peer) {
    uv_mutex_lock(&shared->lock);
    struct rc rc = odyn_nonces_use(&shared->nonces, peer, work->nonce);
    uv_mutex_unlock(&shared->lock);
    return rc;
}

static RC decrypt(struct odyn_local *shared, struct work *work) {
    struct envelope_public peer;
    TRY(read_peer(work, &peer));
    if (use_nonce(shared, work, &peer).err != E_OK) {
        return refuse(work, "the nonce was used before");
    }
    const struct envelope envelope = { shared->key, &peer, work->nonce };
    const struct span sealed = { work->in.ptr, work->in_len };
    struct rc rc = envelope_open(&envelope, sealed, work->out.ptr);
    if (rc.err == E_BAD_AUTH) {
        return refuse(work, "it does not open");
    }
    TRY(rc);
    const struct span plain = { work->out.ptr, sealed.len - ENVELOPE_TAG_BYTES };
    if (!span_is_utf8(plain)) {
        return refuse(work, "the text is not UTF-8");
    }
    work->done.plain = (struct odyn_plain){ work->out.ptr, plain.len };
    return OK;
}

/* The ciphertext goes behind its hex. */
static RC encrypt(struct odyn_local *shared, struct work *work) {
    struct envelope_public peer;
    TRY(read_peer(work, &peer));
    TRY(random_bytes(work->done.ciphertext.nonce, ENVELOPE_NONCE_BYTES));
    const struct envelope envelope = { shared->key, &peer, work->done.ciphertext.nonce };
    const size_t len = work->in_len + ENVELOPE_TAG_BYTES;
    uint8_t *sealed = work->out.ptr + HEX_TEXT_BYTES(len);
    TRY(envelope_seal(&envelope, (struct span){ work->in.ptr, work->in_len }, sealed));
    hex_encode((struct span){ sealed, len }, (char *)work->out.ptr);
    work->done.ciphertext.hex = (struct span){ work->out.ptr, 2 * len };
    return OK;
}

static RC sign(struct odyn_local *shared, struct work *work) {
    const struct identity_signer *signer = &shared->signer;
    uv_mutex_lock(&shared->lock);
    struct rc rc = signer->sign_text(signer->ctx, (struct span){ work->in.ptr, work->in_len },
                                     &work->done.signature);
    uv_mutex_unlock(&shared->lock);
    return rc;
}

static RC run(struct odyn_local *shared, struct work *work) {
    switch (work->kind) {
    case ODYN_ASK_ADDRESS:
        work->done.wallet = shared->signer.wallet;
        return OK;
    case ODYN_ASK_KEY:
        work->done.key = shared->key->public_key;
        return OK;
    case ODYN_ASK_DECRYPT:
        return decrypt(shared, work);
    case ODYN_ASK_ENCRYPT:
        return encrypt(shared, work);
    case ODYN_ASK_SIGN:
        return sign(shared, work);
    }
    return ERR(INVALID);
}

static void work_cb(uv_work_t *request) {
    struct work *work = request->data;
    work->done.rc = run(work->owner->shared, work);
}

/* ---- On the loop ---- */

static void worked_cb(uv_work_t *request, int status) {
    struct work *work = request->data;
    struct local *local = work->owner;
    if (local->work == work && status == 0) {
        if (work->done.rc.err != E_OK && work->why.text[0] == '\0') {
            odyn_ask_explain(work->kind, work->done.rc.err, &work->why);
        }
        local->cfg.answered_cb(local->cfg.ctx, &work->done);
    }
    local->work = local->work == work ? NULL : local->work;
    free_work(work);
    local->work_count--;
    free_if_done(local);
}

static RC copy_in(struct work *work, const struct odyn_ask *ask) {
    TRY(span_copy(ask->der, work->der, sizeof(work->der)));
    if (ask->kind == ODYN_ASK_DECRYPT) {
        memcpy(work->nonce, ask->sealed.nonce, sizeof(work->nonce));
        work->in_len = ask->sealed.hex.len / 2;
        TRY(secret_init(&work->in, work->in_len));
        TRY(secret_init(&work->out, work->in_len));
        return hex_decode(ask->sealed.hex, work->in.ptr, work->in_len);
    }
    work->in_len = ask->text.len;
    TRY(secret_init(&work->in, work->in_len + 1));
    const size_t sealed_len = ask->text.len + ENVELOPE_TAG_BYTES;
    TRY(secret_init(&work->out, HEX_TEXT_BYTES(sealed_len) + sealed_len));
    return span_copy(ask->text, work->in.ptr, work->in.len);
}

static RC ask_local(struct odyn_desk *desk, const struct odyn_ask *ask) {
    struct local *local = (struct local *)desk;
    struct work *work = calloc(1, sizeof(*work));
    ENSURE(work != NULL, NOMEM);
    work->request.data = work;
    work->owner = local;
    work->kind = ask->kind;
    work->done.why = &work->why;
    struct rc rc = copy_in(work, ask);
    if (rc.err == E_OK && uv_queue_work(local->cfg.loop, &work->request, work_cb, worked_cb) != 0) {
        rc = ERR(NOMEM);
    }
    if (rc.err != E_OK) {
        free_work(work);
        return rc;
    }
    local->work = work;
    local->work_count++;
    return OK;
}

static void forget_local(struct odyn_desk *desk) {
    struct local *local = (struct local *)desk;
    local->work = NULL; /* It wipes itself when it ends. */
}

static void close_local(struct odyn_desk *desk, void *closed_ctx, void (*closed_cb)(void *)) {
    struct local *local = (struct local *)desk;
    local->work = NULL;
    local->is_closed = true;
    local->closed_cb = closed_cb;
    local->closed_ctx = closed_ctx;
    free_if_done(local);
}

static const struct odyn_desk_ops local_ops = { ask_local, forget_local, close_local };

RC odyn_local_init(struct odyn_desk **out, const struct odyn_desk_cfg *cfg,
                   struct odyn_local *shared) {
    *out = NULL;
    struct local *local = calloc(1, sizeof(*local));
    ENSURE(local != NULL, NOMEM);
    local->desk.ops = &local_ops;
    local->cfg = *cfg;
    local->shared = shared;
    *out = (struct odyn_desk *)local;
    return OK;
}
