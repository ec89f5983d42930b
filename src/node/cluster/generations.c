/* SPDX-License-Identifier: Apache-2.0 */
/* Polls the members' generations of the master secret, and tracks which members have this node's
 * KMSGenerations contract. A rotated cluster sends no request to the others, because requests carry
 * proposed values and acknowledge writes. */
#include <novakms/v1/node.pb-c.h>
#include <stdlib.h>

#include "cluster/internal.h"

#define TIMEOUT_MS 3000u

/* ---- The contract ---- */

const char *cluster_excluded(const struct cluster *c, const struct peer *peer) {
    const atomic_bool *is_required = c->cfg.shared->requires_generations;
    return peer->has_contract || is_required == NULL || !atomic_load(is_required)
               ? NULL
               : PEER_LACKS_CONTRACT;
}

bool cluster_note_contract(struct peer *peer, ProtobufCBinaryData contract) {
    const struct wallet *own = &peer->cluster->cfg.shared->kms_generations;
    peer->has_contract = span_equal((struct span){ contract.data, contract.len }, wallet_span(own));
    return cluster_excluded(peer->cluster, peer) == NULL;
}

bool cluster_note_state(struct peer *peer, const Novakms__V1__PeerState *state) {
    const ProtobufCBinaryData none = { 0 };
    return cluster_note_contract(peer, state == NULL ? none : state->generations_contract);
}

/* ---- The branch ---- */

bool cluster_shares_branch(const struct peer *peer, const Novakms__V1__PeerState *state) {
    static const uint8_t none[KEYS_HASH_BYTES];
    const struct state_shared *shared = peer->cluster->cfg.shared;
    const bool has_hash = state != NULL && state->generation_hash.len == KEYS_HASH_BYTES;
    return shared->shares_branch_cb == NULL ||
           shared->shares_branch_cb(shared->branch_ctx, &peer->wallet, peer->cluster->data_hash,
                                    has_hash ? state->generation_hash.data : none);
}

const char *cluster_response_fault(struct peer *peer, const Novakms__V1__PeerState *state) {
    if (!cluster_note_state(peer, state)) {
        return PEER_LACKS_CONTRACT;
    }
    peer->was_off_branch = !cluster_shares_branch(peer, state);
    return peer->was_off_branch ? PEER_OTHER_BRANCH : NULL;
}

/* ---- Probing ---- */

/* A GetStatus call, until its closure has run. */
struct probe {
    struct peer *peer;
    struct replica_todo todo; /* The pull that waits for it, or REPLICA_IDLE for a poll. */
};

static void on_probe(const Novakms__V1__GetStatusResponse *answer, void *closure_data) {
    struct probe *probe = closure_data;
    struct peer *peer = probe->peer;
    const bool is_accepted =
        answer != NULL && cluster_note_contract(peer, answer->generations_contract);
    if (probe->todo.kind == REPLICA_IDLE) {
        peer->is_polled = false;
    } else if (is_accepted) {
        cluster_pull(peer->cluster, &probe->todo);
    } else {
        cluster_pull_failed(peer->cluster, probe->todo.ticket, false,
                            answer != NULL ? PEER_LACKS_CONTRACT
                                           : rpc_channel_outcome(peer->channel)->status.text);
    }
    free(probe);
}

bool cluster_probe(struct peer *peer, const struct replica_todo *todo) {
    const Novakms__V1__GetStatusRequest request = NOVAKMS__V1__GET_STATUS_REQUEST__INIT;
    ProtobufCService *service =
        rpc_channel_service(peer->channel, &novakms__v1__node_service__descriptor);
    struct probe *probe = service == NULL ? NULL : malloc(sizeof(*probe));
    if (probe == NULL) {
        return false;
    }
    *probe = (struct probe){ peer, *todo };
    rpc_channel_set_timeout(peer->channel, TIMEOUT_MS);
    novakms__v1__node_service__get_status(service, &request, on_probe, probe);
    return true;
}

/* ---- Polling ---- */

static void on_report(const Novakms__V1__GetRotationResponse *answer, void *closure_data) {
    struct peer *peer = closure_data;
    const struct cluster *c = peer->cluster;
    peer->is_polled = false;
    if (answer != NULL) {
        (void)cluster_note_contract(peer, answer->generations_contract);
    }
    const struct cluster_report report = { .wallet = peer->wallet,
                                           .response = peer->has_contract ? answer : NULL,
                                           .is_trusted = cluster_unreachable(c, peer) == NULL };
    c->cfg.report_cb(c->cfg.ctx, &report);
}

static bool send_poll(struct peer *peer) {
    if (!peer->has_contract) {
        return cluster_probe(peer, &(struct replica_todo){ .kind = REPLICA_IDLE });
    }
    Novakms__V1__GetRotationRequest request = NOVAKMS__V1__GET_ROTATION_REQUEST__INIT;
    ProtobufCService *service =
        rpc_channel_service(peer->channel, &novakms__v1__rotation_service__descriptor);
    if (service != NULL) {
        request.is_brief = true;
        rpc_channel_set_timeout(peer->channel, TIMEOUT_MS);
        novakms__v1__rotation_service__get_rotation(service, &request, on_report, peer);
    }
    return service != NULL;
}

static void start(struct cluster *c, struct cluster_job *job) {
    for (struct peer *peer = c->peers; peer != NULL; peer = peer->next) {
        if (!peer->is_listed || peer->channel == NULL || peer->is_polled) {
            continue;
        }
        peer->is_polled = true; /* The closure may run at once. */
        if (!send_poll(peer)) {
            peer->is_polled = false;
        }
    }
    cluster_job_done(c, job);
}

void cluster_poll_generations(struct cluster *cluster) {
    struct cluster_job job = { .start = start };
    (void)cluster_job_run(cluster, &job);
}
