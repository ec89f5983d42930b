/* SPDX-License-Identifier: Apache-2.0 */
#include "odyn/pool.h"

#include <stdlib.h>

#include <utlist.h>

#include "base/hex.h"
#include "base/secret_json.h"
#include "odyn/conn.h"
#include "odyn/queue.h"
#include "odyn/worker.h"

#define CONNECTION_COUNT 4
#define JOB_COUNT_MAX 1024
#define JOB_BYTES_MAX ((size_t)32 * 1024 * 1024)

struct odyn_job {
    struct odyn_entry entry; /* First: the queue gives it back. */
    struct odyn_pool *line;
    struct odyn_job_cfg cfg;
    struct odyn_ask ask;
    uint64_t deadline_at_ms; /* On the loop's clock, as all here. */
    struct seat *seat;       /* Under way there. NULL: not. */
    struct rc rc;            /* Of one that is over. */
    struct odyn_job **list;  /* The line's list that it is in. */
    struct odyn_job *next;
    struct odyn_job *prev;
};

/* A desk, and what it is at. */
struct seat {
    struct odyn_pool *line;
    struct odyn_desk *desk;
    struct odyn_job *job; /* NULL while it is busy: the job was cancelled. */
    bool is_busy;
    uint64_t deadline_at_ms;
};

struct odyn_pool {
    uv_loop_t *loop;
    uv_timer_t timer;
    uint64_t wake_at_ms; /* When timer runs; UINT64_MAX: it does not. */
    struct odyn_url url;
    struct odyn_known known;
    struct odyn_local *local; /* NULL: Odyn. */
    struct odyn_queue *queue;
    size_t plain_bytes_max;
    struct odyn_job *jobs; /* Waiting and under way. */
    struct odyn_job *over; /* Ended without an answer: their callbacks are still to run. */
    uint32_t over_count;
    struct seat seats[ODYN_POOL_CONNECTION_COUNT_MAX];
    uint32_t seat_count;
    uint32_t open_count; /* Desks and the timer. */
    bool is_closed;
    void (*closed_cb)(void *);
    void *closed_ctx;
};

/* ---- What failed ---- */

const char *odyn_ask_path(enum odyn_ask_kind kind) {
    static const char *const paths[] = {
        [ODYN_ASK_ADDRESS] = "/v1/eth/address",
        [ODYN_ASK_KEY] = "/v1/encryption/public_key",
        [ODYN_ASK_DECRYPT] = "/v1/encryption/decrypt",
        [ODYN_ASK_ENCRYPT] = "/v1/encryption/encrypt",
        [ODYN_ASK_SIGN] = "/v1/eth/sign",
    };
    return paths[kind];
}

static const struct reason {
    enum err err;
    enum status_code code;
    const char *text;
} reasons[] = {
    { E_UNAVAILABLE, STATUS_UNAVAILABLE, "Odyn cannot be reached" },
    { E_IO, STATUS_UNAVAILABLE, "the connection ended before the answer did" },
    { E_TIMEOUT, STATUS_DEADLINE_EXCEEDED, "its time was over" },
    { E_QUOTA, STATUS_RESOURCE_EXHAUSTED, "too many jobs wait, and most are this app's" },
    { E_MALFORMED, STATUS_INTERNAL, "what answers is not an HTTP server" },
    { E_TOO_BIG, STATUS_INTERNAL, "the answer is longer than it can be" },
    { E_NOMEM, STATUS_RESOURCE_EXHAUSTED, "there is no memory, or none that can be locked" },
};

void odyn_ask_explain(enum odyn_ask_kind kind, enum err err, struct status *why) {
    struct reason reason = { err, STATUS_INTERNAL, err_text(err) };
    for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++) {
        reason = reasons[i].err == err ? reasons[i] : reason;
    }
    status_set(why, reason.code, "A job for Odyn's %s failed: %s.", odyn_ask_path(kind),
               reason.text);
}

/* ---- Jobs ---- */

static void link_job(struct odyn_job *job, struct odyn_job **list) {
    job->list = list;
    DL_PREPEND(*list, job);
}

static void unlink_job(struct odyn_job *job) {
    DL_DELETE(*job->list, job);
    job->line->over_count -= job->list == &job->line->over ? 1 : 0;
}

static void free_job(struct odyn_job *job) {
    unlink_job(job);
    if (job->entry.app != NULL) {
        odyn_queue_remove(job->line->queue, &job->entry);
    }
    if (job->seat != NULL) {
        job->seat->job = NULL; /* Which stays busy until Odyn has answered, or its time is over. */
    }
    free(job);
}

/* Lets go of job before it says so: then the callback may do everything. */
static void finish(struct odyn_job *job, const struct odyn_done *done) {
    const struct odyn_job_cfg cfg = job->cfg;
    free_job(job);
    cfg.done_cb(cfg.ctx, done);
}

static void timer_cb(uv_timer_t *timer);

static void wake_at(struct odyn_pool *line, uint64_t at_ms) {
    if (at_ms >= line->wake_at_ms) {
        return;
    }
    const uint64_t now_ms = uv_now(line->loop);
    line->wake_at_ms = at_ms;
    int error = uv_timer_start(&line->timer, timer_cb, at_ms > now_ms ? at_ms - now_ms : 0, 0);
    ASSERT(error == 0); /* Fails only without a callback, or when closing. */
}

/* Its callback runs soon, but not here. */
static void end(struct odyn_job *job, struct rc rc) {
    unlink_job(job);
    link_job(job, &job->line->over);
    job->line->over_count++;
    job->rc = rc;
    wake_at(job->line, 0);
}

/* ---- Desks ---- */

static void leave_seat(struct seat *seat) {
    seat->is_busy = false;
    seat->job = NULL;
    seat->desk->ops->forget(seat->desk);
}

static void take_seat(struct seat *seat, struct odyn_job *job) {
    struct rc rc = seat->desk->ops->ask(seat->desk, &job->ask);
    if (rc.err != E_OK) {
        leave_seat(seat);
        end(job, rc);
        return;
    }
    seat->is_busy = true;
    seat->job = job;
    seat->deadline_at_ms = job->deadline_at_ms;
    job->seat = seat;
}

static void fill_seats(struct odyn_pool *line) {
    for (uint32_t i = 0; i < line->seat_count; i++) {
        struct odyn_entry *next = line->seats[i].is_busy ? NULL : odyn_queue_pop(line->queue);
        if (next != NULL) {
            take_seat(&line->seats[i], (struct odyn_job *)next);
        }
    }
}

static void answered_cb(void *ctx, const struct odyn_done *done) {
    struct seat *seat = ctx;
    struct odyn_pool *line = seat->line;
    if (seat->job != NULL) {
        finish(seat->job, done);
    }
    if (!line->is_closed) {
        leave_seat(seat);
        fill_seats(line);
    }
}

/* ---- Time ---- */

/* What has no time left. */
static void end_late(struct odyn_pool *line, uint64_t now_ms) {
    struct odyn_job *next = NULL;
    for (struct odyn_job *job = line->jobs; job != NULL; job = next) {
        next = job->next;
        if (job->deadline_at_ms > now_ms) {
            continue;
        }
        if (job->entry.app != NULL) {
            odyn_queue_remove(line->queue, &job->entry);
        }
        job->seat = NULL; /* Left below. */
        end(job, ERR(TIMEOUT));
    }
    for (uint32_t i = 0; i < line->seat_count; i++) {
        if (line->seats[i].is_busy && line->seats[i].deadline_at_ms <= now_ms) {
            leave_seat(&line->seats[i]);
        }
    }
}

static uint64_t next_deadline(const struct odyn_pool *line) {
    uint64_t next_ms = UINT64_MAX;
    for (const struct odyn_job *job = line->jobs; job != NULL; job = job->next) {
        next_ms = job->deadline_at_ms < next_ms ? job->deadline_at_ms : next_ms;
    }
    for (uint32_t i = 0; i < line->seat_count; i++) {
        const struct seat *seat = &line->seats[i];
        next_ms = seat->is_busy && seat->deadline_at_ms < next_ms ? seat->deadline_at_ms : next_ms;
    }
    return next_ms;
}

/* Those that are over now: a callback may start others that are over at once. */
static void tell_over(struct odyn_pool *line) {
    for (uint32_t left = line->over_count; left > 0 && line->over != NULL; left--) {
        struct odyn_job *job = line->over;
        const struct rc rc = job->rc;
        struct status why;
        odyn_ask_explain(job->ask.kind, rc.err, &why);
        finish(job, &(struct odyn_done){ .rc = rc, .why = &why });
    }
}

static void timer_cb(uv_timer_t *timer) {
    struct odyn_pool *line = timer->data;
    line->wake_at_ms = UINT64_MAX;
    end_late(line, uv_now(line->loop));
    tell_over(line);
    if (!line->is_closed) {
        fill_seats(line);
        wake_at(line, next_deadline(line));
    }
}

/* ---- Starting and cancelling ---- */

static struct odyn_job *make_job(struct odyn_pool *line, const struct odyn_job_cfg *cfg,
                                 const struct odyn_ask *ask) {
    struct odyn_job *job = calloc(1, sizeof(*job));
    if (job != NULL) {
        job->entry.app_id = cfg->app_id;
        job->entry.bytes = sizeof(*job) + ask->text.len + ask->sealed.hex.len;
        job->entry.is_finishing = ask->kind == ODYN_ASK_ENCRYPT || ask->kind == ODYN_ASK_SIGN;
        job->line = line;
        job->cfg = *cfg;
        job->ask = *ask;
        job->deadline_at_ms = uv_now(line->loop) + cfg->timeout_ms;
    }
    return job;
}

static RC start(struct odyn_pool *line, const struct odyn_job_cfg *cfg, const struct odyn_ask *ask,
                struct odyn_job **out) {
    *out = NULL;
    struct odyn_job *job = make_job(line, cfg, ask);
    ENSURE(job != NULL, NOMEM);
    struct odyn_entry *dropped = NULL;
    struct rc rc = odyn_queue_push(line->queue, &job->entry, &dropped);
    if (rc.err != E_OK) {
        free(job);
        return rc;
    }
    while (dropped != NULL) {
        struct odyn_entry *next = dropped->next;
        end((struct odyn_job *)dropped, ERR(QUOTA));
        dropped = next;
    }
    link_job(job, &line->jobs);
    wake_at(line, job->deadline_at_ms);
    fill_seats(line);
    *out = job;
    return OK;
}

RC odyn_pool_address(struct odyn_pool *line, const struct odyn_job_cfg *cfg,
                     struct odyn_job **out) {
    return start(line, cfg, &(struct odyn_ask){ .kind = ODYN_ASK_ADDRESS }, out);
}

RC odyn_pool_key(struct odyn_pool *line, const struct odyn_job_cfg *cfg, struct odyn_job **out) {
    return start(line, cfg, &(struct odyn_ask){ .kind = ODYN_ASK_KEY }, out);
}

RC odyn_pool_decrypt(struct odyn_pool *line, const struct odyn_job_cfg *cfg,
                     const struct odyn_ciphertext *sealed, struct span sender_der,
                     struct odyn_job **out) {
    *out = NULL;
    struct odyn_ask ask = { .kind = ODYN_ASK_DECRYPT, .sealed = *sealed, .der = sender_der };
    ENSURE(hex_check_prefixed(&ask.sealed.hex), INVALID);
    const size_t len = ask.sealed.hex.len / 2;
    ENSURE(len >= ENVELOPE_TAG_BYTES, INVALID);
    ENSURE(len <= line->plain_bytes_max + ENVELOPE_TAG_BYTES, INVALID);
    ENSURE(sender_der.len == ENVELOPE_DER_BYTES, INVALID);
    return start(line, cfg, &ask, out);
}

RC odyn_pool_encrypt(struct odyn_pool *line, const struct odyn_job_cfg *cfg, struct span plain,
                     struct span receiver_der, struct odyn_job **out) {
    *out = NULL;
    const struct odyn_ask ask = { .kind = ODYN_ASK_ENCRYPT, .text = plain, .der = receiver_der };
    ENSURE(plain.len > 0 && plain.len <= ODYN_POOL_TEXT_BYTES_MAX, INVALID);
    ENSURE(receiver_der.len == ENVELOPE_DER_BYTES && span_is_utf8(plain), INVALID);
    /* With all that is escaped, and the rest of the request. */
    ENSURE(secret_json_string_bytes(plain) < ODYN_CONN_BODY_BYTES_MAX - 1024, INVALID);
    return start(line, cfg, &ask, out);
}

RC odyn_pool_sign(struct odyn_pool *line, const struct odyn_job_cfg *cfg, struct span text,
                  struct odyn_job **out) {
    *out = NULL;
    ENSURE(text.len > 0 && text.len <= ODYN_TEXT_BYTES_MAX, INVALID);
    ENSURE(span_is_utf8(text), INVALID);
    return start(line, cfg, &(struct odyn_ask){ .kind = ODYN_ASK_SIGN, .text = text }, out);
}

void odyn_job_cancel(struct odyn_job **job) {
    if (*job != NULL) {
        free_job(*job);
        *job = NULL;
    }
}

/* ---- Life ---- */

static void free_line(struct odyn_pool *line) {
    odyn_queue_close(&line->queue);
    if (line->local != NULL) {
        uv_mutex_destroy(&line->local->lock);
        free(line->local);
    }
    free(line);
}

static void part_closed_cb(void *ctx) {
    struct odyn_pool *line = ctx;
    line->open_count--;
    if (line->open_count > 0) {
        return;
    }
    void (*closed_cb)(void *) = line->closed_cb;
    void *closed_ctx = line->closed_ctx;
    free_line(line);
    if (closed_cb != NULL) {
        closed_cb(closed_ctx);
    }
}

static void timer_closed_cb(uv_handle_t *handle) {
    part_closed_cb(handle->data);
}

static void close_desks(struct odyn_pool *line) {
    for (uint32_t i = 0; i < line->seat_count; i++) {
        struct odyn_desk *desk = line->seats[i].desk;
        desk->ops->close(desk, line, part_closed_cb);
    }
}

void odyn_pool_close(struct odyn_pool **line, void *closed_ctx,
                     void (*closed_cb)(void *closed_ctx)) {
    struct odyn_pool *closing = *line;
    *line = NULL;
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
    while (closing->over != NULL) {
        free_job(closing->over);
    }
    uv_close((uv_handle_t *)&closing->timer, timer_closed_cb); /* The last to go. */
    close_desks(closing);
}

static RC make_local(struct odyn_pool *line, const struct odyn_pool_local *cfg) {
    struct odyn_local *local = calloc(1, sizeof(*local));
    ENSURE(local != NULL, NOMEM);
    local->key = cfg->key;
    local->signer = *cfg->signer;
    if (uv_mutex_init(&local->lock) != 0) {
        free(local);
        return ERR(NOMEM);
    }
    line->local = local;
    return odyn_nonces_init(&local->nonces);
}

static RC make_desk(struct odyn_pool *line, struct seat *seat) {
    const struct odyn_desk_cfg cfg = { line->loop, answered_cb, seat };
    seat->line = line;
    if (line->local != NULL) {
        return odyn_local_init(&seat->desk, &cfg, line->local);
    }
    return odyn_remote_init(&seat->desk, &cfg, &line->url, &line->known);
}

/* line->seat_count says how many desks there are, also on error. */
static RC furnish(struct odyn_pool *line, const struct odyn_pool_cfg *cfg) {
    const uint32_t count_max = cfg->job_count_max == 0 ? JOB_COUNT_MAX : cfg->job_count_max;
    const size_t bytes_max = cfg->job_bytes_max == 0 ? JOB_BYTES_MAX : cfg->job_bytes_max;
    TRY(odyn_queue_init(&line->queue, count_max, bytes_max));
    if (cfg->local != NULL) {
        TRY(make_local(line, cfg->local));
    }
    const uint32_t count = cfg->connection_count == 0 ? CONNECTION_COUNT : cfg->connection_count;
    while (line->seat_count < count) {
        TRY(make_desk(line, &line->seats[line->seat_count]));
        line->seat_count++;
        line->open_count++;
    }
    return OK;
}

static RC check_cfg(const struct odyn_pool_cfg *cfg, struct odyn_url *url, struct status *why) {
    if (cfg->connection_count > ODYN_POOL_CONNECTION_COUNT_MAX) {
        status_set(why, STATUS_INVALID_ARGUMENT, "Odyn gets at most %d connections.",
                   ODYN_POOL_CONNECTION_COUNT_MAX);
        return ERR(BAD_CONFIG);
    }
    struct rc rc = odyn_url_parse(cfg->base_url == NULL ? ODYN_DEFAULT_URL : cfg->base_url, url);
    if (rc.err != E_OK) {
        status_set(why, STATUS_INVALID_ARGUMENT, ODYN_URL_RULE);
    }
    return rc;
}

RC odyn_pool_init(struct odyn_pool **out, const struct odyn_pool_cfg *cfg, struct status *why) {
    *out = NULL;
    struct odyn_url url;
    TRY(check_cfg(cfg, &url, why));
    status_set(why, STATUS_RESOURCE_EXHAUSTED,
               "There is no memory, or none that can be locked, for talking to Odyn.");
    struct odyn_pool *line = calloc(1, sizeof(*line));
    ENSURE(line != NULL, NOMEM);
    line->loop = cfg->loop;
    line->url = url;
    line->wake_at_ms = UINT64_MAX;
    line->plain_bytes_max =
        cfg->plain_bytes_max == 0 ? ODYN_POOL_TEXT_BYTES_MAX : cfg->plain_bytes_max;
    line->open_count = 1; /* The timer. */
    struct rc rc = furnish(line, cfg);
    if (rc.err != E_OK) {
        close_desks(line); /* None has been used: they are gone at once. */
        free_line(line);
        return rc;
    }
    int error = uv_timer_init(line->loop, &line->timer);
    ASSERT(error == 0); /* Cannot fail. */
    line->timer.data = line;
    *why = (struct status){ .code = STATUS_OK };
    *out = line;
    return OK;
}
