/* SPDX-License-Identifier: Apache-2.0 */
/* The rows of PeerService (dispatch/method.h). */
#include "cluster/admitted.h"
#include "cluster/answer_internal.h"

static RC check_member(struct method_call *m, const void *in) {
    (void)in;
    const struct dispatch_caller *caller = rpc_call_context(m->rpc);
    const struct tls *tls = rpc_call_tls(m->rpc);
    if (!caller->is_kms_member) {
        return FAIL_FOR(&m->why, DENIED, NOT_A_MEMBER, "only members of the cluster may call this");
    }
    if (peer_service_of(m)->cfg.needs_tls13 && (tls == NULL || tls_version(tls) < 13)) {
        status_set(&m->why, STATUS_FAILED_PRECONDITION, "members must use TLS 1.3");
        return ERR(DENIED);
    }
    return OK;
}

static RC check_admitted(struct method_call *m, const Novakms__V1__PeerState *state) {
    const struct dispatch_caller *caller = rpc_call_context(m->rpc);
    TRY(check_member(m, state));
    return peer_is_admitted(peer_service_of(m)->cfg.admission, &caller->wallet, state)
               ? OK
               : FAIL(&m->why, DENIED,
                      "the caller is not admitted: its code is neither this node's nor approved");
}

/* The `check` for any request that has a `state`. */
#define ADMITTED(m, in) check_admitted((m), (in)->state)

/* Members need each other to become ready, so they are served in every state. */
METHOD_CHECKED(PeerService_Pull, MEMBER, ALWAYS, NOTHING, ADMITTED, DIRECT, peer_pull, "pull");
METHOD_CHECKED(PeerService_GetDigest, MEMBER, ALWAYS, NOTHING, ADMITTED, DIRECT, peer_get_digest,
               "get_digest");
METHOD_CHECKED(PeerService_Vote, MEMBER, ALWAYS, NOTHING, ADMITTED, DIRECT, peer_vote, "vote");
/* A member becomes admitted through this call. share.c decides, with a fresh read of the registry. */
METHOD_CHECKED(PeerService_FetchMasterSecret, MEMBER, ALWAYS, EFFECTS, check_member, DIRECT,
               peer_fetch, "fetch_master_secret");
