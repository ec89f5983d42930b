/* SPDX-License-Identifier: Apache-2.0 */
/* The takeover's lifecycle, its thread, and the state that this thread shares with the others. */
#include "takeover/takeover.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/threads.h"
#include "keys/generations.h"
#include "takeover/internal.h"

/* ---- The secret ---- */

void takeover_set_wallet(struct takeover *takeover, const struct wallet *wallet) {
    (void)pthread_mutex_lock(&takeover->mutex);
    takeover->wallet = *wallet;
    (void)pthread_mutex_unlock(&takeover->mutex);
}

const struct cluster_questions *takeover_questions(const struct takeover *takeover) {
    return &takeover->questions;
}

void takeover_adopt(struct takeover *takeover, struct cluster_secret *secret) {
    (void)pthread_mutex_lock(&takeover->mutex);
    memcpy(takeover->hash, secret->hash, sizeof(takeover->hash));
    const struct takeover_taken *taken = &takeover->taken;
    bool is_taken = span_equal((struct span){ taken->hash, sizeof(taken->hash) },
                               (struct span){ secret->hash, sizeof(secret->hash) });
    if (is_taken && !atomic_load(takeover->cfg.shared->requires_generations)) {
        secret->is_new = taken->is_first;
    } else {
        takeover->taken = (struct takeover_taken){ 0 };
    }
    (void)pthread_mutex_unlock(&takeover->mutex);
}

/* ---- The thread ---- */

/* Returns true if data is withheld for a takeover. Sets *is_ready, the argument of
 * takeover_round. */
static bool is_under_way(const struct takeover *t, bool *is_ready) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    struct status why;
    const struct state_shared *shared = t->cfg.shared;
    (void)state_store_lock(shared->kv);
    bool is_held = replica_is_held(shared->replica, hold) && replica_hold_is_takeover(hold);
    *is_ready = is_held && replica_in_service(shared->replica, &why);
    state_store_unlock(shared->kv, false);
    return is_held;
}

bool takeover_pause(void *takeover, uint32_t pause_ms) {
    struct takeover *t = takeover;
    uint64_t at_ms = clock_mono_ms() + pause_ms;
    (void)pthread_mutex_lock(&t->mutex);
    while (!atomic_load(&t->is_stopping) && clock_mono_ms() < at_ms) {
        threads_wait_until(&t->changed, &t->mutex, at_ms);
    }
    (void)pthread_mutex_unlock(&t->mutex);
    return !atomic_load(&t->is_stopping);
}

/* Old nodes prove only generation 0, so they count only while that is not retired. A rotation ends a takeover. */
static bool may_trust_old_nodes(struct takeover *t) {
    const struct state_shared *shared = t->cfg.shared;
    struct adoption_standing standing;
    uint8_t root[KEYS_HASH_BYTES];
    (void)pthread_mutex_lock(&t->mutex);
    memcpy(root, t->hash, sizeof(root));
    (void)pthread_mutex_unlock(&t->mutex);
    if (atomic_load(shared->requires_generations)) {
        (void)state_store_lock(shared->kv);
        replica_refuse_takeover(shared->replica, root);
        state_store_unlock(shared->kv, false);
    }
    keys_generation_standing(shared->keys, root, clock_mono_ms(), &standing);
    return adoption_has_authority(&standing, root);
}

static void *thread_main(void *arg) {
    struct takeover *t = arg;
    while (takeover_pause(t, t->cfg.settle_ms / TAKEOVER_ROUNDS_PER_SETTLE)) {
        bool is_ready = false;
        if (is_under_way(t, &is_ready) && may_trust_old_nodes(t)) {
            takeover_round(t, is_ready);
        }
        takeover_read_bookkeeping(t, is_under_way(t, &is_ready));
    }
    return NULL;
}

bool takeover_view(struct takeover *takeover, struct takeover_bookkeeping *out) {
    bool is_ready = false;
    (void)pthread_mutex_lock(&takeover->mutex);
    *out = takeover->bookkeeping;
    bool was_under_way = takeover->was_under_way;
    (void)pthread_mutex_unlock(&takeover->mutex);
    return was_under_way || is_under_way(takeover, &is_ready);
}

/* ---- The owner's acceptance ---- */

bool takeover_loss(struct takeover *takeover, uint8_t id[static TAKEOVER_LOSS_ID_BYTES], char *text,
                   size_t text_bytes) {
    (void)pthread_mutex_lock(&takeover->mutex);
    const struct takeover_loss loss = takeover->bookkeeping.loss;
    bool is_open = takeover->was_under_way && takeover_loss_is_open(&loss);
    (void)pthread_mutex_unlock(&takeover->mutex);
    memcpy(id, loss.id, sizeof(loss.id));
    (void)snprintf(text, text_bytes,
                   "records that cannot be migrated: %" PRIu64
                   "; old nodes without a final snapshot: %" PRIu64,
                   loss.record_count, loss.node_count);
    return is_open;
}

bool takeover_accept(struct takeover *takeover, struct span id) {
    const struct takeover_loss *loss = &takeover->bookkeeping.loss;
    (void)pthread_mutex_lock(&takeover->mutex);
    bool is_accepted =
        takeover->was_under_way && span_equal(id, (struct span){ loss->id, sizeof(loss->id) });
    if (is_accepted) {
        memcpy(takeover->accepted, loss->id, sizeof(takeover->accepted));
        takeover->has_accepted = true;
        LOG(WARN, "takeover.loss", "accepted records=%" PRIu64 " nodes=%" PRIu64,
            loss->record_count, loss->node_count);
    }
    (void)pthread_mutex_unlock(&takeover->mutex);
    return is_accepted;
}

/* ---- Lifecycle ---- */

static RC init_sync(struct takeover *t) {
    TRY(threads_cond_init(&t->changed));
    ASSERT(pthread_mutex_init(&t->mutex, NULL) == 0);
    return OK;
}

static RC make_parts(struct takeover *t) {
    const struct takeover_client_cfg client = {
        .proxy = t->cfg.proxy,
        .odyn_url = t->cfg.odyn_url,
        .keys = t->cfg.shared->keys,
        .clock = t->cfg.shared->clock,
        .round_ms = t->cfg.settle_ms / TAKEOVER_ROUNDS_PER_SETTLE,
        .stop = &t->is_stopping,
        .ctx = t,
        .pause_cb = takeover_pause,
    };
    t->listed = calloc(1, sizeof(*t->listed));
    ENSURE(t->listed != NULL, NOMEM);
    TRY(takeover_client_init(&t->client, &client));
    return takeover_rounds_init(t);
}

RC takeover_init(struct takeover **out, const struct takeover_cfg *cfg) {
    *out = NULL;
    struct takeover *made = calloc(1, sizeof(*made));
    ENSURE(made != NULL, NOMEM);
    struct rc rc = init_sync(made);
    if (rc.err != E_OK) {
        free(made);
        return rc;
    }
    AUTO(takeover_close) struct takeover *t = made;
    t->cfg = *cfg;
    takeover_make_questions(t);
    TRY(make_parts(t));
    *out = t;
    t = NULL;
    return OK;
}

RC takeover_start(struct takeover *takeover, struct registry_service *registry) {
    takeover->registry = registry;
    ENSURE(pthread_create(&takeover->thread, NULL, thread_main, takeover) == 0, NOMEM);
    takeover->has_thread = true;
    return OK;
}

void takeover_cancel(struct takeover *takeover) {
    (void)pthread_mutex_lock(&takeover->mutex);
    atomic_store(&takeover->is_stopping, true);
    (void)pthread_cond_broadcast(&takeover->changed);
    (void)pthread_mutex_unlock(&takeover->mutex);
}

void takeover_stop(struct takeover *takeover) {
    if (takeover->has_thread) {
        (void)pthread_join(takeover->thread, NULL);
        takeover->has_thread = false;
    }
}

void takeover_close(struct takeover **takeover) {
    struct takeover *t = *takeover;
    if (t == NULL) {
        return;
    }
    takeover_client_close(&t->client);
    free(t->listed);
    takeover_rounds_close(t);
    (void)pthread_cond_destroy(&t->changed);
    (void)pthread_mutex_destroy(&t->mutex);
    free(t);
    *takeover = NULL;
}
