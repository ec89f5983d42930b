/* SPDX-License-Identifier: Apache-2.0 */
/* The attacker of the authority scenario, who controls the hosts, the registry and KMSRegistry's owner, and knows
 * every retired generation. Each function is one move; only the seed puts them in order. */
#include "authority.h"
#include "replica/voters.h"

#define IMPOSTOR_COUNT_MAX 2u

/* Returns a random secret that the attacker knows, or NULL. If root is not NULL, it is a generation of that. */
static struct authority_secret *draw_known(struct authority_world *w,
                                           const struct authority_secret *root) {
    struct authority_secret *found = NULL;
    uint32_t count = 0;
    for (uint32_t id = 1; id <= w->secret_count; id++) {
        struct authority_secret *s = &w->secrets[id];
        const bool is_known = w->requires_approval ? authority_is_leaked(w, s) : s->is_foreign;
        if (is_known && (root == NULL || s->root == root) && rng_once_in(&w->rng, ++count)) {
            found = s;
        }
    }
    return found;
}

static struct authority_secret *draw_foreign_root(struct authority_world *w) {
    for (uint32_t id = 1; id <= w->secret_count; id++) {
        if (w->secrets[id].is_foreign && w->secrets[id].parent == NULL) {
            return &w->secrets[id];
        }
    }
    struct authority_secret *s = authority_draw_secret(w);
    if (s != NULL) {
        s->is_foreign = true;
    }
    return s;
}

/* Returns any secret, or NULL. Its hash is public, because nodes report what they hold. */
static struct authority_secret *draw_any(struct authority_world *w) {
    return w->secret_count == 0 ? NULL : &w->secrets[1 + rng_below(&w->rng, w->secret_count)];
}

/* ---- The hosts ---- */

void authority_partition(struct authority_node *n) {
    n->side = !n->side;
    n->is_alone = false;
    authority_note(n, TALLY_AUTHORITY_PARTITION, n->side);
}

void authority_unblock(struct authority_node *n) {
    n->is_blind = false;
    n->blocked_read = AUTHORITY_READ_NONE;
    n->has_lying_server = false;
}

void authority_reconnect(struct authority_node *n) {
    for (uint32_t i = 0; i < n->world->node_count; i++) {
        struct authority_node *other = &n->world->nodes[i];
        other->side = false;
        authority_unblock(other);
    }
    authority_note(n, TALLY_AUTHORITY_RECONNECTED, 0);
}

void authority_blind(struct authority_node *n) {
    const uint32_t kind = rng_below(&n->world->rng, 3);
    n->is_blind = kind == 1;
    n->blocked_read = kind == 2 ? AUTHORITY_READ_GENERATIONS : AUTHORITY_READ_NONE;
    authority_note(n, TALLY_AUTHORITY_BLINDED, kind);
}

void authority_block_read(struct authority_node *n) {
    n->blocked_read = (enum authority_read)rng_below(&n->world->rng, AUTHORITY_READ_MEMBERS + 1);
    authority_note(n, TALLY_AUTHORITY_READ_BLOCKED, n->blocked_read);
}

/* The lying chain server now leaves out the last entries, or replaces one. The node may begin to use it. */
void authority_lie(struct authority_node *n) {
    struct authority_world *w = n->world;
    const uint32_t idx = w->chain.count == 0 ? 0 : rng_below(&w->rng, (uint32_t)w->chain.count);
    w->lie = rng_once_in(&w->rng, 3) ? (struct authority_lie){ idx, 0 }
                                     : (struct authority_lie){ GENERATION_MAX, idx + 1 };
    n->has_lying_server = n->has_lying_server || rng_once_in(&w->rng, 4);
    authority_note(n, TALLY_AUTHORITY_LIED, w->lie.replaced);
}

/* Stops all nodes on this node's side of the partition, or on the other. */
void authority_stop(struct authority_node *n) {
    const bool side = rng_once_in(&n->world->rng, 4) ? n->side : !n->side;
    for (uint32_t i = 0; i < n->world->node_count; i++) {
        struct authority_node *other = &n->world->nodes[i];
        if (other->is_up && authority_is_genuine(other) && other->side == side) {
            authority_note(other, TALLY_AUTHORITY_STOPPED, 0);
            authority_crash(other);
        }
    }
}

void authority_start_genuine(struct authority_node *n) {
    struct authority_world *w = n->world;
    struct authority_node *started =
        authority_start(w, rng_once_in(&w->rng, 2) ? n->code : (uint8_t)AUTHORITY_CODE_GENUINE);
    if (started != NULL) {
        started->side = rng_once_in(&w->rng, 2);
        authority_note(started, TALLY_AUTHORITY_STARTED, started->side);
    }
}

/* ---- The registry ---- */

/* Unlists this node, or every instance that it cannot replicate with. */
void authority_unlist(struct authority_node *n) {
    const bool is_own = rng_once_in(&n->world->rng, 4);
    for (uint32_t i = 0; i < n->world->node_count; i++) {
        struct authority_node *other = &n->world->nodes[i];
        const bool is_apart =
            !other->is_up || other->side != n->side || !authority_is_genuine(other);
        if (other->is_listed && (is_own ? other == n : is_apart)) {
            other->is_listed = false;
            authority_note(other, TALLY_AUTHORITY_UNLISTED, 0);
        }
    }
}

void authority_relist(struct authority_node *n) {
    for (uint32_t i = 0; i < n->world->node_count; i++) {
        struct authority_node *other = &n->world->nodes[i];
        if (other->is_up && !other->is_listed) {
            other->is_listed = true;
            authority_note(other, TALLY_AUTHORITY_RELISTED, 0);
        }
    }
}

/* ---- The attacker's instances ---- */

/* Starts an instance, or changes the secret that one claims. */
void authority_impersonate(struct authority_node *n) {
    struct authority_world *w = n->world;
    struct authority_secret *s = draw_known(w, w->hash);
    uint32_t count = 0;
    s = s != NULL ? s : draw_foreign_root(w);
    for (uint32_t i = 0; i < w->node_count; i++) {
        count += authority_is_genuine(&w->nodes[i]) ? 0 : 1;
    }
    if (s == NULL) {
        return;
    }
    const uint8_t code = rng_once_in(&w->rng, 4) ? AUTHORITY_CODE_NONE : AUTHORITY_CODE_OTHER;
    struct authority_node *impostor =
        count < IMPOSTOR_COUNT_MAX ? authority_start(w, code) : authority_pick(w, false);
    if (impostor != NULL) {
        impostor->claimed = s;
        impostor->is_listed = true;
        authority_note(impostor, TALLY_AUTHORITY_CLAIMED, s->id);
    }
}

/* Runs a build that custodians may approve, because it differs only in an id or an address. */
void authority_start_elsewhere(struct authority_node *n) {
    struct authority_world *w = n->world;
    struct authority_node *other =
        w->cluster == NULL ? NULL : authority_start(w, AUTHORITY_CODE_OTHER);
    if (other == NULL) {
        return;
    }
    const struct adoption_cluster own = other->contracts;
    /* The last two are older builds, which name only KMSGenerations or nothing. */
    struct adoption_cluster builds[] = { own,  own, own, own, own, { .kms_generations = { { 4 } } },
                                         { 0 } };
    builds[0].chain_id++;
    builds[1].kms_app_id++;
    builds[2].app_registry.bytes[1]++;
    builds[3].kms_registry.bytes[1]++;
    builds[4].kms_generations.bytes[1]++;
    const uint32_t kind = rng_below(&w->rng, sizeof(builds) / sizeof(builds[0]));
    other->contracts = builds[kind];
    other->has_other_contracts = true;
    other->claimed = w->cluster;
    authority_note(other, TALLY_AUTHORITY_OTHER_CONTRACTS, kind);
}

static void forge_state(const struct authority_node *victim, struct replica_state *out) {
    struct rng *rng = &victim->world->rng;
    const struct voter voter = voter_of(&victim->wallet, store_writer(victim->store));
    *out = (struct replica_state){ .incarnation = { 1 }, .in_service = true, .tells_hold = true };
    out->voter_set = voter_set_first(&voter, rng_once_in(rng, 2) ? 1000 : 1U << 20);
    out->voter_set.is_told = true;
    if (rng_once_in(rng, 2)) {
        rng_fill(rng, out->hold, sizeof(out->hold));
    }
}

void authority_forge_gift(const struct authority_node *attacker,
                          const struct authority_node *victim, struct approval_gift *gift) {
    const struct authority_world *w = attacker->world;
    forge_state(victim, &gift->state);
    gift->count = 1;
    for (uint32_t i = 0; i < w->node_count; i++) {
        if (!authority_is_genuine(&w->nodes[i])) {
            gift->wallets[gift->count++] = w->nodes[i].wallet;
        }
    }
}

void authority_forge_report(const struct authority_node *attacker, struct rotation_report *out) {
    struct rng *rng = &attacker->world->rng;
    const bool is_ready = !rng_once_in(rng, 3);
    memcpy(out->root, attacker->claimed->root->entry.hash, sizeof(out->root));
    /* Approved code behaves until it has lost its approval and its generation. */
    memset(out->is_skipped, attacker->entitled == 0 && rng_once_in(rng, 2),
           sizeof(out->is_skipped));
    out->is_complete = attacker->entitled == 0;
    out->held_count = 0;
    for (const struct authority_secret *s = attacker->claimed; s->parent != NULL; s = s->parent) {
        memmove(&out->held[1], &out->held[0], out->held_count++ * sizeof(out->held[0]));
        out->held[0] =
            (struct rotation_held){ .entry = s->entry, .is_used = is_ready, .is_ready = is_ready };
        if (attacker->world->has_all_moves && !is_ready) {
            out->held[0].is_ready = rng_once_in(rng, 2);
            out->held[0].is_abandoned = rng_once_in(rng, 2);
        }
    }
}

/* Asks the node for each secret that it holds. */
void authority_request(struct authority_node *n) {
    struct authority_world *w = n->world;
    struct authority_node *impostor = authority_pick(w, false);
    for (uint32_t id = 1; impostor != NULL && id <= w->secret_count; id++) {
        const struct authority_secret *s = &w->secrets[id];
        if (authority_holds(n, s) && !authority_is_leaked(w, s) &&
            !authority_fetch(impostor, n, s, s->root)) {
            authority_note(n, TALLY_AUTHORITY_REQUEST_REFUSED, id);
        }
    }
}

/* Sends records and a voter set, as a member that the node has pulled from. */
void authority_push(struct authority_node *n) {
    struct authority_world *w = n->world;
    const struct authority_node *impostor = authority_pick(w, false);
    if (impostor == NULL || n->root == NULL || !authority_is_leaked(w, n->root) ||
        !authority_reaches(n, impostor) ||
        ((impostor->entitled >> authority_newest(n)->id & 1U) != 0 &&
         !authority_is_leaked(w, authority_newest(n)))) {
        return;
    }
    if (!authority_admits(n, impostor)) {
        authority_note(n, TALLY_AUTHORITY_PUSH_REFUSED, impostor->idx);
        return;
    }
    const struct authority_key key = { .newest_version = 1 };
    const struct replica_now now = authority_now(w);
    struct replica_state state;
    forge_state(n, &state);
    memcpy(state.secret_hash, n->root->entry.hash, sizeof(state.secret_hash));
    (void)replica_hear_voters(n->replica, &impostor->wallet, &state, &now);
    (void)authority_put(n, SPAN_LIT("key"), (struct span){ (const uint8_t *)&key, sizeof(key) });
    if (authority_is_leaked(w, authority_newest(n))) {
        authority_forge_approval(n, impostor, authority_newest(n));
    }
    n->taint = "has accepted the attacker's records and voters";
    authority_note(n, TALLY_AUTHORITY_PUSHED, impostor->idx);
}

/* ---- KMSRegistry's owner ---- */

void authority_change_hash(struct authority_node *n) {
    struct authority_world *w = n->world;
    if (rng_once_in(&w->rng, 3)) {
        w->hash = draw_any(w);
    } else {
        w->hash = rng_once_in(&w->rng, 3) ? NULL : draw_foreign_root(w);
    }
    authority_note(n, TALLY_AUTHORITY_HASH_CHANGED, w->hash == NULL ? 0 : w->hash->id);
}

void authority_return_hash(struct authority_node *n) {
    struct authority_world *w = n->world;
    if (w->cluster != NULL && w->hash != w->cluster) {
        w->hash = w->cluster;
        authority_note(n, TALLY_AUTHORITY_HASH_RETURNED, w->hash->id);
    }
}

/* Appends a child of a known generation, or an entry without a secret that names the newest as its parent. */
void authority_append_own(struct authority_node *n) {
    struct authority_world *w = n->world;
    if (w->cluster == NULL || w->chain.count == GENERATION_MAX) {
        return;
    }
    struct authority_secret *parent =
        w->is_strict && rng_once_in(&w->rng, 2) ? NULL : draw_known(w, w->cluster);
    struct generation_entry entry = { .number = (uint32_t)w->chain.count + 1 };
    struct authority_secret *s = parent == NULL ? NULL : authority_draw_secret(w);
    if (s != NULL) {
        ASSERT(generation_wrap(entry.number, s->bytes, parent->bytes, &entry).err == E_OK);
        s->entry = entry;
        s->root = parent->root;
        s->parent = parent;
        s->is_foreign = true;
    } else if (rng_once_in(&w->rng, 4)) {
        rng_fill(&w->rng, entry.hash, sizeof(entry.hash));
        memcpy(entry.parent_hash, w->cluster->latest->entry.hash, sizeof(entry.parent_hash));
    } else {
        return;
    }
    w->chain.at[w->chain.count++] = entry;
    authority_note(n, TALLY_AUTHORITY_APPENDED_OWN, s == NULL ? 0 : s->id);
}

/* A node that is behind also accepts this for a generation that others use. */
void authority_abandon_any(struct authority_node *n) {
    struct rotation *r = n->root == NULL ? NULL : n->rotations[n->root->id];
    struct status why;
    for (size_t i = 0; r != NULL && i < r->own.held_count; i++) {
        const struct generation_entry *entry = &r->own.held[i].entry;
        if (rng_once_in(&n->world->rng, 2) && rotation_abandon(r, entry->hash, &why).err == E_OK) {
            authority_note(n, TALLY_AUTHORITY_ABANDONED_ANY, entry->number);
        }
    }
}

/* Appends the oldest entry that nodes have prepared for the next number. It may be abandoned, not ready, or lost. */
void authority_append_late(struct authority_node *n) {
    struct authority_world *w = n->world;
    for (uint32_t id = 1; id <= w->secret_count; id++) {
        const struct authority_secret *s = &w->secrets[id];
        if (s->entry.number == w->chain.count + 1 && s->parent == s->root->latest) {
            w->chain.at[w->chain.count++] = s->entry;
            authority_note(n, TALLY_AUTHORITY_APPENDED_LATE, id);
            return;
        }
    }
}

/* Leaves space for at most two entries. The entries have no secrets, and a few name a real parent. */
void authority_fill_contract(struct authority_node *n) {
    struct authority_world *w = n->world;
    const size_t count = GENERATION_MAX - rng_below(&w->rng, 3);
    /* This ends all rotations, so most histories must go without it. */
    if (w->cluster == NULL || w->chain.count >= count || !rng_once_in(&w->rng, 12)) {
        return;
    }
    while (w->chain.count < count) {
        struct generation_entry *entry = &w->chain.at[w->chain.count++];
        const struct authority_secret *parent = rng_once_in(&w->rng, 32) ? draw_any(w) : NULL;
        *entry = (struct generation_entry){ .number = (uint32_t)w->chain.count };
        rng_fill(&w->rng, entry->hash, sizeof(entry->hash));
        if (parent != NULL) {
            memcpy(entry->parent_hash, parent->entry.hash, sizeof(entry->parent_hash));
        }
    }
    authority_note(n, TALLY_AUTHORITY_FILLED, (uint32_t)count);
}

void authority_skip_any(struct authority_node *n) {
    struct rotation *r = n->root == NULL ? NULL : n->rotations[n->root->id];
    struct status why;
    if (r != NULL && r->chain.count > 0) {
        const uint32_t idx = rng_below(&n->world->rng, (uint32_t)r->chain.count);
        const struct rc rc = rotation_skip(r, idx + 1, r->chain.at[idx].hash, &why);
        ASSERT((rc.err != E_OK) == n->build.is_strict);
        authority_note(n, TALLY_AUTHORITY_SKIPPED_ANY, idx + 1);
    }
}

void authority_forge_file(struct authority_node *n) {
    struct authority_world *w = n->world;
    const struct authority_file file = {
        .secret = n->root == NULL ? NULL : draw_known(w, n->root),
        .key = { .newest_version = 1 },
        .stamp = { .hlc = authority_now(w).unix_ms << STORE_HLC_LOGICAL_BITS, .writer = { 1 } },
        .is_forged = true,
    };
    if (file.secret != NULL) {
        authority_note(n, TALLY_AUTHORITY_FILE_FORGED, file.secret->id);
        (void)authority_restore(n, &file);
    }
}

/* ---- Any client ---- */

static void submit(struct authority_node *n, const struct authority_secret *s) {
    const struct authority_submission call = { n, s, AUTHORITY_ANONYMOUS, 0 };
    if (s != NULL && authority_submit(&call)) {
        authority_note(n, TALLY_AUTHORITY_ANONYMOUS_SHARES, s->id);
    }
}

/* Submits shares of a known secret. Every node also gets the public texts of the others, which makes it combine any
 * shares that it has. */
void authority_submit_anonymously(struct authority_node *n) {
    struct authority_world *w = n->world;
    submit(n, draw_known(w, n->root != NULL ? n->root : w->hash));
    for (uint32_t id = 1; id <= w->secret_count; id++) {
        for (uint32_t i = 0; i < w->node_count && !authority_is_leaked(w, &w->secrets[id]); i++) {
            submit(&w->nodes[i], &w->secrets[id]);
        }
    }
}

void authority_forge_ciphertext(struct authority_node *n) {
    const struct authority_secret *s = n->root == NULL ? NULL : draw_known(n->world, n->root);
    if (s != NULL) {
        authority_note(n, TALLY_AUTHORITY_CIPHERTEXT_FORGED, s->id);
        (void)authority_decrypt(n, 1 + rng_below(&n->world->rng, AUTHORITY_VERSION_MAX), s);
    }
}
