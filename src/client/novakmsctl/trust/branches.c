/* SPDX-License-Identifier: Apache-2.0 */
/* Asks each node that a client may call for its generations (branches.h). */
#include "novakmsctl/trust/branches.h"

#include "libnovakms/call/raw.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/rotate_state.h"

#define WAIT_DEFAULT_MS 2000u
#define SEE_RUNBOOK "see `novakmsctl rotate --status` and docs/operators/runbooks/generations.md."

struct comparison {
    bool has_silent; /* Some node did not respond. The other fields describe those that did. */
    bool is_forked;
    bool has_serving;
    bool has_other;     /* One has a skipped or detached generation. */
    uint32_t unmatched; /* An entry on chain that is not skipped, and that none holds; or 0. */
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
    found->has_other = found->has_other || view->n_skipped > 0 || view->detached_generation != 0;
    for (size_t i = 0; i < view->n_missing; i++) {
        const struct generation_entry entry = ctl_entry_of(view->missing[i]);
        if (ctl_rotation_holder(nodes, &entry) == NULL) {
            found->unmatched = entry.number;
        }
    }
}

/* timeout_ms: for each of the two rounds of calls; 0 is the client's default. */
static struct comparison compare_within(const struct ctl_options *o, const struct novakms *client,
                                        uint32_t timeout_ms) {
    struct ctl_options timed = *o;
    timed.where.timeout_ms = timeout_ms;
    struct ctl_nodes *nodes = o->compared;
    ctl_nodes_close(nodes);
    const struct client_members *members = client_members(client);
    if ((members->has_list ? ctl_nodes_open_among(nodes, &timed, members->latest)
                           : ctl_nodes_open(nodes, &timed)) != CTL_DONE) {
        return (struct comparison){ .has_silent = true };
    }
    ctl_nodes_ask(&timed, nodes);
    ctl_nodes_ask_rotation(nodes);
    struct ctl_rotation state;
    struct comparison found = { .is_forked = ctl_rotation_judge(nodes, &state) && state.is_forked };
    for (size_t i = 0; i < nodes->count; i++) {
        add_node(&found, nodes, &nodes->at[i]);
    }
    return found;
}

static struct comparison compare(const struct ctl_options *o, const struct novakms *client) {
    if (client_server_count(client) < 2) {
        return (struct comparison){ .has_serving = true };
    }
    return compare_within(o, client,
                          o->where.timeout_ms == 0 ? WAIT_DEFAULT_MS : o->where.timeout_ms);
}

/* Returns true if a silent node may be on another branch than those that responded. */
static bool may_hide_branch(const struct comparison *found) {
    return found->has_silent && (found->has_other || found->unmatched != 0 || !found->has_serving);
}

bool ctl_may_be_forked(const struct ctl_options *o, const struct novakms *client) {
    const struct comparison found = compare(o, client);
    return found.is_forked || may_hide_branch(&found);
}

static void warn_of_silence(void) {
    ctl_warn("warning: some nodes did not respond, so a fork cannot be ruled out. In a fork, a "
             "change reaches only one branch: choose it with --server. See `novakmsctl rotate "
             "--status`.");
}

static bool was_compared(const void *ctx, const struct wallet *wallet) {
    const struct ctl_nodes *nodes = ctx;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct wallet own = ctl_node_wallet(&nodes->at[i]);
        if (has_responded(&nodes->at[i]) && wallet_equal(&own, wallet)) {
            return true;
        }
    }
    return false;
}

enum ctl_exit ctl_require_one_branch(const struct ctl_options *o, struct novakms *client) {
    if (client_server_count(client) < 2) {
        return CTL_DONE;
    }
    struct comparison found = compare(o, client);
    if (found.has_silent && !found.has_serving && o->where.timeout_ms == 0) {
        found = compare_within(o, client, 0);
    }
    if (found.is_forked) {
        ctl_complain("the cluster has forked, and the data could reach the wrong branch: nothing "
                     "was sent. Name a node of the branch that stays with --server; " SEE_RUNBOOK);
        return CTL_OTHER;
    }
    if (found.has_silent && !found.has_serving) {
        ctl_complain("no serving node responded to the check for a fork: nothing was sent. Try "
                     "again, or name one node with --server.");
        return CTL_UNAVAILABLE;
    }
    if (found.has_silent && found.unmatched != 0) {
        ctl_complain("the nodes that responded lack generation %u, and others are silent, so the "
                     "data could reach the wrong branch of a fork: nothing was sent. Name a node "
                     "of the branch that stays with --server; " SEE_RUNBOOK,
                     found.unmatched);
        return CTL_OTHER;
    }
    if (may_hide_branch(&found)) {
        warn_of_silence();
    }
    client_restrict(client, was_compared, o->compared);
    return CTL_DONE;
}

void ctl_warn_of_branches(const struct ctl_options *o, const struct novakms *client) {
    const struct comparison found = compare(o, client);
    if (found.is_forked) {
        ctl_warn("warning: the cluster has forked, so a change reaches only one branch. Choose the "
                 "branch with --server, and disable a key on each; " SEE_RUNBOOK);
    } else if (may_hide_branch(&found)) {
        warn_of_silence();
    }
}
