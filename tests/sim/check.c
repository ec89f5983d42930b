/* SPDX-License-Identifier: Apache-2.0 */
/* The invariants that every history must satisfy. README.md lists them. */
#include "sim.h"

/* Longer than any node's view of the registry can be old. */
#define VIEW_MS (HEAD_STALL_MS + CACHE_TTL_MS + 3000)

static int compare(const struct store_stamp *a, const struct store_stamp *b) {
    return store_stamp_compare(a, b);
}

struct write *check_find_write(struct world *w, const struct store_stamp *stamp) {
    for (size_t i = w->write_count; i-- > 0;) {
        if (w->writes[i].stamp.hlc == stamp->hlc && compare(&w->writes[i].stamp, stamp) == 0) {
            return &w->writes[i];
        }
    }
    return NULL;
}

bool check_is_dead(const struct write *write, uint64_t unix_ms) {
    return write->tombstone ||
           (write->ttl_ms != 0 && store_stamp_unix_ms(&write->stamp) + write->ttl_ms <= unix_ms);
}

static unsigned long long time_of(const struct store_stamp *stamp) {
    return stamp->hlc == 0 ? 0 : store_stamp_unix_ms(stamp) - EPOCH_MS;
}

struct store_stamp check_held_stamp(const struct machine *m, unsigned cell) {
    char key[8];
    struct store_record r;
    cell_key(cell, key);
    struct rc rc = store_get(m->store, 1 + cell / KEY_COUNT, span_str(key), 0, &r);
    return rc.err == E_OK || rc.err == E_NOT_FOUND ? r.stamp : STORE_STAMP_NONE;
}

bool check_has(const struct world *w, const struct machine *m, const struct write *write) {
    struct store_stamp held = check_held_stamp(m, write->cell);
    return compare(&held, &write->stamp) >= 0 ||
           compare(&w->collected[m->secret][write->cell], &write->stamp) >= 0;
}

/* ---- Replicas only go forward ---- */

/* Who serves has nothing that the others deleted and forgot. One left behind may have: they make it drop
 * its data. Until then it may give it to others like it, and to a node that starts, which drops it, too,
 * before it serves. */
static void check_forgotten(struct world *w, const struct machine *m, unsigned cell) {
    struct store_stamp held = check_held_stamp(m, cell);
    const struct store_stamp *collected = &w->collected[m->secret][cell];
    if (!store_stamp_is_none(&held) && compare(&held, collected) < 0 && w->durability_resets == 0 &&
        !m->is_left_behind) {
        world_fail(w, "n%u: cell %u has %llu again, and %llu was collected", m->idx, cell,
                   time_of(&held), time_of(collected));
    }
}

static bool was_lost_with_all(const struct world *w, const struct write *write) {
    return write->secret == w->disaster.lost_secret &&
           write < &w->writes[w->disaster.first_write] && !write->is_restored;
}

void check_held(struct world *w, struct machine *m, uint64_t app_id, struct span key) {
    bool is_ours = app_id >= 1 && app_id <= APP_COUNT && key.len == 2 && key.ptr[0] == 'k' &&
                   key.ptr[1] >= '0' && key.ptr[1] < '0' + KEY_COUNT;
    if (!is_ours) {
        return;
    }
    unsigned cell = (unsigned)(app_id - 1) * KEY_COUNT + key.ptr[1] - '0';
    struct store_stamp held = check_held_stamp(m, cell);
    int order = compare(&held, &m->best[cell]);
    if (store_stamp_is_none(&held) || order == 0) {
        return;
    }
    const struct write *write = check_find_write(w, &held);
    if (write == NULL || write->cell != cell) {
        world_fail(w, "n%u: holds in cell %u what nobody wrote there, of %llu", m->idx, cell,
                   time_of(&held));
    } else if (was_lost_with_all(w, write)) {
        world_fail(w, "n%u: write %d is here again, which was lost with all nodes", m->idx,
                   (int)(write - w->writes));
    }
    if (order < 0) {
        world_fail(w, "n%u: cell %u went back from %llu to %llu", m->idx, cell,
                   time_of(&m->best[cell]), time_of(&held));
    }
    if (m->was_in_service) {
        check_forgotten(w, m, cell);
    }
    m->best[cell] = held;
    TRACE(w, "n%u has write %d", m->idx, (int)(write - w->writes));
}

void check_all_held(struct world *w, struct machine *m) {
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        char key[8];
        cell_key(cell, key);
        check_held(w, m, 1 + cell / KEY_COUNT, span_str(key));
    }
}

/* Whether m takes the other for one that has left: it was silent for long. */
static bool is_away(struct world *w, const struct machine *m, const struct machine *other) {
    struct replica_now now = node_now(w, m);
    struct replica_view view;
    for (size_t i = 0; replica_view(m->replica, i, &now, &view); i++) {
        if (wallet_equal(&view.wallet, &other->wallet)) {
            return view.is_away;
        }
    }
    return false;
}

/* A dead record goes only when every member has it, or what is greater. Of those that are members
 * for so long that every node knows it, and in service; and not of one that began lately, unheard
 * of: what it has pulled came from those that knew as much (src/core/replica/PROOF.md, section 13). */
static void check_covered(struct world *w, const struct machine *m, unsigned cell,
                          const struct store_stamp *stamp) {
    bool is_view_old = w->now_ms - w->chain.members_changed_at_ms <= VIEW_MS || m->is_retired;
    for (size_t i = 0; i < w->machine_count; i++) {
        struct machine *other = &w->machines[i];
        bool is_new = w->now_ms - other->state_since_ms <= SETTLE_MS;
        if (!other->is_up || other->secret != m->secret || store_covers(other->store, stamp)) {
            continue;
        }
        if (is_away(w, m, other)) {
            other->is_left_behind = true;
        } else if (!is_view_old && other->was_in_service && !other->is_retired && !is_new) {
            world_fail(w, "n%u collects %llu of cell %u, and n%u does not know it", m->idx,
                       time_of(stamp), cell, other->idx);
        }
    }
}

void check_collected(struct world *w, struct machine *m) {
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        struct store_stamp held = check_held_stamp(m, cell);
        const struct store_stamp *best = &m->best[cell];
        if (!store_stamp_is_none(&held) || store_stamp_is_none(best)) {
            continue;
        }
        const struct write *write = check_find_write(w, best);
        if (write == NULL || !check_is_dead(write, node_unix_ms(w, m))) {
            world_fail(w, "n%u: cell %u was collected alive", m->idx, cell);
        }
        check_covered(w, m, cell, best);
        if (compare(best, &w->collected[m->secret][cell]) > 0) {
            w->collected[m->secret][cell] = *best;
            TRACE(w, "n%u collects cell %u, %llu", m->idx, cell, time_of(best));
        }
    }
}

/* Whether the floor tells that the write, or what superseded it, may be gone. */
static bool floor_tells(const struct world *w, const struct machine *m,
                        const struct store_known *floor, const struct write *write) {
    for (size_t i = 0; i < w->write_count; i++) {
        const struct write *later = &w->writes[i];
        if (later->cell == write->cell && later->secret == m->secret &&
            compare(&later->stamp, &write->stamp) >= 0 &&
            (later->tombstone || later->ttl_ms != 0) && store_known_covers(floor, &later->stamp)) {
            return true;
        }
    }
    return false;
}

/* What known covers is here, or was superseded and collected (src/core/replica/PROOF.md, invariant K);
 * and then the floor says so (R2). */
static void check_known(struct world *w, struct machine *m) {
    struct store_known_entry entries[KNOWN_COUNT_MAX];
    struct store_known_entry floor_entries[KNOWN_COUNT_MAX];
    struct store_known known;
    struct store_known floor;
    struct rc rc = store_known_copy(m->store, entries, KNOWN_COUNT_MAX, &known);
    ASSERT(rc.err == E_OK);
    rc = store_floor_copy(m->store, floor_entries, KNOWN_COUNT_MAX, &floor);
    ASSERT(rc.err == E_OK);
    if (known.rest_hlc > 0) {
        world_count(w, TALLY_COMPACTED);
    }
    for (size_t i = 0; i < w->write_count; i++) {
        const struct write *write = &w->writes[i];
        struct store_stamp held = check_held_stamp(m, write->cell);
        if (write->secret != m->secret || write->stamp.hlc <= known.rest_hlc ||
            !store_covers(m->store, &write->stamp) || compare(&held, &write->stamp) >= 0) {
            continue;
        }
        if (!check_has(w, m, write)) {
            world_fail(w, "n%u: says that it knows write %zu of cell %u, and has not seen it",
                       m->idx, i, write->cell);
        }
        if (!floor_tells(w, m, &floor, write)) {
            world_fail(
                w, "n%u: knows write %zu of cell %u, which is not here, and no floor tells of it",
                m->idx, i, write->cell);
        }
    }
}

void check_node(struct world *w, struct machine *m) {
    if (m->secret != 0) {
        check_known(w, m);
    }
    store_check(m->store);
    replica_check(m->replica, m->store);
    if (m->bootstrap.now_ms > 0) { /* It has taken a step. */
        bootstrap_check(&m->bootstrap);
    }
}

static void note_everywhere(struct world *w, uint32_t secret) {
    for (size_t i = 0; i < w->write_count; i++) {
        struct write *write = &w->writes[i];
        bool is_everywhere = write->secret == secret && !write->is_everywhere;
        for (size_t n = 0; n < w->machine_count && is_everywhere; n++) {
            const struct machine *m = &w->machines[n];
            is_everywhere =
                !m->is_up || m->secret != secret || store_covers(m->store, &write->stamp);
        }
        write->is_everywhere = write->is_everywhere || is_everywhere;
    }
}

void check_losing(struct world *w, struct machine *m) {
    check_node(w, m);
    note_everywhere(w, m->secret);
    for (size_t i = 0; i < w->client_count; i++) {
        if (w->clients[i].write >= 0) {
            struct write *write = &w->writes[w->clients[i].write];
            if (m->was_in_service && store_covers(m->store, &write->stamp)) {
                write->held_once |= UINT32_C(1) << m->idx;
            }
        }
    }
}

/* ---- Durability ---- */

static bool was_registered_before(const struct world *w, const struct wallet *wallet,
                                  const struct chain_entry *later) {
    bool was = false;
    for (size_t i = 0; i < w->chain.entry_count && !was; i++) {
        const struct chain_entry *entry = &w->chain.entries[i];
        was = wallet_equal(&entry->wallet, wallet) && entry->id < later->id &&
              strcmp(entry->url, later->url) == 0;
    }
    return was;
}

/* Whether nobody can speak for the voter any more: its owner was taken out of the registry, replaced by
 * a later entry there, or has begun again with the same wallet. */
static bool is_over(const struct world *w, const struct voter *voter) {
    const struct machine *m = &w->machines[voter->wallet.bytes[1]];
    uint8_t gen = voter->wallet.bytes[2];
    bool is_over =
        memcmp(m->writers[gen % WALLET_GEN_MAX], voter->incarnation, STORE_WRITER_BYTES) != 0;
    for (size_t i = 0; i < w->chain.entry_count && !is_over; i++) {
        const struct chain_entry *entry = &w->chain.entries[i];
        is_over = wallet_equal(&entry->wallet, &voter->wallet)
                      ? entry->removed_at_ms != 0
                      : was_registered_before(w, &voter->wallet, entry);
    }
    return is_over;
}

/* Entries of machines that have another one, too: without a voter set all count that a node may know of. */
static uint32_t count_doubles(const struct world *w) {
    uint32_t machines = 0;
    uint32_t doubles = 0;
    for (size_t i = 0; i < w->chain.entry_count; i++) {
        const struct chain_entry *entry = &w->chain.entries[i];
        uint32_t bit = UINT32_C(1) << entry->machine;
        if (entry->removed_at_ms == 0 || w->now_ms - entry->removed_at_ms < VIEW_MS) {
            doubles += (machines & bit) != 0 ? 1 : 0;
            machines |= bit;
        }
    }
    return doubles;
}

/* How many machines make one. A machine that has begun again may have two voters for a while. */
static uint32_t quorum_of(struct world *w, const struct machine *m) {
    struct replica_state state;
    struct replica_now now = node_now(w, m);
    uint32_t machines = 0;
    uint32_t voters = 0;
    replica_own_state(m->replica, m->store, &now, &state);
    const struct voter_set *c = &state.voter_set;
    for (uint32_t i = 0; i < c->count; i++) {
        voters += is_over(w, &c->voters[i]) ? 0 : 1;
        machines |= UINT32_C(1) << c->voters[i].wallet.bytes[1];
    }
    uint32_t doubles =
        c->number == 0 ? count_doubles(w) : c->count - (uint32_t)__builtin_popcount(machines);
    uint32_t wanted = c->number == 0 ? 1 + replica_acks_for_quorum(m->replica) : voters / 2 + 1;
    return wanted > doubles ? wanted - doubles : 1;
}

/* Returns the machine `first`, and the machines in service that cover the stamp. */
static uint32_t see_holders(const struct world *w, const struct machine *first, uint32_t secret,
                            const struct store_stamp *stamp) {
    uint32_t alive = UINT32_C(1) << first->idx;
    for (size_t i = 0; i < w->machine_count; i++) {
        const struct machine *m = &w->machines[i];
        if (m->is_up && m->was_in_service && m->secret == secret && store_covers(m->store, stamp)) {
            alive |= UINT32_C(1) << i;
        }
    }
    return alive;
}

/* After a durability_reset there may be two clusters for a while, which count different nodes: no majority of
 * one need meet the other's. Voter sets that follow each other by votes differ in their low 16 bits only. */
static bool is_split(const struct world *w, const struct machine *m, uint32_t holders) {
    for (size_t i = 0; i < w->machine_count && w->durability_resets > 0; i++) {
        const struct machine *other = &w->machines[i];
        /* It entered service cut off, and has not heard since that the voters have gone on without it. */
        bool is_behind =
            other->last_stats.durability_reset_count > 0 && other->voter_set < m->voter_set;
        bool is_apart = (other->voter_set == 0) != (m->voter_set == 0) ||
                        other->voter_set >> 16 != m->voter_set >> 16 || is_behind;
        if (is_apart && other->is_up && other->was_in_service && other->secret == m->secret &&
            (holders >> i & 1) == 0) {
            return true;
        }
    }
    return false;
}

/* Of a tracked write that is missing: whether a durability_reset has told that it may be. */
static bool may_be_missing(struct world *w, const struct write *write) {
    if (write->resets_before != w->durability_resets) {
        return true;
    }
    if (write->was_split) {
        world_count(w, TALLY_SPLIT_MISSED);
    }
    return write->was_split;
}

/* Returns true if the registry lists one of those machines. If it lists none, a majority of living members was
 * stopped on chain at once, and their writes are not promised (docs/reference/replication.md). */
static bool is_any_listed(struct world *w, uint32_t machines) {
    struct chain_state state;
    bool is_listed = false;
    chain_read(&w->chain, w->chain.head, &state);
    for (size_t i = 0; i < w->machine_count && !is_listed; i++) {
        is_listed = (machines >> i & 1) != 0 && chain_find(w, &state, &w->machines[i].wallet) >= 0;
    }
    return is_listed;
}

static void note_acked(struct world *w, const struct machine *m, struct write *write,
                       uint32_t alive) {
    bool is_quorum = write->durability == DURABILITY_QUORUM;
    write->is_acked = true;
    write->acked_at_ms = w->now_ms;
    write->resets_before = w->durability_resets;
    /* In a cluster that is being upgraded a voter set may have few of its members. */
    bool is_mixed = w->old_percent != 0 && w->old_percent != 100;
    bool is_listed_majority =
        (uint32_t)__builtin_popcount(alive) > replica_acks_for_quorum(m->replica);
    write->is_agreed = is_quorum && m->voter_set != 0 && !is_mixed;
    write->is_tracked =
        write->is_agreed || (is_quorum && w->now_ms - w->chain.members_changed_at_ms > VIEW_MS &&
                             (!is_mixed || is_listed_majority));
    write->is_tracked = write->is_tracked && is_any_listed(w, alive);
    if (write->is_tracked) {
        write->was_split = is_split(w, m, alive);
        world_count(w, write->was_split ? TALLY_QUORUM_SPLIT : TALLY_QUORUM_TRACKED);
        TRACE(w, "write %d is on a quorum", (int)(write - w->writes));
    }
}

void check_acked(struct world *w, struct machine *m, struct write *write) {
    uint32_t alive = see_holders(w, &w->machines[write->machine], write->secret, &write->stamp);
    uint32_t held = write->held_once | alive;
    bool is_quorum = write->durability == DURABILITY_QUORUM;
    uint32_t wanted = is_quorum ? quorum_of(w, m) : 2;
    if ((uint32_t)__builtin_popcount(held) < wanted) {
        world_fail(w, "n%u acknowledges write %d as on %u nodes, and it is on %d", m->idx,
                   (int)(write - w->writes), wanted, __builtin_popcount(held));
    }
    world_count(w, is_quorum ? TALLY_ACK_QUORUM : TALLY_ACK_ONE_PEER);
    if ((uint32_t)__builtin_popcount(alive) < wanted) {
        world_count(w, TALLY_ACK_OF_THE_DEAD);
    }
    note_acked(w, m, write, alive);
}

/* A restore waits for long: nodes that had the write have ended meanwhile, and count as they do in the promise
 * only if there are enough without them. It also ends when all that answer have it, who may have no votes. */
void check_restored(struct world *w, struct machine *m, struct write *write,
                    const struct store_stamp *last) {
    uint32_t alive = see_holders(w, m, write->secret, last);
    bool is_claimed = m->voter_set == 0 || replica_has_quorum(m->replica, last);
    if (is_claimed && (uint32_t)__builtin_popcount(alive) >= quorum_of(w, m)) {
        write->durability = DURABILITY_QUORUM;
        note_acked(w, m, write, alive);
    }
}

/* A change of the members moves the quorums: the promise goes on for what all in service hold. */
void check_registry_changed(struct world *w) {
    for (size_t i = 0; i < w->write_count; i++) {
        struct write *write = &w->writes[i];
        for (size_t n = 0; n < w->machine_count && write->is_tracked && !write->is_agreed; n++) {
            struct machine *m = &w->machines[n];
            write->is_tracked = !m->is_up || !m->was_in_service || m->secret != write->secret ||
                                check_has(w, m, write);
        }
    }
}

/* One that began before the write may serve without it. If it has yet to see that the members have
 * changed, it is as one that served when they did: it may be all that is left. */
void check_in_service(struct world *w, struct machine *m) {
    struct chain_state state;
    for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
        check_forgotten(w, m, cell);
    }
    chain_read(&w->chain, w->chain.head, &state);
    for (size_t i = 0; i < w->write_count; i++) {
        struct write *write = &w->writes[i];
        if (!write->is_tracked || write->secret != m->secret || check_has(w, m, write)) {
            continue;
        }
        if (write->acked_at_ms >= m->state_since_ms) {
            write->is_tracked = write->is_agreed || m->members == state.members;
        } else if (!may_be_missing(w, write)) {
            world_fail(w, "n%u comes into service without write %zu, which was on a quorum", m->idx,
                       i);
        }
    }
}

static bool is_anywhere(struct world *w, const struct write *write) {
    for (size_t i = 0; i < w->machine_count; i++) {
        struct machine *m = &w->machines[i];
        if (m->is_up && m->is_serving && check_has(w, m, write)) {
            return true;
        }
    }
    return false;
}

/* After all nodes have converged, so that what one has is what all have, or what is dead. */
static void check_kept(struct world *w, uint32_t secret) {
    for (size_t i = 0; i < w->write_count; i++) {
        struct write *write = &w->writes[i];
        if (!write->is_tracked || write->secret != secret) {
            continue;
        }
        if (is_anywhere(w, write)) {
            world_count(w, TALLY_QUORUM_KEPT);
            continue;
        }
        if (!may_be_missing(w, write)) {
            world_fail(w, "write %zu of cell %u was on a quorum and is lost", i, write->cell);
        }
        world_count(w, TALLY_QUORUM_LOST);
    }
}

/* ---- Service ---- */

void check_serving(struct world *w, const struct machine *m) {
    uint64_t since_ms = w->now_ms > CACHE_TTL_MS + 1000 ? w->now_ms - CACHE_TTL_MS - 1000 : 0;
    if (m->secret == 0 || !chain_was_confirmed(w, &w->secret_hashes[m->secret], since_ms)) {
        world_fail(w, "n%u serves with a secret that the chain does not have", m->idx);
    }
    check_caller(w, m, &m->wallet); /* It must be a member itself. */
}

void check_data_call(struct world *w, const struct machine *m) {
    if (w->disaster.is_lost && m->secret == w->disaster.secret) {
        world_fail(w, "n%u answers for data that was lost, and not brought back yet", m->idx);
    }
    /* No durability_reset excuses this: only the owner, or an early 0.1.0 node that serves an empty store. */
    for (size_t i = 0; i < w->write_count && w->old_percent == 0 && !w->disaster.has_owner_acted;
         i++) {
        const struct write *write = &w->writes[i];
        if (write->is_everywhere && write->secret == m->secret &&
            !store_covers(m->store, &write->stamp)) {
            world_fail(w, "n%u answers for data without write %zu, which every node had", m->idx,
                       i);
        }
    }
}

/* A start that went on without enough others may serve without what was brought back, and who hears of it too. */
void check_released(struct world *w, const struct machine *m) {
    const struct disaster *d = &w->disaster;
    bool is_promised = d->has_restored && d->resets_before == w->durability_resets;
    for (unsigned cell = 0; cell < CELL_COUNT && is_promised; cell++) {
        const struct write *write = d->restored[cell];
        if (write != NULL && m->secret == write->secret && !check_has(w, m, write)) {
            world_fail(w, "n%u serves data without write %zu, which the backup has brought back",
                       m->idx, (size_t)(write - w->writes));
        }
    }
}

void check_generating(struct world *w, const struct machine *m) {
    if (w->disaster.is_lost && w->disaster.confirmed_count == w->chain.confirmed_count) {
        world_fail(w, "n%u makes a secret, and the hash of the lost one is on chain", m->idx);
    }
}

void check_caller(struct world *w, const struct machine *m, const struct wallet *wallet) {
    bool was_member = false;
    /* A reorganisation may move a change by some blocks. */
    uint64_t slack_ms = CACHE_TTL_MS + (CONFIRMATIONS + 1) * BLOCK_MS;
    for (size_t i = 0; i < w->chain.entry_count && !was_member; i++) {
        const struct chain_entry *entry = &w->chain.entries[i];
        was_member = wallet_equal(&entry->wallet, wallet) &&
                     (entry->removed_at_ms == 0 || entry->removed_at_ms + slack_ms >= w->now_ms);
    }
    if (!was_member) {
        world_fail(w, "n%u serves a wallet that was removed long ago", m->idx);
    }
}

/* By its stamp, as vectors are: a node that serves alone may have had its clock far back. */
static bool may_be_shortened(const struct world *w, const struct store_stamp *stamp) {
    return store_stamp_unix_ms(stamp) + RETENTION_MS < EPOCH_MS + w->now_ms;
}

void check_read(struct world *w, struct machine *m, struct client *c, unsigned cell) {
    char key[8];
    struct store_record r;
    cell_key(cell, key);
    uint64_t unix_ms = node_unix_ms(w, m);
    struct rc rc = store_get(m->store, c->app_id, span_str(key), unix_ms, &r);
    if (rc.err == E_OK) {
        const struct write *write = check_find_write(w, &r.stamp);
        uint8_t bytes[RECORD_BYTES_MAX];
        ASSERT(write != NULL);
        write_bytes(w, write, bytes);
        if (check_is_dead(write, unix_ms)) {
            world_fail(w, "n%u gives write %d of cell %u, which is dead", m->idx,
                       (int)(write - w->writes), cell);
        }
        if (!span_equal(r.ciphertext, (struct span){ bytes, write->ciphertext_len })) {
            world_fail(w, "n%u gives other bytes for write %d", m->idx, (int)(write - w->writes));
        }
    }
    const struct store_stamp *last = &c->last[cell];
    const struct write *own = check_find_write(w, last);
    if (own == NULL || own->secret != m->secret || may_be_shortened(w, last)) {
        return;
    }
    if (compare(&r.stamp, last) < 0 && compare(&w->collected[m->secret][cell], last) < 0) {
        world_fail(w, "client %d does not see its own write %d at n%u and is not told",
                   (int)(c - w->clients), (int)(own - w->writes), m->idx);
    }
}

void check_absent(struct world *w, struct machine *m, unsigned cell, uint64_t asked_at_ms) {
    for (size_t i = 0; i < w->write_count; i++) {
        const struct write *write = &w->writes[i];
        bool is_promised = write->is_tracked && write->acked_at_ms < asked_at_ms;
        if (is_promised && write->cell == cell && write->secret == m->secret &&
            !check_has(w, m, write) && !may_be_missing(w, write)) {
            world_fail(w, "n%u says that cell %u holds nothing, and write %zu was on a quorum",
                       m->idx, cell, i);
        }
    }
}

/* ---- In the end ---- */

struct machine *check_any_serving(struct world *w) {
    for (size_t i = 0; i < w->machine_count; i++) {
        if (w->machines[i].is_up && w->machines[i].is_serving) {
            return &w->machines[i];
        }
    }
    return NULL;
}

void check_show(struct world *w) {
    for (size_t i = 0; i < w->machine_count; i++) {
        struct machine *m = &w->machines[i];
        if (!m->is_up) {
            continue;
        }
        TRACE(w, "n%u %s, and holds:", m->idx, m->is_serving ? "serves" : "does not serve");
        for (unsigned cell = 0; cell < CELL_COUNT; cell++) {
            struct store_stamp held = check_held_stamp(m, cell);
            const struct write *write = check_find_write(w, &held);
            if (write != NULL) {
                TRACE(w, "    cell %u: write %d, %s", cell, (int)(write - w->writes),
                      check_is_dead(write, EPOCH_MS + w->now_ms) ? "dead" : "alive");
            }
        }
    }
}

void check_end(struct world *w) {
    for (size_t i = 0; i < w->machine_count; i++) {
        struct machine *m = &w->machines[i];
        if (m->is_up) {
            check_all_held(w, m);
            check_node(w, m);
            node_tally(w, m);
        }
    }
    const struct machine *serving = check_any_serving(w);
    ASSERT(serving != NULL);
    check_kept(w, serving->secret);
    survivor_check(w, serving);
}

bool check_nothing_dead(struct world *w) {
    for (size_t i = 0; i < w->machine_count; i++) {
        struct store_stats stats;
        if (w->machines[i].is_up) {
            store_stats(w->machines[i].store, &stats);
            if (stats.tombstone_count > 0 || stats.expired_count > 0) {
                return false;
            }
        }
    }
    return true;
}
