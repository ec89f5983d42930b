/* SPDX-License-Identifier: Apache-2.0 */
/* Checks approvals and declarations against the line of generations (strict.h). */
#include "novakmsctl/commands/approve/strict.h"

#include <inttypes.h>

#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/entries.h"
#include "novakmsctl/trust/trust.h"

static bool serves(const struct ctl_node *node) {
    return ctl_node_status(node) != NULL && ctl_node_status(node)->serving;
}

static enum ctl_exit check_rule(const struct ctl_options *o, const struct ctl_node *node,
                                const struct custody_rule *rule) {
    const struct generation_list *chain = NULL;
    struct status why = { 0 };
    if (ctl_entries_read(o, node, &chain, &why).err != E_OK) {
        ctl_complain("the rule could not be checked against %s: %s. Nothing was approved.",
                     node->server, why.text);
        return CTL_UNAVAILABLE;
    }
    if (ctl_rule_check(rule, chain, ctl_node_rotation(node), &why).err != E_OK) {
        ctl_complain(
            "by its rule and the report of %s, this build %s. Compare --strict-rule with your "
            "verification, and ask the operator for a new build. Nothing was approved.",
            node->server, why.text);
        return CTL_PERMISSION;
    }
    return CTL_DONE;
}

enum ctl_exit ctl_strict_check_code(const struct ctl_options *o, struct ctl_nodes *nodes,
                                    const uint8_t *measurement) {
    const struct custody_rule *rule = ctl_trust_rule(o, measurement);
    bool is_strict =
        o->trust->anchor.has_seen_strict || ctl_anchor_needs_rule(&o->trust->anchor, measurement);
    for (size_t i = 0; i < nodes->count; i++) { /* A node can only make this check stricter. */
        is_strict = is_strict || (serves(&nodes->at[i]) && ctl_strict_can_declare(&nodes->at[i]));
    }
    if (rule == NULL && is_strict && !o->strict.is_given) {
        ctl_complain("this cluster is strict, so nothing was approved. " CTL_RULE_ADVICE);
        return CTL_USAGE;
    }
    if (rule == NULL) {
        if (is_strict) {
            ctl_warn("warning: this build switches \"strict on\" off. KMSRegistry's owner can then "
                     "fork the cluster with any retired generation.");
        }
        return CTL_DONE;
    }
    if (o->where.rpc_url == NULL) {
        ctl_warn(
            "warning: without --rpc-url, nothing checks that this build keeps every generation.");
        return CTL_DONE;
    }
    ctl_nodes_ask_rotation(nodes);
    for (size_t i = 0; i < nodes->count; i++) {
        if (serves(&nodes->at[i])) {
            CTL_TRY(check_rule(o, &nodes->at[i], rule));
        }
    }
    return CTL_DONE;
}

bool ctl_strict_can_declare(const struct ctl_node *node) {
    return ctl_recovery_has_root(node) && ctl_recovery_generations(node)->is_strict;
}

/* Returns the number of the child that the node's line has, or 0. */
static uint32_t find_successor(const rotation_view *view, const uint8_t *hash) {
    for (size_t i = 0; view != NULL && i < view->n_held; i++) {
        if (generation_hash_equal(view->held[i]->entry->parent_hash.data, hash) &&
            ctl_line_has(view, view->held[i])) {
            return view->held[i]->entry->generation;
        }
    }
    return 0;
}

/* A node that has missed a rotation would accept the declaration, and give a retired generation authority. */
static enum ctl_exit refuse_retired(struct ctl_nodes *nodes, const uint8_t *hash) {
    ctl_nodes_ask_rotation(nodes);
    for (size_t i = 0; i < nodes->count; i++) {
        const uint32_t successor = find_successor(ctl_node_rotation(&nodes->at[i]), hash);
        if (successor != 0) {
            ctl_complain("that generation is retired: %s uses its successor, generation %" PRIu32
                         ". Compare both with your records. Nothing was declared.",
                         nodes->at[i].server, successor);
            return CTL_PERMISSION;
        }
    }
    return CTL_DONE;
}

enum ctl_exit ctl_strict_check_final(const struct ctl_options *o, struct ctl_nodes *nodes,
                                     const uint8_t *hash) {
    bool has_strict = false;
    bool has_other = false;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        has_strict = has_strict || ctl_strict_can_declare(node);
        has_other = has_other || (serves(node) && !ctl_strict_can_declare(node));
    }
    if (o->approve.void_through == 0 && has_strict && !has_other) {
        ctl_complain("this cluster is strict, so add --void-through N, the last wrong entry. "
                     "`novakmsctl rotate --status` prints the number.");
        return CTL_USAGE;
    }
    if (o->approve.void_through != 0 && !has_strict) {
        ctl_complain("--void-through needs a strict node that has the master secret. %s.",
                     has_other ? "Leave it out for these nodes"
                               : "In a recovery, submit the shares first");
        return has_other ? CTL_USAGE : CTL_UNAVAILABLE;
    }
    return o->approve.void_through == 0 ? CTL_DONE : refuse_retired(nodes, hash);
}
