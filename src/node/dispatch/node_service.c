/* SPDX-License-Identifier: Apache-2.0 */
/* The GetStatus and ListNodes methods of NodeService (node_service.h). */
#include "dispatch/node_service.h"

#include "base/clock.h"
#include "ethereum/sources.h"
#include "replica/voters.h"
#include "rpc/server.h"
#include "state/audit_gaps.h"
#include "state/degraded.h"
#include "state/stranded.h"

static void fail_nomem(struct rpc_call *call) {
    struct status why = { 0 };
    status_set(&why, STATUS_UNAVAILABLE, "the node is out of memory for this call; try again");
    rpc_call_fail(call, &why, NULL);
}

/* Copies bytes into the arena. Returns no data if memory is out. */
static ProtobufCBinaryData bytes_out(struct arena *arena, struct span in) {
    uint8_t *copy = arena_take(arena, in.len);
    if (copy == NULL) {
        return (ProtobufCBinaryData){ 0 };
    }
    memcpy(copy, in.ptr, in.len);
    return (ProtobufCBinaryData){ in.len, copy };
}

static char *text_out(struct arena *arena, const char *text) {
    return (char *)bytes_out(arena, (struct span){ (const uint8_t *)text, strlen(text) + 1 }).data;
}

/* The response borrows from the snapshot. */
static void add_kept(struct state_kept *kept, ProtobufCBinaryData *former,
                     Novakms__V1__GetStatusResponse *out) {
    static const uint8_t none[STATE_HASH_BYTES];
    const struct span next = { kept->next, sizeof(kept->next) };
    for (size_t i = 0; i < kept->former_count; i++) {
        former[i] = (ProtobufCBinaryData){ STATE_HASH_BYTES, kept->former[i] };
    }
    out->n_former_secret_hashes = kept->former_count;
    out->former_secret_hashes = former;
    if (!span_equal(next, (struct span){ none, sizeof(none) })) {
        out->next_secret_hash = (ProtobufCBinaryData){ sizeof(kept->next), kept->next };
    }
}

/* The response borrows from the snapshot. */
static void add_origin(struct keys_origin *origin, struct arena *arena,
                       Novakms__V1__GetStatusResponse *out) {
    uint8_t *signature = origin->signature.bytes;
    out->secret_origin = origin->kind != NULL ? text_out(arena, origin->kind) : NULL;
    if (!wallet_is_zero(&origin->giver)) {
        out->secret_giver = (ProtobufCBinaryData){ WALLET_BYTES, origin->giver.bytes };
    }
    if (!span_is_zero((struct span){ signature, ETH_SIGNATURE_BYTES })) {
        out->secret_origin_signature = (ProtobufCBinaryData){ ETH_SIGNATURE_BYTES, signature };
    }
}

/* Returns false without memory. */
static bool add_signers(struct state_status *status, struct arena *arena,
                        Novakms__V1__GetStatusResponse *out) {
    struct state_signers *signers = arena_take(arena, sizeof(*signers));
    out->statement_signers =
        arena_take(arena, (GENERATION_MAX + 1) * sizeof(Novakms__V1__StatementSigner *));
    if (signers == NULL || out->statement_signers == NULL) {
        return false;
    }
    state_status_signers(status, signers);
    for (uint32_t generation = 0; generation <= GENERATION_MAX; generation++) {
        if (wallet_is_zero(&signers->at[generation])) {
            continue;
        }
        Novakms__V1__StatementSigner *signer = arena_take(arena, sizeof(*signer));
        if (signer == NULL) {
            return false;
        }
        novakms__v1__statement_signer__init(signer);
        signer->generation = generation;
        signer->address = (ProtobufCBinaryData){ WALLET_BYTES, signers->at[generation].bytes };
        out->statement_signers[out->n_statement_signers++] = signer;
        if (generation == 0) {
            out->statement_signer = signer->address;
        }
    }
    return true;
}

/* Returns false without memory. */
static bool add_degraded(const struct feature_env *env, const struct state_snapshot *now,
                         struct arena *arena, Novakms__V1__GetStatusResponse *out) {
    struct state_degraded *state = arena_take(arena, sizeof(*state));
    Novakms__V1__Degradation *items = arena_take(arena, DEGRADED_CAUSE_COUNT * sizeof(*items));
    out->degraded = arena_take(arena, DEGRADED_CAUSE_COUNT * sizeof(Novakms__V1__Degradation *));
    if (state == NULL || items == NULL || out->degraded == NULL) {
        return false;
    }
    state_degraded_read(now, env->status, clock_mono_ms(), state);
    for (size_t i = 0; i < DEGRADED_CAUSE_COUNT; i++) {
        if (state->at[i].applies) {
            novakms__v1__degradation__init(&items[i]);
            items[i].cause = state->at[i].cause;
            items[i].detail = state->at[i].detail;
            items[i].fails = state->at[i].fails;
            items[i].action = state->at[i].action;
            out->degraded[out->n_degraded++] = &items[i];
        }
    }
    return true;
}

/* Returns false without memory. */
static bool add_live_members(const struct state_shared *shared, struct arena *arena,
                             Novakms__V1__GetStatusResponse *out) {
    struct replica_alive *alive = arena_take(arena, REPLICA_MEMBER_COUNT_MAX * sizeof(*alive));
    if (alive == NULL) {
        return false;
    }
    (void)state_store_lock(shared->kv);
    const size_t count = replica_alive(shared->replica, alive);
    state_store_unlock(shared->kv, false);
    if (count == 0) {
        return true;
    }
    Novakms__V1__LiveMember *items = arena_take(arena, count * sizeof(*items));
    out->live_members = arena_take(arena, count * sizeof(Novakms__V1__LiveMember *));
    if (items == NULL || out->live_members == NULL) {
        return false;
    }
    const uint64_t now_ms = clock_mono_ms();
    for (size_t i = 0; i < count; i++) {
        novakms__v1__live_member__init(&items[i]);
        items[i].wallet = (ProtobufCBinaryData){ WALLET_BYTES, alive[i].wallet.bytes };
        items[i].age_ms = now_ms - alive[i].at_ms;
        out->live_members[out->n_live_members++] = &items[i];
    }
    return true;
}

/* Returns false without memory. */
static bool add_voters(const struct state_shared *shared, struct arena *arena,
                       Novakms__V1__GetStatusResponse *out) {
    Novakms__V1__VoterReport *report = arena_take(arena, sizeof(*report));
    ProtobufCBinaryData *items = arena_take(arena, VOTER_COUNT_MAX * sizeof(*items));
    struct wallet *wallets = arena_take(arena, VOTER_COUNT_MAX * sizeof(*wallets));
    struct voters_view view;
    struct voters_health health;
    if (report == NULL || items == NULL || wallets == NULL) {
        return false;
    }
    novakms__v1__voter_report__init(report);
    (void)state_store_lock(shared->kv);
    report->n_voters = replica_voter_wallets(shared->replica, wallets);
    replica_voters(shared->replica, &view);
    replica_health(shared->replica, &health);
    state_store_unlock(shared->kv, false);
    for (size_t i = 0; i < report->n_voters; i++) {
        items[i] = (ProtobufCBinaryData){ WALLET_BYTES, wallets[i].bytes };
    }
    report->voters = items;
    report->is_voting = view.own_idx < view.count && health.can_write && health.can_read;
    report->reaches_all = health.working_count == view.count;
    out->voter_report = report->n_voters > 0 ? report : NULL;
    return true;
}

/* Returns false without memory. */
static bool add_sources(struct sources *sources, struct arena *arena,
                        Novakms__V1__GetStatusResponse *out) {
    if (sources == NULL) {
        return true;
    }
    struct sources_report *at = arena_take(arena, SOURCES_COUNT_MAX * sizeof(*at));
    Novakms__V1__ChainSource *items = arena_take(arena, SOURCES_COUNT_MAX * sizeof(*items));
    out->chain_sources = arena_take(arena, SOURCES_COUNT_MAX * sizeof(Novakms__V1__ChainSource *));
    if (at == NULL || items == NULL || out->chain_sources == NULL) {
        return false;
    }
    out->n_chain_sources = sources_report(sources, at);
    for (size_t i = 0; i < out->n_chain_sources; i++) {
        novakms__v1__chain_source__init(&items[i]);
        items[i].host = text_out(arena, at[i].host);
        items[i].state = text_out(arena, sources_state_name(at[i].state));
        items[i].detail = at[i].detail;
        items[i].head_block = at[i].head_block;
        out->chain_sources[i] = &items[i];
        if (items[i].host == NULL || items[i].state == NULL) {
            return false;
        }
    }
    return true;
}

/* Returns false without memory. */
static bool add_losses(const struct method_call *m, const uint8_t *root,
                       Novakms__V1__GetStatusResponse *out) {
    const struct state_shared *shared = &m->env->shared;
    const struct state_own own = { shared, root, state_clock_unix_ms(shared->clock, m->now_ms) };
    struct audit_loss at[AUDIT_LOSS_COUNT_MAX];
    Novakms__V1__LossReport *report = arena_take(m->arena, sizeof(*report));
    size_t count = 0;
    if (report == NULL || audit_gaps_losses(&own, at, &count).err != E_OK) {
        return false;
    }
    novakms__v1__loss_report__init(report);
    report->losses = arena_take(m->arena, count * sizeof(Novakms__V1__Loss *));
    for (size_t i = 0; i < count; i++) {
        const char *cause = at[i].cause == AUDIT_GAP_DATA_LOST       ? "data_lost"
                            : at[i].cause == AUDIT_GAP_MAJORITY_LOST ? "majority_lost"
                            : at[i].cause == AUDIT_GAP_ISOLATED      ? "unconfirmed"
                                                                     : "unknown";
        Novakms__V1__Loss *loss = arena_take(m->arena, sizeof(*loss));
        if (loss == NULL || report->losses == NULL) {
            return false;
        }
        novakms__v1__loss__init(loss);
        loss->cause = (char *)(uintptr_t)cause; /* A response is only read. */
        loss->id = at[i].id;
        loss->unix_ms = at[i].unix_ms;
        loss->backup_unix_ms = at[i].backup_unix_ms;
        report->losses[report->n_losses++] = loss;
    }
    out->loss_report = report;
    return true;
}

static const char *cause_of(const struct state_readiness *readiness) {
    if (state_has_standing(readiness, STANDING_BLIND)) {
        return "chain_unknown";
    }
    return state_has_standing(readiness, STANDING_UNAPPROVED) ? "approval_required" : "not_ready";
}

void dispatch_get_status(const struct method_call *m, const Novakms__V1__GetStatusRequest *in,
                         Novakms__V1__GetStatusResponse_Closure closure) {
    (void)in;
    const struct state_status_cfg *cfg = state_status_cfg(m->env->status);
    struct rpc_call *call = m->rpc;
    struct arena *arena = rpc_call_arena(call);
    struct state_snapshot now;
    state_status_read(m->env->status, uv_now(rpc_call_loop(call)), &now);
    (void)state_status_read_store(&m->env->shared, NULL, &now);
    Novakms__V1__DataStoreStatus data = NOVAKMS__V1__DATA_STORE_STATUS__INIT;
    data.namespaces = now.store.namespace_count;
    data.total_keys = now.store.key_count;
    data.total_bytes = now.store.bytes;
    data.tombstones = now.store.tombstone_count;
    ProtobufCBinaryData writer = { sizeof(now.writer), now.writer };
    Novakms__V1__GetStatusResponse out;
    novakms__v1__get_status_response__init(&out); /* The INIT macro casts a const away. */
    out.serving = now.serving;
    out.reason = now.why.text;
    add_origin(&now.origin, arena, &out);
    out.cause = text_out(arena, now.serving ? "" : cause_of(&m->env->readiness));
    out.version = text_out(arena, cfg->version);
    out.uptime_ms = now.uptime_ms;
    out.wallet = bytes_out(arena, wallet_span(&now.wallet));
    out.chain_id = cfg->chain_id;
    out.kms_app_id = cfg->kms_app_id;
    out.master_secret_hash = bytes_out(arena, (struct span){ now.master_hash, STATE_HASH_BYTES });
    out.n_writers = 1;
    out.writers = &writer;
    out.data_store = &data;
    out.total_instances = now.member_count;
    out.collecting = now.collecting;
    out.collected_from = now.collected_from;
    struct wallet contract = cfg->kms_generations;
    if (!wallet_is_zero(&contract)) {
        out.generations_contract = (ProtobufCBinaryData){ WALLET_BYTES, contract.bytes };
    }
    struct wallet registry = cfg->app_registry;
    if (!wallet_is_zero(&registry)) {
        out.app_registry = (ProtobufCBinaryData){ WALLET_BYTES, registry.bytes };
    }
    ProtobufCBinaryData former[STATE_FORMER_COUNT_MAX];
    add_kept(&now.kept, former, &out);
    if (out.version == NULL || out.wallet.data == NULL || out.master_secret_hash.data == NULL ||
        !add_signers(m->env->status, arena, &out) || !add_degraded(m->env, &now, arena, &out) ||
        !add_sources(m->env->shared.sources, arena, &out) ||
        (now.serving && !add_losses(m, now.master_hash, &out)) ||
        (now.serving && !add_voters(&m->env->shared, arena, &out)) ||
        !add_live_members(&m->env->shared, arena, &out)) {
        fail_nomem(call);
        return;
    }
    closure(&out, m->rpc);
}

struct listing {
    struct arena *arena;
    struct wallet self;
    Novakms__V1__Node **nodes;
    size_t count;
    bool failed;
};

static bool add_node(void *ctx, const struct auth_instance *member) {
    struct listing *listing = ctx;
    Novakms__V1__Node *node = arena_take(listing->arena, sizeof(*node));
    if (node == NULL) {
        listing->failed = true;
        return false;
    }
    novakms__v1__node__init(node);
    node->wallet = bytes_out(listing->arena, wallet_span(&member->wallet));
    node->url = text_out(listing->arena, member->url);
    node->instance_id = member->id;
    node->version_id = member->version_id;
    node->is_self = wallet_equal(&member->wallet, &listing->self);
    listing->failed = node->wallet.data == NULL || node->url == NULL;
    listing->nodes[listing->count] = node;
    listing->count++;
    return !listing->failed;
}

void dispatch_list_nodes(const struct method_call *m, const Novakms__V1__ListNodesRequest *in,
                         Novakms__V1__ListNodesResponse_Closure closure) {
    (void)in;
    struct rpc_call *call = m->rpc;
    struct state_snapshot now;
    state_status_read(m->env->status, uv_now(rpc_call_loop(call)), &now);
    struct listing listing = { .arena = rpc_call_arena(call), .self = now.wallet };
    listing.nodes =
        arena_take(listing.arena, REGISTRY_MEMBER_COUNT_MAX * sizeof(Novakms__V1__Node *));
    if (listing.nodes == NULL) {
        fail_nomem(call);
        return;
    }
    state_status_each_member(m->env->status, add_node, &listing);
    if (listing.failed) {
        fail_nomem(call);
        return;
    }
    Novakms__V1__ListNodesResponse out = NOVAKMS__V1__LIST_NODES_RESPONSE__INIT;
    out.n_nodes = listing.count;
    out.nodes = listing.nodes;
    closure(&out, m->rpc);
}
