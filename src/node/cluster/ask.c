/* SPDX-License-Identifier: Apache-2.0 */
/* Asks all members in parallel which master secrets they have. It uses GetStatus, which a node
 * serves even before it is ready. The TLS connection authenticates each responder. */
#include <novakms/v1/node.pb-c.h>
#include <stdio.h>

#include "base/clock.h"
#include "cluster/internal.h"

#define ASK_TIMEOUT_MS 3000u

struct asking {
    struct cluster_job job; /* First. */
    struct cluster *cluster;
    const struct registry_members *members;
    const struct bootstrap_hash *held;
    struct bootstrap_peers *out;
    bool *is_holder;               /* Per member: it has the `held` secret. May be NULL. */
    struct cluster_survey *survey; /* Receives each member's response. May be NULL. */
    unsigned pending_count;
    bool has_tls;
    struct call {
        struct asking *asking;
        struct peer *peer;
    } calls[REGISTRY_MEMBER_COUNT_MAX];
};

static void leave(struct asking *asking) {
    asking->pending_count--;
    if (asking->pending_count == 0) {
        cluster_job_done(asking->cluster, &asking->job);
    }
}

static struct bootstrap_hash hash_in(ProtobufCBinaryData in) {
    struct bootstrap_hash hash = { 0 };
    if (in.len == sizeof(hash.bytes)) {
        memcpy(hash.bytes, in.data, sizeof(hash.bytes));
    }
    return hash;
}

static void note_status(const struct call *call, const Novakms__V1__GetStatusResponse *answer) {
    const struct asking *asking = call->asking;
    const size_t idx = (size_t)(call - asking->calls);
    const bool is_admitted =
        admission_admits(asking->cluster->cfg.admission, &call->peer->wallet, asking->held->bytes);
    /* A joiner has admitted nobody, and must not take the secret on chain for lost. */
    const bool is_search = asking->survey != NULL || asking->is_holder != NULL;
    struct bootstrap_claim claim = { .is_trusted = is_admitted || is_search,
                                     .held = hash_in(answer->master_secret_hash),
                                     .next = hash_in(answer->next_secret_hash) };
    for (size_t i = 0; i < answer->n_former_secret_hashes && i < BOOTSTRAP_FORMER_COUNT_MAX; i++) {
        claim.former[i] = hash_in(answer->former_secret_hashes[i]);
    }
    const bool is_holder = bootstrap_peers_add(asking->out, asking->held, &claim);
    if (asking->is_holder != NULL) {
        asking->is_holder[idx] = is_holder;
    }
    if (asking->survey != NULL) {
        asking->survey->has_answered[idx] = true;
        asking->survey->collecting[idx] = is_admitted ? answer->collecting : 0;
        asking->survey->collected_from[idx] = answer->collected_from;
    }
}

static void on_status(const Novakms__V1__GetStatusResponse *answer, void *closure_data) {
    const struct call *call = closure_data;
    if (answer != NULL && cluster_note_status(call->peer, answer) == NULL &&
        answer->master_secret_hash.len == BOOTSTRAP_HASH_BYTES) {
        note_status(call, answer);
    }
    leave(call->asking);
}

static void ask_one(struct asking *asking, struct call *call) {
    struct rpc_channel *channel = call->peer == NULL ? NULL : call->peer->channel;
    ProtobufCService *service =
        channel == NULL ? NULL
                        : rpc_channel_service(channel, &novakms__v1__node_service__descriptor);
    if (service == NULL) {
        return;
    }
    Novakms__V1__GetStatusRequest request = NOVAKMS__V1__GET_STATUS_REQUEST__INIT;
    asking->pending_count++;
    rpc_channel_set_timeout(channel, ASK_TIMEOUT_MS);
    novakms__v1__node_service__get_status(service, &request, on_status, call);
}

static void start(struct cluster *c, struct cluster_job *job) {
    struct asking *asking = (struct asking *)(void *)job;
    asking->has_tls = c->tls != NULL;
    asking->pending_count = 1; /* Held until all requests are sent. */
    for (size_t i = 0; i < asking->members->count; i++) {
        asking->calls[i] = (struct call){ asking, cluster_reach(c, &asking->members->at[i]) };
        ask_one(asking, &asking->calls[i]);
    }
    leave(asking);
}

/* The caller sets members, held, out, is_holder and survey in `question`. */
static RC ask(struct cluster *c, const struct asking *question, struct status *why) {
    struct asking asking;
    asking.job = (struct cluster_job){ .start = start };
    asking.cluster = c;
    asking.members = question->members;
    asking.held = question->held;
    asking.out = question->out;
    asking.is_holder = question->is_holder;
    asking.survey = question->survey;
    asking.pending_count = 0;
    asking.has_tls = false;
    *asking.out = (struct bootstrap_peers){ 0 };
    if (!cluster_job_run(c, &asking.job)) {
        return FAIL(why, CLOSED, "the node is stopping");
    }
    if (!asking.has_tls) { /* No member was asked, which must not look as if none had a secret. */
        return FAIL(why, UNAVAILABLE, "this node's TLS credential has not been made yet");
    }
    return OK;
}

RC cluster_ask(void *ctx, const struct registry_members *members, const struct bootstrap_hash *held,
               struct bootstrap_peers *out, struct status *why) {
    return ask(ctx, &(struct asking){ .members = members, .held = held, .out = out }, why);
}

RC cluster_survey(void *ctx, const struct registry_members *members, struct cluster_survey *survey,
                  struct status *why) {
    const struct bootstrap_hash wanted = survey->wanted;
    *survey = (struct cluster_survey){ .wanted = wanted };
    return ask(
        ctx,
        &(struct asking){
            .members = members, .held = &survey->wanted, .out = &survey->peers, .survey = survey },
        why);
}

RC cluster_find_holders(struct cluster *c, const struct registry_members *members,
                        const struct bootstrap_hash *wanted, bool *is_holder, struct status *why) {
    struct bootstrap_peers peers = { 0 };
    TRY(ask(c,
            &(struct asking){
                .members = members, .held = wanted, .out = &peers, .is_holder = is_holder },
            why));
    if (peers.same_count == 0) {
        return FAIL(why, UNAVAILABLE, "%u of %zu other instances have answered, and none holds it",
                    peers.reached_count, members->count);
    }
    return OK;
}
