/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/hex.h"
#include "base/text.h"
#include "key.h"
#include "output.h"
#include "recovery.h"
#include "witness.h"

typedef Novakms__V1__GetRecoveryResponse recovery_state;

#define SHARE_END ".age"
#define TEXT_END ".txt"

/* A share to give, and what proves whose it is. */
struct share {
    struct secret bytes; /* AGE_KEY_BYTES of the share, and as many of the nonce. */
    struct secret text_room;
    const char *text; /* "" when it is lost. */
};

static void share_close(struct share *share) {
    secret_close(&share->bytes);
    secret_close(&share->text_room);
}

/* ---- The share ---- */

/* What lies beside share-N.age. Without it all works, but nobody can say whose share is wrong. */
static enum ctl_exit read_text(struct share *share, const char *path) {
    char beside[PATH_MAX];
    struct span text = SPAN_EMPTY;
    size_t len = strlen(path);
    size_t end = strlen(SHARE_END);
    share->text = "";
    if (len <= end || len >= PATH_MAX || strcmp(path + len - end, SHARE_END) != 0) {
        return CTL_DONE;
    }
    (void)snprintf(beside, sizeof(beside), "%.*s" TEXT_END, (int)(len - end), path);
    if (access(beside, F_OK) != 0) {
        return CTL_DONE;
    }
    enum ctl_exit code = ctl_read_secret(beside, &share->text_room, &text);
    if (code == CTL_DONE) {
        share->text_room.ptr[text.len] = '\0'; /* There is room: a file that fills it is refused. */
        share->text = (const char *)share->text_room.ptr;
    }
    return code;
}

/* A file of fetch, or "-": the bare bytes of a share that was opened elsewhere. */
static enum ctl_exit read_share(struct share *share, const char *path, const struct ctl_key *key) {
    AUTO(secret_close) struct secret room = { 0 };
    struct span file = SPAN_EMPTY;
    if (!ctl_lock(&share->bytes, (size_t)2 * AGE_KEY_BYTES)) {
        return CTL_OTHER;
    }
    enum ctl_exit code = ctl_read_secret(path, &room, &file);
    if (code != CTL_DONE) {
        return code;
    }
    if (strcmp(path, "-") != 0) {
        return ctl_key_open(key, file, path, share->bytes.ptr) ? read_text(share, path) : CTL_OTHER;
    }
    share->text = "";
    if (file.len != AGE_KEY_BYTES) {
        ctl_complain("standard input must be the bare share, %d bytes.", AGE_KEY_BYTES);
        return CTL_USAGE;
    }
    memcpy(share->bytes.ptr, file.ptr, AGE_KEY_BYTES);
    return CTL_DONE;
}

/* ---- Who gets it ---- */

static struct span span_of(ProtobufCBinaryData bytes) {
    return (struct span){ bytes.data, bytes.len };
}

/* A node that has the secret which others wait for: they will have it from there. */
static bool has_secret(const struct ctl_node *node) {
    const Novakms__V1__GetStatusResponse *status = ctl_node_status(node);
    const recovery_state *state = ctl_node_recovery(node);
    return status != NULL && state != NULL && state->master_secret_hash.len > 0 &&
           span_equal(span_of(status->master_secret_hash), span_of(state->master_secret_hash));
}

/* The node that all which wait name, itself among them; NULL after a complaint. */
static struct ctl_node *find_collector(struct ctl_nodes *nodes) {
    const struct ctl_node *first = NULL;
    struct ctl_node *collector = NULL;
    for (size_t i = 0; i < nodes->count; i++) {
        struct ctl_node *node = &nodes->at[i];
        const recovery_state *state = ctl_node_recovery(node);
        if (state == NULL || !state->is_waiting) {
            continue;
        }
        if (first != NULL &&
            !span_equal(span_of(ctl_node_recovery(first)->collector), span_of(state->collector))) {
            ctl_complain(
                "%s and %s do not name the same node to give shares to: try again when they have "
                "found each other.",
                first->server, node->server);
            return NULL;
        }
        first = first == NULL ? node : first;
        collector = ctl_node_is_collector(node) ? node : collector;
    }
    if (collector == NULL) {
        ctl_complain(first == NULL
                         ? "no node waits for shares; `novakmsctl recovery status` says more."
                         : "the node that shares are to be given to does not answer.");
    }
    return collector;
}

/* ---- Asking the custodian ---- */

/* What he must see before he says yes. */
static void describe(FILE *out, const struct ctl_options *o, const struct ctl_node *node,
                     const struct ctl_testimony *testimony,
                     const Novakms__V1__Custodian *custodian) {
    char wallet[WALLET_TEXT_BYTES];
    char measurement[HEX_TEXT_BYTES(CHAIN_MEASUREMENT_BYTES)];
    char hash[HEX_TEXT_BYTES(NOVAKMS_HASH_BYTES)] = "";
    const recovery_state *state = ctl_node_recovery(node);
    hex_encode((struct span){ testimony->measurement, CHAIN_MEASUREMENT_BYTES }, measurement);
    if (state->master_secret_hash.len == NOVAKMS_HASH_BYTES) {
        hex_encode(span_of(state->master_secret_hash), hash);
    }
    (void)fprintf(
        out, "cluster  chain %" PRIu64 ", app %" PRIu64 " of NovaAppRegistry %s\nsecret   0x%s\n",
        o->where.chain_id == 0 ? NOVAKMS_CHAIN_ID_DEFAULT : o->where.chain_id, o->where.kms_app_id,
        o->where.registry, hash);
    (void)fprintf(out, "node     ");
    ctl_print_text(out, node->server);
    (void)fprintf(out, ", wallet %s\ncode     version %" PRIu64 ", measurement 0x%s\n",
                  wallet_format(&node->wallet, wallet), testimony->version_id, measurement);
    (void)fprintf(out, "share    %" PRIu32 " of %zu, ", custodian->number, state->n_custodians);
    ctl_print_text(out, custodian->name);
    (void)fprintf(out, "; %" PRIu32 " are needed\n", state->needed);
}

static enum ctl_exit ask_terminal(const struct ctl_options *o, const struct ctl_node *node,
                                  const struct ctl_testimony *testimony,
                                  const Novakms__V1__Custodian *custodian) {
    char answer[16] = "";
    FILE *terminal = fopen("/dev/tty", "r+e"); /* Standard input may have the share. */
    if (terminal == NULL) {
        ctl_complain("there is no terminal to ask on: --yes gives the share without asking.");
        return CTL_USAGE;
    }
    describe(terminal, o, node, testimony, custodian);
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
    const Novakms__V1__GetChallengeResponse *sealed =
        (const Novakms__V1__GetChallengeResponse *)answer.message;
    return ctl_key_answer(key, span_of(sealed->challenge), nonce) ? CTL_DONE : CTL_OTHER;
}

static enum ctl_exit tell(const struct ctl_options *o, uint32_t given, uint32_t needed,
                          bool is_recovered) {
    if (o->json) {
        return ctl_json_print(json_pack("{s:I,s:I,s:b}", "given", (json_int_t)given, "needed",
                                        (json_int_t)needed, "is_recovered", (int)is_recovered));
    }
    if (is_recovered) {
        printf("%s\n", given > 0 ? "the master secret is back"
                                 : "the master secret is there: no share is needed");
    } else {
        printf("%" PRIu32 " of %" PRIu32 " given\n", given, needed);
    }
    return CTL_DONE;
}

static enum ctl_exit give(const struct ctl_options *o, struct ctl_nodes *nodes,
                          struct ctl_node *node, const Novakms__V1__Custodian *custodian,
                          const struct share *share) {
    Novakms__V1__GiveShareRequest request = NOVAKMS__V1__GIVE_SHARE_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    request.number = custodian->number;
    request.share = (ProtobufCBinaryData){ AGE_KEY_BYTES, share->bytes.ptr };
    request.nonce = (ProtobufCBinaryData){ AGE_KEY_BYTES, share->bytes.ptr + AGE_KEY_BYTES };
    request.text = (char *)(uintptr_t)share->text;
    ctl_node_call(nodes, node, "GiveShare", &request.base, &answer);
    if (answer.message == NULL) {
        return ctl_answer_report(&answer);
    }
    const Novakms__V1__GiveShareResponse *given =
        (const Novakms__V1__GiveShareResponse *)answer.message;
    return tell(o, given->given, given->needed, given->is_recovered != 0);
}

/* With the members known, all that is left to be sure of. */
static enum ctl_exit choose_and_give(const struct ctl_options *o, struct ctl_nodes *nodes,
                                     const struct ctl_witnesses *witnesses,
                                     const struct ctl_key *key, struct share *share) {
    struct ctl_testimony testimony;
    for (size_t i = 0; i < nodes->count; i++) {
        if (has_secret(&nodes->at[i])) {
            return tell(o, 0, ctl_node_recovery(&nodes->at[i])->needed, true);
        }
    }
    struct ctl_node *node = find_collector(nodes);
    const Novakms__V1__Custodian *custodian = node == NULL ? NULL : ctl_recovery_find(node, 1, key);
    if (custodian == NULL) {
        return node == NULL ? CTL_UNAVAILABLE : CTL_PERMISSION;
    }
    enum ctl_exit code = ctl_witnesses_ask(witnesses, &node->wallet, &testimony);
    if (code == CTL_DONE && !o->yes) {
        code = ask_terminal(o, node, &testimony, custodian);
    } else if (code == CTL_DONE && !o->json) {
        describe(stdout, o, node, &testimony, custodian);
    }
    if (code == CTL_DONE) {
        code = answer_challenge(nodes, node, key, custodian->recipient,
                                share->bytes.ptr + AGE_KEY_BYTES);
    }
    return code == CTL_DONE ? give(o, nodes, node, custodian, share) : code;
}

static bool check_options(const struct ctl_options *o) {
    struct wallet registry;
    if (o->chain_rpc[1] == NULL || strcmp(o->chain_rpc[0], o->chain_rpc[1]) == 0) {
        ctl_complain(
            "recovery give needs two servers of the chain that do not know each other, as both "
            "must agree: --chain-rpc URL --chain-rpc URL.");
        return false;
    }
    if (o->where.registry == NULL ||
        text_read_wallet(text_setting(o->where.registry), &registry).err != E_OK ||
        o->where.kms_app_id == 0) {
        ctl_complain("recovery give needs --registry 0x..., the address of NovaAppRegistry, and "
                     "--kms-app-id N.");
        return false;
    }
    return true;
}

enum ctl_exit ctl_recovery_give(const struct ctl_options *o, struct ctl_nodes *nodes) {
    AUTO(ctl_key_close) struct ctl_key key = { 0 };
    AUTO(share_close) struct share share = { 0 };
    AUTO(ctl_witnesses_close) struct ctl_witnesses witnesses = { 0 };
    char path[PATH_MAX];
    if (!check_options(o)) {
        return CTL_USAGE;
    }
    enum ctl_exit code = ctl_key_init(&key, o);
    code = code == CTL_DONE ? read_share(&share, ctl_path(o->operands[0], path), &key) : code;
    code = code == CTL_DONE ? ctl_witnesses_init(&witnesses, o) : code;
    code = code == CTL_DONE ? ctl_nodes_open_members(nodes, o, witnesses.members) : code;
    code = code == CTL_DONE ? ctl_recovery_ask(o, nodes) : code;
    return code == CTL_DONE ? choose_and_give(o, nodes, &witnesses, &key, &share) : code;
}
