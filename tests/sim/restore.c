/* SPDX-License-Identifier: Apache-2.0 */
/* Restores the data after a recovery, or lets the owner declare that there is none. The production
 * code reads the backup, and this file stands in for the service module around it. */
#include "features/backup/restorer.h"
#include "sim.h"

static const struct adoption_data by_owner = { .source = ADOPTION_FROM_OWNER,
                                               .owner.names_wait = true };

/* ---- Taking one ---- */

static void take_copy(struct world *w) {
    struct machine *m = &w->machines[rng_below(&w->rng, (uint32_t)w->machine_count)];
    struct copy *copy = &w->disaster.copy;
    uint64_t last_ms = w->disaster.last_copy_at_ms;
    if (!m->is_up || !m->is_serving || m->is_held || rng_once_in(&w->rng, 2) ||
        (last_ms != 0 && w->now_ms > last_ms)) {
        return;
    }
    copy->secret = m->secret;
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        char key[8];
        struct store_record r;
        cell_key(cell, key);
        struct rc rc =
            store_get(m->store, 1 + cell / KEY_COUNT, span_str(key), node_unix_ms(w, m), &r);
        ASSERT(rc.err == E_OK || rc.err == E_NOT_FOUND);
        copy->writes[cell] = check_find_write(w, &r.stamp);
        copy->replaced[cell] = r.replaced;
    }
}

/* ---- Bringing it back ---- */

/* A chunk for each app; their tags are their numbers. */
static void set_tag(uint8_t tag[static XAES_TAG_BYTES], unsigned number) {
    memset(tag, 0, XAES_TAG_BYTES);
    tag[0] = (uint8_t)(1 + number);
}

static void begin(struct world *w, struct machine *m) {
    struct restore *restore = &w->disaster.restore;
    const struct backup_header header = { .version = BACKUP_VERSION_2, .id = { 1 } };
    struct backup_head end = { .number = APP_COUNT, .is_end = true };
    struct store_cfg limits;
    set_tag(end.previous, APP_COUNT - 1);
    node_store_cfg(&limits);
    const struct backup_restorer_cfg cfg = { .limits = &limits, .header = &header, .end = &end };
    struct rc rc = backup_restorer_init(&restore->restorer, &cfg);
    ASSERT(rc.err == E_OK);
    restore->machine = m->idx;
    restore->process_id = m->process_id;
    TRACE(w, "n%u: a restore begins", m->idx);
}

static size_t fill_records(struct world *w, uint64_t app, struct backup_record *records,
                           char keys[static KEY_COUNT][8],
                           uint8_t bytes[static KEY_COUNT][RECORD_BYTES_MAX]) {
    const struct copy *copy = &w->disaster.copy;
    size_t count = 0;
    for (unsigned i = 0; i < KEY_COUNT; i++) {
        unsigned cell = (unsigned)app * KEY_COUNT + i;
        const struct write *write = copy->writes[cell];
        if (write == NULL) {
            continue;
        }
        cell_key(cell, keys[i]);
        write_bytes(w, write, bytes[i]);
        records[count++] = (struct backup_record){
            .app_id = 1 + app,
            .key = span_str(keys[i]),
            .ciphertext = { bytes[i], write->tombstone ? 0 : write->ciphertext_len },
            .stamp = write->stamp,
            .replaced = copy->replaced[cell],
            .ttl_ms = write->tombstone ? 0 : write->ttl_ms,
            .tombstone = write->tombstone,
        };
    }
    return count;
}

static struct rc stage_chunk(struct world *w, const struct backup_step *step, struct status *why) {
    struct backup_restorer *restorer = w->disaster.restore.restorer;
    unsigned number = (unsigned)backup_restorer_left(restorer) - 1;
    struct backup_record records[KEY_COUNT];
    char keys[KEY_COUNT][8];
    uint8_t bytes[KEY_COUNT][RECORD_BYTES_MAX];
    uint8_t tag[XAES_TAG_BYTES];
    struct backup_opened chunk = { .head = { .number = number },
                                   .tag = { tag, sizeof(tag) },
                                   .records = records };
    chunk.count = fill_records(w, number, records, keys, bytes);
    set_tag(tag, number);
    if (number > 0) {
        set_tag(chunk.head.previous, number - 1);
    }
    return backup_restorer_stage(restorer, &chunk, step, why);
}

/* Restored records are the original writes, which may now be on a node again. */
static void note_applied(struct world *w, struct machine *m) {
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        char key[8];
        struct write *write = w->disaster.copy.writes[cell];
        if (write != NULL) {
            write->is_restored = true;
        }
        cell_key(cell, key);
        check_held(w, m, 1 + cell / KEY_COUNT, span_str(key));
    }
    node_changed(w, m);
}

/* Stages one chunk, or checks or applies one section. */
static struct rc take_step(struct world *w, struct machine *m, struct status *why) {
    static const struct backup_wanted all = { .is_all = true };
    const struct backup_step step = { &all, node_unix_ms(w, m) };
    struct backup_restorer *restorer = w->disaster.restore.restorer;
    if (backup_restorer_phase(restorer) == BACKUP_STAGING) {
        return stage_chunk(w, &step, why);
    }
    if (backup_restorer_phase(restorer) == BACKUP_CHECKING) {
        return backup_restorer_step(restorer, m->store, &step, why);
    }
    if (backup_restorer_phase(restorer) == BACKUP_CHECKED) {
        backup_restorer_commit(restorer, STORE_STAMP_NONE);
    }
    struct rc rc = backup_restorer_step(restorer, m->store, &step, why);
    note_applied(w, m);
    return rc;
}

/* ---- Data again ---- */

static bool end_hold(struct world *w, struct machine *m) {
    struct status why;
    struct replica_now now = node_now(w, m);
    if (!replica_in_service(m->replica, &why) || !replica_is_level(m->replica, &now, &why)) {
        return false;
    }
    TRACE(w, "n%u serves data again", m->idx);
    (void)replica_end_hold(m->replica, &by_owner);
    w->disaster.has_owner_acted = true;
    w->disaster.is_lost = false;
    node_hurry(w, m);
    return true;
}

static void finish(struct world *w, struct machine *m) {
    struct disaster *d = &w->disaster;
    const struct store_stamp *written = backup_restorer_written(d->restore.restorer);
    bool was_lost = d->is_lost;
    bool is_elsewhere = store_stamp_is_none(written) || replica_has_quorum(m->replica, written) ||
                        replica_living_have(m->replica, written);
    if (!is_elsewhere || !end_hold(w, m)) {
        return;
    }
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        /* A shortened vector may have refused a record that is dead. */
        struct write *write = d->copy.writes[cell];
        bool is_live = write != NULL && !check_is_dead(write, node_unix_ms(w, m));
        d->restored[cell] = is_live ? write : NULL;
        if (is_live) {
            check_restored(w, m, write, written);
        }
    }
    d->has_restored = was_lost;
    d->resets_before = w->durability_resets;
    backup_restorer_close(&d->restore.restorer);
    world_count(w, TALLY_RESTORED);
    survivor_note_restored(w);
}

static void go_on(struct world *w, struct machine *m) {
    struct restore *restore = &w->disaster.restore;
    struct status why = { 0 };
    if (!backup_restorer_is_kept(restore->restorer, m->store)) {
        world_count(w, TALLY_RESTORED_ANEW);
        backup_restorer_close(&restore->restorer);
        begin(w, m);
    }
    if (backup_restorer_phase(restore->restorer) == BACKUP_APPLIED) {
        finish(w, m);
        return;
    }
    struct rc rc = take_step(w, m, &why);
    if (rc.err != E_OK) {
        TRACE(w, "n%u: the restore has failed: %s", m->idx, why.text);
        world_count(w, TALLY_RESTORE_REFUSED);
        w->disaster.too_early_ms = rc.err == E_FUTURE ? w->now_ms : w->disaster.too_early_ms;
        w->disaster.is_copy_gone = rc.err == E_DENIED; /* No later try can succeed. */
        backup_restorer_close(&restore->restorer);
    }
}

/* Whether somebody serves data who can tell the others so. */
static bool is_served(const struct world *w, bool is_old) {
    bool is = false;
    for (size_t i = 0; i < w->machine_count && !is; i++) {
        const struct machine *m = &w->machines[i];
        is = disaster_is_living(w, m) && m->is_serving && !m->is_held && m->is_old == is_old;
    }
    return is;
}

/* The owner says that there is no backup: what an earlier one had brought back is lost as well. */
static void resume(struct world *w, struct machine *m) {
    struct disaster *d = &w->disaster;
    bool has_restored = d->has_restored;
    d->has_restored = false;
    if (end_hold(w, m)) {
        world_count(w, TALLY_RESUMED);
    } else {
        d->has_restored = has_restored;
    }
}

static void begin_any(struct world *w) {
    struct disaster *d = &w->disaster;
    struct machine *m = &w->machines[rng_below(&w->rng, (uint32_t)w->machine_count)];
    if (!disaster_is_living(w, m) || !m->is_serving || !m->is_held || !rng_once_in(&w->rng, 3)) {
        return;
    }
    if (d->copy.secret == m->secret && !d->is_copy_gone && !is_served(w, true)) {
        begin(w, m);
    } else {
        resume(w, m);
    }
}

void restore_step(struct world *w) {
    struct disaster *d = &w->disaster;
    struct machine *m = &w->machines[d->restore.machine];
    if (is_served(w, false)) {
        backup_restorer_close(&d->restore.restorer);
        d->is_copy_gone = rng_once_in(&w->rng, 3); /* As it will be on that day. */
        take_copy(w);
        return;
    }
    if (d->restore.restorer != NULL &&
        (!m->is_up || m->process_id != d->restore.process_id || !m->is_held)) {
        backup_restorer_close(&d->restore.restorer);
    }
    if (d->restore.restorer == NULL) {
        begin_any(w);
    } else if (disaster_is_living(w, m)) {
        go_on(w, m);
    }
}

void restore_close(struct world *w) {
    backup_restorer_close(&w->disaster.restore.restorer);
}
