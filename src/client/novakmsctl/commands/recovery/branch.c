/* SPDX-License-Identifier: Apache-2.0 */
/* Compares a share's branch with a node's (branch.h). */
#include "novakmsctl/commands/recovery/branch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "novakmsctl/commands/recovery/folder.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/common/output.h"
#include "registry/chain_generations.h"

static bool copy_exact(uint8_t *out, size_t len, ProtobufCBinaryData in) {
    if (in.len == len) {
        memcpy(out, in.data, len);
    }
    return in.len == len;
}

/* A share without its text, or of generation 0, names no contract. The node's build does, and recovery give
 * compares it with whatever the text names. */
static RC name_contracts(const struct ctl_options *o, const struct ctl_node *node,
                         struct share_text *cluster, struct status *why) {
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(node);
    cluster->chain_id = o->where.chain_id == 0 ? NOVAKMS_CHAIN_ID_DEFAULT : o->where.chain_id;
    if (!copy_exact(cluster->secret_hash, GENERATION_HASH_BYTES, state->master_secret_hash) ||
        !copy_exact(cluster->kms_registry.bytes, WALLET_BYTES, state->kms_registry) ||
        !copy_exact(cluster->kms_generations.bytes, WALLET_BYTES,
                    ctl_recovery_generations(node)->contract)) {
        return FAIL(why, MALFORMED, "the node does not name its contracts and its secret");
    }
    return OK;
}

/* Each flag stays true only while every server supports it. */
struct verdict {
    const struct custody_rule *rule; /* Or NULL. */
    bool is_on_branch;
    bool is_confirmed;
};

static const uint8_t *newest_hash(const Novakms__V1__RecoveryGenerations *own,
                                  const struct generation_list *chain, const uint8_t *root) {
    if (own->newest == 0) {
        return root;
    }
    /* The two differ only if a reorganization has replaced the node's entry. */
    return own->newest_hash.len == GENERATION_HASH_BYTES ? own->newest_hash.data
                                                         : chain->at[own->newest - 1].hash;
}

static bool may_give(const struct custody_rule *rule, const struct custody_share *share,
                     const struct generation_list *chain, const uint8_t *root,
                     const uint8_t *newest) {
    if (rule == NULL) {
        return custody_may_give(share, chain, root, newest);
    }
    const struct custody_line line = custody_trace(rule, chain, root);
    return custody_line_may_give(&line, share, newest);
}

static RC judge(const struct ctl_options *o, const struct ctl_node *node,
                const struct ctl_share_file *file, struct verdict *verdict, struct status *why) {
    const Novakms__V1__RecoveryGenerations *own = ctl_recovery_generations(node);
    const struct custody_share share = ctl_share_describe(&file->fields, &file->lineage);
    struct share_text cluster = file->fields;
    TRY(name_contracts(o, node, &cluster, why));
    struct chain_generations *seen = malloc(sizeof(*seen));
    ENSURE(seen != NULL, NOMEM);
    struct rc rc = OK;
    for (size_t i = 0; i < CTL_CHAIN_RPC_COUNT; i++) {
        memset(seen, 0, sizeof(*seen));
        rc = ctl_share_read_generations(o->recovery.chain_rpc[i], &cluster, seen, why);
        if (rc.err == E_OK && own->newest > seen->latest.count) {
            rc = FAIL(why, UNAVAILABLE, "the contract has no such entry");
        }
        if (rc.err != E_OK) {
            status_complete(why, rc);
            status_lead(why, "through the %s --chain-rpc, ", i == 0 ? "first" : "second");
            break;
        }
        const uint8_t *newest = newest_hash(own, &seen->latest, cluster.secret_hash);
        verdict->is_on_branch =
            verdict->is_on_branch && may_give(verdict->rule, file->proof.is_whole ? &share : NULL,
                                              &seen->latest, cluster.secret_hash, newest);
        verdict->is_confirmed =
            verdict->is_confirmed && generation_hash_equal(newest, o->recovery.confirmed_hash);
    }
    free(seen);
    return rc;
}

enum ctl_exit ctl_branch_check(const struct ctl_options *o, const struct ctl_node *node,
                               const struct ctl_share_file *file, const struct custody_rule *rule,
                               bool *is_confirmed) {
    const uint32_t newest = ctl_recovery_generations(node)->newest;
    const bool is_strict = rule != NULL || ctl_recovery_generations(node)->is_strict;
    struct verdict verdict = { rule, true, !is_strict };
    struct status why = { 0 };
    *is_confirmed = false;
    if (newest == 0 && (rule == NULL || file->fields.generation == 0)) {
        return CTL_DONE; /* Generation 0 is on every branch. */
    }
    const struct rc rc = judge(o, node, file, &verdict, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("%s uses generation %" PRIu32
                     ", which could not be compared with the chain: %s. Nothing was given.",
                     node->server, newest, why.text);
        return CTL_UNAVAILABLE;
    }
    if (!verdict.is_on_branch && is_strict) {
        ctl_complain(
            "%s uses generation %" PRIu32 ", and %s. Nothing was given.", node->server, newest,
            rule == NULL ? "only the build's rule shows whether it may get this share. Add "
                           "--strict-rule RULE, from your own verification"
                         : "by the build's rule, that generation or this share is off the line. "
                           "Submit a detached generation only after the newest is back. Otherwise "
                           "compare `novakmsctl anchor` with your verification");
        return CTL_PERMISSION;
    }
    if (!verdict.is_on_branch && !verdict.is_confirmed) {
        ctl_complain(
            "%s uses generation %" PRIu32
            ", which may be on another branch than this share: the cluster has forked. "
            "An attacker may have made it. Read docs/operators/runbooks/generations.md, and add "
            "--confirm-generation with that generation's hash, only from your own records "
            "of real rotations. Nothing was given.",
            node->server, newest);
        return CTL_PERMISSION;
    }
    *is_confirmed = verdict.is_confirmed;
    return CTL_DONE;
}
