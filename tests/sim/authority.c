/* SPDX-License-Identifier: Apache-2.0 */
/* One history of the authority scenario. Each seed draws its own weights for the moves, and leaves some out
 * (swarm testing): a sequence that needs three rare moves is likely in the seeds that favor just those. */
#include "authority.h"

#include <inttypes.h>
#include <stdlib.h>

#include "crypto/keccak.h"

#define STEP_COUNT 160u
#define EPOCH_MS UINT64_C(1800000000000)
#define RUNNING_COUNT_MAX 5u
/* The operators need this many instances and secrets at the end. */
#define RESERVE_COUNT 8u

/* ---- The world ---- */

void authority_note(const struct authority_node *n, enum tally what, uint32_t detail) {
    struct authority_world *w = n->world;
    w->tallies.times[what]++;
    if (w->trace != NULL) {
        const struct authority_secret *newest = authority_newest(n);
        (void)fprintf(w->trace, "%7" PRIu64 " n%u (code %u, secret %u): %s: %u\n", w->now_ms,
                      n->idx, n->code, newest == NULL ? 0U : newest->id, tally_text(what), detail);
    }
}

struct replica_now authority_now(struct authority_world *w) {
    return (struct replica_now){ .mono_ms = w->now_ms,
                                 .unix_ms = EPOCH_MS + w->now_ms,
                                 .random = (uint32_t)rng_u64(&w->rng) };
}

struct authority_secret *authority_draw_secret(struct authority_world *w) {
    if (w->secret_count + 1 + (w->is_healing ? 0 : RESERVE_COUNT) >= AUTHORITY_SECRET_COUNT_MAX) {
        return NULL;
    }
    struct authority_secret *s = &w->secrets[++w->secret_count];
    *s = (struct authority_secret){ .id = (uint8_t)w->secret_count, .root = s, .latest = s };
    rng_fill(&w->rng, s->bytes, sizeof(s->bytes));
    keccak256((struct span){ s->bytes, sizeof(s->bytes) }, s->entry.hash);
    return s;
}

struct authority_secret *authority_find(struct authority_world *w, const uint8_t *hash) {
    for (uint32_t id = 1; id <= w->secret_count; id++) {
        const uint8_t *own = w->secrets[id].entry.hash;
        if (own[0] == hash[0] && generation_hash_equal(own, hash)) {
            return &w->secrets[id];
        }
    }
    return NULL;
}

void authority_retire_parent(struct authority_world *w, struct authority_secret *s) {
    s->root->latest = s;
    s->parent->leaks_at_ms = w->now_ms + AUTHORITY_FRESH_MS;
}

bool authority_is_lost(const struct authority_world *w, const struct authority_secret *s) {
    for (uint32_t i = 0; i < w->node_count; i++) {
        if (authority_is_genuine(&w->nodes[i]) && authority_holds(&w->nodes[i], s)) {
            return false;
        }
    }
    return s->parent != NULL && (uint32_t)__builtin_popcount(s->fetched) < AUTHORITY_THRESHOLD;
}

static uint32_t count_running(const struct authority_world *w, bool is_genuine) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->node_count; i++) {
        count += w->nodes[i].is_up && authority_is_genuine(&w->nodes[i]) == is_genuine ? 1 : 0;
    }
    return count;
}

struct authority_node *authority_start(struct authority_world *w, uint8_t code) {
    const bool is_full = w->node_count + RESERVE_COUNT >= AUTHORITY_INSTANCE_COUNT_MAX ||
                         count_running(w, code >= AUTHORITY_CODE_GENUINE) >= RUNNING_COUNT_MAX;
    if (w->is_healing ? w->node_count == AUTHORITY_INSTANCE_COUNT_MAX : is_full) {
        return NULL;
    }
    struct authority_node *n = &w->nodes[w->node_count];
    n->world = w;
    n->idx = w->node_count++;
    n->wallet.bytes[0] = (uint8_t)rng_below(&w->rng, 256); /* The lowest wallet founds. */
    n->wallet.bytes[1] = (uint8_t)(n->idx + 1);
    (void)snprintf(n->url, sizeof(n->url), "n%u", n->idx);
    n->code = code;
    n->build = w->builds[code];
    n->contracts = (struct adoption_cluster){ 1, 1, { { 1 } }, { { 2 } }, { { 3 } } };
    n->is_up = true;
    n->is_listed = true;
    if (authority_is_genuine(n)) {
        authority_boot(n);
    }
    return n;
}

struct authority_node *authority_pick(struct authority_world *w, bool is_genuine) {
    const uint32_t count = count_running(w, is_genuine);
    uint32_t left = count == 0 ? 0 : rng_below(&w->rng, count);
    for (uint32_t i = 0; i < w->node_count; i++) {
        struct authority_node *n = &w->nodes[i];
        if (n->is_up && authority_is_genuine(n) == is_genuine && left-- == 0) {
            return n;
        }
    }
    return NULL;
}

void authority_round(struct authority_world *w) {
    const uint32_t first = rng_below(&w->rng, w->node_count);
    w->now_ms += AUTHORITY_ROUND_MS;
    for (uint32_t i = 0; i < w->node_count; i++) {
        struct authority_node *n = &w->nodes[(first + i) % w->node_count];
        if (n->is_up && authority_is_genuine(n)) {
            authority_tick(n);
            authority_pull(n, w->loss_percent);
        }
    }
    authority_check(w);
}

/* ---- The moves ---- */

static void pass_time(struct authority_node *n) {
    struct authority_world *w = n->world;
    for (uint32_t left = rng_once_in(&w->rng, 6) ? 5 : 1; left > 0; left--) {
        authority_round(w);
    }
}

static void crash(struct authority_node *n) {
    authority_note(n, TALLY_AUTHORITY_CRASH, 0);
    authority_crash(n);
}

static void rotate_key(struct authority_node *n) {
    (void)authority_rotate_key(n);
}

static const struct move {
    void (*run)(struct authority_node *n);
    uint32_t weight;
    /* Without approval the attacker could simply take the secret, so those seeds concern only the named key. */
    uint32_t weight_without_approval;
    bool is_hostile;
} moves[] = {
    { authority_join, 3, 1, false },
    { crash, 1, 0, false },
    { authority_rotate_master, 12, 6, false },
    { authority_skip_foreign, 3, 0, false },
    { authority_approve, 6, 0, false },
    { authority_withdraw, 4, 0, false },
    { authority_accept_file, 1, 0, false },
    { rotate_key, 6, 10, false },
    { authority_disable_key, 3, 8, false },
    { authority_use_key, 3, 6, false },
    { authority_backup, 2, 1, false },
    { authority_restore_file, 3, 1, false },
    { authority_resume, 2, 1, false },
    { authority_abandon, 1, 1, false },
    { authority_declare_final, 2, 0, false },
    { authority_sync, 4, 1, false },
    { authority_give_folders, 6, 1, false },
    { authority_give_files, 3, 0, false },
    { authority_tidy_registry, 2, 1, false },
    { authority_partition, 4, 4, true },
    { authority_reconnect, 2, 1, true },
    { authority_blind, 2, 1, true },
    { authority_stop, 1, 1, true },
    { authority_unlist, 3, 3, true },
    { authority_relist, 2, 1, true },
    { authority_start_genuine, 3, 1, true },
    { authority_impersonate, 3, 6, true },
    { authority_change_hash, 1, 3, true },
    { authority_return_hash, 3, 3, true },
    { authority_skip_any, 2, 1, true },
    { authority_request, 6, 0, true },
    { authority_push, 3, 0, true },
    { authority_append_own, 3, 0, true },
    { authority_fill_contract, 1, 0, true },
    { authority_deliver, 2, 1, true },
    { authority_forge_file, 2, 0, true },
    { authority_submit_anonymously, 3, 0, true },
    { authority_forge_ciphertext, 2, 0, true },
    /* The basic moves end here. */
    { authority_block_read, 2, 1, true },
    { authority_lie, 6, 0, true },
    { authority_abandon_any, 2, 1, true },
    { authority_append_late, 2, 1, true },
    { authority_start_elsewhere, 1, 0, true },
};
#define MOVE_COUNT (sizeof(moves) / sizeof(moves[0]))
#define BASIC_MOVE_COUNT (MOVE_COUNT - 5)

static void draw_weights(struct authority_world *w, uint32_t weights[static MOVE_COUNT]) {
    static const uint32_t factors[] = { 0, 1, 1, 1, 4 };
    for (size_t i = 0; i < (w->has_all_moves ? MOVE_COUNT : BASIC_MOVE_COUNT); i++) {
        const uint32_t weight =
            w->requires_approval ? moves[i].weight : moves[i].weight_without_approval;
        weights[i] = weight * factors[rng_below(&w->rng, 5)];
    }
}

static void step(struct authority_world *w, const uint32_t *weights, bool is_attacked) {
    struct authority_node *n = authority_pick(w, true);
    if (n == NULL) {
        (void)authority_start(w, AUTHORITY_CODE_GENUINE);
        return;
    }
    uint32_t sum = 0;
    void (*run)(struct authority_node *) = pass_time;
    const bool is_move = !rng_once_in(&w->rng, 4);
    for (size_t i = 0; i < MOVE_COUNT && is_move; i++) {
        sum += is_attacked || !moves[i].is_hostile ? weights[i] : 0;
    }
    uint32_t dice = sum == 0 ? 0 : rng_below(&w->rng, sum);
    for (size_t i = 0; sum > 0 && run == pass_time; i++) {
        const uint32_t weight = is_attacked || !moves[i].is_hostile ? weights[i] : 0;
        run = dice < weight ? moves[i].run : run;
        dice -= dice < weight ? 0 : weight;
    }
    run(n);
    authority_check(w);
}

/* Unattended custodians keep running their two commands, against any node. */
static void run_timer(struct authority_world *w) {
    struct authority_node *n = authority_pick(w, true);
    if (n != NULL) {
        (rng_once_in(&w->rng, 2) ? authority_sync : authority_give_folders)(n);
        authority_check(w);
    }
}

static void run_history(uint64_t seed, bool is_strict, FILE *trace, struct tallies *sum) {
    struct authority_world *w = calloc(1, sizeof(*w));
    uint32_t weights[MOVE_COUNT] = { 0 };
    ASSERT(w != NULL);
    w->seed = seed;
    w->trace = trace;
    w->rng.state = rng_mix(seed + 2);
    w->now_ms = 100 * AUTHORITY_ROUND_MS;
    w->is_strict = is_strict;
    w->builds[AUTHORITY_CODE_GENUINE].is_strict = is_strict && !rng_once_in(&w->rng, 5);
    w->requires_approval = is_strict || !rng_once_in(&w->rng, 5);
    w->has_all_moves = is_strict || seed % 2 == 1;
    w->loss_percent = rng_once_in(&w->rng, 3) ? 30 : 0;
    w->tools = (enum authority_tools)rng_below(&w->rng, AUTHORITY_TOOLS_0_3 + 1);
    draw_weights(w, weights);
    for (uint32_t left = w->requires_approval ? 1 + rng_below(&w->rng, 4) : 3; left > 0; left--) {
        (void)authority_start(w, AUTHORITY_CODE_GENUINE);
    }
    if (!w->requires_approval) {
        authority_note(w->nodes, TALLY_AUTHORITY_WITHOUT_APPROVAL, 0);
    }
    bool has_timers = false;
    uint32_t attack_step = rng_once_in(&w->rng, 5) ? 0 : rng_below(&w->rng, STEP_COUNT / 2);
    if (w->requires_approval && rng_once_in(&w->rng, 2)) {
        authority_start_deep(w);
        attack_step = 0;
        has_timers = rng_once_in(&w->rng, 2);
    }
    for (; w->tallies.event_count < STEP_COUNT; w->tallies.event_count++) {
        step(w, weights, w->tallies.event_count >= attack_step);
        if (has_timers) {
            run_timer(w);
        }
    }
    authority_heal(w);
    for (uint32_t i = 0; i < w->node_count; i++) {
        authority_crash(&w->nodes[i]);
    }
    tally_add_seed(sum, &w->tallies, rng_mix(w->rng.state));
    free(w);
}

void authority_run(uint64_t seed, FILE *trace, struct tallies *sum) {
    run_history(seed, false, trace, sum);
}

void authority_run_strict(uint64_t seed, FILE *trace, struct tallies *sum) {
    run_history(seed, true, trace, sum);
}
