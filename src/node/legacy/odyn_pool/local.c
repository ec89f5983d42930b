/* SPDX-License-Identifier: Apache-2.0 */
/* The pool's worker for development nodes, which have no Odyn. It signs, encrypts and decrypts with a
 * local key on libuv's thread pool, and refuses the requests that Odyn would refuse. */
#include <stdlib.h>

#include "base/hex.h"
#include "crypto/random.h"
#include "odyn_pool/worker.h"

/* One job on the thread pool. It owns copies of its input, because the caller may cancel it. */
struct work {
    uv_work_t req;
    struct local *owner;
    enum odyn_kind kind;
    uint8_t nonce[ENVELOPE_NONCE_BYTES];
    uint8_t der[ENVELOPE_DER_BYTES];
    struct secret in;
    size_t in_len;
    struct secret out;
    struct status why;
    struct odyn_done done;
};

struct local {
    struct odyn_worker worker;
    struct odyn_worker_cfg cfg;
    struct odyn_local *shared;
    struct work *work; /* The job whose result is still wanted, or NULL. */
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

/* ---- On the thread pool ---- */

static RC refuse(struct work *work, const char *what) {
    status_set(&work->why, STATUS_INVALID_ARGUMENT, "The local key refuses %s: %s.",
               odyn_request_path(work->kind), what);
    return ERR(INVALID);
}

static RC read_peer(struct work *work, struct envelope_public *out) {
    struct rc rc = envelope_public_parse((struct span){ work->der, sizeof(work->der) }, out);
    return rc.err == E_MALFORMED ? refuse(work, "the peer's key is not a P-384 key") : rc;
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
    const struct span ciphertext = { work->in.ptr, work->in_len };
    struct rc rc = envelope_open(&envelope, ciphertext, work->out.ptr);
    if (rc.err == E_BAD_AUTH) {
        return refuse(work, "decryption failed");
    }
    TRY(rc);
    const struct span plain = { work->out.ptr, ciphertext.len - ENVELOPE_TAG_BYTES };
    if (!span_is_utf8(plain)) {
        return refuse(work, "the text is not UTF-8");
    }
    work->done.plain = (struct odyn_plain){ work->out.ptr, plain.len };
    return OK;
}

/* work->out holds the hex text first, then the binary ciphertext. */
static RC encrypt(struct odyn_local *shared, struct work *work) {
    struct envelope_public peer;
    TRY(read_peer(work, &peer));
    TRY(random_bytes(work->done.ciphertext.nonce, ENVELOPE_NONCE_BYTES));
    const struct envelope envelope = { shared->key, &peer, work->done.ciphertext.nonce };
    const size_t len = work->in_len + ENVELOPE_TAG_BYTES;
    uint8_t *ciphertext = work->out.ptr + HEX_TEXT_BYTES(len);
    TRY(envelope_seal(&envelope, (struct span){ work->in.ptr, work->in_len }, ciphertext));
    hex_encode((struct span){ ciphertext, len }, (char *)work->out.ptr);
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
    case ODYN_ADDRESS:
        work->done.wallet = shared->signer.wallet;
        return OK;
    case ODYN_KEY:
        work->done.key = shared->key->public_key;
        return OK;
    case ODYN_DECRYPT:
        return decrypt(shared, work);
    case ODYN_ENCRYPT:
        return encrypt(shared, work);
    case ODYN_SIGN:
        return sign(shared, work);
    case ODYN_RANDOM:
    case ODYN_SIGN_TX:
    case ODYN_ATTEST:
        break; /* The pool does not offer these. */
    }
    return ERR(INVALID);
}

static void work_cb(uv_work_t *req) {
    struct work *work = req->data;
    work->done.rc = run(work->owner->shared, work);
}

/* ---- On the loop ---- */

static void worked_cb(uv_work_t *req, int status) {
    struct work *work = req->data;
    struct local *local = work->owner;
    if (local->work == work && status == 0) {
        if (work->done.rc.err != E_OK && work->why.text[0] == '\0') {
            odyn_request_explain(work->kind, work->done.rc.err, &work->why);
        }
        local->cfg.done_cb(local->cfg.ctx, &work->done);
    }
    local->work = local->work == work ? NULL : local->work;
    free_work(work);
    local->work_count--;
    free_if_done(local);
}

static RC copy_in(struct work *work, const struct odyn_request *request) {
    TRY(span_copy(request->der, work->der, sizeof(work->der)));
    if (request->kind == ODYN_DECRYPT) {
        memcpy(work->nonce, request->ciphertext.nonce, sizeof(work->nonce));
        work->in_len = request->ciphertext.hex.len / 2;
        TRY(secret_init(&work->in, work->in_len));
        TRY(secret_init(&work->out, work->in_len));
        return hex_decode(request->ciphertext.hex, work->in.ptr, work->in_len);
    }
    work->in_len = request->text.len;
    TRY(secret_init(&work->in, work->in_len + 1));
    const size_t ciphertext_len = request->text.len + ENVELOPE_TAG_BYTES;
    TRY(secret_init(&work->out, HEX_TEXT_BYTES(ciphertext_len) + ciphertext_len));
    return span_copy(request->text, work->in.ptr, work->in.len);
}

static RC start_local(struct odyn_worker *worker, const struct odyn_request *request) {
    struct local *local = (struct local *)worker;
    struct work *work = calloc(1, sizeof(*work));
    ENSURE(work != NULL, NOMEM);
    work->req.data = work;
    work->owner = local;
    work->kind = request->kind;
    work->done.why = &work->why;
    struct rc rc = copy_in(work, request);
    if (rc.err == E_OK && uv_queue_work(local->cfg.loop, &work->req, work_cb, worked_cb) != 0) {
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

static void forget_local(struct odyn_worker *worker) {
    struct local *local = (struct local *)worker;
    local->work = NULL; /* worked_cb wipes the job when it finishes. */
}

static void close_local(struct odyn_worker *worker, void *closed_ctx, void (*closed_cb)(void *)) {
    struct local *local = (struct local *)worker;
    local->work = NULL;
    local->is_closed = true;
    local->closed_cb = closed_cb;
    local->closed_ctx = closed_ctx;
    free_if_done(local);
}

static const struct odyn_worker_ops local_ops = { start_local, forget_local, close_local };

RC odyn_local_init(struct odyn_worker **out, const struct odyn_worker_cfg *cfg,
                   struct odyn_local *shared) {
    *out = NULL;
    struct local *local = calloc(1, sizeof(*local));
    ENSURE(local != NULL, NOMEM);
    local->worker.ops = &local_ops;
    local->cfg = *cfg;
    local->shared = shared;
    *out = (struct odyn_worker *)local;
    return OK;
}
