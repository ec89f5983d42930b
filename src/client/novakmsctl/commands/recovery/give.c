/* SPDX-License-Identifier: Apache-2.0 */
/* The recovery give command: checks the cluster and the collector on chain, asks the custodian to
 * confirm, and submits the share. */
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hex.h"
#include "base/text.h"
#include "novakmsctl/commands/recovery/branch.h"
#include "novakmsctl/commands/recovery/collector.h"
#include "novakmsctl/commands/recovery/custody.h"
#include "novakmsctl/commands/recovery/folder.h"
#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/commands/recovery/share_file.h"
#include "novakmsctl/commands/recovery/witness.h"
#include "novakmsctl/common/output.h"

typedef Novakms__V1__GetRecoveryResponse recovery_state;

#define SHARE_END ".age"
#define TEXT_END ".txt"

/* A share to submit, and the proof of its owner. */
struct share {
    struct secret bytes; /* The share, then the nonce; AGE_KEY_BYTES each. */
    struct ctl_share_file *file;
    const char *path;   /* Borrowed. */
    const char *folder; /* Borrowed. NULL unless the share was chosen from a folder. */
    Novakms__V1__GiveShareResponse
        *outcome; /* Borrowed. Gets the numbers of the node's response. */
};

static void share_close(struct share *share) {
    secret_close(&share->bytes);
    free(share->file);
    share->file = NULL;
}

static bool has_text(const struct share *share) {
    return share->file->fields.count != 0;
}

/* ---- The share ---- */

/* Reads --text, or the file beside share-N.age. A share on standard input has no such file. */
static enum ctl_exit read_text(struct share *share, const struct ctl_options *o, const char *path) {
    char beside[PATH_MAX + sizeof(TEXT_END)];
    struct status why = { 0 };
    size_t len = strnlen(path, PATH_MAX);
    size_t end = strlen(SHARE_END);
    len -= len > end && strcmp(path + len - end, SHARE_END) == 0 ? end : 0;
    memcpy(beside, path, len);
    memcpy(beside + len, TEXT_END, sizeof(TEXT_END));
    const char *name = o->text != NULL ? o->text : beside;
    bool is_input = strcmp(path, "-") == 0;
    if (o->text == NULL && (is_input || access(beside, F_OK) != 0)) {
        if (is_input || o->recovery.without_text) {
            return CTL_DONE;
        }
        ctl_complain("%s is missing. It names the cluster that the share belongs to: put it beside "
                     "the share, or give --text FILE. Only if it is lost, use --without-text.",
                     beside);
        return CTL_USAGE;
    }
    if (!ctl_share_file_read(name, share->file, &why)) {
        ctl_complain("%s %s.", name, why.text);
        return CTL_OTHER;
    }
    if (!ctl_share_file_prove(share->file, share->bytes.ptr)) {
        ctl_complain("%s is the text of another share, or one of the two is damaged.", name);
        return CTL_OTHER;
    }
    if (share->file->proof.is_altered) {
        ctl_warn("warning: %s has been changed since a node wrote it.", name);
    }
    return CTL_DONE;
}

/* Reads a file from recovery fetch or, for "-", the bytes of a share that was decrypted
 * elsewhere. */
static enum ctl_exit read_share(struct share *share, const char *path, const struct ctl_key *key) {
    AUTO(secret_close) struct secret buffer = { 0 };
    struct span file = SPAN_EMPTY;
    if (!ctl_lock(&share->bytes, (size_t)2 * AGE_KEY_BYTES)) {
        return CTL_OTHER;
    }
    CTL_TRY(ctl_read_secret(path, &buffer, &file));
    if (strcmp(path, "-") != 0) {
        return ctl_key_open(key, file, path, share->bytes.ptr) ? CTL_DONE : CTL_OTHER;
    }
    if (file.len != AGE_KEY_BYTES) {
        ctl_complain("standard input must be the bare share, %d bytes.", AGE_KEY_BYTES);
        return CTL_USAGE;
    }
    memcpy(share->bytes.ptr, file.ptr, AGE_KEY_BYTES);
    return CTL_DONE;
}

static enum ctl_exit read_files(struct share *share, const struct ctl_options *o,
                                const struct ctl_key *key) {
    const char *path = share->path;
    share->file = calloc(1, sizeof(*share->file));
    if (share->file == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    CTL_TRY(read_share(share, path, key));
    return read_text(share, o, path);
}

/* ---- The cluster that it belongs to ---- */

/* The options, with the cluster's identity taken from the share's text. Does not move. */
struct destination {
    struct ctl_options options;
    char registry[WALLET_TEXT_BYTES];
};

static enum ctl_exit refuse_option(const char *option, const char *field) {
    ctl_complain(
        "--%s, or its variable or the cluster file, differs from \"%s\" in the share's text. A "
        "share goes only to its own cluster: leave the option out. Nothing was given.",
        option, field);
    return CTL_PERMISSION;
}

/* Options may repeat what the text says, and supply what it lacks; *text is completed from them. */
static enum ctl_exit find_destination(const struct ctl_options *o, struct share_text *text,
                                      struct destination *out) {
    const struct cli_where *where = &o->where;
    struct wallet registry = { 0 };
    bool has_registry = where->registry != NULL &&
                        text_read_wallet(text_setting(where->registry), &registry).err == E_OK;
    if (text->count != 0 && where->chain_id != 0 && where->chain_id != text->chain_id) {
        return refuse_option("chain-id", "chain");
    }
    if (text->kms_app_id == 0) {
        if (!has_registry || where->kms_app_id == 0 || o->cluster.names_cluster) {
            ctl_complain(
                "%s does not name the cluster's app, so recovery give needs --registry "
                "0x..., the address of NovaAppRegistry, and --kms-app-id N. Take them from "
                "your own records, not from a caller or a cluster file.",
                text->count != 0 ? "this share's text" : "a share without its text");
            return CTL_USAGE;
        }
        text->app_registry = registry;
        text->kms_app_id = where->kms_app_id;
    }
    if (where->registry != NULL && !wallet_equal(&registry, &text->app_registry)) {
        return refuse_option("registry", "NovaAppRegistry");
    }
    if (where->kms_app_id != 0 && where->kms_app_id != text->kms_app_id) {
        return refuse_option("kms-app-id", "app-id");
    }
    out->options = *o;
    out->options.cluster = (struct ctl_cluster_source){ 0 }; /* Nothing relies on the file now. */
    out->options.where.registry = wallet_format(&text->app_registry, out->registry);
    out->options.where.kms_app_id = text->kms_app_id;
    out->options.where.chain_id = text->count != 0 ? text->chain_id : where->chain_id;
    return CTL_DONE;
}

/* ---- The collector ---- */

static struct span span_of(ProtobufCBinaryData bytes) {
    return (struct span){ bytes.data, bytes.len };
}

/* Returns true if the node's build knows the share's generation. */
static bool has_contract(const struct ctl_node *node, const struct share_text *text) {
    return text->generation == 0 || span_equal(span_of(ctl_recovery_generations(node)->contract),
                                               wallet_span(&text->kms_generations));
}

static void complain_of_contract(const struct ctl_node *node, const struct share_text *text) {
    char wallet[WALLET_TEXT_BYTES];
    ctl_complain("the share is of generation %" PRIu32
                 ", but the build of %s has %s KMSGenerations "
                 "contract. Start nodes of a version that has %s. Nothing was given.",
                 text->generation, node->server,
                 ctl_recovery_generations(node)->contract.len == 0 ? "no" : "another",
                 wallet_format(&text->kms_generations, wallet));
}

/* Returns the collector of a cluster that has generation 0 but lacks another, or NULL after printing an error. */
static struct ctl_node *find_completer(const struct ctl_nodes *nodes, uint32_t generation) {
    struct ctl_node *completer = ctl_recovery_completer(nodes, generation);
    if (completer == NULL) {
        ctl_complain(
            "the cluster lacks a generation of the master secret, but no node accepts shares. "
            "Start a node of an ENROLLED version that has custodians.");
    }
    return completer;
}

/* Returns a node that has generation 0, if possible one with the share's contract; or NULL. */
static const struct ctl_node *find_holder(const struct ctl_nodes *nodes,
                                          const struct share_text *text) {
    const struct ctl_node *holder = NULL;
    for (size_t i = 0; i < nodes->count; i++) {
        if (ctl_recovery_has_root(&nodes->at[i]) &&
            (holder == NULL || !has_contract(holder, text))) {
            holder = &nodes->at[i];
        }
    }
    return holder;
}

/* A share, and the node that is to get it. Everything is borrowed. */
struct gift {
    const struct ctl_options *options;
    struct share *share;
    struct ctl_node *node;
    const Novakms__V1__Custodian *custodian; /* NULL: not on the node's list. */
    struct ctl_testimony testimony;
    const char *attestation; /* How the node's enclave was verified. */
    bool needs_approval;     /* The custodian's files or any node say so. */
    bool is_confirmed;       /* --confirm-generation names the node's newest generation. */
};

/* A registry can list a node that reads another. Releases up to 0.4.0 do not name theirs. */
static bool is_for_other_cluster(const struct gift *gift) {
    const Novakms__V1__GetStatusResponse *status = ctl_node_status(gift->node);
    const struct ctl_cluster own = ctl_cluster_of_options(gift->options);
    return status == NULL || status->chain_id != own.chain_id ||
           status->kms_app_id != own.kms_app_id ||
           (status->app_registry.len != 0 &&
            !span_equal(span_of(status->app_registry), wallet_span(&own.app_registry)));
}

/* The node must wait for the secret of this share. */
static bool check_node(const struct gift *gift) {
    const struct share_text *text = &gift->share->file->fields;
    const recovery_state *state = ctl_node_recovery(gift->node);
    if (has_text(gift->share) &&
        (!span_equal(span_of(state->kms_registry), wallet_span(&text->kms_registry)) ||
         !span_equal(span_of(state->master_secret_hash),
                     (struct span){ text->secret_hash, sizeof(text->secret_hash) }))) {
        ctl_complain("%s waits for another secret, or has another KMSRegistry, than the share's "
                     "text names. Nothing was given.",
                     gift->node->server);
        return false;
    }
    if (is_for_other_cluster(gift)) {
        ctl_complain("%s does not report this cluster's chain, app id and app registry. Start "
                     "nodes that were built for them. Nothing was given.",
                     gift->node->server);
        return false;
    }
    if (!has_contract(gift->node, text)) {
        complain_of_contract(gift->node, text);
        return false;
    }
    const Novakms__V1__RecoveryGenerations *generations = ctl_recovery_generations(gift->node);
    if (has_text(gift->share) && !state->is_waiting &&
        !ctl_recovery_lacks(gift->node, text->generation)) {
        ctl_complain(
            "the share is of generation %" PRIu32 ", which the cluster already has. It lacks "
            "generation %" PRIu32 ": submit your file share-N-generation-%" PRIu32
            "-*.age.%s Nothing was given.",
            text->generation, generations->missing, generations->missing,
            generations->is_strict ? " If nobody has one, see " CTL_WRONG_ENTRY_PAGE "." : "");
        return false;
    }
    return true;
}

/* ---- Asking the custodian ---- */

static void describe_share(FILE *out, const struct gift *gift) {
    const recovery_state *state = ctl_node_recovery(gift->node);
    const struct share_text *text = &gift->share->file->fields;
    if (has_text(gift->share)) {
        (void)fprintf(out, "share    %" PRIu32 " of %" PRIu32 ", ", text->number, text->count);
    } else {
        (void)fprintf(out, "share    %" PRIu32 " of %zu, ", gift->custodian->number,
                      state->n_custodians);
    }
    ctl_print_text(out, gift->custodian != NULL ? gift->custodian->name
                                                : "of a previous list of custodians");
    (void)fprintf(out, "; %" PRIu32 " are needed\n",
                  has_text(gift->share) ? text->needed : state->needed);
    if (text->generation != 0) {
        (void)fprintf(out, "         of generation %" PRIu32 "\n", text->generation);
    }
}

/* Prints what the custodian must see before agreeing. */
static void describe(FILE *out, const struct gift *gift) {
    char wallet[WALLET_TEXT_BYTES];
    char measurement[HEX_TEXT_BYTES(CHAIN_MEASUREMENT_BYTES)];
    char hash[HEX_TEXT_BYTES(NOVAKMS_HASH_BYTES)] = "";
    const struct cli_where *where = &gift->options->where;
    const recovery_state *state = ctl_node_recovery(gift->node);
    hex_encode((struct span){ gift->testimony.measurement, CHAIN_MEASUREMENT_BYTES }, measurement);
    if (state->master_secret_hash.len == NOVAKMS_HASH_BYTES) {
        hex_encode(span_of(state->master_secret_hash), hash);
    }
    (void)fprintf(
        out, "cluster  chain %" PRIu64 ", app %" PRIu64 " of NovaAppRegistry %s\nsecret   0x%s%s\n",
        where->chain_id == 0 ? NOVAKMS_CHAIN_ID_DEFAULT : where->chain_id, where->kms_app_id,
        where->registry, hash, has_text(gift->share) ? "" : " (unchecked)");
    (void)fprintf(out, "node     ");
    ctl_print_text(out, gift->node->server);
    (void)fprintf(out, ", wallet %s\ncode     version %" PRIu64 ", measurement 0x%s\n",
                  wallet_format(&gift->node->wallet, wallet), gift->testimony.version_id,
                  measurement);
    (void)fprintf(out, "enclave  %s\n", gift->attestation);
    describe_share(out, gift);
}

static enum ctl_exit ask_terminal(const struct gift *gift) {
    char answer[16] = "";
    FILE *terminal = fopen("/dev/tty", "r+e"); /* Standard input may have the share. */
    if (terminal == NULL) {
        ctl_complain("there is no terminal to ask on: --yes gives the share without asking.");
        return CTL_USAGE;
    }
    describe(terminal, gift);
    (void)fprintf(terminal, "Give this node the share? Type yes: ");
    (void)fflush(terminal);
    bool is_yes =
        fgets(answer, sizeof(answer), terminal) != NULL && text_is(text_setting(answer), "yes");
    (void)fclose(terminal);
    if (!is_yes) {
        ctl_complain("nothing was given.");
    }
    return is_yes ? CTL_DONE : CTL_OTHER;
}

/* ---- Giving ---- */

/* Proves to the node whose share it is. */
static enum ctl_exit answer_challenge(struct ctl_nodes *nodes, struct ctl_node *node,
                                      const struct ctl_key *key, char *recipient, uint8_t *nonce) {
    Novakms__V1__GetChallengeRequest request = NOVAKMS__V1__GET_CHALLENGE_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    request.recipient = recipient;
    ctl_node_call(nodes, node, "GetChallenge", &request.base, &answer);
    if (answer.message == NULL) {
        return ctl_answer_report(&answer);
    }
    const Novakms__V1__GetChallengeResponse *response =
        (const Novakms__V1__GetChallengeResponse *)answer.message;
    return ctl_key_answer(key, span_of(response->challenge), nonce) ? CTL_DONE : CTL_OTHER;
}

static enum ctl_exit tell_json(const Novakms__V1__GiveShareResponse *given) {
    json_t *object = json_pack("{s:I,s:I,s:b}", "given", (json_int_t)given->given, "needed",
                               (json_int_t)given->needed, "is_recovered", given->is_recovered);
    if ((given->generation != 0 &&
         json_object_set_new(object, "generation", json_integer(given->generation)) != 0) ||
        (given->missing_generation != 0 &&
         json_object_set_new(object, "missing_generation",
                             json_integer(given->missing_generation)) != 0)) {
        json_decref(object);
        object = NULL;
    }
    return ctl_json_print(object);
}

static enum ctl_exit tell(const struct ctl_options *o, const struct share *share,
                          const Novakms__V1__GiveShareResponse *given,
                          const struct ctl_node *node) {
    /* A node in service had not lost the master secret. */
    const bool was_serving = ctl_node_status(node) != NULL && ctl_node_status(node)->serving;
    const uint32_t missing = given->missing_generation;
    *share->outcome = *given;
    if (o->json) {
        return CTL_DONE; /* The command writes one object, after its last share. */
    }
    if (!given->is_recovered) {
        printf("%" PRIu32 " of %" PRIu32 " given\n", given->given, given->needed);
    } else if (was_serving && given->given > 0) {
        printf("the node has accepted the shares, and its newest generation is %" PRIu32 "\n",
               given->generation);
    } else if (missing != 0) {
        printf("the master secret is back only up to generation %" PRIu32 "\n", given->generation);
    } else {
        printf("%s\n", given->given > 0 ? "the master secret is back"
                                        : "a node has the master secret: no share is needed");
    }
    if (missing != 0 &&
        (given->is_recovered || (has_text(share) && share->file->fields.generation < missing))) {
        ctl_recovery_print_missing(node, missing, given->lacks_pin);
    }
    return CTL_DONE;
}

/* For a cluster that lacks nothing. A node without the contract cannot know that. */
static enum ctl_exit tell_unneeded(const struct ctl_options *o, const struct share *share,
                                   const struct ctl_node *holder) {
    Novakms__V1__GiveShareResponse none = NOVAKMS__V1__GIVE_SHARE_RESPONSE__INIT;
    if (!has_contract(holder, &share->file->fields)) {
        complain_of_contract(holder, &share->file->fields);
        return CTL_PERMISSION;
    }
    none.needed = ctl_node_recovery(holder)->needed;
    none.is_recovered = true;
    return tell(o, share, &none, holder);
}

static enum ctl_exit give(struct ctl_nodes *nodes, const struct gift *gift) {
    Novakms__V1__GiveShareRequest request = NOVAKMS__V1__GIVE_SHARE_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    uint8_t *bytes = gift->share->bytes.ptr;
    if (gift->custodian != NULL) {
        request.number = gift->custodian->number;
        request.nonce = (ProtobufCBinaryData){ AGE_KEY_BYTES, bytes + AGE_KEY_BYTES };
    }
    request.share = (ProtobufCBinaryData){ AGE_KEY_BYTES, bytes };
    ctl_share_file_abridge(gift->share->file);
    request.text = gift->share->file->text;
    request.share_number = gift->share->file->fields.number;
    request.confirmed_generation =
        gift->is_confirmed ? ctl_recovery_generations(gift->node)->newest : 0;
    ctl_node_call(nodes, gift->node, "GiveShare", &request.base, &answer);
    if (answer.message == NULL) {
        return ctl_answer_report(&answer);
    }
    const Novakms__V1__GiveShareResponse *given =
        (const Novakms__V1__GiveShareResponse *)answer.message;
    return tell(gift->options, gift->share, given, gift->node);
}

/* With --skip-attestation, the node may have proved no code. */
static const uint8_t *code_of(const struct gift *gift) {
    const struct span proved = { gift->node->measurement, sizeof(gift->node->measurement) };
    return span_is_zero(proved) ? gift->testimony.measurement : proved.ptr;
}

static enum ctl_exit verify_and_give(struct ctl_nodes *nodes, const struct ctl_witnesses *witnesses,
                                     const struct ctl_key *key, struct gift *gift) {
    const struct ctl_options *o = gift->options;
    const struct share *share = gift->share;
    gift->custodian = ctl_recovery_find(gift->node, key);
    if (gift->custodian == NULL && !has_text(share)) {
        return ctl_recovery_refuse_key(gift->node, key);
    }
    if (!check_node(gift)) {
        return CTL_PERMISSION;
    }
    CTL_TRY(ctl_witnesses_ask(witnesses, &gift->node->wallet, &gift->testimony));
    CTL_TRY(ctl_custody_check_rule(o, gift->node, code_of(gift)));
    const struct custody_rule *rule = ctl_trust_rule(o, code_of(gift));
    if (gift->needs_approval || rule != NULL) {
        CTL_TRY(ctl_branch_check(o, gift->node, share->file, rule, &gift->is_confirmed));
    }
    CTL_TRY(ctl_collector_verify(o, gift->node, &gift->testimony, &gift->attestation));
    if (!o->yes) {
        CTL_TRY(ask_terminal(gift));
    } else if (!o->json) {
        describe(stdout, gift);
    }
    if (gift->custodian != NULL) {
        CTL_TRY(answer_challenge(nodes, gift->node, key, gift->custodian->recipient,
                                 share->bytes.ptr + AGE_KEY_BYTES));
    }
    return give(nodes, gift);
}

/* A node can only make the rule stricter: the text may be older than the cluster's approval. */
static bool is_approval_claimed(const struct ctl_nodes *nodes) {
    for (size_t i = 0; i < nodes->count; i++) {
        const recovery_state *state = ctl_node_recovery(&nodes->at[i]);
        if (state != NULL && state->requires_approval) {
            return true;
        }
    }
    return false;
}

/* A node of 0.2.0 does not report can_hand_over, so a missing generation may be all that is wrong with it. */
static bool may_await_generation(const struct ctl_node *node) {
    const Novakms__V1__GetStatusResponse *status = ctl_node_status(node);
    return status != NULL && span_has_prefix(span_str(status->version), SPAN_LIT("0.2.")) &&
           ctl_recovery_generations(node)->missing != 0;
}

/* Ignores the nodes whose copy of the secret is of no use to the cluster. Returns true if there are any. */
static bool ignore_stranded(struct ctl_nodes *nodes) {
    bool has_any = false;
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        if (!ctl_recovery_has_root(node) || ctl_node_status(node)->serving ||
            ctl_node_recovery(node)->can_hand_over || may_await_generation(node)) {
            continue;
        }
        ctl_warn("warning: %s has the master secret, but is out of service: %s.", node->server,
                 ctl_node_status(node)->reason);
        ctl_node_ignore(node, NOVAKMS_UNAVAILABLE, "it is out of service");
        has_any = true;
    }
    return has_any;
}

/* A node normally fetches a generation from the others, but they refuse it if they no longer admit its code. */
static bool is_missed_in_service(const struct ctl_nodes *nodes, uint32_t generation) {
    for (size_t i = 0; i < nodes->count && generation != 0; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (ctl_recovery_has_root(node) && ctl_node_status(node)->serving &&
            ctl_recovery_generations(node)->missing == generation) {
            return true;
        }
    }
    return false;
}

/* For a node whose newest generation the share's would replace. Returns false after an error message. */
static bool check_switch(const struct ctl_options *o, const struct ctl_node *node) {
    const Novakms__V1__RecoveryGenerations *own = ctl_recovery_generations(node);
    if (o->recovery.switches_branch && !own->keeps_branch) {
        return true;
    }
    ctl_complain("%s uses generation %" PRIu32 ", from which this share does not descend. An "
                 "attacker may have made one of the two. %s Nothing was given.",
                 node->server, own->newest,
                 own->keeps_branch
                     ? "With approval on, this node cannot change its branch, because it did not "
                       "get its generation from custodians. If both generations are real, "
                       "docs/operators/runbooks/generations.md says how to keep both and replace "
                       "the node."
                     : "Read docs/operators/runbooks/generations.md, and add --switch-branch only "
                       "if both are real.");
    return false;
}

/* Finds and verifies the collector among the members, and submits the share. */
static enum ctl_exit choose_and_give(const struct ctl_options *o, struct ctl_nodes *nodes,
                                     const struct ctl_witnesses *witnesses,
                                     const struct ctl_key *key, struct share *share) {
    const bool needs_approval = is_approval_claimed(nodes);
    const bool has_stranded = ignore_stranded(nodes);
    const struct ctl_node *holder = find_holder(nodes, &share->file->fields);
    struct ctl_node *other = ctl_collector_find_other_branch(nodes, &share->file->lineage);
    if (other == NULL && holder != NULL &&
        !ctl_recovery_is_incomplete(nodes, share->file->fields.generation) &&
        !is_missed_in_service(nodes, share->file->fields.generation)) {
        return tell_unneeded(o, share, holder);
    }
    if (has_stranded && holder == NULL) {
        ctl_complain("unless such a node returns to service, shares are needed. The operator first "
                     "saves its data and stops it on chain, so that it cannot return as a second "
                     "cluster: see docs/operators/runbooks/nodes-stranded.md. Nothing was given.");
        return CTL_UNAVAILABLE;
    }
    if (ctl_trust_measurements(o->trust) == NULL && needs_approval) {
        return ctl_custody_refuse("a node of this cluster requires approval of its code");
    }
    struct gift gift = { .options = o,
                         .share = share,
                         .node = other,
                         .needs_approval = needs_approval || o->trust->needs_approval };
    if (other != NULL && !check_switch(o, other)) {
        return CTL_PERMISSION;
    }
    if (other == NULL) {
        gift.node = holder != NULL
                        ? find_completer(nodes, share->file->fields.generation)
                        : ctl_collector_find(o->trust, nodes, share->file->fields.measurement);
    }
    if (gift.node == NULL ||
        (holder == NULL && !ctl_collector_check_silent(o->trust, nodes, gift.node,
                                                       share->file->fields.measurement))) {
        return CTL_UNAVAILABLE;
    }
    return verify_and_give(nodes, witnesses, key, &gift);
}

static enum ctl_exit check_cluster(const struct ctl_options *o, const struct share *share) {
    if (has_text(share)) {
        return ctl_witnesses_check_cluster(o, &share->file->fields);
    }
    (void)fprintf(
        stderr, "novakmsctl: warning: without the share's text, nothing proves that --registry and "
                "--kms-app-id name your cluster. Whoever controls that app gets the share.\n");
    return CTL_DONE;
}

static enum ctl_exit decide_trust(const struct ctl_options *o, const struct ctl_key *key,
                                  const struct share *share) {
    static char path[PATH_MAX]; /* Too large for the frame that this is inlined into. */
    if (share->folder != NULL) {
        return ctl_custody_decide_give(o, key, share->folder, share->file);
    }
    const char *inside = text_is(text_path(o->operands[0]), "-") ? o->text : o->operands[0];
    text_copy(inside == NULL ? "" : inside, path, sizeof(path));
    /* NOLINTNEXTLINE(concurrency-mt-unsafe): glibc's dirname has no state. */
    return ctl_custody_decide_give(o, key, inside == NULL ? NULL : dirname(path), share->file);
}

static enum ctl_exit give_file(const struct ctl_options *o, struct ctl_nodes *nodes,
                               const struct ctl_key *key, struct share *share) {
    AUTO(ctl_witnesses_close) struct ctl_witnesses witnesses = { 0 };
    struct destination destination = { 0 };
    const struct ctl_options *to = &destination.options;
    CTL_TRY(read_files(share, o, key));
    if (!ctl_witnesses_are_distinct(o)) {
        return CTL_USAGE;
    }
    CTL_TRY(find_destination(o, &share->file->fields, &destination));
    CTL_TRY(check_cluster(to, share));
    CTL_TRY(ctl_witnesses_init(&witnesses, to));
    CTL_TRY(decide_trust(to, key, share));
    CTL_TRY(ctl_collector_ask(to, nodes, &witnesses));
    return choose_and_give(to, nodes, &witnesses, key, share);
}

/* ---- A folder ---- */

static enum ctl_exit choose_shares(const struct ctl_options *o, const struct ctl_key *key,
                                   const char *dir, struct ctl_folder *folder) {
    if (o->text != NULL || o->recovery.without_text || o->recovery.switches_branch) {
        ctl_complain(
            "--text, --without-text and --switch-branch need a share's file, not a folder.");
        return CTL_USAGE;
    }
    if (!ctl_witnesses_are_distinct(o)) {
        return CTL_USAGE;
    }
    CTL_TRY(ctl_folder_init(folder, o, key, dir));
    const enum ctl_exit code =
        ctl_folder_choose(folder, o->recovery.chain_rpc, CTL_CHAIN_RPC_COUNT);
    if (folder->fork != NULL) {
        ctl_complain("the cluster has forked: %s and %s are on different branches. " CTL_FORK_ADVICE
                     " To submit the share of a real rotation, name its file. Nothing was given.",
                     folder->fork->path, folder->newest->path);
        ctl_folder_close(folder);
        return CTL_PERMISSION;
    }
    if (code == CTL_DONE && folder->newest == NULL) {
        ctl_complain(
            "%s has no usable share, with its text, of a secret that is on chain. To submit "
            "another share, name its file. Nothing was given.",
            dir);
        return CTL_NOT_FOUND;
    }
    return code;
}

/* Nobody knows which list of custodians will reach its threshold, so the share of each list is submitted, even
 * if another fails. */
static enum ctl_exit give_folder(const struct ctl_options *o, struct ctl_nodes *nodes,
                                 const struct ctl_key *key, const char *dir,
                                 Novakms__V1__GiveShareResponse *outcome) {
    AUTO(ctl_folder_close) struct ctl_folder folder = { 0 };
    enum ctl_exit code = choose_shares(o, key, dir, &folder);
    for (size_t i = 0; i < folder.count && !outcome->is_recovered; i++) {
        AUTO(share_close)
        struct share share = { .path = folder.at[i].path, .folder = dir, .outcome = outcome };
        if (folder.at[i].is_chosen) {
            ctl_warn("using %s.", share.path);
            ctl_nodes_close(nodes);
            const enum ctl_exit given = give_file(o, nodes, key, &share);
            code = given == CTL_DONE ? code : given;
        }
    }
    return outcome->is_recovered && outcome->given > 0 ? CTL_DONE : code;
}

enum ctl_exit ctl_recovery_give(const struct ctl_options *o, struct ctl_nodes *nodes) {
    static char buffer[PATH_MAX];
    Novakms__V1__GiveShareResponse outcome = NOVAKMS__V1__GIVE_SHARE_RESPONSE__INIT;
    const char *path = ctl_path(o->operands[0], buffer);
    AUTO(ctl_key_close) struct ctl_key key = { 0 };
    CTL_TRY(ctl_key_init(&key, o));
    if (strcmp(path, "-") != 0 && ctl_share_is_folder(path)) {
        CTL_TRY(give_folder(o, nodes, &key, path, &outcome));
    } else {
        AUTO(share_close) struct share share = { .path = path, .outcome = &outcome };
        CTL_TRY(give_file(o, nodes, &key, &share));
    }
    return o->json ? tell_json(&outcome) : CTL_DONE;
}
