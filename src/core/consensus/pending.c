/* SPDX-License-Identifier: Apache-2.0 */
/* The proposals that this voter has accepted and whose records have not reached its store: at most one
 * per key. Their memory is bounded by refusing an Accept, never by eviction. */
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "consensus/internal.h"

/* One application may use this fraction of each limit. */
#define APP_SHARE 4u

uint64_t key_hash(const struct consensus *c, uint64_t app_id, struct span key) {
    const struct siphash_key app_key = { c->hash_key.k0 ^ app_id, c->hash_key.k1 };
    return siphash(&app_key, key);
}

struct store_record key_record(const struct consensus_env *env, uint64_t app_id, struct span key) {
    struct store_record record;
    struct rc rc = store_get(env->store, app_id, key, env->now.unix_ms, &record);
    if (rc.err != E_OK && store_stamp_is_none(&record.stamp)) {
        record.state = STORE_TOMBSTONE;
    }
    return record;
}

static void copy_bytes(struct consensus_proposal *p, uint8_t *to) {
    memcpy(to, p->key.ptr, p->key.len);
    if (p->ciphertext.len > 0) {
        memcpy(to + p->key.len, p->ciphertext.ptr, p->ciphertext.len);
    }
    p->key.ptr = to;
    p->ciphertext.ptr = to + p->key.len;
}

struct pending *pending_copy(const struct consensus_proposal *p) {
    struct pending *copy = malloc(sizeof(*copy) + proposal_bytes(p));
    if (copy != NULL) {
        *copy = (struct pending){ .proposal = *p };
        copy_bytes(&copy->proposal, copy->bytes);
    }
    return copy;
}

RC proposal_move(struct consensus_proposal *p, struct arena *arena) {
    uint8_t *bytes = arena_take(arena, proposal_bytes(p));
    ENSURE(bytes != NULL, NOMEM);
    copy_bytes(p, bytes);
    return OK;
}

/* Below the horizon the record that replaced the proposal may be a tombstone that was collected. */
bool proposal_is_obsolete(const struct consensus_env *env, const struct consensus_proposal *p) {
    uint64_t horizon_hlc = store_horizon_hlc(env->store);
    /* An earlier ballot may have committed it. If that record has expired and was collected, completing the
     * proposal again would revive the value. */
    bool may_be_collected = p->expires_unix_ms != 0 && p->expires_unix_ms <= env->now.unix_ms &&
                            p->version.hlc <= horizon_hlc;
    return p->ballot <= horizon_hlc || may_be_collected ||
           p->ballot <= key_record(env, p->app_id, p->key).stamp.hlc;
}

struct pending *pending_find(const struct consensus *c, uint64_t hash,
                             const struct consensus_proposal *p) {
    struct pending *at = slot_of(c, hash)->pendings;
    while (at != NULL &&
           (at->proposal.app_id != p->app_id || !span_equal(at->proposal.key, p->key))) {
        at = at->chain;
    }
    return at;
}

static void drop(struct consensus *c, struct pending *pending) {
    struct pending **at = &slot_of(c, pending->hash)->pendings;
    while (*at != pending) {
        at = &(*at)->chain;
    }
    *at = pending->chain;
    DL_DELETE(c->pendings, pending);
    c->stats.pending_count--;
    c->pending_bytes -= proposal_bytes(&pending->proposal);
    free(pending);
}

void pending_sweep(struct consensus *c, const struct consensus_env *env, bool is_full) {
    for (struct pending *at = c->pendings, *next = NULL; at != NULL; at = next) {
        next = at->next;
        if (proposal_is_obsolete(env, &at->proposal)) {
            drop(c, at);
        } else if (!is_full) {
            return;
        }
    }
}

void pending_clear(struct consensus *c) {
    for (struct pending *at = c->pendings, *next = NULL; at != NULL; at = next) {
        next = at->next;
        drop(c, at);
    }
}

/* Proposals, and the bytes of their keys and values. */
struct usage {
    size_t count;
    size_t bytes;
};

static bool is_within(struct usage usage, struct usage limit, unsigned share) {
    return usage.count <= limit.count / share && usage.bytes <= limit.bytes / share;
}

bool pending_has_room(struct consensus *c, const struct consensus_env *env,
                      const struct consensus_proposal *p) {
    /* Voters that are full of different proposals could never complete any of them. A proposal from an
     * earlier ballot may therefore use the room of all voters together. */
    size_t factor = p->ballot > p->version.hlc ? c->voters.count : 1;
    const struct usage limit = { factor * c->cfg.pending_count_max,
                                 factor * c->cfg.pending_bytes_max };
    struct usage app = { 1, proposal_bytes(p) };
    pending_sweep(c, env, false);
    if (is_within((struct usage){ c->stats.pending_count + 1, c->pending_bytes + app.bytes }, limit,
                  APP_SHARE)) {
        return true;
    }
    pending_sweep(c, env, true);
    const struct pending *replaced = pending_find(c, key_hash(c, p->app_id, p->key), p);
    if (replaced != NULL && proposal_bytes(&replaced->proposal) >= app.bytes) {
        return true;
    }
    const struct usage all = { c->stats.pending_count + 1, c->pending_bytes + app.bytes };
    for (const struct pending *at = c->pendings; at != NULL; at = at->next) {
        app.count += at->proposal.app_id == p->app_id ? 1 : 0;
        app.bytes += at->proposal.app_id == p->app_id ? proposal_bytes(&at->proposal) : 0;
    }
    return is_within(all, limit, 1) && (app.count == 1 || is_within(app, limit, APP_SHARE));
}

RC pending_put(struct consensus *c, const struct consensus_env *env,
               const struct consensus_proposal *p) {
    uint64_t hash = key_hash(c, p->app_id, p->key);
    struct pending *old = pending_find(c, hash, p);
    if (old != NULL && old->proposal.ballot >= p->ballot) {
        return OK;
    }
    struct pending *copy = pending_copy(p);
    ENSURE(copy != NULL, NOMEM);
    if (old != NULL) {
        drop(c, old);
    }
    copy->hash = hash;
    copy->sequence = ++c->last_sequence;
    copy->cleanup_at_ms =
        env->now.mono_ms + c->cfg.cleanup_ms + env->now.random % c->cfg.cleanup_ms;
    copy->chain = slot_of(c, hash)->pendings;
    slot_of(c, hash)->pendings = copy;
    DL_APPEND(c->pendings, copy);
    c->stats.pending_count++;
    c->pending_bytes += proposal_bytes(p);
    return OK;
}
