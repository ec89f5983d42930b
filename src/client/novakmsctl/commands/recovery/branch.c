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

/* Each field stays true only while every server supports it. */
struct verdict {
    bool is_on_branch;
    bool is_confirmed;
};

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
        /* The two differ only if a reorganization has replaced the node's entry. */
        const uint8_t *newest = own->newest_hash.len == GENERATION_HASH_BYTES
                                    ? own->newest_hash.data
                                    : seen->latest.at[own->newest - 1].hash;
        verdict->is_on_branch =
            verdict->is_on_branch && custody_may_give(file->proof.is_whole ? &share : NULL,
                                                      &seen->latest, cluster.secret_hash, newest);
        verdict->is_confirmed =
            verdict->is_confirmed && generation_hash_equal(newest, o->recovery.confirmed_hash);
    }
    free(seen);
    return rc;
}

enum ctl_exit ctl_branch_check(const struct ctl_options *o, const struct ctl_node *node,
                               const struct ctl_share_file *file, bool *is_confirmed) {
    const uint32_t newest = ctl_recovery_generations(node)->newest;
    struct verdict verdict = { true, true };
    struct status why = { 0 };
    *is_confirmed = false;
    if (newest == 0) {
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
