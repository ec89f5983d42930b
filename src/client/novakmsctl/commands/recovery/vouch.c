/* SPDX-License-Identifier: Apache-2.0 */
/* Confirms approved code in the anchor (vouch.h). */
#include "novakmsctl/commands/recovery/vouch.h"

#include <string.h>

#include "novakms/v1/approval.pb-c.h"
#include "novakmsctl/commands/custodian/settings.h"
#include "novakmsctl/commands/recovery/folder.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"

struct comparison {
    const struct ctl_options *options;
    struct span root; /* The hash of the node's generation 0. */
    const Novakms__V1__GetRotationResponse *view;
    uint8_t synced[GENERATION_HASH_BYTES]; /* The generation of the last sync. */
    bool has_synced;
    bool has_trusted_share;
    bool lacks_secret;
    struct status *doubt;
};

static bool is_permanent(const struct ctl_trust *trust, const uint8_t *code) {
    return client_measurements_have(&trust->anchor.accepted, code) &&
           !ctl_trust_lapses(trust, code);
}

static bool is_root(const struct comparison *c, const uint8_t *hash) {
    return span_equal(c->root, (struct span){ hash, GENERATION_HASH_BYTES });
}

static bool uses(const struct comparison *c, const uint8_t *hash) {
    for (size_t i = 0; c->view != NULL && i < c->view->n_held; i++) {
        if (c->view->held[i]->is_used &&
            generation_hash_equal(c->view->held[i]->entry->hash.data, hash)) {
            return true;
        }
    }
    return is_root(c, hash);
}

/* Returns true if a server of the custodian's choice shows that the share's rotation is pending or abandoned. */
static bool is_off_chain(const struct ctl_options *o, const struct share_text *text) {
    struct status why = { 0 };
    enum ctl_entry entry = CTL_ENTRY_COUNTS;
    return o->where.rpc_url != NULL && !o->cluster.names_rpc_url &&
           ctl_share_find_entry(o->where.rpc_url, text, NULL, &entry, &why).err == E_OK &&
           entry == CTL_ENTRY_ABSENT;
}

static void compare_cb(void *ctx, struct ctl_share_file *file, const char *share_path) {
    struct comparison *c = ctx;
    const struct share_text *text = &file->fields;
    const struct ctl_cluster cluster = { text->chain_id, text->app_registry, text->kms_app_id };
    if (c->lacks_secret || ctl_clusters_differ(&cluster, &c->options->trust->cluster)) {
        return;
    }
    const struct custody_share share = ctl_share_describe(text, &file->lineage);
    /* A fetch refuses a text that names other code than its sender's. */
    c->has_trusted_share =
        c->has_trusted_share || is_permanent(c->options->trust, text->measurement);
    c->lacks_secret =
        !is_root(c, text->secret_hash) || !(uses(c, share.hash) || is_off_chain(c->options, text));
    if (c->lacks_secret) {
        status_set(
            c->doubt, STATUS_FAILED_PRECONDITION,
            "it does not use the secret of a share. If the other custodians confirm that the "
            "cluster has left that secret, move the share to another folder, and retry: %s",
            share_path);
    }
}

/* Whoever knows a node's newest secret can write its approvals, and genuine code also runs on a secret that the owner
 * has chosen, or on a retired one. The approved code may have added a share, so its shares can only count against a node. */
static bool uses_own_secrets(const struct ctl_options *o, const struct ctl_node *node,
                             ProtobufCBinaryData root, struct status *doubt) {
    char buffer[PATH_MAX];
    struct comparison c = { .options = o,
                            .root = { root.data, root.len },
                            .view = ctl_node_rotation(node),
                            .doubt = doubt };
    if (!ctl_settings_read_generation(o, c.synced, &c.has_synced) ||
        !ctl_share_folder_walk(ctl_path(o->out, buffer), &c, compare_cb)) {
        return false;
    }
    if (c.has_synced ? uses(&c, c.synced) : c.has_trusted_share) {
        return !c.lacks_secret;
    }
    status_set(doubt, STATUS_FAILED_PRECONDITION, "%s",
               c.has_synced ? "it does not use the generation of your last sync."
                            : "this folder has no share from code that your anchor keeps; "
                              "retry with your second copy.");
    return false;
}

static void ask_node(const struct ctl_options *o, struct ctl_nodes *nodes,
                     const struct ctl_node *node, struct ctl_vouched *out) {
    struct client_measurements *vouched = &out->code;
    const struct ctl_trust *trust = o->trust;
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(node);
    const Novakms__V1__ListApprovalsRequest request = NOVAKMS__V1__LIST_APPROVALS_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    if (state == NULL || !state->requires_approval || !is_permanent(trust, node->measurement) ||
        !client_measurements_have(&trust->accepted, node->measurement)) {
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
            uses_own_secrets(o, node, list->master_secret_hash, &out->doubt)) {
            memcpy(vouched->at[vouched->count++], code.data, code.len);
        }
    }
}

void ctl_vouch_collect(const struct ctl_options *o, struct ctl_nodes *nodes,
                       struct ctl_vouched *vouched) {
    bool has_lapsing = false;
    for (size_t i = 0; i < o->trust->anchor.accepted.count; i++) {
        has_lapsing = has_lapsing || ctl_trust_lapses(o->trust, o->trust->anchor.accepted.at[i]);
    }
    if (!has_lapsing) {
        return;
    }
    ctl_nodes_ask_rotation(nodes);
    for (size_t i = 0; i < nodes->count; i++) {
        ask_node(o, nodes, &nodes->at[i], vouched);
    }
}

enum ctl_exit ctl_vouch_confirm(const struct ctl_options *o, const struct ctl_node *node,
                                const struct ctl_vouched *vouched) {
    struct ctl_trust *trust = o->trust;
    struct ctl_anchor_change change = { .kind = CTL_ANCHOR_CONFIRM, .measurements.count = 1 };
    char hex[3 + 2 * ATTESTATION_MEASUREMENT_BYTES];
    if (!ctl_trust_lapses(trust, node->measurement)) {
        return CTL_DONE;
    }
    if (!client_measurements_have(&vouched->code, node->measurement)) {
        if (vouched->doubt.code != STATUS_OK) {
            ctl_warn("warning: an older node's report of the approval is ignored, because %s",
                     vouched->doubt.text);
        }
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
