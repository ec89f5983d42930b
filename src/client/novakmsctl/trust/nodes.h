/* SPDX-License-Identifier: Apache-2.0 */
/* Calls to specific nodes of a cluster, for recovery and rotation; libnovakms itself calls
 * whichever node responds. Each node gets its own connection, without a client certificate, and
 * must prove the wallet that is expected of it. If the trust policy names measurements, a node that proves
 * none of them is ignored: it appears not to have responded, and cannot be called. One thread. */
#pragma once

#include <uv.h>

#include "libnovakms/connection/members.h"
#include "novakms/v1/node.pb-c.h"
#include "novakms/v1/recovery.pb-c.h"
#include "novakms/v1/rotation.pb-c.h"
#include "novakmsctl/common/options.h"

/* The result of a call; zeroed if it was not made. Must not move during the call. */
struct ctl_answer {
    ProtobufCMessage *message; /* NULL: it failed. */
    enum novakms_code code;
    enum status_reason reason;
    char text[NOVAKMS_TEXT_BYTES];
    const struct novakms *client; /* NULL once the call has ended. */
};
/* Frees the response. Accepts a closed answer. */
void ctl_answer_close(struct ctl_answer *answer);
/* Prints the error and returns its exit code. */
enum ctl_exit ctl_answer_report(const struct ctl_answer *answer);

struct ctl_node {
    char server[AUTH_URL_BYTES_MAX + 1]; /* From the registry or the command line. */
    struct wallet wallet;                /* Zero if --server may be one of several wallets. */
    uint64_t instance_id;                /* 0: not known. */
    uint64_t version_id;                 /* Likewise; use ctl_node_version. */
    struct novakms *client;              /* NULL: it cannot be called. */
    struct ctl_answer status;            /* Novakms__V1__GetStatusResponse */
    struct ctl_answer recovery;          /* Novakms__V1__GetRecoveryResponse */
    struct ctl_answer rotation;          /* Novakms__V1__GetRotationResponse */
    struct ctl_evidence *evidence;       /* Zeroed until the node has been asked for it. */
    enum {
        CTL_NODE_UNPROVEN, /* It has not been reached yet. */
        CTL_NODE_ACCEPTED, /* It satisfies the policy. */
        CTL_NODE_IGNORED,  /* `status` has the reason. */
    } standing;
    uint8_t measurement[ATTESTATION_MEASUREMENT_BYTES]; /* Zero unless the policy has checked it. */
};

/* The value of --server-wallet that goes with accepts_any_wallet. */
#define CTL_NO_WALLET "0x0000000000000000000000000000000000000000"

/* A zeroed struct is closed. */
struct ctl_nodes {
    /* Set these before opening. */
    bool wants_evidence;     /* Also if the policy accepts any code. */
    bool accepts_any_wallet; /* Needs wants_evidence. */
    uv_loop_t loop;
    bool has_loop;
    struct ctl_node *at;
    struct ctl_evidence *evidence; /* One for each node. */
    size_t count;
    uint32_t
        revoked_count; /* Active instances of revoked versions, which are not among the nodes. */
    struct registry_members *members; /* As ctl_nodes_open read them; NULL without a registry. */
};

/* Reads the members from the registry in the options, through rpc_url if that is not NULL. registry
 * must be zeroed or closed, and must not move; the caller closes it even on error. Prints any error
 * and returns the exit code. */
enum ctl_exit ctl_members_read(const struct ctl_options *o, const char *rpc_url,
                               struct registry_members *members, struct client_members *registry);

/* Opens the registry in the options without reading it; registry->source stays NULL if they have none.
 * Otherwise like ctl_members_read. */
enum ctl_exit ctl_registry_open(const struct ctl_options *o, struct client_members *registry);

/* Opens the nodes that the options name: those of --server or --dev-dir, or all members. */
enum ctl_exit ctl_nodes_open(struct ctl_nodes *nodes, const struct ctl_options *o);
/* The same with members that have already been read. Leaves nodes->members NULL. */
enum ctl_exit ctl_nodes_open_among(struct ctl_nodes *nodes, const struct ctl_options *o,
                                   const struct registry_members *members);
/* Opens a client for each of the members. */
enum ctl_exit ctl_nodes_open_members(struct ctl_nodes *nodes, const struct ctl_options *o,
                                     const struct registry_members *members);
/* Returns true if a node timed out, or a name lookup is pending. Closing may then block. */
bool ctl_nodes_are_late(const struct ctl_nodes *nodes);
/* Closes the clients and waits for their pending work. Accepts a closed struct. */
void ctl_nodes_close(struct ctl_nodes *nodes);

/* Calls GetStatus and GetRecovery on all nodes in parallel, and applies the policy to them. */
void ctl_nodes_ask(const struct ctl_options *o, struct ctl_nodes *nodes);
/* Ignores a node from now on. Copies the reason, a lowercase clause. */
void ctl_node_ignore(struct ctl_node *node, enum novakms_code code, const char *reason);
/* Warns, for a recovery, if instances of revoked versions are active. Returns true if they are. */
bool ctl_nodes_warn_of_revoked(const struct ctl_nodes *nodes);
/* Returns how many nodes are ignored. */
size_t ctl_nodes_ignored_count(const struct ctl_nodes *nodes);
/* Calls GetRotation in parallel on the nodes that responded to ctl_nodes_ask. */
void ctl_nodes_ask_rotation(struct ctl_nodes *nodes);
/* Returns the node's response; NULL if the call failed or the response is malformed. */
const Novakms__V1__GetRotationResponse *ctl_node_rotation(const struct ctl_node *node);
/* Return the node's responses, or NULL if the call failed. */
const Novakms__V1__GetStatusResponse *ctl_node_status(const struct ctl_node *node);
const Novakms__V1__GetRecoveryResponse *ctl_node_recovery(const struct ctl_node *node);
/* Returns the node's wallet, or zero if it is unknown. If several wallets were allowed, this is the
 * one that the node reports. */
struct wallet ctl_node_wallet(const struct ctl_node *node);
/* Returns the id of its version in nodes->members; 0 if that is not known. */
uint64_t ctl_node_version(const struct ctl_nodes *nodes, const struct ctl_node *node);
/* Returns true if the node is waiting for shares and considers itself the collector. */
bool ctl_node_is_collector(const struct ctl_node *node);

/* Completes node->evidence after ctl_nodes_ask, for a caller that checks it. May block. */
void ctl_node_complete_evidence(const struct ctl_options *o, const struct ctl_node *node);

/* Calls a method of RecoveryService, RotationService or KeyService on an accepted node, and waits. */
void ctl_node_call(struct ctl_nodes *nodes, struct ctl_node *node, const char *method,
                   const ProtobufCMessage *request, struct ctl_answer *answer);
/* Likewise for ApprovalService: calls its method that takes this type of request. Only for a withdrawal may
 * the node be an ignored one. */
void ctl_node_call_approval(struct ctl_nodes *nodes, const struct ctl_node *node,
                            const ProtobufCMessage *request, struct ctl_answer *answer);
