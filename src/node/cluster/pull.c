/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the replica's Pull and GetDigest requests. Digests are handled in their closure, and pages
 * in page.c. */
#include <stdlib.h>

#include "base/clock.h"
#include "cluster/internal.h"
#include "state/moment.h"

/* The timeout of a pull, in addition to its long-poll time. */
#define PULL_TIMEOUT_MS 10000u
#define DIGEST_TIMEOUT_MS 10000u
#define ENTRY_SPARE_COUNT 16u
#define HEARD_PER_MEMBER (REPLICA_HEARD_COUNT_MAX / REPLICA_MEMBER_COUNT_MAX)
#define TRIES 4
#define TODOS_MAX 1024u /* Per pass; further work waits for the next pass. */

/* One call to a member, until its closure has run. */
struct op {
    struct cluster *cluster;
    struct peer *peer;
    uint32_t ticket;
};

static struct op *op_make(struct peer *peer, uint32_t ticket) {
    struct op *op = calloc(1, sizeof(*op));
    if (op != NULL) {
        *op = (struct op){ .cluster = peer->cluster, .peer = peer, .ticket = ticket };
    }
    return op;
}

void cluster_pull_failed(struct cluster *c, uint32_t ticket, bool is_starting, const char *reason) {
    struct replica_now now;
    char plain[STATUS_TEXT_BYTES];
    cluster_plain(reason, plain, sizeof(plain));
    (void)state_lock_now(c->cfg.shared, &now);
    replica_pull_failed(c->cfg.shared->replica, ticket, is_starting, plain, &now);
    state_store_unlock(c->cfg.shared->kv, false);
    cluster_soon(c);
}

static void digest_failed(struct cluster *c, uint32_t ticket) {
    struct replica_now now;
    (void)state_lock_now(c->cfg.shared, &now);
    replica_digest_failed(c->cfg.shared->replica, ticket, &now);
    state_store_unlock(c->cfg.shared->kv, false);
}

/* ---- Pull ---- */

/* The member itself said that it is not in service. */
static bool says_starting(const struct rpc_outcome *outcome) {
    return outcome->executed == RPC_ANSWERED && outcome->status.code == STATUS_UNAVAILABLE;
}

static void on_pull(const Novakms__V1__PullResponse *answer, void *closure_data) {
    struct op *op = closure_data;
    struct cluster *c = op->cluster;
    const char *fault = answer == NULL ? NULL : cluster_response_fault(op->peer, answer->state);
    if (answer != NULL && fault == NULL && !cluster_admits(op->peer)) {
        fault = PEER_NOT_ADMITTED; /* Its admission has ended during a long poll. */
    }
    if (answer != NULL && fault == NULL) {
        cluster_take_page(op->peer, op->ticket, answer);
    } else if (answer != NULL) {
        cluster_pull_failed(c, op->ticket, false, fault);
    } else {
        const struct rpc_outcome *outcome = rpc_channel_outcome(op->peer->channel);
        /* Another build may respond next. But a host can drop a call, so that lifts no exclusion. */
        if (outcome->executed != RPC_ANSWERED && outcome->status.code != STATUS_CANCELLED &&
            cluster_excluded(c, op->peer) == NULL) {
            op->peer->named = (struct adoption_cluster){ 0 };
        }
        cluster_pull_failed(c, op->ticket, says_starting(outcome), outcome->status.text);
    }
    free(op);
}

/* Builds the request, with the local version vector in c->out. */
static RC make_request(struct cluster *c, uint32_t ticket, struct replica_request *request) {
    const struct state_shared *shared = c->cfg.shared;
    struct rc rc = ERR(TOO_BIG);
    for (unsigned i = 0; i < TRIES && rc.err == E_TOO_BIG; i++) {
        struct store *store = state_store_lock(shared->kv);
        size_t count = store_known_count(store) + ENTRY_SPARE_COUNT;
        size_t heard_count =
            HEARD_PER_MEMBER * replica_other_count(shared->replica) + ENTRY_SPARE_COUNT;
        state_store_unlock(shared->kv, false);
        struct store_known_entry *entries = arena_take(&c->out, count * sizeof(*entries));
        struct replica_heard *heard = arena_take(&c->out, heard_count * sizeof(*heard));
        ENSURE(entries != NULL && heard != NULL, NOMEM);
        const struct replica_ask ask = { ticket, entries, count };
        struct replica_now now;
        store = state_lock_now(shared, &now);
        rc = replica_pull_request(shared->replica, store, &ask, &now, request);
        request->heard = heard;
        request->heard_count = replica_heard_copy(shared->replica, heard, heard_count);
        state_store_unlock(shared->kv, false);
    }
    return rc;
}

const char *cluster_unreachable(const struct cluster *c, const struct peer *peer) {
    if (peer == NULL) {
        return "there is no connection to it";
    }
    if (peer->channel == NULL) {
        return peer->why != NULL ? peer->why : "this node's TLS credential has not been made yet";
    }
    if (!cluster_admits(peer)) {
        return PEER_NOT_ADMITTED;
    }
    uint64_t ttl_ms = c->cfg.members_ttl_ms;
    if (clock_mono_ms() > c->members_at_ms + ttl_ms) {
        return "the list of members is older than PEER_CACHE_TTL_SECONDS";
    }
    return cluster_excluded(c, peer);
}

/* Records the start of a snapshot. */
static void note_snapshot(struct cluster *c) {
    if (c->is_complete || c->snapshot_at_us != 0) {
        return;
    }
    struct replica_stats stats;
    (void)state_store_lock(c->cfg.shared->kv);
    replica_stats(c->cfg.shared->replica, &stats);
    state_store_unlock(c->cfg.shared->kv, false);
    c->snapshot_at_us = clock_mono_us();
    c->snapshot_record_count = stats.record_count;
    c->snapshot_applied_count = stats.applied_count;
}

static RC send_pull(struct cluster *c, struct peer *peer, uint32_t ticket) {
    struct replica_request request;
    Novakms__V1__PullRequest *message = NULL;
    TRY(make_request(c, ticket, &request));
    TRY(peer_pull_request_out(&request, &c->out, &message));
    ProtobufCService *service =
        rpc_channel_service(peer->channel, &novakms__v1__peer_service__descriptor);
    struct op *op = op_make(peer, ticket);
    if (service == NULL || op == NULL) {
        free(op);
        return ERR(NOMEM);
    }
    note_snapshot(c);
    rpc_channel_set_timeout(peer->channel, request.wait_ms + PULL_TIMEOUT_MS);
    novakms__v1__peer_service__pull(service, message, on_pull, op);
    peer->pull_ticket = ticket;
    peer->pull_call = rpc_channel_last_call(peer->channel);
    return OK;
}

void cluster_pull(struct cluster *c, const struct replica_todo *todo) {
    struct peer *peer = cluster_find(c, &todo->wallet);
    if (peer != NULL && peer->channel != NULL && cluster_excluded(c, peer) != NULL &&
        cluster_probe(peer, todo)) {
        return;
    }
    const char *why = cluster_unreachable(c, peer);
    if (why != NULL) {
        cluster_pull_failed(c, todo->ticket, false, why);
        return;
    }
    ASSERT(peer != NULL); /* An unknown peer is unreachable. */
    if (todo->ended != 0 && todo->ended == peer->pull_ticket) {
        rpc_channel_cancel(peer->channel, peer->pull_call);
    }
    struct rc rc = send_pull(c, peer, todo->ticket);
    arena_reset(&c->out);
    if (rc.err != E_OK && rc.err != E_NOT_FOUND) {
        cluster_pull_failed(c, todo->ticket, false, err_text(rc.err));
    }
}

/* ---- Digests ---- */

static void take_digests(struct cluster *c, uint32_t ticket,
                         const Novakms__V1__GetDigestResponse *in) {
    const struct state_shared *shared = c->cfg.shared;
    struct peer_digests page;
    struct status why = { 0 };
    if (!peer_digests_in(in, &c->limits, &c->in, &page, &why)) {
        digest_failed(c, ticket);
        return;
    }
    const struct replica_digests theirs = { .ticket = ticket,
                                            .state = page.state,
                                            .known = page.known,
                                            .at = page.digests,
                                            .count = page.count,
                                            .more = page.more };
    struct replica_now now;
    (void)state_lock_now(shared, &now);
    replica_digest_end(shared->replica, &theirs, &now);
    state_store_unlock(shared->kv, false);
}

static void on_digest(const Novakms__V1__GetDigestResponse *answer, void *closure_data) {
    struct op *op = closure_data;
    struct cluster *c = op->cluster;
    if (answer != NULL && cluster_response_fault(op->peer, answer->state) == NULL) {
        take_digests(c, op->ticket, answer);
        arena_reset(&c->in);
    } else {
        digest_failed(c, op->ticket);
    }
    free(op);
    cluster_soon(c);
}

/* Takes ownership of op, which the closure frees. */
static void send_digest(struct cluster *c, struct op *op, uint64_t after_app_id) {
    const struct state_shared *shared = c->cfg.shared;
    struct replica_state state;
    Novakms__V1__GetDigestRequest request = NOVAKMS__V1__GET_DIGEST_REQUEST__INIT;
    struct replica_now now;
    const struct store *store = state_lock_now(shared, &now);
    replica_own_state(shared->replica, store, &now, &state);
    state_store_unlock(shared->kv, false);
    ProtobufCService *service =
        rpc_channel_service(op->peer->channel, &novakms__v1__peer_service__descriptor);
    struct rc rc = peer_state_out(&state, &c->out, &request.state);
    if (rc.err == E_OK && service != NULL) {
        request.after_app_id = after_app_id;
        rpc_channel_set_timeout(op->peer->channel, DIGEST_TIMEOUT_MS);
        novakms__v1__peer_service__get_digest(service, &request, on_digest, op);
    }
    arena_reset(&c->out);
    if (rc.err != E_OK || service == NULL) {
        digest_failed(c, op->ticket);
        free(op);
    }
}

static void start_digest(struct cluster *c, const struct replica_todo *todo) {
    struct peer *peer = cluster_find(c, &todo->wallet);
    struct op *op = cluster_unreachable(c, peer) == NULL ? op_make(peer, todo->ticket) : NULL;
    if (op == NULL) {
        digest_failed(c, todo->ticket);
        return;
    }
    send_digest(c, op, todo->after_app_id);
}

/* ---- The pump ---- */

uint64_t cluster_pump(struct cluster *c) {
    const struct state_shared *shared = c->cfg.shared;
    struct replica_todo todo = { 0 };
    for (unsigned i = 0; i < TODOS_MAX; i++) {
        struct replica_now now;
        const struct store *store = state_lock_now(shared, &now);
        replica_next(shared->replica, store, &now, &todo);
        state_store_unlock(shared->kv, false);
        switch (todo.kind) {
        case REPLICA_IDLE:
            return todo.at_ms;
        case REPLICA_PULL:
            cluster_pull(c, &todo);
            break;
        case REPLICA_DIGEST:
            start_digest(c, &todo);
            break;
        }
    }
    return clock_mono_ms();
}
