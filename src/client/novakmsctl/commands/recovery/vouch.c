/* SPDX-License-Identifier: Apache-2.0 */
/* Confirms approved code in the anchor (vouch.h). */
#include "novakmsctl/commands/recovery/vouch.h"

#include <string.h>

#include "novakms/v1/approval.pb-c.h"
#include "novakmsctl/commands/recovery/folder.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"

struct comparison {
    const struct ctl_options *options;
    struct span root; /* The hash of the node's generation 0. */
    const Novakms__V1__GetRotationResponse *view;
    bool has_share;
    bool lacks_secret;
};

static bool uses(const Novakms__V1__GetRotationResponse *view, const struct share_text *text) {
    for (size_t i = 0; view != NULL && i < view->n_held; i++) {
        if (view->held[i]->is_used &&
            generation_hash_equal(view->held[i]->entry->hash.data, text->generation_hash)) {
            return true;
        }
    }
    return text->generation == 0;
}

/* Returns true if a server of the custodian's choice shows that the share's rotation is pending or abandoned. */
static bool is_off_chain(const struct ctl_options *o, const struct share_text *text) {
    struct status why = { 0 };
    bool is_listed = true;
    return o->where.rpc_url != NULL && !o->cluster.names_rpc_url &&
           ctl_share_find_entry(o->where.rpc_url, text, &is_listed, &why).err == E_OK && !is_listed;
}

static void compare_cb(void *ctx, struct ctl_share_file *file, const char *share_path) {
    struct comparison *c = ctx;
    const struct share_text *text = &file->fields;
    const struct ctl_cluster cluster = { text->chain_id, text->app_registry, text->kms_app_id };
    (void)share_path;
    if (!c->lacks_secret && !ctl_clusters_differ(&cluster, &c->options->trust->cluster)) {
        c->has_share = true;
        c->lacks_secret =
            !span_equal(c->root, (struct span){ text->secret_hash, sizeof(text->secret_hash) }) ||
            !(uses(c->view, text) || is_off_chain(c->options, text));
    }
}

/* Whoever knows a node's newest secret can write its approvals, and genuine code also runs on a secret that the owner
 * has chosen, or on a retired one. Every share counts, because the approved code may have added one to the folder. */
static bool uses_folder(const struct ctl_options *o, const struct ctl_node *node,
                        ProtobufCBinaryData root) {
    char buffer[PATH_MAX];
    struct comparison c = { .options = o,
                            .root = { root.data, root.len },
                            .view = ctl_node_rotation(node) };
    return ctl_share_folder_walk(ctl_path(o->out, buffer), &c, compare_cb) && c.has_share &&
           !c.lacks_secret;
}

static void ask_node(const struct ctl_options *o, struct ctl_nodes *nodes,
                     const struct ctl_node *node, struct client_measurements *vouched) {
    const struct ctl_trust *trust = o->trust;
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(node);
    const Novakms__V1__ListApprovalsRequest request = NOVAKMS__V1__LIST_APPROVALS_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    if (state == NULL || !state->requires_approval ||
        !client_measurements_have(&trust->anchor.accepted, node->measurement) ||
        !client_measurements_have(&trust->accepted, node->measurement) ||
        ctl_trust_lapses(trust, node->measurement)) {
        return;
    }
    ctl_node_call_approval(nodes, node, &request.base, &answer);
    const Novakms__V1__ListApprovalsResponse *list = (const void *)answer.message;
    for (size_t i = 0; list != NULL && i < list->n_approvals; i++) {
        const ProtobufCBinaryData code = list->approvals[i]->measurement;
        if (code.len == ATTESTATION_MEASUREMENT_BYTES &&
            list->approvals[i]->approved_until_unix_s != 0 && ctl_trust_lapses(trust, code.data) &&
            !client_measurements_have(vouched, code.data) &&
            vouched->count < CLIENT_MEASUREMENT_COUNT_MAX &&
            uses_folder(o, node, list->master_secret_hash)) {
            memcpy(vouched->at[vouched->count++], code.data, code.len);
        }
    }
}

void ctl_vouch_collect(const struct ctl_options *o, struct ctl_nodes *nodes,
                       struct client_measurements *vouched) {
    ctl_nodes_ask_rotation(nodes);
    for (size_t i = 0; i < nodes->count; i++) {
        ask_node(o, nodes, &nodes->at[i], vouched);
    }
}

enum ctl_exit ctl_vouch_confirm(const struct ctl_options *o, const struct ctl_node *node,
                                const struct client_measurements *vouched) {
    struct ctl_trust *trust = o->trust;
    struct ctl_anchor_change change = { .kind = CTL_ANCHOR_CONFIRM, .measurements.count = 1 };
    char hex[3 + 2 * ATTESTATION_MEASUREMENT_BYTES];
    if (!ctl_trust_lapses(trust, node->measurement) ||
        !client_measurements_have(vouched, node->measurement)) {
        return CTL_DONE;
    }
    memcpy(change.measurements.at[0], node->measurement, sizeof(node->measurement));
    if (!ctl_anchor_change(o, &trust->cluster, &change, &trust->anchor)) {
        ctl_warn("The share is saved, but the anchor's entry for this code will lapse.");
        return CTL_OTHER;
    }
    ctl_warn("your anchor now keeps %s, which you have approved.",
             ctl_hex_text((struct span){ node->measurement, sizeof(node->measurement) }, hex));
    return CTL_DONE;
}
