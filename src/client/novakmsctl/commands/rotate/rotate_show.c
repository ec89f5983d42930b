/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a rotation as text or JSON, with the transaction for KMSGenerations (rotate_show.h). */
#include "novakmsctl/commands/rotate/rotate_show.h"

#include <inttypes.h>

#include "base/hex.h"
#include "custody/custody.h"
#include "ethereum/abi.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/transaction.h"

#define WORD_TEXT_BYTES (2 + HEX_TEXT_BYTES(ABI_WORD_BYTES))
#define FETCHED_BITS 32u

/* ---- Shared by both forms ---- */

static const char *word_text(const uint8_t word[static ABI_WORD_BYTES],
                             char text[static WORD_TEXT_BYTES]) {
    return ctl_hex_text((struct span){ word, ABI_WORD_BYTES }, text);
}

static bool has_transaction(const struct ctl_rotation *state) {
    return (state->step == CTL_STEP_READY || state->step == CTL_STEP_REAPPEND) &&
           !state->is_forked && state->view->generations_contract.len == WALLET_BYTES;
}

static struct ctl_transaction transaction_of(const struct ctl_rotation *state) {
    const struct generation_entry *entry = &state->entry;
    struct ctl_transaction tx = { .sender = "KMSRegistry's owner",
                                  .chain_id = state->view->chain_id,
                                  .function = "append(uint32,bytes32,bytes32,bytes32)" };
    (void)snprintf(tx.purpose, sizeof(tx.purpose),
                   "Append entry %" PRIu32 " to KMSGenerations, once. It cannot be undone.",
                   entry->number);
    memcpy(tx.to.bytes, state->view->generations_contract.data, WALLET_BYTES);
    tx.args[0] = abi_word_of_number(entry->number);
    memcpy(tx.args[1].bytes, entry->hash, ABI_WORD_BYTES);
    memcpy(tx.args[2].bytes, entry->parent_hash, ABI_WORD_BYTES);
    memcpy(tx.args[3].bytes, entry->encrypted_parent, ABI_WORD_BYTES);
    return tx;
}

enum ctl_exit ctl_rotation_write_transaction(const struct ctl_options *o,
                                             const struct ctl_rotation *state) {
    if (!has_transaction(state)) {
        return ctl_transactions_write(o, NULL, 0);
    }
    const struct ctl_transaction tx = transaction_of(state);
    return ctl_transactions_write(o, &tx, 1);
}

static size_t custodian_count(const struct ctl_rotation *state) {
    const Novakms__V1__GetRecoveryResponse *list = ctl_node_recovery(state->lead);
    return list == NULL ? 0 : list->n_custodians < FETCHED_BITS ? list->n_custodians : FETCHED_BITS;
}

static bool has_fetched(const struct ctl_rotation *state, size_t idx) {
    return (state->fetched_by >> idx & 1U) != 0;
}

/* Returns the voter's URL, or "" if it is not among the nodes. */
static const char *server_of(const struct ctl_nodes *nodes,
                             const Novakms__V1__RotationVoter *voter) {
    for (size_t i = 0; i < nodes->count; i++) {
        const struct wallet wallet = ctl_node_wallet(&nodes->at[i]);
        if (span_equal(wallet_span(&wallet), (struct span){ voter->wallet.data, WALLET_BYTES })) {
            return nodes->at[i].server;
        }
    }
    return "";
}

/* Returns why the node has no valid response. */
static const char *failure_of(const struct ctl_node *node) {
    if (node->rotation.message != NULL) {
        return "sent a malformed response";
    }
    if (node->rotation.code == NOVAKMS_UNAUTHENTICATED) {
        return "is not accepted as a node of this cluster";
    }
    return node->rotation.code == NOVAKMS_UNIMPLEMENTED ? "runs a release that cannot rotate"
                                                        : "does not respond";
}

/* ---- Text ---- */

static void show_transaction(FILE *out, const struct ctl_rotation *state) {
    if (!has_transaction(state)) {
        (void)fprintf(out, "On a development node, `novakmsctl rotate` appends it.\n");
        return;
    }
    const struct ctl_transaction tx = transaction_of(state);
    ctl_transaction_print(out, &tx);
    (void)fprintf(out, "The nodes notice the transaction once its block is confirmed.\n");
}

static void show_voters(FILE *out, const struct ctl_nodes *nodes,
                        const Novakms__V1__PendingRotation *pending) {
    size_t holder_count = 0;
    for (size_t i = 0; i < pending->n_voters; i++) {
        holder_count += pending->voters[i]->holds_secret ? 1 : 0;
    }
    if (pending->n_voters == 0) {
        (void)fprintf(out, "  voters: the voter set is not known yet\n");
    } else {
        (void)fprintf(out, "  voters: %zu of %zu hold the new secret; all must\n", holder_count,
                      pending->n_voters);
    }
    for (size_t i = 0; i < pending->n_voters; i++) {
        char wallet[NOVAKMS_WALLET_TEXT_BYTES];
        if (!pending->voters[i]->holds_secret) {
            (void)fprintf(out, "    waiting for  %s  ",
                          ctl_wallet_text(pending->voters[i]->wallet.data, wallet));
            ctl_print_text(out, server_of(nodes, pending->voters[i]));
            (void)fputc('\n', out);
        }
    }
}

static void show_custodians(FILE *out, const struct ctl_rotation *state) {
    if (state->pending->threshold == 0) {
        (void)fprintf(out, "  custodians: none, so a lost master secret cannot be recovered\n");
        return;
    }
    (void)fprintf(out,
                  "  custodians: %" PRIu32 " fetched the new share; the threshold is %" PRIu32 "\n",
                  ctl_rotation_fetched_count(state), state->pending->threshold);
    for (size_t i = 0; i < custodian_count(state); i++) {
        const Novakms__V1__Custodian *c = ctl_node_recovery(state->lead)->custodians[i];
        (void)fprintf(out, "    %s  ", has_fetched(state, i) ? "has fetched" : "waiting for");
        ctl_print_text(out, c->name[0] != '\0' ? c->name : c->recipient);
        (void)fputc('\n', out);
    }
    if (ctl_rotation_fetched_count(state) < custodian_count(state)) {
        (void)fprintf(out, "  Each custodian runs: novakmsctl custodian sync --wait\n");
    }
}

static void warn_of_margin(FILE *out, const struct ctl_rotation *state) {
    const uint32_t wanted =
        custody_safe_count(state->pending->threshold, (uint32_t)custodian_count(state));
    if (!state->view->is_development && ctl_rotation_fetched_count(state) < wanted) {
        (void)fprintf(
            out,
            "Warning: no new share is spare. If all nodes stop and one share is lost, so is this\n"
            "generation. Wait for another custodian if you can. Until %" PRIu32
            " have fetched, everybody\n"
            "keeps their old shares, including a custodian who leaves.\n",
            wanted);
    }
}

static void show_pending(FILE *out, const struct ctl_nodes *nodes,
                         const struct ctl_rotation *state) {
    char hash[WORD_TEXT_BYTES];
    (void)word_text(state->entry.hash, hash);
    (void)fprintf(out, "Generation %" PRIu32 " is %s. Its hash is %s.\n", state->generation,
                  state->step == CTL_STEP_READY             ? "ready"
                  : state->pending->generation->is_on_chain ? "on chain, but not ready"
                                                            : "prepared",
                  hash);
    if (!state->view->is_development) {
        show_voters(out, nodes, state->pending);
        show_custodians(out, state);
    }
}

/* A skip lets the nodes serve and rotate, but gives their generation no authority back. */
static void show_wrong_entries(FILE *out, const struct ctl_rotation *state) {
    const rotation_view *view = state->view;
    const Novakms__V1__GetRecoveryResponse *recovery = ctl_node_recovery(state->lead);
    const bool is_full = view->entry_count == GENERATION_MAX;
    const bool has_wrong =
        state->step == CTL_STEP_MISSING ||
        (view->n_skipped > 0 && view->skipped[view->n_skipped - 1] > state->newest);
    if (is_full) {
        (void)fprintf(out, "KMSGenerations is full, so the cluster cannot rotate again.\n");
    }
    if (view->strict != NULL && view->strict->blocking_entry != 0 &&
        view->strict->last_voided_entry != 0) {
        (void)fprintf(out,
                      "The custodians have voided the entries up to %" PRIu32
                      ". To finish, upgrade with --pin.\n",
                      view->strict->last_voided_entry);
    }
    if (view->strict == NULL && has_wrong && recovery != NULL && recovery->requires_approval) {
        (void)fprintf(out, "After a wrong entry, even a skipped one, an upgrade needs %s\n",
                      is_full
                          ? "the custodians' declaration on each node:\nnovakmsctl approve "
                            "--final-generation HASH; see docs/operators/runbooks/generations.md."
                          : "a completed rotation first.");
    }
}

static void show_idle(FILE *out, const struct ctl_rotation *state) {
    show_wrong_entries(out, state);
    (void)fprintf(out, "Generation %" PRIu32 " is in use, and no rotation is in progress.\n",
                  state->newest);
}

static void show_blocked(FILE *out, const struct ctl_nodes *nodes,
                         const struct ctl_rotation *state) {
    if (state->pending != NULL) {
        show_pending(out, nodes, state);
    } else {
        show_wrong_entries(out, state);
    }
    (void)fprintf(
        out, "%s: ", state->pending != NULL ? "Do not append it now" : "A rotation cannot start");
    ctl_print_text(out, state->obstacle);
    (void)fputc('\n', out);
}

static void show_switching(FILE *out, const struct ctl_nodes *nodes,
                           const struct ctl_rotation *state) {
    (void)fprintf(out, "Generation %" PRIu32 " is on chain, and the nodes are switching to it.\n",
                  state->generation);
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        if (view != NULL && view->newest_generation < state->generation) {
            (void)fprintf(out, "    waiting for  ");
            ctl_print_text(out, nodes->at[i].server);
            (void)fputc('\n', out);
        }
    }
}

static void show_missing(FILE *out, const struct ctl_nodes *nodes,
                         const struct ctl_rotation *state) {
    char hash[WORD_TEXT_BYTES];
    (void)word_text(state->entry.hash, hash);
    (void)fprintf(
        out, "No responding node has the secret of entry %" PRIu32 " on chain. Its hash is %s.\n",
        state->generation, hash);
    for (size_t i = 0; i < nodes->count; i++) {
        if (ctl_node_status(&nodes->at[i]) == NULL) {
            (void)fprintf(
                out, "First reach the nodes that do not respond. If one of them uses it, %s.\n",
                state->view->strict != NULL ? "it is real" : "a skip forks the cluster");
            break;
        }
    }
    (void)fprintf(out,
                  "If custodians have shares of it, they submit them: novakmsctl recovery give\n");
    for (size_t i = 0; i < nodes->count; i++) {
        if (ctl_recovery_generations(&nodes->at[i])->lacks_pin) {
            return; /* No skip replaces a pinned generation. */
        }
    }
    if (state->view->strict != NULL) {
        (void)fprintf(
            out,
            "If the entry is wrong, each custodian voids it, with the hash of the last real "
            "generation\nfrom their own records, and you then upgrade; see " CTL_WRONG_ENTRY_PAGE
            ".\n"
            "    novakmsctl approve --final-generation HASH --void-through %" PRIu32
            " --identity KEY --text SHARE_TEXT\n",
            state->view->entry_count);
        return;
    }
    (void)fprintf(
        out,
        "If the entry was a mistake, the owner skips it: novakmsctl rotate --skip %" PRIu32 "\n",
        state->generation);
}

static void show_reappend(FILE *out, const struct ctl_rotation *state) {
    (void)fprintf(out,
                  "Generation %" PRIu32
                  " is in use, but its entry is no longer on chain. It must be "
                  "appended again.\n",
                  state->generation);
    if (state->entry.number < state->generation) {
        (void)fprintf(out,
                      "First, a placeholder that nodes ignore must fill position %" PRIu32 ".\n",
                      state->entry.number);
    } else {
        char hash[WORD_TEXT_BYTES];
        (void)fprintf(out,
                      "Its hash is %s.\n"
                      "Send nothing unless your record of rotations has that hash: it may be an "
                      "attacker's.\n",
                      word_text(state->entry.hash, hash));
    }
    show_transaction(out, state);
}

/* Prints no transaction, because an entry that has left the chain may be an attacker's. */
static void show_fork(FILE *out, const struct ctl_nodes *nodes) {
    bool has_left = false;
    (void)fprintf(out,
                  "The cluster has forked: its nodes use different branches of generations.\n");
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        for (size_t k = 0; view != NULL && k < view->n_held; k++) {
            const Novakms__V1__HeldGeneration *held = view->held[k];
            const bool is_off_chain = held->is_used && !held->is_on_chain;
            char hash[WORD_TEXT_BYTES];
            if (is_off_chain || held == ctl_newest_held(view)) {
                (void)fprintf(out, "    generation %" PRIu32 "  %s  ", held->entry->generation,
                              word_text(held->entry->hash.data, hash));
                ctl_print_text(out, nodes->at[i].server);
                (void)fprintf(out, "%s\n", is_off_chain ? "  no longer on chain" : "");
            }
            has_left = has_left || is_off_chain;
        }
    }
    (void)fprintf(out, "Only your own record of rotations shows which branch is real.\n");
    if (has_left) {
        (void)fprintf(
            out, "A real entry that is no longer on chain must be appended again first. For its\n"
                 "transaction, repeat this command with --server and that node's URL.\n");
    }
    (void)fprintf(out, "Follow docs/operators/runbooks/generations.md.\n");
}

void ctl_rotation_show_step(FILE *out, const struct ctl_nodes *nodes,
                            const struct ctl_rotation *state) {
    if (state->is_forked) {
        show_fork(out, nodes);
        return;
    }
    switch (state->step) {
    case CTL_STEP_IDLE:
        show_idle(out, state);
        break;
    case CTL_STEP_BLOCKED:
        show_blocked(out, nodes, state);
        break;
    case CTL_STEP_WAITING:
        show_pending(out, nodes, state);
        break;
    case CTL_STEP_READY:
        show_pending(out, nodes, state);
        warn_of_margin(out, state);
        show_transaction(out, state);
        break;
    case CTL_STEP_SWITCHING:
        show_switching(out, nodes, state);
        break;
    case CTL_STEP_MISSING:
        show_missing(out, nodes, state);
        show_wrong_entries(out, state);
        break;
    case CTL_STEP_REAPPEND:
        show_reappend(out, state);
        break;
    case CTL_STEP_DETACHED:
        (void)fprintf(out,
                      "Generation %" PRIu32
                      " is in use, but a recovery with the newest shares would "
                      "not bring it back.\nKeep the nodes running, and follow "
                      "docs/operators/runbooks/generations.md.\n",
                      state->generation);
        break;
    }
}

void ctl_rotation_show_nodes(FILE *out, const struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        const rotation_view *view = ctl_node_rotation(&nodes->at[i]);
        ctl_print_text(out, nodes->at[i].server);
        if (view == NULL) {
            (void)fprintf(out, "  %s\n", failure_of(&nodes->at[i]));
        } else if (view->master_secret_hash.len == 0) {
            (void)fprintf(out, "  has no master secret\n");
        } else {
            (void)fprintf(out, "  generation %" PRIu32 "%s%s\n", view->newest_generation,
                          view->strict != NULL && view->strict->last_voided_entry != 0
                              ? ", declared final"
                              : "",
                          view->is_complete ? "" : ", out of service until it has all generations");
        }
    }
    for (uint32_t number = 1; number <= GENERATION_MAX; number++) {
        const Novakms__V1__HeldGeneration *held = ctl_rotation_detached(nodes, number);
        char hash[WORD_TEXT_BYTES];
        if (held != NULL) {
            (void)fprintf(
                out,
                "\nGeneration %" PRIu32 " is detached. Its hash is %s.\n"
                "The nodes serve its keys, but no later generation's shares bring it back in a\n"
                "recovery. Custodians must keep its own shares; see "
                "docs/operators/runbooks/generations.md.\n",
                number, word_text(held->entry->hash.data, hash));
        }
    }
}

/* ---- JSON ---- */

/* Takes ownership of both. Returns NULL if memory is exhausted. */
static json_t *append(json_t *list, json_t *item) {
    if (json_array_append_new(list, item) != 0) {
        json_decref(list);
        return NULL;
    }
    return list;
}

static json_t *entry_json(const struct generation_entry *entry) {
    char text[3][WORD_TEXT_BYTES];
    return json_pack("{s:I,s:s,s:s,s:s}", "generation", (json_int_t)entry->number, "hash",
                     word_text(entry->hash, text[0]), "parent_hash",
                     word_text(entry->parent_hash, text[1]), "encrypted_parent",
                     word_text(entry->encrypted_parent, text[2]));
}

static json_t *transaction_json(const struct ctl_rotation *state) {
    if (!has_transaction(state)) {
        return json_null();
    }
    const struct ctl_transaction tx = transaction_of(state);
    json_auto_t *object = ctl_transaction_json(&tx);
    return json_object_set_new(object, "entry", entry_json(&state->entry)) == 0
               ? json_incref(object)
               : NULL;
}

static json_t *pending_json(const struct ctl_nodes *nodes, const struct ctl_rotation *state) {
    if (state->pending == NULL) {
        return json_null();
    }
    char hash[WORD_TEXT_BYTES];
    json_t *voters = json_array();
    json_t *custodians = json_array();
    (void)word_text(state->entry.hash, hash);
    for (size_t i = 0; i < state->pending->n_voters; i++) {
        const Novakms__V1__RotationVoter *voter = state->pending->voters[i];
        voters =
            append(voters, json_pack("{s:o,s:o,s:b}", "wallet", ctl_json_wallet(voter->wallet.data),
                                     "server", ctl_json_text(server_of(nodes, voter)),
                                     "holds_secret", voter->holds_secret));
    }
    for (size_t i = 0; i < custodian_count(state); i++) {
        const Novakms__V1__Custodian *c = ctl_node_recovery(state->lead)->custodians[i];
        custodians = append(custodians, json_pack("{s:I,s:o,s:b}", "number", (json_int_t)c->number,
                                                  "name", ctl_json_text(c->name), "has_fetched",
                                                  has_fetched(state, i)));
    }
    return json_pack("{s:s,s:b,s:o,s:I,s:o}", "hash", hash, "is_on_chain",
                     state->pending->generation->is_on_chain, "voters", voters, "threshold",
                     (json_int_t)state->pending->threshold, "custodians", custodians);
}

static json_t *node_json(const struct ctl_node *node) {
    const rotation_view *view = ctl_node_rotation(node);
    if (view == NULL) {
        return json_pack("{s:o,s:n,s:b,s:s}", "server", ctl_json_text(node->server), "generation",
                         "is_complete", 0, "error", failure_of(node));
    }
    return json_pack("{s:o,s:o,s:b,s:n}", "server", ctl_json_text(node->server), "generation",
                     view->master_secret_hash.len == 0 ? json_null()
                                                       : json_integer(view->newest_generation),
                     "is_complete", view->is_complete, "error");
}

/* Omits the rule, which a custodian must not copy from a node. */
static json_t *strict_json(const Novakms__V1__StrictLine *strict) {
    return strict == NULL
               ? NULL
               : json_pack("{s:I,s:I}", "blocking_entry", (json_int_t)strict->blocking_entry,
                           "voided_through", (json_int_t)strict->last_voided_entry);
}

enum ctl_exit ctl_rotation_print_json(const struct ctl_nodes *nodes,
                                      const struct ctl_rotation *state) {
    static const char *const names[] = {
        [CTL_STEP_IDLE] = "idle",           [CTL_STEP_BLOCKED] = "blocked",
        [CTL_STEP_WAITING] = "waiting",     [CTL_STEP_READY] = "ready",
        [CTL_STEP_SWITCHING] = "switching", [CTL_STEP_MISSING] = "missing",
        [CTL_STEP_REAPPEND] = "reappend",   [CTL_STEP_DETACHED] = "detached",
    };
    json_t *list = json_array();
    json_t *missing = json_array();
    json_t *skipped = json_array();
    json_t *detached = json_array();
    for (size_t i = 0; i < nodes->count; i++) {
        list = append(list, node_json(&nodes->at[i]));
    }
    for (size_t i = 0; i < state->view->n_missing; i++) {
        const struct generation_entry entry = ctl_entry_of(state->view->missing[i]);
        missing = append(missing, entry_json(&entry));
    }
    for (size_t i = 0; i < state->view->n_skipped; i++) {
        skipped = append(skipped, json_integer(state->view->skipped[i]));
    }
    for (uint32_t number = 1; number <= GENERATION_MAX; number++) {
        if (ctl_rotation_detached(nodes, number) != NULL) {
            detached = append(detached, json_integer(number));
        }
    }
    return ctl_json_print(json_pack(
        "{s:s,s:I,s:I,s:o,s:o,s:o,s:o,s:o,s:o,s:b,s:o,s:o*}", "state", names[state->step],
        "newest_generation", (json_int_t)state->newest, "generation", (json_int_t)state->generation,
        "obstacle", state->obstacle == NULL ? json_null() : ctl_json_text(state->obstacle),
        "pending", pending_json(nodes, state), "transaction", transaction_json(state), "missing",
        missing, "skipped", skipped, "nodes", list, "is_forked", state->is_forked, "detached",
        detached, "strict", strict_json(state->view->strict)));
}
