/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that calls Odyn for attestation documents, its queues and its cache. See issuer.h. */
#include "features/attestation/issuer.h"

#include <stdlib.h>

#include <utlist.h>

#include "auth/limiter.h"
#include "auth_base/bucket.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/threads.h"
#include "crypto/random.h"
#include "odyn/odyn.h"
#include "registry/registry.h"

#define RENEW_MS (ATTEST_CACHE_AGE_MS_MAX / 2)
#define RETRY_MS_MIN 250u
#define RETRY_MS_MAX 16000u
#define MEMBER_QUEUE_COUNT_MAX REGISTRY_MEMBER_COUNT_MAX
#define PUBLIC_QUEUE_COUNT_MAX ATTEST_PUBLIC_BURST_COUNT
#define FULL_RETRY_MS 1000u
/* While Odyn hangs, orders outlive their callers. */
#define ORDER_AGE_MS_MAX 10000u
#define NEVER UINT64_MAX

static const struct auth_bucket_rate public_rate = { ATTEST_PUBLIC_PER_MINUTE,
                                                     ATTEST_PUBLIC_BURST_COUNT };
/* Odyn's own error goes to the log, not to unauthenticated clients. */
static const struct status no_document = {
    .code = STATUS_UNAVAILABLE,
    .text = "this node's Odyn has not supplied an attestation document; try again"
};

struct queued {
    struct queued *prev;
    struct queued *next;
    struct attest_order order;
    uint64_t queued_at_ms;
};

struct queue {
    struct queued *first;
    size_t count;
};

struct attest_issuer {
    struct odyn *odyn; /* This and `received` are used only by the thread. */
    uint8_t received[ATTESTATION_DOCUMENT_BYTES_MAX];
    pthread_t thread;
    bool has_thread;
    pthread_mutex_t mutex; /* Guards the rest. */
    pthread_cond_t changed;
    bool is_stopping;
    struct queue members;
    struct queue others;
    struct auth_limiter *member_limiter;
    struct auth_bucket public_bucket;
    uint64_t renew_at_ms; /* NEVER during a renewal, unless another one has been requested. */
    uint64_t retry_ms;
    uint64_t cached_at_ms;
    size_t cached_len;
    uint8_t cached[ATTESTATION_DOCUMENT_BYTES_MAX];
};

/* ---- The thread ---- */

/* Returns an empty span on error. Call it without the mutex. */
static struct span fetch(struct attest_issuer *issuer, struct span nonce) {
    struct writer out = { issuer->received, 0, sizeof(issuer->received) };
    struct status why = { 0 };
    const struct rc rc = odyn_attest(issuer->odyn, nonce, &out, &why);
    if (rc.err != E_OK && rc.err != E_CLOSED) {
        /* Event attestation.odyn: Odyn did not supply an attestation document. The node retries. */
        LOG_LIMITED(WARN, "attestation.odyn", "failed reason=\"%s\"", why.text);
    }
    return rc.err == E_OK ? writer_span(&out) : SPAN_EMPTY;
}

static void renew(struct attest_issuer *issuer, uint64_t now_ms) {
    issuer->renew_at_ms = NEVER;
    (void)pthread_mutex_unlock(&issuer->mutex);
    const struct span document = fetch(issuer, SPAN_EMPTY);
    (void)pthread_mutex_lock(&issuer->mutex);
    if (issuer->renew_at_ms != NEVER) {
        return; /* The document may name the former wallet. */
    }
    if (document.len == 0) {
        issuer->renew_at_ms = clock_mono_ms() + issuer->retry_ms;
        issuer->retry_ms = issuer->retry_ms < RETRY_MS_MAX ? 2 * issuer->retry_ms : RETRY_MS_MAX;
        return;
    }
    memcpy(issuer->cached, document.ptr, document.len);
    issuer->cached_len = document.len;
    issuer->cached_at_ms = now_ms;
    issuer->renew_at_ms = now_ms + RENEW_MS;
    issuer->retry_ms = RETRY_MS_MIN;
}

static void serve(struct attest_issuer *issuer, struct queue *queue, uint64_t now_ms) {
    struct queued *queued = queue->first;
    const struct attest_order *order = &queued->order;
    DL_DELETE(queue->first, queued);
    queue->count--;
    const bool is_wanted = !issuer->is_stopping && now_ms < queued->queued_at_ms + ORDER_AGE_MS_MAX;
    (void)pthread_mutex_unlock(&issuer->mutex);
    const struct span document =
        is_wanted ? fetch(issuer, (struct span){ order->nonce, order->nonce_len }) : SPAN_EMPTY;
    order->done_cb(order->ctx, order, document, document.len == 0 ? &no_document : NULL);
    free(queued);
    (void)pthread_mutex_lock(&issuer->mutex);
}

static void *thread_main(void *arg) {
    struct attest_issuer *issuer = arg;
    (void)pthread_mutex_lock(&issuer->mutex);
    while (!issuer->is_stopping || issuer->members.first != NULL || issuer->others.first != NULL) {
        const uint64_t now_ms = clock_mono_ms();
        if (!issuer->is_stopping && issuer->renew_at_ms <= now_ms) {
            renew(issuer, now_ms);
        } else if (issuer->members.first != NULL) {
            serve(issuer, &issuer->members, now_ms);
        } else if (issuer->others.first != NULL) {
            serve(issuer, &issuer->others, now_ms);
        } else {
            threads_wait_until(&issuer->changed, &issuer->mutex,
                               issuer->renew_at_ms == NEVER ? now_ms + RENEW_MS
                                                            : issuer->renew_at_ms);
        }
    }
    (void)pthread_mutex_unlock(&issuer->mutex);
    return NULL;
}

/* ---- Requests ---- */

void attest_issuer_renew(struct attest_issuer *issuer) {
    (void)pthread_mutex_lock(&issuer->mutex);
    issuer->cached_len = 0;
    issuer->renew_at_ms = 0;
    issuer->retry_ms = RETRY_MS_MIN;
    (void)pthread_cond_signal(&issuer->changed);
    (void)pthread_mutex_unlock(&issuer->mutex);
}

RC attest_issuer_cached(struct attest_issuer *issuer, struct writer *out, struct status *why) {
    struct rc rc = ERR(UNAVAILABLE);
    (void)pthread_mutex_lock(&issuer->mutex);
    if (issuer->cached_len > 0 &&
        clock_mono_ms() - issuer->cached_at_ms < ATTEST_CACHE_AGE_MS_MAX) {
        rc = write_span(out, (struct span){ issuer->cached, issuer->cached_len });
    }
    (void)pthread_mutex_unlock(&issuer->mutex);
    if (rc.err != E_OK) {
        *why = no_document;
    }
    return rc;
}

static bool may_queue(struct attest_issuer *issuer, const struct attest_order *order,
                      uint64_t now_ms, uint32_t *retry_after_ms) {
    *retry_after_ms = FULL_RETRY_MS;
    if (order->is_member) {
        return issuer->members.count < MEMBER_QUEUE_COUNT_MAX &&
               auth_limiter_take(issuer->member_limiter, &order->member, now_ms, retry_after_ms);
    }
    if (issuer->others.count >= PUBLIC_QUEUE_COUNT_MAX) {
        return false;
    }
    auth_bucket_refill(&issuer->public_bucket, public_rate, now_ms);
    *retry_after_ms = auth_bucket_wait_ms(&issuer->public_bucket, public_rate);
    return auth_bucket_take(&issuer->public_bucket);
}

RC attest_issuer_order(struct attest_issuer *issuer, const struct attest_order *order,
                       uint32_t *retry_after_ms, struct status *why) {
    struct queue *queue = order->is_member ? &issuer->members : &issuer->others;
    struct queued *queued = calloc(1, sizeof(*queued));
    if (queued == NULL) {
        *why = no_document;
        *retry_after_ms = FULL_RETRY_MS;
        return ERR(NOMEM);
    }
    queued->order = *order;
    (void)pthread_mutex_lock(&issuer->mutex);
    queued->queued_at_ms = clock_mono_ms();
    if (!may_queue(issuer, order, queued->queued_at_ms, retry_after_ms)) {
        (void)pthread_mutex_unlock(&issuer->mutex);
        free(queued);
        status_set(why, STATUS_RESOURCE_EXHAUSTED,
                   "too many requests for an attestation document with a nonce; try again in %u "
                   "ms, or omit the nonce",
                   *retry_after_ms);
        why->reason = REASON_RATE_LIMITED;
        return ERR(QUOTA);
    }
    DL_APPEND(queue->first, queued);
    queue->count++;
    (void)pthread_cond_signal(&issuer->changed);
    (void)pthread_mutex_unlock(&issuer->mutex);
    return OK;
}

/* ---- Lifecycle ---- */

RC attest_issuer_init(struct attest_issuer **out, const char *odyn_url, struct status *why) {
    *out = NULL;
    struct attest_issuer *made = calloc(1, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    if (threads_cond_init(&made->changed).err != E_OK) {
        free(made);
        return ERR(NOMEM);
    }
    ASSERT(pthread_mutex_init(&made->mutex, NULL) == 0);
    AUTO(attest_issuer_close) struct attest_issuer *issuer = made;
    issuer->renew_at_ms = NEVER;
    auth_bucket_fill(&issuer->public_bucket, public_rate, clock_mono_ms());
    struct auth_limiter_cfg limiter = { .per_minute = ATTEST_MEMBER_PER_MINUTE,
                                        .burst_count = ATTEST_MEMBER_BURST_COUNT,
                                        .wallet_count_max = 2 * REGISTRY_MEMBER_COUNT_MAX };
    TRY(random_bytes(limiter.hash_key, sizeof(limiter.hash_key)));
    TRY(auth_limiter_init(&issuer->member_limiter, &limiter));
    /* Callers retry, and the thread must not linger over one order. */
    const struct odyn_cfg odyn = { .base_url = odyn_url, .attempt_count_max = 1 };
    TRY(odyn_init(&issuer->odyn, &odyn, why));
    ENSURE(pthread_create(&issuer->thread, NULL, thread_main, issuer) == 0, NOMEM);
    issuer->has_thread = true;
    *out = issuer;
    issuer = NULL;
    return OK;
}

void attest_issuer_close(struct attest_issuer **issuer) {
    struct attest_issuer *self = *issuer;
    if (self == NULL) {
        return;
    }
    if (self->has_thread) {
        (void)pthread_mutex_lock(&self->mutex);
        self->is_stopping = true;
        (void)pthread_cond_signal(&self->changed);
        (void)pthread_mutex_unlock(&self->mutex);
        odyn_cancel(self->odyn);
        (void)pthread_join(self->thread, NULL);
    }
    odyn_close(&self->odyn);
    auth_limiter_close(&self->member_limiter);
    (void)pthread_cond_destroy(&self->changed);
    (void)pthread_mutex_destroy(&self->mutex);
    free(self);
    *issuer = NULL;
}
