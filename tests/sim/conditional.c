/* SPDX-License-Identifier: Apache-2.0 */
/* Clients of conditional writes and linearizable reads. They contend for two keys on any nodes, and do
 * what dispatch/agreement.c does around the consensus module. */
#include "sim.h"

#define CALL_TIMEOUT_MS 2400
/* Clients start their calls on multiples of this, so that they collide. */
#define BEAT_MS 300

static void again(struct world *w, struct contender *c, uint64_t span_ms) {
    c->due_ms = w->now_ms + span_ms;
    world_after(
        w, span_ms,
        (struct event){ .kind = EVENT_CONTENDER, .a = (uint32_t)(c - w->conditional.contenders) });
}

static void pause_until_beat(struct world *w, struct contender *c) {
    uint64_t beat_ms = BEAT_MS * (uint64_t)(1 + rng_below(&w->rng, 4)) - w->now_ms % BEAT_MS;
    again(w, c, rng_once_in(&w->rng, 4) ? 1 : beat_ms + rng_below(&w->rng, 12));
}

void conditional_init(struct world *w) {
    static const uint32_t loss_percents[] = { 0, 10, 30, 60 };
    struct conditional *all = &w->conditional;
    all->loss_percent = loss_percents[rng_below(&w->rng, 4)];
    all->cleanup_ms = rng_once_in(&w->rng, 2) ? 2000 : 10000;
    bool has_clients = w->old_percent < 100;
    all->late_page_percent = has_clients && rng_once_in(&w->rng, 3) ? 50 : 0;
    all->crashes_committers = rng_once_in(&w->rng, 4);
    all->previous_percent = rng_once_in(&w->rng, 10) ? 50 : 0;
    for (size_t i = 0; i < CONTENDER_COUNT && has_clients; i++) {
        again(w, &all->contenders[i], 5000 + rng_below(&w->rng, 2000));
    }
}

static void choose(struct world *w, const struct contender *c, struct operation *operation) {
    unsigned key = rng_once_in(&w->rng, 4) ? 1 : 0;
    uint32_t dice = rng_below(&w->rng, 100);
    *operation = (struct operation){ .cell = (uint8_t)(CELL_COUNT - KEY_COUNT + key),
                                     .kind = dice < 30   ? CONSENSUS_GET
                                             : dice < 85 ? CONSENSUS_PUT
                                                         : CONSENSUS_DELETE,
                                     .expected = c->seen[key] };
    if (operation->kind == CONSENSUS_GET || rng_once_in(&w->rng, 4)) {
        operation->condition = CONSENSUS_ALWAYS;
    } else if (!store_stamp_is_none(&c->seen[key])) {
        operation->condition = CONSENSUS_IF_VERSION;
    } else {
        operation->kind = CONSENSUS_PUT;
        operation->condition = CONSENSUS_IF_ABSENT;
    }
}

static void request(struct world *w, struct machine *m, struct contender *c) {
    struct conditional *all = &w->conditional;
    char key[8];
    uint8_t value[OPERATION_VALUE_BYTES];
    struct operation *operation = &all->operations[all->operation_count];
    choose(w, c, operation);
    cell_key(operation->cell, key);
    linear_value(operation->cell, all->operation_count++, value);
    bool is_put = operation->kind == CONSENSUS_PUT;
    const struct consensus_env env = vote_env(w, m);
    const struct consensus_call call = {
        .kind = operation->kind,
        .condition = operation->condition,
        .app_id = APP_COUNT,
        .key = span_str(key),
        .ciphertext = { value, is_put ? sizeof(value) : 0 },
        .ttl_ms = is_put && rng_once_in(&w->rng, 3) ? 100 + rng_below(&w->rng, 2000) : 0,
        .version = operation->expected,
        .give_up_at_ms = env.now.mono_ms + CALL_TIMEOUT_MS / 2,
    };
    TRACE(w, "operation %zu at n%u: kind %d, cell %u, condition %d, version %llx",
          all->operation_count - 1, m->idx, (int)call.kind, operation->cell, (int)call.condition,
          (unsigned long long)call.version.hlc);
    check_data_call(w, m);
    linear_request(w, m, operation);
    c->operation = operation;
    struct rc rc = consensus_begin(m->consensus, &env, &call, &c->op);
    ASSERT(rc.err == E_OK);
    again(w, c, CALL_TIMEOUT_MS);
    vote_pump(w, m);
}

static void respond(struct world *w, struct contender *c, const struct consensus_result *result) {
    static const enum tally tallies[] = {
        [CONSENSUS_FOUND] = TALLY_CONDITIONAL_READ,
        [CONSENSUS_WRITTEN] = TALLY_CONDITIONAL_WRITTEN,
        [CONSENSUS_REFUSED] = TALLY_CLIENT_QUOTA,
        [CONSENSUS_UNAVAILABLE] = TALLY_CONDITIONAL_UNAVAILABLE,
        [CONSENSUS_UNKNOWN] = TALLY_CONDITIONAL_UNKNOWN,
    };
    struct operation *operation = c->operation;
    TRACE(w, "operation %d: outcome %d, value %d, version %llx, stamp %llx",
          (int)(operation - w->conditional.operations), (int)result->outcome,
          (int)result->has_value, (unsigned long long)result->version.hlc,
          (unsigned long long)result->stamp.hlc);
    world_count(w, tallies[result->outcome]);
    world_count_by(w, TALLY_CONDITIONAL_RESOLVED, result->is_durable ? 1 : 0);
    linear_response(w, operation, result);
    if (result->outcome == CONSENSUS_FOUND || result->outcome == CONSENSUS_WRITTEN) {
        bool is_deleted =
            result->outcome == CONSENSUS_WRITTEN && operation->kind == CONSENSUS_DELETE;
        c->seen[operation->cell % KEY_COUNT] = is_deleted ? STORE_STAMP_NONE : result->version;
    }
    consensus_end(w->machines[c->machine].consensus, &c->op);
    c->operation = NULL;
    pause_until_beat(w, c);
}

/* Returns the result once the client may have it, else NULL. */
static const struct consensus_result *result_of(const struct machine *m,
                                                const struct contender *c) {
    const struct consensus_result *result = consensus_result(c->op);
    if (result == NULL || result->outcome != CONSENSUS_WRITTEN || result->is_durable) {
        return result;
    }
    bool is_durable =
        store_covers(m->store, &result->stamp) && replica_has_quorum(m->replica, &result->stamp);
    return is_durable ? result : NULL;
}

void conditional_poll(struct world *w, struct machine *m) {
    for (size_t i = 0; i < CONTENDER_COUNT; i++) {
        struct contender *c = &w->conditional.contenders[i];
        const struct consensus_result *result =
            c->op != NULL && c->machine == m->idx ? result_of(m, c) : NULL;
        if (result != NULL) {
            respond(w, c, result);
        }
    }
}

static const struct consensus_result unknown = { .outcome = CONSENSUS_UNKNOWN };

void conditional_crash(struct world *w, struct machine *m) {
    for (size_t i = 0; i < CONTENDER_COUNT; i++) {
        struct contender *c = &w->conditional.contenders[i];
        if (c->op != NULL && c->machine == m->idx) {
            respond(w, c, &unknown);
        }
    }
}

void conditional_step(struct world *w, struct contender *c) {
    if (w->now_ms != c->due_ms) {
        return;
    }
    if (c->op != NULL) {
        struct machine *m = &w->machines[c->machine];
        consensus_give_up(m->consensus, c->op);
        const struct consensus_result *result = result_of(m, c);
        respond(w, c, result == NULL ? &unknown : result);
        vote_pump(w, m);
        return;
    }
    if (w->is_healed || w->write_count >= WRITE_COUNT_MAX ||
        w->conditional.operation_count == OPERATION_COUNT_MAX) {
        return;
    }
    c->machine = (uint8_t)rng_below(&w->rng, (uint32_t)w->machine_count);
    struct machine *m = &w->machines[c->machine];
    if (m->is_up && m->is_serving && !m->is_held && !m->is_old && !m->is_previous) {
        request(w, m, c);
    } else {
        pause_until_beat(w, c);
    }
}
