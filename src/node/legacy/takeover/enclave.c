/* SPDX-License-Identifier: Apache-2.0 */
/* Blocking calls to Odyn: each call runs a private event loop until its job has finished. */
#include "takeover/enclave.h"

#include <stdlib.h>

#define JOB_TIMEOUT_MS 20000u
#define WAKE_MS 200u /* How often a waiting call checks the stop flag. */

struct takeover_enclave {
    struct takeover_enclave_cfg cfg;
    uv_loop_t loop;
    uv_timer_t wake;
    struct odyn_pool *line;
    struct wallet wallet;
    struct envelope_public key;
    bool is_done; /* The current job has finished, with the result below. */
    struct rc rc;
    struct status why;
    struct odyn_done done; /* Its spans point into the arena. */
};

/* ---- One job ---- */

static RC keep(struct takeover_enclave *e, struct span *bytes) {
    uint8_t *copy = arena_take(e->cfg.arena, bytes->len);
    ENSURE(copy != NULL, NOMEM);
    TRY(span_copy(*bytes, copy, bytes->len));
    bytes->ptr = copy;
    return OK;
}

static void done_cb(void *ctx, const struct odyn_done *done) {
    struct takeover_enclave *e = ctx;
    struct span plain = { done->plain.ptr, done->plain.len };
    e->is_done = true;
    e->why = *done->why;
    e->done = *done;
    e->rc = done->rc;
    if (e->rc.err == E_OK && plain.len > 0) {
        e->rc = keep(e, &plain);
        e->done.plain = (struct odyn_plain){ (uint8_t *)(uintptr_t)plain.ptr, plain.len };
    }
    if (e->rc.err == E_OK && done->ciphertext.hex.len > 0) {
        e->rc = keep(e, &e->done.ciphertext.hex);
    }
}

static struct odyn_job_cfg begin(struct takeover_enclave *e) {
    e->is_done = false;
    return (struct odyn_job_cfg){ .timeout_ms = JOB_TIMEOUT_MS, .done_cb = done_cb, .ctx = e };
}

/* Waits for the job. started is the result of starting it. */
static RC finish(struct takeover_enclave *e, struct rc started, struct odyn_job **job,
                 struct status *why) {
    TRY(started);
    while (!e->is_done && !atomic_load(e->cfg.stop)) {
        (void)uv_run(&e->loop, UV_RUN_ONCE);
    }
    if (!e->is_done) {
        odyn_job_cancel(job);
        return FAIL(why, CLOSED, "the node is stopping");
    }
    *why = e->why;
    return e->rc;
}

/* ---- Jobs ---- */

RC takeover_enclave_sign(struct takeover_enclave *e, struct span text, struct eth_signature *out,
                         struct status *why) {
    struct odyn_job *job = NULL;
    const struct odyn_job_cfg cfg = begin(e);
    TRY(finish(e, odyn_pool_sign(e->line, &cfg, text, &job), &job, why));
    *out = e->done.signature;
    return OK;
}

RC takeover_enclave_encrypt(struct takeover_enclave *e, struct span plain, struct span receiver_der,
                            struct odyn_ciphertext *out, struct status *why) {
    struct odyn_job *job = NULL;
    const struct odyn_job_cfg cfg = begin(e);
    TRY(finish(e, odyn_pool_encrypt(e->line, &cfg, plain, receiver_der, &job), &job, why));
    *out = e->done.ciphertext;
    return OK;
}

RC takeover_enclave_decrypt(struct takeover_enclave *e, const struct odyn_ciphertext *ciphertext,
                            struct span sender_der, struct span *plain, struct status *why) {
    struct odyn_job *job = NULL;
    const struct odyn_job_cfg cfg = begin(e);
    TRY(finish(e, odyn_pool_decrypt(e->line, &cfg, ciphertext, sender_der, &job), &job, why));
    *plain = (struct span){ e->done.plain.ptr, e->done.plain.len };
    return OK;
}

const struct wallet *takeover_enclave_wallet(const struct takeover_enclave *e) {
    return &e->wallet;
}

const struct envelope_public *takeover_enclave_key(const struct takeover_enclave *e) {
    return &e->key;
}

/* ---- Lifecycle ---- */

static void wake_cb(uv_timer_t *timer) {
    (void)timer; /* It only makes uv_run return. */
}

static RC ask_names(struct takeover_enclave *e, struct status *why) {
    struct odyn_job *job = NULL;
    struct odyn_job_cfg cfg = begin(e);
    TRY(finish(e, odyn_pool_address(e->line, &cfg, &job), &job, why));
    e->wallet = e->done.wallet;
    cfg = begin(e);
    TRY(finish(e, odyn_pool_key(e->line, &cfg, &job), &job, why));
    e->key = e->done.key;
    return OK;
}

RC takeover_enclave_open(struct takeover_enclave **out, const struct takeover_enclave_cfg *cfg,
                         struct status *why) {
    *out = NULL;
    struct takeover_enclave *made = calloc(1, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    if (uv_loop_init(&made->loop) != 0) {
        free(made);
        return ERR(NOMEM);
    }
    ASSERT(uv_timer_init(&made->loop, &made->wake) == 0);
    ASSERT(uv_timer_start(&made->wake, wake_cb, WAKE_MS, WAKE_MS) == 0);
    AUTO(takeover_enclave_close) struct takeover_enclave *e = made;
    e->cfg = *cfg;
    const struct odyn_pool_cfg line = { .loop = &e->loop,
                                        .base_url = cfg->odyn_url,
                                        .connection_count = 1,
                                        .plain_bytes_max = cfg->plain_bytes_max };
    TRY(odyn_pool_init(&e->line, &line, why));
    TRY(ask_names(e, why));
    *out = e;
    e = NULL;
    return OK;
}

void takeover_enclave_close(struct takeover_enclave **enclave) {
    struct takeover_enclave *e = *enclave;
    if (e == NULL) {
        return;
    }
    odyn_pool_close(&e->line, NULL, NULL);
    uv_close((uv_handle_t *)&e->wake, NULL);
    (void)uv_run(&e->loop, UV_RUN_DEFAULT);
    ASSERT(uv_loop_close(&e->loop) == 0);
    free(e);
    *enclave = NULL;
}
