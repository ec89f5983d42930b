/* SPDX-License-Identifier: Apache-2.0 */
/* Asks each node that a client may call for its generations (branches.h). */
#include "novakmsctl/trust/branches.h"

#include <strings.h>

#include "base/text.h"
#include "libnovakms/call/raw.h"
#include "net/dial.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/rotate_state.h"

#define WAIT_DEFAULT_MS 2000u
#define SEE_RUNBOOK "see `novakmsctl rotate --status` and docs/operators/runbooks/generations.md."
#define NAME_A_NODE "Give --server the URL of one node whose generation is real; " SEE_RUNBOOK

struct comparison {
    bool has_silent; /* Some node did not respond. The other fields describe those that did. */
    bool is_forked;
    bool has_serving;
    bool has_other;     /* One knows of an entry beside its own branch. */
    uint32_t unmatched; /* A later entry on chain that none holds or has skipped; or 0. */
};

/* A release without rotation has only generation 0, which is on every branch. */
static bool has_responded(const struct ctl_node *node) {
    return ctl_node_rotation(node) != NULL || node->rotation.code == NOVAKMS_UNIMPLEMENTED;
}

static void add_node(struct comparison *found, const struct ctl_nodes *nodes,
                     const struct ctl_node *node) {
    if (!has_responded(node)) {
        found->has_silent = true;
        return;
    }
    found->has_serving = found->has_serving || ctl_node_status(node)->serving;
    const Novakms__V1__GetRotationResponse *view = ctl_node_rotation(node);
    if (view == NULL) {
        return;
    }
    /* A node does not report an entry below its newest generation as missing. */
    uint32_t used_count = 0;
    for (size_t i = 0; i < view->n_held; i++) {
        used_count += view->held[i]->is_used ? 1 : 0;
    }
    found->has_other = found->has_other || used_count < view->newest_generation ||
                       view->n_skipped > 0 || view->detached_generation != 0;
    for (size_t i = 0; i < view->n_missing; i++) {
        const struct generation_entry entry = ctl_entry_of(view->missing[i]);
        if (ctl_rotation_holder(nodes, &entry) == NULL) {
            found->unmatched = entry.number;
        }
    }
}

/* Fills o->compared. timeout_ms is for each of the two rounds of calls; 0 is the client's default. */
static void ask(const struct ctl_options *o, const struct novakms *client, uint32_t timeout_ms) {
    struct ctl_options timed = *o;
    timed.where.timeout_ms = timeout_ms;
    struct ctl_nodes *nodes = o->compared;
    ctl_nodes_close(nodes);
    const struct client_members *members = client_members(client);
    if ((members->has_list ? ctl_nodes_open_among(nodes, &timed, members->latest)
                           : ctl_nodes_open(nodes, &timed)) != CTL_DONE) {
        return;
    }
    ctl_nodes_ask(&timed, nodes);
    for (size_t i = 0; i < nodes->count; i++) {
        if (ctl_node_status(&nodes->at[i]) != NULL) { /* It may only have reported its wallet. */
            const struct wallet wallet = ctl_node_wallet(&nodes->at[i]);
            client_restrict(nodes->at[i].client, &wallet, 1, "it has reported another wallet");
        }
    }
    ctl_nodes_ask_rotation(nodes);
}

/* Asks the nodes, unless this command has already done so. */
static struct comparison compare(const struct ctl_options *o, const struct novakms *client) {
    const struct ctl_nodes *nodes = o->compared;
    if (client_server_count(client) < 2) {
        return (struct comparison){ .has_serving = true };
    }
    if (nodes->count == 0) {
        ask(o, client, o->where.timeout_ms == 0 ? WAIT_DEFAULT_MS : o->where.timeout_ms);
    }
    struct ctl_rotation state;
    struct comparison found = { .has_silent = nodes->count == 0,
                                .is_forked = ctl_rotation_judge(nodes, &state) && state.is_forked };
    for (size_t i = 0; i < nodes->count; i++) {
        add_node(&found, nodes, &nodes->at[i]);
    }
    return found;
}

/* Returns true if the chain has a second branch, or may have one, that a silent node could use. */
static bool may_hide_branch(const struct comparison *found) {
    return found->has_silent && (found->has_other || found->unmatched != 0);
}

/* Returns true if the nodes that served the client have not been compared. */
static bool is_inconclusive(const struct comparison *found) {
    return found->has_silent && !found->has_serving;
}

bool ctl_may_be_forked(const struct ctl_options *o, const struct novakms *client) {
    const struct comparison found = compare(o, client);
    return found.is_forked || may_hide_branch(&found) || is_inconclusive(&found);
}

static void warn_of_silence(void) {
    ctl_warn("warning: some nodes did not respond, so a fork cannot be ruled out. In a fork, each "
             "branch has its own data: choose one with --server. See "
             "docs/operators/runbooks/generations.md.");
}

static bool is_registered_at(const struct auth_instance *member, struct span server) {
    struct net_target targets[2];
    char texts[2][NET_TARGET_BYTES];
    return net_target_parse(span_str(member->url), &targets[0]).err == E_OK &&
           net_target_parse(server, &targets[1]).err == E_OK &&
           strcasecmp(net_target_format(&targets[0], texts[0]),
                      net_target_format(&targets[1], texts[1])) == 0;
}

/* A client accepts any member at any address, so a host could forward a named node's address to the other branch.
 * Addresses that no member has registered, such as a tunnel's, say nothing about the node. */
static void restrict_to_named(const struct ctl_options *o, struct novakms *client) {
    const struct client_members *registry = client_members(client);
    if (o->where.server == NULL || !registry->has_list) {
        return;
    }
    const struct registry_members *members = registry->latest;
    bool is_named[REGISTRY_MEMBER_COUNT_MAX] = { 0 };
    struct span left = text_setting(o->where.server);
    struct span server = SPAN_EMPTY;
    while (text_next(&left, &server)) {
        bool is_registered = false;
        for (size_t i = 0; i < members->count; i++) {
            if (is_registered_at(&members->at[i], server)) {
                is_registered = is_named[i] = true;
            }
        }
        if (!is_registered) {
            return;
        }
    }
    struct wallet wallets[REGISTRY_MEMBER_COUNT_MAX];
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        if (is_named[i]) {
            wallets[count++] = members->at[i].wallet;
        }
    }
    client_restrict(client, wallets, count,
                    "it is not the node that was registered at this URL. Repeat the command; if "
                    "that fails too, repair the routing");
}

static void restrict_to_compared(const struct ctl_nodes *nodes, struct novakms *client) {
    struct wallet wallets[REGISTRY_MEMBER_COUNT_MAX];
    size_t count = 0;
    for (size_t i = 0; i < nodes->count && count < REGISTRY_MEMBER_COUNT_MAX; i++) {
        if (has_responded(&nodes->at[i])) {
            wallets[count++] = ctl_node_wallet(&nodes->at[i]);
        }
    }
    client_restrict(client, wallets, count,
                    "it did not respond at its own URL to the check for a fork. Repeat the "
                    "command, or name one node with --server");
}

enum ctl_exit ctl_require_one_branch(const struct ctl_options *o, struct novakms *client) {
    restrict_to_named(o, client);
    if (client_server_count(client) < 2) {
        return CTL_DONE;
    }
    struct comparison found = compare(o, client);
    if (is_inconclusive(&found) && o->where.timeout_ms == 0) {
        ask(o, client, 0);
        found = compare(o, client);
    }
    if (found.is_forked) {
        ctl_complain("the cluster has forked, and the data could reach the wrong branch: nothing "
                     "was sent. " NAME_A_NODE);
        return CTL_OTHER;
    }
    if (found.has_silent && found.unmatched != 0) {
        ctl_complain("some nodes did not respond, and the others lack generation %u, so the data "
                     "could reach the wrong branch of a fork: nothing was sent. " NAME_A_NODE,
                     found.unmatched);
        return CTL_OTHER;
    }
    if (may_hide_branch(&found)) {
        warn_of_silence();
    }
    restrict_to_compared(o->compared, client);
    return CTL_DONE;
}

void ctl_warn_of_branches(const struct ctl_options *o, const struct novakms *client) {
    const struct comparison found = compare(o, client);
    if (found.is_forked) {
        ctl_warn("warning: the cluster has forked, and this command has reached only one branch. "
                 "Repeat it with --server for each branch that needs it; " SEE_RUNBOOK);
    } else if (may_hide_branch(&found)) {
        warn_of_silence();
    }
}
