/* SPDX-License-Identifier: Apache-2.0 */
/* Asks the nodes and the chain for the cluster's signers (signers.h). */
#include "novakmsctl/commands/app/signers.h"

#include <inttypes.h>
#include <unistd.h>

#include "base/text.h"
#include "novakmsctl/common/app_pin.h"
#include "novakmsctl/common/chain.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/nodes.h"
#include "novakmsctl/trust/origin.h"
#include "novakmsctl/trust/recognize.h"
#include "novakmsctl/trust/trust.h"
#include "registry/chain_generations.h"

typedef Novakms__V1__GetStatusResponse node_status;
typedef Novakms__V1__GetRotationResponse rotation_view;

static struct span span_of(ProtobufCBinaryData data) {
    return (struct span){ data.data, data.len };
}

/* ---- The nodes ---- */

static bool has_secret(const struct ctl_node *node) {
    const node_status *status = ctl_node_status(node);
    return status != NULL && status->master_secret_hash.len == CHAIN_HASH_BYTES &&
           !span_is_zero(span_of(status->master_secret_hash));
}

/* Returns a node with a master secret, if possible one that serves; or NULL. */
static const struct ctl_node *find_lead(const struct ctl_nodes *nodes) {
    const struct ctl_node *lead = NULL;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (has_secret(node) && (lead == NULL || !ctl_node_status(lead)->serving)) {
            lead = node;
        }
    }
    return lead;
}

/* Returns false if the node reports no signer, or a malformed one. */
static bool read_signers(const node_status *status, struct ctl_signers *out) {
    *out = (struct ctl_signers){ 0 };
    if (status->statement_signer.len != WALLET_BYTES) {
        return false;
    }
    memcpy(out->at[0].bytes, status->statement_signer.data, WALLET_BYTES);
    for (size_t i = 0; i < status->n_statement_signers; i++) {
        const Novakms__V1__StatementSigner *signer = status->statement_signers[i];
        if (signer->generation > GENERATION_MAX || signer->address.len != WALLET_BYTES) {
            return false;
        }
        memcpy(out->at[signer->generation].bytes, signer->address.data, WALLET_BYTES);
        out->newest = signer->generation > out->newest ? signer->generation : out->newest;
    }
    return !wallet_is_zero(&out->at[out->newest]);
}

static enum ctl_exit compare_node(const struct ctl_node *node, const struct ctl_node *lead,
                                  const struct ctl_signers *signers) {
    struct ctl_signers own;
    if (!read_signers(ctl_node_status(node), &own)) {
        ctl_complain("%s reports no signer; upgrade it to release 0.4.0 or later.", node->server);
        return CTL_OTHER;
    }
    bool is_same = span_equal(span_of(ctl_node_status(node)->master_secret_hash),
                              span_of(ctl_node_status(lead)->master_secret_hash));
    for (uint32_t i = 0; i <= own.newest && i <= signers->newest; i++) {
        is_same = is_same && wallet_equal(&own.at[i], &signers->at[i]);
    }
    if (!is_same) {
        ctl_complain("%s and %s report different signers or master secrets. Tell the cluster's "
                     "operator, who can run `novakmsctl doctor`.",
                     node->server, lead->server);
        return CTL_PERMISSION;
    }
    if (own.newest != signers->newest) {
        ctl_complain("%s and %s use different generations of the master secret. Try again when the "
                     "rotation is complete.",
                     node->server, lead->server);
        return CTL_UNAVAILABLE;
    }
    return CTL_DONE;
}

/* A node that has ProveSigner responds, or refuses with another code. */
static bool is_too_old(struct ctl_nodes *nodes, struct ctl_node *node) {
    const Novakms__V1__ProveSignerRequest request = NOVAKMS__V1__PROVE_SIGNER_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    ctl_node_call(nodes, node, "ProveSigner", &request.base, &answer);
    return answer.code == NOVAKMS_UNIMPLEMENTED;
}

/* One such node is enough for the operator, whatever the others run. */
static void warn_if_selective(const struct ctl_node *node) {
    const node_status *status = ctl_node_status(node);
    if (ctl_build_is_for_app_registry(status) && status->serving && status->loss_report == NULL) {
        ctl_warn("warning: %s has release 0.5.0, which lets the operator restore single keys of "
                 "your application. Ask the operator to upgrade it.",
                 node->server);
    }
}

/* A node that is out of service may be behind, so it counts only if no node serves. */
static enum ctl_exit compare_nodes(struct ctl_nodes *nodes, const struct ctl_node *lead,
                                   struct ctl_signers *out) {
    if (!read_signers(ctl_node_status(lead), out)) {
        return compare_node(lead, lead, out);
    }
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        if (!has_secret(node) ||
            (ctl_node_status(lead)->serving && !ctl_node_status(node)->serving)) {
            continue;
        }
        CTL_TRY(compare_node(node, lead, out));
        out->node_count++;
        warn_if_selective(node);
        if (is_too_old(nodes, node)) {
            out->old_count++;
            ctl_warn("warning: %s is too old to prove the signer, so the application will not use "
                     "it. It needs release 0.4.0 or later.",
                     node->server);
        }
    }
    return CTL_DONE;
}

static enum ctl_exit explain_no_lead(const struct ctl_nodes *nodes) {
    const struct ctl_node *failed = NULL;
    for (size_t i = 0; i < nodes->count; i++) {
        if (ctl_node_status(&nodes->at[i]) != NULL) {
            ctl_complain("no node that responds has a master secret; see `novakmsctl status`.");
            return CTL_UNAVAILABLE;
        }
        failed = &nodes->at[i];
    }
    if (failed == NULL) {
        ctl_complain("the registry lists no node of this cluster.");
        return CTL_UNAVAILABLE;
    }
    return ctl_answer_report(&failed->status);
}

/* ---- The chain ---- */

struct on_chain {
    struct chain_cluster cluster;
    struct chain_generations generations;
};

static RC open_chain(const struct ctl_options *o, const struct wallet *generations,
                     struct chain **out, struct status *why) {
    const struct ctl_cluster_file *file = o->cluster.file;
    const struct registry_chain_cfg cfg = { .rpc_url = o->where.rpc_url,
                                            .chain_id = file->chain_id,
                                            .nova_app_registry = file->app_registry,
                                            .kms_registry = file->kms_registry,
                                            .kms_generations = *generations,
                                            .kms_app_id = file->kms_app_id,
                                            .confirmation_count = 1, /* All entries count here. */
                                            .timeout_ms = o->where.timeout_ms };
    return ctl_chain_open(out, &cfg, why);
}

RC ctl_signers_check_final(const struct ctl_options *o, const struct ctl_signers *signers,
                           struct status *why) {
    AUTO(chain_close) struct chain *chain = NULL;
    if (signers->entry.number == 0) {
        return OK;
    }
    struct rc rc = open_chain(o, &signers->generations, &chain, why);
    rc = rc.err == E_OK ? chain_check_final(chain, signers->entry, why) : rc;
    if (rc.err == E_NOT_FOUND) {
        return FAIL(why, NOT_FOUND,
                    "generation %" PRIu32
                    " is not final on chain, so a reorganization can still replace "
                    "it. Repeat the command when it is, usually within 30 minutes of the rotation",
                    signers->newest);
    }
    if (rc.err != E_OK) {
        status_complete(why, rc);
        status_lead(why,
                    "generation %" PRIu32
                    " may not be final on chain. Repeat the command with an --rpc-url that "
                    "keeps the finalized block's state; this one failed: ",
                    signers->newest);
    }
    return rc;
}

static RC read_chain(const struct ctl_options *o, const struct wallet *generations,
                     struct on_chain *out, struct status *why) {
    AUTO(chain_close) struct chain *chain = NULL;
    TRY(open_chain(o, generations, &chain, why));
    TRY(chain_read_cluster(chain, &out->cluster, why));
    return wallet_is_zero(generations)
               ? OK
               : chain_read_latest_generations(chain, &out->generations, why);
}

/* Returns true if the node uses the secret of this entry. Accepts NULL for the response. */
static bool uses(const rotation_view *view, const struct generation_entry *entry) {
    for (size_t i = 0; view != NULL && i < view->n_held; i++) {
        const Novakms__V1__GenerationEntry *own = view->held[i]->entry;
        if (view->held[i]->is_used && own->generation == entry->number &&
            generation_hash_equal(own->hash.data, entry->hash)) {
            return true;
        }
    }
    return false;
}

static bool has_skipped(const rotation_view *view, uint32_t number) {
    for (size_t i = 0; view != NULL && i < view->n_skipped; i++) {
        if (view->skipped[i] == number) {
            return true;
        }
    }
    return false;
}

/* Marks the entries that descend from the master secret. */
static void mark_descendants(const struct generation_list *list, const uint8_t *root,
                             bool descends[static GENERATION_MAX]) {
    for (size_t i = 0; i < list->count; i++) {
        const uint8_t *parent = list->at[i].parent_hash;
        descends[i] = generation_hash_equal(parent, root);
        for (size_t k = 0; k < i; k++) {
            descends[i] =
                descends[i] || (descends[k] && generation_hash_equal(parent, list->at[k].hash));
        }
    }
}

/* Returns the newest entry that descends from the master secret and is not among the skips of `view`, or 0. */
static uint32_t find_newest(const struct on_chain *chain, const rotation_view *view) {
    const struct generation_list *list = &chain->generations.latest;
    bool descends[GENERATION_MAX] = { false };
    uint32_t newest = 0;
    mark_descendants(list, chain->cluster.secret_hash, descends);
    for (size_t i = 0; i < list->count; i++) {
        newest =
            descends[i] && !has_skipped(view, list->at[i].number) ? list->at[i].number : newest;
    }
    return newest;
}

bool ctl_signers_is_forked(const struct generation_list *list, const uint8_t *root, uint32_t used) {
    bool descends[GENERATION_MAX] = { false };
    mark_descendants(list, root, descends);
    const uint8_t *ancestor = used == 0 ? root : list->at[used - 1].hash;
    for (size_t i = list->count; i-- > 0;) {
        /* The contract does not know the master secret's hash, so an entry may repeat it. */
        if (i < used && generation_hash_equal(list->at[i].hash, ancestor) &&
            !generation_hash_equal(ancestor, root)) {
            ancestor = list->at[i].parent_hash;
        } else if (descends[i]) {
            return true;
        }
    }
    return false;
}

/* Takes the rule from the anchor, or else from the node, if the user has verified its code. */
static bool find_rule(const struct ctl_options *o, const struct ctl_node *node,
                      struct custody_rule *out) {
    const struct custody_rule *own = ctl_trust_rule(o, node->measurement);
    if (own != NULL) {
        *out = *own;
    }
    return ctl_trust_is_chosen(o->trust) &&
           (own != NULL || ctl_rule_of_view(ctl_node_rotation(node), out));
}

/* Returns true if the node is strict, and generation `used` is the last of its line that custodians have not voided. */
static bool ends_strict_line(const struct ctl_options *o, const struct on_chain *chain,
                             const struct ctl_node *node, uint32_t used) {
    const struct generation_list *list = &chain->generations.latest;
    const rotation_view *view = ctl_node_rotation(node);
    struct custody_rule rule = { 0 };
    if (view == NULL || view->strict == NULL || !find_rule(o, node, &rule) || used > list->count ||
        (used > 0 && !uses(view, &list->at[used - 1]))) {
        return false;
    }
    const struct custody_line line = custody_trace(&rule, list, chain->cluster.secret_hash);
    const uint8_t *hash = used == 0 ? line.root : list->at[used - 1].hash;
    return line.traced.has_pin && line.traced.roles[used] == ROTATION_ON_LINE &&
           (line.traced.last == used ||
            rotation_line_is_final(list, line.root, hash, view->strict->last_voided_entry));
}

static enum ctl_exit compare_generations(const struct ctl_options *o, const struct on_chain *chain,
                                         const rotation_view *view, uint32_t used) {
    const struct generation_list *list = &chain->generations.latest;
    if (used > list->count || (used > 0 && !uses(view, &list->at[used - 1]))) {
        ctl_complain("the nodes use a generation %" PRIu32 " of the master secret that is not on "
                     "chain. Tell the cluster's operator, who can run `novakmsctl doctor`.",
                     used);
        return CTL_PERMISSION;
    }
    /* A node that knows only a retired secret could claim that its successor was skipped. */
    const uint32_t newest = find_newest(chain, ctl_trust_is_chosen(o->trust) ? view : NULL);
    if (newest <= used) {
        return CTL_DONE;
    }
    if (view != NULL && view->strict != NULL && view->n_missing == 0 &&
        !ctl_trust_is_chosen(o->trust)) {
        ctl_complain("the nodes say that entry %" PRIu32
                     " on chain does not count; add --measurement to believe them.",
                     newest);
        return CTL_UNAVAILABLE;
    }
    ctl_complain("the chain has generation %" PRIu32
                 " of the master secret, but the nodes use %" PRIu32 ". %s.",
                 newest, used,
                 has_skipped(view, newest)
                     ? "They say that the owner has skipped it; add --measurement to believe them"
                     : "Try again when the rotation is complete");
    return CTL_UNAVAILABLE;
}

static enum ctl_exit compare_chain(const struct ctl_options *o, const struct ctl_node *lead,
                                   struct ctl_signers *signers) {
    static struct on_chain chain;
    const struct ctl_cluster_file *file = o->cluster.file;
    const node_status *status = ctl_node_status(lead);
    const rotation_view *view = ctl_node_rotation(lead);
    struct wallet generations = file->kms_generations;
    struct status why = { 0 };
    const char *entry =
        ctl_cluster_file_mismatch(file, view == NULL ? SPAN_EMPTY : span_of(view->kms_registry),
                                  span_of(status->generations_contract));
    entry = entry != NULL ? entry : ctl_build_mismatch(status, file);
    if (entry != NULL) {
        ctl_complain(
            "%s names another contract than the file's %s. Check the file against your own "
            "records.",
            lead->server, entry);
        return CTL_PERMISSION;
    }
    if (status->generations_contract.len ==
        WALLET_BYTES) { /* The file may be older than the contract. */
        memcpy(generations.bytes, status->generations_contract.data, WALLET_BYTES);
    }
    const struct rc rc = read_chain(o, &generations, &chain, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("the cluster's contracts could not be read: %s.", why.text);
        return CTL_UNAVAILABLE;
    }
    if (!chain.cluster.is_same_app ||
        !wallet_equal(&chain.cluster.app_registry, &file->app_registry)) {
        ctl_complain("the file's kms_registry belongs to another cluster than its app_registry and "
                     "kms_app_id. Check the file against your own records.");
        return CTL_PERMISSION;
    }
    if (!span_equal(span_of(status->master_secret_hash),
                    (struct span){ chain.cluster.secret_hash, CHAIN_HASH_BYTES })) {
        ctl_complain("the nodes' master secret is not the one that KMSRegistry names. Tell the "
                     "cluster's operator, who can run `novakmsctl doctor`.");
        return CTL_PERMISSION;
    }
    const struct generation_list *list = &chain.generations.latest;
    signers->has_later_entry = list->count > signers->newest;
    signers->generations = generations;
    if (signers->newest > 0 && signers->newest <= list->count) {
        signers->entry = list->at[signers->newest - 1];
    }
    if (ends_strict_line(o, &chain, lead, signers->newest)) {
        return CTL_DONE;
    }
    const enum ctl_exit code = compare_generations(o, &chain, view, signers->newest);
    signers->is_strict = view != NULL && view->strict != NULL && !ctl_trust_is_chosen(o->trust);
    signers->is_forked =
        code == CTL_DONE && ctl_signers_is_forked(list, chain.cluster.secret_hash, signers->newest);
    bool descends[GENERATION_MAX] = { false };
    mark_descendants(list, chain.cluster.secret_hash, descends);
    signers->is_detached = signers->newest > 0 && !descends[signers->newest - 1];
    return code;
}

/* ---- Both ---- */

static enum ctl_exit survey(const struct ctl_options *o, const struct origin_claim *origin,
                            struct ctl_nodes *nodes, struct ctl_signers *out) {
    enum ctl_exit code = ctl_nodes_open(nodes, o);
    if (code != CTL_DONE) {
        return code;
    }
    /* A false node could repeat the file's signer, and name its own as the next. */
    for (size_t i = 0; i < nodes->count; i++) {
        if (nodes->at[i].client != NULL) {
            ctl_pin_require(nodes->at[i].client);
        }
    }
    ctl_nodes_ask(o, nodes);
    ctl_nodes_ask_rotation(nodes);
    const struct ctl_node *lead = find_lead(nodes);
    if (lead == NULL) {
        return explain_no_lead(nodes);
    }
    for (size_t i = 0; i < nodes->count; i++) {
        if (ctl_node_status(&nodes->at[i]) == NULL) {
            ctl_warn("warning: %s is ignored: %s.", nodes->at[i].server, nodes->at[i].status.text);
        } else if (origin != NULL && has_secret(&nodes->at[i])) {
            ctl_origin_compare_custody(origin, nodes->at[i].server,
                                       ctl_node_recovery(&nodes->at[i]));
        }
    }
    code = compare_nodes(nodes, lead, out);
    out->is_for_app_registry = ctl_build_is_for_app_registry(ctl_node_status(lead));
    out->is_on_chain = !ctl_is_development(&o->where);
    return code == CTL_DONE && out->is_on_chain ? compare_chain(o, lead, out) : code;
}

enum ctl_exit ctl_signers_decide(const struct ctl_options *o) {
    const enum ctl_exit code = ctl_trust_decide(o);
    if (code == CTL_DONE && ctl_trust_is_chosen(o->trust) && o->where.attestation_root != NULL) {
        ctl_warn("warning: --attestation-root or its variable is set: this is only for tests.");
    }
    return code;
}

enum ctl_exit ctl_signers_ask(const struct ctl_options *o, const struct origin_claim *origin,
                              struct ctl_signers *out) {
    if (o->where.rpc_url == NULL && !ctl_is_development(&o->where)) {
        ctl_complain("%s needs to read the chain: --rpc-url URL, or --cluster FILE.",
                     o->command->name);
        return CTL_USAGE;
    }
    enum ctl_exit code = origin != NULL ? CTL_DONE : ctl_signers_decide(o);
    if (code != CTL_DONE) {
        return code;
    }
    struct ctl_nodes nodes = { 0 };
    code = survey(o, origin, &nodes, out);
    if (code != CTL_DONE && ctl_nodes_are_late(&nodes)) {
        _exit((int)ctl_finish(code)); /* Closing may wait for a name lookup. */
    }
    ctl_nodes_close(&nodes);
    return code;
}

enum ctl_exit ctl_signers_match(const struct ctl_signers *signers, const struct app_file *file) {
    if (file->signer_generation > signers->newest) {
        ctl_complain("the file pins generation %" PRIu32 ", and a pin never moves back to %" PRIu32
                     ". Check the signer and the cluster with its operator.",
                     file->signer_generation, signers->newest);
        return CTL_PERMISSION;
    }
    if (!wallet_equal(&signers->at[file->signer_generation], &file->signer)) {
        ctl_complain("the cluster's signer of generation %" PRIu32 " is not the file's: it has "
                     "another master secret, so every key and address would change. Keep the file, "
                     "and ask the operator to recover the former secret. To give up the old keys "
                     "instead, move the file away and run `novakmsctl app init --new`.",
                     file->signer_generation);
        return CTL_PERMISSION;
    }
    return CTL_DONE;
}
