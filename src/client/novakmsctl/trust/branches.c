/* SPDX-License-Identifier: Apache-2.0 */
/* Asks each node that a client may call for its generations (branches.h). */
#include "novakmsctl/trust/branches.h"

#include "libnovakms/call/raw.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/rotate_state.h"

#define WAIT_DEFAULT_MS 2000u

/* Prefers the client's list of members, which saves a read of the chain. */
static enum ctl_exit open_nodes(struct ctl_nodes *nodes, const struct ctl_options *o,
                                const struct novakms *client) {
    const struct client_members *members = client_members(client);
    const bool is_named = o->where.server != NULL || o->where.dev_dir != NULL;
    return !is_named && members->has_list ? ctl_nodes_open_members(nodes, o, members->latest)
                                          : ctl_nodes_open(nodes, o);
}

/* Returns true if a node is silent, and another knows of a generation outside its own branch. */
static bool may_hide_branch(const struct ctl_nodes *nodes) {
    bool has_silent = false;
    bool has_other = false;
    for (size_t i = 0; i < nodes->count; i++) {
        const Novakms__V1__GetRotationResponse *view = ctl_node_rotation(&nodes->at[i]);
        if (view == NULL) {
            has_silent = has_silent || nodes->at[i].rotation.code != NOVAKMS_UNIMPLEMENTED;
        } else if (view->n_missing > 0 || view->n_skipped > 0 || view->detached_generation != 0) {
            has_other = true;
        }
    }
    return has_silent && has_other;
}

static bool has_node_without_rotation(const struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        if (nodes->at[i].rotation.code == NOVAKMS_UNIMPLEMENTED) {
            return true;
        }
    }
    return false;
}

enum ctl_branches ctl_branches_ask(const struct ctl_options *o, const struct novakms *client) {
    if (client_server_count(client) < 2) {
        return CTL_BRANCHES_ONE;
    }
    struct ctl_options brief = *o;
    brief.where.timeout_ms = o->where.timeout_ms == 0 ? WAIT_DEFAULT_MS : o->where.timeout_ms;
    AUTO(ctl_nodes_close) struct ctl_nodes nodes = { 0 };
    if (open_nodes(&nodes, &brief, client) != CTL_DONE) {
        return CTL_BRANCHES_UNKNOWN;
    }
    ctl_nodes_ask(&brief, &nodes);
    ctl_nodes_ask_rotation(&nodes);
    struct ctl_rotation state;
    if (!ctl_rotation_judge(&nodes, &state)) {
        return has_node_without_rotation(&nodes) ? CTL_BRANCHES_ONE : CTL_BRANCHES_UNKNOWN;
    }
    if (state.is_forked) {
        return CTL_BRANCHES_SEVERAL;
    }
    return may_hide_branch(&nodes) ? CTL_BRANCHES_UNKNOWN : CTL_BRANCHES_ONE;
}

static void warn_of_silence(void) {
    ctl_warn("warning: some nodes did not respond, so a fork cannot be ruled out. In a fork, a "
             "change reaches only one branch: choose it with --server. See `novakmsctl rotate "
             "--status`.");
}

enum ctl_exit ctl_require_one_branch(const struct ctl_options *o, const struct novakms *client) {
    const enum ctl_branches found = ctl_branches_ask(o, client);
    if (found == CTL_BRANCHES_SEVERAL) {
        ctl_complain("the cluster has forked, and the data could reach the wrong branch: nothing "
                     "was sent. Name a node of the branch that stays with --server; see "
                     "`novakmsctl rotate --status` and docs/operators/runbooks/generations.md.");
        return CTL_OTHER;
    }
    if (found == CTL_BRANCHES_UNKNOWN) {
        warn_of_silence();
    }
    return CTL_DONE;
}

void ctl_warn_of_branches(const struct ctl_options *o, const struct novakms *client) {
    const enum ctl_branches found = ctl_branches_ask(o, client);
    if (found == CTL_BRANCHES_SEVERAL) {
        ctl_warn("warning: the cluster has forked, so a change reaches only one branch. Choose the "
                 "branch with --server, and disable a key on each; see `novakmsctl rotate "
                 "--status` and docs/operators/runbooks/generations.md.");
    } else if (found == CTL_BRANCHES_UNKNOWN) {
        warn_of_silence();
    }
}
