/* SPDX-License-Identifier: Apache-2.0 */
/* The approve command. Whoever controls the registry can list a false node, which may swallow a decision or relay
 * the challenge of another. So the command checks the text in each challenge, repeats an approval on every
 * node that does not show it afterwards, and sends a withdrawal to all nodes. A decision on a backup or a final
 * generation also goes to all nodes, because they do not replicate it. */
#include "novakmsctl/commands/approve/approve.h"

#include <inttypes.h>
#include <time.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/text.h"
#include "formats/approval_claim.h"
#include "novakms/v1/approval.pb-c.h"
#include "novakmsctl/commands/approve/strict.h"
#include "novakmsctl/commands/recovery/key.h"
#include "novakmsctl/commands/recovery/recovery.h"
#include "novakmsctl/commands/recovery/share_file.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/trust/trust.h"

#define HASH_BYTES 32
#define HASH_TEXT_BYTES (2 + HEX_TEXT_BYTES(HASH_BYTES))
#define TIME_TEXT_BYTES 32
#define TTL_DEFAULT_MS (UINT64_C(24) * 3600 * 1000)

typedef Novakms__V1__ListApprovalsResponse approval_list;

/* ---- Text ---- */

static const struct {
    const char *argument;
    const char *label;
    const char *noun;
    const char *warning; /* NULL: none. */
    const char *question;
} wording[] = {
    [APPROVAL_OF_CODE] = { "MEASUREMENT", "approve", "approval", NULL,
                           "This code will get every key of the cluster. Approve it?" },
    [APPROVAL_OF_BACKUP] = { "--backup", "backup", "acceptance",
                             "Accept only a hash that was recorded before the rotation, or by a "
                             "custodian who took the backup from an attested node, and that you "
                             "have from a source other than the requester. Whoever has the "
                             "retired generation can forge a backup, including its date.",
                             "This backup can replace keys and data of every application. Accept "
                             "it?" },
    [APPROVAL_OF_FINAL_GENERATION] = { "--final-generation", "final", "declaration",
                                       "Take the hash from your own record of the last real "
                                       "rotation, not from a node, the chain or the requester. A "
                                       "retired generation may have leaked.",
                                       "Whoever knows this generation will speak for the cluster. "
                                       "Declare it final?" },
};

static struct span span_of(ProtobufCBinaryData data) {
    return (struct span){ data.data, data.len };
}

static const char *hash_text(struct span hash, char out[static HASH_TEXT_BYTES]) {
    if (hash.len != HASH_BYTES) {
        return "unknown";
    }
    out[0] = '0';
    out[1] = 'x';
    hex_encode(hash, out + 2);
    return out;
}

static const char *time_text(uint64_t unix_s, char out[static TIME_TEXT_BYTES]) {
    const time_t time = (time_t)unix_s;
    struct tm parts;
    bool is_valid = gmtime_r(&time, &parts) != NULL &&
                    strftime(out, TIME_TEXT_BYTES, "%Y-%m-%dT%H:%M:%SZ", &parts) > 0;
    return is_valid ? out : "an invalid time";
}

static void print_cluster(FILE *out, const struct approval_claim *claim) {
    char registry[WALLET_TEXT_BYTES];
    char hash[HASH_TEXT_BYTES];
    (void)fprintf(out, "cluster      chain %" PRIu64 ", KMSRegistry %s\nsecret       %s\n",
                  claim->chain_id, wallet_format(&claim->kms_registry, registry),
                  hash_text((struct span){ claim->secret_hash, HASH_BYTES }, hash));
}

static enum approval_subject subject_of(const Novakms__V1__Approval *approval) {
    if (approval->final_generation_hash.len > 0) {
        return APPROVAL_OF_FINAL_GENERATION;
    }
    return approval->backup_hash.len > 0 ? APPROVAL_OF_BACKUP : APPROVAL_OF_CODE;
}

static ProtobufCBinaryData hash_of(const Novakms__V1__Approval *approval) {
    if (approval->final_generation_hash.len > 0) {
        return approval->final_generation_hash;
    }
    return approval->backup_hash.len > 0 ? approval->backup_hash : approval->measurement;
}

static void print_approval(const Novakms__V1__Approval *approval, uint32_t threshold) {
    char hash[HASH_TEXT_BYTES];
    char until[TIME_TEXT_BYTES];
    printf("%s: ", hash_text(span_of(hash_of(approval)), hash));
    if (subject_of(approval) == APPROVAL_OF_FINAL_GENERATION) {
        printf("%zu of the %" PRIu32 " required custodians have declared it final\n",
               approval->n_custodians, threshold);
    } else if (subject_of(approval) == APPROVAL_OF_BACKUP) {
        printf("%zu of the %" PRIu32 " required custodians have accepted", approval->n_custodians,
               threshold);
        const uint64_t until_s = approval->approved_until_unix_s;
        printf("%s%s\n", until_s != 0 ? "; it can be restored until " : "",
               until_s != 0 ? time_text(until_s, until) : "");
    } else if (approval->approved_until_unix_s != 0) {
        printf("approved until %s\n", time_text(approval->approved_until_unix_s, until));
    } else {
        printf("not approved; %zu of the %" PRIu32 " required custodians approve\n",
               approval->n_custodians, threshold);
    }
    for (size_t i = 0; i < approval->n_custodians; i++) {
        const Novakms__V1__CustodianApproval *one = approval->custodians[i];
        printf("    until %s  custodian %" PRIu32 " ", time_text(one->until_unix_s, until),
               one->number);
        ctl_print_text(stdout, one->name);
        printf("\n");
    }
}

/* Prints the instances that wait with that measurement, or with any if it is empty. */
static void print_waiting(FILE *out, const approval_list *list, struct span measurement) {
    char hash[HASH_TEXT_BYTES];
    for (size_t i = 0; i < list->n_waiting; i++) {
        const Novakms__V1__WaitingInstance *one = list->waiting[i];
        if (measurement.len == 0 || span_equal(measurement, span_of(one->measurement))) {
            (void)fprintf(out, "waiting      %s in instance %" PRIu64 " of version %" PRIu64 "\n",
                          hash_text(span_of(one->measurement), hash), one->instance_id,
                          one->version_id);
        }
    }
    if (list->waiting_count > list->n_waiting) {
        (void)fprintf(out, "waiting      %zu more instances\n",
                      list->waiting_count - list->n_waiting);
    }
}

/* ---- JSON ---- */

static json_t *hash_json(ProtobufCBinaryData hash) {
    char text[HASH_TEXT_BYTES];
    return hash.len == HASH_BYTES ? json_string(hash_text(span_of(hash), text)) : json_null();
}

/* Takes ownership of both. Returns NULL if either is NULL. */
static json_t *append(json_t *array, json_t *item) {
    if (json_array_append_new(array, item) != 0) {
        json_decref(array);
        return NULL;
    }
    return array;
}

static json_t *approval_json(const Novakms__V1__Approval *approval) {
    json_t *custodians = json_array();
    for (size_t i = 0; i < approval->n_custodians; i++) {
        const Novakms__V1__CustodianApproval *one = approval->custodians[i];
        custodians =
            append(custodians,
                   json_pack("{s:I,s:o,s:o}", "number", (json_int_t)one->number, "name",
                             ctl_json_text(one->name), "until", ctl_json_u64(one->until_unix_s)));
    }
    uint64_t until_s = approval->approved_until_unix_s;
    return json_pack("{s:o,s:o,s:o}", approval_subject_field(subject_of(approval)),
                     hash_json(hash_of(approval)), "approved_until",
                     until_s == 0 ? json_null() : ctl_json_u64(until_s), "custodians", custodians);
}

static json_t *list_json(const approval_list *list) {
    json_t *approvals = json_array();
    json_t *waiting = json_array();
    for (size_t i = 0; i < list->n_approvals; i++) {
        approvals = append(approvals, approval_json(list->approvals[i]));
    }
    for (size_t i = 0; i < list->n_waiting; i++) {
        const Novakms__V1__WaitingInstance *one = list->waiting[i];
        waiting =
            append(waiting, json_pack("{s:o,s:o,s:o}", "measurement", hash_json(one->measurement),
                                      "instance_id", ctl_json_u64(one->instance_id), "version_id",
                                      ctl_json_u64(one->version_id)));
    }
    return json_pack("{s:I,s:o,s:o,s:o,s:o,s:I}", "threshold", (json_int_t)list->threshold,
                     "master_secret_hash", hash_json(list->master_secret_hash), "own_measurement",
                     hash_json(list->own_measurement), "approvals", approvals, "waiting", waiting,
                     "waiting_count", (json_int_t)list->waiting_count);
}

/* ---- Asking the nodes ---- */

static bool is_usable(const struct ctl_options *o, const struct ctl_node *node) {
    if (o->approve.void_through != 0) {
        return ctl_strict_can_declare(node);
    }
    return ctl_node_status(node) != NULL && ctl_node_status(node)->serving &&
           ctl_node_recovery(node) != NULL && ctl_node_recovery(node)->requires_approval;
}

static enum ctl_exit find_nodes(const struct ctl_options *o, struct ctl_nodes *nodes,
                                const struct approval_claim *claim) {
    CTL_TRY(ctl_recovery_ask(o, nodes));
    if (claim->subject == APPROVAL_OF_FINAL_GENERATION) {
        CTL_TRY(ctl_strict_check_final(o, nodes, claim->measurement));
    }
    bool is_on = false;
    for (size_t i = 0; i < nodes->count; i++) {
        const struct ctl_node *node = &nodes->at[i];
        if (is_usable(o, node)) {
            return CTL_DONE;
        }
        is_on = is_on ||
                (ctl_node_recovery(node) != NULL && ctl_node_recovery(node)->requires_approval);
    }
    ctl_complain("%s", is_on ? "no node that requires approval is in service."
                             : "no node requires approval: their custodians' file has no line "
                               "\"approval on\".");
    return is_on ? CTL_UNAVAILABLE : CTL_OTHER;
}

/* Returns the node's list, borrowed from *answer, and fills the cluster's fields of *claim. NULL on error. */
static const approval_list *ask_list(struct ctl_nodes *nodes, struct ctl_node *node,
                                     struct ctl_answer *answer, struct approval_claim *claim) {
    Novakms__V1__ListApprovalsRequest request = NOVAKMS__V1__LIST_APPROVALS_REQUEST__INIT;
    request.backups = claim->subject == APPROVAL_OF_BACKUP;
    request.final_generations = claim->subject == APPROVAL_OF_FINAL_GENERATION;
    ctl_node_call_approval(nodes, node, &request.base, answer);
    const approval_list *list = (const approval_list *)answer->message;
    if (list == NULL) {
        return NULL;
    }
    if (list->kms_registry.len != WALLET_BYTES || list->master_secret_hash.len != HASH_BYTES) {
        ctl_answer_close(answer);
        answer->code = NOVAKMS_UNAVAILABLE;
        text_copy("the node's response is malformed", answer->text, sizeof(answer->text));
        return NULL;
    }
    claim->chain_id = list->chain_id;
    memcpy(claim->kms_registry.bytes, list->kms_registry.data, WALLET_BYTES);
    memcpy(claim->secret_hash, list->master_secret_hash.data, HASH_BYTES);
    return list;
}

static enum ctl_exit list_approvals(const struct ctl_options *o, struct ctl_nodes *nodes) {
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    struct approval_claim cluster = { 0 };
    const approval_list *list = NULL;
    char hash[HASH_TEXT_BYTES];
    for (size_t i = 0; i < nodes->count && list == NULL; i++) {
        list =
            is_usable(o, &nodes->at[i]) ? ask_list(nodes, &nodes->at[i], &answer, &cluster) : NULL;
    }
    if (list == NULL) {
        return ctl_answer_report(&answer);
    }
    if (o->json) {
        return ctl_json_print(list_json(list));
    }
    print_cluster(stdout, &cluster);
    printf("running      %s\n", hash_text(span_of(list->own_measurement), hash));
    print_waiting(stdout, list, SPAN_EMPTY);
    printf("%s\n", list->n_approvals == 0 ? "no custodian approves other code" : "");
    for (size_t i = 0; i < list->n_approvals; i++) {
        print_approval(list->approvals[i], list->threshold);
    }
    return CTL_DONE;
}

/* ---- Deciding ---- */

struct decision {
    const struct ctl_options *options;
    struct ctl_nodes *nodes;
    const struct ctl_key *key;
    struct approval_claim claim;
    bool
        has_cluster; /* The claim's cluster is fixed: by --text, or by the custodian's confirmation. */
    bool is_confirmed;
    bool was_approved; /* A node has shown this custodian's approval of the measurement. */
    uint32_t threshold;
    struct ctl_answer done;   /* The last SubmitApproval that succeeded; but see keep(). */
    struct ctl_answer failed; /* The last call that failed. */
};

static void decision_close(struct decision *d) {
    ctl_answer_close(&d->done);
    ctl_answer_close(&d->failed);
}

/* Sets the claim's subject, and returns its hash as typed. Returns NULL after an error message. */
static const char *read_subject(const struct ctl_options *o, struct approval_claim *claim) {
    const char *backup = o->approve.backup;
    const char *final = o->approve.final_generation;
    if (backup == NULL && final == NULL) {
        return o->operands[0];
    }
    claim->subject = final != NULL ? APPROVAL_OF_FINAL_GENERATION : APPROVAL_OF_BACKUP;
    if (o->approve.withdraw) {
        ctl_complain("%s", final != NULL
                               ? "the declaration of a final generation cannot be withdrawn."
                               : "the acceptance of a backup cannot be withdrawn. It ends when it "
                                 "expires or the node exits.");
        return NULL;
    }
    if (o->operand_count > 0 || (backup != NULL && final != NULL)) {
        ctl_complain("give either %s or %s.", o->operand_count > 0 ? "MEASUREMENT" : "--backup",
                     wording[claim->subject].argument);
        return NULL;
    }
    return final != NULL ? final : backup;
}

static enum ctl_exit read_claim(const struct ctl_options *o, struct decision *d) {
    static struct ctl_share_file file; /* Too large for the stack. */
    struct status why = { 0 };
    const char *typed = read_subject(o, &d->claim);
    if (typed == NULL) {
        return CTL_USAGE;
    }
    struct span text = text_setting(typed);
    if (span_has_prefix(text, SPAN_LIT("0x")) || span_has_prefix(text, SPAN_LIT("0X"))) {
        text = (struct span){ text.ptr + 2, text.len - 2 };
    }
    if (hex_decode(text, d->claim.measurement, HASH_BYTES).err != E_OK) {
        ctl_complain("%s must be 0x and 64 hex digits.", wording[d->claim.subject].argument);
        return CTL_USAGE;
    }
    if (o->approve.withdraw ? o->ttl_ms != 0 : o->ttl_ms > APPROVAL_CLAIM_LIFETIME_S_MAX * 1000) {
        ctl_complain("--ttl must be at most 30d, and cannot be given with --withdraw.");
        return CTL_USAGE;
    }
    uint64_t ttl_ms = o->ttl_ms != 0 ? o->ttl_ms : TTL_DEFAULT_MS;
    d->claim.until_unix_s = o->approve.withdraw ? 0 : (clock_unix_ms() + ttl_ms) / 1000;
    d->claim.last_voided_entry = (uint32_t)o->approve.void_through;
    if (o->text == NULL) {
        return CTL_DONE;
    }
    if (!ctl_share_file_read(o->text, &file, &why)) {
        ctl_complain("%s: %s.", o->text, why.text);
        return CTL_USAGE;
    }
    const struct custody_share share = ctl_share_describe(&file.fields, &file.lineage);
    if (o->approve.void_through != 0 && custody_replaces(&share, d->claim.measurement)) {
        ctl_warn("warning: your share is of a later generation. If an entry on chain has its hash, "
                 "even of an abandoned rotation, submit the share first: nodes may have used it.");
    }
    d->has_cluster = true;
    d->claim.chain_id = file.fields.chain_id;
    d->claim.kms_registry = file.fields.kms_registry;
    memcpy(d->claim.secret_hash, file.fields.secret_hash, HASH_BYTES);
    return CTL_DONE;
}

static void describe(FILE *out, const struct decision *d, const approval_list *list) {
    const struct span measurement = { d->claim.measurement, HASH_BYTES };
    char hash[HASH_TEXT_BYTES];
    char until[TIME_TEXT_BYTES];
    print_cluster(out, &d->claim);
    (void)fprintf(out, "running      %s\n", hash_text(span_of(list->own_measurement), hash));
    print_waiting(out, list, measurement);
    (void)fprintf(out, "%-12s %s\nuntil        %s\n", wording[d->claim.subject].label,
                  hash_text(measurement, hash), time_text(d->claim.until_unix_s, until));
    if (d->claim.last_voided_entry != 0) {
        (void)fprintf(out, "voids        its successors up to entry %" PRIu32 "\n",
                      d->claim.last_voided_entry);
    } else if (d->options->strict.rule != NULL) {
        char rule[CTL_RULE_TEXT_BYTES];
        (void)fprintf(out, "strict       %s\n", ctl_rule_text(d->options->strict.rule, rule));
    }
}

static enum ctl_exit confirm(struct decision *d, const approval_list *list) {
    char answer[16] = "";
    if (d->is_confirmed || d->options->approve.withdraw) {
        return CTL_DONE;
    }
    if (!d->has_cluster) {
        ctl_warn("without --text, only the node says which cluster this is.");
    }
    if (wording[d->claim.subject].warning != NULL) {
        ctl_warn("%s", wording[d->claim.subject].warning);
    }
    d->has_cluster = true;
    d->is_confirmed = true;
    if (d->options->yes) {
        if (!d->options->json) {
            describe(stdout, d, list);
        }
        return CTL_DONE;
    }
    FILE *terminal = fopen("/dev/tty", "r+e");
    if (terminal == NULL) {
        ctl_complain("there is no terminal to ask on: --yes approves without asking.");
        return CTL_USAGE;
    }
    describe(terminal, d, list);
    (void)fprintf(terminal, "%s Type yes: ", wording[d->claim.subject].question);
    (void)fflush(terminal);
    bool is_yes =
        fgets(answer, sizeof(answer), terminal) != NULL && text_is(text_setting(answer), "yes");
    (void)fclose(terminal);
    if (!is_yes) {
        ctl_complain("nothing was approved.");
    }
    return is_yes ? CTL_DONE : CTL_OTHER;
}

/* Returns until when the list shows the custodian's approval of the measurement, or 0. */
static uint64_t until_in(const approval_list *list, const uint8_t *measurement, uint32_t number) {
    for (size_t i = 0; i < list->n_approvals; i++) {
        const Novakms__V1__Approval *approval = list->approvals[i];
        bool is_same =
            span_equal(span_of(approval->measurement), (struct span){ measurement, HASH_BYTES });
        for (size_t k = 0; is_same && k < approval->n_custodians; k++) {
            if (approval->custodians[k]->number == number) {
                return approval->custodians[k]->until_unix_s;
            }
        }
    }
    return 0;
}

static size_t count_in(const struct ctl_answer *submitted) {
    const Novakms__V1__SubmitApprovalResponse *response = (const void *)submitted->message;
    return response == NULL || response->approval == NULL ? SIZE_MAX
                                                          : response->approval->n_custodians;
}

/* Moves the outcome of a call into the decision. Of a decision that nodes do not replicate, it keeps the
 * lowest count, because each node needs the threshold. */
static void keep(struct decision *d, struct ctl_answer *answer) {
    if (d->claim.subject != APPROVAL_OF_CODE && answer->message != NULL &&
        count_in(answer) > count_in(&d->done)) {
        ctl_answer_close(answer);
        return;
    }
    struct ctl_answer *place = answer->message != NULL ? &d->done : &d->failed;
    ctl_answer_close(place);
    *place = *answer;
    *answer = (struct ctl_answer){ 0 };
}

/* Returns false if the node's challenge could not be answered, after printing why. */
static bool submit(struct decision *d, struct ctl_node *node, char *recipient) {
    Novakms__V1__ApprovalDecision decision = NOVAKMS__V1__APPROVAL_DECISION__INIT;
    Novakms__V1__GetApprovalChallengeRequest ask =
        NOVAKMS__V1__GET_APPROVAL_CHALLENGE_REQUEST__INIT;
    Novakms__V1__SubmitApprovalRequest request = NOVAKMS__V1__SUBMIT_APPROVAL_REQUEST__INIT;
    AUTO(ctl_answer_close) struct ctl_answer asked = { 0 };
    struct ctl_answer answer = { 0 };
    char text[APPROVAL_CLAIM_TEXT_BYTES];
    uint8_t nonce[APPROVAL_CLAIM_NONCE_BYTES];
    decision.recipient = recipient;
    ProtobufCBinaryData *const fields[] = {
        [APPROVAL_OF_CODE] = &decision.measurement,
        [APPROVAL_OF_BACKUP] = &decision.backup_hash,
        [APPROVAL_OF_FINAL_GENERATION] = &decision.final_generation_hash,
    };
    *fields[d->claim.subject] = (ProtobufCBinaryData){ HASH_BYTES, d->claim.measurement };
    decision.until_unix_s = d->claim.until_unix_s;
    decision.last_voided_entry = d->claim.last_voided_entry;
    ask.decision = &decision;
    ctl_node_call_approval(d->nodes, node, &ask.base, &asked);
    const Novakms__V1__GetApprovalChallengeResponse *challenge = (const void *)asked.message;
    if (challenge == NULL) {
        keep(d, &asked);
        return true;
    }
    if (!ctl_key_answer_text(d->key, span_of(challenge->challenge),
                             approval_claim_write(&d->claim, text), nonce)) {
        return false;
    }
    request.decision = &decision;
    request.ticket = challenge->ticket;
    request.nonce = (ProtobufCBinaryData){ sizeof(nonce), nonce };
    ctl_node_call_approval(d->nodes, node, &request.base, &answer);
    secret_wipe(nonce, sizeof(nonce));
    keep(d, &answer);
    return true;
}

static bool is_same_cluster(const struct approval_claim *a, const struct approval_claim *b) {
    return a->chain_id == b->chain_id && wallet_equal(&a->kms_registry, &b->kms_registry) &&
           span_equal((struct span){ a->secret_hash, HASH_BYTES },
                      (struct span){ b->secret_hash, HASH_BYTES });
}

/* Submits the decision unless the node shows it already. Returns CTL_PERMISSION if the node must not be trusted. */
static enum ctl_exit decide_on(struct decision *d, struct ctl_node *node,
                               const Novakms__V1__Custodian *custodian) {
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    struct approval_claim theirs = d->claim;
    const approval_list *list = ask_list(d->nodes, node, &answer, &theirs);
    if (list == NULL) {
        keep(d, &answer);
        return CTL_DONE;
    }
    if (d->has_cluster && !is_same_cluster(&theirs, &d->claim)) {
        ctl_complain("%s names another chain, KMSRegistry or master secret than %s.", node->server,
                     d->options->text != NULL ? d->options->text : "the first node");
        return CTL_PERMISSION;
    }
    d->claim = theirs;
    uint64_t until_s = until_in(list, d->claim.measurement, custodian->number);
    d->was_approved = d->was_approved || until_s != 0;
    /* A node that shows no approval may still be about to receive a delayed one. */
    if (!d->options->approve.withdraw && d->claim.subject == APPROVAL_OF_CODE &&
        until_s >= d->claim.until_unix_s && d->done.message != NULL) {
        return CTL_DONE;
    }
    CTL_TRY(confirm(d, list));
    d->threshold = list->threshold;
    if (!submit(d, node, custodian->recipient)) {
        return CTL_PERMISSION;
    }
    return CTL_DONE;
}

static enum ctl_exit tell(const struct decision *d) {
    const Novakms__V1__SubmitApprovalResponse *response = (const void *)d->done.message;
    if (response->approval == NULL) {
        ctl_complain("the node's response is malformed.");
        return CTL_OTHER;
    }
    if (d->options->json) {
        return ctl_json_print(approval_json(response->approval));
    }
    printf("your %s is %s\n", wording[d->claim.subject].noun,
           d->options->approve.withdraw ? "withdrawn" : "recorded");
    print_approval(response->approval, d->threshold);
    return CTL_DONE;
}

static enum ctl_exit decide(struct decision *d) {
    const struct ctl_node *refusing = NULL; /* Its list lacks the custodian. */
    bool is_custodian = false;
    bool has_false_node = false;
    for (size_t i = 0; i < d->nodes->count; i++) {
        struct ctl_node *node = &d->nodes->at[i];
        const Novakms__V1__Custodian *custodian = ctl_recovery_find(node, d->key);
        if (!is_usable(d->options, node) || custodian == NULL) {
            refusing = is_usable(d->options, node) ? node : refusing;
            continue;
        }
        is_custodian = true;
        enum ctl_exit code = decide_on(d, node, custodian);
        /* A false node must not keep a withdrawal or an acceptance from the others. */
        has_false_node = has_false_node || code == CTL_PERMISSION;
        const bool goes_on = d->options->approve.withdraw ||
                             (d->claim.subject != APPROVAL_OF_CODE && code == CTL_PERMISSION);
        if (code != CTL_DONE && !goes_on) {
            return code;
        }
    }
    if (!is_custodian && refusing != NULL) {
        return ctl_recovery_refuse_key(refusing, d->key);
    }
    if (has_false_node) {
        return CTL_PERMISSION;
    }
    if (d->done.message == NULL) {
        return ctl_answer_report(&d->failed);
    }
    if (d->failed.code != NOVAKMS_OK) {
        ctl_warn("a node has not confirmed the decision: %s", d->failed.text);
    }
    return CTL_DONE;
}

/* An ignored node may be genuine, if the anchor is outdated. A withdrawal gives it nothing, and its responses
 * do not count. Nor does its list of custodians, so each recipient of the key is tried. */
static void withdraw_at_ignored(const struct decision *d, struct ctl_node *node) {
    struct decision aside = { .nodes = d->nodes, .key = d->key, .claim = d->claim };
    AUTO(ctl_answer_close) struct ctl_answer answer = { 0 };
    const bool is_reached = ask_list(d->nodes, node, &answer, &aside.claim) != NULL &&
                            (!d->has_cluster || is_same_cluster(&aside.claim, &d->claim));
    for (size_t i = 0; is_reached && i < d->key->recipient_count; i++) {
        char recipient[AGE_RECIPIENT_TEXT_BYTES];
        age_recipient_write(&d->key->recipients[i], recipient);
        (void)submit(&aside, node, recipient);
    }
    decision_close(&aside);
}

/* Applies the decision to the custodian's anchor, if they have one. */
static bool change_anchor(const struct decision *d) {
    struct ctl_trust *trust = d->options->trust;
    struct ctl_anchor_change change = {
        .kind = d->options->approve.withdraw ? CTL_ANCHOR_WITHDRAW : CTL_ANCHOR_APPROVE,
        .measurements.count = 1,
        .until_unix_s = d->claim.until_unix_s,
        .strict = d->options->strict,
    };
    memcpy(change.measurements.at[0], d->claim.measurement, HASH_BYTES);
    return !trust->anchor.is_set ||
           ctl_anchor_change(d->options, &trust->cluster, &change, &trust->anchor);
}

static enum ctl_exit find_and_decide(struct decision *d) {
    CTL_TRY(find_nodes(d->options, d->nodes, &d->claim));
    if (!d->options->approve.withdraw) {
        CTL_TRY(ctl_strict_check_code(d->options, d->nodes, d->claim.measurement));
    }
    return decide(d);
}

static enum ctl_exit approve(struct decision *d) {
    CTL_TRY(find_and_decide(d));
    if (!change_anchor(d)) {
        ctl_warn("The cluster has recorded your approval, but your anchor lacks it.");
        return CTL_OTHER;
    }
    return CTL_DONE;
}

/* Nodes that the anchor excludes get nothing, and the anchor stays as it is. */
static enum ctl_exit accept_on_each(struct decision *d) {
    CTL_TRY(find_nodes(d->options, d->nodes, &d->claim));
    for (size_t i = 0; i < d->nodes->count; i++) {
        const struct ctl_node *node = &d->nodes->at[i];
        if (node->standing != CTL_NODE_IGNORED && !is_usable(d->options, node)) {
            ctl_warn("warning: %s cannot record the %s now.", node->server,
                     wording[d->claim.subject].noun);
        }
    }
    return decide(d);
}

/* The anchor changes first, so that the withdrawn code cannot confirm its own withdrawal. */
static enum ctl_exit withdraw(struct decision *d) {
    struct ctl_trust *trust = d->options->trust;
    const bool is_changed = change_anchor(d);
    if (trust->source == CTL_TRUST_ANCHOR) {
        trust->accepted = trust->anchor.accepted;
    }
    const enum ctl_exit code = find_and_decide(d);
    for (size_t i = 0; i < d->nodes->count; i++) {
        struct ctl_node *node = &d->nodes->at[i];
        if (node->standing == CTL_NODE_IGNORED) {
            withdraw_at_ignored(d, node);
        } else if (!is_usable(d->options, node)) {
            ctl_warn("warning: %s cannot record the withdrawal now.", node->server);
        }
    }
    if (code == CTL_DONE && !d->was_approved) {
        ctl_warn("warning: you had no approval of this measurement. Compare it with the approvals "
                 "that `novakmsctl approve` lists. If you did approve it, the approval may still "
                 "count on nodes that the registry hides.");
    }
    if (client_measurements_have(&trust->anchor.accepted, d->claim.measurement)) {
        ctl_warn("warning: this code stays in your anchor, and can get your share. `novakmsctl "
                 "anchor remove` changes that.");
    }
    return code == CTL_DONE && !is_changed ? CTL_OTHER : code;
}

enum ctl_exit ctl_approve(const struct ctl_options *o, struct ctl_nodes *nodes) {
    AUTO(ctl_key_close) struct ctl_key key = { 0 };
    AUTO(decision_close) struct decision d = { .options = o, .nodes = nodes, .key = &key };
    const bool is_decision =
        o->operand_count > 0 || o->approve.backup != NULL || o->approve.final_generation != NULL;
    if (is_decision) {
        CTL_TRY(read_claim(o, &d));
        CTL_TRY(ctl_key_init(&key, o));
    } else if (o->approve.withdraw || o->ttl_ms != 0) {
        ctl_complain("--withdraw and --ttl need a MEASUREMENT.");
        return CTL_USAGE;
    }
    CTL_TRY(ctl_trust_decide(o));
    if (!is_decision) {
        CTL_TRY(find_nodes(o, nodes, &d.claim));
        return list_approvals(o, nodes);
    }
    ctl_trust_warn(o);
    if (o->approve.withdraw) {
        CTL_TRY(withdraw(&d));
    } else {
        CTL_TRY(d.claim.subject == APPROVAL_OF_CODE ? approve(&d) : accept_on_each(&d));
    }
    return tell(&d);
}
