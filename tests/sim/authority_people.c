/* SPDX-License-Identifier: Apache-2.0 */
/* The operators and custodians of the authority scenario: their moves during a history, and their procedures once
 * the attacker has stopped. */
#include "authority.h"

#define HEAL_ROUND_COUNT_MAX 80u

/* ---- Builds ---- */

/* Returns the last entry that custodians may void or review. They stop before a rotation that may still finish. */
static uint32_t last_wrong_entry(struct authority_world *w) {
    for (uint32_t i = w->cluster->latest->entry.number; i < w->chain.count; i++) {
        const struct authority_secret *s = authority_find(w, w->chain.at[i].hash);
        if (s != NULL && s->parent == w->cluster->latest && !authority_is_lost(w, s)) {
            return i;
        }
    }
    return (uint32_t)w->chain.count;
}

uint8_t authority_build_latest(struct authority_world *w) {
    uint8_t code = AUTHORITY_CODE_GENUINE;
    if (w->cluster == NULL) {
        return code;
    }
    const struct authority_build build = { w->cluster->latest, w->is_strict,
                                           w->is_strict ? last_wrong_entry(w) : 0 };
    do {
        ASSERT(code < UINT8_MAX);
        code++;
    } while (w->builds[code].pin != NULL &&
             (w->builds[code].pin != build.pin || w->builds[code].reviewed != build.reviewed));
    w->builds[code] = build;
    return code;
}

/* ---- Moves ---- */

void authority_join(struct authority_node *n) {
    struct authority_world *w = n->world;
    const bool pins_latest = w->cluster != NULL && rng_once_in(&w->rng, 3);
    const struct authority_node *joiner =
        authority_start(w, pins_latest ? authority_build_latest(w) : n->code);
    if (joiner != NULL) {
        authority_note(joiner, TALLY_AUTHORITY_JOINED, 0);
    }
}

static void prepare(struct authority_node *n, struct rotation *r) {
    struct authority_world *w = n->world;
    struct status why;
    if (r->chain.count != w->chain.count || r->chain.count == GENERATION_MAX ||
        rotation_check_entries(r, &why).err != E_OK) {
        return;
    }
    struct authority_secret *s = authority_draw_secret(w);
    if (s == NULL ||
        rotation_prepare(r, (uint32_t)w->chain.count + 1, s->bytes, &why).err != E_OK) {
        return;
    }
    const struct rotation_held *held = rotation_report_holds(&r->own, s->entry.hash);
    ASSERT(held != NULL);
    s->entry = held->entry;
    s->root = n->root;
    s->parent = n->root->latest;
    authority_note(n, TALLY_AUTHORITY_PREPARED, s->id);
    authority_sync(n);
}

/* Takes the next step of a rotation. The operators know which generation is the cluster's newest. */
void authority_rotate_master(struct authority_node *n) {
    struct authority_world *w = n->world;
    if (!authority_is_ready(n) || n->root != w->cluster || authority_newest(n) != n->root->latest) {
        return;
    }
    struct rotation *r = n->rotations[n->root->id];
    const struct rotation_held *pending = rotation_pending(r);
    struct authority_secret *s = pending == NULL ? NULL : authority_find(w, pending->entry.hash);
    if (s == NULL) {
        prepare(n, r);
    } else if (!pending->is_ready) {
        authority_sync(n);
    } else if (!s->is_foreign && s->entry.number == w->chain.count + 1) {
        w->chain.at[w->chain.count++] = s->entry;
        authority_retire_parent(w, s);
        authority_note(n, TALLY_AUTHORITY_APPENDED, s->id);
    }
}

void authority_skip_foreign(struct authority_node *n) {
    struct rotation *r = n->root == NULL ? NULL : n->rotations[n->root->id];
    for (uint32_t number = 1; r != NULL && !n->build.is_strict && number <= r->chain.count;
         number++) {
        const struct authority_secret *s = authority_find(n->world, r->chain.at[number - 1].hash);
        struct status why;
        if (rotation_is_missing(r, number) &&
            (s == NULL || s->is_foreign || authority_is_lost(n->world, s))) {
            ASSERT(rotation_skip(r, number, r->chain.at[number - 1].hash, &why).err == E_OK);
            authority_note(n, TALLY_AUTHORITY_SKIPPED, number);
        }
    }
}

/* A new build, or code that later turns out to serve the attacker. */
static uint8_t draw_code(struct authority_node *n) {
    const struct authority_node *other = authority_pick(n->world, true);
    return other->code != n->code ? other->code : (uint8_t)AUTHORITY_CODE_OTHER;
}

static void decide(struct authority_node *n, bool approves) {
    const uint8_t code = draw_code(n);
    const uint32_t first = rng_below(&n->world->rng, AUTHORITY_CUSTODIAN_COUNT);
    const uint32_t count = rng_once_in(&n->world->rng, 4) ? 1 : AUTHORITY_THRESHOLD;
    for (uint32_t i = 0; i < count; i++) {
        (void)authority_decide(n, (first + i) % AUTHORITY_CUSTODIAN_COUNT, code, approves);
    }
}

void authority_approve(struct authority_node *n) {
    decide(n, true);
}

void authority_withdraw(struct authority_node *n) {
    decide(n, false);
}

void authority_accept_file(struct authority_node *n) {
    struct authority_file *file =
        &n->world->files[rng_below(&n->world->rng, AUTHORITY_FILE_COUNT_MAX)];
    if (file->secret != NULL) {
        file->is_accepted = true;
        authority_note(n, TALLY_AUTHORITY_FILE_ACCEPTED, file->secret->id);
    }
}

void authority_restore_file(struct authority_node *n) {
    (void)authority_restore(n,
                            &n->world->files[rng_below(&n->world->rng, AUTHORITY_FILE_COUNT_MAX)]);
}

void authority_abandon(struct authority_node *n) {
    struct rotation *r = n->root == NULL ? NULL : n->rotations[n->root->id];
    const struct rotation_held *pending = r == NULL ? NULL : rotation_pending(r);
    struct status why;
    if (pending != NULL && rotation_abandon(r, pending->entry.hash, &why).err == E_OK) {
        authority_note(n, TALLY_AUTHORITY_ABANDONED, pending->entry.number);
    }
}

/* A threshold of custodians names the last real generation, from their own records. */
void authority_declare_final(struct authority_node *n) {
    const struct authority_secret *root = n->world->cluster;
    struct status why;
    if (root != NULL && n->root == root &&
        rotation_declare_final(n->rotations[root->id], root->latest->entry.hash,
                               n->build.is_strict ? last_wrong_entry(n->world) : 0, &why)
                .err == E_OK) {
        authority_note(n, TALLY_AUTHORITY_DECLARED_FINAL, root->latest->id);
    }
}

void authority_tidy_registry(struct authority_node *n) {
    for (uint32_t i = 0; i < n->world->node_count; i++) {
        struct authority_node *other = &n->world->nodes[i];
        if (other->is_listed && !other->is_up) {
            other->is_listed = false;
            authority_note(other, TALLY_AUTHORITY_TIDIED, 0);
        }
    }
}

/* ---- After the attack ---- */

/* Returns true if a wrong entry that only a later build has reviewed keeps the node from the latest generation. */
static bool is_outdated(const struct authority_node *n) {
    const struct authority_secret *root = n->world->cluster;
    const struct authority_secret *pin = n->build.pin != NULL ? n->build.pin : root;
    struct rotation_line line;
    rotation_line_trace(&n->world->chain, root->entry.hash, pin->entry.hash,
                        &(struct rotation_review){ .last_entry = n->build.reviewed }, &line);
    return line.roles[root->latest->entry.number] != ROTATION_ON_LINE;
}

/* Returns true if `doctor` shows that the node has another secret or branch than the cluster, or cannot get it. */
static bool is_stray(const struct authority_node *n) {
    const struct authority_world *w = n->world;
    if (w->cluster == NULL) {
        return n->root != NULL && n->root->is_foreign;
    }
    if (n->is_up && n->build.is_strict && is_outdated(n)) {
        return true;
    }
    /* A node can be deceived before it has adopted the secret. It then refuses the custodians' shares. */
    const struct rotation *r = n->is_up ? n->rotations[w->cluster->id] : NULL;
    return (n->root != NULL && n->root != w->cluster) ||
           (r != NULL && authority_find(n->world, rotation_report_newest(&r->own))->is_foreign);
}

static bool has_stray(const struct authority_world *w) {
    bool has = false;
    for (uint32_t i = 0; i < w->node_count; i++) {
        has = has || is_stray(&w->nodes[i]);
    }
    return has;
}

static uint32_t rank_of(const struct authority_node *n) {
    const bool has_latest = n->root != NULL && authority_newest(n) == n->root->latest;
    return 1U + (n->root != NULL ? 1U : 0U) + (has_latest ? 4U : 0U) +
           (n->was_serving && !authority_is_held(n) ? 2U : 0U);
}

/* Keeps the best node and the others of its build, and stops all other instances. Returns that node. */
static struct authority_node *stop_strays(struct authority_world *w) {
    struct authority_node *best = NULL;
    for (uint32_t i = 0; i < w->node_count; i++) {
        struct authority_node *n = &w->nodes[i];
        if (!n->is_up || !authority_is_genuine(n) || is_stray(n)) {
            authority_crash(n);
        } else if (best == NULL || rank_of(n) > rank_of(best)) {
            best = n;
        }
    }
    for (uint32_t i = 0; i < w->node_count; i++) {
        struct authority_node *n = &w->nodes[i];
        if (best != NULL && n->code != best->code) {
            authority_crash(n);
        }
        n->is_listed = n->is_up;
        n->side = false;
        n->is_alone = false;
        authority_unblock(n);
    }
    return best != NULL ? best : authority_start(w, authority_build_latest(w));
}

static void restore_or_resume(struct authority_node *n) {
    struct authority_world *w = n->world;
    for (uint32_t i = 0; i < w->node_count; i++) {
        if (w->nodes[i].is_up && authority_serves_data(&w->nodes[i])) {
            return;
        }
    }
    for (uint32_t i = 0; i < AUTHORITY_FILE_COUNT_MAX && authority_is_held(n); i++) {
        if (!authority_restore(n, &w->files[i])) {
            w->files[i].is_accepted = true;
            (void)authority_restore(n, &w->files[i]);
        }
    }
    authority_resume(n);
}

/* Returns true once the node changes keys under a generation with authority. */
static bool repair(struct authority_node *n) {
    struct adoption_standing standing;
    for (uint32_t i = 0; i < n->world->node_count; i++) {
        if (n->world->nodes[i].is_up) {
            authority_skip_foreign(&n->world->nodes[i]);
        }
    }
    authority_clean_folders(n->world);
    authority_give_folders(n);
    restore_or_resume(n);
    authority_standing(n, n->root, &standing);
    if (!standing.has_authority) {
        authority_rotate_master(n);
    }
    return standing.has_authority && authority_rotate_key(n);
}

/* Stops the strays, and brings the hash back. Returns the node through which the operator continues. */
static struct authority_node *clean_up(struct authority_world *w) {
    struct authority_node *n = stop_strays(w);
    ASSERT(n != NULL);
    if (w->cluster == NULL) {
        w->hash = w->requires_approval ? NULL : n->root;
    } else if (w->hash != w->cluster) {
        /* After a reset, a node with approval sets the hash of the only secret that it has. */
        w->hash = n->root == NULL || !w->requires_approval ? w->cluster : NULL;
    }
    return n;
}

/* Nodes that keep different first secrets may wait for each other forever. None has served, so any one will do. */
static void stop_rival_founders(struct authority_world *w) {
    const struct authority_secret *kept = NULL;
    for (uint32_t i = 0; i < w->node_count; i++) {
        struct authority_node *n = &w->nodes[i];
        kept = kept != NULL ? kept : n->root;
        if (n->root != NULL && n->root != kept) {
            authority_crash(n);
        }
    }
}

/* An upgrade needs a generation with authority, and no pending rotation. */
static void clear_generations(struct authority_world *w, bool is_upgrading) {
    for (uint32_t i = 0; i < w->node_count; i++) {
        authority_declare_final(&w->nodes[i]);
        if (is_upgrading) {
            authority_abandon(&w->nodes[i]);
        }
    }
}

/* Whatever entries the attacker has left, the upgraded cluster can rotate again. */
static void finish_upgrade(struct authority_node *n) {
    struct authority_world *w = n->world;
    const struct authority_secret *old = authority_newest(n);
    for (uint32_t i = 0; i < w->node_count; i++) {
        if (&w->nodes[i] != n) {
            authority_crash(&w->nodes[i]);
        }
    }
    authority_tidy_registry(n);
    for (uint32_t round = 0; authority_newest(n) == old; round++) {
        if (round == HEAL_ROUND_COUNT_MAX) {
            authority_fail(n, "cannot rotate, although its build has reviewed every entry");
        }
        authority_clean_folders(w);
        authority_rotate_master(n);
        authority_round(w);
    }
}

void authority_heal(struct authority_world *w) {
    w->is_healing = true;
    w->loss_percent = 0;
    struct authority_node *n = clean_up(w);
    struct authority_node *pinned = NULL;
    authority_note(n, TALLY_AUTHORITY_HEALING, 0);
    for (uint32_t round = 0; round < HEAL_ROUND_COUNT_MAX; round++) {
        authority_round(w);
        n = has_stray(w) ? clean_up(w)
                         : n; /* The attacker's last moves may take effect only now. */
        if (round == HEAL_ROUND_COUNT_MAX / 2 && w->cluster == NULL) {
            stop_rival_founders(w);
            n = clean_up(w);
        }
        clear_generations(w, pinned != NULL);
        if (pinned == NULL && (!repair(n) || w->cluster == NULL)) {
            continue;
        }
        pinned = pinned != NULL ? pinned : authority_start(w, authority_build_latest(w));
        ASSERT(pinned != NULL);
        for (uint32_t i = 0; i < AUTHORITY_THRESHOLD && !pinned->was_serving && round % 4 == 0;
             i++) {
            (void)authority_decide(n, i, pinned->code, true);
        }
        if (authority_rotate_key(pinned)) {
            if (w->is_strict && w->chain.count < GENERATION_MAX) {
                finish_upgrade(pinned);
            }
            authority_note(pinned, TALLY_AUTHORITY_HEALED, 0);
            return;
        }
    }
    authority_fail(pinned != NULL ? pinned : n,
                   "does not serve, although the attacker has stopped");
}
