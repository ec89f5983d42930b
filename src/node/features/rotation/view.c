/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a rotation: how far the pending generation has spread, and what stands in the way. */
#include "base/clock.h"
#include "features/rotation/internal.h"

static bool holds(const struct rotator *self, const struct wallet *voter, const uint8_t *hash) {
    for (const struct rotator_member *m = self->members; m != NULL; m = m->next) {
        if (wallet_equal(&m->wallet, voter)) {
            return rotation_is_holder(&m->report, hash);
        }
    }
    return false;
}

static void count_voters(const struct rotator *self, struct rotator_pending *out) {
    const struct state_shared *shared = self->cfg.shared;
    struct state_snapshot now;
    state_status_read(self->cfg.status, clock_mono_ms(), &now);
    size_t count = 1;
    out->voters[0] = now.wallet; /* A development node is alone. */
    if (!self->cfg.is_development) {
        (void)state_store_lock(shared->kv);
        count = replica_voter_wallets(shared->replica, out->voters);
        state_store_unlock(shared->kv, false);
    }
    out->progress.voter_count = (uint32_t)count;
    for (size_t i = 0; i < count; i++) {
        out->holds[i] = wallet_equal(&out->voters[i], &now.wallet) ||
                        holds(self, &out->voters[i], out->held.entry.hash);
        out->progress.holder_count += out->holds[i] ? 1 : 0;
    }
}

void rotator_locked_pending(struct rotator *self, struct rotator_pending *out) {
    *out = (struct rotator_pending){ 0 };
    const struct rotation *r = rotator_locked_open(self);
    if (r == NULL) {
        return;
    }
    const struct rotation_held *pending = rotation_pending(r);
    if (pending != NULL) {
        out->held = *pending;
        out->is_on_chain = rotation_is_on_chain(r, &pending->entry);
    }
    keys_rotation_unlock(self->cfg.shared->keys, r);
    if (out->held.entry.number == 0) {
        return;
    }
    count_voters(self, out);
    out->fetched_by = recovery_fetched(self->cfg.recovery, out->held.entry.hash);
    out->progress.threshold = self->cfg.threshold;
    out->progress.fetched_count = (uint32_t)__builtin_popcount(out->fetched_by);
}

bool rotator_locked_may_rotate(struct rotator *self, struct status *why) {
    const struct rotation *r = rotator_locked_open(self);
    struct status entries = { 0 };
    bool is_blocked = false;
    if (r != NULL) {
        is_blocked = rotation_check_entries(r, &entries).err != E_OK;
        keys_rotation_unlock(self->cfg.shared->keys, r);
    }
    *why = self->obstacle;
    if (!self->cfg.is_development && !rotator_has_contract(self)) {
        status_set(
            why, STATUS_FAILED_PRECONDITION,
            "this build names no KMSGenerations contract; deploy it, and upgrade the nodes to "
            "a build with NOVA_KMS_GENERATIONS");
    } else if (self->failure.text[0] != '\0') {
        status_set(why, STATUS_UNAVAILABLE, "%s", self->failure.text);
    } else if (is_blocked) {
        status_set(why, STATUS_FAILED_PRECONDITION, "%s", entries.text);
    }
    return why->text[0] == '\0';
}

void rotator_view(struct rotator *self, struct rotator_view *out) {
    struct rotator_pending pending;
    (void)pthread_mutex_lock(&self->mutex);
    rotator_locked_pending(self, &pending);
    *out = (struct rotator_view){ .pending = pending.held.entry.number,
                                  .is_ready = pending.held.is_ready,
                                  .is_on_chain = pending.is_on_chain,
                                  .progress = pending.progress,
                                  .failure = self->failure };
    memcpy(out->pin, self->cfg.pin, sizeof(out->pin));
    if (rotator_has_contract(self)) {
        out->contract = self->cfg.shared->kms_generations;
    }
    const struct rotation *r = rotator_locked_open(self);
    if (r != NULL) {
        out->is_complete = r->own.is_complete;
        out->newest = rotation_newest(r);
        memcpy(out->newest_hash, rotation_report_newest(&r->own), sizeof(out->newest_hash));
        out->entry_count = (uint32_t)r->chain.count;
        out->missing = rotation_first_missing(r);
        out->detached = rotation_first_detached(r);
        out->off_chain = rotation_first_off_chain(r);
        keys_rotation_unlock(self->cfg.shared->keys, r);
    }
    (void)pthread_mutex_unlock(&self->mutex);
}
