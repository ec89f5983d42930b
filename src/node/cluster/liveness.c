/* SPDX-License-Identifier: Apache-2.0 */
/* Finds out which members run, so that no operator is told to stop one of them on chain. Replication cannot
 * tell: it ignores a member that awaits approval, and fails with one that is out of service. So a TLS handshake
 * with the member's wallet counts, as does a response to GetStatus, or an admitted member's report of either. */
#include <novakms/v1/node.pb-c.h>

#include "base/clock.h"
#include "cluster/internal.h"
#include "replica/voters.h"

#define TIMEOUT_MS 3000u

void cluster_note_alive(const struct cluster *c, const struct wallet *member, uint64_t at_ms) {
    (void)state_store_lock(c->cfg.shared->kv);
    replica_note_alive(c->cfg.shared->replica, member, at_ms);
    state_store_unlock(c->cfg.shared->kv, false);
}

static void on_status(const Novakms__V1__GetStatusResponse *response, void *closure_data) {
    struct peer *peer = closure_data;
    const uint64_t asked_at_ms = peer->liveness_at_ms;
    peer->liveness_at_ms = 0;
    if (response != NULL || rpc_channel_outcome(peer->channel)->executed == RPC_ANSWERED) {
        cluster_note_alive(peer->cluster, &peer->wallet, asked_at_ms);
    }
    if (response == NULL || !cluster_admits(peer)) {
        return;
    }
    /* Ages count from the request, so that a report cannot get fresher as members repeat it. */
    for (size_t i = 0; i < response->n_live_members && i < REPLICA_MEMBER_COUNT_MAX; i++) {
        const Novakms__V1__LiveMember *member = response->live_members[i];
        if (member->wallet.len == WALLET_BYTES && member->age_ms < asked_at_ms) {
            struct wallet wallet;
            memcpy(wallet.bytes, member->wallet.data, WALLET_BYTES);
            cluster_note_alive(peer->cluster, &wallet, asked_at_ms - member->age_ms);
        }
    }
}

static bool should_ask(const struct cluster *c, const struct peer *peer) {
    /* A member that replication keeps dialling needs no further attempts. */
    return peer->is_listed && peer->channel != NULL && peer->liveness_at_ms == 0 &&
           (rpc_channel_is_connected(peer->channel) || cluster_unreachable(c, peer) != NULL);
}

void cluster_check_liveness(struct cluster *c) {
    const Novakms__V1__GetStatusRequest request = NOVAKMS__V1__GET_STATUS_REQUEST__INIT;
    const uint64_t now_ms = clock_mono_ms();
    if (!c->cfg.checks_liveness || now_ms - c->liveness_at_ms < c->cfg.sync_interval_ms) {
        return;
    }
    c->liveness_at_ms = now_ms;
    for (struct peer *peer = c->peers; peer != NULL; peer = peer->next) {
        ProtobufCService *service =
            should_ask(c, peer)
                ? rpc_channel_service(peer->channel, &novakms__v1__node_service__descriptor)
                : NULL;
        if (service != NULL) {
            peer->liveness_at_ms = now_ms;
            rpc_channel_set_timeout(peer->channel, TIMEOUT_MS);
            novakms__v1__node_service__get_status(service, &request, on_status, peer);
        }
    }
}
