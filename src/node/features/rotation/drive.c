/* SPDX-License-Identifier: Apache-2.0 */
/* The rotator's thread: it schedules and performs the reads of the chain, the polls of the members, and the
 * owner's request for a new generation. It holds the mutex, except while it waits for the network. */
#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/threads.h"
#include "ethereum/sources.h"
#include "features/rotation/internal.h"
#include "state/stranded.h"

/* Between looks at the state, which recovery changes too. An incomplete node polls at each look. */
#define LOOK_MS 500u
#define POLL_IDLE_MS 2000u
/* The shortest pause between two reads that nobody waits for. */
#define READ_MS_MIN 1000u
/* The pause in a wait that may take days: for a multisig's append, or for the end of a failure. */
#define READ_MS_PATIENT 10000u
#define VERSIONS_REST_FACTOR 4u

static uint64_t max_of(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

static uint64_t pause_ms_of(const struct rotator *self, bool is_waiting) {
    const uint64_t tick_ms = self->network.tick_ms;
    return is_waiting && tick_ms > READ_MS_PATIENT ? READ_MS_PATIENT : tick_ms;
}

/* ---- The contract ---- */

/* Passes the confirmed entries to a root's state. From the first entry that descends from the root, members
 * need the contract. Returns false if the state cannot be created. */
static bool apply(const struct rotator *self, const uint8_t *root,
                  const struct generation_list *confirmed, uint64_t fresh_until_ms) {
    const struct state_shared *shared = self->cfg.shared;
    if (span_is_zero((struct span){ root, KEYS_HASH_BYTES })) {
        return true;
    }
    struct rotation *r = keys_rotation_lock(shared->keys, root);
    if (r == NULL) {
        return false;
    }
    for (size_t i = 0; confirmed != NULL && i < confirmed->count; i++) {
        if (generation_hash_equal(confirmed->at[i].parent_hash, root)) {
            atomic_store(shared->requires_generations, true);
        }
    }
    if (confirmed != NULL) {
        rotation_note_chain(r, confirmed);
        uint64_t *until_ms =
            chain_is_halted(self->chain) ? &r->halted_until_ms : &r->fresh_until_ms;
        *until_ms = max_of(*until_ms, fresh_until_ms);
    }
    keys_rotation_unlock(shared->keys, r);
    return true;
}

/* The host sets the node's clock and chooses its blocks, so it can keep a node in a past in which a retired generation
 * is the newest. It cannot set the timestamp of an attestation document. It can also fail the call that would show
 * an entry to be confirmed. A read that fails this check still lets a node start, but gives no authority. */
static RC check_recent(struct rotator *self, struct status *why) {
    struct writer bytes = { self->document, 0, sizeof(self->document) };
    struct attestation_document document;
    if (!self->seen.is_exact) {
        return FAIL(why, UNAVAILABLE, "it is not known whether the newest entry is confirmed");
    }
    if (self->network.block_age_ms_max == 0 || chain_is_halted(self->chain)) {
        return OK;
    }
    TRY(odyn_lease_open(&self->odyn, why));
    const struct rc rc = odyn_attest(self->odyn.client, SPAN_EMPTY, &bytes, why);
    odyn_lease_end(&self->odyn);
    TRY(rc);
    TRY(attestation_parse(writer_span(&bytes), &document, why));
    if (document.created_unix_ms > self->seen.head_unix_ms + self->network.block_age_ms_max) {
        return FAIL(why, EXPIRED,
                    "the newest block is %" PRIu64 " s older than an attestation document",
                    (document.created_unix_ms - self->seen.head_unix_ms) / 1000);
    }
    return OK;
}

static RC read_contract(struct rotator *self, const uint8_t *root, const uint8_t *awaited,
                        uint64_t fresh_until_ms, struct status *why) {
    if (!apply(self, root, NULL, 0) ||
        !apply(self, awaited, NULL, 0)) { /* States must predate the read. */
        return FAIL(why, NOMEM, "this node has no space for another master secret; restart it");
    }
    TRY(chain_read_generations(self->chain, &self->seen, why));
    struct status doubt = { 0 };
    const struct rc rc = check_recent(self, &doubt);
    if (rc.err != E_OK) {
        status_complete(&doubt, rc);
        /* Event rotation.undated: The node cannot tell that its view of the generations is recent. */
        LOG_LIMITED(WARN, "rotation.undated", "reason=\"%s\"", doubt.text);
        fresh_until_ms = 0;
    }
    self->confirmed = self->seen.latest;
    self->confirmed.count = self->seen.confirmed_count;
    (void)apply(self, root, &self->confirmed, fresh_until_ms);
    (void)apply(self, awaited, &self->confirmed, fresh_until_ms);
    return OK;
}

static void locked_read(struct rotator *self) {
    uint8_t root[KEYS_HASH_BYTES];
    uint8_t awaited[KEYS_HASH_BYTES];
    struct status why = { 0 };
    const uint64_t asked_count = self->asked_count;
    memcpy(root, self->root, sizeof(root));
    memcpy(awaited, self->awaited, sizeof(awaited));
    (void)pthread_mutex_unlock(&self->mutex);
    const uint64_t fresh_until_ms = clock_mono_ms() + self->network.fresh_ms;
    const struct rc rc = read_contract(self, root, awaited, fresh_until_ms, &why);
    self->read_at_ms = clock_mono_ms();
    self->rest_ms = chain_take_rest_ms(self->chain);
    self->budget_wait_ms = sources_wait_ms(self->network.chain.sources, BUDGET_NODE);
    (void)pthread_mutex_lock(&self->mutex);
    if (rc.err != E_OK) {
        char contract[WALLET_TEXT_BYTES];
        status_complete(&why, rc);
        status_lead(&why, "KMSGenerations %s cannot be read: ",
                    wallet_format(&self->cfg.shared->kms_generations, contract));
    }
    if (rc.err != E_OK && !self->is_stopping) {
        /* Event rotation.contract: `KMSGenerations` could not be read. See docs/operators/runbooks/generations.md. */
        LOG_LIMITED(WARN, "rotation.contract", "reason=\"%s\"", why.text);
    }
    self->failure = why;
    if (rc.err == E_OK && generation_hash_equal(awaited, self->awaited)) {
        self->awaited_until_ms = fresh_until_ms;
    }
    self->answered_count = asked_count;
    self->has_news = true;
    (void)pthread_cond_broadcast(&self->changed);
}

/* A rotation needs every voter, so only a node that is cut off can miss one altogether. */
static void locked_note_served(struct rotator *self) {
    const struct state_shared *shared = self->cfg.shared;
    struct status why;
    (void)state_store_lock(shared->kv);
    const bool has_majority = replica_can_agree(shared->replica, &why);
    state_store_unlock(shared->kv, false);
    struct rotation *r =
        has_majority && !state_is_stranded(shared->readiness) ? rotator_locked_open(self) : NULL;
    if (r != NULL) {
        r->served_count = r->chain.count;
        keys_rotation_unlock(shared->keys, r);
    }
}

/* What the state is waiting for. */
struct needs {
    bool has_root;
    bool is_incomplete;
    bool has_provisional;
    bool is_rotating;
    bool awaits_append;
};

static struct needs locked_needs(struct rotator *self) {
    struct needs needs = { 0 };
    const struct rotation *r = rotator_locked_open(self);
    if (r == NULL) {
        return needs;
    }
    needs.has_root = true;
    needs.is_incomplete = !r->own.is_complete;
    needs.is_rotating = rotation_pending(r) != NULL;
    for (size_t i = 0; i < r->own.held_count; i++) {
        const struct rotation_held *held = &r->own.held[i];
        needs.has_provisional = needs.has_provisional || held->is_provisional;
        needs.awaits_append = needs.awaits_append || (held->is_ready && !held->is_abandoned &&
                                                      !rotation_is_on_chain(r, &held->entry));
    }
    keys_rotation_unlock(self->cfg.shared->keys, r);
    return needs;
}

/* Returns the pause after the last read. */
static uint64_t locked_read_pause_ms(const struct rotator *self, const struct needs *needs) {
    bool is_urgent = needs->has_provisional || self->seen.confirmed_count < self->seen.latest.count;
    for (const struct rotator_member *m = self->members; m != NULL; m = m->next) {
        is_urgent = is_urgent || (m->is_trusted && m->entry_count != self->confirmed.count);
    }
    const bool has_sources = self->network.chain.sources != NULL;
    const bool is_waiting = needs->awaits_append || self->failure.text[0] != '\0';
    if (is_urgent) {
        return max_of(READ_MS_MIN, self->rest_ms);
    }
    const bool is_busy = needs->is_incomplete || (is_waiting && !has_sources);
    return max_of(is_busy ? READ_MS_MIN : pause_ms_of(self, is_waiting), 2 * self->rest_ms);
}

/* ---- Versions ---- */

static void find_obstacle(const struct rotator *self, uint64_t own_id, struct status *out) {
    const struct chain_versions *versions = &self->versions;
    *out = (struct status){ 0 };
    for (size_t i = 0; own_id != 0 && i < self->listed.count; i++) {
        const struct auth_instance *member = &self->listed.at[i];
        if (member->version_id != own_id) {
            status_set(out, STATUS_FAILED_PRECONDITION,
                       "all members must run one version, but instance %" PRIu64
                       " runs version %" PRIu64 " and this node runs %" PRIu64
                       "; finish the upgrade, and revoke the other version",
                       member->id, member->version_id, own_id);
            return;
        }
    }
    if (own_id == 0 || self->versions_failure.text[0] != '\0') {
        status_set(out, STATUS_UNAVAILABLE, "the versions of the KMS app are not known: %s",
                   own_id == 0 ? "this node is not in its list of members"
                               : self->versions_failure.text);
        return;
    }
    for (size_t i = 0; i < versions->count; i++) {
        if (versions->at[i].id != own_id) {
            status_set(out, STATUS_FAILED_PRECONDITION,
                       "version %" PRIu64
                       " of the KMS app is not REVOKED, so it could obtain the new "
                       "secret; the app's owner must revoke every version except %" PRIu64,
                       versions->at[i].id, own_id);
            return;
        }
    }
    if (versions->count == 0 || !versions->at[0].is_enrolled) {
        status_set(out, STATUS_FAILED_PRECONDITION,
                   "the members' version %" PRIu64
                   " is not ENROLLED, so they cannot receive a secret; upgrade them first",
                   own_id);
    }
}

static void locked_list_members(struct rotator *self) {
    struct state_snapshot now;
    struct status why;
    if (registry_service_members(self->network.registry, &self->listed, &why).err != E_OK) {
        self->listed.count = 0;
    }
    state_status_read(self->cfg.status, clock_mono_ms(), &now);
    self->version_id = 0;
    for (size_t i = 0; i < self->listed.count; i++) {
        if (wallet_equal(&self->listed.at[i].wallet, &now.wallet)) {
            self->version_id = self->listed.at[i].version_id;
        }
    }
    if (self->versions_at_ms != 0) {
        find_obstacle(self, self->version_id, &self->obstacle);
    }
}

static void locked_read_versions(struct rotator *self) {
    (void)pthread_mutex_unlock(&self->mutex);
    const struct rc rc = chain_read_versions(self->chain, &self->versions, &self->versions_failure);
    status_complete(&self->versions_failure, rc);
    self->versions_at_ms = clock_mono_ms();
    self->versions_rest_ms = chain_take_rest_ms(self->chain);
    (void)pthread_mutex_lock(&self->mutex);
    locked_list_members(self);
}

/* The versions are read right after the contract, at the same head. The owner must learn of a new version
 * before the append. */
static bool locked_are_versions_due(const struct rotator *self, const struct needs *needs) {
    const uint64_t pause_ms =
        pause_ms_of(self, needs->is_rotating || self->versions_failure.text[0] != '\0');
    return self->versions_at_ms == 0 ||
           self->read_at_ms >=
               self->versions_at_ms +
                   max_of(pause_ms / 2, VERSIONS_REST_FACTOR * self->versions_rest_ms);
}

/* ---- Rotating ---- */

static RC draw_secret(struct rotator *self, struct secret *out, struct status *why) {
    TRY(odyn_lease_open(&self->odyn, why));
    const struct rc rc = odyn_random(self->odyn.client, out, why);
    odyn_lease_end(&self->odyn);
    return rc;
}

/* Reads the chain again first, because the owner acts on the result. */
static RC locked_prepare(struct rotator *self, const struct rotator_order *order,
                         struct status *why) {
    AUTO(secret_close) struct secret secret = { 0 };
    locked_read(self);
    locked_read_versions(self);
    ENSURE(rotator_locked_may_rotate(self, why), INVALID);
    if (self->seen.confirmed_count < self->seen.latest.count) {
        return FAIL(why, UNAVAILABLE, "entry %zu on chain is not confirmed yet; call again",
                    self->seen.latest.count);
    }
    (void)pthread_mutex_unlock(&self->mutex);
    const struct rc rc = draw_secret(self, &secret, why);
    (void)pthread_mutex_lock(&self->mutex);
    if (rc.err != E_OK) {
        /* Event rotation.random: Odyn supplied no random bytes for a new generation. */
        LOG_LIMITED(WARN, "rotation.random", "reason=\"%s\"",
                    why->text[0] == '\0' ? err_text(rc.err) : why->text);
        return FAIL(why, UNAVAILABLE, "this node's Odyn did not supply random bytes");
    }
    ASSERT(secret.len == GENERATION_SECRET_BYTES);
    ENSURE(self->order.number == order->number, AGAIN); /* The root has changed. */
    return rotator_locked_prepare(self, order, secret.ptr, why);
}

static void locked_take_order(struct rotator *self) {
    const struct rotator_order order = self->order;
    struct status why = { 0 };
    const struct rc rc = locked_prepare(self, &order, &why);
    if (rc.err == E_OK) {
        self->order = (struct rotator_order){ 0 };
    } else if (self->order.number == order.number) {
        status_complete(&why, rc);
        self->order.failure = why;
        self->order.failed_at_ms = clock_mono_ms();
    }
}

static void locked_note_progress(struct rotator *self) {
    struct rotator_pending pending;
    rotator_locked_pending(self, &pending);
    const struct generation_entry *entry = &pending.held.entry;
    struct rotation *r = entry->number == 0 ? NULL : rotator_locked_open(self);
    if (r == NULL) {
        return;
    }
    rotation_note_progress(r, entry->hash, &pending.progress);
    const struct rotation_held *held = rotation_report_holds(&r->own, entry->hash);
    const bool is_ready = held != NULL && held->is_ready;
    keys_rotation_unlock(self->cfg.shared->keys, r);
    if (is_ready && !generation_hash_equal(self->logged.ready, entry->hash)) {
        memcpy(self->logged.ready, entry->hash, sizeof(self->logged.ready));
        /* Event rotation.ready: All voters hold the pending generation, and enough custodians have fetched its shares. */
        LOG(INFO, "rotation.ready", "generation=%" PRIu32, entry->number);
    }
}

/* ---- The loop ---- */

static void locked_follow_members(struct rotator *self, const struct needs *needs) {
    const bool is_busy = needs->is_incomplete || needs->is_rotating;
    if (clock_mono_ms() - self->polled_at_ms >= (is_busy ? LOOK_MS : POLL_IDLE_MS)) {
        self->polled_at_ms = clock_mono_ms();
        self->has_news = true;
        locked_list_members(self);
        rotator_locked_forget(self, false);
        (void)pthread_mutex_unlock(&self->mutex);
        cluster_poll_generations(self->network.cluster);
        (void)pthread_mutex_lock(&self->mutex);
    }
    if (self->has_news) {
        self->has_news = false;
        rotator_locked_hear(self);
        rotator_locked_fetch(self);
    }
    locked_note_progress(self);
    rotator_locked_publish(self);
}

static void locked_step(struct rotator *self) {
    const struct needs needs = locked_needs(self);
    if (self->asked_count > self->answered_count ||
        (self->has_awaited &&
         clock_mono_ms() - self->read_at_ms >=
             max_of(locked_read_pause_ms(self, &needs), self->budget_wait_ms))) {
        locked_read(self);
    }
    if (!needs.has_root) {
        self->has_news = false;
        return;
    }
    locked_note_served(self);
    locked_follow_members(self, &needs);
    if (self->order.number != 0 && self->order.failed_at_ms == 0) {
        locked_take_order(self);
    } else if (!needs.is_incomplete && locked_are_versions_due(self, &needs)) {
        locked_read_versions(self);
    }
}

void *rotator_main(void *arg) {
    struct rotator *self = arg;
    (void)pthread_mutex_lock(&self->mutex);
    while (!self->is_stopping) {
        locked_step(self);
        if (!self->is_stopping && !self->has_news && self->asked_count == self->answered_count) {
            threads_wait_until(&self->changed, &self->mutex, clock_mono_ms() + LOOK_MS);
        }
    }
    (void)pthread_mutex_unlock(&self->mutex);
    return NULL;
}
