/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether the cluster has converged: all nodes serve, and agree on the data and the voter set. */
#include <stdio.h>

#include "sim.h"

static bool is_same(struct world *w, struct machine *a, struct machine *b, char why[static 200]) {
    for (uint64_t app_id = 1; app_id <= APP_COUNT; app_id++) {
        struct store_digest x = store_digest(a->store, app_id);
        struct store_digest y = store_digest(b->store, app_id);
        if (x.low != y.low || x.high != y.high) {
            (void)snprintf(why, 200, "n%u and n%u differ in app %u", a->idx, b->idx,
                           (unsigned)app_id);
            return false;
        }
    }
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        struct store_stamp x = check_held_stamp(a, cell);
        struct store_stamp y = check_held_stamp(b, cell);
        int order = store_stamp_compare(&x, &y);
        const struct store_stamp *less = order < 0 ? &x : &y;
        const struct write *write = check_find_write(w, order < 0 ? &y : &x);
        /* What is dead may have been collected at one of them. */
        bool may_differ = store_stamp_is_none(less) && write != NULL &&
                          check_is_dead(write, EPOCH_MS + w->now_ms - SKEW_MS);
        if (order != 0 && !may_differ) {
            (void)snprintf(why, 200, "n%u and n%u differ in cell %u", a->idx, b->idx, cell);
            return false;
        }
    }
    return true;
}

/* Whether those that know of voter sets know the same one, and it can decide. */
static bool has_agreed(struct world *w, const struct machine *m, char why[static 200]) {
    struct status said;
    bool has = replica_can_agree(m->replica, &said);
    for (size_t i = 0; i < w->machine_count && has; i++) {
        const struct machine *other = &w->machines[i];
        has = !other->is_up || other->is_old || other->voter_set == m->voter_set;
    }
    if (!has) {
        (void)snprintf(why, 200, "n%u: not all know voter set %llu; %.100s", m->idx,
                       (unsigned long long)m->voter_set, said.text);
    }
    return has;
}

bool check_converged(struct world *w, char why[static 200]) {
    struct machine *first = check_any_serving(w);
    for (size_t i = 0; i < w->machine_count; i++) {
        struct machine *m = &w->machines[i];
        if (!m->is_used || m->is_retired) {
            continue;
        }
        if (!m->is_up || !m->is_serving) {
            struct status said = { 0 };
            struct status level = { 0 };
            if (m->is_up) {
                struct replica_now now = node_now(w, m);
                (void)replica_in_service(m->replica, &said);
                (void)replica_is_level(m->replica, &now, &level);
            }
            (void)snprintf(why, 200, "n%u does not serve: %.60s; %.60s; %.50s", m->idx,
                           m->is_up ? bootstrap_reason(&m->bootstrap) : "it is down", said.text,
                           level.text);
            return false;
        }
        if (m->is_held) {
            (void)snprintf(why, 200, "n%u holds data back", m->idx);
            return false;
        }
        if (!m->is_old && !has_agreed(w, m, why)) {
            return false;
        }
        struct consensus_stats votes;
        consensus_stats(m->consensus, &votes);
        if (votes.pending_count > 0 &&
            replica_agreement(m->replica, m->store) == REPLICA_AGREEMENT_ON) {
            (void)snprintf(why, 200, "n%u has pending proposals", m->idx);
            return false;
        }
        if (m != first && !is_same(w, first, m, why)) {
            return false;
        }
    }
    return first != NULL;
}
