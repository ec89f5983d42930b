/* SPDX-License-Identifier: Apache-2.0 */
/* The pool's jobs: queueing, assignment to workers, deadlines and shutdown. See pool.h. */
#include "odyn_pool/pool.h"

#include <stdlib.h>

#include <utlist.h>

#include "base/hex.h"
#include "base/secret_json.h"
#include "odyn_pool/queue.h"
#include "odyn_pool/worker.h"

#define CONNECTION_COUNT 4
/* Verifying a signature costs a tenth of a call, and the recipients verify each one. So the pool
 * verifies only the first and then a sample, which is enough to notice a faulty Odyn. */
#define SIGNATURES_PER_CHECK 64u
#define JOB_COUNT_MAX 1024
#define JOB_BYTES_MAX ((size_t)32 * 1024 * 1024)

struct odyn_job {
    struct odyn_entry entry; /* Must be first: the queue returns this pointer. */
    struct odyn_pool *pool;
    struct odyn_job_cfg cfg;
    struct odyn_request request;
    uint64_t deadline_at_ms; /* All times are on the loop's clock. */
    struct slot *slot;       /* Where the job is running, or NULL. */
    struct rc rc;            /* The error of a failed job. */
    struct odyn_job **list;  /* The pool's list that holds the job. */
    struct odyn_job *next;
    struct odyn_job *prev;
};

/* A worker and its current job. */
struct slot {
    struct odyn_pool *pool;
    struct odyn_worker *worker;
    struct odyn_job *job; /* NULL in a busy slot if the job was cancelled. */
    bool is_busy;
    uint64_t deadline_at_ms;
};

struct odyn_pool {
    uv_loop_t *loop;
    uv_timer_t timer;
    uint64_t wake_at_ms; /* When the timer fires; UINT64_MAX if it is stopped. */
    struct odyn_endpoint endpoint;
    struct odyn_identity identity;
    struct odyn_local *local; /* NULL if the pool calls Odyn. */
    struct odyn_queue *queue;
    size_t plain_bytes_max;
    struct odyn_job *jobs;   /* Queued and running. */
    struct odyn_job *failed; /* Failed without a response; their callbacks are pending. */
    uint32_t failed_count;
    struct slot slots[ODYN_POOL_CONNECTION_COUNT_MAX];
    uint32_t slot_count;
    uint32_t open_count; /* Workers and timer that are not closed yet. */
    bool is_closed;
    void (*closed_cb)(void *);
    void *closed_ctx;
};

/* ---- Jobs ---- */

static void link_job(struct odyn_job *job, struct odyn_job **list) {
    job->list = list;
    DL_PREPEND(*list, job);
}

static void unlink_job(struct odyn_job *job) {
    DL_DELETE(*job->list, job);
    job->pool->failed_count -= job->list == &job->pool->failed ? 1 : 0;
}

static void free_job(struct odyn_job *job) {
    unlink_job(job);
    if (job->entry.app != NULL) {
        odyn_queue_remove(job->pool->queue, &job->entry);
    }
    if (job->slot != NULL) {
        job->slot->job = NULL; /* The slot stays busy until the response or the deadline. */
    }
    free(job);
}

/* Frees the job before its callback runs, so the callback may use or close the pool. */
static void finish(struct odyn_job *job, const struct odyn_done *done) {
    const struct odyn_job_cfg cfg = job->cfg;
    free_job(job);
    cfg.done_cb(cfg.ctx, done);
}

static void timer_cb(uv_timer_t *timer);

static void wake_at(struct odyn_pool *pool, uint64_t at_ms) {
    if (at_ms >= pool->wake_at_ms) {
        return;
    }
    const uint64_t now_ms = uv_now(pool->loop);
    pool->wake_at_ms = at_ms;
    int error = uv_timer_start(&pool->timer, timer_cb, at_ms > now_ms ? at_ms - now_ms : 0, 0);
    ASSERT(error == 0); /* Fails only without a callback, or when closing. */
}

/* Fails a job. Its callback runs later, from the timer. */
static void fail(struct odyn_job *job, struct rc rc) {
    unlink_job(job);
    link_job(job, &job->pool->failed);
    job->pool->failed_count++;
    job->rc = rc;
    wake_at(job->pool, 0);
}

/* ---- Workers ---- */

static void clear_slot(struct slot *slot) {
    slot->is_busy = false;
    slot->job = NULL;
    slot->worker->ops->forget(slot->worker);
}

static void start_in_slot(struct slot *slot, struct odyn_job *job) {
    struct rc rc = slot->worker->ops->start(slot->worker, &job->request);
    if (rc.err != E_OK) {
        clear_slot(slot);
        fail(job, rc);
        return;
    }
    slot->is_busy = true;
    slot->job = job;
    slot->deadline_at_ms = job->deadline_at_ms;
    job->slot = slot;
}

static void fill_slots(struct odyn_pool *pool) {
    for (uint32_t i = 0; i < pool->slot_count; i++) {
        struct odyn_entry *next = pool->slots[i].is_busy ? NULL : odyn_queue_pop(pool->queue);
        if (next != NULL) {
            start_in_slot(&pool->slots[i], (struct odyn_job *)next);
        }
    }
}

static void done_cb(void *ctx, const struct odyn_done *done) {
    struct slot *slot = ctx;
    struct odyn_pool *pool = slot->pool;
    if (slot->job != NULL) {
        finish(slot->job, done);
    }
    if (!pool->is_closed) {
        clear_slot(slot);
        fill_slots(pool);
    }
}

/* ---- Time ---- */

/* Fails the jobs, and clears the slots, whose deadline has passed. */
static void expire(struct odyn_pool *pool, uint64_t now_ms) {
    struct odyn_job *next = NULL;
    for (struct odyn_job *job = pool->jobs; job != NULL; job = next) {
        next = job->next;
        if (job->deadline_at_ms > now_ms) {
            continue;
        }
        if (job->entry.app != NULL) {
            odyn_queue_remove(pool->queue, &job->entry);
        }
        job->slot = NULL; /* The loop below clears the slot. */
        fail(job, ERR(TIMEOUT));
    }
    for (uint32_t i = 0; i < pool->slot_count; i++) {
        if (pool->slots[i].is_busy && pool->slots[i].deadline_at_ms <= now_ms) {
            clear_slot(&pool->slots[i]);
        }
    }
}

static uint64_t next_deadline(const struct odyn_pool *pool) {
    uint64_t next_ms = UINT64_MAX;
    for (const struct odyn_job *job = pool->jobs; job != NULL; job = job->next) {
        next_ms = job->deadline_at_ms < next_ms ? job->deadline_at_ms : next_ms;
    }
    for (uint32_t i = 0; i < pool->slot_count; i++) {
        const struct slot *slot = &pool->slots[i];
        next_ms = slot->is_busy && slot->deadline_at_ms < next_ms ? slot->deadline_at_ms : next_ms;
    }
    return next_ms;
}

/* Reports only as many jobs as have failed so far: a callback may start jobs that fail at once. */
static void report_failed(struct odyn_pool *pool) {
    for (uint32_t left = pool->failed_count; left > 0 && pool->failed != NULL; left--) {
        struct odyn_job *job = pool->failed;
        const struct rc rc = job->rc;
        struct status why;
        odyn_request_explain(job->request.kind, rc.err, &why);
        finish(job, &(struct odyn_done){ .rc = rc, .why = &why });
    }
}

static void timer_cb(uv_timer_t *timer) {
    struct odyn_pool *pool = timer->data;
    pool->wake_at_ms = UINT64_MAX;
    expire(pool, uv_now(pool->loop));
    report_failed(pool);
    if (!pool->is_closed) {
        fill_slots(pool);
        wake_at(pool, next_deadline(pool));
    }
}

/* ---- Starting and cancelling ---- */

static struct odyn_job *make_job(struct odyn_pool *pool, const struct odyn_job_cfg *cfg,
                                 const struct odyn_request *request) {
    struct odyn_job *job = calloc(1, sizeof(*job));
    if (job != NULL) {
        job->entry.app_id = cfg->app_id;
        job->entry.bytes = sizeof(*job) + request->text.len + request->ciphertext.hex.len;
        job->entry.is_finishing = request->kind == ODYN_ENCRYPT || request->kind == ODYN_SIGN;
        job->pool = pool;
        job->cfg = *cfg;
        job->request = *request;
        job->deadline_at_ms = uv_now(pool->loop) + cfg->timeout_ms;
    }
    return job;
}

static RC start(struct odyn_pool *pool, const struct odyn_job_cfg *cfg,
                const struct odyn_request *request, struct odyn_job **out) {
    *out = NULL;
    struct odyn_job *job = make_job(pool, cfg, request);
    ENSURE(job != NULL, NOMEM);
    struct odyn_entry *dropped = NULL;
    struct rc rc = odyn_queue_push(pool->queue, &job->entry, &dropped);
    if (rc.err != E_OK) {
        free(job);
        return rc;
    }
    while (dropped != NULL) {
        struct odyn_entry *next = dropped->next;
        fail((struct odyn_job *)dropped, ERR(QUOTA));
        dropped = next;
    }
    link_job(job, &pool->jobs);
    wake_at(pool, job->deadline_at_ms);
    fill_slots(pool);
    *out = job;
    return OK;
}

RC odyn_pool_address(struct odyn_pool *pool, const struct odyn_job_cfg *cfg,
                     struct odyn_job **out) {
    return start(pool, cfg, &(struct odyn_request){ .kind = ODYN_ADDRESS }, out);
}

RC odyn_pool_key(struct odyn_pool *pool, const struct odyn_job_cfg *cfg, struct odyn_job **out) {
    return start(pool, cfg, &(struct odyn_request){ .kind = ODYN_KEY }, out);
}

RC odyn_pool_decrypt(struct odyn_pool *pool, const struct odyn_job_cfg *cfg,
                     const struct odyn_ciphertext *ciphertext, struct span sender_der,
                     struct odyn_job **out) {
    *out = NULL;
    struct odyn_request request = { .kind = ODYN_DECRYPT,
                                    .ciphertext = *ciphertext,
                                    .der = sender_der };
    ENSURE(hex_check_prefixed(&request.ciphertext.hex), INVALID);
    const size_t len = request.ciphertext.hex.len / 2;
    ENSURE(len >= ENVELOPE_TAG_BYTES, INVALID);
    ENSURE(len <= pool->plain_bytes_max + ENVELOPE_TAG_BYTES, INVALID);
    ENSURE(sender_der.len == ENVELOPE_DER_BYTES, INVALID);
    return start(pool, cfg, &request, out);
}

RC odyn_pool_encrypt(struct odyn_pool *pool, const struct odyn_job_cfg *cfg, struct span plain,
                     struct span receiver_der, struct odyn_job **out) {
    *out = NULL;
    const struct odyn_request request = { .kind = ODYN_ENCRYPT,
                                          .text = plain,
                                          .der = receiver_der };
    ENSURE(plain.len > 0 && plain.len <= ODYN_POOL_TEXT_BYTES_MAX, INVALID);
    ENSURE(receiver_der.len == ENVELOPE_DER_BYTES && span_is_utf8(plain), INVALID);
    /* The escaped text and the rest of the request must fit within Odyn's limit. */
    ENSURE(secret_json_string_bytes(plain) < ODYN_BODY_BYTES_MAX - 1024, INVALID);
    return start(pool, cfg, &request, out);
}

RC odyn_pool_sign(struct odyn_pool *pool, const struct odyn_job_cfg *cfg, struct span text,
                  struct odyn_job **out) {
    *out = NULL;
    ENSURE(text.len > 0 && text.len <= ODYN_TEXT_BYTES_MAX, INVALID);
    ENSURE(span_is_utf8(text), INVALID);
    return start(pool, cfg, &(struct odyn_request){ .kind = ODYN_SIGN, .text = text }, out);
}

void odyn_job_cancel(struct odyn_job **job) {
    if (*job != NULL) {
        free_job(*job);
        *job = NULL;
    }
}

/* ---- Lifecycle ---- */

static void free_pool(struct odyn_pool *pool) {
    odyn_queue_close(&pool->queue);
    if (pool->local != NULL) {
        uv_mutex_destroy(&pool->local->lock);
        free(pool->local);
    }
    free(pool);
}

static void part_closed_cb(void *ctx) {
    struct odyn_pool *pool = ctx;
    pool->open_count--;
    if (pool->open_count > 0) {
        return;
    }
    void (*closed_cb)(void *) = pool->closed_cb;
    void *closed_ctx = pool->closed_ctx;
    free_pool(pool);
    if (closed_cb != NULL) {
        closed_cb(closed_ctx);
    }
}

static void timer_closed_cb(uv_handle_t *handle) {
    part_closed_cb(handle->data);
}

static void close_workers(struct odyn_pool *pool) {
    for (uint32_t i = 0; i < pool->slot_count; i++) {
        struct odyn_worker *worker = pool->slots[i].worker;
        worker->ops->close(worker, pool, part_closed_cb);
    }
}

void odyn_pool_close(struct odyn_pool **pool, void *closed_ctx,
                     void (*closed_cb)(void *closed_ctx)) {
    struct odyn_pool *closing = *pool;
    *pool = NULL;
    if (closing == NULL) {
        if (closed_cb != NULL) {
            closed_cb(closed_ctx);
        }
        return;
    }
    closing->is_closed = true;
    closing->closed_cb = closed_cb;
    closing->closed_ctx = closed_ctx;
    while (closing->jobs != NULL) {
        free_job(closing->jobs);
    }
    while (closing->failed != NULL) {
        free_job(closing->failed);
    }
    uv_close((uv_handle_t *)&closing->timer, timer_closed_cb); /* Keeps the pool alive meanwhile. */
    close_workers(closing);
}

static RC make_local(struct odyn_pool *pool, const struct odyn_pool_local *cfg) {
    struct odyn_local *local = calloc(1, sizeof(*local));
    ENSURE(local != NULL, NOMEM);
    local->key = cfg->key;
    local->signer = *cfg->signer;
    if (uv_mutex_init(&local->lock) != 0) {
        free(local);
        return ERR(NOMEM);
    }
    pool->local = local;
    return odyn_nonces_init(&local->nonces);
}

static RC make_worker(struct odyn_pool *pool, struct slot *slot) {
    const struct odyn_worker_cfg cfg = { pool->loop, done_cb, slot };
    slot->pool = pool;
    if (pool->local != NULL) {
        return odyn_local_init(&slot->worker, &cfg, pool->local);
    }
    return odyn_remote_init(&slot->worker, &cfg, &pool->endpoint, &pool->identity);
}

/* pool->slot_count is the number of workers that exist, also on error. */
static RC make_parts(struct odyn_pool *pool, const struct odyn_pool_cfg *cfg) {
    const uint32_t count_max = cfg->job_count_max == 0 ? JOB_COUNT_MAX : cfg->job_count_max;
    const size_t bytes_max = cfg->job_bytes_max == 0 ? JOB_BYTES_MAX : cfg->job_bytes_max;
    TRY(odyn_queue_init(&pool->queue, count_max, bytes_max));
    if (cfg->local != NULL) {
        TRY(make_local(pool, cfg->local));
    }
    const uint32_t count = cfg->connection_count == 0 ? CONNECTION_COUNT : cfg->connection_count;
    while (pool->slot_count < count) {
        TRY(make_worker(pool, &pool->slots[pool->slot_count]));
        pool->slot_count++;
        pool->open_count++;
    }
    return OK;
}

RC odyn_pool_init(struct odyn_pool **out, const struct odyn_pool_cfg *cfg, struct status *why) {
    *out = NULL;
    if (cfg->connection_count > ODYN_POOL_CONNECTION_COUNT_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "At most %d connections to Odyn are allowed.",
                   ODYN_POOL_CONNECTION_COUNT_MAX);
        return ERR(BAD_CONFIG);
    }
    struct odyn_endpoint endpoint;
    TRY(odyn_endpoint_parse(cfg->base_url, &endpoint, why));
    status_set(why, STATUS_RESOURCE_EXHAUSTED,
               "Cannot create the Odyn client: out of memory or lockable memory.");
    struct odyn_pool *pool = calloc(1, sizeof(*pool));
    ENSURE(pool != NULL, NOMEM);
    pool->loop = cfg->loop;
    pool->endpoint = endpoint;
    pool->identity.unverified_count_max = SIGNATURES_PER_CHECK - 1;
    pool->wake_at_ms = UINT64_MAX;
    pool->plain_bytes_max =
        cfg->plain_bytes_max == 0 ? ODYN_POOL_TEXT_BYTES_MAX : cfg->plain_bytes_max;
    pool->open_count = 1; /* The timer. */
    struct rc rc = make_parts(pool, cfg);
    if (rc.err != E_OK) {
        close_workers(pool); /* Unused workers close synchronously. */
        free_pool(pool);
        return rc;
    }
    int error = uv_timer_init(pool->loop, &pool->timer);
    ASSERT(error == 0); /* Cannot fail. */
    pool->timer.data = pool;
    *why = (struct status){ .code = STATUS_OK };
    *out = pool;
    return OK;
}
