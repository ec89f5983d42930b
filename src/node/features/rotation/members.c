/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the members' latest reports, merges them, and fetches the secrets that they offer. */
#include <inttypes.h>
#include <stdlib.h>

#include <utlist.h>

#include "base/clock.h"
#include "base/log.h"
#include "features/rotation/internal.h"
#include "features/rotation/report.h"

/* A report is used for this long. */
#define REPORT_MS 10000u
/* The pause between two requests to one member. It keeps them below the member's rate limit. */
#define FETCH_PAUSE_MS 2500u

/* ---- Reports ---- */

static struct rotator_member *find(const struct rotator *self, const struct wallet *wallet) {
    struct rotator_member *m = self->members;
    while (m != NULL && !wallet_equal(&m->wallet, wallet)) {
        m = m->next;
    }
    return m;
}

void rotator_locked_forget(struct rotator *self, bool all) {
    const uint64_t now_ms = clock_mono_ms();
    struct rotator_member **at = &self->members;
    while (*at != NULL) {
        struct rotator_member *m = *at;
        if (all || now_ms - m->heard_at_ms > REPORT_MS) {
            *at = m->next;
            free(m);
        } else {
            at = &m->next;
        }
    }
}

static struct span bytes_of(const struct rotation_report *report) {
    return (struct span){ (const uint8_t *)report, sizeof(*report) };
}

/* Takes ownership of `fresh`. */
static void locked_keep(struct rotator *self, struct rotator_member *fresh) {
    struct rotator_member *m = find(self, &fresh->wallet);
    if (m == NULL || !span_equal(bytes_of(&m->report), bytes_of(&fresh->report))) {
        self->has_news = true;
        (void)pthread_cond_broadcast(&self->changed);
    }
    if (m == NULL) {
        LL_PREPEND(self->members, fresh);
        return;
    }
    fresh->next = m->next;
    fresh->fetch_at_ms = m->fetch_at_ms;
    memcpy(m, fresh, sizeof(*m));
    free(fresh);
}

/* A member that fails to respond may have lost its secrets, so an empty report replaces its last one. */
void rotator_take_report(struct rotator *self, const struct cluster_report *report) {
    struct rotator_member *fresh = calloc(1, sizeof(*fresh));
    struct status why;
    if (fresh == NULL) {
        return;
    }
    fresh->wallet = report->wallet;
    fresh->heard_at_ms = clock_mono_ms();
    if (report->response != NULL && rotator_report_in(report->response, &fresh->report, &why)) {
        fresh->is_trusted = report->is_trusted && report->response->master_secret_hash.len != 0;
        fresh->report.source =
            fresh->is_trusted ? ADOPTION_FROM_ADMITTED_MEMBER : ADOPTION_FROM_MEMBER;
        fresh->entry_count = report->response->entry_count;
    } else if (report->response != NULL) {
        char wallet[WALLET_TEXT_BYTES];
        memset(&fresh->report, 0, sizeof(fresh->report));
        /* Event rotation.report: A member's list of generations is invalid. */
        LOG_LIMITED(WARN, "rotation.report", "from=%s reason=\"%s\"",
                    wallet_format(&report->wallet, wallet), why.text);
    }
    (void)pthread_mutex_lock(&self->mutex);
    locked_keep(self, fresh);
    (void)pthread_mutex_unlock(&self->mutex);
}

static void locked_take_census(const struct rotator *self, const struct wallet *own,
                               struct rotation *r) {
    /* A list without this node is missing or outdated. */
    struct rotation_census census = { .may_lack = self->version_id == 0 };
    for (size_t i = 0; i < self->listed.count; i++) {
        const struct rotator_member *m = find(self, &self->listed.at[i].wallet);
        const bool has_report = m != NULL && m->report.source != ADOPTION_FROM_ANYONE;
        if (!wallet_equal(&self->listed.at[i].wallet, own)) {
            rotation_count_member(r, has_report ? &m->report : NULL, &census);
        }
    }
    rotation_note_census(r, &census);
}

void rotator_locked_hear(struct rotator *self) {
    const struct wallet own = state_status_wallet(self->cfg.status);
    struct rotation *r = rotator_locked_open(self);
    if (r == NULL) {
        return;
    }
    if (rotation_is_strict(r)) {
        locked_take_census(self, &own, r);
    }
    for (const struct rotator_member *m = self->members; m != NULL; m = m->next) {
        rotation_hear(r, &m->report);
    }
    keys_rotation_unlock(self->cfg.shared->keys, r);
}

bool rotator_shares_branch(struct rotator *self, const struct wallet *member,
                           const uint8_t root[static KEYS_HASH_BYTES],
                           const uint8_t newest[static KEYS_HASH_BYTES]) {
    struct keys_ring *keys = self->cfg.shared->keys;
    if (!span_is_zero((struct span){ newest, KEYS_HASH_BYTES })) {
        return keys_generation_is_on_branch(keys, root, clock_mono_ms(), newest);
    }
    if (!atomic_load(self->cfg.shared->requires_generations)) {
        return true; /* The chain has never shown an entry. */
    }
    (void)pthread_mutex_lock(&self->mutex);
    const struct rotator_member *m = find(self, member);
    const bool is_shared = keys_generation_is_on_branch(
        keys, root, clock_mono_ms(), m == NULL ? newest : rotation_report_newest(&m->report));
    (void)pthread_mutex_unlock(&self->mutex);
    return is_shared;
}

/* ---- Fetching ---- */

static const struct auth_instance *instance_of(const struct rotator *self,
                                               const struct wallet *wallet) {
    for (size_t i = 0; i < self->listed.count; i++) {
        if (wallet_equal(&self->listed.at[i].wallet, wallet)) {
            return &self->listed.at[i];
        }
    }
    return NULL;
}

/* Returns the member to ask for *wanted, or NULL. It prefers the member that was asked least recently. */
static const struct auth_instance *locked_choose(struct rotator *self,
                                                 struct generation_entry *wanted) {
    const uint64_t now_ms = clock_mono_ms();
    struct rotator_member *best = NULL;
    const struct auth_instance *giver = NULL;
    const struct rotation *r = rotator_locked_open(self);
    if (r == NULL) {
        return NULL;
    }
    for (struct rotator_member *m = self->members; m != NULL; m = m->next) {
        const struct auth_instance *instance = instance_of(self, &m->wallet);
        if (instance == NULL || m->fetch_at_ms > (best == NULL ? now_ms : best->fetch_at_ms)) {
            continue;
        }
        rotation_offer(&m->report, instance->version_id == self->version_id, &self->offer);
        const struct rotation_held *held = rotation_wanted(r, &self->offer);
        if (held != NULL) {
            best = m;
            giver = instance;
            *wanted = held->entry;
        }
    }
    if (best != NULL) {
        rotation_offer(&best->report, giver->version_id == self->version_id, &self->offer);
    }
    keys_rotation_unlock(self->cfg.shared->keys, r);
    return giver;
}

static RC fetch(struct rotator *self, const struct auth_instance *giver,
                const struct generation_entry *wanted, struct status *why) {
    AUTO(secret_close) struct secret secret = { 0 };
    TRY(secret_init(&secret, GENERATION_SECRET_BYTES));
    const struct cluster_generation order = { giver, wanted->hash, &self->odyn, secret.ptr };
    TRY(cluster_fetch_generation(self->network.cluster, &order, why));
    struct rotation *r = keys_rotation_lock(self->cfg.shared->keys, self->offer.root);
    ENSURE(r != NULL, NOMEM);
    const struct rc rc = rotation_take(r, &self->offer, secret.ptr);
    keys_rotation_unlock(self->cfg.shared->keys, r);
    if (rc.err == E_BAD_AUTH) {
        return FAIL(why, BAD_AUTH, "the secret does not unwrap down to generation 0");
    }
    if (rc.err == E_DENIED) {
        return FAIL(why, DENIED, "the generation is on another branch, or is no longer on chain");
    }
    return rc;
}

void rotator_locked_fetch(struct rotator *self) {
    struct generation_entry wanted = { 0 };
    struct status why = { 0 };
    char wallet[WALLET_TEXT_BYTES];
    const struct auth_instance *giver = locked_choose(self, &wanted);
    if (giver == NULL) {
        return;
    }
    (void)pthread_mutex_unlock(&self->mutex);
    const struct rc rc = fetch(self, giver, &wanted, &why);
    (void)pthread_mutex_lock(&self->mutex);
    struct rotator_member *m = find(self, &giver->wallet);
    if (m != NULL) {
        m->fetch_at_ms = clock_mono_ms() + FETCH_PAUSE_MS;
    }
    self->has_news = true;
    (void)wallet_format(&giver->wallet, wallet);
    if (rc.err == E_OK) {
        /* Event rotation.fetched: The node received a generation from a member. */
        LOG(INFO, "rotation.fetched", "generation=%" PRIu32 " from=%s", wanted.number, wallet);
    } else if (!self->is_stopping) {
        status_complete(&why, rc);
        /* Event rotation.fetch: A member did not supply a generation. */
        LOG_LIMITED(WARN, "rotation.fetch", "failed generation=%" PRIu32 " from=%s reason=\"%s\"",
                    wanted.number, wallet, why.text);
    }
}
