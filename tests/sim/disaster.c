/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates the loss of all nodes and the recovery (docs/operators/recovery.md). Custodians submit
 * their shares to the collector, and the owner restores a backup or declares that there is none.
 * This file stands in for the impure parts of the recovery module. */
#include "features/recovery/choose.h"
#include "sim.h"

#define ONE_IN 20 /* Seeds. */
#define STEP_MS 500
#define CUSTODIAN_COUNT 5
#define NEEDED_COUNT 3

static const struct bootstrap_hash *hash_of(const struct world *w) {
    return &w->secret_hashes[w->disaster.secret];
}

bool disaster_is_living(const struct world *w, const struct machine *m) {
    return m->is_up && w->now_ms >= m->hung_until_ms;
}

/* ---- The loss ---- */

/* From the seed, not from its history: those of all other seeds are what they were. */
void disaster_init(struct world *w) {
    struct disaster *d = &w->disaster;
    if (rng_mix(w->seed ^ UINT64_C(0x6469736173746572)) % ONE_IN != 0) {
        return;
    }
    /* Nodes of early 0.1.0 have given nobody a share. */
    w->old_percent = w->old_percent == 100 ? 0 : w->old_percent;
    d->is_drawn = true;
    d->stops_left = rng_once_in(&w->rng, 2) ? 2 : 1;
    d->stop_at_ms = w->now_ms + 10000 + rng_below(&w->rng, 6000);
    survivor_init(w);
    w->fault_end_ms = d->stop_at_ms + 8000;
    world_after(w, STEP_MS, (struct event){ .kind = EVENT_DISASTER });
}

bool disaster_has_custodians(const struct world *w, const struct bootstrap_hash *hash) {
    return w->disaster.secret != 0 && bootstrap_hash_equal(hash, hash_of(w));
}

static bool has_anybody(const struct world *w) {
    bool has = false;
    for (size_t i = 0; i < w->machine_count && !has; i++) {
        has = w->machines[i].is_up && driver_has_secret(w, &w->machines[i], hash_of(w));
    }
    return has;
}

/* Whether no block that any node still reads has another one. */
static bool is_steady(const struct world *w, const struct bootstrap_hash *hash) {
    const struct chain *c = &w->chain;
    struct chain_state state;
    chain_read(c, c->head, &state);
    return bootstrap_hash_equal(hash, &c->confirmed[c->confirmed_count - 1]) &&
           bootstrap_hash_equal(hash, &state.hash) &&
           w->now_ms - c->confirmed_at_ms[c->confirmed_count - 1] >= HEAD_STALL_MS + BLOCK_MS;
}

bool disaster_bars_reset(const struct world *w) {
    const struct disaster *d = &w->disaster;
    bool is_due = d->stops_left > 0 && w->now_ms + 12000 >= d->stop_at_ms;
    return d->is_drawn && (is_due || (d->secret != 0 && !has_anybody(w)));
}

void disaster_note_crash(struct world *w) {
    struct disaster *d = &w->disaster;
    if (d->secret == 0 || has_anybody(w)) {
        return;
    }
    if (!d->is_lost) {
        TRACE(w, "nobody has secret %u, nor its data", d->secret);
    }
    d->is_lost = true;
    d->lost_secret = d->secret;
    d->first_write = w->write_count;
    d->confirmed_count = is_steady(w, hash_of(w)) ? w->chain.confirmed_count : 0;
    d->has_restored = false;
    for (size_t i = 0; i < w->write_count; i++) {
        w->writes[i].is_tracked = w->writes[i].is_tracked && w->writes[i].secret != d->secret;
        w->writes[i].is_restored = w->writes[i].is_restored && w->writes[i].secret != d->secret;
    }
    memset(w->collected[d->secret], 0, sizeof(w->collected[d->secret]));
}

/* The secret in use, whose hash will outlive all nodes; 0: there is none now. */
static uint32_t find_steady(const struct world *w) {
    uint32_t secret = 0;
    for (size_t i = 0; i < w->machine_count && secret == 0; i++) {
        const struct machine *m = &w->machines[i];
        bool is_its = m->is_up && m->secret != 0 && is_steady(w, &w->secret_hashes[m->secret]);
        secret = is_its ? m->secret : 0;
    }
    return secret;
}

/* Sometimes one node has not stopped, and is only cut off. */
static bool stop_all(struct world *w) {
    struct machine *m = &w->machines[rng_below(&w->rng, (uint32_t)w->machine_count)];
    struct machine *spared = m->is_up && rng_once_in(&w->rng, 6) ? m : NULL;
    bool has_stopped = fault_stop_all(w, spared);
    if (has_stopped && spared != NULL) {
        spared->hung_until_ms = w->now_ms + 5000 + rng_below(&w->rng, 20000);
    }
    return has_stopped;
}

static void stop_if_due(struct world *w) {
    struct disaster *d = &w->disaster;
    if (w->is_healed || d->stops_left == 0 || w->now_ms < d->stop_at_ms || d->is_lost) {
        return;
    }
    uint32_t secret = find_steady(w);
    if (secret == 0) {
        w->fault_end_ms += w->now_ms < d->stop_at_ms + 20000 ? STEP_MS : 0;
        return;
    }
    uint32_t before = d->secret;
    d->secret = secret;
    if (!(d->story == STORY_NONE ? stop_all(w) : survivor_begin(w))) {
        d->secret = before;
        d->stops_left = d->story == STORY_NONE ? 0 : d->stops_left;
        return;
    }
    world_count(w, before == 0 ? TALLY_FAULT_ALL_STOPPED : TALLY_FAULT_ALL_STOPPED_AGAIN);
    d->stops_left--;
    d->stop_at_ms = w->now_ms + 15000 + rng_below(&w->rng, 5000);
    uint64_t end_ms = w->now_ms + (d->stops_left > 0 ? 23000 : 8000 + rng_below(&w->rng, 10000));
    end_ms += d->story == STORY_RETURN ? RETENTION_MS / 2 : 0;
    w->fault_end_ms = w->fault_end_ms > end_ms ? w->fault_end_ms : end_ms;
}

/* ---- A node that waits ---- */

static uint32_t given_count(const struct machine *m) {
    return (uint32_t)__builtin_popcount(m->waiting.given);
}

static struct recovery_candidate candidate_of(const struct world *w, const struct machine *m,
                                              const struct chain_state *state) {
    int entry = chain_find(w, state, &m->wallet);
    return (struct recovery_candidate){ .wallet = m->wallet,
                                        .instance_id = entry < 0 ? 0 : w->chain.entries[entry].id,
                                        .collecting =
                                            m->waiting.is_waiting ? 1 + given_count(m) : 0 };
}

bool disaster_wait(struct world *w, struct machine *m, uint32_t machines) {
    struct recovery_candidate at[MACHINE_COUNT_MAX];
    struct chain_state state;
    size_t count = 0;
    chain_read(&w->chain, w->chain.head, &state);
    m->waiting.is_waiting = true;
    at[count++] = candidate_of(w, m, &state);
    for (size_t i = 0; i < w->machine_count; i++) {
        const struct machine *other = &w->machines[i];
        if ((machines >> i & 1) == 0 || !net_is_reachable(w, m, other)) {
            continue;
        }
        if (driver_has_secret(w, other, hash_of(w))) {
            m->waiting.is_waiting = false;
            return false;
        }
        at[count++] = candidate_of(w, other, &state);
    }
    m->waiting.collector = recovery_choose(at, count)->wallet;
    return true;
}

bool disaster_take(struct world *w, struct machine *m) {
    if (m->waiting.is_joined) {
        replica_set_hold(m->replica, hash_of(w)->bytes, m->waiting.hold);
        m->pending_secret = w->disaster.secret;
    }
    return m->waiting.is_joined;
}

/* ---- Custodians ---- */

/* The one that all who wait name; otherwise nobody gives anything. */
static struct machine *find_collector(struct world *w) {
    struct machine *collector = NULL;
    for (size_t i = 0; i < w->machine_count; i++) {
        const struct machine *m = &w->machines[i];
        if (!disaster_is_living(w, m) || !m->waiting.is_waiting) {
            continue;
        }
        struct machine *named = &w->machines[m->waiting.collector.bytes[1]];
        bool is_there = disaster_is_living(w, named) && named->waiting.is_waiting &&
                        wallet_equal(&named->wallet, &m->waiting.collector);
        if (!is_there || (collector != NULL && collector != named)) {
            return NULL;
        }
        collector = named;
    }
    return collector;
}

static void give_share(struct world *w) {
    struct machine *m = find_collector(w);
    if (m == NULL || m->waiting.is_joined || rng_once_in(&w->rng, 2)) {
        return;
    }
    m->waiting.given |= UINT32_C(1) << rng_below(&w->rng, CUSTODIAN_COUNT);
    world_count(w, TALLY_SHARE_GIVEN);
    TRACE(w, "n%u has %u shares", m->idx, given_count(m));
    if (given_count(m) >= NEEDED_COUNT) {
        m->waiting.is_joined = true;
        rng_fill(&w->rng, m->waiting.hold, sizeof(m->waiting.hold));
        m->waiting.hold[0] |= 1;
        world_count(w, TALLY_SECRET_JOINED);
    }
}

/* No node of early 0.1.0 is started before data is served again. */
static void stop_old(struct world *w) {
    for (size_t i = 0; i < w->machine_count; i++) {
        struct machine *m = &w->machines[i];
        if (m->is_up && m->is_old) {
            node_crash(w, m);
            world_after(
                w, 100,
                (struct event){ .kind = EVENT_START, .process_id = m->process_id, .a = m->idx });
        }
    }
}

/* The hash was reset before the last one that had the secret ended: the cluster has another one now. */
static void forget_if_replaced(struct world *w) {
    struct disaster *d = &w->disaster;
    const struct chain *c = &w->chain;
    const struct bootstrap_hash *hash = &c->confirmed[c->confirmed_count - 1];
    if (d->is_lost && !has_anybody(w) && !bootstrap_hash_is_zero(hash) &&
        !bootstrap_hash_equal(hash, hash_of(w))) {
        d->secret = 0;
        d->is_lost = false;
    }
}

void disaster_step(struct world *w) {
    world_after(w, STEP_MS, (struct event){ .kind = EVENT_DISASTER });
    forget_if_replaced(w);
    stop_if_due(w);
    if (w->disaster.is_lost) {
        stop_old(w);
    }
    /* People hurry where the survivor would otherwise return before the restore. */
    bool is_hurried = w->disaster.story == STORY_RETURN && w->disaster.survivor != NULL;
    for (unsigned i = 0; i < (is_hurried ? 16u : 1u); i++) {
        give_share(w);
        restore_step(w);
    }
}
