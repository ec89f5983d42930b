/* SPDX-License-Identifier: Apache-2.0 */
#include "service/backup_job.h"

#include "base/clock.h"

/* A slice ends with the first step that completes after SLICE_US. The job then rests for REST_MS. */
#define SLICE_US 100u
#define REST_MS 1u

void *backup_job_make(void *service, void *closure_data, size_t bytes) {
    struct backup_call call = backup_call_begin(service, closure_data);
    struct backup_job *job = arena_take(rpc_call_arena(call.call), bytes);
    if (job == NULL) {
        backup_call_fail(&call, ERR(NOMEM));
        return NULL;
    }
    memset(job, 0, bytes);
    job->call = call;
    return job;
}

static struct backup_job *job_of(struct service_wait *wait) {
    return (struct backup_job *)(void *)wait;
}

static bool never_cb(const struct service_wait *wait, const struct store *store) {
    (void)wait;
    (void)store;
    return false;
}

static void resume_cb(struct service_wait *wait, bool is_due) {
    (void)is_due;
    backup_job_run(job_of(wait), OK);
}

static void abandon_cb(struct service_wait *wait) {
    xaes_key_close(&job_of(wait)->call.key);
}

static RC park(struct backup_job *job) {
    const struct backup_service_cfg *cfg = &job->call.service->cfg;
    uv_loop_t *loop = rpc_call_loop(job->call.call);
    struct service_waits *waits = cfg->waits(cfg->ctx, loop);
    if (!service_waits_has_room(waits, job->call.call)) {
        return FAIL(&job->call.why, UNAVAILABLE, "too many calls are waiting on this node");
    }
    if (!job->is_waiting) {
        uv_update_time(loop);
        job->wait.until_ms = uv_now(loop) + REST_MS;
        job->wait.is_due = never_cb;
    }
    job->wait.call = job->call.call;
    job->wait.resume = resume_cb;
    job->wait.abandon = abandon_cb;
    service_waits_add(waits, &job->wait);
    return OK;
}

static RC run_slice(struct backup_job *job) {
    struct backup_call *c = &job->call;
    uint64_t began_us = clock_mono_us();
    c->now_unix_ms = service_clock_unix_ms(c->service->cfg.shared->clock, began_us / 1000);
    job->is_waiting = false;
    do {
        TRY(job->step(job));
    } while (job->response == NULL && !job->is_waiting && clock_mono_us() - began_us < SLICE_US);
    return job->response == NULL ? park(job) : OK;
}

void backup_job_run(struct backup_job *job, struct rc prepared) {
    struct rc rc = prepared.err == E_OK ? run_slice(job) : prepared;
    if (rc.err == E_OK && job->response == NULL) {
        return; /* It is parked. */
    }
    xaes_key_close(&job->call.key);
    if (rc.err != E_OK) {
        backup_call_fail(&job->call, rc);
        return;
    }
    job->closure(job->response, job->call.call);
}

RC backup_call_position(struct backup_call *c, ProtobufCBinaryData sealed,
                        struct backup_position *out) {
    const struct span bytes = { sealed.data, sealed.len };
    struct backup_head head;
    *out = (struct backup_position){ 0 };
    if (bytes.len > 0) {
        TRY(backup_call_open_head(c, bytes, &head));
        backup_position_set(out, &head, bytes);
    }
    return OK;
}

struct service_own backup_call_own(const struct backup_call *c) {
    return (struct service_own){ c->service->cfg.shared, c->header.secret_hash, c->now_unix_ms };
}
