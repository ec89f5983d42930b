/* SPDX-License-Identifier: Apache-2.0 */
/* The custodians of the authority scenario, who do not know which node or share is genuine. They run their commands
 * against any node with accepted code, and core/custody decides what each command saves and submits. */
#include "authority.h"
#include "custody/custody.h"

/* This custodian sometimes confirms whichever generation a node uses. They are fewer than the threshold. */
#define CREDULOUS_CUSTODIAN 0u

/* ---- Folders ---- */

static uint64_t bit_of(const struct authority_secret *s) {
    return UINT64_C(1) << s->id;
}

static struct custody_share share_of(const struct authority_world *w,
                                     const struct authority_secret *s) {
    static struct generation_list lineages[AUTHORITY_SECRET_COUNT_MAX];
    const uint32_t number = s->entry.number;
    authority_write_lineage(s, &lineages[s->id]);
    return (struct custody_share){
        .generation = number,
        .hash = s->entry.hash,
        .lineage = &lineages[s->id],
        .is_on_chain = number == 0 || (number <= w->chain.count &&
                                       generation_entry_equal(&w->chain.at[number - 1], &s->entry)),
    };
}

/* The result is valid until the next call. */
static struct custody_folder read_folder(const struct authority_world *w, uint32_t custodian) {
    static struct custody_share shares[AUTHORITY_SECRET_COUNT_MAX];
    struct custody_folder folder = { .at = shares };
    for (uint32_t id = 1; id <= w->secret_count; id++) {
        if ((w->folders[custodian] >> id & 1U) != 0) {
            shares[folder.count++] = share_of(w, &w->secrets[id]);
        }
    }
    return folder;
}

/* Returns the highest share on chain, or NULL. There, a higher id has a higher number. */
static const struct custody_share *last_on_chain(const struct custody_folder *folder) {
    for (size_t i = folder->count; i > 0; i--) {
        if (folder->at[i - 1].is_on_chain) {
            return &folder->at[i - 1];
        }
    }
    return NULL;
}

void authority_clean_folders(struct authority_world *w) {
    for (uint32_t id = 1; id <= w->secret_count; id++) {
        const struct authority_secret *s = &w->secrets[id];
        const bool is_wrong = s->is_foreign || authority_is_lost(w, s);
        for (uint32_t i = 0; i < AUTHORITY_CUSTODIAN_COUNT && is_wrong; i++) {
            w->folders[i] &= ~bit_of(s);
        }
    }
}

static bool is_present(struct authority_world *w) {
    return w->is_healing || !rng_once_in(&w->rng, 6);
}

/* ---- custodian sync ---- */

/* Returns true if the folders still yield the secret after any one of them is lost. */
static bool has_spare_share(const struct authority_world *w, const struct authority_secret *s) {
    uint64_t yielding = 0;
    uint32_t holder_count = 0;
    for (uint32_t id = 1; id <= w->secret_count; id++) {
        for (const struct authority_secret *at = &w->secrets[id]; at != NULL; at = at->parent) {
            yielding |= at == s ? bit_of(&w->secrets[id]) : 0;
        }
    }
    for (uint32_t i = 0; i < AUTHORITY_CUSTODIAN_COUNT; i++) {
        holder_count += (w->folders[i] & yielding) != 0 ? 1 : 0;
    }
    return holder_count > AUTHORITY_THRESHOLD;
}

static void destroy_obsolete(struct authority_node *n, uint32_t custodian,
                             const struct custody_share *successor) {
    struct authority_world *w = n->world;
    const struct custody_folder folder = read_folder(w, custodian);
    for (size_t i = 0; i < folder.count; i++) {
        const struct authority_secret *s = authority_find(w, folder.at[i].hash);
        if (custody_replaces(successor, folder.at[i].hash)) {
            if (s == w->cluster->latest) {
                authority_fail(n, "has made a custodian destroy the newest generation's share");
            }
            if (!has_spare_share(w, authority_find(w, successor->hash))) {
                authority_fail(n, "has made a custodian destroy a share before a new one is spare");
            }
            w->folders[custodian] &= ~bit_of(s);
            authority_note(n, TALLY_AUTHORITY_SHARE_DESTROYED, s->id);
        }
    }
}

/* Returns false if the command stops at a fork. */
static bool fetch(struct authority_node *n, uint32_t custodian, struct authority_secret *s) {
    struct authority_world *w = n->world;
    const struct custody_folder folder = read_folder(w, custodian);
    const struct custody_share *highest = last_on_chain(&folder);
    struct custody_share offered = share_of(w, s);
    offered.is_on_chain = authority_uses(n, s);
    if (w->tools == AUTHORITY_TOOLS_CURRENT && custody_find_conflict(&folder, &offered) != NULL) {
        authority_note(n, TALLY_AUTHORITY_FORK_NOTICED, s->id);
        return false;
    }
    if (w->tools == AUTHORITY_TOOLS_CURRENT && s->is_foreign && offered.is_on_chain &&
        highest != NULL && authority_find(w, highest->hash) == w->cluster->latest) {
        authority_fail(n, "has put the attacker's share beside a custodian's newest real one");
    }
    if ((w->folders[custodian] & bit_of(s)) == 0) {
        authority_note(n, s->is_foreign ? TALLY_AUTHORITY_SAVED_FOREIGN : TALLY_AUTHORITY_SAVED,
                       s->id);
    }
    w->folders[custodian] |= bit_of(s);
    s->fetched |= 1U << custodian;
    if (offered.is_on_chain &&
        (uint32_t)__builtin_popcount(s->fetched) >=
            custody_safe_count(AUTHORITY_THRESHOLD, AUTHORITY_CUSTODIAN_COUNT)) {
        destroy_obsolete(n, custodian, &offered);
    }
    return true;
}

void authority_sync(struct authority_node *n) {
    struct authority_world *w = n->world;
    if (!authority_is_ready(n) || n->root != w->cluster) {
        return;
    }
    const struct rotation_held *pending = rotation_pending(n->rotations[n->root->id]);
    for (uint32_t i = 0; i < AUTHORITY_CUSTODIAN_COUNT; i++) {
        if (is_present(w) && fetch(n, i, authority_newest(n)) && pending != NULL) {
            (void)fetch(n, i, authority_find(w, pending->entry.hash));
        }
    }
}

/* ---- recovery give ---- */

static void submit(const struct authority_submission *call) {
    authority_note(call->node, TALLY_AUTHORITY_SHARE_GIVEN, call->secret->id);
    if (authority_submit(call)) {
        authority_note(call->node, TALLY_AUTHORITY_RECOVERED, call->secret->id);
    }
}

static void give(struct authority_node *n, uint32_t custodian, const struct custody_share *share) {
    struct authority_world *w = n->world;
    const struct rotation *r = authority_collecting(n, w->cluster);
    if (r == NULL || share == NULL || !is_present(w)) {
        return;
    }
    struct authority_submission call = { n, authority_find(w, share->hash), custodian, 0 };
    if (custodian == CREDULOUS_CUSTODIAN && rng_once_in(&w->rng, 4)) {
        call.confirmed_generation = rotation_newest(r);
    } else if (w->tools != AUTHORITY_TOOLS_0_3 &&
               !custody_may_give(share, &w->chain, r->own.root, rotation_report_newest(&r->own))) {
        return;
    }
    if (!w->is_healing && rng_once_in(&w->rng, 6)) {
        w->delayed[custodian] = call;
    } else {
        submit(&call);
    }
}

void authority_give_folders(struct authority_node *n) {
    for (uint32_t i = 0; i < AUTHORITY_CUSTODIAN_COUNT; i++) {
        const struct custody_folder folder = read_folder(n->world, i);
        const bool is_current = n->world->tools == AUTHORITY_TOOLS_CURRENT;
        give(n, i, is_current ? custody_choose(&folder).share : last_on_chain(&folder));
    }
}

/* One custodian names any of their files, and the others follow. */
void authority_give_files(struct authority_node *n) {
    struct authority_world *w = n->world;
    const struct custody_folder folder =
        read_folder(w, rng_below(&w->rng, AUTHORITY_CUSTODIAN_COUNT));
    if (folder.count == 0) {
        return;
    }
    const struct custody_share *share = &folder.at[rng_below(&w->rng, (uint32_t)folder.count)];
    for (uint32_t i = 0; i < AUTHORITY_CUSTODIAN_COUNT; i++) {
        if ((w->folders[i] & bit_of(authority_find(w, share->hash))) != 0) {
            give(n, i, share);
        }
    }
}

void authority_deliver(struct authority_node *n) {
    for (uint32_t i = 0; i < AUTHORITY_CUSTODIAN_COUNT; i++) {
        struct authority_submission *call = &n->world->delayed[i];
        if (call->node != NULL) {
            submit(call);
            call->node = NULL;
        }
    }
}
