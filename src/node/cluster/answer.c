/* SPDX-License-Identifier: Apache-2.0 */
/* PeerService's lifecycle, and the check of contracts and generations that all its methods share (answer.h). */
#include "cluster/answer.h"

#include <stdlib.h>

#include "audit/audit.h"
#include "cluster/answer_internal.h"
#include "crypto/random.h"

#define SHARE_WALLET_COUNT_MAX 1024u

void peer_fail(const struct peer_service *peer, struct rpc_call *call, const struct status *why) {
    if (why->code == STATUS_PERMISSION_DENIED) {
        audit_note(peer->cfg.shared->audit, AUDIT_CALLER_REFUSED, NULL,
                   "reason=\"a member may not have the data or the master secret\"");
    }
    rpc_call_fail(call, why, NULL);
}

void peer_fail_nomem(struct rpc_call *call) {
    struct status why = { 0 };
    status_set(&why, STATUS_UNAVAILABLE, "the node is out of memory for this call; try again");
    rpc_call_fail(call, &why, NULL);
}

bool peer_has_contract(const struct peer_service *peer, const struct replica_state *sender) {
    return wallet_equal(&sender->cluster.kms_generations, &peer->cfg.shared->kms_generations);
}

bool peer_pass_generations(const struct peer_service *peer, struct rpc_call *call,
                           const struct replica_state *sender) {
    const struct state_shared *shared = peer->cfg.shared;
    const struct dispatch_caller *caller = rpc_call_context(call);
    const char *fault = peer_cluster_fault(shared, &sender->cluster);
    struct status why;
    if (fault != NULL) {
        status_set(&why, STATUS_PERMISSION_DENIED, "%s", fault);
    } else if (shared->shares_branch_cb != NULL &&
               !shared->shares_branch_cb(shared->branch_ctx, &caller->wallet, sender->secret_hash,
                                         sender->generation_hash)) {
        status_set(&why, STATUS_PERMISSION_DENIED, PEER_OTHER_BRANCH);
    } else {
        return true;
    }
    peer_fail(peer, call, &why);
    return false;
}

/* ---- Lifecycle ---- */

static RC init_limiter(struct peer_service *peer) {
    struct auth_limiter_cfg cfg = { .per_minute = SHARE_PER_MINUTE,
                                    .wallet_count_max = SHARE_WALLET_COUNT_MAX };
    TRY(random_bytes(cfg.hash_key, sizeof(cfg.hash_key)));
    return auth_limiter_init(&peer->share_limiter, &cfg);
}

RC peer_service_init(struct peer_service **out, const struct peer_service_cfg *cfg) {
    *out = NULL;
    struct peer_service *peer = calloc(1, sizeof(*peer));
    ENSURE(peer != NULL, NOMEM);
    peer->cfg = *cfg;
    const struct dispatch_waits_cfg waits = {
        .kv = cfg->shared->kv,
        .worker = cfg->worker,
        .count_max = PEER_POLL_COUNT_MAX,
        .bytes_max = PEER_POLL_BYTES_MAX,
    };
    struct rc rc = init_limiter(peer);
    if (rc.err == E_OK) {
        rc = dispatch_waits_init(&peer->waits, &waits);
    }
    if (rc.err != E_OK) {
        peer_service_close(&peer);
        return rc;
    }
    *out = peer;
    return OK;
}

void peer_service_wake(struct peer_service *peer) {
    dispatch_waits_wake(&peer->waits);
}

void peer_service_stop(struct peer_service *peer) {
    dispatch_waits_stop(&peer->waits);
}

void peer_service_close(struct peer_service **peer) {
    if (*peer == NULL) {
        return;
    }
    auth_limiter_close(&(*peer)->share_limiter);
    free(*peer);
    *peer = NULL;
}
