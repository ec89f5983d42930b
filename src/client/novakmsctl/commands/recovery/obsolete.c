/* SPDX-License-Identifier: Apache-2.0 */
/* The conditions under which a share is obsolete (obsolete.h). */
#include "novakmsctl/commands/recovery/obsolete.h"

#include <inttypes.h>
#include <stdlib.h>

#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/commands/recovery/share_file.h"
#include "novakmsctl/commands/recovery/witness.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"
#include "registry/chain_generations.h"

/* Returns true if that many custodians, including this one, have the share. */
static bool is_held_by(const struct ctl_successor *successor, uint32_t wanted) {
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(successor->node);
    uint32_t count = 0;
    for (size_t i = 0; i < state->n_custodians; i++) {
        const Novakms__V1__Custodian *custodian = state->custodians[i];
        count += custodian->has_fetched || custodian->number == successor->text->number ? 1 : 0;
    }
    return ctl_recovery_generations(successor->node)->newest == successor->text->generation &&
           count >= wanted;
}

static RC check_chain(const struct ctl_options *o, const struct ctl_successor *successor,
                      struct chain_generations *seen, struct status *why) {
    AUTO(chain_close) struct chain *chain = NULL;
    TRY(ctl_witness_open(&chain, o->where.rpc_url, successor->text, why));
    const struct rc rc = chain_read_generations(chain, seen, why);
    if (rc.err == E_UNAVAILABLE && seen->latest.count > 0) {
        return FAIL(why, UNAVAILABLE,
                    "no confirmed block could be read. If that persists, use an RPC server that "
                    "keeps the state of recent blocks");
    }
    TRY(rc);
    for (size_t i = 0; i < successor->lineage->count; i++) {
        const struct generation_entry *entry = &successor->lineage->at[i];
        if (entry->number > seen->confirmed_count ||
            !generation_entry_equal(entry, &seen->latest.at[entry->number - 1])) {
            return FAIL(why, NOT_FOUND, "it has no confirmed entry for this generation %" PRIu32,
                        entry->number);
        }
    }
    return OK;
}

/* If a reorganization put another child first, a strict cluster could be recovered only from the older shares. */
static RC check_finality(const struct ctl_options *o, const struct ctl_successor *successor,
                         struct status *why) {
    if (ctl_trust_rule(o, successor->node->measurement) == NULL &&
        !ctl_recovery_generations(successor->node)->is_strict) {
        return OK;
    }
    AUTO(chain_close) struct chain *chain = NULL;
    struct generation_entry entry = { .number = successor->text->generation };
    memcpy(entry.hash, successor->text->generation_hash, sizeof(entry.hash));
    struct rc rc = ctl_witness_open(&chain, o->where.rpc_url, successor->text, why);
    if (rc.err == E_OK) {
        rc = chain_check_final(chain, entry, why);
    }
    if (rc.err != E_OK) {
        status_complete(why, rc);
        status_lead(why, "until your RPC server shows that the rotation is final: ");
    }
    return rc;
}

RC ctl_successor_check(const struct ctl_options *o, const struct ctl_successor *successor,
                       struct status *why) {
    if (!ctl_trust_is_chosen(o->trust)) {
        return FAIL(why, DENIED,
                    "until you have set an anchor with `novakmsctl anchor add`, because a false "
                    "node could have invented this share");
    }
    if (o->trust->source == CTL_TRUST_ANCHOR &&
        ctl_trust_lapses(o->trust, successor->node->measurement)) {
        return FAIL(why, DENIED, "until your anchor's entry for the node's code is permanent");
    }
    const uint32_t wanted = custody_safe_count(successor->text->needed, successor->text->count);
    if (!is_held_by(successor, wanted)) {
        return FAIL(why, AGAIN,
                    "until `novakmsctl recovery status` shows that %" PRIu32
                    " custodians have fetched",
                    wanted);
    }
    if (o->where.rpc_url == NULL) {
        return FAIL(why, INVALID,
                    "until the chain confirms this generation: add --rpc-url, --registry and "
                    "--kms-app-id");
    }
    if (o->cluster.names_rpc_url) {
        return FAIL(why, DENIED,
                    "until a server of your own choice confirms this generation, not the cluster "
                    "file's: add --rpc-url");
    }
    struct chain_generations *seen = calloc(1, sizeof(*seen));
    const struct rc rc = seen == NULL ? ERR(NOMEM) : check_chain(o, successor, seen, why);
    free(seen);
    if (rc.err != E_OK) {
        status_complete(why, rc);
        status_lead(why, "until KMSGenerations confirms the new share: ");
        return rc;
    }
    return check_finality(o, successor, why);
}

struct listing {
    struct custody_share successor;
    json_t *paths;
};

static void list_cb(void *ctx, struct ctl_share_file *file, const char *share_path) {
    struct listing *listing = ctx;
    if (custody_replaces(&listing->successor, share_text_secret(&file->fields)) &&
        json_array_append_new(listing->paths, ctl_json_text(share_path)) != 0) {
        json_decref(listing->paths);
        listing->paths = NULL;
    }
}

json_t *ctl_successor_list_ancestors(const struct ctl_successor *successor, const char *dir) {
    struct listing listing = { ctl_share_describe(successor->text, successor->lineage),
                               json_array() };
    (void)ctl_share_folder_walk(dir, &listing, list_cb); /* A share that is not listed is kept. */
    return listing.paths;
}
