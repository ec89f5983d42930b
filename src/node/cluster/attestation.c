/* SPDX-License-Identifier: Apache-2.0 */
/* Calls a member's GetAttestation for features/attestation/members.h, over the connection that replication uses. */
#include <novakms/v1/node.pb-c.h>
#include <stdlib.h>

#include "cluster/internal.h"

#define TIMEOUT_MS 6000u

struct starting {
    struct cluster_job job; /* First. */
    struct attest_members *members;
    const struct attest_request *request;
};

struct pending {
    struct attest_members *members;
    const struct peer *peer;
    uint8_t nonce[ATTEST_NONCE_BYTES];
};

static void on_document(const Novakms__V1__GetAttestationResponse *response, void *closure_data) {
    struct pending *pending = closure_data;
    if (response == NULL) {
        attest_members_deliver(pending->members, pending->nonce, SPAN_EMPTY,
                               &rpc_channel_outcome(pending->peer->channel)->status);
    } else {
        const struct span document = { response->document.data, response->document.len };
        attest_members_deliver(pending->members, pending->nonce, document, NULL);
    }
    free(pending);
}

static void fail(const struct starting *starting, const char *reason) {
    struct status why = { 0 };
    status_set(&why, STATUS_UNAVAILABLE, "%s", reason);
    attest_members_deliver(starting->members, starting->request->nonce, SPAN_EMPTY, &why);
}

static void call(struct cluster *c, const struct starting *starting) {
    const struct peer *peer = cluster_reach(c, &starting->request->member);
    if (peer == NULL || peer->channel == NULL) {
        fail(starting,
             peer == NULL || peer->why == NULL ? "there is no connection to it" : peer->why);
        return;
    }
    ProtobufCService *service =
        rpc_channel_service(peer->channel, &novakms__v1__node_service__descriptor);
    struct pending *pending = service == NULL ? NULL : malloc(sizeof(*pending));
    if (pending == NULL) {
        fail(starting, "out of memory");
        return;
    }
    *pending = (struct pending){ .members = starting->members, .peer = peer };
    memcpy(pending->nonce, starting->request->nonce, sizeof(pending->nonce));
    Novakms__V1__GetAttestationRequest request = NOVAKMS__V1__GET_ATTESTATION_REQUEST__INIT;
    request.nonce = (ProtobufCBinaryData){ sizeof(pending->nonce), pending->nonce };
    rpc_channel_set_timeout(peer->channel, TIMEOUT_MS);
    novakms__v1__node_service__get_attestation(service, &request, on_document, pending);
}

static void start(struct cluster *c, struct cluster_job *job) {
    call(c, (const struct starting *)(const void *)job);
    cluster_job_done(c, job);
}

void cluster_request_attestation(struct cluster *cluster, struct attest_members *members,
                                 const struct attest_request *request) {
    struct starting starting = { { .start = start }, members, request };
    if (!cluster_job_run(cluster, &starting.job)) {
        fail(&starting, "this node is stopping");
    }
}

struct reconnecting {
    struct cluster_job job; /* First. */
    const struct auth_instance *member;
};

static void reconnect(struct cluster *c, struct cluster_job *job) {
    const struct peer *peer =
        cluster_reach(c, ((const struct reconnecting *)(const void *)job)->member);
    if (peer != NULL && peer->channel != NULL) {
        rpc_channel_connect_now(peer->channel);
    }
    cluster_job_done(c, job);
}

void cluster_reconnect(struct cluster *cluster, const struct auth_instance *member) {
    struct reconnecting reconnecting = { { .start = reconnect }, member };
    (void)cluster_job_run(cluster, &reconnecting.job);
}
