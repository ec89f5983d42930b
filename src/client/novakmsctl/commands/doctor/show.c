/* SPDX-License-Identifier: Apache-2.0 */
/* The output of doctor, upgrade and recover (show.h). */
#include "novakmsctl/commands/doctor/show.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "novakmsctl/commands/doctor/changes.h"
#include "novakmsctl/commands/doctor/doctor.h"
#include "novakmsctl/commands/doctor/guard.h"
#include "novakmsctl/commands/doctor/origin.h"
#include "novakmsctl/commands/doctor/shell.h"
#include "novakmsctl/common/command.h"
#include "novakmsctl/common/output.h"
#include "novakmsctl/signing/transaction.h"

#define COLUMN_COUNT 100

static const char *const level_names[] = { "critical", "warning", "advice", "not checked", "step" };
static const char *const actor_names[] = { "operator", "owner", "custodian" };
static const char *const candidate_states[] = { "unreachable", "refused", "verified",
                                                "registered" };

static const char *state_of(const struct ctl_instance *node) {
    static const struct {
        unsigned traits;
        const char *name;
    } states[] = {
        { IS_WORKING, "serving" },
        { IS_OPAQUE, "unknown" },
        { IS_STRANDED, "stranded" },
        { AWAITS_RESTORE, "awaiting-restore" },
        { AWAITS_APPROVAL, "awaiting-approval" },
        { AWAITS_SHARES, "awaiting-shares" },
        { IS_RUNNING, "out-of-service" },
        { IS_HEARD, "heard-by-others" },
        { IS_GONE, "gone" },
    };
    for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
        if (ctl_instance_is(node, states[i].traits, 0)) {
            return states[i].name;
        }
    }
    return "unreachable";
}

static struct novakms_chain_source view_of(const struct ctl_source *source) {
    return (struct novakms_chain_source){ source->host, source->state, source->detail,
                                          source->head_block };
}

/* ---- Text ---- */

/* Wraps a text. Only commands are indented by four, so no text of a node can pose as one. */
static void print_paragraph(const char *text) {
    while (*text != '\0') {
        char line[COLUMN_COUNT - 1] = "";
        size_t len = strnlen(text, sizeof(line) - 1);
        memcpy(line, text, len);
        char *space = strrchr(line, ' ');
        if (text[len] != '\0' && space != NULL) {
            *space = '\0';
            len = (size_t)(space - line);
        }
        printf("  ");
        ctl_print_text(stdout, line);
        printf("\n");
        text += len + strspn(text + len, " ");
    }
}

static void print_instances(const struct ctl_survey *s) {
    printf("INSTANCE  VERSION  STATE              URL AND RELEASE\n");
    for (size_t i = 0; i < s->count; i++) {
        const struct ctl_instance *node = &s->at[i];
        printf("%-8" PRIu64 "  %-7" PRIu64 "  %-17s  %s%s", node->id, node->version_id,
               state_of(node), node->url, node->release[0] == '\0' ? "" : "  ");
        ctl_print_text(stdout, node->release);
        printf("%s", node->reason[0] == '\0' ? "" : "\n  reason: ");
        ctl_print_text(stdout, node->reason);
        printf("\n");
        for (size_t k = 0; k < node->source_count; k++) {
            ctl_print_source("  source: ", view_of(&node->sources[k]));
        }
    }
    for (size_t i = 0; i < s->candidate_count; i++) {
        const struct ctl_candidate *c = &s->candidates[i];
        if (c->state != CTL_CANDIDATE_LISTED) {
            printf("new       -        %-17s  %s%s", candidate_states[c->state], c->url,
                   c->reason[0] == '\0' ? "" : "\n  reason: ");
            ctl_print_text(stdout, c->reason);
            printf("\n");
        }
    }
    printf("\n");
}

static void print_origins(const struct ctl_survey *s) {
    if (ctl_select(s, HAS_SECRET, 0).count == 0) {
        return;
    }
    printf("Master secret on chain: %s\n", s->secret_hash[0] != '\0' ? s->secret_hash : "none");
    for (size_t i = 0; i < s->count; i++) {
        const struct ctl_instance *node = &s->at[i];
        char giver[WALLET_TEXT_BYTES];
        if (!ctl_instance_is(node, HAS_SECRET, 0)) {
            continue;
        }
        printf("  instance %" PRIu64 " reports the origin%s: ", node->id,
               strcmp(node->secret_hash, s->secret_hash) == 0 ? "" : " of another secret");
        ctl_print_text(stdout, node->secret_origin[0] != '\0' ? node->secret_origin : "unknown");
        if (!wallet_is_zero(&node->secret_giver)) {
            printf(" %s", wallet_format(&node->secret_giver, giver));
        }
        printf("\n");
    }
    printf("\n");
}

static void print_item(const struct ctl_options *o, const struct ctl_survey *s,
                       const struct ctl_item *item, const char *heading) {
    static const char *const actors[] = { "You run",
                                          ("KMSRegistry's owner adds --identity, --sign-with, or "
                                           "--request and later --submit, and runs"),
                                          "Each custodian runs" };
    const struct ctl_topic_row *topic = &ctl_topics[item->topic];
    char text[3 * CTL_LINE_BYTES] = "";
    const char *lead = item->instances.count == 1 ? " (instance " : " (instances ";
    printf("%s: %s", heading, topic->id);
    for (size_t i = 0; i < s->count; i++) {
        if (item->instances.has[i]) {
            printf("%s%" PRIu64, lead, s->at[i].id);
            lead = ", ";
        }
    }
    printf("%s\n", item->instances.count > 0 ? ")" : "");
    print_paragraph(item->detail);
    print_paragraph(topic->consequence);
    if (item->action[0] != '\0') {
        ctl_append(text, sizeof(text), "%s See %s.", item->action, item->page);
        print_paragraph(text);
    }
    for (size_t i = 0; i < item->line_count; i++) {
        if (item->lines[i].kind == CTL_LINE_AGAIN) {
            const char *condition = item->lines[i].condition;
            printf("  %s, you run:\n", condition != NULL ? condition : "Once you are sure");
        } else if (i == 0 || item->lines[i].actor != item->lines[i - 1].actor) {
            printf("  %s:\n", actors[item->lines[i].actor]);
        }
        printf("    ");
        ctl_line_print(stdout, o, &item->lines[i]);
        printf("\n");
    }
    printf("\n");
    AUTO(ctl_changes_close) struct ctl_changes *changes = ctl_changes_of(o, s, item);
    printf("%s",
           changes == NULL ? "The transactions are missing, because memory is exhausted.\n\n" : "");
    for (size_t i = 0; changes != NULL && i < changes->count; i++) {
        ctl_transaction_print(stdout, &changes->at[i]);
    }
    if ((item->change_count > 0 || item->topic == TOPIC_SAVE) && o->safe_file == NULL &&
        (o->command->id != CTL_DOCTOR || item->topic == TOPIC_UNREGISTERED)) {
        printf("If the owner is a Safe, first repeat this command with --safe-file FILE.\n\n");
    }
}

/* ---- JSON. NULL means that memory is exhausted, and spreads to the whole object. ---- */

static void push(json_t **array, json_t *value) {
    if (json_array_append_new(*array, value) != 0) {
        json_decref(*array);
        *array = NULL;
    }
}

static json_t *line_json(const struct ctl_options *o, const struct ctl_line *line) {
    char *text = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&text, &len);
    if (out == NULL) {
        return NULL;
    }
    ctl_line_print(out, o, line);
    json_t *command = fclose(out) == 0 ? ctl_json_text(text) : NULL;
    free(text);
    return json_pack("{s:s,s:o,s:b}", "who", actor_names[line->actor], "command", command,
                     "needs_decision", line->needs_decision);
}

static json_t *item_json(const struct ctl_options *o, const struct ctl_survey *s,
                         const struct ctl_item *item) {
    const struct ctl_topic_row *topic = &ctl_topics[item->topic];
    json_t *ids = json_array();
    json_t *commands = json_array();
    AUTO(ctl_changes_close) struct ctl_changes *changes = ctl_changes_of(o, s, item);
    json_t *transactions = changes == NULL ? NULL : json_array();
    for (size_t i = 0; i < s->count; i++) {
        if (item->instances.has[i]) {
            push(&ids, ctl_json_u64(s->at[i].id));
        }
    }
    for (size_t i = 0; i < item->line_count; i++) {
        push(&commands, line_json(o, &item->lines[i]));
    }
    for (size_t i = 0; changes != NULL && i < changes->count; i++) {
        push(&transactions, ctl_transaction_json(&changes->at[i]));
    }
    return json_pack("{s:s,s:s,s:o,s:o,s:s,s:s,s:o,s:o,s:s}", "id", topic->id, "severity",
                     level_names[item->level], "instances", ids, "detail",
                     ctl_json_text(item->detail), "consequence", topic->consequence, "action",
                     item->action, "commands", commands, "transactions", transactions, "page",
                     item->page);
}

/* Takes ownership of both objects. */
static json_t *merge(json_t *object, json_t *members) {
    if (json_object_update_new(object, members) != 0) {
        json_decref(object);
        return NULL;
    }
    return object;
}

static json_t *wallet_json(const struct wallet *wallet) {
    return wallet_is_zero(wallet) ? json_null() : ctl_json_wallet(wallet->bytes);
}

/* What a node of the user's code says over its own TLS connection. --ignore has no effect on it. */
static json_t *attested_json(const struct ctl_survey *s, const struct ctl_instance *node) {
    if (!s->is_code_pinned || node->verdicts[TOPIC_ATTESTATION_FAILED] != CTL_PASSES) {
        return json_null();
    }
    json_t *voters = json_array();
    for (size_t i = 0; i < node->voter_wallet_count; i++) {
        push(&voters, ctl_json_wallet(node->voter_wallets[i].bytes));
    }
    const bool serves =
        ctl_instance_is(node, IS_WORKING, 0) && strcmp(node->secret_hash, s->secret_hash) == 0;
    return json_pack("{s:b,s:o,s:b,s:b}", "serves", serves, "voters", voters, "voting",
                     ctl_instance_is(node, IS_VOTING, 0), "reaches_all",
                     ctl_instance_is(node, REACHES_ALL, 0));
}

/* The members that an instance has only on AppRegistry, for tools/host. */
static json_t *standing_json(const struct ctl_survey *s, size_t idx) {
    const struct ctl_instance *node = &s->at[idx];
    struct ctl_set alone = { 0 };
    ctl_set_add(&alone, idx);
    return json_pack("{s:b,s:b,s:o,s:s?}", "responds", ctl_instance_is(node, IS_RUNNING, 0),
                     "heard", ctl_instance_is(node, IS_SEEN_ALIVE, 0), "attested",
                     attested_json(s, node), "stop_obstacle", ctl_stop_obstacle(s, &alone));
}

static json_t *instances_json(const struct ctl_survey *s) {
    json_t *list = json_array();
    for (size_t i = 0; i < s->count; i++) {
        const struct ctl_instance *node = &s->at[i];
        json_t *sources = json_array();
        for (size_t k = 0; k < node->source_count; k++) {
            sources = ctl_json_add_source(sources, view_of(&node->sources[k]));
        }
        json_t *entry = json_pack(
            "{s:o,s:o,s:o,s:s,s:s,s:o,s:o,s:o,s:o,s:o}", "instance_id", ctl_json_u64(node->id),
            "version_id", ctl_json_u64(node->version_id), "wallet",
            ctl_json_wallet(node->wallet.bytes), "url", node->url, "state", state_of(node),
            "release", ctl_json_text(node->release), "reason", ctl_json_text(node->reason),
            "secret_origin", ctl_json_text(node->secret_origin), "secret_giver",
            wallet_json(&node->secret_giver), "chain_sources", sources);
        push(&list, s->registry.is_app_registry ? merge(entry, standing_json(s, i)) : entry);
    }
    return list;
}

/* Takes ownership of the object. Only a cluster on AppRegistry has these members. */
static json_t *with_candidates(const struct ctl_survey *s, json_t *object) {
    if (!s->registry.is_app_registry) {
        return object;
    }
    json_t *list = json_array();
    for (size_t i = 0; i < s->candidate_count; i++) {
        const struct ctl_candidate *c = &s->candidates[i];
        push(&list,
             json_pack("{s:s,s:s,s:o,s:o}", "url", c->url, "state", candidate_states[c->state],
                       "reason", ctl_json_text(c->reason), "wallet", wallet_json(&c->wallet)));
    }
    return merge(object, json_pack("{s:o,s:o}", "new_enclaves", list, "registrar",
                                   wallet_json(&s->registrar)));
}

/* Returns NULL for an empty message. */
static json_t *error_json(const char *message) {
    if (message[0] == '\0') {
        return NULL;
    }
    return json_pack("{s:s,s:s,s:i,s:b}", "code", "FAILED_PRECONDITION", "message", message,
                     "retry_after_ms", 0, "maybe_executed", 0);
}

/* ---- Both ---- */

static enum ctl_exit conclude(enum ctl_exit code, const char *failure) {
    code = ctl_finish(code); /* The message comes after the output. */
    if (failure[0] == '\0') {
        return code;
    }
    ctl_complain("%s", failure);
    return CTL_OTHER;
}

static bool is_at(const struct ctl_survey *s, const struct ctl_item *item, unsigned level) {
    return item->level == level && !s->ignores[item->topic];
}

static json_t *items_json(const struct ctl_options *o, const struct ctl_survey *s,
                          const struct ctl_report *r, unsigned first_level, unsigned last_level) {
    json_t *list = json_array();
    for (unsigned level = first_level; level <= last_level; level++) {
        for (size_t i = 0; i < r->count; i++) {
            if (is_at(s, &r->at[i], level)) {
                push(&list, item_json(o, s, &r->at[i]));
            }
        }
    }
    return list;
}

/* Without a step, empties an earlier batch. */
static enum ctl_exit write_batch(const struct ctl_options *o, const struct ctl_survey *s,
                                 const struct ctl_item *step) {
    if (step == NULL) {
        return ctl_transactions_write(o, NULL, 0);
    }
    AUTO(ctl_changes_close) struct ctl_changes *changes = ctl_changes_of(o, s, step);
    if (changes == NULL) {
        ctl_complain("out of memory.");
        return CTL_OTHER;
    }
    return ctl_transactions_write(o, changes->at, changes->count);
}

enum ctl_exit ctl_show_report(const struct ctl_options *o, const struct ctl_survey *s,
                              const struct ctl_report *r) {
    char failure[CTL_LINE_BYTES] = "";
    const struct ctl_item *additions = NULL;
    for (size_t i = 0; i < r->count; i++) {
        additions = r->at[i].topic == TOPIC_UNREGISTERED ? &r->at[i] : additions;
        if (is_at(s, &r->at[i], CTL_CRITICAL) || is_at(s, &r->at[i], CTL_WARNING)) {
            ctl_append(failure, sizeof(failure), "%s%s", failure[0] == '\0' ? "problems: " : ", ",
                       ctl_topics[r->at[i].topic].id);
        }
    }
    CTL_TRY(write_batch(o, s, additions));
    if (o->json) {
        json_t *object =
            json_pack("{s:o,s:o,s:o,s:o,s:s,s:o,s:o*}", "problems",
                      items_json(o, s, r, CTL_CRITICAL, CTL_WARNING), "advice",
                      items_json(o, s, r, CTL_ADVICE, CTL_ADVICE), "not_checked",
                      items_json(o, s, r, CTL_UNCHECKED, CTL_UNCHECKED), "instances",
                      instances_json(s), "registry", ctl_registry_kind_name(s->registry.kind),
                      "origin", ctl_origin_json(s), "error", error_json(failure));
        return conclude(ctl_json_print(with_candidates(s, object)), failure);
    }
    print_instances(s);
    print_origins(s);
    ctl_print_trust(s);
    for (unsigned level = CTL_CRITICAL; level <= CTL_UNCHECKED; level++) {
        /* Advice would bury a problem. */
        for (size_t i = 0; i < r->count && (level != CTL_ADVICE || failure[0] == '\0'); i++) {
            if (is_at(s, &r->at[i], level)) {
                print_item(o, s, &r->at[i], level_names[level]);
            }
        }
    }
    printf("%s", failure[0] == '\0' ? "No problem was found.\n" : "");
    return conclude(CTL_DONE, failure);
}

enum ctl_exit ctl_show_step(const struct ctl_options *o, const struct ctl_survey *s,
                            const struct ctl_item *step) {
    const char *failure = step->topic == TOPIC_REFUSED ? step->detail : "";
    /* A stop in AppRegistry is final, so no file offers it before the shutdown. */
    const bool is_early =
        s->registry.is_app_registry && step->topic == TOPIC_STOP &&
        ctl_set_without(step->instances, ctl_select(s, IS_RUNNING, IS_GIVEN_UP)).count <
            step->instances.count;
    CTL_TRY(write_batch(o, s, is_early ? NULL : step));
    if (o->json) {
        json_t *object = json_pack("{s:o,s:o,s:o*}", "step", item_json(o, s, step), "instances",
                                   instances_json(s), "error", error_json(failure));
        return conclude(ctl_json_print(with_candidates(s, object)), failure);
    }
    print_instances(s);
    print_item(o, s, step, "step");
    return conclude(CTL_DONE, failure);
}
