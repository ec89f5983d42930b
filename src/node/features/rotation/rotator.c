/* SPDX-License-Identifier: Apache-2.0 */
/* The rotator's lifecycle, the master secret that it works for, and what it reports to the node. */
#include "features/rotation/rotator.h"

#include <inttypes.h>
#include <stdlib.h>

#include "audit/audit.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/log.h"
#include "base/threads.h"
#include "features/rotation/internal.h"

#define NOT_READ "the generations of the master secret have not been read"

bool rotator_has_contract(const struct rotator *self) {
    return !self->cfg.is_development && !wallet_is_zero(&self->cfg.shared->kms_generations);
}

struct rotation *rotator_locked_open(struct rotator *self) {
    return span_is_zero((struct span){ self->root, sizeof(self->root) })
               ? NULL
               : keys_rotation_lock(self->cfg.shared->keys, self->root);
}

/* ---- Reports to the node ---- */

struct summary {
    bool is_complete;
    bool lacks_pin;
    uint32_t newest;
    uint32_t missing;
    uint32_t detached;
    uint32_t refused;
    bool awaits_members;
};

static struct summary summarize(struct rotator *self) {
    struct summary out = { 0 };
    const struct rotation *r = rotator_locked_open(self);
    if (r != NULL) {
        out = (struct summary){ .is_complete = r->own.is_complete,
                                .lacks_pin = !rotation_has_pin(r),
                                .newest = rotation_newest(r),
                                .missing = rotation_first_missing(r),
                                .detached = rotation_first_detached(r),
                                .refused = r->strict.census.refused,
                                .awaits_members = rotation_is_strict(r) && r->has_chain };
        keys_rotation_unlock(self->cfg.shared->keys, r);
    }
    return out;
}

void rotator_audit(const struct rotator *self, enum audit_kind kind, const struct wallet *delegate,
                   uint32_t number, const uint8_t hash[static GENERATION_HASH_BYTES]) {
    char text[HEX_TEXT_BYTES(GENERATION_HASH_BYTES)];
    hex_encode((struct span){ hash, GENERATION_HASH_BYTES }, text);
    audit_note(self->cfg.shared->audit, kind, delegate, "generation=%" PRIu32 " hash=0x%s", number,
               text);
    if (!wallet_is_zero(delegate)) {
        audit_note(self->cfg.shared->audit, AUDIT_PERMISSION_USED, delegate, "scope=rotation");
    }
}

static void log_changes(struct rotator *self, const struct summary *now) {
    if (now->newest > self->logged.newest) {
        /* Event rotation.switched: The node began to use a generation. */
        LOG(INFO, "rotation.switched", "generation=%" PRIu32, now->newest);
        audit_note(self->cfg.shared->audit, AUDIT_ROTATION_SWITCHED, NULL, "generation=%" PRIu32,
                   now->newest);
    }
    if (now->missing != 0 && now->missing != self->logged.missing) {
        /* Event rotation.missing: The chain lists a generation whose secret the node lacks. See
         * docs/operators/runbooks/generations.md. */
        LOG(WARN, "rotation.missing",
            "generation=%" PRIu32 " reason=\"the chain lists it, and this node lacks its secret\"",
            now->missing);
    }
    if (now->detached != 0 && now->detached != self->logged.detached) {
        /* Event rotation.detached: A recovery would not bring back a generation in use. See
         * docs/operators/runbooks/generations.md. */
        LOG(ERROR, "rotation.detached",
            "generation=%" PRIu32
            " reason=\"it is in use, but the chain and the newest shares would not recover it\"",
            now->detached);
    }
    self->logged.newest = now->newest;
    self->logged.missing = now->missing;
    self->logged.detached = now->detached;
}

void rotator_locked_publish(struct rotator *self) {
    const struct summary now = summarize(self);
    struct status why;
    log_changes(self, &now);
    if (!rotator_has_contract(self)) {
        return;
    }
    if (now.lacks_pin) {
        char hash[HEX_TEXT_BYTES(KEYS_HASH_BYTES)];
        hex_encode((struct span){ self->cfg.pin, KEYS_HASH_BYTES }, hash);
        status_set(&why, STATUS_UNAVAILABLE,
                   "waiting for the generation that this build pins, 0x%s, or a descendant: from a "
                   "member, or from its custodians' shares",
                   hash);
    } else if (now.refused != 0) {
        status_set(&why, STATUS_UNAVAILABLE,
                   "a member uses generation %" PRIu32
                   ", which this strict build refuses; keep that member running, and check the "
                   "build's pin and its \"reviewed\" and \"detached\" lines",
                   now.refused);
    } else if (now.missing != 0) {
        status_set(&why, STATUS_UNAVAILABLE,
                   "waiting for generation %" PRIu32
                   " of the master secret: from a member, from its custodians' shares (novakmsctl "
                   "recovery give), or until %s",
                   now.missing,
                   self->cfg.review != NULL
                       ? "custodians void it (novakmsctl approve --final-generation)"
                       : "the owner skips it");
    } else if (now.awaits_members) {
        status_set(&why, STATUS_UNAVAILABLE,
                   "waiting for the members' generations, because the chain has an entry that this "
                   "node does not use; a member must serve, or every listed instance must respond");
    } else {
        status_set(&why, STATUS_UNAVAILABLE, NOT_READ "%s%s",
                   self->failure.text[0] == '\0' ? "" : ": ", self->failure.text);
    }
    self->cfg.reason_cb(self->cfg.ctx, now.is_complete ? NULL : why.text);
}

/* ---- Input from the node ---- */

static void locked_ask_read(struct rotator *self) {
    self->asked_count++;
    (void)pthread_cond_broadcast(&self->changed);
}

RC rotator_confirm_root(struct rotator *self, const uint8_t hash[static KEYS_HASH_BYTES],
                        struct status *why) {
    if (!rotator_has_contract(self)) {
        return OK;
    }
    (void)pthread_mutex_lock(&self->mutex);
    if (!self->has_awaited || !generation_hash_equal(self->awaited, hash)) {
        memcpy(self->awaited, hash, sizeof(self->awaited));
        self->has_awaited = true;
        self->awaited_until_ms = 0;
    }
    /* A serving node may rely on an old read. A joiner could be handed a secret that was retired since. */
    const uint64_t read_after_ms = generation_hash_equal(self->root, hash) ? 0 : clock_mono_ms();
    if (self->awaited_until_ms <= read_after_ms) {
        locked_ask_read(self);
        const uint64_t ticket = self->asked_count;
        while (self->answered_count < ticket && !self->is_stopping) {
            (void)pthread_cond_wait(&self->changed, &self->mutex);
        }
    }
    struct rc rc = OK;
    if (self->awaited_until_ms <= read_after_ms) {
        rc = FAIL(why, UNAVAILABLE, "%s",
                  self->is_stopping ? "the node is stopping" : self->failure.text);
    }
    (void)pthread_mutex_unlock(&self->mutex);
    return rc;
}

void rotator_use_root(struct rotator *self, const uint8_t hash[static KEYS_HASH_BYTES]) {
    static const struct generation_list none;
    (void)pthread_mutex_lock(&self->mutex);
    memcpy(self->root, hash, sizeof(self->root));
    memset(&self->logged, 0, sizeof(self->logged));
    self->order = (struct rotator_order){ 0 };
    struct rotation *r = rotator_locked_open(self);
    if (r != NULL) {
        rotation_note_adopted(r);
        if (!r->has_chain && rotator_has_contract(self)) {
            locked_ask_read(self);
        } else if (!r->has_chain) {
            rotation_note_chain(r, &none);
        }
        /* Every joiner lacks generations at first; the readiness check reports that. */
        self->logged.missing = rotation_first_missing(r);
        self->logged.newest = rotation_newest(r);
        keys_rotation_unlock(self->cfg.shared->keys, r);
    }
    rotator_locked_publish(self);
    self->has_news = true;
    (void)pthread_cond_broadcast(&self->changed);
    (void)pthread_mutex_unlock(&self->mutex);
}

uint64_t rotator_version_id(struct rotator *self) {
    (void)pthread_mutex_lock(&self->mutex);
    const uint64_t id = self->version_id;
    (void)pthread_mutex_unlock(&self->mutex);
    return id;
}

RC rotator_locked_prepare(struct rotator *self, const struct rotator_order *order,
                          const uint8_t secret[static GENERATION_SECRET_BYTES],
                          struct status *why) {
    struct rotation *r = rotator_locked_open(self);
    if (r == NULL) {
        return FAIL(why, UNAVAILABLE, "this node does not hold the master secret");
    }
    const bool was_pending = rotation_pending(r) != NULL;
    const struct rc rc = rotation_prepare(r, order->number, secret, why);
    const struct rotation_held *pending = rotation_pending(r);
    struct generation_entry entry = { 0 };
    if (rc.err == E_OK && !was_pending && pending != NULL) {
        entry = pending->entry;
    }
    keys_rotation_unlock(self->cfg.shared->keys, r);
    if (entry.number != 0) {
        /* Event rotation.prepared: The node created the secret of a new generation. */
        LOG(INFO, "rotation.prepared", "generation=%" PRIu32, entry.number);
        rotator_audit(self, AUDIT_ROTATION_PREPARED, &order->delegate, entry.number, entry.hash);
    }
    if (rc.err == E_INVALID || rc.err == E_QUOTA) {
        why->code = STATUS_FAILED_PRECONDITION;
    }
    return rc;
}

/* ---- Lifecycle ---- */

RC rotator_init(struct rotator **out, const struct rotator_cfg *cfg) {
    *out = NULL;
    struct rotator *self = calloc(1, sizeof(*self));
    ENSURE(self != NULL, NOMEM);
    struct rc rc = threads_cond_init(&self->changed);
    if (rc.err != E_OK) {
        free(self);
        return rc;
    }
    ASSERT(pthread_mutex_init(&self->mutex, NULL) == 0);
    self->cfg = *cfg;
    *out = self;
    return OK;
}

RC rotator_start(struct rotator *self, const struct rotator_network *network, struct status *why) {
    if (!rotator_has_contract(self)) {
        return OK;
    }
    const struct odyn_cfg odyn = { .base_url = network->odyn_url };
    self->network = *network;
    self->cfg.reason_cb(self->cfg.ctx, NOT_READ);
    TRY(chain_init(&self->chain, &network->chain, why));
    odyn_lease_init(&self->odyn, &odyn);
    self->has_thread = pthread_create(&self->thread, NULL, rotator_main, self) == 0;
    if (!self->has_thread) {
        odyn_lease_close(&self->odyn);
        return ERR(NOMEM);
    }
    return OK;
}

void rotator_stop(struct rotator *self) {
    if (self == NULL || !self->has_thread) {
        return;
    }
    (void)pthread_mutex_lock(&self->mutex);
    self->is_stopping = true;
    (void)pthread_cond_broadcast(&self->changed);
    (void)pthread_mutex_unlock(&self->mutex);
    odyn_lease_cancel(&self->odyn);
    (void)pthread_join(self->thread, NULL);
    odyn_lease_close(&self->odyn);
    self->has_thread = false;
}

void rotator_close(struct rotator **rotator) {
    struct rotator *self = *rotator;
    if (self == NULL) {
        return;
    }
    rotator_locked_forget(self, true);
    chain_close(&self->chain);
    (void)pthread_cond_destroy(&self->changed);
    (void)pthread_mutex_destroy(&self->mutex);
    free(self);
    *rotator = NULL;
}
