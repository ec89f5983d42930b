/* SPDX-License-Identifier: Apache-2.0 */
/* The recovery check command: compares a custodian's folder with the chain and with the shares that the nodes hand
 * out today, and applies the rules of recovery give. It sends no secret, and changes no share. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "novakmsctl/commands/recovery/custody.h"
#include "novakmsctl/commands/recovery/folder.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/commands/recovery/witness.h"
#include "novakmsctl/common/output.h"
#include "registry/chain_generations.h"

#define SYNC "Run `novakmsctl custodian sync`"
/* A sync writes only to the folder that it remembers. */
#define THEN_COPY " If this is a second copy, copy your main folder into it afterwards."

enum problem {
    NO_SHARE,
    UNUSABLE,
    REGISTRY,
    OLD_GENERATION,
    MISSING_ENTRY,
    OTHER_BRANCH,
    OLD_LIST,
    NO_PENDING,
    CODE,
    LAPSES,
    THRESHOLD,
    PROBLEM_COUNT
};

static const struct {
    const char *cause; /* Part of the interface. */
    const char *detail;
    const char *action;
} problems[PROBLEM_COUNT] = {
    [NO_SHARE] = { "no_share", "The folder has no share, with its text, of the secret on chain.",
                   SYNC ", or use another copy of the folder." THEN_COPY },
    [UNUSABLE] = { "unusable", "A share or its text is damaged, or your key does not open it.",
                   "Check the key. " SYNC ", or use another copy of the folder." THEN_COPY },
    [REGISTRY] = { "registry",
                   "KMSRegistry contradicts the share's text, so the share would not be given.",
                   "Ask the owner of KMSRegistry why it was changed." },
    [OLD_GENERATION] = { "old_generation", "The chain has a newer generation than the folder.",
                         SYNC "." THEN_COPY },
    [MISSING_ENTRY] = { "missing_entry",
                        "The chain has an entry whose secret neither the folder nor the node has.",
                        "Keep your shares, and tell the operator; see " CTL_WRONG_ENTRY_PAGE "." },
    [OTHER_BRANCH] = { "other_branch",
                       "The nodes use another branch of generations than the folder.",
                       "Keep this folder as it is, because their shares do not recover its "
                       "generation. See docs/operators/runbooks/generations.md." },
    [OLD_LIST] = { "old_list", "The nodes hand out another share, as after a change of custodians.",
                   SYNC ", and keep your old share." THEN_COPY },
    [NO_PENDING] = { "no_pending", "The folder lacks the share that a rotation has prepared.",
                     SYNC "." THEN_COPY },
    [CODE] = { "code", "The share would not be given to the code that runs now.",
               "Update your anchor from your own records; see docs/operators/custodian.md." },
    [LAPSES] = { "anchor_lapses", "Your anchor's entry for the running code will lapse.",
                 SYNC "." },
    [THRESHOLD] = { "threshold", "Fewer custodians than the threshold have fetched this share.",
                    "`novakmsctl recovery status` shows who has to fetch." },
};

/* One run. Too large for the stack. */
struct checking {
    const struct ctl_options *options;
    const char *dir;
    char dir_buffer[PATH_MAX];
    struct ctl_key key;
    struct ctl_folder folder;
    struct ctl_offer offer;
    struct ctl_share_file file; /* Of the share that was opened last. */
    struct chain_generations seen;
    bool has[PROBLEM_COUNT];
};

static void checking_close(struct checking **c) {
    if (*c != NULL) {
        ctl_key_close(&(*c)->key);
        ctl_folder_close(&(*c)->folder);
        free(*c);
    }
}

/* ---- The shares ---- */

static bool opens(struct checking *c, const char *share_path) {
    char path[PATH_MAX];
    struct status why = { 0 };
    text_copy(share_path, path, sizeof(path));
    memcpy(path + strlen(path) - strlen("age"), "txt", sizeof("txt"));
    if (ctl_share_file_read(path, &c->file, &why) &&
        ctl_share_file_open(&c->file, &c->key, share_path) && !c->file.proof.is_altered) {
        return true;
    }
    ctl_warn("%s and its text do not pass the check.", share_path);
    return false;
}

/* Returns true if recovery give would send the share of c->file to the code of the offer's node. */
static bool would_give(const struct checking *c) {
    const struct ctl_node *node = c->offer.node;
    struct ctl_trust trust = { 0 };
    struct ctl_options giving = *c->options;
    giving.trust = &trust;
    if (ctl_custody_decide_give(&giving, &c->key, c->dir, &c->file) != CTL_DONE) {
        return false;
    }
    const struct client_measurements *accepted = ctl_trust_measurements(&trust);
    if (ctl_trust_rule(&giving, node->measurement) != NULL
            ? !ctl_recovery_generations(node)->is_strict
            : !giving.strict.is_given && ctl_anchor_needs_rule(&trust.anchor, node->measurement)) {
        return false;
    }
    const bool has_approval = ctl_node_recovery(node)->requires_approval;
    if (accepted == NULL) {
        return !has_approval;
    }
    return client_measurements_have(accepted, node->measurement) &&
           (has_approval || !trust.needs_approval || trust.source == CTL_TRUST_OPTION);
}

static bool is_same(const struct share_text *a, const struct share_text *b) {
    return a->number == b->number && share_text_same_list(a, b);
}

static void check_shares(struct checking *c) {
    const struct ctl_offer *offer = &c->offer;
    c->has[OLD_LIST] = offer->node != NULL && !c->has[OLD_GENERATION] && !c->has[OTHER_BRANCH];
    c->has[NO_PENDING] = offer->pending.count != 0;
    for (size_t i = 0; i < c->folder.count; i++) {
        const struct ctl_folder_share *share = &c->folder.at[i];
        const bool is_current = offer->node != NULL && is_same(&share->text, &offer->current);
        const bool is_pending = is_same(&share->text, &offer->pending);
        c->has[OLD_LIST] = c->has[OLD_LIST] && !is_current;
        c->has[NO_PENDING] = c->has[NO_PENDING] && !is_pending;
        const bool is_needed =
            is_pending || share->text.generation == c->folder.newest->text.generation;
        if (is_current ? !opens(c, share->path) : is_needed && share->is_damaged) {
            c->has[UNUSABLE] = true;
        } else if (is_current && !would_give(c)) {
            c->has[CODE] = true;
        }
    }
}

/* ---- The cluster ---- */

static void check_node(struct checking *c) {
    const struct ctl_node *node = c->offer.node;
    const Novakms__V1__GetRecoveryResponse *state = ctl_node_recovery(node);
    uint32_t count = 0;
    for (size_t i = 0; i < state->n_custodians; i++) {
        count += state->custodians[i]->has_fetched ? 1 : 0;
    }
    /* The record of who has fetched returns only with the data. */
    c->has[THRESHOLD] = !state->is_data_held && count < state->needed;
    c->has[LAPSES] = ctl_trust_lapses(c->options->trust, node->measurement);
}

/* Returns true if the chain has a generation after the text's that the cluster needs. `node` may be NULL. */
static bool has_later_entry(const struct checking *c, const struct share_text *text,
                            const struct ctl_node *node) {
    const struct custody_rule *rule =
        node == NULL ? c->folder.rule : ctl_trust_rule(c->options, node->measurement);
    struct custody_line line = { 0 };
    if (rule != NULL) {
        line = custody_trace(rule, &c->seen.latest, text->secret_hash);
    } else if (node != NULL && ctl_recovery_generations(node)->is_strict) {
        /* Without the rule, the node says which entries count, as other nodes do with their skips. */
        return ctl_recovery_generations(node)->newest > text->generation;
    }
    for (uint32_t number = text->generation + 1; number <= c->seen.latest.count; number++) {
        if ((!line.traced.has_pin || line.traced.roles[number] == ROTATION_ON_LINE) &&
            (node == NULL || !ctl_recovery_is_skipped(node, number))) {
            return true;
        }
    }
    return false;
}

static RC check_chain(struct checking *c, const struct ctl_nodes *nodes, struct status *why) {
    const struct ctl_options *o = c->options;
    const struct ctl_node *node = ctl_recovery_newest(nodes);
    struct share_text text = c->folder.newest->text;
    const struct rc rc = ctl_witness_check_cluster(o->where.rpc_url, &text, why);
    c->has[REGISTRY] = rc.err == E_DENIED;
    if (rc.err != E_OK) {
        return rc;
    }
    /* A text of generation 0 does not name KMSGenerations. */
    if (node != NULL && ctl_recovery_generations(node)->contract.len == WALLET_BYTES) {
        memcpy(text.kms_generations.bytes, ctl_recovery_generations(node)->contract.data,
               WALLET_BYTES);
    } else if (text.generation == 0 && o->cluster.file != NULL) {
        text.kms_generations = o->cluster.file->kms_generations;
    }
    if (!wallet_is_zero(&text.kms_generations)) {
        TRY(ctl_share_read_generations(o->where.rpc_url, &text, &c->seen, why));
    }
    const struct custody_share share = ctl_share_describe(&text, &c->folder.newest->lineage);
    if (c->offer.node != NULL && text.generation != 0 &&
        !custody_may_give(&share, &c->seen.latest, text.secret_hash,
                          share_text_secret(&c->offer.current))) {
        c->has[OTHER_BRANCH] = true;
        return OK;
    }
    c->has[OLD_GENERATION] = has_later_entry(c, &text, node);
    /* The node's word counts too, because the server may be the cluster file's. */
    c->has[OLD_GENERATION] =
        c->has[OLD_GENERATION] ||
        (node != NULL && ctl_recovery_generations(node)->missing > text.generation);
    const Novakms__V1__RecoveryGenerations *own =
        node == NULL ? NULL : ctl_recovery_generations(node);
    if (own != NULL && own->is_strict && own->newest == text.generation &&
        own->missing > own->newest) {
        c->has[OLD_GENERATION] = false; /* No sync could fetch that share. */
        c->has[MISSING_ENTRY] = true;
    }
    return OK;
}

static enum ctl_exit read_offer(struct checking *c, struct ctl_nodes *nodes) {
    CTL_TRY(ctl_recovery_ask(c->options, nodes));
    return ctl_recovery_read_offer(c->options, nodes, &c->key, &c->offer);
}

/* Returns the exit code of a step that could not be done. */
static enum ctl_exit examine(struct checking *c, struct ctl_nodes *nodes) {
    struct status why = { 0 };
    enum ctl_exit code = read_offer(c, nodes);
    if (c->offer.node != NULL) {
        check_node(c);
    }
    if (c->folder.newest == NULL) {
        const bool none_opens = c->folder.count > 0 && c->folder.damaged_count == c->folder.count;
        c->has[none_opens ? UNUSABLE : NO_SHARE] = true;
        return code;
    }
    const struct rc rc = check_chain(c, nodes, &why);
    if (rc.err != E_OK) {
        status_complete(&why, rc);
        ctl_complain("the share's contract on chain: %s.", why.text);
        code = CTL_UNAVAILABLE;
    }
    check_shares(c);
    return code;
}

/* ---- The report ---- */

static enum ctl_exit tell_json(const struct checking *c, const char *verdict, bool is_complete) {
    json_auto_t *shares = json_array();
    json_auto_t *found = json_array();
    bool ok = true;
    for (size_t i = 0; ok && i < c->folder.count; i++) {
        const struct ctl_folder_share *share = &c->folder.at[i];
        if (share->is_chosen) {
            json_t *item = json_pack("{s:o,s:I}", "share", ctl_json_text(share->path), "generation",
                                     (json_int_t)share->text.generation);
            ok = json_array_append_new(shares, item) == 0;
        }
    }
    for (size_t i = 0; ok && i < PROBLEM_COUNT; i++) {
        if (c->has[i]) {
            json_t *item = json_pack("{s:s,s:s,s:s}", "cause", problems[i].cause, "detail",
                                     problems[i].detail, "action", problems[i].action);
            ok = json_array_append_new(found, item) == 0;
        }
    }
    return ctl_json_print(ok ? json_pack("{s:s,s:b,s:O,s:O}", "verdict", verdict, "is_complete",
                                         is_complete, "shares", shares, "problems", found)
                             : NULL);
}

static void print_findings(const struct checking *c) {
    for (size_t i = 0; i < c->folder.count; i++) {
        if (c->folder.at[i].is_chosen) {
            printf("share    ");
            ctl_print_text(stdout, c->folder.at[i].path);
            printf(", of generation %" PRIu32 "\n", c->folder.at[i].text.generation);
        }
    }
    for (size_t i = 0; i < PROBLEM_COUNT; i++) {
        if (c->has[i]) {
            printf("problem  %s\n         %s\n", problems[i].detail, problems[i].action);
        }
    }
}

static enum ctl_exit tell(const struct checking *c, enum ctl_exit examined) {
    enum ctl_exit code = examined;
    const char *verdict = "ready";
    const char *sentence =
        "With the other custodians' shares, this folder can recover the cluster.";
    if (!span_is_zero((struct span){ (const uint8_t *)c->has, sizeof(c->has) })) {
        code = code == CTL_PERMISSION ? code : CTL_OTHER;
        verdict = "not_ready";
        sentence = "This folder is not ready for a recovery.";
    } else if (code != CTL_DONE) {
        verdict = "unknown";
        sentence = "Your key opens the share, and its secret is on chain. The error above "
                   "prevented the check of today's code, custodians or generation.";
    }
    if (c->options->json) {
        return tell_json(c, verdict, examined == CTL_DONE) == CTL_DONE ? code : CTL_OTHER;
    }
    print_findings(c);
    printf("%s\n", sentence);
    return code;
}

/* A sync reports a lapsing entry itself. Here it would be that of a node which has just begun to serve. */
static enum ctl_exit tell_first(const struct checking *c, enum ctl_exit examined) {
    for (size_t i = 0; i < PROBLEM_COUNT; i++) {
        if (c->has[i] && i != THRESHOLD && i != LAPSES) {
            ctl_complain("your folder is not ready. %s %s", problems[i].detail, problems[i].action);
            return CTL_OTHER;
        }
    }
    return examined;
}

static enum ctl_exit read_folder(struct checking *c) {
    const struct ctl_options *o = c->options;
    CTL_TRY(ctl_key_init(&c->key, o));
    CTL_TRY(ctl_custody_decide_fetch(o, &c->key, c->dir));
    CTL_TRY(ctl_folder_init(&c->folder, o, &c->key, c->dir));
    return ctl_folder_choose(&c->folder, &o->where.rpc_url, 1);
}

static enum ctl_exit
run(const struct ctl_options *o, struct ctl_nodes *nodes, const char *dir, bool *has_forked,
    enum ctl_exit (*tell_cb)(const struct checking *c, enum ctl_exit examined)) {
    AUTO(checking_close) struct checking *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    c->options = o;
    c->dir = ctl_path(dir, c->dir_buffer);
    const enum ctl_exit code = read_folder(c);
    if (code != CTL_DONE && c->folder.newest == NULL) {
        return code;
    }
    if (c->folder.fork != NULL) {
        *has_forked = true;
        ctl_warn("warning: the cluster has forked: %s and %s are on different branches, so "
                 "`recovery give` needs a share's file, not this folder. See "
                 "docs/operators/runbooks/generations.md.",
                 c->folder.fork->path, c->folder.newest->path);
    }
    const enum ctl_exit examined = examine(c, nodes);
    return tell_cb(c, examined == CTL_DONE ? code : examined);
}

enum ctl_exit ctl_recovery_check(const struct ctl_options *o, struct ctl_nodes *nodes) {
    bool has_forked = false;
    return run(o, nodes, o->operands[0], &has_forked, tell);
}

enum ctl_exit ctl_recovery_check_quietly(const struct ctl_options *o, struct ctl_nodes *nodes,
                                         const char *dir, bool *has_forked) {
    return run(o, nodes, dir, has_forked, tell_first);
}
