/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a KMSGenerations contract (entries.h). */
#include "novakmsctl/trust/entries.h"

#include <string.h>

#include "novakmsctl/common/chain.h"
#include "novakmsctl/trust/anchor.h"
#include "registry/chain_generations.h"

RC ctl_entries_read_at(const struct ctl_options *o, struct span kms_registry,
                       struct span kms_generations, const struct generation_list **out,
                       struct status *why) {
    static struct chain_generations seen;
    const struct ctl_cluster cluster = ctl_cluster_of_options(o);
    memset(&seen, 0, sizeof(seen));
    *out = &seen.latest;
    if (kms_registry.len != WALLET_BYTES) {
        return FAIL(why, UNAVAILABLE, "the node has not reported its generations");
    }
    if (kms_generations.len == 0) {
        return OK;
    }
    struct registry_chain_cfg cfg = { .rpc_url = o->where.rpc_url,
                                      .chain_id = cluster.chain_id,
                                      .nova_app_registry = cluster.app_registry,
                                      .kms_app_id = cluster.kms_app_id,
                                      .timeout_ms = o->where.timeout_ms };
    memcpy(cfg.kms_registry.bytes, kms_registry.ptr, WALLET_BYTES);
    memcpy(cfg.kms_generations.bytes, kms_generations.ptr, WALLET_BYTES);
    AUTO(chain_close) struct chain *chain = NULL;
    struct rc rc = ctl_chain_open(&chain, &cfg, why);
    if (rc.err == E_OK) {
        rc = chain_read_latest_generations(chain, &seen, why);
    }
    if (rc.err != E_OK) {
        status_complete(why, rc);
    }
    return rc;
}

RC ctl_entries_read(const struct ctl_options *o, const struct ctl_node *node,
                    const struct generation_list **out, struct status *why) {
    const rotation_view *view = ctl_node_rotation(node);
    if (view == NULL) {
        return ctl_entries_read_at(o, SPAN_EMPTY, SPAN_EMPTY, out, why);
    }
    return ctl_entries_read_at(
        o, (struct span){ view->kms_registry.data, view->kms_registry.len },
        (struct span){ view->generations_contract.data, view->generations_contract.len }, out, why);
}
