/* SPDX-License-Identifier: Apache-2.0 */
/* Calls on each of a cluster's nodes, where the library's calls go to whichever node answers. Each node
 * has a connection of its own, without a certificate of ours, on which it has proved the wallet that is
 * expected there. One thread. */
#pragma once

#include <uv.h>

#include "libnovakms/members.h"
#include "novakms/v1/node.pb-c.h"
#include "novakms/v1/recovery.pb-c.h"
#include "novakmsctl/options.h"

/* How a call went. Zero: it was not made. Does not move while it is made. */
struct ctl_answer {
    ProtobufCMessage *message; /* NULL: it failed. */
    enum novakms_code code;
    char text[NOVAKMS_TEXT_BYTES];
    const struct novakms *client; /* NULL: it is over. */
};
/* Frees; accepts a closed one. */
void ctl_answer_close(struct ctl_answer *answer);
/* Says why it failed; gives the exit code. */
enum ctl_exit ctl_answer_report(const struct ctl_answer *answer);

struct ctl_node {
    char server[AUTH_URL_BYTES_MAX + 1]; /* As the registry, or the command line, has it. */
    struct wallet wallet;                /* Zero: one of several, which --server may be. */
    uint64_t instance_id;                /* 0: not known. */
    struct novakms *client;              /* NULL: it cannot be called. */
    struct ctl_answer status;            /* Novakms__V1__GetStatusResponse */
    struct ctl_answer recovery;          /* Novakms__V1__GetRecoveryResponse */
};

/* Zero is closed. */
struct ctl_nodes {
    uv_loop_t loop;
    bool has_loop;
    struct ctl_node *at;
    size_t count;
    struct registry_members *members; /* As ctl_nodes_open read them; NULL without a registry. */
};

/* Reads who the members are, from the registry that the options name, but through rpc_url if that is not
 * NULL. registry is zero or closed; the caller closes it, however this ends, and does not move it. CTL_DONE,
 * or what went wrong, which was said. */
enum ctl_exit ctl_members_read(const struct ctl_options *o, const char *rpc_url,
                               struct registry_members *members, struct client_members *registry);

/* Opens the nodes that the options name: those of --server or --dev-dir, or all members. */
enum ctl_exit ctl_nodes_open(struct ctl_nodes *nodes, const struct ctl_options *o);
/* Opens the members. */
enum ctl_exit ctl_nodes_open_members(struct ctl_nodes *nodes, const struct ctl_options *o,
                                     const struct registry_members *members);
/* Whether one has not answered in time: closing may wait for it, as for the lookup of a name. */
bool ctl_nodes_are_late(const struct ctl_nodes *nodes);
/* Waits for what still goes on. Accepts a closed one. */
void ctl_nodes_close(struct ctl_nodes *nodes);

/* Asks all at once for their status, and where a recovery stands. */
void ctl_nodes_ask(struct ctl_nodes *nodes);
/* What they said; NULL: nothing. */
const Novakms__V1__GetStatusResponse *ctl_node_status(const struct ctl_node *node);
const Novakms__V1__GetRecoveryResponse *ctl_node_recovery(const struct ctl_node *node);
/* Its wallet, zero when it is not known; of one of several by its own word. */
struct wallet ctl_node_wallet(const struct ctl_node *node);
/* Returns the id of its version in nodes->members; 0 if that is not known. */
uint64_t ctl_node_version(const struct ctl_nodes *nodes, const struct ctl_node *node);
/* Whether it waits for shares, and takes itself for the one that they are given to. */
bool ctl_node_is_collector(const struct ctl_node *node);

/* Calls a method of RecoveryService on one node, and waits. */
void ctl_node_call(struct ctl_nodes *nodes, struct ctl_node *node, const char *method,
                   const ProtobufCMessage *request, struct ctl_answer *answer);
