/* SPDX-License-Identifier: Apache-2.0 */
/* Data after a recovery: the production code brings a backup back, and what service/ does around it is here;
 * or the owner says that there is none. */
#include "backup/bring.h"
#include "sim.h"

/* ---- Taking one ---- */

static void take_copy(struct world *w) {
    struct machine *m = &w->machines[rng_below(&w->rng, (uint32_t)w->machine_count)];
    struct copy *copy = &w->disaster.copy;
    if (!m->is_up || !m->is_serving || m->is_held || rng_once_in(&w->rng, 2)) {
        return;
    }
    copy->secret = m->secret;
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        char key[8];
        struct store_record r;
        cell_key(cell, key);
        struct rc rc =
            store_get(m->store, 1 + cell / KEY_COUNT, span_str(key), node_unix_ms(w, m), &r);
        copy->writes[cell] = rc.err == E_OK ? check_find_write(w, &r.stamp) : NULL;
        copy->expires_unix_ms[cell] = r.expires_unix_ms;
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
    const struct backup_header header = { .id = { 1 } };
    struct backup_head end = { .number = APP_COUNT, .is_end = true };
    uint8_t end_tag[XAES_TAG_BYTES];
    struct store_cfg limits;
    set_tag(end.previous, APP_COUNT - 1);
    set_tag(end_tag, APP_COUNT);
    node_store_cfg(&limits);
    memcpy(limits.writer, store_writer(m->store), sizeof(limits.writer));
    const struct backup_bring_cfg cfg = { .limits = &limits,
                                          .header = &header,
                                          .end = &end,
                                          .end_tag = end_tag,
                                          .last = store_log_last(m->store) };
    struct rc rc = backup_bring_init(&restore->bring, &cfg);
    ASSERT(rc.err == E_OK);
    restore->machine = m->idx;
    restore->boot = m->boot;
    restore->first_write = w->write_count;
    restore->is_swept = false;
    TRACE(w, "n%u: a restore begins", m->idx);
}

static void look(const struct machine *m, struct store_record out[static CELL_COUNT]) {
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        char key[8];
        cell_key(cell, key);
        struct rc rc = store_get(m->store, 1 + cell / KEY_COUNT, span_str(key), 0, &out[cell]);
        ASSERT(rc.err == E_OK || rc.err == E_NOT_FOUND);
    }
}

/* What a section has written counts as a client's writes do. */
static void note_written(struct world *w, struct machine *m,
                         const struct store_record before[static CELL_COUNT]) {
    struct store_record after[CELL_COUNT];
    const struct copy *copy = &w->disaster.copy;
    look(m, after);
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        const struct store_record *r = &after[cell];
        if (store_stamp_compare(&r->stamp, &before[cell].stamp) == 0) {
            continue;
        }
        struct write *write = &w->writes[w->write_count++];
        *write = (struct write){ .cell = (uint8_t)cell,
                                 .client = CLIENT_COUNT_MAX,
                                 .machine = m->idx,
                                 .boot = m->boot,
                                 .secret = m->secret,
                                 .tombstone = r->state == STORE_TOMBSTONE,
                                 .sealed_len = (uint8_t)r->sealed.len,
                                 .durability = DURABILITY_QUORUM,
                                 .stamp = r->stamp,
                                 .ttl_ms = r->ttl_ms,
                                 .at_ms = w->now_ms };
        const struct write *first = write->tombstone ? NULL : copy->writes[cell];
        write->origin = first != NULL && first->origin != NULL ? first->origin : first;
        TRACE(w, "n%u: the restore %s cell %u: write %zu", m->idx,
              write->tombstone ? "deletes" : "writes", cell, w->write_count - 1);
        char key[8];
        cell_key(cell, key);
        check_held(w, m, 1 + cell / KEY_COUNT, span_str(key));
    }
    node_changed(w, m);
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
        records[count++] = (struct backup_record){ .app_id = 1 + app,
                                                   .key = span_str(keys[i]),
                                                   .sealed = { bytes[i], write->sealed_len },
                                                   .expires_unix_ms = copy->expires_unix_ms[cell] };
    }
    return count;
}

static struct rc write_chunk(struct world *w, struct machine *m, struct status *why) {
    struct backup_bring *bring = w->disaster.restore.bring;
    unsigned number = (unsigned)backup_bring_left(bring) - 1;
    struct backup_record records[KEY_COUNT];
    char keys[KEY_COUNT][8];
    uint8_t bytes[KEY_COUNT][RECORD_BYTES_MAX];
    uint8_t tag[XAES_TAG_BYTES];
    struct backup_opened chunk = { .head = { .number = number },
                                   .tag = { tag, sizeof(tag) },
                                   .records = records };
    const struct backup_wanted wanted = { .is_all = true };
    chunk.left_count = fill_records(w, number, records, keys, bytes);
    set_tag(tag, number);
    if (number > 0) {
        set_tag(chunk.head.previous, number - 1);
    }
    const struct backup_bringing section = { &chunk, &wanted, node_unix_ms(w, m) };
    return backup_bring_write(bring, m->store, &section, why);
}

/* One section. */
static struct rc write_some(struct world *w, struct machine *m, struct status *why) {
    struct restore *restore = &w->disaster.restore;
    struct store_record before[CELL_COUNT];
    bool more = false;
    look(m, before);
    struct rc rc = OK;
    if (backup_bring_left(restore->bring) > 0) {
        rc = write_chunk(w, m, why);
    } else {
        rc = backup_bring_sweep(restore->bring, m->store, node_unix_ms(w, m), &more, why);
        restore->is_swept = rc.err == E_OK && !more;
    }
    note_written(w, m, before);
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
    replica_end_hold(m->replica);
    w->disaster.has_owner_acted = true;
    w->disaster.is_lost = false;
    node_hurry(w, m);
    return true;
}

static void finish(struct world *w, struct machine *m) {
    struct disaster *d = &w->disaster;
    const struct store_stamp *written = backup_bring_written(d->restore.bring);
    bool was_lost = d->is_lost;
    bool is_elsewhere = store_stamp_is_none(written) || replica_has_quorum(m->replica, written) ||
                        replica_living_have(m->replica, written);
    if (!is_elsewhere || !end_hold(w, m)) {
        return;
    }
    for (size_t i = d->restore.first_write; i < w->write_count; i++) {
        if (w->writes[i].client == CLIENT_COUNT_MAX) {
            check_restored(w, m, &w->writes[i]);
        }
    }
    d->has_restored = was_lost;
    d->resets_before = w->durability_resets;
    d->restored_first = d->restore.first_write;
    d->restored_end = w->write_count;
    backup_bring_close(&d->restore.bring);
    world_count(w, TALLY_RESTORED);
}

static void go_on(struct world *w, struct machine *m) {
    struct restore *restore = &w->disaster.restore;
    struct status why = { 0 };
    if (!backup_bring_is_kept(restore->bring, m->store)) {
        world_count(w, TALLY_RESTORED_ANEW);
        backup_bring_close(&restore->bring);
        begin(w, m);
    }
    if (restore->is_swept) {
        finish(w, m);
        return;
    }
    struct rc rc = write_some(w, m, &why);
    if (rc.err != E_OK) {
        TRACE(w, "n%u: the restore has failed: %s", m->idx, why.text);
        world_count(w, TALLY_RESTORE_REFUSED);
        backup_bring_close(&restore->bring);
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
    bool has_room = w->write_count + 3 * CELL_COUNT < WRITE_COUNT_MAX + RESTORED_COUNT_MAX;
    if (d->copy.secret == m->secret && !d->is_copy_gone && has_room && !is_served(w, true)) {
        begin(w, m);
    } else {
        resume(w, m);
    }
}

void restore_step(struct world *w) {
    struct disaster *d = &w->disaster;
    struct machine *m = &w->machines[d->restore.machine];
    if (is_served(w, false)) {
        backup_bring_close(&d->restore.bring);
        d->is_copy_gone = rng_once_in(&w->rng, 3); /* As it will be on that day. */
        take_copy(w);
        return;
    }
    if (d->restore.bring != NULL && (!m->is_up || m->boot != d->restore.boot || !m->is_held)) {
        backup_bring_close(&d->restore.bring);
    }
    if (d->restore.bring == NULL) {
        begin_any(w);
    } else if (disaster_is_living(w, m)) {
        go_on(w, m);
    }
}

void restore_close(struct world *w) {
    backup_bring_close(&w->disaster.restore.bring);
}
