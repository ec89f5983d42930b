/* SPDX-License-Identifier: Apache-2.0 */
/* Polls the members' generations of the master secret, and tracks which members were built for this
 * node's cluster. The others get no request, because requests carry proposed values and acknowledge writes. */
#include <novakms/v1/node.pb-c.h>
#include <stdlib.h>

#include "base/log.h"
#include "cluster/internal.h"

#define TIMEOUT_MS 3000u

/* ---- The contracts ---- */

const char *cluster_excluded(const struct cluster *c, const struct peer *peer) {
    return peer_cluster_fault(c->cfg.shared, &peer->named);
}

const char *cluster_note_state(struct peer *peer, const Novakms__V1__PeerState *state) {
    static const Novakms__V1__PeerState none = NOVAKMS__V1__PEER_STATE__INIT;
    struct status why = { 0 };
    if (!peer_cluster_in(state == NULL ? &none : state, &peer->named, &why)) {
        return "its response has an address of the wrong size";
    }
    const char *fault = cluster_excluded(peer->cluster, peer);
    if (fault != NULL) {
        char wallet[WALLET_TEXT_BYTES];
        /* Event peer.other_cluster: A member was built for another chain, app id or contract, and is ignored. */
        LOG_LIMITED(WARN, "peer.other_cluster", "wallet=%s reason=\"%s\"",
                    wallet_format(&peer->wallet, wallet), fault);
    }
    return fault;
}

const char *cluster_note_status(struct peer *peer, const Novakms__V1__GetStatusResponse *status) {
    const Novakms__V1__PeerState named = { .chain_id = status->chain_id,
                                           .kms_app_id = status->kms_app_id,
                                           .app_registry = status->app_registry,
                                           .generations_contract = status->generations_contract };
    return cluster_note_state(peer, &named);
}

/* Returns true if the peer can hold this node's generations. */
static bool has_contract(const struct peer *peer) {
    return cluster_excluded(peer->cluster, peer) == NULL &&
           !wallet_is_zero(&peer->named.kms_generations);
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
    const char *fault = cluster_note_state(peer, state);
    if (fault != NULL) {
        return fault;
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
    const char *fault = answer != NULL ? cluster_note_status(peer, answer)
                                       : rpc_channel_outcome(peer->channel)->status.text;
    if (probe->todo.kind == REPLICA_IDLE) {
        peer->is_polled = false;
    } else if (fault == NULL) {
        cluster_pull(peer->cluster, &probe->todo);
    } else {
        cluster_pull_failed(peer->cluster, probe->todo.ticket, false, fault);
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
        const Novakms__V1__PeerState named = { .chain_id = answer->chain_id,
                                               .kms_registry = answer->kms_registry,
                                               .generations_contract =
                                                   answer->generations_contract };
        (void)cluster_note_state(peer, &named);
    }
    const struct cluster_report report = { .wallet = peer->wallet,
                                           .response = has_contract(peer) ? answer : NULL,
                                           .is_trusted = cluster_unreachable(c, peer) == NULL };
    c->cfg.report_cb(c->cfg.ctx, &report);
}

static bool send_poll(struct peer *peer) {
    if (!has_contract(peer)) {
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
