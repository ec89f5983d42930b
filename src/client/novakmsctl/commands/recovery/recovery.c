/* SPDX-License-Identifier: Apache-2.0 */
/* The recovery status and recovery resume commands, and helpers for fetch and give. */
#include "novakmsctl/commands/recovery/recovery.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

#include "base/text.h"
#include "formats/resume_claim.h"
#include "novakmsctl/commands/recovery/collector.h"
#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/input.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/authorize.h"
#include "novakmsctl/trust/trust.h"

typedef Novakms__V1__GetRecoveryResponse recovery_state;
typedef Novakms__V1__GetStatusResponse node_status;

/* ---- Asking ---- */

/* Returns the most informative failure: that of a node that was reached, if there is one. */
static const struct ctl_answer *worst_of(const struct ctl_nodes *nodes) {
    const struct ctl_answer *worst = &nodes->at[0].status;
    for (size_t i = 1; i < nodes->count && (worst->code == NOVAKMS_UNAVAILABLE ||
                                            worst->code == NOVAKMS_DEADLINE_EXCEEDED);
         i++) {
        worst = &nodes->at[i].status;
    }
    return worst;
}

enum ctl_exit ctl_recovery_ask(const struct ctl_options *o, struct ctl_nodes *nodes) {
    if (nodes->count == 0) {
        CTL_TRY(ctl_nodes_open(nodes, o));
    }
    ctl_nodes_ask(o, nodes);
    return ctl_recovery_check_responses(o, nodes);
}

enum ctl_exit ctl_recovery_check_responses(const struct ctl_options *o,
                                           const struct ctl_nodes *nodes) {
    if (nodes->count == 0) {
        ctl_complain("the registry lists no active, verified node.");
        ctl_warn("If nodes of a revoked version still run, leave them running, and follow "
                 "docs/operators/runbooks/nodes-stranded.md.");
        return CTL_UNAVAILABLE;
    }
    bool has_response = false;
    for (size_t i = 0; i < nodes->count; i++) {
        has_response = has_response || ctl_node_status(&nodes->at[i]) != NULL;
    }
    /* The other commands list all nodes, or ask repeatedly. */
    const bool warns = !has_response || o->command->is_custodian;
    for (size_t i = 0; warns && i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (node->standing == CTL_NODE_IGNORED) {
            ctl_warn("warning: %s is ignored: %s.", node->server, node->status.text);
        }
    }
    if (has_response) {
        return CTL_DONE;
    }
    struct ctl_answer worst = *worst_of(nodes);
    if (ctl_nodes_ignored_count(nodes) == 0) {
        return ctl_answer_report(&worst);
    }
    const bool is_option = o->trust->source == CTL_TRUST_OPTION;
    text_copy(is_option
                  ? "no node that responds proves a measurement of --measurement"
                  : "no node that responds is accepted: the operator starts a version that you "
                    "accept, or you change your anchor from your own records (`novakmsctl "
                    "anchor --help`)",
              worst.text, sizeof(worst.text));
    return ctl_answer_report(&worst);
}

const Novakms__V1__Custodian *ctl_recovery_find(const struct ctl_node *node,
                                                const struct ctl_key *key) {
    const recovery_state *state = ctl_node_recovery(node);
    for (size_t i = 0; state != NULL && i < state->n_custodians; i++) {
        if (ctl_key_is(key, state->custodians[i]->recipient)) {
            return state->custodians[i];
        }
    }
    return NULL;
}

enum ctl_exit ctl_recovery_refuse_key(const struct ctl_node *node, const struct ctl_key *key) {
    const recovery_state *state = ctl_node_recovery(node);
    if (state == NULL || state->n_custodians == 0) {
        ctl_complain(
            "the nodes' build names no custodians: a lost master secret cannot be recovered.");
    } else {
        ctl_complain("the key in %s does not belong to a custodian: `novakmsctl recovery status` "
                     "lists them.",
                     key->path);
    }
    return CTL_PERMISSION;
}

bool ctl_recovery_same_list(const struct ctl_node *a, const struct ctl_node *b) {
    const recovery_state *first = ctl_node_recovery(a);
    const recovery_state *second = ctl_node_recovery(b);
    bool is_same = first->needed == second->needed && first->n_custodians == second->n_custodians;
    for (size_t i = 0; is_same && i < first->n_custodians; i++) {
        is_same = strcmp(first->custodians[i]->recipient, second->custodians[i]->recipient) == 0;
    }
    return is_same;
}

static bool is_newer(const struct ctl_nodes *nodes, const struct ctl_node *a,
                     const struct ctl_node *b) {
    if (ctl_node_version(nodes, a) != ctl_node_version(nodes, b)) {
        return ctl_node_version(nodes, a) > ctl_node_version(nodes, b);
    }
    return ctl_recovery_generations(a)->newest > ctl_recovery_generations(b)->newest;
}

bool ctl_recovery_has_approval(const struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (ctl_recovery_has_root(node) && ctl_node_recovery(node)->requires_approval) {
            return true;
        }
    }
    return false;
}

bool ctl_recovery_counts(const struct ctl_nodes *nodes, const struct ctl_node *node) {
    return ctl_node_recovery(node) != NULL &&
           (ctl_recovery_has_root(node) || !ctl_recovery_has_approval(nodes));
}

struct ctl_node *ctl_recovery_newest(const struct ctl_nodes *nodes) {
    struct ctl_node *newest = NULL;
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        if (ctl_recovery_counts(nodes, node) && (newest == NULL || is_newer(nodes, node, newest))) {
            newest = node;
        }
    }
    return newest;
}

/* ---- Generations ---- */

const Novakms__V1__RecoveryGenerations *ctl_recovery_generations(const struct ctl_node *node) {
    static const Novakms__V1__RecoveryGenerations none = NOVAKMS__V1__RECOVERY_GENERATIONS__INIT;
    const recovery_state *state = ctl_node_recovery(node);
    return state == NULL || state->generations == NULL ? &none : state->generations;
}

bool ctl_recovery_has_root(const struct ctl_node *node) {
    const node_status *status = ctl_node_status(node);
    const recovery_state *state = ctl_node_recovery(node);
    return status != NULL && state != NULL && state->master_secret_hash.len > 0 &&
           span_equal(
               (struct span){ status->master_secret_hash.data, status->master_secret_hash.len },
               (struct span){ state->master_secret_hash.data, state->master_secret_hash.len });
}

bool ctl_recovery_is_skipped(const struct ctl_node *node, uint32_t generation) {
    const Novakms__V1__RecoveryGenerations *generations = ctl_recovery_generations(node);
    bool is_skipped = false;
    for (size_t i = 0; i < generations->n_skipped; i++) {
        is_skipped = is_skipped || generations->skipped[i] == generation;
    }
    return is_skipped;
}

bool ctl_recovery_lacks(const struct ctl_node *node, uint32_t generation) {
    return generation > ctl_recovery_generations(node)->newest ||
           ctl_recovery_is_skipped(node, generation);
}

bool ctl_recovery_is_incomplete(const struct ctl_nodes *nodes, uint32_t generation) {
    bool is_incomplete = false;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (!ctl_recovery_has_root(node) || ctl_recovery_generations(node)->contract.len == 0) {
            continue;
        }
        if (ctl_recovery_generations(node)->missing == 0 &&
            !ctl_recovery_is_skipped(node, generation)) {
            return false;
        }
        is_incomplete = true;
    }
    return is_incomplete;
}

struct ctl_node *ctl_recovery_completer(const struct ctl_nodes *nodes, uint32_t generation) {
    struct ctl_node *best = NULL;
    uint64_t best_rank = 0;
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        const uint32_t collecting = ctl_recovery_generations(node)->collecting;
        const uint64_t rank =
            (ctl_recovery_lacks(node, generation) ? UINT64_C(1) << 32 : 0) | collecting;
        if (collecting != 0 && (best == NULL || rank > best_rank ||
                                (rank == best_rank && node->instance_id < best->instance_id))) {
            best = node;
            best_rank = rank;
        }
    }
    return best;
}

void ctl_recovery_print_missing(const struct ctl_node *node, uint32_t generation, bool lacks_pin) {
    printf("generation %" PRIu32 " of the master secret is missing, and older shares do not "
           "yield it: custodians submit their files share-N-generation-%" PRIu32
           "-*.age with `novakmsctl recovery give`. ",
           generation, generation);
    if (ctl_recovery_generations(node)->is_strict) {
        printf("Only if the entry is wrong, the last real generation's shares suffice; then the "
               "custodians void it, as `novakmsctl rotate --status` shows\n");
    } else if (lacks_pin) {
        printf(
            "The build pins a generation, and serves only with shares of it or of a descendant\n");
    } else {
        printf("Only if no such shares exist, the owner skips it with `novakmsctl rotate "
               "--skip %" PRIu32 "`\n",
               generation);
    }
}

/* ---- status ---- */

static json_t *custodian_json(const Novakms__V1__Custodian *c) {
    return json_pack("{s:I,s:o,s:o,s:b,s:b,s:b,s:b}", "number", (json_int_t)c->number, "name",
                     ctl_json_text(c->name), "recipient", ctl_json_text(c->recipient),
                     "has_fetched", c->has_fetched, "has_given", c->has_given, "was_wrong",
                     c->was_wrong, "has_fetched_pending", c->has_fetched_pending);
}

static json_t *custodians_json(const recovery_state *state) {
    json_t *custodians = json_array();
    for (size_t i = 0; i < state->n_custodians; i++) {
        if (json_array_append_new(custodians, custodian_json(state->custodians[i])) != 0) {
            json_decref(custodians);
            return NULL;
        }
    }
    return custodians;
}

static json_t *bytes_json(ProtobufCBinaryData bytes) {
    return ctl_json_bytes((struct novakms_span){ bytes.data, bytes.len }, CTL_FORMAT_HEX);
}

static bool is_stranded(const struct ctl_node *node) {
    const recovery_state *state = ctl_node_recovery(node);
    return state != NULL && state->is_stranded;
}

/* Returns NULL unless the node has part of a restore of several files. */
static const Novakms__V1__HeldData *unfinished_restore(const struct ctl_node *node) {
    const recovery_state *state = ctl_node_recovery(node);
    const Novakms__V1__HeldData *data = state == NULL ? NULL : state->held_data;
    return data != NULL && data->is_restore_unfinished ? data : NULL;
}

static struct novakms_degradation degradation_of(const Novakms__V1__Degradation *d) {
    return (struct novakms_degradation){ d->cause, d->detail, d->fails, d->action };
}

static json_t *state_json(const struct ctl_node *node) {
    const recovery_state *state = ctl_node_recovery(node);
    const Novakms__V1__RecoveryGenerations *generations = ctl_recovery_generations(node);
    if (state == NULL) {
        return json_null();
    }
    const Novakms__V1__HeldData *restore = unfinished_restore(node);
    return json_pack("{s:I,s:o,s:o,s:b,s:o,s:b,s:o,s:I,s:I,s:I,s:b,s:b,s:o}", "needed",
                     (json_int_t)state->needed, "custodians", custodians_json(state),
                     "master_secret_hash", bytes_json(state->master_secret_hash), "is_waiting",
                     state->is_waiting, "collector", bytes_json(state->collector), "is_data_held",
                     state->is_data_held, "hold_id", bytes_json(state->hold_id), "generation",
                     (json_int_t)generations->newest, "pending_generation",
                     (json_int_t)generations->pending, "missing_generation",
                     (json_int_t)generations->missing, "lacks_pin", generations->lacks_pin,
                     "is_stranded", state->is_stranded, "merged_files",
                     restore == NULL ? json_null() : ctl_json_u64(restore->merged_files));
}

/* "" for a node that serves. */
static const char *reason_of(const struct ctl_node *node) {
    const node_status *status = ctl_node_status(node);
    return status != NULL ? status->reason : node->status.text;
}

static json_t *node_json(const struct ctl_node *node) {
    const struct wallet wallet = ctl_node_wallet(node);
    const node_status *status = ctl_node_status(node);
    json_t *degraded = json_array();
    for (size_t i = 0; status != NULL && i < status->n_degraded; i++) {
        const struct novakms_degradation d = degradation_of(status->degraded[i]);
        degraded = ctl_json_add_degradation(degraded, &d);
    }
    return json_pack(
        "{s:o,s:o,s:o,s:b,s:b,s:o,s:o,s:b,s:o}", "server", ctl_json_text(node->server), "wallet",
        wallet_is_zero(&wallet) ? json_null() : ctl_json_wallet(wallet.bytes), "instance_id",
        ctl_json_u64(node->instance_id), "answers", status != NULL, "serving",
        status != NULL && status->serving, "reason", ctl_json_text(reason_of(node)), "recovery",
        state_json(node), "ignored", node->standing == CTL_NODE_IGNORED, "degraded", degraded);
}

static enum ctl_exit print_json(const struct ctl_nodes *nodes) {
    json_t *list = json_array();
    for (size_t i = 0; i < nodes->count; i++) {
        if (json_array_append_new(list, node_json(&nodes->at[i])) != 0) {
            json_decref(list);
            ctl_complain("out of memory.");
            return CTL_OTHER;
        }
    }
    return ctl_json_print(json_pack("{s:o}", "nodes", list));
}

static void print_node(const struct ctl_node *node, bool is_collector) {
    char text[WALLET_TEXT_BYTES];
    const struct wallet wallet = ctl_node_wallet(node);
    const node_status *status = ctl_node_status(node);
    ctl_print_text(stdout, node->server);
    printf("  %s", wallet_is_zero(&wallet) ? "" : wallet_format(&wallet, text));
    if (node->instance_id != 0) {
        printf("  instance %" PRIu64 "  version %" PRIu64, node->instance_id, node->version_id);
    }
    const recovery_state *state = ctl_node_recovery(node);
    const char *serves = state != NULL && state->is_data_held
                             ? "serves derived keys, but no data, named keys or secrets"
                             : "serves";
    const char *absent = node->standing == CTL_NODE_IGNORED ? "is ignored: " : "does not answer: ";
    const char *idle = is_stranded(node) ? "is stranded: " : "";
    printf("\n    %s", status == NULL ? absent : status->serving ? serves : idle);
    ctl_print_text(stdout, reason_of(node));
    printf("%s\n", is_collector ? " (collects the shares)" : "");
    for (size_t i = 0; status != NULL && i < status->n_degraded; i++) {
        const struct novakms_degradation d = degradation_of(status->degraded[i]);
        ctl_print_degradation("    degraded: ", &d);
    }
}

static const char *custodian_text(const Novakms__V1__Custodian *c, bool is_collecting) {
    if (!is_collecting) {
        return c->has_fetched ? "has fetched" : "has not fetched";
    }
    return c->was_wrong ? "does not match" : c->has_given ? "has given" : "is awaited";
}

static void print_custodians(const recovery_state *state, bool is_collecting) {
    for (size_t i = 0; i < state->n_custodians; i++) {
        const Novakms__V1__Custodian *c = state->custodians[i];
        printf("%3" PRIu32 "  %-16s  ", c->number, custodian_text(c, is_collecting));
        ctl_print_text(stdout, c->recipient);
        printf("  ");
        ctl_print_text(stdout, c->name);
        printf("\n");
    }
    if (state->n_custodians == 0) {
        printf("no custodians: a lost master secret cannot be recovered\n");
    } else {
        printf("%" PRIu32 " of these %zu can recover a lost master secret\n", state->needed,
               state->n_custodians);
    }
}

/* Returns false if no node has an unfinished restore. */
static bool print_unfinished_restore(const struct ctl_nodes *nodes) {
    const Novakms__V1__HeldData *most = NULL;
    for (size_t i = 0; i < nodes->count; i++) {
        const Novakms__V1__HeldData *data = unfinished_restore(&nodes->at[i]);
        most =
            data != NULL && (most == NULL || data->merged_files > most->merged_files) ? data : most;
    }
    if (most != NULL) {
        printf("data is not served: a restore of several files is unfinished, with %" PRIu64
               " of them merged. Unless it is still running, repeat `novakmsctl restore` with all "
               "files\n",
               most->merged_files);
    }
    return most != NULL;
}

static bool serves_data(const struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        const node_status *status = ctl_node_status(&nodes->at[i]);
        const recovery_state *state = ctl_node_recovery(&nodes->at[i]);
        if (status != NULL && status->serving && (state == NULL || !state->is_data_held)) {
            return true;
        }
    }
    return false;
}

static void print_stranded(const struct ctl_nodes *nodes) {
    if (!serves_data(nodes)) {
        (void)ctl_nodes_warn_of_revoked(nodes);
    }
    for (size_t i = 0; i < nodes->count; i++) {
        if (is_stranded(&nodes->at[i])) {
            printf("a stranded node has the master secret and the data, but cannot hand them over. "
                   "Leave it running. If no node serves data, follow "
                   "docs/operators/runbooks/nodes-stranded.md before any share is given\n");
            return;
        }
    }
}

static void print_generations(const struct ctl_node *node, bool is_collecting) {
    const recovery_state *state = ctl_node_recovery(node);
    const Novakms__V1__RecoveryGenerations *generations = ctl_recovery_generations(node);
    if (is_collecting) {
        if (generations->missing != 0) {
            ctl_recovery_print_missing(node, generations->missing, generations->lacks_pin);
        }
        return;
    }
    if (generations->newest != 0) {
        printf("their shares are of generation %" PRIu32 "\n", generations->newest);
    }
    if (generations->pending == 0 || state->n_custodians == 0) {
        return;
    }
    const char *lead = "; not fetched yet by ";
    printf("a rotation has prepared generation %" PRIu32, generations->pending);
    for (size_t i = 0; i < state->n_custodians; i++) {
        if (!state->custodians[i]->has_fetched_pending) {
            printf("%s%" PRIu32, lead, state->custodians[i]->number);
            lead = ", ";
        }
    }
    printf("\n");
}

static bool is_serving(const struct ctl_node *node) {
    const node_status *status = ctl_node_status(node);
    return status != NULL && status->serving && ctl_node_recovery(node) != NULL;
}

/* The collector knows who has given a share. Otherwise the newest list counts. */
static void print_summary(const struct ctl_nodes *nodes, const struct ctl_node *collector) {
    const struct ctl_node *chosen = collector != NULL ? collector : ctl_recovery_newest(nodes);
    if (chosen == NULL) {
        printf("these nodes are of a release that does not support recovery\n");
        return;
    }
    /* A node that is still joining does not know who has fetched. */
    for (size_t i = 0; collector == NULL && !is_serving(chosen) && i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        chosen = is_serving(node) && ctl_recovery_same_list(node, chosen) ? node : chosen;
    }
    const bool is_collecting =
        ctl_node_recovery(chosen)->is_waiting || ctl_recovery_is_incomplete(nodes, 0);
    print_custodians(ctl_node_recovery(chosen), is_collecting);
    if (ctl_node_recovery(chosen)->is_data_held && !print_unfinished_restore(nodes)) {
        printf("data is not served: restore a backup, or resume without one with `novakmsctl "
               "recovery resume`\n");
    }
    print_generations(chosen, is_collecting);
    if (is_collecting && ctl_node_recovery(chosen)->requires_approval) {
        printf("approval is on, so custodians trust only code that they accept: if the collector's "
               "version was never approved, start nodes of one that was\n");
    }
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (ctl_recovery_counts(nodes, node) && !ctl_recovery_same_list(node, chosen)) {
            ctl_print_text(stdout, node->server);
            printf(" has another list of custodians\n");
        }
    }
}

enum ctl_exit ctl_recovery_status(const struct ctl_options *o, struct ctl_nodes *nodes) {
    enum ctl_exit code = ctl_recovery_ask(o, nodes);
    if (o->json) {
        CTL_TRY(code);
        return print_json(nodes);
    }
    const struct ctl_node *collector =
        ctl_recovery_is_incomplete(nodes, 0) ? ctl_recovery_completer(nodes, 0) : NULL;
    collector = collector != NULL ? collector : ctl_collector_choose(o->trust, nodes, NULL);
    /* Also if no node responds: that list is the first thing to see in a disaster. */
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        print_node(node, node == collector || (collector != NULL && ctl_node_is_collector(node) &&
                                               ctl_collector_is_peer(nodes, collector, node)));
    }
    if (code == CTL_DONE) {
        printf("\n");
        print_summary(nodes, collector);
        print_stranded(nodes);
    } else if (ctl_nodes_ignored_count(nodes) > 0) {
        printf("\nonly ignored nodes respond; they may have the master secret, so leave them "
               "running\n");
    } else if (nodes->count > 0) {
        printf("\nno node responds; if all have stopped, follow docs/operators/recovery.md\n");
    }
    return code;
}

/* ---- resume ---- */

#define RESUME_RETRY_COUNT 20u
#define RESUME_RETRY_MS 500

/* Returns a node that is awaiting a restore or reports a takeover loss, or NULL after printing an
 * error. */
static struct ctl_node *find_held(struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        const recovery_state *state = ctl_node_recovery(&nodes->at[i]);
        if (state != NULL && state->hold_id.len == BACKUP_HOLD_BYTES &&
            state->kms_registry.len == WALLET_BYTES) {
            return &nodes->at[i];
        }
    }
    ctl_complain("no node is awaiting a restore, and no takeover reports a loss.");
    return NULL;
}

/* Builds the text locally, because a wallet must never sign untrusted text with
 * NOVAKMS_SIGN_PREFIX. */
static void write_text(const struct ctl_authorization *a, const recovery_state *state,
                       char text[static RESUME_TEXT_BYTES]) {
    struct resume claim = { .chain_id = a->chain_id, .kms_registry = a->app.kms_registry };
    memcpy(claim.hold, state->hold_id.data, sizeof(claim.hold));
    (void)resume_text(&claim, text);
}

/* A node may have part of the data: from a member that was lost, or from an interrupted restore. Returns the
 * counts of the node that has the most, or NULL if no node reports them. */
static const Novakms__V1__HeldData *find_most_data(const struct ctl_nodes *nodes) {
    const Novakms__V1__HeldData *most = NULL;
    for (size_t i = 0; i < nodes->count; i++) {
        const recovery_state *state = ctl_node_recovery(&nodes->at[i]);
        const Novakms__V1__HeldData *data = state == NULL ? NULL : state->held_data;
        most = data != NULL && (most == NULL || data->records > most->records) ? data : most;
    }
    return most;
}

static void print_data(const Novakms__V1__HeldData *data) {
    if (data == NULL) {
        printf("These nodes do not report how much data they have.\n");
    } else if (data->records == 0) {
        printf("The nodes have no data.\n");
    } else {
        printf("The nodes have %" PRIu64 " record%s of %" PRIu64
               " app%s, which may be only part of the data.\n",
               data->records, data->records == 1 ? "" : "s", data->apps,
               data->apps == 1 ? "" : "s");
    }
}

static json_t *data_json(const Novakms__V1__HeldData *data) {
    return data == NULL ? json_object()
                        : json_pack("{s:o,s:o}", "apps", ctl_json_u64(data->apps), "records",
                                    ctl_json_u64(data->records));
}

static void explain_loss(const struct ctl_nodes *nodes, const recovery_state *state) {
    if (state->takeover_loss[0] != '\0') {
        printf("This accepts that the takeover loses data (");
        ctl_print_text(stdout, state->takeover_loss);
        printf("), and lets it finish; /status lists the loss by application.\n\n");
        return;
    }
    print_data(find_most_data(nodes));
    (void)print_unfinished_restore(nodes);
    printf("Resume only if there is no backup to restore. The cluster then serves that data, and "
           "reports\nevery other key as absent.\n\n");
    ctl_warn("A lost key that is created again has version 1 enabled, even if it was disabled: "
             "tell the applications' owners.");
}

/* Returns true if *out is the owner's signature. */
static bool sign_resume(const struct ctl_options *given, const struct ctl_nodes *nodes,
                        const struct ctl_node *node, struct ctl_signed *out, enum ctl_exit *code) {
    const recovery_state *state = ctl_node_recovery(node);
    struct ctl_options o = *given;
    struct ctl_app cluster = { 0 };
    char text[RESUME_TEXT_BYTES];
    if (!o.names_identity) { /* Without options, this command only shows the text. */
        o.where.identity = NULL;
        o.where.dev_dir = NULL;
    }
    if (!o.json && (ctl_signs_later(&o) || ctl_adds_signature(&o))) {
        explain_loss(nodes, state);
    }
    if (ctl_adds_signature(&o) && !o.yes &&
        !ctl_input_confirm("Accept the loss of data?", "nothing was changed")) {
        *code = CTL_OTHER;
        return false;
    }
    memcpy(cluster.kms_registry.bytes, state->kms_registry.data, WALLET_BYTES);
    struct ctl_authorization a =
        ctl_authorization_begin(&o, &cluster, client_chain_id(node->client));
    a.until_unix_s = 0;
    write_text(&a, state, text);
    json_auto_t *details = data_json(find_most_data(nodes));
    const struct ctl_text item = { .text = text, .out = out, .details = details };
    return ctl_authorize(&a, &item, 1, code);
}

static enum ctl_exit resume(const struct ctl_options *o, struct ctl_nodes *nodes,
                            struct ctl_node *node) {
    Novakms__V1__ResumeRequest request = NOVAKMS__V1__RESUME_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    struct ctl_signed pass;
    enum ctl_exit code = CTL_DONE;
    if (!sign_resume(o, nodes, node, &pass, &code)) {
        return code;
    }
    request.hold_id = ctl_node_recovery(node)->hold_id;
    request.signature = pass.message.signature;
    ctl_node_call(nodes, node, "Resume", &request.base, &answer);
    /* The node may have to ask the owner's contract first. */
    for (unsigned i = 0;
         i < RESUME_RETRY_COUNT && answer.message == NULL && answer.code == NOVAKMS_UNAVAILABLE;
         i++) {
        (void)nanosleep(&(struct timespec){ .tv_nsec = RESUME_RETRY_MS * 1000000L }, NULL);
        ctl_answer_close(&answer);
        ctl_node_call(nodes, node, "Resume", &request.base, &answer);
    }
    if (answer.message == NULL) {
        return ctl_answer_report(&answer);
    }
    if (o->json) {
        return ctl_json_print(data_json(find_most_data(nodes)));
    }
    if (ctl_node_recovery(node)->takeover_loss[0] != '\0') {
        printf("the loss is accepted\n");
        return CTL_DONE;
    }
    print_data(find_most_data(nodes));
    printf("data is served again\n");
    return CTL_DONE;
}

enum ctl_exit ctl_recovery_resume(const struct ctl_options *o, struct ctl_nodes *nodes) {
    CTL_TRY(ctl_recovery_ask(o, nodes));
    struct ctl_node *node = find_held(nodes);
    if (node == NULL) {
        return CTL_OTHER;
    }
    return resume(o, nodes, node);
}
