/* SPDX-License-Identifier: Apache-2.0 */
/* A genuine node of the authority scenario: what startup, cluster/cluster.c and features/rotation
 * do around core/bootstrap and core/rotation. */
#include <stdlib.h>

#include "authority.h"

#define TASK_COUNT_MAX 32u /* In one tick. */

/* ---- Generations ---- */

/* The world has every secret, and core/rotation's table says which of them a node holds. */
static bool add_cb(void *ctx, const uint8_t secret[static GENERATION_SECRET_BYTES]) {
    (void)ctx;
    (void)secret;
    return true;
}

static void drop_cb(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES]) {
    (void)ctx;
    (void)hash;
}

static bool copy_cb(void *ctx, const uint8_t hash[static GENERATION_HASH_BYTES],
                    uint8_t out[static GENERATION_SECRET_BYTES]) {
    const struct authority_secret *s = authority_find(ctx, hash);
    ASSERT(s != NULL);
    memcpy(out, s->bytes, GENERATION_SECRET_BYTES);
    return true;
}

struct rotation *authority_rotation(struct authority_node *n, const struct authority_secret *root) {
    if (n->rotations[root->id] == NULL) {
        const struct rotation_vault vault = { add_cb, drop_cb, copy_cb, n->world };
        struct rotation *r = malloc(sizeof(*r));
        ASSERT(r != NULL);
        rotation_init(r, &vault, root->entry.hash);
        r->requires_approval = n->world->requires_approval;
        if (n->build.pin != NULL) {
            rotation_pin(r, n->build.pin->entry.hash);
        }
        if (n->build.is_strict) {
            rotation_set_strict(r, &(struct rotation_review){ .last_entry = n->build.reviewed });
        }
        n->rotations[root->id] = r;
    }
    return n->rotations[root->id];
}

struct authority_secret *authority_newest(const struct authority_node *n) {
    return n->root == NULL
               ? NULL
               : authority_find(n->world, rotation_report_newest(&n->rotations[n->root->id]->own));
}

bool authority_uses(const struct authority_node *n, const struct authority_secret *s) {
    const uint8_t *hash =
        n->root == NULL ? NULL : rotation_hash(n->rotations[n->root->id], s->entry.number);
    return n->root == s || (hash != NULL && generation_hash_equal(hash, s->entry.hash));
}

void authority_standing(const struct authority_node *n, const struct authority_secret *root,
                        struct adoption_standing *out) {
    *out = (struct adoption_standing){ 0 };
    if (root != NULL && n->rotations[root->id] != NULL) {
        rotation_standing(n->rotations[root->id], n->world->now_ms, out);
    }
}

static bool can_read(const struct authority_node *n, enum authority_read read) {
    return !n->is_blind && n->blocked_read != read;
}

/* The read is too old to give authority. With a recent one, a forger of the chain could also plant records. */
static void read_lie(struct authority_node *n, struct rotation *r) {
    const struct authority_lie *lie = &n->world->lie;
    struct generation_list *chain = &n->world->false_chain;
    *chain = n->world->chain;
    chain->count = chain->count < lie->entry_count_max ? chain->count : lie->entry_count_max;
    if (lie->replaced != 0) {
        chain->at[lie->replaced - 1] =
            (struct generation_entry){ .number = lie->replaced, .hash = { 1 } };
    }
    rotation_note_chain(r, chain);
    r->fresh_until_ms = 0;
    n->was_lied_to = true;
}

static bool read_generations(struct authority_node *n, const struct authority_secret *root) {
    struct rotation *r = authority_rotation(n, root);
    if (n->has_lying_server) {
        read_lie(n, r);
        return true;
    }
    if (can_read(n, AUTHORITY_READ_GENERATIONS)) {
        rotation_note_chain(r, &n->world->chain);
        r->fresh_until_ms = n->world->now_ms + AUTHORITY_FRESH_MS;
    }
    return n->world->now_ms < r->fresh_until_ms;
}

/* Writes the member's report to the world's. Returns false if the member has no secret. */
static bool ask_report(struct authority_node *n, const struct authority_node *member) {
    struct authority_world *w = n->world;
    struct rotation_report *report = &w->report;
    if (!authority_is_genuine(member)) {
        authority_forge_report(member, report);
    } else if (member->root != NULL) {
        rotation_report(member->rotations[member->root->id], report);
    } else {
        return false;
    }
    const bool is_trusted = (authority_is_genuine(member) || w->requires_approval) &&
                            w->now_ms - n->members_at_ms <= AUTHORITY_TTL_MS &&
                            authority_admits(n, member);
    report->source = is_trusted ? ADOPTION_FROM_ADMITTED_MEMBER : ADOPTION_FROM_MEMBER;
    return true;
}

static void take_census(struct authority_node *n, struct rotation *r) {
    struct authority_world *w = n->world;
    struct rotation_census census = { 0 };
    for (uint32_t i = 0; i < w->node_count; i++) {
        if ((n->members >> i & 1U) != 0 && !authority_reaches(n, &w->nodes[i])) {
            rotation_count_member(r, NULL, &census);
        } else if ((n->members >> i & 1U) != 0 && ask_report(n, &w->nodes[i])) {
            rotation_count_member(r, &w->report, &census);
        }
    }
    rotation_note_census(r, &census);
}

/* Merges one member's report, and fetches what it offers. Returns true if the member holds `pending`. */
static bool poll_member(struct authority_node *n, struct authority_node *member,
                        const struct authority_secret *pending) {
    struct authority_world *w = n->world;
    struct rotation *r = n->rotations[n->root->id];
    const struct rotation_report *report = &w->report;
    if (!ask_report(n, member)) {
        return false;
    }
    rotation_hear(r, report);
    rotation_offer(report, authority_is_same_version(n, member), &w->offer);
    const bool holds = pending != NULL && rotation_is_holder(report, pending->entry.hash);
    const struct rotation_held *wanted = rotation_wanted(r, &w->offer);
    const struct authority_secret *s =
        wanted == NULL ? NULL : authority_find(w, wanted->entry.hash);
    if (s != NULL && authority_fetch(n, member, s, n->root) &&
        rotation_take(r, &w->offer, s->bytes).err == E_OK) {
        authority_note(n, TALLY_AUTHORITY_GENERATION_FETCHED, s->id);
    }
    return holds;
}

static void follow_members(struct authority_node *n) {
    struct authority_world *w = n->world;
    struct rotation *r = n->rotations[n->root->id];
    const struct rotation_held *held = rotation_pending(r);
    const struct authority_secret *pending =
        held == NULL ? NULL : authority_find(w, held->entry.hash);
    const uint32_t first = rng_below(&w->rng, w->node_count);
    uint32_t holders = 1U << n->idx;
    if (n->build.is_strict && !r->own.is_complete) {
        take_census(n, r);
    }
    for (uint32_t i = 0; i < w->node_count; i++) {
        struct authority_node *member = &w->nodes[(first + i) % w->node_count];
        if (authority_reaches(n, member) && rng_below(&w->rng, 100) >= w->loss_percent &&
            poll_member(n, member, pending)) {
            holders |= 1U << member->idx;
        }
    }
    if (pending == NULL) {
        return;
    }
    struct wallet voters[VOTER_COUNT_MAX];
    struct rotation_progress progress = {
        .voter_count = (uint32_t)replica_voter_wallets(n->replica, voters),
        .threshold = AUTHORITY_THRESHOLD,
        .fetched_count = (uint32_t)__builtin_popcount(pending->fetched),
    };
    for (uint32_t i = 0; i < progress.voter_count; i++) {
        progress.holder_count += holders >> (voters[i].bytes[1] - 1) & 1U;
    }
    rotation_note_progress(r, pending->entry.hash, &progress);
}

/* ---- Lifecycle ---- */

static struct store *open_store(struct authority_world *w) {
    struct store *store = NULL;
    struct store_cfg cfg = { .app_bytes_max = 1 << 20,
                             .total_bytes_max = 1 << 20,
                             .hard_bytes_max = 1 << 21,
                             .ciphertext_bytes_max = 256,
                             .tombstone_count_max = 4,
                             .tombstone_retention_ms = 3600000,
                             .clock_skew_ms = 5000,
                             .namespace_count_max = 4,
                             .writer_count_max = 64 };
    rng_fill(&w->rng, cfg.hash_key, sizeof(cfg.hash_key));
    rng_fill(&w->rng, cfg.writer, sizeof(cfg.writer));
    store_writer_tag(cfg.writer);
    ASSERT(store_init(&store, &cfg).err == E_OK);
    return store;
}

void authority_boot(struct authority_node *n) {
    const struct bootstrap_cfg bootstrap = { .tick_ms = AUTHORITY_ROUND_MS,
                                             .cache_ttl_ms = AUTHORITY_TTL_MS,
                                             .poll_ms = AUTHORITY_ROUND_MS,
                                             .retry_min_ms = 200,
                                             .retry_max_ms = 800,
                                             .tx_stuck_ms = 5000,
                                             .requires_approval = n->world->requires_approval };
    const struct replica_cfg replica = { .interval_ms = 2 * AUTHORITY_ROUND_MS,
                                         .wait_ms = AUTHORITY_ROUND_MS,
                                         .page_bytes_max = 1 << 16,
                                         .backoff_min_ms = 100,
                                         .backoff_max_ms = 800,
                                         .settle_ms = 60000,
                                         .start_wait_ms = 2 * AUTHORITY_ROUND_MS,
                                         .clock_skew_ms = 5000,
                                         .head_lag_ms_max = 10000,
                                         .voter_silence_ms = 5 * AUTHORITY_ROUND_MS,
                                         .leave_ms = AUTHORITY_LEAVE_MS,
                                         .distrusts_gaps = n->world->requires_approval,
                                         .members_age_max_ms = AUTHORITY_TTL_MS };
    ASSERT(bootstrap_init(&n->bootstrap, &bootstrap).err == E_OK);
    ASSERT(replica_init(&n->replica, &replica).err == E_OK);
    replica_set_wallet(n->replica, &n->wallet);
    n->store = open_store(n->world);
    n->roll = calloc(1, sizeof(*n->roll));
    ASSERT(n->roll != NULL);
}

void authority_crash(struct authority_node *n) {
    n->is_up = false;
    n->root = NULL;
    replica_close(&n->replica);
    store_close(&n->store);
    shelf_close(&n->shelf);
    free(n->roll);
    n->roll = NULL;
    for (size_t i = 0; i < AUTHORITY_SECRET_COUNT_MAX; i++) {
        free(n->rotations[i]);
        n->rotations[i] = NULL;
    }
}

bool authority_is_held(const struct authority_node *n) {
    uint8_t hold[REPLICA_HOLD_BYTES];
    return replica_is_held(n->replica, hold);
}

static bool is_synced(const struct authority_node *n) {
    struct status why;
    return authority_is_held(n) || replica_in_service(n->replica, &why);
}

bool authority_is_ready(const struct authority_node *n) {
    return n->root != NULL && bootstrap_is_serving(&n->bootstrap) &&
           n->rotations[n->root->id]->own.is_complete && is_synced(n);
}

bool authority_serves_data(const struct authority_node *n) {
    return authority_is_ready(n) && !authority_is_held(n);
}

/* ---- The tasks of core/bootstrap ---- */

static struct bootstrap_hash hash_of(const struct authority_secret *s) {
    struct bootstrap_hash hash = { 0 };
    if (s != NULL) {
        memcpy(hash.bytes, s->entry.hash, sizeof(hash.bytes));
    }
    return hash;
}

static void read_members(struct authority_node *n) {
    struct authority_world *w = n->world;
    struct replica_member members[AUTHORITY_INSTANCE_COUNT_MAX];
    const struct replica_member self = { n->wallet, n->url, n->is_listed ? n->idx + 1 : 0 };
    const struct replica_now now = authority_now(w);
    size_t count = 0;
    n->members = 0;
    n->members_at_ms = w->now_ms;
    for (uint32_t i = 0; i < w->node_count; i++) {
        if (w->nodes[i].is_listed && i != n->idx) {
            members[count++] =
                (struct replica_member){ w->nodes[i].wallet, w->nodes[i].url, i + 1 };
            n->members |= 1U << i;
        }
    }
    ASSERT(replica_set_members(n->replica, &self, members, count, &now).err == E_OK);
    replica_set_listed(n->replica, count);
    replica_set_head(n->replica, w->now_ms, now.unix_ms);
}

/* A search for a holder believes every member, as cluster/ask.c does. */
static struct bootstrap_peers ask_peers(struct authority_node *n, const struct bootstrap_hash *own,
                                        bool is_search) {
    struct bootstrap_peers peers = { 0 };
    for (uint32_t i = 0; i < n->world->node_count; i++) {
        const struct authority_node *member = &n->world->nodes[i];
        if (!authority_reaches(n, member)) {
            continue;
        }
        const struct bootstrap *b = &member->bootstrap;
        struct bootstrap_claim claim = {
            .is_trusted = is_search || authority_admits(n, member),
            .held = authority_is_genuine(member) ? b->held : hash_of(member->claimed->root),
            .next = b->next,
        };
        memcpy(claim.former, b->former, b->former_count * sizeof(b->former[0]));
        (void)bootstrap_peers_add(&peers, own, &claim);
    }
    return peers;
}

static bool fetch_root(struct authority_node *n, const struct authority_secret *s) {
    struct authority_world *w = n->world;
    if (n->recovered == s) {
        uint8_t hold[REPLICA_HOLD_BYTES];
        rng_fill(&w->rng, hold, sizeof(hold));
        replica_set_hold(n->replica, s->entry.hash, hold);
        n->recovered = NULL;
        return true;
    }
    const uint32_t first = rng_below(&w->rng, w->node_count);
    for (uint32_t i = 0; i < w->node_count; i++) {
        struct authority_node *member = &w->nodes[(first + i) % w->node_count];
        if (authority_reaches(n, member) && authority_fetch(n, member, s, NULL)) {
            return true;
        }
    }
    const struct bootstrap_hash wanted = hash_of(s);
    n->awaited = n->root == NULL && ask_peers(n, &wanted, true).same_count == 0 ? s : NULL;
    return false;
}

/* Returns false if the task fails. */
static bool run_task(struct authority_node *n, const struct bootstrap_action *action,
                     struct bootstrap_event *event) {
    struct authority_world *w = n->world;
    struct authority_secret *s = NULL;
    switch (action->task) {
    case BOOTSTRAP_IDENTITY:
        event->result.identity = (struct bootstrap_identity){ n->wallet, SPAN_LIT("key") };
        return true;
    case BOOTSTRAP_MEMBERSHIP:
        event->result.membership = (struct bootstrap_membership){
            .is_permitted = n->is_listed,
            .wallet = n->wallet,
            .tee_pubkey = SPAN_LIT("key"),
            .is_same_url = true,
            .other_count = (uint32_t)__builtin_popcount(n->members),
            .as_of_mono_ms = w->now_ms,
        };
        return can_read(n, AUTHORITY_READ_MEMBERSHIP);
    case BOOTSTRAP_HASH:
        event->result.hashes =
            (struct bootstrap_hashes){ hash_of(w->hash), hash_of(w->hash), w->now_ms };
        /* rotator_confirm_root: only a node that uses the root may rely on an old read. */
        return can_read(n, AUTHORITY_READ_HASH) &&
               (w->hash == NULL || (w->hash == n->root ? n->rotations[n->root->id]->has_chain
                                                       : read_generations(n, w->hash)));
    case BOOTSTRAP_PEERS:
        event->result.peers = ask_peers(n, &action->hash, false);
        return true;
    case BOOTSTRAP_GENERATE:
        s = authority_draw_secret(w);
        event->result.secret_hash = hash_of(s);
        return s != NULL;
    case BOOTSTRAP_SEND_TX:
        s = authority_find(w, action->hash.bytes);
        authority_check_first(n, s);
        w->hash = w->hash == NULL && n->is_listed && !n->is_blind ? s : w->hash;
        event->result.tx = BOOTSTRAP_TX_SENT;
        return !n->is_blind;
    case BOOTSTRAP_CHECK_TX:
        event->result.tx = BOOTSTRAP_TX_MINED;
        return !n->is_blind;
    case BOOTSTRAP_FETCH:
        event->result.secret_hash = action->hash;
        return fetch_root(n, authority_find(w, action->hash.bytes));
    case BOOTSTRAP_SNAPSHOT:
    case BOOTSTRAP_TASK_COUNT:
        break;
    }
    return is_synced(n);
}

static void adopt(struct authority_node *n, struct authority_secret *s, bool is_new) {
    struct authority_world *w = n->world;
    bool has_former_data = false;
    rotation_note_adopted(authority_rotation(n, s));
    if (n->root != NULL) {
        struct store *store = open_store(w);
        ASSERT(shelf_restore(&n->shelf, s->entry.hash, store, authority_now(w).unix_ms).err ==
               E_OK);
        has_former_data = !store_knows_nothing(store);
        shelf_put(&n->shelf, n->root->entry.hash, &n->store, w->now_ms);
        n->store = store;
    }
    n->root = s;
    n->awaited = NULL;
    replica_set_secret(n->replica, s->entry.hash, is_new);
    if (has_former_data) {
        replica_note_former_data(n->replica, false);
        authority_note(n, TALLY_AUTHORITY_ROUND_TRIP, s->id);
    }
    authority_note(n, is_new ? TALLY_AUTHORITY_GENERATED : TALLY_AUTHORITY_ADOPTED, s->id);
    authority_take_gifts(n, s);
}

/* Steps core/bootstrap, and runs the tasks that it starts. Each finishes at once. */
static void drive(struct authority_node *n) {
    struct authority_world *w = n->world;
    struct bootstrap_action tasks[TASK_COUNT_MAX];
    struct bootstrap_event event = { .is_tick = true };
    size_t count = 0;
    for (size_t done = 0;; done++) {
        struct bootstrap_actions actions;
        event.now_ms = w->now_ms;
        event.random = (uint32_t)rng_u64(&w->rng);
        bootstrap_step(&n->bootstrap, &event, &actions);
        for (size_t i = 0; i < actions.count; i++) {
            const struct bootstrap_action *action = &actions.at[i];
            if (action->kind == BOOTSTRAP_START) {
                ASSERT(count < TASK_COUNT_MAX);
                tasks[count++] = *action;
            } else if (action->kind == BOOTSTRAP_KEEP) {
                authority_check_first(n, authority_find(w, action->hash.bytes));
            } else if (action->kind == BOOTSTRAP_ADOPT || action->kind == BOOTSTRAP_RESTORE) {
                adopt(n, authority_find(w, action->hash.bytes),
                      action->kind == BOOTSTRAP_ADOPT && event.task == BOOTSTRAP_GENERATE);
            }
        }
        if (done == count) {
            return;
        }
        /* A task that took no time must not run again in the same instant. */
        event = (struct bootstrap_event){ .task = tasks[done].task,
                                          .ticket = tasks[done].ticket,
                                          .rest_ms = 1 };
        event.reason = run_task(n, &tasks[done], &event) ? NULL : "failed";
    }
}

void authority_tick(struct authority_node *n) {
    struct authority_world *w = n->world;
    if (can_read(n, AUTHORITY_READ_MEMBERS)) {
        read_members(n);
    }
    if (n->root != NULL) {
        (void)read_generations(n, n->root);
    }
    drive(n);
    if (n->root == NULL) {
        return;
    }
    n->root->was_confirmed = n->root->was_confirmed || n->bootstrap.was_set;
    follow_members(n);
    if (can_read(n, AUTHORITY_READ_MEMBERS)) {
        authority_review(n);
    }
    if (w->cluster == NULL && !n->root->is_foreign && authority_serves_data(n)) {
        w->cluster = n->root;
        for (uint32_t i = 0; i < AUTHORITY_CUSTODIAN_COUNT; i++) {
            w->folders[i] = UINT64_C(1) << n->root->id; /* A step of the deployment. */
        }
    }
    if (!n->was_serving && authority_serves_data(n)) {
        n->was_serving = true;
        authority_note(
            n, n->build.pin == NULL ? TALLY_AUTHORITY_SERVED : TALLY_AUTHORITY_PINNED_SERVED, 0);
    }
}
