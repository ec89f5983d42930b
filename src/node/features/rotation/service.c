/* SPDX-License-Identifier: Apache-2.0 */
/* The methods of RotationService (service.h). */
#include "features/rotation/service.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "crypto/random.h"
#include "dispatch/checks.h"
#include "features/rotation/feature.h"
#include "features/rotation/internal.h"
#include "features/rotation/report.h"
#include "formats/rotation_claim.h"
#include "rpc/server.h"

/* The failure of a request for a new generation is kept this long for the caller's next call. */
#define FAILURE_MS 10000u

/* One call. */
struct request {
    struct rotator *self;
    struct rpc_call *call;
    bool is_brief;
    struct wallet delegate; /* Zero: the owner has signed. */
    struct status why;
};

static struct request begin(const struct method_call *m) {
    return (
        struct request){ .self = rotator_of(m->env), .call = m->rpc, .delegate = m->caller.wallet };
}

static RC refuse(struct request *q, const char *text) {
    status_set(&q->why, STATUS_FAILED_PRECONDITION, "%s", text);
    return ERR(INVALID);
}

/* ---- The response ---- */

static RC pending_out(const struct rotator_pending *pending, struct arena *arena,
                      Novakms__V1__PendingRotation **out) {
    struct {
        Novakms__V1__PendingRotation message;
        Novakms__V1__RotationVoter voters[VOTER_COUNT_MAX];
        Novakms__V1__RotationVoter *list[VOTER_COUNT_MAX];
        struct wallet wallets[VOTER_COUNT_MAX];
    } *made = arena_take(arena, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    novakms__v1__pending_rotation__init(&made->message);
    for (size_t i = 0; i < pending->progress.voter_count; i++) {
        made->wallets[i] = pending->voters[i];
        novakms__v1__rotation_voter__init(&made->voters[i]);
        made->voters[i].wallet = (ProtobufCBinaryData){ WALLET_BYTES, made->wallets[i].bytes };
        made->voters[i].holds_secret = pending->holds[i];
        made->list[i] = &made->voters[i];
    }
    made->message.n_voters = pending->progress.voter_count;
    made->message.voters = made->list;
    made->message.threshold = pending->progress.threshold;
    made->message.fetched_by = pending->fetched_by;
    made->message.generation = rotator_held_out(&pending->held, pending->is_on_chain, arena);
    ENSURE(made->message.generation != NULL, NOMEM);
    *out = &made->message;
    return OK;
}

/* Describes a strict build. rotator_report_out adds the state of its line. */
static RC strict_out(const struct rotator_cfg *cfg, struct arena *arena,
                     Novakms__V1__StrictLine **out) {
    struct {
        Novakms__V1__StrictLine message;
        ProtobufCBinaryData detached[ROTATION_DETACHED_COUNT_MAX];
    } *made = arena_take(arena, sizeof(*made));
    const struct span pin = { cfg->pin, sizeof(cfg->pin) };
    ENSURE(made != NULL, NOMEM);
    novakms__v1__strict_line__init(&made->message);
    made->message.pin = dispatch_bytes(span_is_zero(pin) ? SPAN_EMPTY : pin);
    made->message.reviewed_entry = cfg->review->last_entry;
    made->message.n_detached = cfg->review->detached_count;
    made->message.detached = made->detached;
    for (uint32_t i = 0; i < cfg->review->detached_count; i++) {
        made->detached[i] =
            dispatch_bytes((struct span){ cfg->review->detached[i], GENERATION_HASH_BYTES });
    }
    *out = &made->message;
    return OK;
}

static RC locked_describe(struct request *q, Novakms__V1__GetRotationResponse *out) {
    struct rotator *self = q->self;
    struct arena *arena = rpc_call_arena(q->call);
    TRY(self->cfg.review == NULL ? OK : strict_out(&self->cfg, arena, &out->strict));
    const struct rotation *r = rotator_locked_open(self);
    if (r != NULL) {
        const struct rc rc = rotator_report_out(r, q->is_brief, arena, out);
        keys_rotation_unlock(self->cfg.shared->keys, r);
        TRY(rc);
    }
    if (q->is_brief) {
        return OK;
    }
    struct rotator_pending pending;
    (void)rotator_locked_may_rotate(self, &q->why);
    out->obstacle = q->why.text;
    rotator_locked_pending(self, &pending);
    return pending.held.entry.number == 0 ? OK : pending_out(&pending, arena, &out->pending);
}

/* Ends the call with the error, or with the node's state. */
static void end(struct request *q, struct rc rc, Novakms__V1__GetRotationResponse_Closure closure) {
    struct rotator *self = q->self;
    struct wallet registry = self->cfg.shared->kms_registry;
    struct wallet contract = self->cfg.shared->kms_generations;
    Novakms__V1__GetRotationResponse out;
    novakms__v1__get_rotation_response__init(&out);
    if (rc.err == E_OK) {
        (void)pthread_mutex_lock(&self->mutex);
        rc = locked_describe(q, &out);
        (void)pthread_mutex_unlock(&self->mutex);
    }
    if (rc.err == E_NOMEM) {
        status_set(&q->why, STATUS_UNAVAILABLE,
                   "the node is out of memory for this call; try again");
    }
    if (rc.err != E_OK) {
        status_complete(&q->why, rc);
        rpc_call_fail(q->call, &q->why, NULL);
        return;
    }
    out.chain_id = self->cfg.shared->chain_id;
    out.kms_registry = (ProtobufCBinaryData){ WALLET_BYTES, registry.bytes };
    if (rotator_has_contract(self)) {
        out.generations_contract = (ProtobufCBinaryData){ WALLET_BYTES, contract.bytes };
    }
    out.is_development = self->cfg.is_development;
    closure(&out, q->call);
}

void rotator_get(const struct method_call *m, const Novakms__V1__GetRotationRequest *in,
                 Novakms__V1__GetRotationResponse_Closure closure) {
    struct request q = begin(m);
    q.is_brief = in->is_brief != 0;
    end(&q, OK, closure);
}

/* Locks the state for a change. */
static RC locked_open(struct request *q, struct rotation **out) {
    *out = rotator_locked_open(q->self);
    return *out != NULL ? OK
                        : FAIL(&q->why, UNAVAILABLE, "this node does not hold the master secret");
}

/* ---- PrepareRotation ---- */

/* A development node has neither Odyn nor other voters. */
static RC locked_prepare_alone(struct request *q, const struct rotator_order *order) {
    AUTO(secret_close) struct secret secret = { 0 };
    struct rotator_pending pending;
    struct rotation *r = NULL;
    TRY(secret_init(&secret, GENERATION_SECRET_BYTES));
    TRY(random_bytes(secret.ptr, secret.len));
    TRY(rotator_locked_prepare(q->self, order, secret.ptr, &q->why));
    rotator_locked_pending(q->self, &pending);
    TRY(locked_open(q, &r));
    rotation_note_progress(r, pending.held.entry.hash, &pending.progress);
    keys_rotation_unlock(q->self->cfg.shared->keys, r);
    return OK;
}

/* Hands the request to the thread. A later call finds the generation pending, or the failure. */
static RC locked_order(struct request *q, const struct rotator_order *order) {
    struct rotator *self = q->self;
    struct rotation *r = NULL;
    TRY(locked_open(q, &r));
    const struct rotation_held *pending = rotation_pending(r);
    const bool is_pending = pending != NULL && pending->entry.number == order->number;
    keys_rotation_unlock(self->cfg.shared->keys, r);
    if (is_pending) {
        return OK;
    }
    const bool has_failed = self->order.failed_at_ms != 0;
    if (has_failed && self->order.number == order->number &&
        clock_mono_ms() - self->order.failed_at_ms < FAILURE_MS) {
        q->why = self->order.failure;
        self->order = (struct rotator_order){ 0 };
        return ERR(INVALID);
    }
    if (has_failed || self->order.number == 0) {
        self->order = *order;
        self->has_news = true;
        (void)pthread_cond_broadcast(&self->changed);
    }
    return FAIL(&q->why, UNAVAILABLE,
                "the node is reading the chain before it prepares; call again");
}

static RC prepare(struct request *q, const Novakms__V1__PrepareRotationRequest *in) {
    const struct rotator_order order = { .number = in->generation, .delegate = q->delegate };
    (void)pthread_mutex_lock(&q->self->mutex);
    const struct rc rc =
        q->self->cfg.is_development ? locked_prepare_alone(q, &order) : locked_order(q, &order);
    (void)pthread_mutex_unlock(&q->self->mutex);
    return rc;
}

void rotator_prepare(const struct method_call *m, const Novakms__V1__PrepareRotationRequest *in,
                     Novakms__V1__GetRotationResponse_Closure closure) {
    struct request q = begin(m);
    end(&q, prepare(&q, in), closure);
}

/* ---- AbandonRotation ---- */

static RC locked_abandon(struct request *q, const struct rotation_claim_entry *entry) {
    struct rotation *r = NULL;
    TRY(locked_open(q, &r));
    const struct rotation_held *held = rotation_report_holds(&r->own, entry->hash);
    const bool is_repeated = held != NULL && held->is_abandoned;
    const struct rc rc = held != NULL && held->entry.number != entry->number
                             ? FAIL(&q->why, NOT_FOUND, "that hash belongs to generation %" PRIu32,
                                    held->entry.number)
                             : rotation_abandon(r, entry->hash, &q->why);
    keys_rotation_unlock(q->self->cfg.shared->keys, r);
    if (rc.err == E_INVALID) {
        q->why.code = STATUS_FAILED_PRECONDITION;
    } else if (rc.err == E_OK && !is_repeated) {
        /* Event rotation.abandoned: The owner gave up a prepared generation. */
        LOG(INFO, "rotation.abandoned", "generation=%" PRIu32, entry->number);
        rotator_audit(q->self, AUDIT_ROTATION_ABANDONED, &q->delegate, entry->number, entry->hash);
    }
    return rc;
}

static RC abandon(struct request *q, const struct rotation_claim *claim) {
    (void)pthread_mutex_lock(&q->self->mutex);
    const struct rc rc = locked_abandon(q, &claim->entries[0]);
    (void)pthread_mutex_unlock(&q->self->mutex);
    return rc;
}

void rotator_abandon(const struct method_call *m, const Novakms__V1__AbandonRotationRequest *in,
                     Novakms__V1__GetRotationResponse_Closure closure) {
    struct request q = begin(m);
    (void)in;
    end(&q, abandon(&q, m->state), closure);
}

/* ---- SkipGenerations ---- */

static RC skip(struct request *q, const struct rotation_claim *claim) {
    (void)pthread_mutex_lock(&q->self->mutex);
    const struct rc rc = rotator_locked_skip(q->self, claim, &q->why);
    (void)pthread_mutex_unlock(&q->self->mutex);
    return rc;
}

void rotator_skip(const struct method_call *m, const Novakms__V1__SkipGenerationsRequest *in,
                  Novakms__V1__GetRotationResponse_Closure closure) {
    struct request q = begin(m);
    (void)in;
    end(&q, skip(&q, m->state), closure);
}

/* ---- AppendGeneration ---- */

/* Writes the entries with the pending generation appended, or leaves `list` empty if that hash is in use. */
static RC locked_extend(struct request *q, const uint8_t *hash, struct generation_list *list) {
    struct rotation *r = NULL;
    struct rc rc = OK;
    TRY(locked_open(q, &r));
    const struct rotation_held *held = rotation_report_holds(&r->own, hash);
    if (held == NULL || (!held->is_used && held != rotation_pending(r))) {
        rc = refuse(q, "hash: is not that of the pending generation");
    } else if (!held->is_used) {
        *list = r->chain;
        list->at[list->count++] = held->entry;
    }
    keys_rotation_unlock(q->self->cfg.shared->keys, r);
    return rc;
}

/* The mutex is held throughout, so that the stored generation is the one that comes into use. */
static RC locked_append(struct request *q, const uint8_t *hash, struct generation_list *list) {
    const struct rotator_cfg *cfg = &q->self->cfg;
    AUTO(secret_close) struct secret secret = { 0 };
    struct rotation *r = NULL;
    list->count = 0;
    TRY(locked_extend(q, hash, list));
    if (list->count == 0) {
        return OK;
    }
    TRY(secret_init(&secret, GENERATION_SECRET_BYTES));
    ENSURE(keys_ring_copy(cfg->shared->keys, hash, secret.ptr), NOT_FOUND);
    TRY(cfg->store_cb(cfg->store_ctx, &list->at[list->count - 1], secret.ptr, &q->why));
    TRY(locked_open(q, &r));
    rotation_note_chain(r, list);
    keys_rotation_unlock(cfg->shared->keys, r);
    rotator_locked_publish(q->self);
    return OK;
}

static RC append(struct request *q, const Novakms__V1__AppendGenerationRequest *in) {
    if (in->hash.len != GENERATION_HASH_BYTES) {
        return FAIL(&q->why, INVALID, "hash: must have 32 bytes");
    }
    struct generation_list *list = arena_take(rpc_call_arena(q->call), sizeof(*list));
    ENSURE(list != NULL, NOMEM);
    (void)pthread_mutex_lock(&q->self->mutex);
    const struct rc rc = locked_append(q, in->hash.data, list);
    (void)pthread_mutex_unlock(&q->self->mutex);
    return rc;
}

void rotator_append(const struct method_call *m, const Novakms__V1__AppendGenerationRequest *in,
                    Novakms__V1__GetRotationResponse_Closure closure) {
    struct request q = begin(m);
    end(&q, append(&q, in), closure);
}
