/* SPDX-License-Identifier: Apache-2.0 */
/* The calls between the nodes of the authority scenario: what cluster/fetch.c, share.c, answer_share.c and pull.c
 * do. A call and its response happen at one instant; the first scenario delays and reorders them. */
#include "authority.h"
#include "replica/voters.h"

#define KNOWN_COUNT_MAX 64u
#define HEARD_COUNT_MAX (5u * AUTHORITY_INSTANCE_COUNT_MAX)
#define PAGE_COUNT_MAX 32u
#define PULL_COUNT_MAX 64u /* In one call of authority_pull. */
#define WAIT_STEP_MS 50u
#define WAIT_STEP_COUNT 4u

/* peer_cluster_fault, on AppRegistry. */
static bool is_excluded(const struct authority_node *n, const struct authority_node *other) {
    return !authority_is_genuine(other) &&
           adoption_cluster_fault(&n->contracts, &other->contracts, true) != NULL;
}

bool authority_reaches(const struct authority_node *n, const struct authority_node *other) {
    /* The hosts let the attacker's instances through every partition. */
    return other->is_up && (n->members >> other->idx & 1U) != 0 && !is_excluded(n, other) &&
           ((n->side == other->side && !n->is_alone && !other->is_alone) ||
            !authority_is_genuine(other));
}

static bool has_fresh_members(const struct authority_node *n) {
    return n->world->now_ms - n->members_at_ms <= AUTHORITY_TTL_MS;
}

/* rotator_shares_branch. An attacker's instance claims whatever passes. */
static bool shares_branch(const struct authority_node *n, const struct authority_node *sender) {
    const struct rotation *r = sender->root == NULL ? NULL : n->rotations[sender->root->id];
    return r == NULL ||
           rotation_is_on_branch(r, n->world->now_ms,
                                 rotation_report_newest(&sender->rotations[sender->root->id]->own));
}

void authority_voters(const struct authority_node *n, struct voter_set *out) {
    struct replica_state state;
    const struct replica_now now = { .mono_ms = n->world->now_ms };
    replica_own_state(n->replica, n->store, &now, &state);
    *out = state.voter_set;
}

/* ---- Secrets ---- */

bool authority_is_same_version(const struct authority_node *a, const struct authority_node *b) {
    return a->code == b->code || !authority_is_genuine(a) || !authority_is_genuine(b);
}

/* Returns the secret's place among the node's generations of that root, or NULL. */
static const struct rotation_held *find_held(const struct authority_node *n,
                                             const struct authority_secret *s,
                                             const struct authority_secret *root) {
    const struct rotation *r = root == NULL ? NULL : n->rotations[root->id];
    return r == NULL ? NULL : rotation_report_holds(&r->own, s->entry.hash);
}

bool authority_holds(const struct authority_node *n, const struct authority_secret *s) {
    if (!authority_is_genuine(n)) {
        return n->world->requires_approval ? authority_is_leaked(n->world, s) : s->is_foreign;
    }
    if (find_held(n, s, s->root) != NULL) {
        return true;
    }
    const struct bootstrap *b = &n->bootstrap;
    bool holds = n->root == s || generation_hash_equal(b->next.bytes, s->entry.hash);
    for (size_t i = 0; i < b->former_count; i++) {
        holds = holds || generation_hash_equal(b->former[i].bytes, s->entry.hash);
    }
    return holds;
}

static void write_gift(struct authority_node *giver, const struct authority_secret *s,
                       struct approval_gift *gift) {
    const struct replica_now now = authority_now(giver->world);
    struct adoption_standing standing;
    replica_note_shared(giver->replica, &now);
    if (giver->root != s && authority_uses(giver, s)) {
        replica_own_state(giver->replica, giver->store, &now, &gift->state);
    } else {
        replica_giver_state(giver->replica, giver->store, s->entry.hash, &now, &gift->state);
    }
    authority_standing(giver, giver->root, &standing);
    gift->count = 1 + approval_roll_list(giver->roll, &standing, s->entry.hash, &gift->wallets[1]);
}

static bool may_hand_over(struct authority_node *giver, struct authority_node *n,
                          const struct authority_secret *s, const struct authority_secret *root) {
    const struct rotation_held *held = find_held(giver, s, s->root);
    const struct adoption_hand_over request = {
        .is_used = held != NULL && held->is_used,
        .has_contract = true,
        .is_same_version = authority_is_same_version(giver, n),
        .names_root = find_held(giver, s, root) != NULL,
    };
    return n->is_listed && !giver->is_blind && !is_excluded(giver, n) &&
           (root == NULL || shares_branch(giver, n)) && authority_may_give(giver, n, s) &&
           (held == NULL || adoption_hand_over_fault(&request) == NULL);
}

bool authority_fetch(struct authority_node *n, struct authority_node *giver,
                     const struct authority_secret *s, const struct authority_secret *root) {
    const struct authority_secret *master = root != NULL ? root : s;
    struct authority_world *w = n->world;
    struct approval_gift *gift = &w->gift;
    if (!authority_holds(giver, s)) {
        return false;
    }
    if (!authority_is_genuine(giver)) {
        authority_forge_gift(giver, n, gift);
        memcpy(gift->state.secret_hash, master->entry.hash, REPLICA_HASH_BYTES);
        authority_note(
            n, s->is_foreign ? TALLY_AUTHORITY_GAVE_FOREIGN : TALLY_AUTHORITY_GAVE_RETIRED, s->id);
    } else if (may_hand_over(giver, n, s, root)) {
        write_gift(giver, s, gift);
    } else {
        return false;
    }
    if (n->has_other_contracts) {
        authority_fail(giver, "has given a secret to a build for other contracts");
    }
    memcpy(gift->hash, s->entry.hash, sizeof(gift->hash));
    memcpy(gift->root, master->entry.hash, sizeof(gift->root));
    gift->wallets[0] = giver->wallet;
    if (!authority_is_genuine(n)) {
        return true;
    }
    if (w->requires_approval) {
        approval_roll_note_gift(n->roll, gift);
        authority_take_gifts(n, master);
    } else if (root == NULL) {
        const struct replica_now now = authority_now(w);
        replica_note_giver(n->replica, gift->root, &gift->state, &now);
    }
    return true;
}

/* ---- Pulls ---- */

struct pull {
    struct replica_request request;
    struct store_known_entry asked[KNOWN_COUNT_MAX];
    struct replica_heard asked_heard[HEARD_COUNT_MAX];
    struct replica_served served;
    struct store_known_entry told[2 * KNOWN_COUNT_MAX];
    struct replica_heard told_heard[HEARD_COUNT_MAX];
    struct store_record read[PAGE_COUNT_MAX];
    struct replica_record records[PAGE_COUNT_MAX];
};

/* Returns the number of records, which are borrowed from the member's store. */
static size_t read_page(struct pull *p, const struct authority_node *n,
                        struct authority_node *member) {
    struct replica_reading reading = { .page = p->served.page,
                                       .member = &n->wallet,
                                       .known = &p->request.known,
                                       .bytes_max = p->request.bytes_max,
                                       .count_max = PAGE_COUNT_MAX };
    while (!reading.is_ended) {
        struct replica_section section = { &p->read[reading.count], PAGE_COUNT_MAX - reading.count,
                                           0 };
        ASSERT(replica_read(member->replica, member->store, &reading, &section).err == E_OK);
    }
    p->served.page = reading.page;
    for (size_t i = 0; i < reading.count; i++) {
        const struct store_record *r = &p->read[i];
        p->records[i] = (struct replica_record){ .remote = { .app_id = r->app_id,
                                                             .key = r->key,
                                                             .ciphertext = r->ciphertext,
                                                             .stamp = r->stamp,
                                                             .replaced = r->replaced } };
    }
    return reading.count;
}

static void pull(struct authority_node *n, struct authority_node *member, uint32_t ticket) {
    static struct pull p; /* Too large for the stack. */
    const struct replica_now now = authority_now(n->world);
    const struct replica_ask ask = { ticket, p.asked, KNOWN_COUNT_MAX };
    ASSERT(replica_pull_request(n->replica, n->store, &ask, &now, &p.request).err == E_OK);
    p.request.heard = p.asked_heard;
    p.request.heard_count = replica_heard_copy(n->replica, p.asked_heard, HEARD_COUNT_MAX);
    const struct replica_serve serve = { .wallet = &n->wallet,
                                         .request = &p.request,
                                         .is_over = true,
                                         .entries = p.told,
                                         .entry_count_max = 2 * KNOWN_COUNT_MAX };
    const enum replica_answer answer =
        replica_serve(member->replica, member->store, &serve, &now, &p.served);
    authority_check_flow(member, n);
    if (answer == REPLICA_ANSWER_REFUSE || !shares_branch(n, member)) {
        replica_pull_failed(n->replica, ticket, p.served.why.code == STATUS_UNAVAILABLE, "refused",
                            &now);
        return;
    }
    p.served.page.heard = p.told_heard;
    p.served.page.heard_count = replica_heard_copy(member->replica, p.told_heard, HEARD_COUNT_MAX);
    struct replica_merging merging = {
        .arrival = { ticket, &p.served.page },
        .records = p.records,
        .count = answer == REPLICA_ANSWER_PAGE ? read_page(&p, n, member) : 0,
    };
    struct status why;
    const enum replica_verdict verdict =
        replica_page_begin(n->replica, n->store, &merging.arrival, &now, &why);
    ASSERT(verdict != REPLICA_RESET); /* Nothing is deleted in this scenario. */
    authority_check_flow(n, member);
    if (verdict == REPLICA_TAKE) {
        ASSERT(!replica_merge(n->replica, n->store, &merging, &now));
    }
}

static bool may_pull(struct authority_node *n, struct authority_node *member) {
    return authority_is_genuine(member) && authority_reaches(n, member) && has_fresh_members(n) &&
           authority_admits(n, member) && authority_reaches(member, n) &&
           has_fresh_members(member) && authority_admits(member, n) && shares_branch(member, n);
}

/* After a change of the voters, core/consensus collects their pending proposals. There are none here. */
static void collect_handovers(struct authority_node *n) {
    struct voters_view view;
    replica_voters(n->replica, &view);
    for (uint32_t i = 0; view.handover_mask != 0 && i < view.count; i++) {
        struct authority_node *member = &n->world->nodes[view.at[i].wallet.bytes[1] - 1];
        struct voter_set ours;
        struct voter_set theirs;
        if ((view.handover_mask >> i & 1U) == 0 || !may_pull(n, member) ||
            member->root != n->root || !shares_branch(n, member)) {
            continue;
        }
        authority_voters(n, &ours);
        authority_voters(member, &theirs);
        if (voter_set_is_same(&ours, &theirs)) {
            replica_note_handover(n->replica, i);
        }
    }
}

void authority_pull(struct authority_node *n, uint32_t loss_percent) {
    struct authority_world *w = n->world;
    collect_handovers(n);
    for (uint32_t i = 0; i < PULL_COUNT_MAX; i++) {
        const struct replica_now now = authority_now(w);
        struct replica_todo todo;
        replica_next(n->replica, n->store, &now, &todo);
        if (todo.kind == REPLICA_IDLE) {
            return;
        }
        struct authority_node *member = &w->nodes[todo.wallet.bytes[1] - 1];
        if (todo.kind == REPLICA_DIGEST) {
            replica_digest_failed(n->replica, todo.ticket, &now);
        } else if (rng_below(&w->rng, 100) >= loss_percent && may_pull(n, member)) {
            pull(n, member, todo.ticket);
        } else {
            replica_pull_failed(n->replica, todo.ticket, false, "unreachable", &now);
        }
    }
}

/* ---- Records ---- */

bool authority_prove(struct authority_node *n) {
    struct replica_absence absence;
    const uint64_t moment = replica_ask_absence(n->replica);
    authority_pull(n, 0);
    replica_prove_absence(n->replica, moment, &absence);
    return absence.is_proven;
}

struct store_stamp authority_put(struct authority_node *n, struct span key, struct span value) {
    const struct store_write write = { .app_id = AUTHORITY_APP_ID,
                                       .key = key,
                                       .ciphertext = value,
                                       .now_unix_ms = authority_now(n->world).unix_ms };
    struct store_written written;
    ASSERT(store_put(n->store, &write, &written).err == E_OK);
    return written.stamp;
}

struct span authority_get(const struct authority_node *n, struct span key) {
    struct store_record record;
    return store_get(n->store, AUTHORITY_APP_ID, key, 0, &record).err == E_OK ? record.ciphertext
                                                                              : SPAN_EMPTY;
}

bool authority_await_quorum(struct authority_node *n, const struct store_stamp *stamp) {
    struct authority_world *w = n->world;
    for (uint32_t step = 0; step < WAIT_STEP_COUNT && !replica_has_quorum(n->replica, stamp);
         step++) {
        w->now_ms += WAIT_STEP_MS;
        for (uint32_t i = 0; i < w->node_count; i++) {
            if (authority_reaches(n, &w->nodes[i]) && authority_is_genuine(&w->nodes[i])) {
                authority_pull(&w->nodes[i], 0);
            }
        }
    }
    return replica_has_quorum(n->replica, stamp);
}
