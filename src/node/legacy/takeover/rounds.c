/* SPDX-License-Identifier: Apache-2.0 */
/* The rounds of a takeover: decide which instances are old nodes, follow each of them, and finish when all are
 * done. One new node leads: the first registered of those in service. If it crashes, the next one continues
 * from the bookkeeping. Two leaders at once do no harm (takeover/stage.h). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "state/moment.h"
#include "takeover/internal.h"
#include "takeover/settle.h"

#define KEYS_COUNT 8u
/* For all versions of one key, encrypted and decrypted. Only what is used is allocated. */
#define ARENA_BYTES_MAX ((size_t)384 * 1024 * 1024)

/* ---- Old and new nodes ---- */

static const struct auth_instance *find_listed(const struct takeover_rounds *r,
                                               const struct wallet *wallet) {
    for (size_t i = 0; i < r->members->count; i++) {
        if (wallet_equal(&r->members->at[i].wallet, wallet)) {
            return &r->members->at[i];
        }
    }
    return NULL;
}

static struct takeover_watched *find_watched(struct takeover_rounds *r,
                                             const struct wallet *wallet) {
    for (size_t i = 0; i < r->watched_count; i++) {
        if (wallet_equal(&r->watched[i].member.instance.wallet, wallet)) {
            return &r->watched[i];
        }
    }
    return NULL;
}

/* The other new nodes. Only a TLS handshake with the instance's wallet proves that it is one. */
struct others {
    struct {
        struct wallet wallet;
        bool is_reachable;
    } at[REPLICA_MEMBER_COUNT_MAX];
    size_t count;
    bool is_first; /* No serving new node was registered before this one. */
};

static void read_others(const struct takeover *t, const struct auth_instance *self,
                        struct others *out) {
    const struct state_shared *shared = t->cfg.shared;
    struct replica_now now;
    struct replica_view view;
    out->count = 0;
    out->is_first = true;
    (void)state_lock_now(shared, &now);
    for (size_t i = 0; replica_view(shared->replica, i, &now, &view); i++) {
        const struct auth_instance *member = find_listed(t->rounds, &view.wallet);
        bool is_before = member != NULL && member->id < self->id;
        if (view.reachable || view.heard_ms != 0) {
            out->at[out->count].wallet = view.wallet;
            out->at[out->count++].is_reachable = view.reachable;
        }
        out->is_first = out->is_first && !(view.reachable && view.in_service && is_before);
    }
    state_store_unlock(shared->kv, false);
}

static bool is_new_node(const struct others *others, const struct wallet *wallet,
                        bool must_be_reachable) {
    for (size_t i = 0; i < others->count; i++) {
        if (wallet_equal(&others->at[i].wallet, wallet)) {
            return others->at[i].is_reachable || !must_be_reachable;
        }
    }
    return false;
}

/* ---- Choosing the instances to probe ---- */

/* Returns NULL if the table is full. */
static struct takeover_watched *watch(struct takeover_rounds *r,
                                      const struct auth_instance *instance) {
    struct takeover_watched *watched = find_watched(r, &instance->wallet);
    if (watched == NULL && r->watched_count < TAKEOVER_MEMBER_COUNT_MAX) {
        watched = &r->watched[r->watched_count++];
        *watched = (struct takeover_watched){ .member.instance = *instance };
    }
    return watched;
}

/* The bookkeeping is the truth, because another node may have led in between. Of its states only DONE is adopted:
 * the timers of the others start again here. */
static void watch_bookkeeping(struct takeover_rounds *r) {
    for (size_t i = 0; i < r->watched_count; i++) {
        if (r->watched[i].progress.phase == TAKEOVER_DONE) {
            r->watched[i].progress = (struct takeover_progress){ 0 };
        }
    }
    for (size_t i = 0; i < r->bookkeeping.count; i++) {
        const struct takeover_member *member = &r->bookkeeping.at[i];
        struct takeover_watched *watched = watch(r, &member->instance);
        if (watched != NULL) {
            watched->member = *member;
        }
        if (watched != NULL && member->phase == TAKEOVER_DONE) {
            watched->progress.phase = TAKEOVER_DONE;
        }
    }
}

/* An instance that looked like an old node may prove to be a new node. */
static void unwatch_new_nodes(struct takeover_rounds *r, const struct auth_instance *self,
                              const struct others *others) {
    for (size_t i = r->watched_count; i > 0; i--) {
        const struct wallet *wallet = &r->watched[i - 1].member.instance.wallet;
        if ((wallet_equal(wallet, &self->wallet) || is_new_node(others, wallet, false)) &&
            takeover_bookkeeping_remove(&r->stored_records, wallet).err == E_OK) {
            r->watched[i - 1] = r->watched[--r->watched_count];
        }
    }
}

/* Lists every instance but the reachable new nodes, and the stopped old nodes that are not done. */
static void list_asked(struct takeover_rounds *r, const struct auth_instance *self,
                       const struct others *others) {
    r->asked_count = 0;
    for (size_t i = 0; i < r->members->count; i++) {
        const struct auth_instance *member = &r->members->at[i];
        if (member != self && !is_new_node(others, &member->wallet, true)) {
            r->asked[r->asked_count++] = member;
        }
    }
    for (size_t i = 0; i < r->watched_count; i++) {
        const struct takeover_watched *watched = &r->watched[i];
        if (watched->progress.phase != TAKEOVER_DONE &&
            find_listed(r, &watched->member.instance.wallet) == NULL) {
            r->asked[r->asked_count++] = &watched->member.instance;
        }
    }
}

/* Watches every instance that answers as an old node. An instance of another version is watched whatever it
 * answers, so that a proxy cannot hide it. Any other instance without a handshake is silent, and is named in
 * the note. */
static void probe(struct takeover *t, const struct auth_instance *self, const struct others *others,
                  char note[static TAKEOVER_NOTE_BYTES]) {
    struct takeover_rounds *r = t->rounds;
    size_t silent_count = 0;
    takeover_client_probe(r->client, r->asked, r->asked_count, r->about);
    for (size_t i = 0; i < r->asked_count; i++) {
        const struct auth_instance *instance = r->asked[i];
        bool may_be_old =
            !is_new_node(others, &instance->wallet, false) &&
            (r->about[i].kind == TAKEOVER_OLD || instance->version_id != self->version_id);
        struct takeover_watched *watched =
            may_be_old ? watch(r, instance) : find_watched(r, &instance->wallet);
        if (watched == NULL) {
            (void)snprintf(note, TAKEOVER_NOTE_BYTES,
                           "silent instances: %zu, such as %" PRIu64
                           "; if they have exited, stop them on chain",
                           ++silent_count, instance->id);
            continue;
        }
        watched->about = r->about[i];
        if (watched->about.kind != TAKEOVER_SILENT) {
            registry_service_hear(t->registry, &instance->wallet);
        }
    }
}

/* ---- Finishing ---- */

static void log_findings(const struct takeover_findings *findings) {
    for (size_t i = 0; i < findings->count; i++) {
        const struct takeover_finding *row = &findings->at[i];
        /* Event takeover.record: Records of an application were lost or renamed. */
        LOG(WARN, "takeover.record", "app=%" PRIu64 " reason=%s records=%" PRIu32, row->app_id,
            takeover_reason_name(row->reason), row->record_count);
    }
}

/* The bookkeeping says "settled" before the first staged entry is deleted. A node that continues after a crash
 * therefore never merges a part of the entries. */
static RC settle(struct takeover_rounds *r, struct status *why) {
    struct takeover_settled settled;
    TRY(takeover_settle(&r->stored_records, &settled, why));
    TRY(takeover_bookkeeping_note(&r->stored_records, "", why));
    TRY(takeover_bookkeeping_settle(&r->stored_records, why));
    for (size_t i = 0; i < r->bookkeeping.count; i++) {
        log_findings(&r->bookkeeping.at[i].findings);
    }
    log_findings(&settled.findings);
    /* Event takeover.end: The takeover finished, or a step failed and is retried. */
    LOG(INFO, "takeover.end", "records=%" PRIu64 " unusable=%" PRIu64 " lost_nodes=%" PRIu64,
        settled.record_count, r->bookkeeping.loss.record_count, r->bookkeeping.loss.node_count);
    return OK;
}

static struct adoption_data claim_of(const struct takeover_bookkeeping *bookkeeping) {
    struct adoption_data claim = {
        .source = ADOPTION_FROM_OLD_NODE,
        .old_nodes = { .count = bookkeeping->count,
                       .has_unknown = bookkeeping->note[0] != '\0',
                       .loses_records = bookkeeping->loss.record_count > 0,
                       .is_loss_accepted = bookkeeping->loss.is_accepted,
                       .is_settled = bookkeeping->is_settled },
    };
    for (size_t i = 0; i < bookkeeping->count; i++) {
        claim.old_nodes.done_count += bookkeeping->at[i].phase == TAKEOVER_DONE ? 1 : 0;
        claim.old_nodes.lost_count += bookkeeping->at[i].phase == TAKEOVER_LOST ? 1 : 0;
    }
    return claim;
}

/* This node serves data from now on. The others follow when they have pulled everything from it. */
static void serve_data(struct takeover *t) {
    const struct state_shared *shared = t->cfg.shared;
    const struct adoption_data claim = claim_of(&t->rounds->bookkeeping);
    struct rc rc = takeover_stage_clear(&t->rounds->stored_records);
    if (rc.err != E_OK) {
        LOG(WARN, "takeover.end", "reason=\"staged records stay in memory\" err=%s",
            err_name(rc.err));
    }
    (void)state_store_lock(shared->kv);
    (void)replica_end_hold(shared->replica, &claim); /* Another leader may have been first. */
    state_store_unlock(shared->kv, true);
    t->cfg.changed(t->cfg.ctx);
}

/* ---- A round ---- */

static RC follow_all(struct takeover *t, struct status *why) {
    struct takeover_rounds *r = t->rounds;
    /* If the registry has more entries than a node reads, an old node may only have been left out. */
    const bool is_list_partial = r->members->listed_count > r->members->count;
    for (size_t i = 0; i < r->watched_count; i++) {
        struct takeover_watched *watched = &r->watched[i];
        ENSURE(!atomic_load(&t->is_stopping), CLOSED);
        takeover_follow(t, watched,
                        is_list_partial ||
                            find_listed(r, &watched->member.instance.wallet) != NULL);
        TRY(takeover_bookkeeping_write(&r->stored_records, &watched->member, why));
    }
    return OK;
}

/* The decision to finish is made from the bookkeeping, which is what the operator sees and the owner signs. */
static RC lead(struct takeover *t, const char *note, struct status *why) {
    struct takeover_rounds *r = t->rounds;
    struct takeover_findings findings;
    TRY(follow_all(t, why));
    TRY(takeover_review(&r->stored_records, &findings));
    TRY(takeover_bookkeeping_findings(&r->stored_records, &findings, why));
    TRY(takeover_bookkeeping_note(&r->stored_records, note, why));
    const struct takeover_loss former = r->bookkeeping.loss;
    TRY(takeover_bookkeeping_read(&r->stored_records, r->hash, &r->bookkeeping));
    if (takeover_loss_is_open(&r->bookkeeping.loss) &&
        !span_equal((struct span){ former.id, sizeof(former.id) },
                    (struct span){ r->bookkeeping.loss.id, sizeof(former.id) })) {
        /* Event takeover.loss: A loss awaits acceptance, or was accepted. */
        LOG(WARN, "takeover.loss", "records=%" PRIu64 " nodes=%" PRIu64,
            r->bookkeeping.loss.record_count, r->bookkeeping.loss.node_count);
    }
    const struct adoption_data claim = claim_of(&r->bookkeeping);
    if (!r->bookkeeping.is_settled && adoption_ends_wait(ADOPTION_WAIT_TAKEOVER, &claim)) {
        TRY(settle(r, why));
        serve_data(t);
    }
    return OK;
}

static void report_failure(struct takeover_rounds *r, struct rc rc, struct status *why) {
    char note[TAKEOVER_NOTE_BYTES];
    status_complete(why, rc);
    LOG_LIMITED(ERROR, "takeover.end", "failed reason=\"%s\"", why->text);
    text_copy(why->text, note, sizeof(note));
    rc = takeover_bookkeeping_note(&r->stored_records, note, why);
    (void)rc.err; /* The log has it, and the next round tries again. */
}

static RC begin(struct takeover *t) {
    struct takeover_rounds *r = t->rounds;
    const struct state_shared *shared = t->cfg.shared;
    uint8_t hash[KEYS_HASH_BYTES];
    (void)pthread_mutex_lock(&t->mutex);
    memcpy(hash, t->hash, sizeof(hash));
    (void)pthread_mutex_unlock(&t->mutex);
    if (!span_equal((struct span){ hash, sizeof(hash) },
                    (struct span){ r->hash, sizeof(r->hash) })) {
        memcpy(r->hash, hash, sizeof(hash));
        keys_apps_use(r->stored_records.keys, hash);
    }
    r->stored_records.now_unix_ms = state_clock_unix_ms(shared->clock, clock_mono_ms());
    return takeover_bookkeeping_read(&r->stored_records, r->hash, &r->bookkeeping);
}

static RC write_acceptance(struct takeover *t) {
    struct takeover_rounds *r = t->rounds;
    uint8_t id[TAKEOVER_LOSS_ID_BYTES];
    struct status why;
    (void)pthread_mutex_lock(&t->mutex);
    bool has_accepted = t->has_accepted;
    t->has_accepted = false;
    memcpy(id, t->accepted, sizeof(id));
    (void)pthread_mutex_unlock(&t->mutex);
    if (!has_accepted) {
        return OK;
    }
    TRY(takeover_bookkeeping_accept(&r->stored_records, id, &why));
    return takeover_bookkeeping_read(&r->stored_records, r->hash, &r->bookkeeping);
}

void takeover_read_bookkeeping(struct takeover *t, bool is_under_way) {
    struct rc rc = begin(t);
    rc = rc.err == E_OK ? write_acceptance(t) : rc;
    if (rc.err != E_OK && is_under_way) {
        LOG_LIMITED(ERROR, "takeover.end", "failed reason=\"cannot update its state\" err=%s",
                    err_name(rc.err));
    }
    (void)pthread_mutex_lock(&t->mutex);
    if (rc.err == E_OK) {
        t->bookkeeping = t->rounds->bookkeeping;
    }
    t->began_at_ms = t->was_under_way ? t->began_at_ms : clock_mono_ms();
    t->was_under_way = is_under_way;
    (void)pthread_mutex_unlock(&t->mutex);
}

/* Also runs before this node is ready, because the registry may no longer list an old node by then. */
static void find_old_nodes(struct takeover *t, const struct auth_instance *self,
                           const struct others *others, char note[static TAKEOVER_NOTE_BYTES]) {
    struct takeover_rounds *r = t->rounds;
    (void)pthread_mutex_lock(&t->mutex);
    const struct auth_instance giver = t->taken.giver;
    (void)pthread_mutex_unlock(&t->mutex);
    watch_bookkeeping(r);
    if (giver.id != 0) {
        (void)watch(r, &giver);
    }
    unwatch_new_nodes(r, self, others);
    list_asked(r, self, others);
    probe(t, self, others, note);
}

void takeover_round(struct takeover *t, bool is_ready) {
    struct takeover_rounds *r = t->rounds;
    struct others others;
    struct status why = { 0 };
    char note[TAKEOVER_NOTE_BYTES] = "";
    (void)pthread_mutex_lock(&t->mutex);
    const struct wallet wallet = t->wallet;
    (void)pthread_mutex_unlock(&t->mutex);
    if (begin(t).err != E_OK ||
        registry_service_members(t->registry, r->members, &why).err != E_OK) {
        return;
    }
    const struct auth_instance *self = find_listed(r, &wallet);
    if (self == NULL) {
        return;
    }
    read_others(t, self, &others);
    if (is_ready && !others.is_first) {
        return;
    }
    if (is_ready && r->bookkeeping.is_settled) {
        serve_data(t);
        return;
    }
    r->marker.app_id = self->app_id;
    r->marker.version.writer = wallet;
    if (r->marker.version.count == 0) {
        r->marker.version.count =
            r->stored_records.now_unix_ms; /* Above those of an earlier process. */
    }
    find_old_nodes(t, self, &others, note);
    struct rc rc = is_ready ? lead(t, note, &why) : OK;
    if (rc.err != E_OK && rc.err != E_CLOSED) {
        report_failure(r, rc, &why);
    }
}

/* ---- Lifecycle ---- */

RC takeover_rounds_init(struct takeover *t) {
    t->rounds = calloc(1, sizeof(*t->rounds));
    ENSURE(t->rounds != NULL, NOMEM);
    struct takeover_rounds *r = t->rounds;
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
    r->stored_records.shared = t->cfg.shared;
    arena_init(&r->stored_records.arena, ARENA_BYTES_MAX);
    r->members = calloc(1, sizeof(*r->members));
    ENSURE(r->members != NULL, NOMEM);
    TRY(keys_apps_init(&r->stored_records.keys, t->cfg.shared->keys, KEYS_COUNT));
    return takeover_client_init(&r->client, &client);
}

void takeover_rounds_close(struct takeover *t) {
    struct takeover_rounds *r = t->rounds;
    if (r == NULL) {
        return;
    }
    takeover_client_close(&r->client);
    keys_apps_close(&r->stored_records.keys);
    arena_close(&r->stored_records.arena);
    free(r->members);
    free(r);
    t->rounds = NULL;
}
