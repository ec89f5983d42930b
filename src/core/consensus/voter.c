/* SPDX-License-Identifier: Apache-2.0 */
/* The acceptor of Paxos. Its state for a key is a promised ballot, at most one pending proposal, and the
 * key's record in the store. Keys share promises by hash, so promises need no garbage collection: a
 * promise that is too high only causes a retry. */
#include "consensus/internal.h"

uint64_t voter_promised(const struct consensus *c, uint64_t hash) {
    return max_u64(slot_of(c, hash)->promised, c->promised_floor);
}

void voter_raise_floor(struct consensus *c, uint64_t ballot) {
    c->promised_floor = max_u64(c->promised_floor, ballot);
    c->promised_top = max_u64(c->promised_top, ballot);
}

static void promise(struct consensus *c, uint64_t hash, uint64_t ballot) {
    slot_of(c, hash)->promised = ballot;
    c->promised_top = max_u64(c->promised_top, ballot);
}

/* Proposers build only on decided versions. A proposal therefore proves that its parent was decided. */
static void remember_parent(struct consensus *c, uint64_t hash, uint64_t parent_hlc) {
    if (parent_hlc != 0) {
        struct parent *entry = &c->parents[c->parent_count++ % c->cfg.history_count];
        c->forgotten_hlc = max_u64(c->forgotten_hlc, entry->hlc);
        *entry = (struct parent){ hash, parent_hlc };
    }
}

static enum consensus_fate fate_of(const struct consensus *c, uint64_t hash, uint64_t version_hlc) {
    for (uint32_t i = 0; i < c->cfg.history_count; i++) {
        if (c->parents[i].hlc == version_hlc && c->parents[i].hash == hash) {
            return CONSENSUS_FATE_HAS_CHILD;
        }
    }
    return version_hlc > c->forgotten_hlc ? CONSENSUS_FATE_NO_CHILD : CONSENSUS_FATE_FORGOTTEN;
}

/* The acceptor's rule in Paxos: never answer a ballot below a promise. A Prepare must exceed the
 * promise, so two proposers cannot both obtain a majority for one ballot. */
static bool admits(const struct consensus *c, const struct consensus_env *env,
                   const struct consensus_ask *ask, uint64_t hash, struct consensus_answer *out) {
    uint64_t ballot = ask->proposal.ballot;
    uint64_t promised = voter_promised(c, hash);
    uint64_t stored = max_u64(out->record.hlc, store_horizon_hlc(env->store));
    bool is_promised_away =
        ask->phase == CONSENSUS_PREPARE ? ballot <= promised : ballot < promised;
    if (is_promised_away || ballot <= stored) {
        out->outranked_by = max_u64(promised, stored);
        return false;
    }
    return !store_hlc_is_future(ballot, env->now.unix_ms, c->cfg.clock_skew_ms);
}

/* Paxos phase 1b: promises the ballot, and reports the accepted proposal. */
static void prepare(struct consensus *c, const struct consensus_env *env,
                    const struct consensus_ask *ask, uint64_t hash, struct consensus_answer *out) {
    promise(c, hash, ask->proposal.ballot);
    const struct pending *pending = pending_find(c, hash, &ask->proposal);
    if (pending != NULL && !proposal_is_obsolete(env, &pending->proposal)) {
        out->pending = pending->proposal;
    }
    if (ask->attempt_hlc != 0) {
        out->fate = fate_of(c, hash, ask->attempt_hlc);
    }
}

/* Paxos phase 2b: accepts the proposal. Returns false if the limits do not allow it. */
static bool accept(struct consensus *c, const struct consensus_env *env,
                   const struct consensus_proposal *p, uint64_t hash) {
    if (!pending_has_room(c, env, p) || pending_put(c, env, p).err != E_OK) {
        return false;
    }
    promise(c, hash, p->ballot);
    remember_parent(c, hash, p->parent_hlc);
    return true;
}

void voter_answer(struct consensus *c, const struct consensus_env *env,
                  const struct consensus_ask *ask, struct consensus_answer *out) {
    const struct consensus_proposal *p = &ask->proposal;
    uint64_t hash = key_hash(c, p->app_id, p->key);
    const struct store_record record = key_record(env, p->app_id, p->key);
    *out = (struct consensus_answer){
        .record = record.stamp,
        .is_live = record.state == STORE_LIVE,
        .has_collected = store_stamp_is_none(&record.stamp) && !store_stamp_is_none(&ask->known) &&
                         store_covers(env->store, &ask->known),
    };
    out->is_granted = ask->phase == CONSENSUS_READ || admits(c, env, ask, hash, out);
    if (out->is_granted && ask->phase == CONSENSUS_PREPARE) {
        prepare(c, env, ask, hash, out);
    } else if (out->is_granted && ask->phase == CONSENSUS_ACCEPT) {
        out->is_granted = accept(c, env, p, hash);
    }
}
