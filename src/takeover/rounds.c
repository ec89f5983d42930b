/* SPDX-License-Identifier: Apache-2.0 */
/* Getting the data: again and again from every earlier node, until none is left. One node does it for all, the
 * one that was registered first of those that serve; when it is gone, the next one goes on. Two at once do no
 * harm (takeover/stage.h). */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "service/moment.h"
#include "takeover/internal.h"

#define KEYS_COUNT 8u
#define ARENA_BYTES_MAX ((size_t)32 * 1024 * 1024)

/* ---- Who is who ---- */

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

/* What the replica knows of the members like this node. */
struct others {
    struct wallet living[REPLICA_MEMBER_COUNT_MAX];
    size_t count;
    bool is_first; /* None of those that serve was registered before this node. */
};

static void read_others(const struct takeover *t, const struct auth_instance *self,
                        struct others *out) {
    const struct service_shared *shared = t->cfg.shared;
    struct replica_now now;
    struct replica_view view;
    out->count = 0;
    out->is_first = true;
    (void)service_lock_now(shared, &now);
    for (size_t i = 0; replica_view(shared->replica, i, &now, &view); i++) {
        if (view.reachable) {
            const struct auth_instance *member = find_listed(t->rounds, &view.wallet);
            bool is_before = member != NULL && member->id < self->id;
            out->living[out->count++] = view.wallet;
            out->is_first = out->is_first && !(view.in_service && is_before);
        }
    }
    service_kv_unlock(shared->kv, false);
}

static bool is_living(const struct others *others, const struct wallet *wallet) {
    bool is_living = false;
    for (size_t i = 0; i < others->count && !is_living; i++) {
        is_living = wallet_equal(&others->living[i], wallet);
    }
    return is_living;
}

/* ---- Whom to ask ---- */

static struct takeover_watched *watch(struct takeover_rounds *r,
                                      const struct takeover_member *member) {
    if (r->watched_count == TAKEOVER_MEMBER_COUNT_MAX) {
        return NULL;
    }
    struct takeover_watched *watched = &r->watched[r->watched_count++];
    *watched =
        (struct takeover_watched){ .member = *member, .progress = { .phase = member->phase } };
    return watched;
}

/* Another node may have found them, or be done with them. */
static void watch_book(struct takeover_rounds *r) {
    for (size_t i = 0; i < r->book.count; i++) {
        const struct takeover_member *member = &r->book.at[i];
        struct takeover_watched *watched = find_watched(r, &member->instance.wallet);
        bool is_new = watched == NULL;
        watched = is_new ? watch(r, member) : watched;
        if (watched != NULL && takeover_phase_is_over(member->phase)) {
            watched->member = *member;
            watched->progress.phase = member->phase;
        } else if (watched != NULL && is_new) {
            watched->progress.phase = TAKEOVER_ACTIVE; /* Its times begin anew here. */
        }
    }
}

/* Those that are not known to be like this node, and earlier ones that are not listed any more. */
static void list_asked(struct takeover_rounds *r, const struct auth_instance *self,
                       const struct others *others) {
    r->asked_count = 0;
    for (size_t i = 0; i < r->members->count; i++) {
        const struct auth_instance *member = &r->members->at[i];
        if (member != self && !is_living(others, &member->wallet)) {
            r->asked[r->asked_count++] = member;
        }
    }
    for (size_t i = 0; i < r->watched_count; i++) {
        const struct takeover_watched *watched = &r->watched[i];
        if (!takeover_phase_is_over(watched->progress.phase) &&
            find_listed(r, &watched->member.instance.wallet) == NULL) {
            r->asked[r->asked_count++] = &watched->member.instance;
        }
    }
}

/* Who answers as an earlier node is one from now on. Gives how many are silent, and the id of one. */
static size_t probe(struct takeover *t, uint64_t *silent_id) {
    struct takeover_rounds *r = t->rounds;
    size_t silent_count = 0;
    takeover_client_probe(r->client, r->asked, r->asked_count, r->about);
    for (size_t i = 0; i < r->asked_count; i++) {
        struct takeover_watched *watched = find_watched(r, &r->asked[i]->wallet);
        if (watched == NULL && r->about[i].kind == TAKEOVER_EARLIER) {
            const struct takeover_member member = { .instance = *r->asked[i] };
            watched = watch(r, &member);
        }
        if (watched != NULL) {
            watched->about = r->about[i];
            registry_service_hear(t->registry, &r->asked[i]->wallet); /* It is no dead entry. */
        } else if (r->about[i].kind == TAKEOVER_SILENT) {
            silent_count++;
            *silent_id = r->asked[i]->id;
        }
    }
    return silent_count;
}

/* ---- One earlier node ---- */

static int compare_ids(const void *a, const void *b) {
    const uint64_t *left = a;
    const uint64_t *right = b;
    return (*left > *right) - (*left < *right);
}

/* Takes the new ids. Gives whether all of them were among the former ones. */
static bool take_ids(struct takeover_watched *watched, uint64_t *ids, size_t count) {
    bool is_same = true;
    size_t at = 0;
    qsort(ids, count, sizeof(*ids), compare_ids);
    for (size_t i = 0; i < count && is_same; i++) {
        while (at < watched->id_count && watched->ids[at] < ids[i]) {
            at++;
        }
        is_same = at < watched->id_count && watched->ids[at] == ids[i];
    }
    free(watched->ids);
    watched->ids = ids;
    watched->id_count = count;
    return is_same;
}

/* What one answer holds. */
struct taking {
    struct takeover_snapshot snapshot;
    struct arena arena; /* Of one record. */
    uint64_t *ids;
    size_t id_count;
    size_t id_room;
    uint64_t live_count;
};

static void taking_close(struct taking *taking) {
    arena_close(&taking->arena);
    free(taking->ids);
}

static RC add_id(struct taking *taking, uint64_t id) {
    if (taking->id_count == taking->id_room) {
        size_t room = taking->id_room == 0 ? 1024 : 2 * taking->id_room;
        uint64_t *ids = realloc(taking->ids, room * sizeof(*ids));
        ENSURE(ids != NULL, NOMEM);
        taking->ids = ids;
        taking->id_room = room;
    }
    taking->ids[taking->id_count++] = id;
    return OK;
}

static RC take_records(struct takeover_rounds *r, struct taking *taking, struct status *why) {
    struct takeover_record record;
    uint64_t id = 0;
    for (;;) {
        arena_reset(&taking->arena);
        arena_reset(&r->kept.arena);
        struct rc rc = takeover_snapshot_next(&taking->snapshot, &taking->arena, &record);
        if (rc.err == E_NOT_FOUND) {
            return OK;
        }
        TRY(rc);
        TRY(takeover_stage_take(&r->kept, taking->snapshot.app_id, &record, &id, why));
        TRY(add_id(taking, id));
        taking->live_count += record.is_deleted ? 0 : 1;
    }
}

/* Gets all that it has. */
static RC pull(struct takeover *t, struct takeover_watched *watched, bool *is_same,
               struct status *why) {
    struct takeover_rounds *r = t->rounds;
    AUTO(taking_close) struct taking taking = { 0 };
    struct span text = SPAN_EMPTY;
    arena_init(&taking.arena, ARENA_BYTES_MAX);
    TRY(takeover_client_snapshot(r->client, &watched->member.instance, r->hash, &text, why));
    if (takeover_snapshot_open(text, &taking.snapshot).err != E_OK) {
        return FAIL(why, MALFORMED, "its answer has another form");
    }
    TRY(take_records(r, &taking, why));
    if (taking.snapshot.refused_count > 0) {
        LOG_LIMITED(WARN, "takeover.record", "refused=%" PRIu64, taking.snapshot.refused_count);
    }
    watched->member.record_count = taking.live_count;
    *is_same = take_ids(watched, taking.ids, taking.id_count);
    taking.ids = NULL;
    return OK;
}

/* Whether what this node has written until now is on others too, as far as there are some: then so is all that
 * it had before. */
static bool is_safe(const struct takeover *t) {
    const struct store_stamp *last = &t->rounds->kept.last;
    const struct service_shared *shared = t->cfg.shared;
    (void)service_kv_lock(shared->kv);
    bool is_safe =
        replica_has_quorum(shared->replica, last) || replica_acks(shared->replica, last) > 0;
    service_kv_unlock(shared->kv, false);
    return is_safe;
}

/* What its operator should know of it. */
static void explain(const struct takeover_watched *watched, const struct status *why,
                    char note[static TAKEOVER_NOTE_BYTES]) {
    const struct takeover_about *about = &watched->about;
    const char *text = "";
    if (watched->progress.phase == TAKEOVER_DONE) {
        text = "all that it had is here: its enclave may end";
    } else if (watched->progress.phase == TAKEOVER_LOST) {
        text = "it ended before all that it had was here";
    } else if (about->kind != TAKEOVER_EARLIER) {
        text = "it does not answer: if its enclave has ended, stop its instance on chain";
    } else if (!about->has_secret) {
        text = "it has no master secret, and so no data: stop its instance on chain";
    } else if (why->code != STATUS_OK) {
        text = why->text;
    } else if (watched->member.record_count == 0) {
        text = "it has no data: if others have some, stop its instance first";
    }
    text_copy(text, note, TAKEOVER_NOTE_BYTES);
}

static bool is_equal(const struct takeover_member *a, const struct takeover_member *b) {
    return a->phase == b->phase && a->record_count == b->record_count &&
           strcmp(a->note, b->note) == 0;
}

/* For the other nodes. */
static void write_member(struct takeover_rounds *r, struct takeover_watched *watched) {
    struct status why = { 0 };
    char wallet[WALLET_TEXT_BYTES];
    if (watched->is_written && is_equal(&watched->member, &watched->written)) {
        return;
    }
    if (!watched->is_written || watched->member.phase != watched->written.phase) {
        LOG(INFO, "takeover.member", "wallet=%s state=%s records=%" PRIu64,
            wallet_format(&watched->member.instance.wallet, wallet),
            takeover_phase_name(watched->member.phase), watched->member.record_count);
    }
    arena_reset(&r->kept.arena);
    watched->is_written = takeover_book_write(&r->kept, &watched->member, &why).err == E_OK;
    watched->written = watched->member;
}

static void follow(struct takeover *t, struct takeover_watched *watched) {
    struct takeover_rounds *r = t->rounds;
    const struct wallet *wallet = &watched->member.instance.wallet;
    struct status why = { 0 };
    struct takeover_answer answer = { .asked_ms = clock_mono_ms(),
                                      .settle_ms = t->cfg.settle_ms,
                                      .is_heard = watched->about.kind == TAKEOVER_EARLIER,
                                      .serves = watched->about.serves };
    /* One of a registry with more entries than a node reads may only have been left out. */
    bool is_listed = find_listed(r, wallet) != NULL || r->members->listed_count > r->members->count;
    takeover_progress_list(&watched->progress, is_listed, answer.asked_ms);
    if (takeover_phase_is_over(watched->progress.phase)) {
        return;
    }
    if (answer.is_heard) {
        answer.is_whole = pull(t, watched, &answer.is_same, &why).err == E_OK;
        status_complete(&why, answer.is_whole ? OK : ERR(UNAVAILABLE));
    }
    if (answer.is_heard && !watched->about.has_secret) { /* It never had any data. */
        answer.is_whole = true;
        answer.is_same = true;
    }
    answer.is_safe = is_safe(t);
    takeover_progress_answer(&watched->progress, &answer, clock_mono_ms());
    watched->member.phase = watched->progress.phase;
    explain(watched, &why, watched->member.note);
}

/* ---- The end ---- */

/* Applications get the data: at this node first, and at the others once they have all that is here. */
static void end_takeover(struct takeover *t) {
    struct takeover_rounds *r = t->rounds;
    const struct service_shared *shared = t->cfg.shared;
    struct takeover_settled settled;
    struct status why = { 0 };
    struct rc rc = takeover_stage_settle(&r->kept, &settled, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        text_copy(why.text, r->note, sizeof(r->note));
        LOG_LIMITED(ERROR, "takeover.end", "failed reason=\"%s\"", why.text);
        return;
    }
    r->note[0] = '\0';
    (void)service_kv_lock(shared->kv);
    replica_end_hold(shared->replica);
    service_kv_unlock(shared->kv, true);
    LOG(INFO, "takeover.end", "records=%" PRIu64 " unusable=%" PRIu64, settled.record_count,
        settled.unusable_count);
    t->cfg.changed(t->cfg.ctx);
}

/* ---- A round ---- */

static void write_note(struct takeover_rounds *r, const char *former) {
    struct status why = { 0 };
    if (strcmp(r->note, former) != 0) {
        arena_reset(&r->kept.arena);
        struct rc rc = takeover_book_note(&r->kept, r->note, &why);
        (void)rc.err; /* It is for people, and said again when it changes. */
    }
}

static size_t follow_all(struct takeover *t) {
    struct takeover_rounds *r = t->rounds;
    size_t left_count = 0;
    for (size_t i = 0; i < r->watched_count && !atomic_load(&t->is_stopping); i++) {
        follow(t, &r->watched[i]);
        write_member(r, &r->watched[i]);
        left_count += takeover_phase_is_over(r->watched[i].progress.phase) ? 0 : 1;
    }
    return left_count;
}

/* This node does it for all. */
static void do_round(struct takeover *t, size_t silent_count, uint64_t silent_id) {
    struct takeover_rounds *r = t->rounds;
    char former[TAKEOVER_NOTE_BYTES];
    memcpy(former, r->note, sizeof(former));
    size_t left_count = follow_all(t);
    r->note[0] = '\0';
    if (silent_count > 0) {
        (void)snprintf(r->note, sizeof(r->note),
                       "silent instances: %zu, such as %" PRIu64
                       "; stop those on chain that have ended",
                       silent_count, silent_id);
    } else if (left_count == 0 && !atomic_load(&t->is_stopping)) {
        end_takeover(t);
    }
    write_note(r, former);
}

static bool begin(struct takeover *t) {
    struct takeover_rounds *r = t->rounds;
    const struct service_shared *shared = t->cfg.shared;
    uint8_t hash[KEYS_HASH_BYTES];
    (void)pthread_mutex_lock(&t->mutex);
    memcpy(hash, t->hash, sizeof(hash));
    (void)pthread_mutex_unlock(&t->mutex);
    if (!span_equal((struct span){ hash, sizeof(hash) },
                    (struct span){ r->hash, sizeof(r->hash) })) {
        memcpy(r->hash, hash, sizeof(hash));
        keys_apps_use(r->kept.keys, hash);
    }
    r->kept.now_unix_ms = service_clock_unix_ms(shared->clock, clock_mono_ms());
    return takeover_book_read(&r->kept, &r->book).err == E_OK;
}

void takeover_read_book(struct takeover *t) {
    if (begin(t)) {
        (void)pthread_mutex_lock(&t->mutex);
        t->book = t->rounds->book;
        (void)pthread_mutex_unlock(&t->mutex);
    }
}

void takeover_round(struct takeover *t, bool is_ready) {
    struct takeover_rounds *r = t->rounds;
    struct others others;
    struct status why;
    (void)pthread_mutex_lock(&t->mutex);
    const struct wallet wallet = t->wallet;
    (void)pthread_mutex_unlock(&t->mutex);
    if (!begin(t) || registry_service_members(t->registry, r->members, &why).err != E_OK) {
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
    /* Until then it remembers them, as the registry may list one no more when it is. */
    uint64_t silent_id = 0;
    watch_book(r);
    list_asked(r, self, &others);
    size_t silent_count = probe(t, &silent_id);
    if (is_ready) {
        do_round(t, silent_count, silent_id);
    }
}

/* ---- Life ---- */

RC takeover_rounds_init(struct takeover *t) {
    t->rounds = calloc(1, sizeof(*t->rounds));
    ENSURE(t->rounds != NULL, NOMEM);
    struct takeover_rounds *r = t->rounds;
    const struct takeover_client_cfg client = { .proxy = t->cfg.proxy,
                                                .odyn_url = t->cfg.odyn_url,
                                                .keys = t->cfg.shared->keys,
                                                .clock = t->cfg.shared->clock,
                                                .stop = &t->is_stopping };
    r->kept.shared = t->cfg.shared;
    arena_init(&r->kept.arena, ARENA_BYTES_MAX);
    r->members = calloc(1, sizeof(*r->members));
    ENSURE(r->members != NULL, NOMEM);
    TRY(keys_apps_init(&r->kept.keys, t->cfg.shared->keys, KEYS_COUNT));
    return takeover_client_init(&r->client, &client);
}

void takeover_rounds_close(struct takeover *t) {
    struct takeover_rounds *r = t->rounds;
    if (r == NULL) {
        return;
    }
    for (size_t i = 0; i < r->watched_count; i++) {
        free(r->watched[i].ids);
    }
    takeover_client_close(&r->client);
    keys_apps_close(&r->kept.keys);
    arena_close(&r->kept.arena);
    free(r->members);
    free(r);
    t->rounds = NULL;
}
