/* SPDX-License-Identifier: Apache-2.0 */
/* The acceptor of Paxos. Its state for a key is a promised ballot, at most one pending proposal, and the
 * key's record in the store. Keys share promises by hash, so promises need no garbage collection: a
 * promise that is too high only causes a retry. */
#include "consensus/internal.h"

uint64_t voter_promised(const struct agree *a, uint64_t hash) {
    return max_u64(slot_of(a, hash)->promised, a->promised_floor);
}

void voter_raise_floor(struct agree *a, uint64_t ballot) {
    a->promised_floor = max_u64(a->promised_floor, ballot);
    a->promised_top = max_u64(a->promised_top, ballot);
}

static void promise(struct agree *a, uint64_t hash, uint64_t ballot) {
    slot_of(a, hash)->promised = ballot;
    a->promised_top = max_u64(a->promised_top, ballot);
}

/* Proposers build only on decided versions. A proposal therefore proves that its parent was decided. */
static void remember_parent(struct agree *a, uint64_t hash, uint64_t parent_hlc) {
    if (parent_hlc != 0) {
        struct parent *entry = &a->parents[a->parent_count++ % a->cfg.history_count];
        a->forgotten_hlc = max_u64(a->forgotten_hlc, entry->hlc);
        *entry = (struct parent){ hash, parent_hlc };
    }
}

static enum agree_fate fate_of(const struct agree *a, uint64_t hash, uint64_t version_hlc) {
    for (uint32_t i = 0; i < a->cfg.history_count; i++) {
        if (a->parents[i].hlc == version_hlc && a->parents[i].hash == hash) {
            return AGREE_FATE_HAS_CHILD;
        }
    }
    return version_hlc > a->forgotten_hlc ? AGREE_FATE_NO_CHILD : AGREE_FATE_FORGOTTEN;
}

/* A Prepare must exceed the promise, so two proposers cannot both obtain a majority for one ballot. */
static bool admits(const struct agree *a, const struct agree_env *env, const struct agree_ask *ask,
                   uint64_t hash, struct agree_answer *out) {
    uint64_t ballot = ask->proposal.ballot;
    uint64_t promised = voter_promised(a, hash);
    uint64_t stored = max_u64(out->record.hlc, store_horizon_hlc(env->store));
    bool is_promised_away = ask->phase == AGREE_PREPARE ? ballot <= promised : ballot < promised;
    if (is_promised_away || ballot <= stored) {
        out->outranked_by = max_u64(promised, stored);
        return false;
    }
    return !store_hlc_is_future(ballot, env->now.unix_ms, a->cfg.clock_skew_ms);
}

/* Paxos phase 1b. */
static void prepare(struct agree *a, const struct agree_env *env, const struct agree_ask *ask,
                    uint64_t hash, struct agree_answer *out) {
    promise(a, hash, ask->proposal.ballot);
    const struct pending *pending = pending_find(a, hash, &ask->proposal);
    if (pending != NULL && !proposal_is_obsolete(env, &pending->proposal)) {
        out->pending = pending->proposal;
    }
    if (ask->attempt_hlc != 0) {
        out->fate = fate_of(a, hash, ask->attempt_hlc);
    }
}

/* Paxos phase 2b. Returns false if there is no room for the proposal. */
static bool accept(struct agree *a, const struct agree_env *env, const struct agree_proposal *p,
                   uint64_t hash) {
    if (!pending_has_room(a, env, p) || pending_put(a, env, p).err != E_OK) {
        return false;
    }
    promise(a, hash, p->ballot);
    remember_parent(a, hash, p->parent_hlc);
    return true;
}

void voter_answer(struct agree *a, const struct agree_env *env, const struct agree_ask *ask,
                  struct agree_answer *out) {
    const struct agree_proposal *p = &ask->proposal;
    uint64_t hash = key_hash(a, p->app_id, p->key);
    const struct store_record record = key_record(env, p->app_id, p->key);
    *out = (struct agree_answer){
        .record = record.stamp,
        .is_live = record.state == STORE_LIVE,
        .has_collected = store_stamp_is_none(&record.stamp) && !store_stamp_is_none(&ask->known) &&
                         store_covers(env->store, &ask->known),
    };
    out->is_granted = ask->phase == AGREE_READ || admits(a, env, ask, hash, out);
    if (out->is_granted && ask->phase == AGREE_PREPARE) {
        prepare(a, env, ask, hash, out);
    } else if (out->is_granted && ask->phase == AGREE_ACCEPT) {
        out->is_granted = accept(a, env, p, hash);
    }
}
