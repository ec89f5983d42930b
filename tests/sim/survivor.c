/* SPDX-License-Identifier: Apache-2.0 */
/* Two disasters that one node survives. In the first, the survivor has just received the master secret
 * and the last holder of the data dies during the transfer. In the second, the survivor has all data but is
 * unreachable, and returns after a backup was restored. The second has no other faults, so nothing excuses
 * a lost write. */
#include "sim.h"

/* A node takes a silent member for away after KEEP_MS, and the promise ends before that. */
#define UNREACHABLE_MS_MAX (RETENTION_MS - 3 * SKEW_MS)

void survivor_init(struct world *w) {
    struct disaster *d = &w->disaster;
    static const enum story stories[] = { STORY_NONE, STORY_NONE, STORY_TRANSFER, STORY_RETURN };
    d->story = stories[rng_below(&w->rng, 4)];
    if (d->story == STORY_NONE) {
        return;
    }
    w->old_percent = 0;
    d->stops_left = 1;
    if (d->story == STORY_RETURN) {
        w->fault_kinds[0] = TALLY_FAULT_DUPLICATE;
        w->fault_kind_count = 1;
        w->fault_kinds_seen = UINT64_MAX; /* So that no other kind is drawn. */
        /* An old backup: the deletes that follow it are collected before the disaster. */
        d->last_copy_at_ms = rng_once_in(&w->rng, 2) ? d->stop_at_ms : 0;
        d->stop_at_ms += d->last_copy_at_ms == 0 ? 0 : RETENTION_MS + 2 * SETTLE_MS;
    }
}

static struct machine *pick(struct world *w) {
    struct machine *m = &w->machines[rng_below(&w->rng, (uint32_t)w->machine_count)];
    return m->is_up && m->is_serving && !m->is_held && !m->is_draining && !m->is_retired ? m : NULL;
}

bool survivor_begin(struct world *w) {
    struct disaster *d = &w->disaster;
    struct machine *m = pick(w);
    if (m == NULL) {
        return false;
    }
    if (d->story == STORY_TRANSFER) {
        node_crash(w, m);
        world_after(
            w, 100,
            (struct event){ .kind = EVENT_START, .process_id = m->process_id, .a = m->idx });
    } else if (fault_stop_all(w, m)) {
        m->hung_until_ms = w->now_ms + UNREACHABLE_MS_MAX;
        d->is_copy_gone = false;
        d->return_first_write = w->write_count;
        for (size_t i = 0; i < w->write_count; i++) {
            w->writes[i].is_on_survivor = store_covers(m->store, &w->writes[i].stamp);
        }
    } else {
        return false;
    }
    d->survivor = m;
    return true;
}

void survivor_step(struct world *w) {
    struct disaster *d = &w->disaster;
    struct machine *m = d->survivor;
    if (d->story != STORY_TRANSFER || m == NULL || m->secret != d->secret || w->is_healed) {
        return;
    }
    struct status why;
    d->survivor = NULL;
    if (!replica_in_service(m->replica, &why) && fault_stop_all(w, m)) {
        world_count(w, TALLY_FAULT_DIED_IN_TRANSFER);
    }
}

void survivor_note_restored(struct world *w) {
    struct machine *m = w->disaster.survivor;
    if (w->disaster.story == STORY_RETURN && m != NULL && m->hung_until_ms > w->now_ms) {
        world_count(w, TALLY_FAULT_RETURN_AFTER_RESTORE);
    }
}

void survivor_check(struct world *w, const struct machine *m) {
    const struct disaster *d = &w->disaster;
    if (d->story != STORY_RETURN || d->survivor == NULL) {
        return;
    }
    for (size_t i = 0; i < w->write_count; i++) {
        const struct write *write = &w->writes[i];
        /* The promise to the new nodes ends with the retention, which a slow transfer can outlast here. */
        bool is_recent =
            i >= d->return_first_write && d->last_reset_ms < write->at_ms + UNREACHABLE_MS_MAX;
        if ((write->is_on_survivor || is_recent) && !check_has(w, m, write)) {
            world_fail(w, "write %zu of cell %u is lost, though its node has returned", i,
                       write->cell);
        }
    }
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        const struct store_stamp held = check_held_stamp(m, cell);
        if (!store_stamp_is_none(&held) &&
            store_stamp_compare(&held, &w->collected[m->secret][cell]) < 0) {
            world_fail(w, "the restore has resurrected cell %u", cell);
        }
    }
}
